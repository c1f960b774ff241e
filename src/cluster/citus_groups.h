/*-------------------------------------------------------------------------
 *
 * citus_groups.h
 *      The groups of a Citus cluster, as the DCS shows them.
 *
 * Each group is a cluster of its own, with its keys below "<scope>/<group>/"
 * (patroni/dcs/__init__.py, client_path()).  Group 0 is the coordinator.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_CITUS_GROUPS_H
#define PATRONI_CLUSTER_CITUS_GROUPS_H

#include "cluster/cluster.h"

#define CITUS_COORDINATOR 0

typedef struct CitusGroup
{
	int number;
	ClusterView view; /* owned; of the keys for which citus_key_is_kept() holds */
} CitusGroup;

typedef struct CitusGroups
{
	CitusGroup *items; /* owned; ascending by number */
	int count;
} CitusGroups;

extern const char *citus_key_split(const char *name, int *number);
extern bool citus_key_is_kept(const char *name);

extern void citus_groups_init(CitusGroups *groups);
extern void citus_groups_free(CitusGroups *groups);
extern bool citus_groups_apply(CitusGroups *groups, const ClusterKey *key);
extern const CitusGroup *citus_groups_find(const CitusGroups *groups, int number);

extern const Member *citus_group_leader(const CitusGroup *group);
extern const Member *citus_group_primary(const CitusGroup *group);

extern struct json_t *citus_groups_to_json(const CitusGroups *groups);

#endif /* PATRONI_CLUSTER_CITUS_GROUPS_H */
