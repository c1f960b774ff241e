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
#include <limits.h>
#include <linux/magic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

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
