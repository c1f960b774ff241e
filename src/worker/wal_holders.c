/*-------------------------------------------------------------------------
 *
 * wal_holders.c
 *      Finds what retains WAL, and releases it.
 *
 * A slot is invalidated as max_slot_wal_keep_size would do it (InvalidatePossiblyObsoleteSlot() in
 * slot.c), but one slot at a time, and without waiting for the process that uses it.  The HA loop
 * then creates the slots of members again.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/wal_holders.h"

#include <signal.h>
#include <sys/stat.h>
#include <time.h>

#include "access/transam.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "postmaster/autovacuum.h"
#include "replication/slot.h"
#include "storage/lwlock.h"
#include "storage/spin.h"

#include "backend/compat.h"
#include "postgres/backup/archive_backlog.h"
#include "worker/archive_keeper.h"

#define STALLED_SECONDS 3600

/* For what WAL is retained.  The cluster can rebuild the first two. */
typedef enum HolderKind
{
	HOLDER_MEMBER,	/* the slot of another member */
	HOLDER_SPARE,	/* a standby's copy of what the primary retains */
	HOLDER_ARCHIVE, /* this server has to archive it */
	HOLDER_USER,	/* any other slot */
} HolderKind;

struct WalHolder
{
	NameData slot; /* "" = the archiver */
	XLogRecPtr lsn;
	XLogRecPtr confirmed_lsn; /* by its consumer; invalid while the slot is being created */
	TransactionId xmin;		  /* the older of its two; may be invalid */
	pid_t pid;				  /* that uses the slot; 0 = none */
	bool is_synced;			  /* PostgreSQL's own copy of a failover slot */
	bool is_temporary;
	bool is_declared; /* in "slots" */
	HolderKind kind;
};

static TransactionId
older_xid(TransactionId a, TransactionId b)
{
	return !TransactionIdIsValid(b) || (TransactionIdIsValid(a) && TransactionIdPrecedes(a, b)) ? a
																								: b;
}

/* The valid slots, with room for one more holder.  The result is palloc'ed. */
static WalHolder *
list_slots(int *count)
{
	WalHolder *list = palloc0((COMPAT_N_ALL_SLOTS() + 1) * sizeof(WalHolder));

	*count = 0;
	LWLockAcquire(ReplicationSlotControlLock, LW_SHARED);
	for (int i = 0; i < COMPAT_N_ALL_SLOTS(); i++)
	{
		ReplicationSlot *slot = &ReplicationSlotCtl->replication_slots[i];

		if (!slot->in_use)
			continue;
		SpinLockAcquire(&slot->mutex);
		if (slot->data.restart_lsn != InvalidXLogRecPtr && !COMPAT_SLOT_IS_LOST(slot))
			list[(*count)++] =
				(WalHolder){ .slot = slot->data.name,
							 .lsn = slot->data.restart_lsn,
							 .confirmed_lsn = SlotIsLogical(slot) ? slot->data.confirmed_flush
																  : slot->data.restart_lsn,
							 .xmin = older_xid(slot->data.xmin, slot->data.catalog_xmin),
							 .pid = COMPAT_SLOT_PID(slot),
							 .is_synced = COMPAT_SLOT_IS_SYNCED(slot),
							 .is_temporary = slot->data.persistency != RS_PERSISTENT };
		SpinLockRelease(&slot->mutex);
	}
	LWLockRelease(ReplicationSlotControlLock);
	return list;
}

static bool
is_for_archive(const WalHolder *holder)
{
	return NameStr(holder->slot)[0] == '\0' || strcmp(NameStr(holder->slot), ARCHIVE_SLOT) == 0;
}

static HolderKind
classify(const Worker *worker, const WalHolder *holder, SlotRole role)
{
	bool is_standby = worker->end.look.now.is_in_recovery;

	if (is_for_archive(holder))
		return is_standby && NameStr(holder->slot)[0] != '\0' ? HOLDER_SPARE : HOLDER_ARCHIVE;
	if (role == SLOT_ROLE_CLUSTER)
		return is_standby && holder->pid == 0 ? HOLDER_SPARE : HOLDER_MEMBER;
	if (is_standby && (holder->is_synced || role == SLOT_ROLE_COPY))
		return HOLDER_SPARE;
	return HOLDER_USER;
}

static int64
age_of_xmin(const WalHolder *holder)
{
	return holder != NULL && TransactionIdIsValid(holder->xmin)
			   ? (int32) (ReadNextTransactionId() - holder->xmin)
			   : 0;
}

