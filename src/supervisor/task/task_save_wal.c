/*-------------------------------------------------------------------------
 *
 * task_save_wal.c
 *      Saves diverged WAL before it is discarded, and reports what it contains.
 *
 * The commits are counted by pg_waldump, so the number is what the operator
 * gets with the command in the log.  discard_judge() decides what follows if
 * the WAL was not saved completely.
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

typedef struct Transactions
{
	unsigned long long n_commits;
	unsigned long long n_prepares; /* a transaction manager relies on these as on commits */
} Transactions;

/*
 * Count the commits in a range, and move its end to that of the last transaction record.
 * pg_waldump prints its statistics and then fails where the WAL ends; it prints none if no
 * record has matched (XLogDumpDisplayStats() in pg_waldump.c).
 */
static bool
count_commits(TaskWork *work, const char *path, ForkRange *range, Transactions *found, Error *error)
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
	found->n_prepares = count_of(work->value, "Transaction/PREPARE ");
	found->n_commits = count_of(work->value, "Transaction/COMMIT ") +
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

/* Log what the saved range contains.  Returns false if it certainly has no commit. */
static bool
report_range(TaskWork *work, const char *path, ForkRange range, bool is_fork_unknown)
{
	Transactions found;
	char prepared[64] = "";
	char *command = NULL;
	size_t length;
	Error error;
	FILE *out;
	int level = 2;

	if (!count_commits(work, path, &range, &found, &error))
		task_report("L2 saved diverged WAL of timeline %u from %X/%X in \"%s\", but could not "
					"count its commits: %s",
					range.timeline, LSN_ARGS(range.start), path, error.message);
	else
	{
		level = found.n_commits + found.n_prepares > 0 ? 2 : 1;
		if (found.n_prepares > 0)
			snprintf(prepared, sizeof(prepared), " and %llu prepared transaction%s",
					 found.n_prepares, found.n_prepares == 1 ? "" : "s");
		task_report("L%d saved diverged WAL of timeline %u from %X/%X in \"%s\": it contains %llu "
					"commit%s%s%s \"%s\" %s",
					level, range.timeline, LSN_ARGS(range.start), path, found.n_commits,
					found.n_commits == 1 ? "" : "s", prepared,
					is_fork_unknown ? "; the fork point is not known, so" : " that",
					work->request->member,
					is_fork_unknown ? "may have the earlier ones" : "does not have");
	}
	if ((out = open_memstream(&command, &length)) == NULL)
		return level == 2;
	put_word(out, work->words[0]);
	fputs(" --path=", out);
	put_word(out, path);
	if (fclose(out) == 0)
		task_report("L%d to list the transactions in the saved WAL, run: %s --timeline=%u "
					"--start=%X/%X --end=%X/%X --rmgr=Transaction",
					level, command, range.timeline, LSN_ARGS(range.start), LSN_ARGS(range.end));
	free(command);
	return level == 2;
}

/* One attempt to save the diverged WAL. */
typedef struct Saving
{
	TaskWork *work;
	const WalSegments *segments;
	ForkRange *ranges;
	int n_ranges;
	bool is_fork_unknown;
	bool lacks_wal; /* some of it is not in pg_wal */
	Error *error;
} Saving;

/*
 * Is the WAL of this timeline from "start" on missing although it was written?  The first segment
 * of a timeline also contains the end of its parent's WAL, which an archive may not have.
 */
static bool
is_missing(const WalSegments *segments, uint32_t timeline, Lsn start, Lsn end)
{
	for (int i = 0; i < segments->count; i++)
	{
		const WalSegment *item = &segments->items[i];

		if (item->timeline == timeline && item->start > start && item->start < end)
			return true;
		if (item->timeline > timeline && item->start <= start &&
			end < item->start + segments->segment_size)
			return false;
	}
	return start < end && end != WAL_NO_END;
}

static void
note_missing(Saving *saving, uint32_t timeline, Lsn start)
{
	saving->lacks_wal = true;
	if (saving->is_fork_unknown)
		error_set(
			saving->error,
			"the fork point on timeline %u is not known, and only the newest WAL can be saved",
			timeline);
	else
		error_set(saving->error, "diverged WAL of timeline %u from %X/%X is no longer in pg_wal",
				  timeline, LSN_ARGS(start));
}

/* Narrow the ranges to the WAL that is there, and note what is not. */
static void
keep_present(Saving *saving)
{
	const WalSegments *segments = saving->segments;
	int kept = 0;

	for (int i = 0; i < saving->n_ranges; i++)
	{
		ForkRange whole = saving->ranges[i];
		ForkRange range = whole;
		int first;
		int count;
		bool is_present = wal_segments_cover(segments, &range, &first, &count);
		Lsn rest = is_present ? range.end : whole.start;

		if (is_present && saving->is_fork_unknown &&
			range.end - segments->items[first].start > SAVED_WAL_MAX_BYTES)
			range.start = range.end - SAVED_WAL_MAX_BYTES;
		if (is_present && range.start > whole.start)
			note_missing(saving, whole.timeline, whole.start);
		else if (is_missing(segments, whole.timeline, rest, whole.end))
			note_missing(saving, whole.timeline, rest);
		if (is_present)
			saving->ranges[kept++] = range;
	}
	saving->n_ranges = kept;
}

