/*-------------------------------------------------------------------------
 *
 * built_in_store.h
 *      The settings of the built-in DCS, for the commands that work with its servers.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_BUILT_IN_STORE_H
#define PATRONI_CTL_BUILT_IN_STORE_H

#include "config/own_store.h"
#include "ctl/ctl.h"

extern bool store_read_built_in(const json_t *document, OwnStore *store) MUST_CHECK;

#endif /* PATRONI_CTL_BUILT_IN_STORE_H */
