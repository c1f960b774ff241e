/*-------------------------------------------------------------------------
 *
 * history_list.h
 *      Reference-counted arrays of timeline history entries.
 *
 * A history grows with the age of a cluster and rarely changes, whereas the
 * structures that hold one are copied several times a second.  The copies
 * therefore share the array, which must not be modified once it is shared.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_HISTORY_LIST_H
#define PATRONI_CLUSTER_HISTORY_LIST_H

#include "cluster/cluster.h"

/* A zeroed array of "count" entries with one reference; NULL if out of memory. */
extern TimelineHistory *history_list_create(size_t count);

/* Add a reference to an array from history_list_create(), and return it.  Accepts NULL. */
extern TimelineHistory *history_list_retain(TimelineHistory *list);

/* Drop a reference; the last one frees the array.  Accepts NULL. */
extern void history_list_release(TimelineHistory *list);

/* The entry of a timeline in an array sorted by timeline, or NULL.  Logarithmic time. */
extern const TimelineHistory *history_list_find(const TimelineHistory *list, int count,
												uint32_t timeline);

#endif /* PATRONI_CLUSTER_HISTORY_LIST_H */
