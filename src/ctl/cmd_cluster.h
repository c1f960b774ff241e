/*-------------------------------------------------------------------------
 *
 * cmd_cluster.h
 *      What other commands use of patroni_ctl remove.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_CMD_CLUSTER_H
#define PATRONI_CTL_CMD_CLUSTER_H

#include "ctl/ctl.h"

extern bool cluster_remove_keys(CtlCluster *cluster, bool keeps_config) MUST_CHECK;

#endif /* PATRONI_CTL_CMD_CLUSTER_H */
