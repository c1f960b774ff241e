/*-------------------------------------------------------------------------
 *
 * saved_wal.h
 *      Copies of diverged WAL in <data directory>.diverged-wal.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_SAVED_WAL_H
#define PATRONI_SUPERVISOR_SAVED_WAL_H

#include "postgres/replace/kept_data.h"
#include "postgres/wal_fork.h"

#define SAVED_WAL_SUFFIX	KEPT_WAL_SUFFIX
#define SAVED_WAL_COPIES	3					/* of those without commits */
#define SAVED_WAL_MAX_BYTES (UINT64_C(1) << 30) /* of each copy */

typedef struct SavedWal
{
	/* set by the caller */
	const WalSegments *segments;
	ForkRange *ranges; /* narrowed to what was saved */
	int n_ranges;	   /* reduced to the number of those that were saved */
	uint64_t max_bytes;
	bool (*may_go_on)(void); /* called before each file; NULL = always */

	char path[PATH_MAX]; /* of the copy */
	Error incomplete;	 /* why the end is missing; an empty message if it is not */
} SavedWal;

extern bool saved_wal_write(SavedWal *saved, Error *error) MUST_CHECK;
extern void saved_wal_mark_expendable(const SavedWal *saved);

#endif /* PATRONI_SUPERVISOR_SAVED_WAL_H */
