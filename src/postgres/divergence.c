/*-------------------------------------------------------------------------
 *
 * divergence.c
 *      Has this data directory WAL that the leader does not have?
 *
 * Pure.  As patroni/postgresql/rewind.py, _check_timeline_and_lsn(), with two
 * additions: an equal timeline id proves nothing by itself, because two
 * promotions can have picked the same id, so the fork points of the whole
 * history are compared; and on the same timeline WAL beyond the leader's
 * position is a divergence too.
 *
 * When in doubt the answer is UNKNOWN (ask again) where more can be learned,
 * and REWIND where not: following with divergent WAL loses data silently.
 *-------------------------------------------------------------------------
 */
#include "postgres/postgres_files.h"

#include <stdio.h>
#include <string.h>

/*
 * What pg_control says of the local WAL.  While a standby runs it lags behind: the
 * timeline there may be one that was left.  "running_timeline" is what the
 * server is on, 0 = it does not run.
 */
void
divergence_look(DivergenceFacts *facts, const ControlFile *control, bool is_fresh_copy,
				uint32_t running_timeline)
{
	facts->local_system_identifier = control->system_identifier;
	facts->local_timeline = control->checkpoint_timeline;
	facts->local_lsn = control->checkpoint_lsn;
	switch (control->state)
	{
		case HA_CONTROL_SHUTDOWNED:
			facts->local_wal = LOCAL_WAL_SHUT_DOWN;
			break;
		case HA_CONTROL_SHUTDOWNED_IN_RECOVERY:
		case HA_CONTROL_IN_ARCHIVE_RECOVERY:
			facts->local_wal = control->minimum_recovery_lsn != 0 ? LOCAL_WAL_IN_RECOVERY :
				control->state == HA_CONTROL_SHUTDOWNED_IN_RECOVERY ? LOCAL_WAL_SHUT_DOWN :
				LOCAL_WAL_CRASHED;
			break;
		case HA_CONTROL_IN_PRODUCTION:
			facts->local_wal = is_fresh_copy ? LOCAL_WAL_COPY : LOCAL_WAL_CRASHED;
			break;
		case HA_CONTROL_SHUTDOWNING:
		case HA_CONTROL_IN_CRASH_RECOVERY:
			facts->local_wal = LOCAL_WAL_CRASHED;
			break;
		default:
			facts->local_wal = LOCAL_WAL_UNKNOWN;
	}
	if (facts->local_wal != LOCAL_WAL_IN_RECOVERY)
		return;
	facts->local_lsn = control->minimum_recovery_lsn;
	facts->local_timeline = control->minimum_recovery_timeline;
	if (running_timeline > facts->local_timeline)
		facts->local_timeline = running_timeline;
	if (control->checkpoint_timeline == facts->local_timeline)
		facts->local_checkpoint = control->checkpoint_lsn;
}

#define LSN_ARGS(lsn)	(unsigned) ((lsn) >> 32), (unsigned) (lsn)

/*
 * Do both histories tell the same up to (not including) "timeline"?  On false
 * result->reason says where not.
 */
static bool
same_past(const DivergenceFacts *facts, uint32_t timeline, DivergenceResult *result)
{
	int			l = 0;
	int			r = 0;

	for (;;)
	{
		const TimelineHistory *local = l < facts->n_local_history &&
			facts->local_history[l].timeline < timeline ? &facts->local_history[l] : NULL;
		const TimelineHistory *leader = r < facts->n_leader_history &&
			facts->leader_history[r].timeline < timeline ? &facts->leader_history[r] : NULL;

		if (local == NULL && leader == NULL)
			return true;
		if (local == NULL || leader == NULL || local->timeline != leader->timeline ||
			local->switch_lsn != leader->switch_lsn)
		{
			uint32_t	at = local == NULL ? leader->timeline : local->timeline;

			snprintf(result->reason, sizeof(result->reason),
					 "the histories of timeline %u differ at timeline %u: here %X/%X, on the leader %X/%X",
					 timeline, at, LSN_ARGS(local == NULL ? 0 : local->switch_lsn),
					 LSN_ARGS(leader == NULL ? 0 : leader->switch_lsn));
			return false;
		}
		l++;
		r++;
	}
}

/* The position after the last WAL that is certainly here. */
static Lsn
known_end(const DivergenceFacts *facts)
{
	if (facts->local_wal == LOCAL_WAL_SHUT_DOWN && facts->local_checkpoint_end != 0)
		return facts->local_checkpoint_end;

	/*
	 * Of a former primary that was started as a standby the minimum recovery
	 * point is where its last checkpoint begins; the record itself is there too.
	 */
	if (facts->local_wal == LOCAL_WAL_IN_RECOVERY && facts->local_checkpoint >= facts->local_lsn)
		return facts->local_checkpoint + 1;
	return facts->local_lsn;
}

