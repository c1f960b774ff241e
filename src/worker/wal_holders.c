/*-------------------------------------------------------------------------
 *
 * wal_holders.c
 *      Finds what retains WAL, and releases what exceeds the limit.
 *
 * A slot is invalidated as max_slot_wal_keep_size would do it (InvalidatePossiblyObsoleteSlot() in
 * slot.c), but one slot at a time, and without waiting for the process that uses it.  The checkpoint
 * that removes the WAL saves the slot first.  The HA loop then creates the slots of members again.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/wal_holders.h"

#include <signal.h>

#include "access/xlog.h"
#include "replication/slot.h"
#include "storage/lwlock.h"
#include "storage/spin.h"

#include "backend/compat.h"
#include "postgres/archive_backlog.h"
#include "worker/archive_keeper.h"

typedef struct Holder
{
	NameData slot; /* "" = the archiver */
	XLogRecPtr lsn;
	pid_t pid;		/* that uses the slot; 0 = none */
	bool is_synced; /* PostgreSQL's own copy of a failover slot */
	bool is_temporary;
} Holder;

/* The valid slots, with room for one more holder.  The result is palloc'ed. */
static Holder *
list_slots(int *count)
{
	Holder *list = palloc0((max_replication_slots + 1) * sizeof(Holder));

	*count = 0;
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < max_replication_slots; i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (!slot->in_use)
			continue;
		SpinLockAcquire(&slot->mutex);
		if (slot->data.restart_lsn != InvalidXLogRecPtr && !COMPAT_SLOT_IS_LOST(slot))
			list[(*count)++] =
				(Holder){ slot->data.name, slot->data.restart_lsn, COMPAT_SLOT_PID(slot),
						  COMPAT_SLOT_IS_NATIVE(slot), slot->data.persistency != RS_PERSISTENT };
		SpinLockRelease(&slot->mutex);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return list;
}

static bool
is_for_archive(const Holder *holder)
{
	return NameStr(holder->slot)[0] == '\0' || strcmp(NameStr(holder->slot), ARCHIVE_SLOT) == 0;
}

/* The kind that patroni.slot shows. */
static const char *
kind_of_slot(const Worker *worker, const char *name)
{
	int capacity = 2 * max_replication_slots + CLUSTER_MEMBERS_MAX;
	HaSlotReport *rows = palloc(capacity * sizeof(HaSlotReport));
	int count = ha_slot_report(host_node(worker->host), rows, capacity);
	const char *kind = "foreign";

	for (int i = 0; i < count; i++)
		if (strcmp(rows[i].name, name) == 0)
			kind = rows[i].kind;
	pfree(rows);
	return kind;
}

static WalHolder
classify(const Worker *worker, const Holder *holder)
{
	bool is_standby = worker->end.look.now.is_in_recovery;
	const char *kind;

	if (is_for_archive(holder))
		return is_standby && NameStr(holder->slot)[0] != '\0' ? HOLDER_SPARE : HOLDER_ARCHIVE;
	kind = kind_of_slot(worker, NameStr(holder->slot));
	if (strcmp(kind, "member") == 0 || strcmp(kind, "retained") == 0 ||
		strcmp(NameStr(holder->slot), SITE_LINK_NAME) == 0)
		return is_standby && holder->pid == 0 ? HOLDER_SPARE : HOLDER_MEMBER;
	if (is_standby && (holder->is_synced || (strcmp(kind, "permanent") == 0 &&
											 (holder->pid == 0 || holder->is_temporary))))
		return HOLDER_SPARE;
	return HOLDER_USER;
}