/*
 * Autovacuum cannot finish freezing beyond autovacuum_freeze_max_age, which by default is a tenth of
 * the way to a wraparound.
 */
static bool
delays_freezing(const WalHolder *holder)
{
	return age_of_xmin(holder) > Min(autovacuum_freeze_max_age, 1 << 29);
}

/* A slot that retains next to nothing is never released or reported, so its kind is not looked up. */
static void
classify_all(const Worker *worker, WalHolder *list, int count, XLogRecPtr end)
{
	int capacity = 2 * max_replication_slots + CLUSTER_MEMBERS_MAX;
	HaSlotReport *rows = NULL;
	int n_rows = 0;

	for (int i = 0; i < count; i++)
	{
		const HaSlotReport *row = NULL;

		list[i].kind = HOLDER_MEMBER;
		if (list[i].lsn + wal_segment_size > end &&
			(list[i].pid != 0 ? !delays_freezing(&list[i]) : !TransactionIdIsValid(list[i].xmin)))
			continue;
		if (rows == NULL)
		{
			rows = palloc(capacity * sizeof(HaSlotReport));
			n_rows = ha_slot_report(host_node(worker->host), rows, capacity);
		}
		for (int k = 0; k < n_rows; k++)
			if (strcmp(rows[k].name, NameStr(list[i].slot)) == 0)
				row = &rows[k];
		list[i].kind = classify(worker, &list[i], row != NULL ? row->role : SLOT_ROLE_USER);
		list[i].is_declared = row != NULL && strcmp(row->kind, "permanent") == 0;
	}
}

static const char *
describe(const WalHolder *holder)
{
	return is_for_archive(holder) ? "archiving" : psprintf("slot \"%s\"", NameStr(holder->slot));
}

static void
keep_older(const WalHolder **oldest, const WalHolder *holder)
{
	if (*oldest == NULL || holder->lsn < (*oldest)->lsn)
		*oldest = holder;
}

/* Seconds since the segment with this position was last written; 0 if that is not known. */
static int64
age_of_wal(const Worker *worker, XLogRecPtr lsn)
{
	char name[ARCHIVE_NAME_MAX];
	struct stat status;

	(void) archive_segment_name(&worker->end.look.now, (uint32) wal_segment_size,
								lsn / wal_segment_size, name);
	if (stat(psprintf(XLOGDIR "/%s", name), &status) != 0)
		return 0;
	return Max(time(NULL) - status.st_mtime, 0);
}

/*
 * A consumer that is connected but confirms nothing retains as much as one that is away.  The
 * restart_lsn of a logical slot does not show that, because any open transaction holds it back.
 */
static bool
is_stalled(const Worker *worker, const WalHolder *holder, XLogRecPtr end)
{
	return holder->confirmed_lsn != InvalidXLogRecPtr &&
		   holder->confirmed_lsn + wal_segment_size <= end &&
		   age_of_wal(worker, holder->confirmed_lsn) >= STALLED_SECONDS;
}

/* Fill in the result.  May raise an ERROR. */
void
wal_holders_find(const Worker *worker, WalHolders *holders)
{
	bool has_archive = false;
	const WalHolder *oldest = NULL;
	int count;
	WalHolder *list = list_slots(&count);

	list[count].lsn = archive_keeper_unarchived(worker, holders->reads_status);
	count += list[count].lsn != InvalidXLogRecPtr;
	classify_all(worker, list, count, holders->end);
	for (int i = count - 1; i >= 0; i--)
	{
		WalHolder *holder = &list[i];

		/* on a primary, the slot only follows the archiver */
		if (is_for_archive(holder) && has_archive)
			continue;
		has_archive |= is_for_archive(holder) && !worker->end.look.now.is_in_recovery;
		holder->lsn = Min(Max(holder->lsn, holders->on_disk), holders->end);
		keep_older(&oldest, holder);
		keep_older(holder->kind <= HOLDER_SPARE ? &holders->own : &holders->user, holder);
		if (holder->kind != HOLDER_USER)
			continue;
		if (holder->pid == 0 || is_stalled(worker, holder, holders->end))
			keep_older(&holders->idle, holder);
		if (TransactionIdIsValid(holder->xmin) &&
			(holders->idle_rows == NULL ||
			 TransactionIdPrecedes(holder->xmin, holders->idle_rows->xmin)))
			holders->idle_rows = holder;
	}
	holders->oldest = oldest != NULL ? oldest->lsn : holders->end;
	holders->oldest_of_user = holders->user != NULL ? holders->user->lsn : holders->end;
	if (holders->oldest < holders->end)
		strlcpy(holders->name, describe(oldest), sizeof(holders->name));
}

