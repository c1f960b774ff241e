/*-------------------------------------------------------------------------
 *
 * standby_cluster.c
 *      A cluster whose leader is a standby of a server elsewhere, its source.
 *
 * Invariants:
 *  (1) No member is promoted, and no lease opens a fence.
 *  (2) Whose WAL is right is told by the source alone: every member is compared
 *      with it, and rewound to it.  What the store has of timelines tells nothing,
 *      as the source makes them without asking.
 *  (3) Nothing is rewound by a home that may not have heard of the cluster's
 *      promotion: the source is another cluster then.
 *  (4) The source is remembered until there is a primary here, which fetches the
 *      last of its WAL first.
 *
 * Patroni's: patroni/ha.py, get_remote_member().
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "ha/internal.h"

/* In each step, before anybody asks for the source: invariant (4). */
void
ha_standby_cluster_look(HaNode *node)
{
	const Member *leader = node->remote_url[0] != '\0' ? ha_leader_member(node) : NULL;

	if (!node->settings.is_standby_cluster && leader != NULL)
		ha_origin_cluster_promoted(node);
	if (node->settings.is_standby_cluster)
		ha_name_copy(node->remote_url, sizeof(node->remote_url), node->settings.remote.url);
	else if (ha_is_primary(node) || (leader != NULL && leader->role == ROLE_PRIMARY))
		node->remote_url[0] = '\0';
	/* named by its address: no member's name has a slash */
	ha_name_copy(node->remote.name, sizeof(node->remote.name), node->remote_url);
	ha_name_copy(node->remote.conn_url, sizeof(node->remote.conn_url), node->remote_url);
}

/* Is the server of this member of a standby cluster set to stream from the source itself? */
bool
ha_is_set_to_source(const HaNode *node)
{
	const RemoteSource *source = &node->settings.remote;

	return node->settings.is_standby_cluster && source->host[0] != '\0' &&
		   strcmp(source->host, node->postgres.upstream_host) == 0 &&
		   source->port == node->postgres.upstream_port;
}

/* Is this the name of a source? */
bool
ha_is_remote_name(const char *name)
{
	return strchr(name, '/') != NULL;
}

/* With whom this member's WAL is compared, or NULL: invariant (2). */
const Member *
ha_reference(const HaNode *node)
{
	return node->settings.is_standby_cluster ? ha_remote(node) : ha_leader_member(node);
}

/* Does this member lead a standby cluster, with a server that is fit for that? */
bool
ha_is_standby_leader(const HaNode *node)
{
	return node->settings.is_standby_cluster && node->lease.is_held && ha_is_running(node) &&
		   !ha_is_primary(node) && !node->promotion.is_running;
}

/* Do the others get their WAL from this server? */
bool
ha_feeds_others(const HaNode *node)
{
	return ha_is_primary(node) || ha_is_standby_leader(node);
}

/* What the tables ask about it. */
HaFacts
ha_standby_cluster_facts(const HaNode *node)
{
	HaFacts facts = HA_FACT(STANDBY_CLUSTER);
	const Member *leader;

	if (!node->settings.is_standby_cluster)
		return 0;
	/* invariant (3) */
	if (ha_remote(node) != NULL && !node->dcs.is_silent && ha_has_caught_up(node))
		facts |= HA_FACT(SOURCE_SURE);
	if (node->goal_data.from_source && ha_remote(node) != NULL)
		facts |= HA_FACT(FROM_SOURCE);
	leader = ha_leader_member(node);
	if (leader != NULL && leader->role == ROLE_STANDBY_LEADER &&
		strcmp(leader->replication_state, "streaming") == 0)
		facts |= HA_FACT(LEADER_STREAMS);
	return facts;
}
