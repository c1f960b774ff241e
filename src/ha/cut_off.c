/*-------------------------------------------------------------------------
 *
 * cut_off.c
 *      A synchronous primary that the other members cannot reach.
 *
 * Its commits wait for standbys that hear nothing of them, while the store
 * renews its lease.  Who of the two sides is cut off is nothing that one of
 * them can know: each reaches the store only.  So the primary says in its
 * member key that nobody answers it; a standby that reads that looks itself,
 * and says so when the primary is silent to it and another member is not.
 * Only then, and if the key "sync" names that standby, the lease is given to
 * those who see each other.
 *
 * Invariants:
 *  (1) One answer of another member, or one confirmation, ends it all.
 *  (2) Who gave the lease away waits for a ttl before it takes it again, and
 *      does not give it away again before GIVE_AGAIN_TTLS of them.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "ha/internal.h"

/* So many rounds of questions without an answer, one after the other. */
#define SILENT_ROUNDS 3

#define GIVE_AGAIN_TTLS 10

/* How far have the standbys that commits wait for got?  0: there is none. */
static Lsn
confirmed_lsn(const HaPostgres *postgres)
{
	Lsn confirmed = 0;

	for (int i = 0; i < postgres->n_senders; i++)
		if (postgres->senders[i].sync_state >= SYNC_WALSENDER_QUORUM &&
			postgres->senders[i].sync_lsn > confirmed)
			confirmed = postgres->senders[i].sync_lsn;
	return confirmed;
}

/* Has WAL of a synchronous primary waited for its standbys for retry_timeout? */
static bool
commits_wait(HaNode *node)
{
	HaCutOff *cut_off = &node->cut_off;
	const HaPostgres *postgres = &node->postgres;
	int64_t until_ms;

	if (!ha_is_primary(node) || !node->lease.is_held || !ha_sync_is_active(node) ||
		postgres->sync_names[0] == '\0')
	{
		cut_off->waiting_lsn = 0;
		return false;
	}
	if (confirmed_lsn(postgres) >= cut_off->waiting_lsn)
		cut_off->waiting_lsn = 0;
	if (cut_off->waiting_lsn == 0)
	{
		if (postgres->flush_lsn <= confirmed_lsn(postgres))
			return false;
		cut_off->waiting_lsn = postgres->flush_lsn;
		cut_off->waiting_ms = node->now_ms;
	}
	until_ms = cut_off->waiting_ms + node->settings.retry_timeout_ms;
	if (node->now_ms < until_ms)
		ha_wake(node, until_ms);
	return node->now_ms >= until_ms;
}

/* Does the leader say that nobody answers it, and could this standby take over? */
static bool
leader_is_cut_off(const HaNode *node)
{
	const Member *leader = ha_leader_member(node);

	return leader != NULL && leader->is_cut_off && ha_is_running(node) && !ha_is_primary(node) &&
		   !node->settings.tags.nofailover && node->postgres.hang[0] == '\0' &&
		   ha_incomplete(node)[0] == '\0';
}

/* Is this what is to be seen again and again: the leader silent to a standby, or all to the leader? */
static bool
is_silent_round(const HaNode *node)
{
	const HaRace *race = &node->race;
	const HaPeer *leader = ha_race_answer(node, node->view.leader);
	bool is_answered = false;

	for (int i = 0; i < race->n_asked; i++)
		is_answered = is_answered || (race->has_answered[i] && race->answers[i].is_reachable);
	if (ha_is_primary(node))
		return race->n_asked > 0 && !is_answered;
	return is_answered && (leader == NULL || !leader->is_reachable);
}

/* Ask the others when there is reason to, and count what comes back. */
void
ha_cut_off_look(HaNode *node)
{
	HaCutOff *cut_off = &node->cut_off;
	HaRace *race = &node->race;
	bool must_look = node->has_postgres && !node->settings.is_paused && !node->dcs.is_silent &&
					 node->goal == HA_GOAL_NONE && node->task == HA_TASK_NONE;

	if (!must_look || !(ha_is_primary(node) ? commits_wait(node) : leader_is_cut_off(node)))
	{
		cut_off->n_silent = 0;
		if (race->purpose == RACE_CUT_OFF)
			race->purpose = RACE_NONE;
		return;
	}
	if (ha_race_is_asking(node, RACE_CUT_OFF) || ha_race_is_asking(node, RACE_SWITCHOVER) ||
		ha_race_is_asked(node, RACE_SWITCHOVER) || race->purpose == RACE_HANG)
		return;
	if (race->purpose == RACE_CUT_OFF)
	{
		if (race->round != cut_off->counted_round)
		{
			cut_off->counted_round = race->round;
			cut_off->n_silent = is_silent_round(node) ? cut_off->n_silent + 1 : 0;
		}
		if (node->now_ms < race->started_ms + HA_HANG_ASK_MS)
		{
			ha_wake(node, race->started_ms + HA_HANG_ASK_MS);
			return;
		}
	}
	ha_ask_peers(
		node, RACE_CUT_OFF, NULL,
		ha_is_primary(node)
			? "checking whether any member is reachable: commits are waiting for standbys"
			: "checking which members are reachable: the leader reports that it reaches none");
}

static bool
nobody_answers(const HaNode *node)
{
	return node->cut_off.n_silent >= SILENT_ROUNDS && ha_is_primary(node);
}

/* Has it given the lease away, and do others still have the time to take it? */
static bool
has_given_lead(const HaNode *node)
{
	const HaCutOff *cut_off = &node->cut_off;

	return cut_off->gave_ms != 0 && node->now_ms < cut_off->gave_ms + node->settings.ttl_ms;
}

/*
 * For the member key: nobody answers this primary.  It says so for as long as the
 * lease is free: nobody waits for what it has more then, no client was told of it.
 */
bool
ha_is_cut_off(const HaNode *node)
{
	return nobody_answers(node) || has_given_lead(node);
}

/* Likewise: other members answer this standby, and the leader does not. */
bool
ha_misses_leader(const HaNode *node)
{
	return node->cut_off.n_silent >= SILENT_ROUNDS && !ha_is_primary(node);
}

/* Is there a synchronous standby that others answer, and this primary does not? */
static bool
is_missed(const HaNode *node)
{
	const ClusterView *view = &node->view;

	for (int i = 0; i < view->n_members; i++)
	{
		const Member *member = &view->members[i];

		if (member->misses_leader && ha_is_candidate(node, member) &&
			ha_sync_names_member(node, member->name))
			return true;
	}
	return false;
}

/* The lease is given to those who see each other. */
void
ha_cut_off_gave(HaNode *node)
{
	node->cut_off.gave_ms = node->now_ms;
}

HaFacts
ha_cut_off_facts(HaNode *node)
{
	const HaCutOff *cut_off = &node->cut_off;
	int64_t ttl_ms = node->settings.ttl_ms;
	HaFacts facts = 0;

	if (nobody_answers(node))
		facts |= HA_FACT(CUT_OFF);
	if (has_given_lead(node))
	{
		facts |= HA_FACT(GAVE_LEAD);
		ha_wake(node, cut_off->gave_ms + ttl_ms);
	}
	if (nobody_answers(node) && is_missed(node) &&
		(cut_off->gave_ms == 0 || node->now_ms >= cut_off->gave_ms + GIVE_AGAIN_TTLS * ttl_ms))
		facts |= HA_FACT(MISSED);
	return facts;
}
