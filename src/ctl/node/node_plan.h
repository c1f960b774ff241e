/*-------------------------------------------------------------------------
 *
 * node_plan.h
 *      Computes the list of nodes after a change, or refuses the change.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_NODE_PLAN_H
#define PATRONI_CTL_NODE_PLAN_H

#include "cluster/cluster.h"
#include "config/own_store.h"

/* The cluster before the change; all of it is borrowed. */
typedef struct NodeFacts
{
	const ClusterView *view;
	const json_t *health;	/* of verdict_of() */
	const OwnStore *store;	/* NULL: the DCS is external */
	const json_t *document; /* the local configuration, for its "nodes"; may be NULL */
	bool is_paused;
	bool is_strict;		   /* commits wait if there is no synchronous standby */
	bool is_drained;	   /* a Citus worker group without shards, which needs no leader any more */
	char group_option[24]; /* for hints: " --group N", or "" */
} NodeFacts;

/* An addition, a removal, or with both a replacement. */
typedef struct NodeChange
{
	const char *old;	 /* the name or host of the node to remove; NULL = none */
	const char *address; /* "host" or "host:port" of the node to add; NULL = none */
	const char *name;	 /* its member name; NULL = its host */
	bool is_witness;
	bool has_group; /* the list is that of all Citus groups */
	int group;
} NodeChange;

extern json_t *node_plan_current(const json_t *stored, const NodeFacts *facts);
extern json_t *node_plan_find(const json_t *list, const char *part, const char *word, Error *error);
extern bool node_plan_change(json_t *list, const NodeChange *change, const NodeFacts *facts,
							 Error *error) MUST_CHECK;
extern int node_plan_count_group(const json_t *list, int group);
extern const json_t *node_plan_member(const NodeFacts *facts, const json_t *node);
extern const char *node_plan_server_state(const NodeFacts *facts, const json_t *node);
extern bool node_plan_is_voting(const NodeFacts *facts, const json_t *node);

#endif /* PATRONI_CTL_NODE_PLAN_H */
