/*-------------------------------------------------------------------------
 *
 * setup_sites.h
 *      patroni_ctl setup --second-site: the files for two sites and their witness.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SETUP_SITES_H
#define PATRONI_CTL_SETUP_SITES_H

#include "ctl/ctl.h"

extern bool setup_sites_is_wanted(const Ctl *ctl);
extern int setup_sites(const Ctl *ctl, const char *path);

#endif /* PATRONI_CTL_SETUP_SITES_H */