/* Does pg_wal itself show that the ranges contain no transaction that a client relies on? */
static bool
has_no_commits(const Saving *saving)
{
	char wal[PATH_MAX];
	bool has_none = path_join(wal, sizeof(wal), saving->segments->data_directory, "pg_wal");

	for (int i = 0; has_none && i < saving->n_ranges; i++)
	{
		ForkRange range = saving->ranges[i];
		Transactions found;
		Error ignored;

		has_none = count_commits(saving->work, wal, &range, &found, &ignored) &&
				   found.n_commits + found.n_prepares == 0;
	}
	return has_none;
}

static bool
exceeds_limit(const Saving *saving)
{
	uint64_t bytes = 0;

	for (int i = 0; i < saving->n_ranges; i++)
	{
		ForkRange range = saving->ranges[i];
		int first;
		int count;

		if (wal_segments_cover(saving->segments, &range, &first, &count))
			bytes += (uint64_t) count * saving->segments->segment_size;
	}
	return bytes > SAVED_WAL_MAX_BYTES;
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

/* Copy the ranges and report them.  False if any part of them was not saved. */
static bool
write_ranges(const Saving *saving, Error *error)
{
	SavedWal saved = { .segments = saving->segments,
					   .ranges = calloc((size_t) saving->n_ranges, sizeof(ForkRange)),
					   .n_ranges = saving->n_ranges,
					   .max_bytes = SAVED_WAL_MAX_BYTES,
					   .may_go_on = may_go_on };
	bool may_have_commits = false;
	bool ok;

	if (saved.ranges == NULL)
		return error_set(error, "out of memory");
	memcpy(saved.ranges, saving->ranges, (size_t) saving->n_ranges * sizeof(ForkRange));
	task_report("Psaving diverged WAL");
	ok = saved_wal_write(&saved, error) || error_wrap(error, "could not save the diverged WAL");
	for (int i = 0; ok && i < saved.n_ranges; i++)
		may_have_commits |=
			report_range(saving->work, saved.path, saved.ranges[i], saving->is_fork_unknown);
	if (ok && !may_have_commits)
		saved_wal_mark_expendable(&saved);
	if (ok && saved.incomplete.message[0] != '\0')
		ok = error_set(error, "diverged WAL after %X/%X was not saved: %s",
					   LSN_ARGS(saved.ranges[saved.n_ranges - 1].end), saved.incomplete.message);
	free(saved.ranges);
	return ok;
}

static DiscardCommits
save(Saving *saving, const DivergenceFacts *facts)
{
	int n_entries = facts->n_local_history;
	Lsn begin = n_entries > 0 ? facts->local_history[n_entries - 1].switch_lsn : 0;
	Error why;

	saving->n_ranges = wal_fork_ranges(facts, saving->ranges);
	saving->is_fork_unknown &= saving->n_ranges == 0 || saving->ranges[0].start > begin;
	if (saving->is_fork_unknown)
	{
		saving->ranges[0] = (ForkRange){ facts->local_timeline, begin, WAL_NO_END };
		saving->n_ranges = 1;
	}
	keep_present(saving);
	if (saving->n_ranges == 0 || write_ranges(saving, &why))
		return saving->lacks_wal ? DISCARD_COMMITS_UNSAVABLE : DISCARD_COMMITS_SAFE;
	if (saving->lacks_wal)
	{
		task_report("L2 %s", why.message);
		return DISCARD_COMMITS_UNSAVABLE;
	}
	if (has_no_commits(saving))
	{
		task_report("L1 %s; it contains no commits", why.message);
		return DISCARD_COMMITS_SAFE;
	}
	*saving->error = why;
	return exceeds_limit(saving) ? DISCARD_COMMITS_UNSAVABLE : DISCARD_COMMITS_UNSAVED;
}

/*
 * Save the WAL that is not in the leader's history, if there is any, and report it in the log.
 * Only the leader's part of "known" is used.  "is_fork_unknown": the WAL differs although the
 * history files agree, so all WAL of the last timeline counts as diverged.  Unless the result is
 * DISCARD_COMMITS_SAFE, *error says what was not saved.
 */
DiscardCommits
task_save_wal(TaskWork *work, const DivergenceFacts *known, bool is_fork_unknown, Error *error)
{
	DivergenceFacts facts = *known;
	TimelineHistory *history = NULL;
	WalSegments segments;
	Saving saving = {
		.work = work, .segments = &segments, .is_fork_unknown = is_fork_unknown, .error = error
	};
	DiscardCommits commits = DISCARD_COMMITS_UNSAVED;

	if (!wal_segments_list(work->settings->data_dir, known->leader_system_identifier, &segments,
						   error))
		error_wrap(error, "could not look for diverged WAL");
	else if (segments.count == 0)
		commits = DISCARD_COMMITS_SAFE;
	else
	{
		history = load_history(&segments, &facts);
		saving.ranges = calloc((size_t) facts.n_local_history + 1, sizeof(*saving.ranges));
		if (saving.ranges != NULL)
			commits = save(&saving, &facts);
		else
			error_set(error, "out of memory");
	}
	free(saving.ranges);
	free(history);
	free(segments.items);
	return commits;
}
