/*-------------------------------------------------------------------------
 *
 * slot_gate.c
 *      Confirms the creation or removal of a slot only after the worker has seen it.
 *
 * Slots are not in the WAL.  One that is created after a switchover has compared the candidate's
 * slots would be lost, and one that is dropped then would return.  The worker acknowledges no change
 * from that moment on, so the client is disconnected without a confirmation and repeats its command
 * on the next primary, as a table synchronization does (tablesync.c).
 *
 * At other times the wait lasts for one turn of the worker.  Every wait has a limit, and a shutdown
 * ends it.  Both libraries link this file.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/slot_gate.h"

#include "miscadmin.h"
#include "replication/slot.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "storage/shmem.h"
#include "utils/wait_event.h"

#include "backend/shared.h"
#include "base/clock.h"

#define POLL_MS			   2
#define WORKER_WAIT_MS	   1000
#define DEFER_MS		   10000
#define SWITCHOVER_WAIT_MS 30000

/* It comes from the spare part of shared memory, so that the two libraries can differ in version. */
SlotGate *
slot_gate(void)
{
	static SlotGate *gate;
	bool found;

	if (gate != NULL)
		return gate;
	LWLockAcquire(AddinShmemInitLock, LW_EXCLUSIVE);
	gate = ShmemInitStruct("patroni slot gate", sizeof(SlotGate), &found);
	if (!found)
		memset(gate, 0, sizeof(*gate));
	LWLockRelease(AddinShmemInitLock);
	return gate;
}

static SlotGateMode
mode(void)
{
	return patroni_shared_memory() == NULL ? SLOT_GATE_OFF : atomic_load(&slot_gate()->mode);
}

static void
nap(void)
{
	(void) WaitLatch(NULL, WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, POLL_MS, PG_WAIT_EXTENSION);
	CHECK_FOR_INTERRUPTS();
}

/*
 * This process has just created MyReplicationSlot.  A subscription creates one for each table, so a
 * switchover might never find them all copied.  Let it go first.  Meanwhile the slot is ephemeral:
 * it is not listed, and ReplicationSlotRelease() drops it if the session ends.
 */
void
slot_gate_defer_creation(void)
{
	int64 until_ms = clock_now_ms() + DEFER_MS;

	if (mode() != SLOT_GATE_SWITCHOVER)
		return;
	SpinLockAcquire(&MyReplicationSlot->mutex);
	MyReplicationSlot->data.persistency = RS_EPHEMERAL;
	SpinLockRelease(&MyReplicationSlot->mutex);
	while (mode() == SLOT_GATE_SWITCHOVER && clock_now_ms() < until_ms)
		nap();
	ReplicationSlotPersist();
}

/* This process has created or dropped a slot.  Wait until it may tell its client. */
void
slot_gate_pass(void)
{
	int64 started_ms = clock_now_ms();
	uint32_t expected = SLOT_GATE_ON;
	uint64 number;
	Latch *latch;

	if (mode() == SLOT_GATE_OFF)
		return;
	number = atomic_fetch_add(&slot_gate()->n_changes, 1) + 1;
	latch = patroni_shared_memory()->worker_latch;
	if (latch != NULL)
		SetLatch(latch);
	while (atomic_load(&slot_gate()->n_seen) < number)
	{
		if (clock_now_ms() - started_ms >=
			(mode() == SLOT_GATE_SWITCHOVER ? SWITCHOVER_WAIT_MS : WORKER_WAIT_MS))
		{
			(void) atomic_compare_exchange_strong(&slot_gate()->mode, &expected, SLOT_GATE_OFF);
			return;
		}
		nap();
	}
}