/* False: a process uses the slot, and has been told to exit. */
static bool
invalidate_slot(const Holder *holder)
{
	if (holder->pid != 0)
	{
		(void) kill(holder->pid, SIGTERM);
		return false;
	}
	COMPAT_SLOT_ACQUIRE(NameStr(holder->slot));
	SpinLockAcquire(&MyReplicationSlot->mutex);
	COMPAT_SLOT_SET_LOST(MyReplicationSlot);
	MyReplicationSlot->data.restart_lsn = InvalidXLogRecPtr;
	SpinLockRelease(&MyReplicationSlot->mutex);
	ReplicationSlotMarkDirty();
	ReplicationSlotRelease();
	ReplicationSlotsComputeRequiredXmin(false);
	ReplicationSlotsComputeRequiredLSN();
	return true;
}

static const char *
describe(const Holder *holder)
{
	return is_for_archive(holder) ? "archiving" : psprintf("slot \"%s\"", NameStr(holder->slot));
}

/* Returns whether the holder has been released. */
static bool
discard(Worker *worker, const WalHolders *holders, const Holder *holder, WalHolder kind,
		int64 now_ms)
{
	static const char *const effects[] = {
		[HOLDER_MEMBER] = "That member must get the WAL from the archive, or be cloned again.",
		[HOLDER_SPARE] = "This standby's copy is needed only after a failover.",
		[HOLDER_ARCHIVE] = "The archive has a gap, and a new base backup is needed.",
		[HOLDER_USER] = "The slot is invalidated, and its consumer must be set up again.",
	};
	LeaseHealth *health = &worker->page->health;

	if (kind == HOLDER_SPARE)
		lease_page_raise(&health->floor_lsn, holders->end - holders->limit_bytes / 2);
	if (is_for_archive(holder)
			? !archive_keeper_discard(worker, holders->end, kind == HOLDER_SPARE, now_ms)
			: !invalidate_slot(holder))
		return false;
	ereport(kind == HOLDER_SPARE ? LOG : WARNING,
			(errmsg("discarding the WAL that was retained for %s", describe(holder)),
			 errdetail("It is %lld MB behind, and disk.wal_limit allows %lld MB on this volume. %s",
					   (long long) ((holders->end - holder->lsn) >> 20),
					   (long long) (holders->limit_bytes >> 20), effects[kind])));
	if (kind != HOLDER_SPARE)
	{
		lease_text_write(&health->discarded, describe(holder));
		atomic_store(&health->discarded_ms, now_ms);
	}
	return true;
}

/*
 * Release each holder that exceeds the limit and may be discarded, and describe the oldest of the
 * rest.  A slot that needs nothing before the last checkpoint is left alone: it retains no WAL yet,
 * and a new one would begin there too.  May raise an ERROR.
 */
void
wal_holders_limit(Worker *worker, WalHolders *holders, int64 now_ms)
{
	bool prefers_writes = host_settings(worker->host)->disk_prefers_writes;
	XLogRecPtr redo = GetRedoRecPtr();
	bool has_archive = false;
	int count;
	Holder *list = list_slots(&count);

	list[count].lsn = archive_keeper_unarchived(worker, holders->reads_status);
	count += list[count].lsn != InvalidXLogRecPtr;
	holders->oldest = holders->end;
	for (int i = count - 1; i >= 0; i--)
	{
		XLogRecPtr lsn = Min(Max(list[i].lsn, holders->on_disk), holders->end);

		/* on a primary, the slot only follows the archiver */
		if (is_for_archive(&list[i]) && has_archive)
			continue;
		has_archive |= is_for_archive(&list[i]) && !worker->end.look.now.is_in_recovery;
		if ((int64) (holders->end - lsn) > holders->limit_bytes)
		{
			WalHolder kind = classify(worker, &list[i]);

			if (!space_may_discard(kind, prefers_writes))
				holders->keeps_wal = true;
			else if ((is_for_archive(&list[i]) ||
					  lsn / wal_segment_size < redo / wal_segment_size) &&
					 discard(worker, holders, &list[i], kind, now_ms))
				continue;
		}
		if (lsn < holders->oldest)
		{
			holders->oldest = lsn;
			strlcpy(holders->name, describe(&list[i]), sizeof(holders->name));
		}
	}
}
