/*-------------------------------------------------------------------------
 *
 * cmd_store.h
 *      What other commands use of patroni_ctl store.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_CMD_STORE_H
#define PATRONI_CTL_CMD_STORE_H

#include "config/own_store.h"
#include "ctl/ctl.h"

extern bool store_read_built_in(const json_t *document, OwnStore *store) MUST_CHECK;

#endif /* PATRONI_CTL_CMD_STORE_H */
