/*-------------------------------------------------------------------------
 *
 * wal_limit.c
 *      Keeps the retained WAL within its limit, and notices a full volume.
 *
 * ha/space_plan.c computes the limit, and wal_holders.c finds and releases what exceeds it.  Only a
 * checkpoint removes WAL, so this file requests one when that helps.  The results go to the lease
 * page, for the backends (backend/disk_full.c), the reserve (supervisor/volumes.c) and the verdict.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/wal_limit.h"

#include <sys/statvfs.h>

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "postmaster/bgwriter.h"
#include "storage/fd.h"

#include "backend/compat.h"
#include "worker/wal_holders.h"

#define TURN_MS			200
#define CALM_SCAN_MS	10000
#define FILES_PER_MS	20 /* a large directory is read more rarely */
#define CHECKPOINT_MS	1000
#define RESTARTPOINT_MS 2000

/* A query whose temporary files fill the volume fails, and removes them, sooner than this. */
#define FULL_AFTER_MS HEALTH_DISK_FULL_MS

/* The segments in pg_wal. */
static struct
{
	int64 at_ms;
	int64 count;
	XLogSegNo oldest;
	XLogSegNo newest;
} files;

static int64 turned_ms;
static int64 short_ms; /* since when there is too little space; 0 = there is enough */
static int64 checkpoint_ms;
static XLogSegNo checkpoint_segment; /* the last checkpoint could remove those before it */
static bool is_tight = true;

static void
scan_files(int64 now_ms)
{
	DIR *dir = AllocateDir(XLOGDIR);
	const struct dirent *entry;

	memset(&files, 0, sizeof(files));
	while ((entry = ReadDirExtended(dir, XLOGDIR, DEBUG1)) != NULL)
	{
		TimeLineID timeline;
		XLogSegNo segment;

		if (!IsXLogFileName(entry->d_name))
			continue;
		XLogFromFileName(entry->d_name, &timeline, &segment, wal_segment_size);
		files.oldest = files.count == 0 ? segment : Min(files.oldest, segment);
		files.newest = Max(files.newest, segment);
		files.count++;
	}
	FreeDir(dir);
	files.at_ms = now_ms;
}

/* False if the volume cannot be measured, or has no size, as some network file systems. */
static bool
gather_facts(const Worker *worker, XLogRecPtr end, SpaceFacts *facts)
{
	const Settings *settings = host_settings(worker->host);
	const LeaseHealth *health = &worker->page->health;
	int64 held_bytes = atomic_load(&health->held_bytes);
	XLogSegNo current = end / wal_segment_size;
	struct statvfs volume;

	if (statvfs(XLOGDIR, &volume) != 0 || volume.f_blocks == 0 || files.count == 0)
		return false;
	held_bytes = Max(held_bytes, atomic_load(&health->held_bytes));
	*facts = (SpaceFacts){
		.total_bytes = (int64) (volume.f_blocks * volume.f_frsize),
		.free_bytes = (int64) (volume.f_bavail * volume.f_frsize) + held_bytes,
		.wal_bytes = files.count * wal_segment_size,
		.spare_bytes = files.newest > current
						   ? Min((int64) (files.newest - current), files.count) * wal_segment_size
						   : 0,
		.keep_bytes = (int64) wal_keep_size_mb << 20,
		.segment_bytes = wal_segment_size,
		.limit_percent = settings->disk_wal_limit_percent,
		.has_reserve = settings->disk_has_reserve,
		.is_standby = worker->end.look.now.is_in_recovery,
		.was_full = atomic_load(&health->is_full) != 0,
	};
	return true;
}

/* There is no delay if the server starts on a full volume, or if WAL is known to fill it. */
static void
set_full(LeaseHealth *health, const SpacePlan *plan, bool is_running, int64 now_ms)
{
	bool was_full = atomic_load(&health->is_full) != 0;
	bool is_full;

	if (!plan->is_full)
		short_ms = 0;
	else if (short_ms == 0)
		short_ms = now_ms;
	is_full = plan->is_full && (was_full || !is_running || atomic_load(&health->keeps_wal) != 0 ||
								now_ms >= short_ms + FULL_AFTER_MS);
	atomic_store(&health->is_full, is_full);
	if (is_full && !was_full)
		ereport(WARNING, (errcode(ERRCODE_DISK_FULL), errmsg("the WAL volume is full"),
						  errdetail("Writes are rejected until %lld MB are free.",
									(long long) ((plan->full_bytes + wal_segment_size) >> 20)),
						  errhint("Show what uses the space: patroni_ctl list")));
	else if (was_full && !is_full)
		ereport(LOG, (errmsg("the WAL volume has free space again")));
}