/* A temporary slot disappears with its process, so this may be the last that is seen of it. */
static void
terminate_user(const WalHolder *holder, const char *detail)
{
	static pid_t last_pid;

	if (kill(holder->pid, SIGTERM) == 0 && holder->pid != last_pid)
		ereport(WARNING, (errmsg("terminating process %d to release replication slot \"%s\"",
								 (int) holder->pid, NameStr(holder->slot)),
						  errdetail_internal("%s", detail)));
	last_pid = holder->pid;
}

/* It is saved before its xmin is released: a crash must not revive it without its catalog rows. */
static void
invalidate_slot(const WalHolder *holder)
{
	COMPAT_SLOT_ACQUIRE(NameStr(holder->slot));
	SpinLockAcquire(&MyReplicationSlot->mutex);
	COMPAT_SLOT_SET_LOST(MyReplicationSlot);
	MyReplicationSlot->data.restart_lsn = InvalidXLogRecPtr;
	SpinLockRelease(&MyReplicationSlot->mutex);
	ReplicationSlotMarkDirty();
	ReplicationSlotSave();
	ReplicationSlotRelease();
	ReplicationSlotsComputeRequiredXmin(false);
	ReplicationSlotsComputeRequiredLSN();
}

/*
 * Give up the WAL of one of the holders, and log "because".  Returns false if that has to be tried
 * again.  A slot that needs nothing before the last checkpoint is left alone: it retains no WAL yet,
 * and a new one would begin there too.  May raise an ERROR.
 */
bool
wal_holders_release(Worker *worker, const WalHolders *holders, const WalHolder *holder,
					const char *because, int64 now_ms)
{
	static const char *const effects[] = {
		[HOLDER_MEMBER] = "That member must get the WAL from the archive, or be cloned again.",
		[HOLDER_SPARE] = "This standby's copy is needed only after a failover.",
		[HOLDER_ARCHIVE] = "The archive has a gap, and a new base backup is needed.",
		[HOLDER_USER] = "The slot is invalidated, and its consumer must be set up again.",
	};
	LeaseHealth *health = &worker->page->health;
	bool is_spare = holder->kind == HOLDER_SPARE;
	const char *detail =
		psprintf("It is %lld MB behind, and %s. %s",
				 (long long) ((holders->end - holder->lsn) >> 20), because, effects[holder->kind]);

	if (!is_for_archive(holder) &&
		holder->lsn / wal_segment_size >= GetRedoRecPtr() / wal_segment_size)
		return false;
	if (is_spare)
		lease_page_raise(&health->floor_lsn, holder->lsn + (holders->end - holder->lsn) / 2);
	if (is_for_archive(holder))
	{
		if (!archive_keeper_discard(worker, holders->end, is_spare, now_ms))
			return false;
	}
	else if (holder->pid == 0)
		invalidate_slot(holder);
	else
		terminate_user(holder, detail);
	if (!is_spare && (holder->pid == 0 || holder->is_temporary))
	{
		lease_text_write(&health->discarded, describe(holder));
		atomic_store(&health->discarded_ms, now_ms);
	}
	if (holder->pid != 0)
		return false;
	ereport(is_spare ? LOG : WARNING,
			(errmsg("discarding the WAL that was retained for %s", describe(holder)),
			 errdetail_internal("%s", detail)));
	return true;
}

/* Record the most harmful of the users' slots, for the verdict. */
void
wal_holders_report_idle(Worker *worker, const WalHolders *holders)
{
	LeaseIdleSlot *shared = &worker->page->health.space.idle_slot;
	bool has_old_rows = delays_freezing(holders->idle_rows);
	const WalHolder *slot = has_old_rows ? holders->idle_rows : holders->idle;

	if (slot == NULL)
	{
		lease_text_write(&shared->drop_command, "");
		return;
	}
	atomic_store(&shared->age_s, age_of_wal(worker, slot->lsn));
	atomic_store(&shared->bytes, (int64) (holders->end - slot->lsn));
	atomic_store(&shared->n_transactions, age_of_xmin(slot));
	atomic_store(&shared->delays_freezing, has_old_rows);
	lease_text_write(&shared->drop_command,
					 slot->pid != 0
						 ? psprintf("\"%s\"", NameStr(slot->slot))
						 : psprintf("%sSELECT pg_drop_replication_slot('%s')",
									slot->is_declared ? "remove it from slots, and " : "",
									NameStr(slot->slot)));
}
