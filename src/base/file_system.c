/*-------------------------------------------------------------------------
 *
 * file_system.c
 *      Where syncfs() can replace one fsync() for each file.
 *
 * syncfs(2) reports write errors since Linux 5.8.  Only common local file systems are
 * trusted, because others, such as FUSE, may not pass the request on to the storage.
 *-------------------------------------------------------------------------
 */
#include "base/file_system.h"

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

/* With fewer files, syncfs() gains little, and also flushes the data of other programs. */
#define MANY_FILES			 5000
#define OPEN_DIRECTORIES_MAX 8

static int n_files; /* nftw() passes no context */

static bool
kernel_reports_errors(void)
{
	struct utsname kernel;
	char *rest;
	long major;

	if (uname(&kernel) != 0)
		return false;
	major = strtol(kernel.release, &rest, 10);
	return major > 5 || (major == 5 && *rest == '.' && strtol(rest + 1, NULL, 10) >= 8);
}

static bool
is_trusted(int parent, const char *name)
{
	int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct statfs status;
	uint32_t type;

	if (fd < 0)
		return false;
	type = fstatfs(fd, &status) == 0 ? (uint32_t) status.f_type : 0;
	close(fd);
	return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC ||
		   type == TMPFS_MAGIC;
}

/* Is syncfs() reliable for this data directory, its WAL and its tablespaces?  False on an error. */
bool
file_system_can_sync(const char *data_directory)
{
	char path[PATH_MAX];
	const struct dirent *entry;
	DIR *tablespaces;
	bool ok;

	if (snprintf(path, sizeof(path), "%s/pg_tblspc", data_directory) >= (int) sizeof(path))
		return false;
	tablespaces = opendir(path);
	if (tablespaces == NULL)
		return false;
	ok = kernel_reports_errors() && is_trusted(dirfd(tablespaces), "../pg_wal");

	/* the entry ".." is the data directory */
	while (ok && (entry = readdir(tablespaces)) != NULL)
		ok = is_trusted(dirfd(tablespaces), entry->d_name);
	closedir(tablespaces);
	return ok;
}

static int
count_file(const char *path, const struct stat *status, int type, struct FTW *position)
{
	(void) path;
	(void) status;
	(void) type;
	(void) position;
	return ++n_files >= MANY_FILES;
}

/* Is syncfs() both reliable and worthwhile for this data directory?  False on an error. */
bool
file_system_should_sync(const char *data_directory)
{
	n_files = 0;
	return file_system_can_sync(data_directory) &&
		   nftw(data_directory, count_file, OPEN_DIRECTORIES_MAX, 0) > 0;
}
