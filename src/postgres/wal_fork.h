/*-------------------------------------------------------------------------
 *
 * wal_fork.h
 *      Which WAL of a data directory is not part of the leader's history?
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_WAL_FORK_H
#define PATRONI_POSTGRES_WAL_FORK_H

#include "postgres/postgres_files.h"

#define WAL_NO_END			 UINT64_MAX
#define WAL_SEGMENT_NAME_LEN 24

/* The WAL of one timeline from "start" to before "end". */
typedef struct ForkRange
{
	uint32_t timeline;
	Lsn start;
	Lsn end; /* WAL_NO_END on the last timeline */
} ForkRange;

typedef struct WalSegment
{
	uint32_t timeline;
	Lsn start;
	char name[WAL_SEGMENT_NAME_LEN + sizeof(".partial")];
} WalSegment;

/* The segment files that contain WAL, in the order of timeline and position. */
typedef struct WalSegments
{
	const char *data_directory; /* borrowed */
	uint32_t segment_size;		/* in bytes, as is block_size */
	uint32_t block_size;
	WalSegment *items; /* the caller frees it */
	int count;
} WalSegments;

extern int wal_fork_ranges(const DivergenceFacts *facts, ForkRange *ranges);
extern bool wal_segments_list(const char *data_directory, uint64_t system_identifier,
							  WalSegments *segments, Error *error) MUST_CHECK;
extern void wal_segments_keep_common(WalSegments *segments, const DivergenceFacts *facts);
extern bool wal_segments_cover(const WalSegments *segments, ForkRange *range, int *first,
							   int *count);

#endif /* PATRONI_POSTGRES_WAL_FORK_H */
