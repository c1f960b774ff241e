/*-------------------------------------------------------------------------
 *
 * restore_clock.c
 *      Checks that the times in the WAL identify one position for a target time.
 *
 * If a primary's clock was ahead and then corrected, the first commit with a time after the target
 * can precede commits from before the target.  Only the operator knows which clock the target refers
 * to, so such a target is refused, and the error names both positions.
 *
 * A clock that was set forward was wrong by at most the step that the WAL shows there.  It is thus
 * enough to read on until the times exceed the target by the largest step.
 *
 * Source: RecordTransactionCommit() in PostgreSQL's xact.c.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore_clock.h"

/* A transaction reads the clock before it inserts its record, so concurrent ones are out of order. */
#define CONCURRENCY_US INT64_C(2000000)

typedef struct ClockCheck
{
	ArchiveReader reader;
	const TimeMatch *match;
	int64_t horizon_us; /* the reading ends at this time */
	int64_t earlier_us; /* of the first record after the clock was set back; 0 = none */
	Lsn last_end;		/* of the last transaction before the horizon */
} ClockCheck;

/* WalScan.visit */
static void
visit_record(void *context, const WalRecord *record)
{
	ClockCheck *check = context;

	if (check->reader.is_done || record->start >= check->reader.branch ||
		record->kind != WAL_RECORD_END_OF_TRANSACTION)
		return;
	if (check->earlier_us == 0 && record->wall_us < check->match->wall_us - CONCURRENCY_US)
	{
		check->earlier_us = record->wall_us;
		check->horizon_us = check->match->target_us;
	}
	if (record->wall_us >= check->horizon_us)
		check->reader.is_done = true;
	else
		check->last_end = record->end;
}

/* Returns false. */
static bool
report_ambiguity(const ClockCheck *check, Error *error)
{
	char later[48];
	char earlier[48];
	char first[24];
	char second[24];

	when_to_text(&(When){ .wall_us = check->match->wall_us }, later);
	when_to_text(&(When){ .wall_us = check->earlier_us }, earlier);
	lsn_to_text(check->match->stop, first);
	lsn_to_text(check->last_end, second);
	error_set(error, "the target time is ambiguous, because the primary's clock was set back");
	error_detail(error,
				 "Recovery would end before a record of %s, but a later transaction ended at %s.",
				 later, earlier);
	error_hint(error,
			   "To restore all transactions up to that time on the corrected clock, use --lsn %s "
			   "instead of --time. To stop where the clock first passed that time, use --lsn %s.",
			   second, first);
	return false;
}

/*
 * Read on from the record that "search" has found for a target time.  Blocks.  False, with "error",
 * if the clock was set back there.  WAL that cannot be read only ends the check, because a restore
 * to a time before such WAL must remain possible.
 */
bool
restore_clock_check(const ArchiveReader *search, const TimeMatch *match, Error *error)
{
	ClockCheck check = { .match = match,
						 .horizon_us = match->target_us + match->max_step_us,
						 .last_end = match->stop };
	Error end;

	check.reader = (ArchiveReader){ .recovery = search->recovery,
									.source = search->source,
									.history = search->history,
									.range = search->range,
									.scan = { .page_bytes = search->scan.page_bytes,
											  .segment_bytes = search->scan.segment_bytes,
											  .position = match->start,
											  .visit = visit_record,
											  .context = &check } };
	while (!check.reader.is_done && archive_reader_next(&check.reader, &end))
		continue;
	return check.earlier_us == 0 || report_ambiguity(&check, error);
}
