/*-------------------------------------------------------------------------
 *
 * missed_heartbeats.c
 *      Which members the primary lists in its key as unreachable.
 *
 * The list is for people and for the health verdict.  No HA decision depends on it.
 *
 * A member is listed once it has missed several consecutive heartbeats over a corresponding time,
 * so a primary that was itself delayed lists nobody.  It stays listed until it responds.  The
 * supervisor responds, so a restart of PostgreSQL is not noticed here.
 *-------------------------------------------------------------------------
 */
#include "ha/internal.h"

#include <string.h>

#include "cluster/cluster_internal.h"

#define MISSED_BEATS 6

/* The key of a primary that was replaced is outdated unless that member responds at once. */
#define MISSED_BEATS_OF_PRIMARY 2

/* A heartbeat is sent to node->quorum.others[other]. */
void
ha_missed_note_sent(HaNode *node, int other)
{
	HaMissed *missed = &node->quorum.missed[other];

	if (missed->count == 0)
		missed->since_ms = node->now_ms;
	if (missed->count < MISSED_BEATS)
		missed->count++;
}

static bool
is_unreachable(const HaNode *node, const Member *member, const HaMissed *missed)
{
	int limit = member->role == ROLE_PRIMARY ? MISSED_BEATS_OF_PRIMARY : MISSED_BEATS;
	int64_t limit_ms = limit * node->settings.heartbeat_timeout_ms / HA_BEATS_PER_TIMEOUT;

	if (member->state != MEMBER_RUNNING)
		return false;
	if (missed->count >= limit && node->now_ms >= missed->since_ms + limit_ms)
		return true;
	/* the count starts again when control changes, and after a delay of this process */
	return !missed->has_responded && cluster_is_unreachable(&node->view, member);
}

/*
 * The names of the unreachable members as a JSON array, which the caller frees.  NULL if there are
 * none, if this member sends no heartbeats, and when out of memory.
 */
char *
ha_missed_members(const HaNode *node)
{
	const HaQuorum *quorum = &node->quorum;
	int64_t sent_ms = ha_max(quorum->sent_ms, node->seen.born_ms);
	json_t *names = NULL;

	if (!node->lease.is_held || node->now_ms >= sent_ms + 2 * node->settings.heartbeat_timeout_ms)
		return NULL;
	for (int i = 0; i < node->view.n_members; i++)
	{
		const Member *member = &node->view.members[i];
		HaMissed missed = { 0 };

		for (int k = 0; k < QUORUM_OTHERS_MAX; k++)
			if (strcmp(quorum->others[k].name, member->name) == 0 &&
				strcmp(quorum->others[k].api_url, member->api_url) == 0)
				missed = quorum->missed[k];
		if (!is_unreachable(node, member, &missed))
			continue;
		if (names == NULL)
			names = json_array();
		json_array_append_new(names, cluster_json_text(member->name));
	}
	return names != NULL ? cluster_json_write(names) : NULL;
}