static void
decide_same_timeline(const DivergenceFacts *facts, DivergenceResult *result)
{
	Lsn			end = known_end(facts);

	if (!facts->has_local_history)
		snprintf(result->reason, sizeof(result->reason),
				 "the history of timeline %u is missing here, so it cannot be compared with the leader's",
				 facts->local_timeline);
	else if (!same_past(facts, facts->local_timeline, result))
		result->divergence = HA_DIVERGENCE_CLONE;
	else if (facts->was_primary)
	{
		snprintf(result->reason, sizeof(result->reason),
				 "this server and the source have both been the primary of timeline %u: "
				 "all members of this cluster have to be copied anew", facts->local_timeline);
		result->divergence = HA_DIVERGENCE_CLONE;
	}
	else if (facts->leader_lsn == 0)
		snprintf(result->reason, sizeof(result->reason), "the leader's WAL position is not known");
	else if (end > facts->leader_lsn)
	{
		snprintf(result->reason, sizeof(result->reason),
				 "WAL of timeline %u reaches %X/%X here, but only %X/%X on the leader",
				 facts->local_timeline, LSN_ARGS(end), LSN_ARGS(facts->leader_lsn));
		result->divergence = HA_DIVERGENCE_CLONE;
	}
	else if (facts->local_wal == LOCAL_WAL_CRASHED)
		snprintf(result->reason, sizeof(result->reason),
				 "this server crashed as primary of timeline %u; how far its WAL reaches is not known before crash recovery",
				 facts->local_timeline);
	else
	{
		snprintf(result->reason, sizeof(result->reason),
				 "same history, and WAL up to %X/%X is on the leader", LSN_ARGS(end));
		result->divergence = HA_DIVERGENCE_NONE;
	}
}

static void
decide_older_timeline(const DivergenceFacts *facts, DivergenceResult *result)
{
	const TimelineHistory *fork = NULL;
	Lsn			end = known_end(facts);

	for (int i = 0; i < facts->n_leader_history; i++)
		if (facts->leader_history[i].timeline == facts->local_timeline)
			fork = &facts->leader_history[i];
	if (fork == NULL)
	{
		snprintf(result->reason, sizeof(result->reason),
				 "timeline %u is not in the history of the leader's timeline %u",
				 facts->local_timeline, facts->leader_timeline);
		result->divergence = HA_DIVERGENCE_REWIND;
		return;
	}
	if (facts->has_local_history && !same_past(facts, facts->local_timeline, result))
	{
		result->divergence = HA_DIVERGENCE_REWIND;
		return;
	}
	snprintf(result->reason, sizeof(result->reason),
			 "WAL of timeline %u reaches %X/%X here, the leader left that timeline at %X/%X",
			 facts->local_timeline, LSN_ARGS(end), LSN_ARGS(fork->switch_lsn));
	/*
	 * Crash recovery, which pg_rewind asks for, would write a checkpoint of its
	 * own at the end of a copy, and pg_rewind leaves that alone when it is
	 * before the fork.  Started as a standby the copy finds its way, or is
	 * compared again.
	 */
	if (facts->local_wal == LOCAL_WAL_COPY)
		result->divergence = facts->local_lsn >= fork->switch_lsn ? HA_DIVERGENCE_REWIND : HA_DIVERGENCE_NONE;
	else if (facts->local_wal == LOCAL_WAL_IN_RECOVERY)
		result->divergence = end > fork->switch_lsn ? HA_DIVERGENCE_REWIND : HA_DIVERGENCE_NONE;
	else if (facts->local_wal == LOCAL_WAL_SHUT_DOWN && facts->local_lsn < fork->switch_lsn)
	{
		if (facts->local_checkpoint_end == 0)
			snprintf(result->reason, sizeof(result->reason),
					 "the end of the shutdown checkpoint at %X/%X is not known",
					 LSN_ARGS(facts->local_lsn));
		else
			result->divergence = facts->local_checkpoint_end == fork->switch_lsn ?
				HA_DIVERGENCE_NONE : HA_DIVERGENCE_REWIND;
	}
	else
		result->divergence = HA_DIVERGENCE_REWIND;
}

/*
 * Can nothing be said, as the other one is a standby and may get more?  The source
 * of a standby cluster may stay one; of a timeline that it has left it gets no more.
 */
