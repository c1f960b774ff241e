/*-------------------------------------------------------------------------
 *
 * cluster_health.h
 *      The health verdict, as patroni_ctl sees the cluster.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_CLUSTER_HEALTH_H
#define PATRONI_CTL_CLUSTER_HEALTH_H

#include "ctl/ctl.h"

extern bool cluster_find_key(const CtlCluster *cluster, const char *name, ClusterKey *key);
extern json_t *cluster_health(Ctl *ctl, const CtlCluster *cluster);
extern json_t *cluster_health_without_dcs(Ctl *ctl, const char *scope);
extern void cluster_health_print(FILE *out, const json_t *health);

#endif /* PATRONI_CTL_CLUSTER_HEALTH_H */
