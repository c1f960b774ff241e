/*-------------------------------------------------------------------------
 *
 * saved_wal.c
 *      Copies of diverged WAL in <data directory>.diverged-wal, or another kept_data_place().
 *
 * Each copy is a directory named after the time (UTC), the timeline and the
 * fork point.  Hard links would not do: pg_rewind truncates files in place.
 *
 * Invariants:
 *  (1) A copy gets its name only when it is durable; until then it is "partial",
 *      which the next attempt removes.
 *  (2) Saving the same WAL again adds no copy, so retries displace no older one.
 *  (3) A copy takes at most half of the free space: the repair needs room, too.
 *  (4) A copy is removed only if it is marked as having no commits, and SAVED_WAL_COPIES
 *      newer ones are marked too.  A directory that an operator has renamed is never removed.
 *
 *-------------------------------------------------------------------------
 */
#include "supervisor/saved_wal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "base/file.h"
#include "postgres/data_files.h"

#define PARTIAL	   "partial"
#define CHUNK_SIZE 65536

static int
open_in(const char *directory, const char *name, int flags)
{
	char path[PATH_MAX];

	errno = ENAMETOOLONG;
	return path_join(path, sizeof(path), directory, name) ? open(path, flags | O_CLOEXEC, 0600)
														  : -1;
}

static bool
copy_bytes(int from, int to)
{
	static char chunk[CHUNK_SIZE];
	ssize_t got;

	while ((got = read(from, chunk, sizeof(chunk))) > 0)
	{
		errno = ENOSPC; /* of a short write */
		if (write(to, chunk, (size_t) got) != got)
			return false;
	}
	return got == 0 && fsync(to) == 0;
}

/* Copy a file of pg_wal, without ".partial" in its name: pg_waldump would not find it. */
static bool
copy_file(const char *wal, const char *name, const char *copy, Error *error)
{
	const char *suffix = strstr(name, ".partial");
	char target[PATH_MAX];
	int from = open_in(wal, name, O_RDONLY);
	int to = -1;
	bool ok = from >= 0 &&
			  snprintf(target, sizeof(target), "%s/%.*s", copy,
					   (int) (suffix != NULL ? (size_t) (suffix - name) : strlen(name)),
					   name) < (int) sizeof(target) &&
			  (to = open(target, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) >= 0 &&
			  copy_bytes(from, to);

	if (!ok)
		error_set(error, "could not copy file \"%s\": %s", name, strerror(errno));
	if (!ok && to >= 0)
		unlink(target);
	if (from >= 0)
		close(from);
	if (to >= 0)
		close(to);
	return ok;
}

static bool
copy_history_files(const char *wal, const char *copy, Error *error)
{
	DIR *dir = opendir(wal);
	struct dirent *entry;
	bool ok = true;

	if (dir == NULL)
		return error_set(error, "could not open directory \"%s\": %s", wal, strerror(errno));
	while (ok && (entry = readdir(dir)) != NULL)
		if (fnmatch("????????.history", entry->d_name, 0) == 0)
			ok = copy_file(wal, entry->d_name, copy, error);
	closedir(dir);
	return ok;
}

/* Copy until a bound is reached or a file fails; saved->incomplete then says why. */
static void
copy_segments(SavedWal *saved, const char *wal, const char *copy)
{
	const WalSegments *segments = saved->segments;
	struct statvfs disk;
	uint64_t room =
		statvfs(copy, &disk) == 0 ? (uint64_t) disk.f_bavail * disk.f_frsize / 2 : UINT64_MAX;
	uint64_t bytes = 0;
	int n_saved = 0;
	bool ok = true;

	for (int r = 0; ok && r < saved->n_ranges; r++)
	{
		ForkRange range = saved->ranges[r];
		int first;
		int count;

		if (!wal_segments_cover(segments, &range, &first, &count))
			continue;
		for (int i = first; ok && i < first + count; i++)
		{
			bytes += segments->segment_size;
			if (saved->may_go_on != NULL && !saved->may_go_on())
				ok = error_set(&saved->incomplete, "canceled");
			else if (bytes > saved->max_bytes)
				ok = error_set(&saved->incomplete, "at most %llu MB are saved",
							   (unsigned long long) (saved->max_bytes >> 20));
			else if (bytes > room)
				ok = error_set(&saved->incomplete, "the disk has only %llu MB free",
							   (unsigned long long) (room * 2 >> 20));
			else
				ok = copy_file(wal, segments->items[i].name, copy, &saved->incomplete);
			if (!ok)
				range.end = segments->items[i].start;
		}
		if (range.start < range.end)
			saved->ranges[n_saved++] = range;
	}
	saved->n_ranges = n_saved;
}

static bool
is_same_file(const char *one, const char *other, const char *name)
{
	static char chunks[2][CHUNK_SIZE];
	int fds[2] = { open_in(one, name, O_RDONLY), open_in(other, name, O_RDONLY) };
	bool is_same = fds[0] >= 0 && fds[1] >= 0;
	ssize_t got = 1;

	while (is_same && got > 0)
	{
		got = read(fds[0], chunks[0], CHUNK_SIZE);
		is_same = got >= 0 && read(fds[1], chunks[1], CHUNK_SIZE) == got &&
				  memcmp(chunks[0], chunks[1], (size_t) got) == 0;
	}
	for (int i = 0; i < 2; i++)
		if (fds[i] >= 0)
			close(fds[i]);
	return is_same;
}

/* Does the older copy contain every segment of the new one? */
static bool
contains(const char *older, const char *copy)
{
	DIR *dir = opendir(copy);
	struct dirent *entry;
	bool has_all = dir != NULL;

	while (has_all && (entry = readdir(dir)) != NULL)
		has_all = strlen(entry->d_name) != WAL_SEGMENT_NAME_LEN ||
				  is_same_file(older, copy, entry->d_name);
	if (dir != NULL)
		closedir(dir);
	return has_all;
}

static void
remove_copy(const char *path)
{
	if (data_files_empty(path, NULL, NULL))
		rmdir(path);
}

static int
is_copy(const struct dirent *entry)
{
	return fnmatch(KEPT_WAL_PATTERN, entry->d_name, 0) == 0;
}

static bool
name_copy(SavedWal *saved, const char *base, const char *partial, Error *error)
{
	const ForkRange *fork = &saved->ranges[0];

	if (!directory_sync(partial, error))
		return false;
	for (time_t now = time(NULL);; now++)
	{
		char stamp[32];
		struct tm utc;

		strftime(stamp, sizeof(stamp), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &utc));
		if (snprintf(saved->path, sizeof(saved->path), "%s/%s_timeline%u_%X-%X", base, stamp,
					 fork->timeline, (unsigned) (fork->start >> 32),
					 (unsigned) fork->start) >= (int) sizeof(saved->path))
			return error_set(error, "data directory name is too long");
		if (rename(partial, saved->path) == 0)
			return directory_sync(base, error);
		if (errno != ENOTEMPTY && errno != EEXIST)
			return error_set(error, "could not rename \"%s\": %s", partial, strerror(errno));
	}
}

