/*-------------------------------------------------------------------------
 *
 * task_save_wal.c
 *      Saves diverged WAL before it is discarded, and reports what it contains.
 *
 * The commits are counted by pg_waldump, so the number is what the operator
 * gets with the command in the log.  No failure here stops the repair.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "postgres/history_load.h"
#include "supervisor/saved_wal.h"
#include "supervisor/task/task_discard.h"

#define HISTORY_BYTES_MAX ((size_t) 64 * 1024 * 1024)

static bool
may_go_on(void)
{
	task_report("H");
	return !task_is_cancelled();
}

/* The count in a row of "pg_waldump --stats=record"; 0 if there is no such row. */
static unsigned long long
count_of(const char *statistics, const char *row)
{
	const char *at = strstr(statistics, row);

	return at != NULL ? strtoull(at + strlen(row), NULL, 10) : 0;
}

/*
 * Count the commits in a range, and move its end to that of the last transaction record.
 * pg_waldump prints its statistics and then fails where the WAL ends; it prints none if no
 * record has matched (XLogDumpDisplayStats() in pg_waldump.c).
 */
static bool
count_commits(TaskWork *work, const char *path, ForkRange *range, unsigned long long *n_commits,
			  Error *error)
{
	const char *at;
	char *low;
	bool ok;

	tool_begin(work, "pg_waldump");
	tool_word(work, "--path=%s", path);
	tool_word(work, "--timeline=%u", range->timeline);
	tool_word(work, "--start=%X/%X", LSN_ARGS(range->start));
	tool_word(work, "--end=%X/%X", LSN_ARGS(range->end));
	tool_word(work, "--rmgr=Transaction");
	tool_word(work, "--stats=record");
	ok = tool_run_with(work, NULL, NULL, true, TOOL_VALUE, error) ||
		 strstr(work->value, "error in WAL record at ") != NULL ||
		 strstr(work->value, "could not find a valid record after ") != NULL;
	*n_commits = count_of(work->value, "Transaction/COMMIT ") +
				 count_of(work->value, "Transaction/COMMIT_PREPARED ");
	if ((at = strstr(work->value, "WAL statistics between ")) != NULL &&
		(at = strstr(at, " and ")) != NULL)
	{
		Lsn end = (Lsn) strtoul(at + strlen(" and "), &low, 16) << 32;

		if (*low == '/')
			range->end = end | strtoul(low + 1, NULL, 16);
	}
	return ok;
}

/* A word for a shell, in single quotes if it needs them. */
static void
put_word(FILE *out, const char *word)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
								"0123456789_-+=/.,:@";
	const char *quote = word[strspn(word, plain)] == '\0' ? "" : "'";

	fputs(quote, out);
	for (; *word != '\0'; word++)
		if (*word == '\'')
			fputs("'\\''", out);
		else
			fputc(*word, out);
	fputs(quote, out);
}

static void
report_range(TaskWork *work, const char *path, ForkRange range, bool is_fork_unknown)
{
	unsigned long long n_commits;
	char *command = NULL;
	size_t length;
	Error error;
	FILE *out;
	int level = 2;

	if (!count_commits(work, path, &range, &n_commits, &error))
		task_report("L2 saved diverged WAL of timeline %u from %X/%X in \"%s\", but could not "
					"count its commits: %s",
					range.timeline, LSN_ARGS(range.start), path, error.message);
	else
	{
		level = n_commits > 0 ? 2 : 1;
		task_report("L%d saved diverged WAL of timeline %u from %X/%X in \"%s\": it contains %llu "
					"commit%s%s \"%s\" %s",
					level, range.timeline, LSN_ARGS(range.start), path, n_commits,
					n_commits == 1 ? "" : "s",
					is_fork_unknown ? "; the fork point is not known, so" : " that",
					work->request->member,
					is_fork_unknown ? "may have the earlier ones" : "does not have");
	}
	if ((out = open_memstream(&command, &length)) == NULL)
		return;
	put_word(out, work->words[0]);
	fputs(" --path=", out);
	put_word(out, path);
	if (fclose(out) == 0)
		task_report("L%d to list the transactions in the saved WAL, run: %s --timeline=%u "
					"--start=%X/%X --end=%X/%X --rmgr=Transaction",
					level, command, range.timeline, LSN_ARGS(range.start), LSN_ARGS(range.end));
	free(command);
}

