/*-------------------------------------------------------------------------
 *
 * restored.h
 *      What the timeline history says about restores of the cluster.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_RESTORED_H
#define PATRONI_CLUSTER_RESTORED_H

#include "cluster/cluster.h"

/* The reason of a history entry that patroni_ctl restore has made begins with this and an ID. */
#define RESTORED_REASON "restore to timeline "

extern uint32_t restored_timeline(const TimelineHistory *entry);
extern bool cluster_is_restored_after(const ClusterView *view, uint32_t timeline);

#endif /* PATRONI_CLUSTER_RESTORED_H */
