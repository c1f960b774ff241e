/*-------------------------------------------------------------------------
 *
 * citus_watch.h
 *      The supervisor's view of all groups of a Citus cluster.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_CITUS_WATCH_H
#define PATRONI_SUPERVISOR_CITUS_WATCH_H

#include "cluster/citus_groups.h"

struct Supervisor;
typedef struct CitusWatch CitusWatch;

extern void citus_watch_turn(struct Supervisor *supervisor);
extern void citus_watch_free(CitusWatch *watch);

extern const CitusGroups *citus_watch_groups(const struct Supervisor *supervisor);
extern bool citus_watch_key(const struct Supervisor *supervisor, const char *name, ClusterKey *key);
extern bool citus_watch_is_current(const struct Supervisor *supervisor);
extern uint64_t citus_watch_generation(const struct Supervisor *supervisor);
extern const ClusterView *citus_watch_members(const struct Supervisor *supervisor);
extern struct json_t *citus_watch_document(const struct Supervisor *supervisor);

#endif /* PATRONI_SUPERVISOR_CITUS_WATCH_H */
