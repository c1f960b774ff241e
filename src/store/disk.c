/*-------------------------------------------------------------------------
 *
 * disk.c
 *      Checks of the file system that holds etcd's data, and the reserve file on it.
 *
 * etcd exits on any failed write, so a full or failing disk looks like damaged data
 * unless the disk is examined.  The reserve file lets etcd run for a while after the
 * database has filled the disk.  It is released in steps, because other processes
 * compete for the space.
 *
 * Source: etcd's wal.SegmentSizeBytes; it preallocates each log file of 64 MB.
 *-------------------------------------------------------------------------
 */
#include "store/disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PROBE_FILE	 "probe"
#define RESERVE_FILE "reserve"

#define MEGABYTE		(INT64_C(1024) * 1024)
#define RESERVE_MB		32
#define RESERVE_STEP_MB 8
#define PROBE_BYTES		65536

/* Free space for this user in MB; -1 and errno if it is unknown. */
static int64_t
free_mb(void)
{
	struct statvfs status;

	if (statvfs(".", &status) != 0)
		return -1;
	return (int64_t) (status.f_bavail * status.f_frsize / MEGABYTE);
}

/* Is there a log file, as etcd's wal.Exist() requires?  True also if that is unknown. */
bool
disk_has_data(void)
{
	DIR *directory = opendir("member/wal");
	const struct dirent *entry;
	bool has_data;

	if (directory == NULL)
		return errno != ENOENT;
	errno = 0;
	while ((entry = readdir(directory)) != NULL && strstr(entry->d_name, ".wal") == NULL)
		;
	has_data = entry != NULL || errno != 0;
	closedir(directory);
	return has_data;
}

/* Write, flush and remove a small file.  On false, errno has the cause as well. */
bool
disk_takes_writes(Error *error)
{
	static const char block[PROBE_BYTES];
	int fd = open(PROBE_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
	int cause = fd < 0 ? errno : 0;

	if (fd >= 0)
	{
		errno = ENOSPC; /* a short write does not set it */
		if (write(fd, block, sizeof(block)) != (ssize_t) sizeof(block) || fsync(fd) != 0)
			cause = errno;
		close(fd);
		unlink(PROBE_FILE);
	}
	if (cause == 0)
		return true;
	error_set(error, "could not write to \"raft.data_dir\": %s", strerror(cause));
	errno = cause;
	return false;
}

/* Does the disk take writes, and is there space for a new log file of etcd? */
bool
disk_has_room(Error *error)
{
	int64_t available_mb;

	if (!disk_takes_writes(error))
		return false;
	available_mb = free_mb();
	if (available_mb < 0)
		return error_set(error, "could not get the free space in \"raft.data_dir\": %s",
						 strerror(errno));
	return available_mb >= DISK_ROOM_MB ||
		   error_set(error, "less than %d MB are free in \"raft.data_dir\"", DISK_ROOM_MB);
}

static Error *read_error; /* nftw() passes no context */

static int
read_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
	static char block[PROBE_BYTES];
	ssize_t n = -1;
	int fd;

	(void) place;
	if (kind == FTW_D || kind == FTW_SL || (kind == FTW_F && !S_ISREG(status->st_mode)))
		return 0;
	/* etcd needs both permissions */
	fd = open(path, (kind == FTW_F ? O_RDWR : O_RDONLY) | O_CLOEXEC);
	while (fd >= 0 && (n = read(fd, block, sizeof(block))) > 0)
		;
	if (n < 0)
		error_set(read_error, "could not %s \"%s\" in \"raft.data_dir\": %s",
				  fd < 0 ? "open" : "read", path, strerror(errno));
	if (fd >= 0)
		close(fd);
	return n < 0;
}

/* Can every file below "directory" be opened for writing and read to its end? */
bool
disk_can_read(const char *directory, Error *error)
{
	int result;

	read_error = error;
	result = nftw(directory, read_one, 8, FTW_PHYS);
	read_error = NULL;
	if (result < 0)
		return error_set(error, "could not read \"%s\" in \"raft.data_dir\": %s", directory,
						 strerror(errno));
	return result == 0;
}

static int64_t
reserve_bytes(void)
{
	struct stat status;

	return lstat(RESERVE_FILE, &status) == 0 ? status.st_size : 0;
}

/* Bring the reserve file to its full size if there is ample space.  Failure is harmless. */
void
disk_fill_reserve(void)
{
	int fd;

	if (reserve_bytes() >= RESERVE_MB * MEGABYTE || free_mb() < RESERVE_MB + 2 * DISK_ROOM_MB)
		return;
	fd = open(RESERVE_FILE, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd < 0)
		return;
	(void) posix_fallocate(fd, 0, RESERVE_MB * MEGABYTE);
	close(fd);
}

/* Free one step of the reserve file.  False: nothing is left of it. */
bool
disk_release_reserve(void)
{
	int64_t size = reserve_bytes();

	if (size > RESERVE_STEP_MB * MEGABYTE &&
		truncate(RESERVE_FILE, size - RESERVE_STEP_MB * MEGABYTE) == 0)
		return true;
	return unlink(RESERVE_FILE) == 0;
}
