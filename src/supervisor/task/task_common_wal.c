/*-------------------------------------------------------------------------
 *
 * task_common_wal.c
 *      Keeps the WAL from before the divergence while pg_rewind runs.
 *
 * The leader omits these segments from its list of files (backend/rewind_source.c), so
 * pg_rewind removes them instead of copying them again.  Hard links in a directory that
 * pg_rewind does not see preserve them.  If no link can be created, they are copied.
 *-------------------------------------------------------------------------
 */
#include "supervisor/task/task_common_wal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "postgres/postgres_dir.h"
#include "postgres/wal_fork.h"
#include "postgres/data_files.h"

#define OPTION "-c patroni_rewind.common_wal="

/* The links are beside the directory that pg_wal points to, or else beside the data directory. */
static bool
find_directories(const char *data_dir, char wal[PATH_MAX], char kept[PATH_MAX])
{
	char data[PATH_MAX];
	char path[PATH_MAX];
	bool is_inside;

	if (realpath(data_dir, data) == NULL || !path_join(path, sizeof(path), data, "pg_wal") ||
		realpath(path, wal) == NULL)
		return false;
	is_inside = strncmp(wal, path, strlen(data) + 1) == 0;
	return snprintf(kept, PATH_MAX, "%s.patroni-wal", is_inside ? data : wal) < PATH_MAX;
}

static bool
link_segment(const char *from, const char *to, const char *name)
{
	char existing[PATH_MAX];
	char created[PATH_MAX];

	return path_join(existing, sizeof(existing), from, name) &&
		   path_join(created, sizeof(created), to, name) && link(existing, created) == 0;
}

static bool
has_size(const char *directory, const char *name, off_t size)
{
	char path[PATH_MAX];
	struct stat status;

	return path_join(path, sizeof(path), directory, name) && stat(path, &status) == 0 &&
		   status.st_size == size;
}

/*
 * Link the segments that this member shares with the leader, and name them in
 * work->session_options.  A failure is logged, and only makes the rewind slower.
 */
void
common_wal_keep(TaskWork *work, const DivergenceFacts *facts)
{
	const char *data_dir = work->settings->data_dir;
	WalSegments segments = { 0 };
	char wal[PATH_MAX];
	char kept[PATH_MAX];
	int first;

	snprintf(work->session_options, sizeof(work->session_options), OPTION "none");
	if (!find_directories(data_dir, wal, kept) ||
		!wal_segments_list(data_dir, facts->local_system_identifier, &segments, NULL))
		return;
	wal_segments_keep_common(&segments, facts);
	first = segments.count;
	if (first > 0 && mkdir(kept, 0700) == 0)
		while (first > 0 && has_size(wal, segments.items[first - 1].name, segments.segment_size) &&
			   link_segment(wal, kept, segments.items[first - 1].name))
			first--;
	if (first > 0)
		task_report(
			"L1 %d WAL segments will be copied again, because they could not be linked into \"%s\"",
			first, kept);
	if (first < segments.count)
		snprintf(work->session_options, sizeof(work->session_options), OPTION "%s-%s",
				 segments.items[first].name, segments.items[segments.count - 1].name);
	free(segments.items);
}

/*
 * The archive status is the leader's now.  It has none for a segment that it has removed, which
 * must not be archived again after a promotion (XLogArchiveCheckDone() in xlogarchive.c).
 */
static bool
ensure_archive_status(const char *wal, const char *name, mode_t mode)
{
	char ready[2 * PATH_MAX];
	char done[2 * PATH_MAX];
	int fd;

	snprintf(ready, sizeof(ready), "%s/archive_status/%s.ready", wal, name);
	snprintf(done, sizeof(done), "%s/archive_status/%s.done", wal, name);
	if (access(ready, F_OK) == 0)
		return true;
	fd = open(done, O_WRONLY | O_CREAT | O_CLOEXEC, mode);
	return fd >= 0 && close(fd) == 0;
}

/*
 * Put back the segments that pg_rewind has removed, durably.  Returns false if that fails; the
 * links stay until common_wal_forget() in either case.
 */
bool
common_wal_restore(const char *data_dir, Error *error)
{
	char wal[PATH_MAX];
	char kept[PATH_MAX];
	DIR *directory = find_directories(data_dir, wal, kept) ? opendir(kept) : NULL;
	const struct dirent *entry;
	ControlFile control;
	bool ok;

	if (directory == NULL)
		return true;
	ok = control_file_load(data_dir, &control, error);
	while (ok && (entry = readdir(directory)) != NULL)
	{
		/* from a leader that ignores the option, a copy can end early and truncate the file */
		if (entry->d_name[0] == '.' || !has_size(kept, entry->d_name, control.wal_segment_size))
			continue;
		if (link_segment(kept, wal, entry->d_name))
			ok = ensure_archive_status(wal, entry->d_name, data_directory_file_mode(data_dir));
		else
			ok = errno == EEXIST;
		if (!ok)
			error_set(error, "could not put WAL segment %s back into \"%s\": %s", entry->d_name,
					  wal, strerror(errno));
	}
	closedir(directory);
	return ok && directory_sync(wal, error);
}

/* Remove the links, also those of an interrupted rewind.  A failure is a warning. */
void
common_wal_forget(const char *data_dir)
{
	char wal[PATH_MAX];
	char kept[PATH_MAX];
	Error error;

	if (find_directories(data_dir, wal, kept) && access(kept, F_OK) == 0 &&
		(!data_files_empty(kept, NULL, &error) || rmdir(kept) != 0))
		task_report("L2 could not remove directory \"%s\": %s", kept, strerror(errno));
}
