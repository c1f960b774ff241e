/*-------------------------------------------------------------------------
 *
 * data_flush.c
 *      Makes the files of a data directory durable.
 *
 * As in SyncDataDirectory() of the server (fd.c), only the symbolic links pg_wal and pg_tblspc/N
 * are followed, and files that this user may not read are skipped.
 *-------------------------------------------------------------------------
 */
#include "postgres/data_flush.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file_system.h"
#include "postgres/postgres_files.h"

#define OPEN_FLAGS (O_RDONLY | O_NONBLOCK | O_CLOEXEC)

/* True if errno means that the server could not use this file either. */
static bool
skip_or_fail(const char *path, Error *error)
{
	return errno == ENOENT || errno == EACCES ||
		   error_set(error, "could not open \"%s\": %s", path, strerror(errno));
}

/* "call" is fsync() or syncfs().  Some file systems reject fsync() of a directory. */
static bool
flush_one(const char *path, int (*call)(int), bool is_directory, Error *error)
{
	int fd = open(path, OPEN_FLAGS);
	bool ok;

	if (fd < 0)
		return skip_or_fail(path, error);
	ok = call(fd) == 0 || (is_directory && (errno == EINVAL || errno == EBADF)) ||
		 error_set(error, "could not flush \"%s\" to disk: %s", path, strerror(errno));
	close(fd);
	return ok;
}

/* Call "visit" for each entry of a directory, until it returns false. */
static bool
for_each_entry(const char *directory, bool (*visit)(const char *, Error *), Error *error)
{
	DIR *dir = opendir(directory);
	const struct dirent *entry;
	bool ok = true;

	if (dir == NULL)
		return skip_or_fail(directory, error);
	while (ok && (errno = 0, entry = readdir(dir)) != NULL)
	{
		char path[PATH_MAX];

		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
			continue;
		ok = path_join(path, sizeof(path), directory, entry->d_name)
				 ? visit(path, error)
				 : error_set(error, "a file name in directory \"%s\" is too long", directory);
	}
	if (ok && errno != 0)
		ok = error_set(error, "could not read directory \"%s\": %s", directory, strerror(errno));
	closedir(dir);
	return ok;
}

/* A file, or a directory and its contents.  Symbolic links are not followed. */
static bool
flush_entry(const char *path, Error *error)
{
	struct stat status;

	if (lstat(path, &status) != 0)
		return skip_or_fail(path, error);
	if (S_ISDIR(status.st_mode))
		return for_each_entry(path, flush_entry, error) && flush_one(path, fsync, true, error);
	return !S_ISREG(status.st_mode) || flush_one(path, fsync, false, error);
}

/* A directory or the target of a link to one, with its name in its parent: it may be new. */
static bool
flush_tree(const char *directory, Error *error)
{
	char parent[PATH_MAX];

	if (!path_join(parent, sizeof(parent), directory, ".."))
		return error_set(error, "name of directory \"%s\" is too long", directory);
	return for_each_entry(directory, flush_entry, error) &&
		   flush_one(directory, fsync, true, error) && flush_one(parent, fsync, true, error);
}

static bool
flush_link_target(const char *path, Error *error)
{
	struct stat status;

	if (lstat(path, &status) != 0)
		return skip_or_fail(path, error);
	return !S_ISLNK(status.st_mode) || flush_tree(path, error);
}

static bool
flush_file_system(const char *path, Error *error)
{
	return flush_one(path, syncfs, false, error);
}

/*
 * Flush a data directory, its WAL directory and its tablespaces to disk.  With "may_use_syncfs",
 * whole file systems are flushed if that is reliable and faster.  Blocks, possibly for minutes.
 * Returns false at the first I/O error; the files must then be considered lost.
 */
bool
data_flush(const char *data_directory, bool may_use_syncfs, Error *error)
{
	char wal[PATH_MAX];
	char tablespaces[PATH_MAX];

	if (!path_join(wal, sizeof(wal), data_directory, "pg_wal") ||
		!path_join(tablespaces, sizeof(tablespaces), data_directory, "pg_tblspc"))
		return error_set(error, "data directory name is too long");
	if (access(data_directory, R_OK | X_OK) != 0)
		return error_set(error, "could not open \"%s\": %s", data_directory, strerror(errno));
	if (may_use_syncfs && file_system_should_sync(data_directory))
		return flush_file_system(data_directory, error) && flush_file_system(wal, error) &&
			   for_each_entry(tablespaces, flush_file_system, error);
	return flush_tree(data_directory, error) && flush_link_target(wal, error) &&
		   for_each_entry(tablespaces, flush_link_target, error);
}
