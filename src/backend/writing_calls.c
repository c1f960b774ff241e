/*-------------------------------------------------------------------------
 *
 * writing_calls.c
 *      Measures what function calls write to a full volume.
 *
 * A function in C, such as lowrite(), can write without a plan that shows it, and PostgreSQL has no
 * hook before a write.  Rejecting the commit would not help, because each new attempt would use the
 * space again.  So the WAL of a statement is charged to the set of such functions that it calls.
 * All sessions share the totals, and disk_full.c rejects a set with a large total before it runs.
 *
 * Invariants:
 *  (1) Nothing is measured unless a volume is full.
 *  (2) WAL that reading causes, for hint bits and pruning, is not charged by itself.
 *  (3) The totals have no lock.  A race can misplace one charge.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/writing_calls.h"

#include <stdatomic.h>
#include <sys/mman.h>

#include "access/htup_details.h"
#include "access/xact.h"
#include "catalog/pg_language.h"
#include "catalog/pg_proc.h"
#include "common/hashfn.h"
#include "executor/instrument.h"
#include "miscadmin.h"
#include "tcop/pquery.h"
#include "utils/syscache.h"

#define TOTALS_MAX		  64
#define BITS_PER_FUNCTION 6

/* Reading a page logs at most its image and a record that prunes it. */
#define READ_WAL_MAX (UINT64_C(2) * BLCKSZ)

typedef struct Total
{
	_Atomic uint64 calls;
	_Atomic uint64 bytes;
} Total;

/* The counters of this process. */
typedef struct Usage
{
	uint64 wal_bytes;
	uint64 n_pages;
	CommandId command; /* advances only after rows were written; CommandCounterIncrement() */
} Usage;

bool writing_calls_are_measured;

static Total *totals; /* shared, until the postmaster exits */

static uint64 calls; /* the functions of this statement, as a Bloom filter */
static TimestampTz statement_start;
static Usage counted;

static Usage
usage_now(void)
{
	return (Usage){ pgWalUsage.wal_bytes,
					pgBufferUsage.shared_blks_hit + pgBufferUsage.shared_blks_read,
					GetCurrentCommandId(false) };
}

/* The entry of this statement's calls, or else the smallest one. */
static Total *
find_total(void)
{
	Total *smallest = totals;

	for (Total *total = totals; total < totals + TOTALS_MAX; total++)
	{
		if (atomic_load(&total->calls) == calls)
			return total;
		if (atomic_load(&total->bytes) < atomic_load(&smallest->bytes))
			smallest = total;
	}
	return smallest;
}

/*
 * A function that writes must be VOLATILE and PARALLEL UNSAFE ("Parallel Labeling for Functions and
 * Aggregates" in the manual).  One in another language writes with statements, which are judged.
 */
static bool
may_write(Oid function)
{
	HeapTuple tuple = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	const FormData_pg_proc *row;
	bool answer;

	if (!HeapTupleIsValid(tuple))
		return false;
	row = (Form_pg_proc) GETSTRUCT(tuple);
	answer = row->provolatile == PROVOLATILE_VOLATILE && row->proparallel == PROPARALLEL_UNSAFE &&
			 (row->prolang == INTERNALlanguageId || row->prolang == ClanguageId);
	ReleaseSysCache(tuple);
	return answer;
}

/* Stop measuring this statement, without charging anything more. */
void
writing_calls_end(void)
{
	calls = 0;
	writing_calls_are_measured = false;
}

/* Charge what was written since the last count.  Raises no error, so an abort may call it. */
void
writing_calls_count(void)
{
	Usage now = usage_now();
	uint64 bytes = now.wal_bytes - counted.wal_bytes;

	if (calls != 0 &&
		(now.command != counted.command || bytes > (now.n_pages - counted.n_pages) * READ_WAL_MAX))
	{
		Total *total = find_total();

		if (atomic_load(&total->calls) != calls)
			atomic_store(&total->bytes, 0);
		atomic_store(&total->calls, calls);
		atomic_fetch_add(&total->bytes, bytes);
	}
	counted = now;
	if (statement_start != GetCurrentStatementStartTimestamp())
		writing_calls_end();
}

/*
 * The current statement is going to call this function on a full volume.  Returns the bytes of WAL
 * that statements with the same calls have written to a full volume.  May raise an ERROR.
 */
uint64
writing_calls_add(Oid function)
{
	/* an INSERT that began before the volume was full must not count against a SELECT */
	uint64 tag = ActivePortal != NULL ? ActivePortal->commandTag : CMDTAG_UNKNOWN;
	uint64 hash = hash_bytes_uint32_extended(function, tag << 32 | MyDatabaseId);
	Total *total;

	if (!may_write(function))
		return 0;
	writing_calls_count();
	for (int i = 0; i < BITS_PER_FUNCTION; i++, hash /= 64)
		calls |= UINT64_C(1) << hash % 64;
	statement_start = GetCurrentStatementStartTimestamp();
	writing_calls_are_measured = true;
	total = find_total();
	return atomic_load(&total->calls) == calls ? atomic_load(&total->bytes) : 0;
}

/* Allocate the totals; for _PG_init() in the postmaster.  Raises FATAL if that fails. */
void
writing_calls_init(void)
{
	totals = mmap(NULL, TOTALS_MAX * sizeof(Total), PROT_READ | PROT_WRITE,
				  MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (totals == MAP_FAILED)
		ereport(FATAL, (errcode(ERRCODE_OUT_OF_MEMORY),
						errmsg("could not map anonymous shared memory: %m")));
}