/* Make the partial copy one of those that are kept: invariants 1 and 2. */
static bool
keep_copy(SavedWal *saved, const char *base, const char *partial, Error *error)
{
	struct dirent **older = NULL;
	int n_older = scandir(base, &older, is_copy, alphasort);
	char mark[PATH_MAX];
	bool is_known = false;
	bool ok;

	for (int i = n_older - 1; i >= 0 && !is_known; i--)
		is_known = path_join(saved->path, sizeof(saved->path), base, older[i]->d_name) &&
				   contains(saved->path, partial);
	ok = is_known || name_copy(saved, base, partial, error);
	/* the same files can have commits behind an earlier fork point */
	if (is_known && path_join(mark, sizeof(mark), saved->path, KEPT_WAL_NO_COMMITS))
		(void) unlink(mark);
	for (int i = 0; i < n_older; i++)
		free(older[i]);
	free(older);
	return ok;
}

static bool
make_directory(const char *path, Error *error)
{
	return mkdir(path, 0700) == 0 || errno == EEXIST ||
		   error_set(error, "could not create directory \"%s\": %s", path, strerror(errno));
}

/*
 * Copy the segments of saved->ranges and the history files, and set saved->path.  If only the
 * beginning could be saved, the result is true and saved->incomplete says why.  Returns false if
 * nothing was saved.  Blocks: for task processes.
 */
bool
saved_wal_write(SavedWal *saved, Error *error)
{
	const char *data_directory = saved->segments->data_directory;
	char base[PATH_MAX];
	char partial[PATH_MAX];
	char wal[PATH_MAX];
	bool ok;

	error_clear(&saved->incomplete);
	if (!kept_data_make_place(data_directory, SAVED_WAL_SUFFIX, base, error))
		return false;
	if (!path_join(partial, sizeof(partial), base, PARTIAL) ||
		!path_join(wal, sizeof(wal), data_directory, "pg_wal"))
		return error_set(error, "data directory name is too long");
	remove_copy(partial);
	ok = make_directory(partial, error) && copy_history_files(wal, partial, error);
	if (ok)
		copy_segments(saved, wal, partial);
	if (ok && saved->may_go_on != NULL && !saved->may_go_on())
		ok = error_set(error, "canceled");
	if (ok && saved->n_ranges == 0)
		ok = error_set(error, "%s", saved->incomplete.message);
	ok = ok && keep_copy(saved, base, partial, error);
	remove_copy(partial);
	return ok;
}

/*
 * After saved_wal_write(): record that the copy has no commits, and remove the older copies of
 * that kind (invariant 4).  After a failure, more copies remain.  Blocks.
 */
void
saved_wal_mark_expendable(const SavedWal *saved)
{
	struct dirent **copies = NULL;
	char base[PATH_MAX];
	char path[PATH_MAX];
	int n_marked = 1; /* this one, even if the clock has gone back */

	if (path_join(path, sizeof(path), saved->path, KEPT_WAL_NO_COMMITS))
		(void) mknod(path, S_IFREG | 0600, 0);
	memcpy(base, saved->path, sizeof(base));
	*strrchr(base, '/') = '\0';
	for (int i = scandir(base, &copies, is_copy, alphasort) - 1; i >= 0; i--)
	{
		if (path_join(path, sizeof(path), base, copies[i]->d_name) &&
			strcmp(path, saved->path) != 0 && directory_has(path, KEPT_WAL_NO_COMMITS) &&
			++n_marked > SAVED_WAL_COPIES)
			remove_copy(path);
		free(copies[i]);
	}
	free(copies);
}