/* Keep the ranges of which there is WAL; returns how many. */
static int
keep_present(const WalSegments *segments, ForkRange *ranges, int n_ranges, bool is_fork_unknown)
{
	int kept = 0;

	for (int i = 0; i < n_ranges; i++)
	{
		ForkRange range = ranges[i];
		int first;
		int count;
		bool is_present = wal_segments_cover(segments, &range, &first, &count);

		if (is_present && is_fork_unknown &&
			range.end - segments->items[first].start > SAVED_WAL_MAX_BYTES)
			range.start = range.end - SAVED_WAL_MAX_BYTES;
		if (!is_fork_unknown &&
			(is_present ? range.start > ranges[i].start : range.end != WAL_NO_END))
			task_report("L2 diverged WAL of timeline %u from %X/%X to %X/%X is no longer in pg_wal "
						"and cannot be saved",
						range.timeline, LSN_ARGS(ranges[i].start),
						LSN_ARGS(is_present ? range.start : range.end));
		if (is_present)
			ranges[kept++] = range;
	}
	return kept;
}

/* The local history, as the WAL files show it: pg_control may be behind them, or damaged. */
static TimelineHistory *
load_history(const WalSegments *segments, DivergenceFacts *facts)
{
	char path[PATH_MAX];
	char *text = NULL;
	TimelineHistory *history = NULL;
	int count = -1;

	facts->local_timeline = segments->items[segments->count - 1].timeline;
	if (snprintf(path, sizeof(path), "%s/pg_wal/%08X.history", segments->data_directory,
				 facts->local_timeline) < (int) sizeof(path))
		text = file_read(path, HISTORY_BYTES_MAX, NULL);
	if (text != NULL &&
		(history = calloc((size_t) history_count_lines(text) + 1, sizeof(*history))) != NULL)
		count = history_parse(text, history, history_count_lines(text));
	free(text);
	facts->has_local_history = count >= 0 || facts->local_timeline == 1;
	facts->local_history = history;
	facts->n_local_history = count > 0 ? count : 0;
	return history;
}

static void
save(TaskWork *work, const WalSegments *segments, const DivergenceFacts *facts, ForkRange *ranges,
	 bool is_fork_unknown)
{
	int n_entries = facts->n_local_history;
	Lsn begin = n_entries > 0 ? facts->local_history[n_entries - 1].switch_lsn : 0;
	int n_ranges = wal_fork_ranges(facts, ranges);
	SavedWal saved = { .segments = segments,
					   .ranges = ranges,
					   .max_bytes = SAVED_WAL_MAX_BYTES,
					   .may_go_on = may_go_on };
	Error error;

	is_fork_unknown = is_fork_unknown && (n_ranges == 0 || ranges[0].start > begin);
	if (is_fork_unknown)
	{
		ranges[0] = (ForkRange){ facts->local_timeline, begin, WAL_NO_END };
		n_ranges = 1;
	}
	saved.n_ranges = keep_present(segments, ranges, n_ranges, is_fork_unknown);
	if (saved.n_ranges == 0)
		return;
	task_report("Psaving diverged WAL");
	if (!saved_wal_write(&saved, &error))
	{
		task_report("L2 could not save the diverged WAL: %s", error.message);
		return;
	}
	for (int i = 0; i < saved.n_ranges; i++)
		report_range(work, saved.path, ranges[i], is_fork_unknown);
	if (saved.incomplete.message[0] != '\0')
		task_report("L2 diverged WAL after %X/%X was not saved and may contain more commits: %s",
					LSN_ARGS(ranges[saved.n_ranges - 1].end), saved.incomplete.message);
}

/*
 * Save the WAL that is not in the leader's history, if there is any, and report it in the log.
 * Only the leader's part of "known" is used.  "is_fork_unknown": the WAL differs although the
 * history files agree, so the newest WAL of the last timeline is saved.  Failures are warnings.
 */
void
task_save_wal(TaskWork *work, const DivergenceFacts *known, bool is_fork_unknown)
{
	DivergenceFacts facts = *known;
	TimelineHistory *history = NULL;
	ForkRange *ranges = NULL;
	WalSegments segments;
	Error error;
	bool ok = wal_segments_list(work->settings->data_dir, known->leader_system_identifier,
								&segments, &error);

	if (ok && segments.count > 0)
	{
		history = load_history(&segments, &facts);
		ranges = calloc((size_t) facts.n_local_history + 1, sizeof(*ranges));
		if (ranges != NULL)
			save(work, &segments, &facts, ranges, is_fork_unknown);
		else
			ok = error_set(&error, "out of memory");
	}
	if (!ok)
		task_report("L2 could not look for diverged WAL: %s", error.message);
	free(ranges);
	free(history);
	free(segments.items);
}
