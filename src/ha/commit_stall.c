/*-------------------------------------------------------------------------
 *
 * commit_stall.c
 *      A primary with heartbeats whose synchronous standbys confirm no WAL.
 *
 * Their connections last until wal_sender_timeout, and commits wait meanwhile.
 * A primary that holds the DCS lease stops relying on these standbys, in the safe
 * steps of sync_plan.c.  One that does not cannot change the key "sync"; it ends
 * its heartbeats, so that the other members can replace it.
 *
 * A standby that is slow but advances is no stall.  A primary that reaches no
 * majority has no quorum lease, and is left to cut_off.c.
 *-------------------------------------------------------------------------
 */
#include "cluster/application_name.h"
#include "ha/internal.h"

/* An observation of the server can be about half as old. */
#define STALL_MIN_MS 2000

static bool
is_synchronous(const HaSender *sender)
{
	return sender->sync_state >= SYNC_WALSENDER_QUORUM;
}

/* The position that as many standbys have flushed as a commit needs; 0 if there are too few. */
static Lsn
confirmed_lsn(const HaPostgres *postgres)
{
	SyncNames names;
	Lsn confirmed = 0;

	if (!sync_names_parse(&names, postgres->sync_names) || names.kind == SYNC_NAMES_NONE)
		return postgres->flush_lsn;
	for (int i = 0; i < postgres->n_senders; i++)
	{
		Lsn lsn = postgres->senders[i].flush_lsn;
		int n_reached = 0;

		if (!is_synchronous(&postgres->senders[i]) || lsn <= confirmed)
			continue;
		for (int k = 0; k < postgres->n_senders; k++)
			n_reached +=
				is_synchronous(&postgres->senders[k]) && postgres->senders[k].flush_lsn >= lsn;
		if (n_reached >= names.number)
			confirmed = lsn;
	}
	return confirmed;
}

/* Have commits waited for so many ms without any progress?  Heartbeats cause the ticks for this. */
bool
ha_commits_stall(const HaNode *node, int64_t for_ms)
{
	return node->stall.since_ms != 0 &&
		   node->now_ms >= node->stall.since_ms + ha_max(for_ms, STALL_MIN_MS);
}

/* Does one of the standbys that commits wait for still respond to heartbeats? */
static bool
awaits_live_standby(const HaNode *node)
{
	for (int i = 0; i < node->postgres.n_senders; i++)
	{
		const HaSender *sender = &node->postgres.senders[i];
		const Member *member = application_name_member(&node->view, sender->application_name);

		if (is_synchronous(sender) && sender->flush_lsn <= node->stall.lsn && member != NULL &&
			!ha_heartbeats_miss(node, member->name))
			return true;
	}
	return false;
}

/* Update node->stall.  Called in each step, before ha_sync_look(). */
void
ha_stall_look(HaNode *node)
{
	HaStall *stall = &node->stall;
	Lsn lsn;

	if (!ha_is_primary(node) || !ha_sync_is_active(node))
		stall->excluded_lsn = 0;
	if (!ha_is_primary(node) || !ha_sync_is_active(node) || !node->postgres.is_observed ||
		node->quorum.lease.mode != QUORUM_HEARTBEATS ||
		(lsn = confirmed_lsn(&node->postgres)) >= node->postgres.flush_lsn)
	{
		stall->since_ms = 0;
		return;
	}
	if (stall->since_ms == 0 || lsn != stall->lsn)
		stall->since_ms = node->now_ms;
	stall->lsn = lsn;
	if (lsn <= stall->excluded_lsn || !ha_commits_stall(node, 0) ||
		(awaits_live_standby(node) && !ha_commits_stall(node, node->settings.ttl_ms)))
		return;
	stall->excluded_lsn = lsn;
	ha_log(node, 2, "standby-stalled",
		   "standbys that have no WAL after %X/%X no longer count as synchronous: commits have "
		   "waited for them for %lld ms",
		   LSN_ARGS(lsn), (long long) (node->now_ms - stall->since_ms));
}

/* Has this standby held up commits, and made no progress since? */
bool
ha_stall_excludes(const HaNode *node, const HaSender *sender)
{
	return node->stall.excluded_lsn != 0 && sender->flush_lsn <= node->stall.excluded_lsn;
}

/*
 * Should the member key report that commits wait for the synchronous standbys, or would?  Called
 * in each step that may write that key.  No HA decision depends on the result.
 */
bool
ha_commits_wait(HaNode *node)
{
	HaStall *stall = &node->stall;
	Lsn lsn;

	if (!ha_is_primary(node) || !node->postgres.is_observed ||
		(lsn = confirmed_lsn(&node->postgres)) >= node->postgres.flush_lsn)
	{
		stall->waiting_since_ms = 0;
		return false;
	}
	if (stall->waiting_since_ms == 0 || lsn != stall->waiting_lsn)
		stall->waiting_since_ms = node->now_ms;
	stall->waiting_lsn = lsn;
	ha_wake(node, stall->waiting_since_ms + STALL_MIN_MS);
	return node->now_ms >= stall->waiting_since_ms + STALL_MIN_MS;
}
