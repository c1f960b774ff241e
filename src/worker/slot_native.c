/*-------------------------------------------------------------------------
 *
 * slot_native.c
 *      Failover slots of this standby from when it was the primary.
 *
 * From PostgreSQL 17 on the server itself keeps such slots on standbys
 * (sync_replication_slots).  On a former primary it takes its own for one that a
 * person has made there, and synchronizes none at all any more: "exiting from slot
 * synchronization because same name slot "..." already exists on the standby".
 *
 * Invariants:
 *  (1) Nothing happens to a slot before the leader, whose timeline this standby
 *      follows, has a usable failover slot of that name that is to stay.
 *  (2) If its consumer could go on from it here, it is marked as synchronized and
 *      nothing else: there is a copy on this server throughout.
 *  (3) Otherwise it is dropped, and the server copies the leader's.
 *
 * Whatever it needs is here: pg_rewind removes all slots, and replay invalidates
 * one whose rows are removed.
 *
 * Part of the slot copier, which has a connection to the leader.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/slot_copy.h"

#include "access/xlogrecovery.h"
#include "replication/slot.h"
#include "storage/lwlock.h"
#include "storage/spin.h"

#include "base/clock.h"
#include "backend/compat.h"

/* A consumer that was connected when the primary stopped is ahead of its copy: it comes back soon. */
#define AHEAD_MAX_MS 10000

/* Since when one of them is ahead of the leader's; 0: none is. */
static int64 ahead_since_ms;

/* Up to "max" of those that nobody uses; returns how many. */
static int
find(Copy *copies, int max)
{
	int n = 0;

	if (!COMPAT_SYNCS_SLOTS())
		return 0;
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots && n < max; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (!slot->in_use)
			continue;
		SpinLockAcquire(&slot->mutex);
		if (COMPAT_SLOT_IS_OF_PRIMARY(slot) && slot->data.persistency == RS_PERSISTENT &&
			COMPAT_SLOT_PID(slot) == 0)
			memcpy(copies[n++].wish.name, NameStr(slot->data.name), NAMEDATALEN);
		SpinLockRelease(&slot->mutex);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return n;
}

/* Is there such a slot? */
bool
slot_native_waits(void)
{
	Copy copy;

	return find(&copy, 1) > 0;
}

/* The slot is acquired.  Returns false if it has to wait for its consumer. */
static bool
hand_over(const char *name, const Remote *remote)
{
	const ReplicationSlotPersistentData *here = &MyReplicationSlot->data;
	bool is_lost = COMPAT_SLOT_IS_LOST(MyReplicationSlot);
	bool is_same =
		here->database == remote->database_id && strcmp(NameStr(here->plugin), remote->plugin) == 0;
	bool is_ahead = !is_lost && is_same && here->confirmed_flush > remote->confirmed_lsn;

	if (is_ahead && (ahead_since_ms == 0 || clock_now_ms() < ahead_since_ms + AHEAD_MAX_MS))
	{
		ReplicationSlotRelease();
		return false;
	}
	if (!is_lost && is_same && !is_ahead)
	{
		SpinLockAcquire(&MyReplicationSlot->mutex);
		COMPAT_SLOT_SET_SYNCED(MyReplicationSlot);
		SpinLockRelease(&MyReplicationSlot->mutex);
		ReplicationSlotMarkDirty();
		ReplicationSlotSave();
		ReplicationSlotRelease();
		ereport(LOG, (errmsg("PostgreSQL now synchronizes replication slot \"%s\"", name),
					  errdetail("It was created while this server was the primary.")));
		return true;
	}
	ReplicationSlotRelease();
	ReplicationSlotDrop(name, true);
	ereport(LOG, (errmsg("dropped replication slot \"%s\" so that PostgreSQL can synchronize it "
						 "from the leader",
						 name),
				  errdetail("It was created while this server was the primary, and %s.",
							is_lost	   ? "is invalidated"
							: is_ahead ? "is ahead of the leader's"
									   : "has a different database or plugin than the leader's")));
	return true;
}

/* Have the server synchronize them. */
void
slot_native_keep(const char *held_by)
{
	Copy *copies = palloc0(((Size) max_replication_slots + 1) * sizeof(Copy));
	LeaderSlots *volatile slots;
	volatile bool is_ahead = false;
	int n;

	n = find(copies, max_replication_slots);
	slots = n == 0 ? NULL : slot_leader_read(copies, n, held_by, true);
	if (slots == NULL)
		return;
	PG_TRY();
	{
		for (int i = 0; i < n; i++)
		{
			TimeLineID timeline;
			Remote remote;

			slot_leader_find(slots, copies[i].wish.name, &remote);
			(void) GetXLogReplayRecPtr(&timeline);
			if (!remote.exists || remote.is_lost || remote.timeline != timeline)
				continue;
			COMPAT_SLOT_ACQUIRE(copies[i].wish.name);
			if (!hand_over(copies[i].wish.name, &remote))
				is_ahead = true;
		}
	}
	PG_FINALLY();
	{
		slot_leader_free(slots);
	}
	PG_END_TRY();
	if (!is_ahead)
		ahead_since_ms = 0;
	else if (ahead_since_ms == 0)
		ahead_since_ms = clock_now_ms();
}
