/*-------------------------------------------------------------------------
 *
 * fork_segments.c
 *      Keeps a rewound server from replaying a timeline beyond its fork.
 *
 * If recovery finds the first segment of a timeline neither in the archive nor in pg_wal, it reads
 * that of the parent timeline, and does not stop at the fork (XLogFileReadAnyTLI() in
 * xlogrecovery.c).  pg_rewind leaves the parent's segment in pg_wal, and the archive may have it
 * too.  The server would replay the commits that were just discarded, and pg_control would not
 * show that, because its minimum recovery point is already further.
 *
 * So a first segment that the leader no longer has is created, as a promotion would: with the
 * parent's WAL up to the fork, and zeros after it.  Recovery then cannot pass the fork until the
 * archive or the stream has replaced that file.
 *-------------------------------------------------------------------------
 */
#include "postgres/fork_segments.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "postgres/postgres_dir.h"
#include "postgres/wal_fork.h"

typedef struct Fork
{
	const char *data_directory;
	uint32_t segment_size;
	Lsn lsn;
	uint32_t parent;
	uint32_t child;
} Fork;

/* The fork's segment of this timeline, or the file that marks it as archived.  Returns "path". */
static const char *
path_of(const Fork *at, uint32_t timeline, bool is_status, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/pg_wal/%s%08X%08X%08X%s", at->data_directory,
			 is_status ? "archive_status/" : "", timeline, (uint32_t) (at->lsn >> 32),
			 (uint32_t) at->lsn / at->segment_size, is_status ? ".done" : "");
	return path;
}

/* Copy the WAL before the fork, and zero the rest in the parent's file.  False: see errno. */
static bool
split_segment(const Fork *at, int parent, int child)
{
	ssize_t copied;

	if (ftruncate(parent, (off_t) (at->lsn % at->segment_size)) != 0)
		return false;
	while ((copied = sendfile(child, parent, NULL, at->segment_size)) > 0)
		;
	return copied == 0 && ftruncate(parent, at->segment_size) == 0;
}

static bool
create_segment(const Fork *at, Error *error)
{
	mode_t mode = data_directory_file_mode(at->data_directory);
	char path[PATH_MAX];
	int parent = open(path_of(at, at->parent, false, path), O_RDWR | O_CLOEXEC);
	int child;
	bool ok;

	if (parent < 0 && errno != ENOENT)
		return error_set(error, "could not open file \"%s\": %s", path, strerror(errno));
	child =
		open(path_of(at, at->child, false, path), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
	ok = (child >= 0 && (parent < 0 || split_segment(at, parent, child)) &&
		  ftruncate(child, at->segment_size) == 0) ||
		 error_set(error, "could not create file \"%s\": %s", path, strerror(errno));
	if (child >= 0)
		close(child);
	if (parent < 0)
		return ok;
	close(parent);
	/* an archive that has the original would refuse the changed file */
	return ok && file_replace(path_of(at, at->parent, true, path), "", 0, mode, error);
}

/* The timeline that begins at this entry of the leader's history. */
static uint32_t
child_of(const DivergenceFacts *facts, int index)
{
	return index + 1 < facts->n_leader_history ? facts->leader_history[index + 1].timeline
											   : facts->leader_timeline;
}

/* Several timelines can begin in one segment, and the file of each contains the earlier ones. */
static bool
has_segment(const Fork *at, const DivergenceFacts *facts, int index)
{
	char path[PATH_MAX];

	for (; index < facts->n_leader_history &&
		   facts->leader_history[index].switch_lsn / at->segment_size == at->lsn / at->segment_size;
		 index++)
		if (access(path_of(at, child_of(facts, index), false, path), F_OK) == 0)
			return true;
	return false;
}

/*
 * After pg_rewind, create the missing first segments of the leader's timelines from the divergence
 * on.  "facts" are from before the rewind, and the size is in bytes.  The caller has saved the
 * diverged WAL, and flushes the data directory afterwards.  False: see "error".
 */
bool
fork_segments_create(const char *data_directory, uint32_t segment_size,
					 const DivergenceFacts *facts, Error *error)
{
	ForkRange *ranges = calloc((size_t) facts->n_local_history + 1, sizeof(*ranges));
	Lsn divergence;

	if (ranges == NULL)
		return error_set(error, "out of memory");
	divergence = wal_fork_ranges(facts, ranges) > 0 ? ranges[0].start : WAL_NO_END;
	free(ranges);
	for (int i = 0; i < facts->n_leader_history; i++)
	{
		const Fork at = { .data_directory = data_directory,
						  .segment_size = segment_size,
						  .lsn = facts->leader_history[i].switch_lsn,
						  .parent = facts->leader_history[i].timeline,
						  .child = child_of(facts, i) };

		if (at.lsn >= divergence && !has_segment(&at, facts, i) && !create_segment(&at, error))
			return false;
	}
	return true;
}
