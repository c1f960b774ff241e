/*-------------------------------------------------------------------------
 *
 * worker_wakeup.c
 *      Wakes the worker for the first commit after a pause, and for a new snapshot.
 *
 * The worker's side is in worker/observe.c and worker/loop.c.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/worker_wakeup.h"

#include <sys/mman.h>

#include "fmgr.h"
#include "miscadmin.h"
#include "utils/wait_event.h"

#include "backend/shared.h"
#include "base/clock.h"

/* After that the worker is taken to be stalled, and its last snapshot is shown without a wait. */
#define SNAPSHOT_WAIT_MS 500

static WorkerWakeup *wakeup;

/* Create the shared struct; for _PG_init() in a postmaster that has a lease page. */
void
worker_wakeup_init(void)
{
	wakeup =
		mmap(NULL, sizeof(WorkerWakeup), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (wakeup == MAP_FAILED)
		ereport(FATAL, (errcode(ERRCODE_OUT_OF_MEMORY),
						errmsg("could not map anonymous shared memory: %m")));
	*find_rendezvous_variable(WORKER_WAKEUP_NAME) = wakeup;
}

/* Before a transaction becomes durable.  Costs one load, except after a pause of the writes. */
void
worker_wakeup_for_commit(void)
{
	if (atomic_load(&wakeup->wants_commit) != 0 && atomic_exchange(&wakeup->wants_commit, 0) != 0)
		shared_wake_worker();
}

/* When the snapshot was taken; INT64_MAX if no worker would make another on request. */
static int64
snapshot_taken_ms(PatroniShared *shared)
{
	int64 taken_ms = INT64_MAX;

	LWLockAcquire(shared->lock, LW_SHARED);
	if (shared->worker_latch != NULL && shared->worker_pid == atomic_load(&wakeup->snapshot_pid))
		taken_ms = shared->snapshot_taken_ms;
	LWLockRelease(shared->lock);
	return taken_ms;
}

/*
 * Have the worker replace a snapshot that is older than SNAPSHOT_EVERY_MS, and wait for that.
 * The wait can be canceled.
 */
void
worker_wakeup_for_snapshot(void)
{
	PatroniShared *shared = patroni_shared_memory();
	int64_t began_ms = clock_now_ms();
	int64_t wanted_ms = 0;

	if (wakeup == NULL || snapshot_taken_ms(shared) > began_ms - SNAPSHOT_EVERY_MS)
		return;
	if (atomic_compare_exchange_strong(&wakeup->snapshot_wanted_ms, &wanted_ms, began_ms))
		wanted_ms = began_ms;
	shared_wake_worker();
	while (snapshot_taken_ms(shared) <= began_ms - SNAPSHOT_EVERY_MS &&
		   clock_now_ms() < wanted_ms + SNAPSHOT_WAIT_MS)
	{
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH,
						 1 + (clock_now_ms() - began_ms) / 4, PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}
