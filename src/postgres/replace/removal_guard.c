/*-------------------------------------------------------------------------
 *
 * removal_guard.c
 *      Checks that a directory can be removed without harm to a data directory.
 *
 * Directories are compared by device and inode, because links and bind mounts give them several
 * names.  Call these functions immediately before the removal.
 *-------------------------------------------------------------------------
 */
#include "postgres/replace/removal_guard.h"

#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/text.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

/* The verdict after a system call has failed for this path. */
static RemovalVerdict
after_failure(const char *path, Error *error)
{
	if (errno == ENOENT || errno == ENOTDIR)
		return REMOVAL_SAFE;
	error_set(error, "could not determine whether \"%s\" is in use: %s", path, strerror(errno));
	return REMOVAL_UNKNOWN;
}

static RemovalVerdict
too_long(const char *path, Error *error)
{
	errno = ENAMETOOLONG;
	return after_failure(path, error);
}

/* Does the resolution of an absolute path pass through "removed"?  stat() detects link loops. */
static RemovalVerdict
passes_through(const char *path, const struct stat *removed, Error *error)
{
	char copy[PATH_MAX];
	char target[PATH_MAX] = "";
	char joined[PATH_MAX];
	const char *parent;
	struct stat status;
	RemovalVerdict verdict = REMOVAL_SAFE;

	if (stat(path, &status) != 0)
		verdict = after_failure(path, error);
	else if (status.st_dev == removed->st_dev && status.st_ino == removed->st_ino)
		verdict = REMOVAL_IN_USE;
	if (verdict != REMOVAL_SAFE || path[strspn(path, "/")] == '\0')
		return verdict;
	snprintf(copy, sizeof(copy), "%s", path);
	for (size_t length = strlen(copy); length > 1 && copy[length - 1] == '/'; length--)
		copy[length - 1] = '\0';
	if (readlink(copy, target, sizeof(target) - 1) < 0)
		return passes_through(dirname(copy), removed, error);
	parent = dirname(copy);
	if (target[0] != '/')
		return path_join(joined, sizeof(joined), parent, target)
				   ? passes_through(joined, removed, error)
				   : too_long(path, error);
	verdict = passes_through(target, removed, error);
	return verdict != REMOVAL_SAFE ? verdict : passes_through(parent, removed, error);
}

/*
 * Can "path" be removed or emptied while "used" is needed?  Not if it is "used", an ancestor of it,
 * or holds a link that leads to it.  Unless the result is REMOVAL_SAFE, "error" has the reason.
 */
RemovalVerdict
removal_check_path(const char *path, const char *used, Error *error)
{
	char absolute[PATH_MAX];
	struct stat removed;
	RemovalVerdict verdict;

	if (stat(path, &removed) != 0)
		return after_failure(path, error);
	if (!path_join(absolute, sizeof(absolute), "/proc/self/cwd", used))
		return too_long(used, error);
	verdict = passes_through(used[0] == '/' ? used : absolute, &removed, error);
	if (verdict == REMOVAL_IN_USE)
		error_set(error, "cannot remove \"%s\": it is in use for \"%s\"", path, used);
	return verdict;
}

/* Check the entries of a directory that begin with prefixes[0], theirs with prefixes[1], and so on. */
static RemovalVerdict
check_entries(const char *path, const char *directory, const char *const *prefixes, Error *error)
{
	RemovalVerdict verdict = removal_check_path(path, directory, error);
	DIR *entries;

	if (verdict != REMOVAL_SAFE || *prefixes == NULL)
		return verdict;
	entries = opendir(directory);
	if (entries == NULL)
		return after_failure(directory, error);
	while (verdict == REMOVAL_SAFE)
	{
		char used[PATH_MAX];
		const struct dirent *entry;

		errno = ENOENT; /* unchanged at the end of the directory */
		entry = readdir(entries);
		if (entry == NULL)
		{
			verdict = after_failure(directory, error);
			break;
		}
		if (entry->d_name[0] != '.' && text_after(entry->d_name, *prefixes) != NULL)
			verdict = path_join(used, sizeof(used), directory, entry->d_name)
						  ? check_entries(path, used, prefixes + 1, error)
						  : too_long(directory, error);
	}
	closedir(entries);
	return verdict;
}

/*
 * As removal_check_path(), for a data directory, its WAL directory and its part of each tablespace,
 * as they are now.  A directory inside one of these, such as a scratch directory, can be removed.
 */
RemovalVerdict
removal_check(const char *path, const char *data_directory, Error *error)
{
	char wal[PATH_MAX];
	char tablespaces[PATH_MAX];
	char version[32] = "PG_";
	const char *const prefixes[] = { "", version, NULL };
	Error ignored;
	int major = 0;
	RemovalVerdict verdict;

	if (!path_join(wal, sizeof(wal), data_directory, "pg_wal") ||
		!path_join(tablespaces, sizeof(tablespaces), data_directory, "pg_tblspc"))
		return too_long(data_directory, error);
	if (data_directory_version(data_directory, &major, &ignored) && major > 0)
		snprintf(version, sizeof(version), "PG_%d_", major);
	verdict = removal_check_path(path, data_directory, error);
	if (verdict == REMOVAL_SAFE)
		verdict = removal_check_path(path, wal, error);
	return verdict != REMOVAL_SAFE ? verdict : check_entries(path, tablespaces, prefixes, error);
}
