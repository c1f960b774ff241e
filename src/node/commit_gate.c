/*-------------------------------------------------------------------------
 *
 * commit_gate.c
 *      What stands between a commit and its client: the judgement, without any
 *      of the means.
 *
 * Asked by the backends of the server (src/backend/fence.c and its neighbours)
 * and by the simulator's clients.  Both supply what is so, and do what is said.
 *
 * Invariants:
 *  (1) Nothing is said to be open after the lease's end, or while the node is
 *      isolated.
 *  (2) "told_lsn" of the lease page is at or behind each commit that anybody was
 *      told of, or has seen, since the server's start; or it is 0.  A commit is noted
 *      as soon as others may see it, which is before its client is told.
 *  (3) So who has the WAL up to there can replace a killed server, and loses nothing
 *      that anybody knows of.
 *
 * To (2): a server whose main process is killed lives on for moments.  Its walsenders
 * are gone, so what its backends commit now reaches no standby.  They tell nobody,
 * begin no statement in which one could see it, and note nothing: else each kill in
 * the middle of a commit would have to wait for crash recovery.
 *-------------------------------------------------------------------------
 */
#include "node/commit_gate.h"

/* The worker shows a sign of life several times a second. */
#define WORKER_DEAD_MS 5000

/*
 * May it go on?  Asked before a commit is made, before its client is told, and, with
 * the time of that moment, before each part of the answer is sent.
 */
GateVerdict
commit_gate_look(const GateFacts *facts)
{
	if (facts->is_closed)
		return GATE_NO_LEASE;
	if (facts->is_dying)
		return GATE_NO_SERVER;
	if (facts->lacks_standbys)
		return GATE_NO_STANDBY;
	return facts->is_held ? GATE_WAIT : GATE_OPEN;
}

/* A commit whose WAL ends at "end" was made, others see it, and its client is to be told. */
void
commit_gate_made(LeasePage *page, const GateFacts *facts, Lsn end)
{
	if (!facts->is_dying)
		lease_page_raise(&page->told_lsn, end);
}

/* Said before commit_gate_made(): the WAL of that commit may not be on the disk yet. */
void
commit_gate_unflushed(LeasePage *page, Lsn end)
{
	lease_page_raise(&page->told_unflushed_lsn, end);
}

/*
 * Other servers may be told of commits up to "end", by their WAL: consumers of logical
 * changes, publishers.  What is not known stays so: there may be older commits behind it.
 */
void
commit_gate_shown(LeasePage *page, Lsn end)
{
	if (atomic_load_explicit(&page->told_lsn, memory_order_relaxed) != 0)
		lease_page_raise(&page->told_lsn, end);
}

/*
 * Are commits held, as the worker has found neither a standby nor the store to
 * answer?  What a dead worker has left counts no more: the supervisor then drives,
 * and closes the fence when the store is away.
 */
bool
commit_gate_is_held(bool is_flagged, const LeasePage *page, int64_t now_ms)
{
	return is_flagged && now_ms - __atomic_load_n((const int64_t *) &page->worker_heartbeat_ms,
												  __ATOMIC_ACQUIRE) <
							 WORKER_DEAD_MS;
}

/* Have there been too few synchronous standbys for too long?  To be asked while there are. */
bool
commit_gate_is_lonely(const GateStandbys *standbys)
{
	return standbys->timeout_us > 0 && standbys->since_us != 0 &&
		   standbys->now_us - standbys->since_us >= standbys->timeout_us;
}

/*
 * Would a start of this server, with synchronous standbys, show commits that they may not
 * have?  Crash recovery shows what was waiting for them.  A clean stop has waited
 * itself, but for those whose wait it cut off: the page remembers them.
 */
bool
commit_gate_start_exposes(HaControlState state, bool is_standby, const LeasePage *page)
{
	if (is_standby)
		return false;
	if (state == HA_CONTROL_SHUTDOWNED)
		return page != NULL &&
			   __atomic_load_n((const uint64_t *) &page->cut_off_lsn, __ATOMIC_ACQUIRE) != 0;
	return state == HA_CONTROL_IN_PRODUCTION || state == HA_CONTROL_SHUTDOWNING ||
		   state == HA_CONTROL_IN_CRASH_RECOVERY;
}

/* Must clients wait until the standbys have the WAL up to "wanted", all that was recovered? */
bool
commit_gate_is_exposed(bool are_standbys_named, Lsn replicated, Lsn wanted)
{
	return are_standbys_named && replicated < wanted;
}

/* Forget whose wait was cut off, if the standbys have it by now or none are wanted. */
void
commit_gate_forget_cut_off(LeasePage *page, bool are_standbys_named, Lsn replicated)
{
	uint64_t noted = atomic_load_explicit(&page->cut_off_lsn, memory_order_relaxed);

	if (noted != 0 && !commit_gate_is_exposed(are_standbys_named, replicated, noted))
		(void) atomic_compare_exchange_strong(&page->cut_off_lsn, &noted, 0);
}

/*
 * Up to where must a standby have the WAL of a primary that was killed, whose WAL on
 * disk ends at "wal_end", to replace it?  Up to what is known to anybody: "told", of
 * lease_page_told().  If that is not known, or if this server could not be rewound
 * and so would be lost as a standby, all of it.
 *
 * With synchronous_commit = off clients may know of more than is on the disk.
 */
Lsn
commit_gate_needed(Lsn wal_end, Lsn told, bool can_rewind)
{
	return told != 0 && told < wal_end && can_rewind ? told : wal_end;
}

/*
 * The same when nobody has looked yet where the WAL on disk ends; 0: that has to be
 * known.  What was told last is on the disk, unless it was told before it was there.
 */
Lsn
commit_gate_needed_at_once(const LeasePage *page, Lsn told, bool can_rewind)
{
	Lsn unflushed = __atomic_load_n((const uint64_t *) &page->told_unflushed_lsn, __ATOMIC_SEQ_CST);

	return can_rewind && told > unflushed ? told : 0;
}
