/*-------------------------------------------------------------------------
 *
 * replay.c
 *      How soon a standby can accept writes.
 *
 * A promotion replays all WAL that the standby has received before the server
 * accepts writes.  It ignores recovery_min_apply_delay and ends a pause of
 * replay, but it waits for conflicting queries as long as
 * max_standby_streaming_delay allows (PostgreSQL manual, "Hot Standby").  So:
 *
 *  (1) Among standbys with the same WAL, an election prefers the one that has
 *      replayed it.  Replay never outranks received WAL.
 *  (2) A switchover stops the primary only when the candidate has little left
 *      to replay.
 *  (3) The worker terminates sessions that block replay on a standby that is
 *      being promoted or is the named candidate (worker/replay_blockers.c).
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "ha/internal.h"

/* Bytes of WAL that the standby has received but not replayed; 0 if it does not tell. */
Lsn
ha_replay_backlog(const HaPeer *peer)
{
	return peer->replayed_lsn != 0 && peer->position > peer->replayed_lsn
			   ? peer->position - peer->replayed_lsn
			   : 0;
}

/*
 * Compare two standbys with the same WAL by differences that outweigh site and
 * failover_priority.  Negative: "a" is the worse candidate.
 */
int
ha_replay_compare(const HaPeer *a, const HaPeer *b)
{
	Lsn a_backlog = ha_replay_backlog(a);
	Lsn b_backlog = ha_replay_backlog(b);

	if (a->is_replay_held != b->is_replay_held)
		return a->is_replay_held ? -1 : 1;
	if (a_backlog <= HA_REPLAY_BACKLOG_MAX && b_backlog <= HA_REPLAY_BACKLOG_MAX)
		return 0;
	return (a_backlog < b_backlog) - (a_backlog > b_backlog);
}

/*
 * May replay be compared in this round?  Patroni and older releases do not
 * compare it, and members that rank each other differently wait for each other.
 */
bool
ha_replay_is_comparable(const HaNode *node)
{
	const HaRace *race = &node->race;

	for (int i = 0; i < race->n_asked; i++)
	{
		const HaPeer *peer = &race->answers[i];

		if (race->has_answered[i] && peer->is_reachable && peer->is_in_recovery &&
			peer->replayed_lsn == 0)
			return false;
	}
	return true;
}

/* Warn that the promotion which has just been requested ends an operator's pause of replay. */
void
ha_replay_warn_of_promotion(HaNode *node)
{
	HaAction *action;

	if (!node->promotion.is_running || !node->postgres.is_replay_held)
		return;
	action = ha_add(node, HA_LOG, "promote",
					"the promotion resumes the paused WAL replay on this member");
	action->level = 2;
	ha_name_copy(action->detail, sizeof(action->detail),
				 "Replay was paused with pg_wal_replay_pause(), but this member was named as the "
				 "candidate or no other eligible member has as much WAL.");
	ha_name_copy(action->hint, sizeof(action->hint),
				 "Set the tag nofailover on a standby whose replay must stay paused.");
}
