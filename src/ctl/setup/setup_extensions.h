/*-------------------------------------------------------------------------
 *
 * setup_extensions.h
 *      The libraries that a new cluster preloads, its worker slots and its locale.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SETUP_EXTENSIONS_H
#define PATRONI_CTL_SETUP_EXTENSIONS_H

#include "ctl/ctl.h"

extern bool setup_extensions_options_fit(const Ctl *ctl);
extern json_t *setup_extensions_parameters(const char *libraries);
extern bool setup_extensions_are_installed(const Settings *settings, Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_SETUP_EXTENSIONS_H */
