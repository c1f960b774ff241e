/*-------------------------------------------------------------------------
 *
 * task_wal_end.c
 *      Where does the WAL of a crashed server end?
 *
 *-------------------------------------------------------------------------
 */
#include "supervisor/task/task_work.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "postgres/history_load.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

/* SizeOfXLogShortPHD and SizeOfXLogLongPHD in xlog_internal.h. */
#define SHORT_PAGE_HEADER 24
#define LONG_PAGE_HEADER  40

/* What pg_waldump said where it stopped. */
static bool
parse_wal_end(TaskWork *work, uint32_t timeline, const ControlFile *control, Lsn *end, Error *error)
{
	unsigned high;
	unsigned low;
	char *at;

	if ((at = strstr(work->output, "invalid record length at ")) != NULL &&
		sscanf(at + 25, "%X/%X", &high, &low) == 2)
	{
		*end = ((Lsn) high << 32) | low;
		return true;
	}
	if ((at = strstr(work->output, "error in WAL record at ")) != NULL &&
		sscanf(at + 23, "%X/%X", &high, &low) == 2)
		return wal_record_end(work->settings->data_dir, timeline, ((Lsn) high << 32) | low, control,
							  end, error);
	return error_set(error, "pg_waldump did not report the end of WAL: %s", work->last_error);
}

/*
 * The files are named.  Otherwise pg_waldump takes the segment size from any file
 * in the directory, and fails on one that was preallocated and is still all zeros
 * (search_directory() in pg_waldump.c).
 */
static bool
run_waldump(TaskWork *work, uint32_t timeline, Lsn start, Lsn limit, const ControlFile *control,
			const char *option, Error *error)
{
	char first[PATH_MAX];
	char last[PATH_MAX];

	if (!wal_path(first, work->settings->data_dir, timeline, start, control, error) ||
		!wal_path(last, work->settings->data_dir, timeline, limit - 1, control, error))
		return false;
	tool_begin(work, "pg_waldump");
	tool_word(work, "--start=%X/%X", (unsigned) (start >> 32), (unsigned) start);
	/* told to go on beyond the last file, pg_waldump waits five seconds for the next */
	tool_word(work, "--end=%X/%X", (unsigned) (limit >> 32), (unsigned) limit);
	tool_word(work, "%s", option);
	tool_word(work, "%s", first);
	tool_word(work, "%s", last);
	task_report("H");
	return tool_run_with(work, NULL, NULL, true, 0, error);
}

/* Does pg_waldump read a valid record at "lsn" in pg_wal?  False also if it cannot tell. */
bool
task_reads_wal_record(TaskWork *work, uint32_t timeline, Lsn lsn, const ControlFile *control)
{
	Error error;
	Lsn limit;

	return wal_files_end(work->settings->data_dir, timeline, lsn, control, &limit, &error) &&
		   run_waldump(work, timeline, lsn, limit, control, "--limit=1", &error);
}

/*
 * Is there a valid record at "lsn" in pg_wal?  True also if pg_waldump cannot
 * tell, because a "no" may cause the member to be cloned.
 */
bool
task_has_wal_record(TaskWork *work, uint32_t timeline, Lsn lsn, const ControlFile *control)
{
	Error error;
	Lsn limit;

	if (!wal_files_end(work->settings->data_dir, timeline, lsn, control, &limit, &error))
		return false;
	return run_waldump(work, timeline, lsn, limit, control, "--limit=1", &error) ||
		   strstr(work->output, "pg_waldump: ") == NULL;
}

/* The end of WAL that pg_waldump has read up to "limit", the end of the last file. */
static bool
end_of_full_files(const char *dir, uint32_t timeline, Lsn start, Lsn limit,
				  const ControlFile *control, Lsn *end, Error *error)
{
	if (!wal_last_page_is_unused(dir, timeline, limit, control))
		return wal_last_end(dir, timeline, start, limit, control, end, error);
	*end = limit;
	return true;
}

/*
 * The position that a server reports after it has replayed the WAL up to "end".
 * pg_waldump reports where the next record would begin, after a page header.
 */
static Lsn
replay_position(const char *dir, uint32_t timeline, Lsn end, const ControlFile *control)
{
	bool is_first_page = end % control->wal_segment_size < control->wal_block_size;

	if (end % control->wal_block_size == (is_first_page ? LONG_PAGE_HEADER : SHORT_PAGE_HEADER))
		end -= end % control->wal_block_size;
	return wal_end_after_switch(dir, timeline, end, control);
}

/*
 * Find the end of the valid WAL of a server that has crashed, as a standby would
 * report it.  "from" is a position that the WAL is known to reach, or 0.  False
 * if pg_waldump cannot read it.
 */
bool
task_find_wal_end(TaskWork *work, const ControlFile *control, Lsn from, Lsn *end, Error *error)
{
	const char *dir = work->settings->data_dir;
	static HaPostgres files;
	Lsn starts[2] = { from, control->checkpoint_lsn };

	files.timeline = history_newest_timeline(dir, CONTROL_TIMELINE(control));
	if (files.timeline != control->checkpoint_timeline && history_file_load(dir, &files, NULL) &&
		files.n_history > 0 && files.history[files.n_history - 1].switch_lsn > starts[1])
		starts[1] = files.history[files.n_history - 1].switch_lsn;
	for (int i = from > control->checkpoint_lsn ? 0 : 1; i < 2 && !task_is_cancelled(); i++)
	{
		Lsn limit;

		if (!wal_files_end(dir, files.timeline, starts[i], control, &limit, error))
			continue;
		if (run_waldump(work, files.timeline, starts[i], limit, control, "--stats", error)
				? end_of_full_files(dir, files.timeline, starts[i], limit, control, end, error)
				: !task_is_cancelled() && parse_wal_end(work, files.timeline, control, end, error))
		{
			*end = replay_position(dir, files.timeline, *end, control);
			return true;
		}
	}
	return false;
}

void
task_wal_end(TaskWork *work)
{
	ControlFile control;
	Error error;

	error_clear(&error);
	if (!control_file_load(work->settings->data_dir, &control, &error))
		task_leave(work, HA_TASK_IMPOSSIBLE, error.message);
	if (!task_find_wal_end(work, &control, work->request->start_lsn, &work->lsn, &error))
		task_leave(work, HA_TASK_FAILED, error.message);
	task_leave(work, HA_TASK_OK, NULL);
}
