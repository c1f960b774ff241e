/*-------------------------------------------------------------------------
 *
 * wal_progress.c
 *      How far the replay or the reading of WAL has got.
 *-------------------------------------------------------------------------
 */
#include "ctl/wal_progress.h"

#include <inttypes.h>
#include <stdio.h>

/* The position at which a segment begins; 0 if the name is not that of a segment. */
Lsn
wal_segment_start(const char *name, uint32_t segment_bytes)
{
	unsigned high;
	unsigned number;

	if (sscanf(name, "%*8X%8X%8X", &high, &number) != 2)
		return 0;
	return ((Lsn) high << 32) + (Lsn) number * segment_bytes;
}

/* Write "replaying WAL: NAME, segment 3 of 40".  The total grows if the archive has. */
void
wal_progress(const WalExtent *range, const char *verb, const char *segment,
			 char text[WAL_PROGRESS_MAX])
{
	uint32_t bytes = range->segment_bytes;
	Lsn position = wal_segment_start(segment, bytes);
	Lsn last = range->last > position ? range->last : position;

	if (bytes == 0 || range->last == 0 || position / bytes < range->first / bytes)
		snprintf(text, WAL_PROGRESS_MAX, "%s WAL: %.24s", verb, segment);
	else
		snprintf(text, WAL_PROGRESS_MAX, "%s WAL: %.24s, segment %" PRIu64 " of %s%" PRIu64, verb,
				 segment, position / bytes - range->first / bytes + 1,
				 range->may_end_early ? "at most " : "", last / bytes - range->first / bytes + 1);
}
