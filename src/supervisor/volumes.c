/*-------------------------------------------------------------------------
 *
 * volumes.c
 *      Measures the volumes of the data and the WAL, and allocates the reserve.
 *
 * The reserve is a file without a name in pg_wal (O_TMPFILE in open(2)), held by a process that runs
 * as long as the server does.  So no backup or rewind copies it, nothing is left to clean up, and a
 * server that has crashed on a full volume finds that space free when it starts again.  It is
 * allocated only when space gets short.  worker/wal_limit.c decides its size and its release.
 *-------------------------------------------------------------------------
 */
#include "supervisor/volumes.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/clock.h"
#include "postgres/postgres_files.h"

#define SAMPLE_MS		30000
#define TREND_MIN_MS	3000
#define RESERVE_LOOK_MS 20

/* The reserve is allocated when less than this many times its size is free. */
#define SHORT_RESERVES 16

static int64_t
seconds_left(VolumeTrend *trend, int64_t free_bytes, int64_t now_ms)
{
	int64_t used;

	for (int i = 0; i < VOLUME_SAMPLES && now_ms >= trend->at_ms[1] + SAMPLE_MS; i++)
	{
		bool shifts = i == 0 && trend->at_ms[1] != 0;

		trend->at_ms[i] = shifts ? trend->at_ms[1] : now_ms;
		trend->free_bytes[i] = shifts ? trend->free_bytes[1] : free_bytes;
	}
	used = trend->free_bytes[0] - free_bytes;
	if (used <= 0 || now_ms < trend->at_ms[0] + TREND_MIN_MS)
		return 0;
	return 1 + (int64_t) ((double) free_bytes / (double) used *
						  (double) (now_ms - trend->at_ms[0]) / 1000);
}

/* As in df, the blocks that are reserved for root do not count. */
static void
record(LeaseVolume *volume, VolumeTrend *trend, const struct statvfs *status, int64_t held_bytes)
{
	int64_t free_bytes = (int64_t) (status->f_bavail * status->f_frsize) + held_bytes;

	atomic_store(&volume->free_bytes, free_bytes);
	atomic_store(
		&volume->total_bytes,
		(int64_t) ((status->f_blocks - status->f_bfree + status->f_bavail) * status->f_frsize));
	atomic_store(&volume->seconds_left, seconds_left(trend, free_bytes, clock_now_ms()));
}

/* Record the free space in the lease page.  What cannot be measured keeps its last values. */
void
volumes_measure(Volumes *volumes, LeaseHealth *health, const char *data_directory)
{
	char path[PATH_MAX];
	struct statvfs data;
	struct statvfs wal;
	int64_t held_bytes;

	if (!volumes->has_reserve)
		atomic_store(&health->held_bytes, 0);
	held_bytes = atomic_load(&health->held_bytes);
	if (statvfs(data_directory, &data) != 0 ||
		!path_join(path, sizeof(path), data_directory, "pg_wal") || statvfs(path, &wal) != 0)
		return;
	record(&health->wal_volume, &volumes->wal, &wal, held_bytes);
	record(&health->data_volume, &volumes->data, &data, data.f_fsid == wal.f_fsid ? held_bytes : 0);
}

/* The postmaster clears "is_running" after a crash, before it begins recovery. */
static bool
is_needed(const LeaseHealth *health)
{
	return atomic_load(&health->is_full) != 0 || atomic_load(&health->is_running) == 0;
}

static void
release(Volumes *volumes, LeaseHealth *health)
{
	close(volumes->reserve_fd);
	volumes->has_reserve = false;
	atomic_store(&health->held_bytes, 0);
}

/*
 * Allocate or release the reserve, after volumes_measure().  On a file system without O_TMPFILE or
 * fallocate(), such as older NFS, there is none, and only the rejection of writes keeps the space.
 */
void
volumes_keep_reserve(Volumes *volumes, LeaseHealth *health, const char *data_directory)
{
	int64_t wanted = is_needed(health) ? 0 : atomic_load(&health->reserve_bytes);
	int64_t free_bytes = atomic_load(&health->wal_volume.free_bytes);
	char path[PATH_MAX];

	if (volumes->has_reserve)
	{
		if (wanted == 0 || free_bytes > wanted * 2 * SHORT_RESERVES)
			release(volumes, health);
		/* the volume has shrunk, and would be out of space before it counts as full */
		else if (atomic_load(&health->held_bytes) > wanted &&
				 ftruncate(volumes->reserve_fd, wanted) == 0)
			atomic_store(&health->held_bytes, wanted);
		return;
	}
	if (wanted == 0 || free_bytes > wanted * SHORT_RESERVES ||
		free_bytes < atomic_load(&health->full_bytes) + wanted / 2 ||
		!path_join(path, sizeof(path), data_directory, "pg_wal"))
		return;
	volumes->reserve_fd = open(path, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	if (volumes->reserve_fd < 0)
		return;
	volumes->has_reserve = true;
	atomic_store(&health->held_bytes, wanted);
	if (fallocate(volumes->reserve_fd, 0, 0, wanted) != 0)
		release(volumes, health);
}

/* Sleep for so many ms, and release the reserve meanwhile as soon as the server needs it. */
void
volumes_sleep(Volumes *volumes, LeaseHealth *health, int ms)
{
	for (; ms > 0 && volumes->has_reserve; ms -= RESERVE_LOOK_MS)
	{
		(void) poll(NULL, 0, RESERVE_LOOK_MS);
		if (is_needed(health))
			release(volumes, health);
	}
	if (ms > 0)
		(void) poll(NULL, 0, ms);
}
