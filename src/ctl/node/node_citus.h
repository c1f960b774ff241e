/*-------------------------------------------------------------------------
 *
 * node_citus.h
 *      patroni_ctl node: takes a worker group out of a Citus cluster.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_NODE_CITUS_H
#define PATRONI_CTL_NODE_CITUS_H

#include "ctl/ctl.h"

extern bool node_citus_is_drained(const Ctl *ctl, int group, Error *error) MUST_CHECK;
extern bool node_citus_disable(const Ctl *ctl, int group, Error *error) MUST_CHECK;
extern bool node_citus_forget(const Ctl *ctl, int group, Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_NODE_CITUS_H */