/*
 * Each checkpoint makes archive_timeout begin another segment, so a primary takes one only if
 * that removes files, or if max_wal_size is too large for the volume.  A restartpoint writes no
 * WAL, and does nothing without a new checkpoint of the primary.
 */
static void
remove_wal(const SpaceFacts *facts, const SpacePlan *plan, const WalHolders *holders, int64 now_ms)
{
	XLogRecPtr redo = GetRedoRecPtr();
	XLogRecPtr kept = holders->end - Min(holders->end, (XLogRecPtr) facts->keep_bytes);
	XLogSegNo needed = Min(kept, holders->oldest) / wal_segment_size;
	int64 used_bytes = (int64) (holders->end - holders->on_disk);
	bool helps = needed > files.oldest && (plan->is_full || used_bytes > plan->limit_bytes);

	if (now_ms < checkpoint_ms + (facts->is_standby ? RESTARTPOINT_MS : CHECKPOINT_MS))
		return;
	if (!(helps && (facts->is_standby || needed > checkpoint_segment)) &&
		(int64) (holders->end - redo) <= plan->limit_bytes / 2)
		return;
	checkpoint_ms = now_ms;
	checkpoint_segment = facts->is_standby ? 0 : needed;
	RequestCheckpoint(CHECKPOINT_IMMEDIATE | CHECKPOINT_FORCE);
}

static void
limit_wal(Worker *worker, const SpaceFacts *facts, const SpacePlan *plan, XLogRecPtr end,
		  int64 now_ms)
{
	LeaseHealth *health = &worker->page->health;
	WalHolders holders = { .end = end,
						   .on_disk = files.oldest * wal_segment_size,
						   .limit_bytes = plan->limit_bytes,
						   .reads_status = is_tight };

	wal_holders_limit(worker, &holders, now_ms);
	atomic_store(&health->retained_bytes, (int64) (end - holders.oldest));

	/* while that WAL is being archived and removed, a failover would still discard the rest */
	if (plan->is_full && atomic_load(&health->keeps_wal) != 0 &&
		(int64) (end - holders.on_disk) > facts->keep_bytes + 2 * facts->segment_bytes)
		holders.keeps_wal = true;
	atomic_store(&health->keeps_wal, holders.keeps_wal && !facts->is_standby);
	lease_text_write(&health->holder, holders.name);
	if (is_tight)
		remove_wal(facts, plan, &holders, now_ms);
}

/* A step of the worker's turn, after it has looked at the server.  May raise an ERROR. */
void
wal_limit_turn(Worker *worker, void *argument)
{
	const HaPostgres *now = &worker->end.look.now;
	LeaseHealth *health = &worker->page->health;
	XLogRecPtr end = Max(now->write_lsn, Max(now->received_lsn, now->replayed_lsn));
	bool is_running = now->server == HA_SERVER_RUNNING;
	int64 now_ms = clock_now_ms();
	SpaceFacts facts;
	SpacePlan plan;

	if (host_settings(worker->host) == NULL || end == InvalidXLogRecPtr ||
		now_ms < turned_ms + TURN_MS + (is_tight ? files.count / FILES_PER_MS : 0))
		return;
	if (turned_ms == 0)
		atomic_store(&health->floor_lsn, 0);
	turned_ms = now_ms;
	if (is_tight || now_ms >= files.at_ms + CALM_SCAN_MS)
		scan_files(now_ms);
	if (!gather_facts(worker, end, &facts))
		return;
	plan = space_plan(&facts);
	is_tight = facts.free_bytes < 2 * plan.full_bytes || plan.is_full ||
			   (int64) (end - files.oldest * wal_segment_size) > plan.limit_bytes / 2;

	/* without a new scan the limit is too low */
	if (is_tight && files.at_ms != now_ms)
		return;
	atomic_store(&health->reserve_bytes, plan.reserve_bytes);
	atomic_store(&health->full_bytes, plan.full_bytes);
	atomic_store(&health->limit_bytes, plan.limit_bytes);
	set_full(health, &plan, is_running, now_ms);
	if (is_running)
		limit_wal(worker, &facts, &plan, end, now_ms);
}