bool
divergence_awaits_promotion(const DivergenceFacts *facts)
{
	return facts->leader_is_in_recovery &&
		!(facts->is_standby_cluster && facts->leader_timeline > facts->local_timeline);
}

/* What a rewind notes of whom it copies from: only from the same it can be repeated. */
uint32_t
divergence_rewind_mark(const DivergenceFacts *facts)
{
	return facts->leader_timeline | (facts->is_standby_cluster ? REWIND_OF_SOURCE : 0);
}

/*
 * Ids and positions fit, but has this standby, or this primary that was shut down where the
 * leader's history goes on, WAL of a promotion, which may have been another?
 */
bool
divergence_wants_sample(const DivergenceFacts *facts, const DivergenceResult *result)
{
	if (result->divergence != HA_DIVERGENCE_NONE || !facts->has_local_history || facts->n_local_history == 0)
		return false;
	if (facts->local_wal == LOCAL_WAL_SHUT_DOWN)
		return facts->local_timeline < facts->leader_timeline && !facts->is_standby_cluster;
	return facts->local_wal == LOCAL_WAL_IN_RECOVERY &&
		facts->local_replayed > facts->local_history[facts->n_local_history - 1].switch_lsn;
}

/* What follows from that sample. */
void
divergence_sampled(const DivergenceFacts *facts, WalSample sample, DivergenceResult *result)
{
	if (sample == WAL_SAMPLE_EQUAL)
		result->divergence = HA_DIVERGENCE_SAME_WAL;
	if (sample != WAL_SAMPLE_DIFFERS)
		return;
	result->divergence = HA_DIVERGENCE_CLONE;
	snprintf(result->reason, sizeof(result->reason),
			 "timeline %u was made twice from one position, and the WAL of it here is not the leader's",
			 facts->local_timeline);
}

/* Decide from what was gathered; never fails.  UNKNOWN where nothing else is said. */
void
divergence_decide(const DivergenceFacts *facts, DivergenceResult *result)
{
	memset(result, 0, sizeof(*result));
	if (facts->leader_system_identifier != 0 && facts->local_system_identifier != 0 &&
		facts->leader_system_identifier != facts->local_system_identifier)
	{
		snprintf(result->reason, sizeof(result->reason),
				 "the leader is of another cluster: its system identifier is %llu, ours %llu",
				 (unsigned long long) facts->leader_system_identifier,
				 (unsigned long long) facts->local_system_identifier);
		result->is_other_cluster = true;
	}
	else if (facts->is_half_rewound && facts->rewound_from == divergence_rewind_mark(facts))
	{
		snprintf(result->reason, sizeof(result->reason), "an interrupted pg_rewind has to be repeated");
		result->divergence = HA_DIVERGENCE_REWIND;
	}
	else if (facts->is_half_rewound)
	{
		/*
		 * What was copied stays, and pg_rewind looks only at the WAL from here
		 * for what to copy: where this leader lacks some WAL of the one before,
		 * blocks from there would remain and be taken for good ones.
		 */
		snprintf(result->reason, sizeof(result->reason),
				 "pg_rewind was interrupted when the %s was on timeline %u, %s is on %u now",
				 (facts->rewound_from & REWIND_OF_SOURCE) != 0 ? "source" : "leader",
				 facts->rewound_from & ~REWIND_OF_SOURCE,
				 ((facts->rewound_from & REWIND_OF_SOURCE) != 0) == facts->is_standby_cluster ? "it" :
				 facts->is_standby_cluster ? "the source" : "the leader", facts->leader_timeline);
		result->divergence = HA_DIVERGENCE_CLONE;
	}
	else if (divergence_awaits_promotion(facts))
		snprintf(result->reason, sizeof(result->reason), "the leader is still in recovery");
	else if (facts->local_wal == LOCAL_WAL_UNKNOWN || facts->local_timeline == 0 ||
			 facts->local_lsn == 0 || facts->leader_timeline == 0)
		snprintf(result->reason, sizeof(result->reason), "timeline or WAL position is not known");
	else if (facts->local_timeline > facts->leader_timeline)
	{
		snprintf(result->reason, sizeof(result->reason),
				 "timeline %u here is newer than the leader's %u",
				 facts->local_timeline, facts->leader_timeline);
		result->divergence = HA_DIVERGENCE_REWIND;
	}
	else if (facts->local_timeline == facts->leader_timeline)
		decide_same_timeline(facts, result);
	else
		decide_older_timeline(facts, result);
}
