/*-------------------------------------------------------------------------
 *
 * slot_copier.c
 *      A process on a standby that keeps copies of the leader's logical slots,
 *      so that their consumers can go on here after a failover.
 *
 * It is connected to the leader, reads the state of the slots there once a
 * second, and puts it into slots of this server: in shared memory, without a
 * restart, and without decoding anything.  What decoding needs to begin at
 * restart_lsn is copied as well: the snapshot that the leader has serialized
 * there.
 *
 * Invariants:
 *  (1) A copy is temporary until it is safe: it vanishes with this process,
 *      hence before a promotion lets anybody use it.
 *  (2) Safe means: the rows of the catalogs that it needs are kept.  The
 *      leader's slot has just shown that they are there (catalog_xmin); and
 *      since before that the slot from which this standby streams holds them,
 *      because this standby has told of its copy (hot_standby_feedback).
 *  (3) restart_lsn, catalog_xmin and confirmed_flush never go back, and this
 *      server has replayed up to confirmed_flush.
 *  (4) A copy that is ahead of the leader's slot is kept, if it is of the same
 *      generation.  By (3) it is on this server's history, and a rewind removes
 *      all logical slots.
 *  (5) Replay never waits long for a copy: this process exits, and is started again.
 *
 * Whatever this process waits for, it waits for in a place of its own: the
 * worker goes on.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/slot_copy.h"

#include <string.h>

#include "access/xlog.h"
#include "miscadmin.h"
#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "replication/slot.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "utils/memutils.h"

#include "backend/compat.h"
#include "backend/shared.h"
#include "cluster/name_index.h"
#include "worker/slot_access.h"
#include "worker/slot_lists.h"

#define EVERY_MS			1000	/* between two looks at the leader's slots */
#define HURRY_MS			300		/* while a copy is not safe yet */
#define AFTER_ERROR_MS		2000
#define WATCH_REPLAY_MS		250

extern PGDLLEXPORT void patroni_slot_copier_main(Datum argument);

static struct
{
	uint32		number;			/* of the wishes below */
	char		held_by[NAMEDATALEN];
	int			n_copies;
	Copy	   *copies;			/* in TopMemoryContext */
	bool		has_leader;		/* somebody to ask */
	uint64 source;				/* a hash of where the copies come from */
	MemoryContext context;
} copier;

static void
detach(int code, Datum argument)
{
	PatroniShared *shared = patroni_shared_memory();

	if (MyReplicationSlot != NULL)
		ReplicationSlotRelease();
	ReplicationSlotCleanup(COMPAT_SLOT_CLEANUP_ARGUMENT);
	slot_access_unlock_databases();
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	if (shared->slots.copier_pid == MyProcPid)
	{
		shared->slots.copier_pid = 0;
		shared->slots.copier_latch = NULL;
		*slot_lists_get().n_reports = 0;
	}
	LWLockRelease(shared->lock);
}

/* Leave when there is nothing more to do; temporary slots go with us. */
static void
leave_if_over(void)
{
	if (ShutdownRequestPending || !RecoveryInProgress())
		proc_exit(0);
	if (slot_access_blocks_replay())
	{
		ereport(LOG, (errmsg("restarting the slot copier because replay waits for it")));
		proc_exit(0);
	}
}

/* Wait, also for a socket. */
void
slot_copier_nap(int ms, int socket, int events)
{
	int woken;

	do
	{
		woken = WaitLatchOrSocket(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH | events,
								  socket, Min(ms, WATCH_REPLAY_MS), PG_WAIT_EXTENSION);
		if (woken != WL_TIMEOUT)
			ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		leave_if_over();
		ms -= WATCH_REPLAY_MS;
	} while (woken == WL_TIMEOUT && ms > 0);
}

/* --- a round --- */

/*
 * Only the list of slots has changed.  The copies that are still wanted keep their state, so that
 * new slots do not delay them.
 */
static void
carry_over(Copy *fresh, int n_fresh)
{
	NameIndex index = { 0 };

	for (int i = 0; i < copier.n_copies; i++)
	{
		const Copy *old = &copier.copies[i];
		Copy *copy = name_index_find(&index, fresh, n_fresh, sizeof(Copy), old->wish.name);

		if (copy != NULL && memcmp(&copy->wish, &old->wish, sizeof(SlotWish)) == 0)
			*copy = *old;
		else
			slot_copy_abandon(old->wish.name);
	}
	name_index_clear(&index);
}

