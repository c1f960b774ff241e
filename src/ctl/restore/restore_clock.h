/*-------------------------------------------------------------------------
 *
 * restore_clock.h
 *      Checks that the times in the WAL identify one position for a target time.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_RESTORE_CLOCK_H
#define PATRONI_CTL_RESTORE_CLOCK_H

#include "ctl/restore/archive_reader.h"

/* What the search for a target time has found.  Times are microseconds since 1970. */
typedef struct TimeMatch
{
	int64_t target_us;
	Lsn stop;			 /* where recovery would end */
	Lsn start;			 /* of the first record whose time is not before the target */
	int64_t wall_us;	 /* of that record */
	int64_t max_step_us; /* the largest increase of the time between two records up to it */
} TimeMatch;

extern bool restore_clock_check(const ArchiveReader *search, const TimeMatch *match,
								Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_RESTORE_CLOCK_H */
