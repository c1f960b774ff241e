/*-------------------------------------------------------------------------
 *
 * next_primary.c
 *      Up to where the next primary has the WAL of this one.
 *
 * Other servers remember what this one tells them: a consumer of logical
 * changes goes on behind what it got, a publisher forgets what a subscription
 * has confirmed.  What they know and the next primary does not have is lost,
 * and nobody is told.  So they are told of nothing that is beyond the position
 * from here.
 *
 * With synchronous replication it is what the synchronous standbys have
 * flushed: only they may be promoted.  Without, it is what one of the standbys
 * has flushed that may be promoted, as the one with the most WAL will be.
 *
 * The worker lists the walsenders of those standbys (slot_keeper.c).  One that
 * has left stays in the list for a while, as it may be promoted all the same;
 * when the list is empty nobody can be.
 *
 * Invariants:
 *  (1) Once the lease is over the position stands still: a standby may have
 *      voted for another one before it confirmed more to this server.
 *  (2) Nobody waits for ever without synchronous replication: a standby that
 *      does not come back leaves the list, and a list whose worker is dead
 *      counts for WORKER_DEAD_MS.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/next_primary.h"

#include <string.h>

#include "backend/compat.h"

#include "access/xlog.h"
#include "replication/syncrep.h"
#include "replication/walsender_private.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "storage/spin.h"

#include "base/clock.h"
#include "base/lease_page.h"
#include "node/commit_gate.h"
#include "backend/fence.h"
#include "backend/fence_shared.h"
#include "backend/shared.h"

/* The worker shows a sign of life several times a second, and is started again when it dies. */
#define WORKER_DEAD_MS 60000

/* How often to look while somebody waits. */
#define WAIT_MS 1

/* What the standbys have that may be promoted. */
typedef struct Standbys
{
	int n_listed;
	int n_there; /* of them, those that are connected */
	XLogRecPtr best;
	XLogRecPtr worst;
} Standbys;

static Standbys
look_at_standbys(void)
{
	PatroniShared *shared = patroni_shared_memory();
	SlotCandidate listed[SLOT_CANDIDATES_MAX];
	Standbys standbys = { .worst = PG_UINT64_MAX };

	LWLockAcquire(shared->lock, LW_SHARED);
	standbys.n_listed = shared->slots.n_candidates;
	memcpy(listed, shared->slots.candidates, sizeof(listed[0]) * standbys.n_listed);
	LWLockRelease(shared->lock);
	for (int i = 0; i < standbys.n_listed; i++)
	{
		WalSnd *sender = &WalSndCtl->walsnds[listed[i].index];

		SpinLockAcquire(&sender->mutex);
		if (sender->pid == listed[i].pid)
		{
			standbys.n_there++;
			standbys.best = Max(standbys.best, sender->flush);
			standbys.worst = Min(standbys.worst, sender->flush);
		}
		SpinLockRelease(&sender->mutex);
	}
	return standbys;
}

static bool
worker_is_dead(void)
{
	int64 seen_ms =
		atomic_load_explicit(&patroni_lease_page()->worker_heartbeat_ms, memory_order_acquire);

	return clock_now_ms() - seen_ms > WORKER_DEAD_MS;
}

/*
 * Up to where the next primary has the WAL of this server, as far as this one
 * knows.  NEXT_PRIMARY_HAS_ALL on a standby, on a server that nobody manages,
 * and where no other member could take over.  Takes two locks for a moment;
 * raises no error.
 */
XLogRecPtr
next_primary_lsn(void)
{
	FenceShared *shared = patroni_fence_shared();
	Standbys standbys;
	XLogRecPtr lsn;

	if (!patroni_is_attached() || RecoveryInProgress())
		return NEXT_PRIMARY_HAS_ALL;
	standbys = look_at_standbys();
	if (COMPAT_SYNC_STANDBYS_DEFINED() && standbys.n_listed > 0)
	{
		LWLockAcquire(SyncRepLock, LW_SHARED);
		lsn = WalSndCtl->lsn[SYNC_REP_WAIT_FLUSH];
		LWLockRelease(SyncRepLock);
		/*
		 * Or all have it: with names of the operator's own, who is waited for
		 * may be the consumer itself.  With ours the list is never complete.
		 */
		if (standbys.n_there == standbys.n_listed)
			lsn = Max(lsn, standbys.worst);
	}
	else if (standbys.n_there > 0)
		lsn = standbys.best;
	else if (standbys.n_listed > 0 && !worker_is_dead())
		lsn = pg_atomic_read_u64(&shared->next_primary_lsn);
	else
		lsn = NEXT_PRIMARY_HAS_ALL;

	/* invariant 1: what was read counts only if the lease still held after that */
	if (fence_is_closed())
		return pg_atomic_read_u64(&shared->next_primary_lsn);
	if (lsn != NEXT_PRIMARY_HAS_ALL)
	{
		pg_atomic_write_u64(&shared->next_primary_lsn, lsn);
		commit_gate_shown(patroni_lease_page(), lsn);
	}
	return lsn;
}

/*
 * Wait until the next primary has the WAL up to "lsn".  False: the lease is
 * over before that.  For sessions and background workers where they may be
 * cancelled; that ends the wait.
 */
bool
next_primary_wait(XLogRecPtr lsn)
{
	while (next_primary_lsn() < lsn)
	{
		if (fence_is_closed())
			return false;
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, WAIT_MS,
						 PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
	return true;
}
