/*-------------------------------------------------------------------------
 *
 * node_groups.h
 *      patroni_ctl node: the members of all groups of a Citus cluster.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_NODE_GROUPS_H
#define PATRONI_CTL_NODE_GROUPS_H

#include "ctl/ctl.h"

extern CtlCluster *node_groups_load(Ctl *ctl);
extern CtlCluster *node_groups_load_coordinator(Ctl *ctl);
extern json_t *node_groups_health(Ctl *ctl, const CtlCluster *all);
extern bool node_groups_can_change(const CtlCluster *all, const json_t *health);

#endif /* PATRONI_CTL_NODE_GROUPS_H */