/* What the worker wants now. */
static void
read_wishes(void)
{
	SlotShare  *share = &patroni_shared_memory()->slots;
	SlotLists	lists;
	Copy	   *fresh;
	char		conninfo[sizeof(share->conninfo)];
	char		password[sizeof(share->password)];
	int			n;
	uint64 source;

	LWLockAcquire(patroni_shared_memory()->lock, LW_SHARED);
	if (share->number == copier.number)
	{
		LWLockRelease(patroni_shared_memory()->lock);
		return;
	}
	lists = slot_lists_get();
	n = lists.n_wishes;
	fresh = MemoryContextAllocZero(TopMemoryContext, (n + 1) * sizeof(Copy));
	for (int i = 0; i < n; i++)
		fresh[i].wish = lists.wishes[i];
	copier.number = share->number;
	strlcpy(conninfo, share->conninfo, sizeof(conninfo));
	strlcpy(password, share->password, sizeof(password));
	strlcpy(copier.held_by, share->held_by, sizeof(copier.held_by));
	LWLockRelease(patroni_shared_memory()->lock);

	slot_leader_set(conninfo, password);
	explicit_bzero(password, sizeof(password));
	source = slot_lists_source(conninfo, copier.held_by);
	/* copies that were not safe are begun anew: the leader may be another one */
	if (source == copier.source)
		carry_over(fresh, n);
	else
		ReplicationSlotCleanup(COMPAT_SLOT_CLEANUP_ARGUMENT);
	copier.source = source;
	if (copier.copies != NULL)
		pfree(copier.copies);
	copier.copies = fresh;
	copier.n_copies = n;
	copier.has_leader = conninfo[0] != '\0';
}

static void
write_reports(void)
{
	SlotShare  *share = &patroni_shared_memory()->slots;

	LWLockAcquire(patroni_shared_memory()->lock, LW_EXCLUSIVE);
	if (share->number == copier.number)
	{
		SlotLists	lists = slot_lists_get();

		*lists.n_reports = copier.n_copies;
		for (int i = 0; i < copier.n_copies; i++)
		{
			memcpy(lists.reports[i].name, copier.copies[i].wish.name, NAMEDATALEN);
			memcpy(lists.reports[i].problem, copier.copies[i].problem, sizeof(lists.reports[i].problem));
		}
	}
	LWLockRelease(patroni_shared_memory()->lock);
}

/* Returns how long to wait before the next one. */
static int
copy_slots(void)
{
	LeaderSlots *volatile slots = NULL;
	volatile bool is_safe = true;

	slots = slot_leader_read(copier.copies, copier.n_copies, copier.held_by, false);
	if (slots == NULL)
		return AFTER_ERROR_MS;
	slot_copy_begin_round();
	PG_TRY();
	{
		for (int i = 0; i < copier.n_copies; i++)
		{
			Remote		remote;

			slot_leader_find(slots, copier.copies[i].wish.name, &remote);
			slot_copy_keep(&copier.copies[i], &remote, copier.held_by);
			if (copier.copies[i].problem[0] != '\0' && !copier.copies[i].is_stuck)
				is_safe = false;
		}
	}
	PG_FINALLY();
	{
		slot_leader_free(slots);
	}
	PG_END_TRY();
	write_reports();
	return is_safe ? EVERY_MS : HURRY_MS;
}

/* Likewise. */
static int
do_round(void)
{
	int			wait_ms = EVERY_MS;

	read_wishes();
	if (!copier.has_leader || (copier.n_copies == 0 && !slot_native_waits()))
		proc_exit(0);
	if (copier.n_copies > 0)
		wait_ms = copy_slots();
	slot_native_keep(copier.held_by);
	return wait_ms;
}

/* An ERROR ends one round. */
static int
guarded_round(void)
{
	volatile int wait_ms = AFTER_ERROR_MS;

	PG_TRY();
	{
		wait_ms = do_round();
	}
	PG_CATCH();
	{
		MemoryContextSwitchTo(copier.context);
		HOLD_INTERRUPTS();
		EmitErrorReport();
		FlushErrorState();
		LWLockReleaseAll();
		pgstat_report_wait_end();
		if (MyReplicationSlot != NULL)
			ReplicationSlotRelease();
		AtEOXact_Files(false);
		slot_leader_disconnect();
		RESUME_INTERRUPTS();
	}
	PG_END_TRY();
	MemoryContextSwitchTo(copier.context);
	MemoryContextReset(copier.context);
	return wait_ms;
}

/* The process's life. */
void
patroni_slot_copier_main(Datum argument)
{
	PatroniShared *shared = patroni_shared_memory();
	bool		is_only = false;

	(void) argument;
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	pqsignal(SIGPIPE, PG_SIG_IGN);
	BackgroundWorkerUnblockSignals();
	if (shared == NULL || shared->version != SHARED_VERSION)
		proc_exit(0);
	slot_access_init();
	before_shmem_exit(detach, (Datum) 0);
	LWLockAcquire(shared->lock, LW_EXCLUSIVE);
	if (shared->slots.copier_pid == 0)
	{
		is_only = true;
		shared->slots.copier_pid = MyProcPid;
		shared->slots.copier_latch = MyLatch;
		*slot_lists_get().n_reports = 0;
	}
	LWLockRelease(shared->lock);
	if (!is_only)
		proc_exit(0);
	copier.context = AllocSetContextCreate(TopMemoryContext, "slot copier", ALLOCSET_DEFAULT_SIZES);
	MemoryContextSwitchTo(copier.context);
	for (;;)
	{
		leave_if_over();
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
		slot_copier_nap(guarded_round(), PGINVALID_SOCKET, 0);
	}
}
