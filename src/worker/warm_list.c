/*-------------------------------------------------------------------------
 *
 * warm_list.c
 *      The primary's process of the warm-up: writes the list of the blocks in
 *      shared_buffers, and waits until the candidate has loaded them.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/warm_up.h"

#include <unistd.h>

#include "miscadmin.h"
#include "storage/buf_internals.h"
#include "storage/fd.h"
#include "storage/ipc.h"

#include "backend/compat.h"
#include "base/clock.h"

#define NEW_LIST_FILE WARM_LIST_FILE ".new"

static void
remove_files(int code, Datum argument)
{
	(void) code;
	(void) argument;
	(void) unlink(NEW_LIST_FILE);
	(void) unlink(WARM_LIST_FILE);
}

static bool
is_candidate_connected(void)
{
	int n_backends;

	pgstat_clear_backend_activity_snapshot();
	n_backends = pgstat_fetch_stat_numbackends();
	for (int i = 1; i <= n_backends; i++)
	{
		const LocalPgBackendStatus *entry = COMPAT_BACKEND_ENTRY(i);

		if (entry != NULL && strcmp(entry->backendStatus.st_appname, WARM_APPLICATION) == 0)
			return true;
	}
	return false;
}

/* False: the deadline came first. */
static bool
wait_for_candidate(bool is_connected, int64 deadline_ms)
{
	while (is_candidate_connected() != is_connected)
	{
		if (clock_now_ms() >= deadline_ms)
			return false;
		(void) warm_nap(PGINVALID_SOCKET, 0);
	}
	return true;
}

/* A long sort must not delay the shutdown of the server. */
static int
compare_runs(const void *a_pointer, const void *b_pointer)
{
	const WarmRun *a = a_pointer;
	const WarmRun *b = b_pointer;
	const uint32 left[] = { a->database, a->tablespace, a->file, a->fork, a->first };
	const uint32 right[] = { b->database, b->tablespace, b->file, b->fork, b->first };

	CHECK_FOR_INTERRUPTS();
	for (size_t i = 0; i < lengthof(left); i++)
		if (left[i] != right[i])
			return left[i] < right[i] ? -1 : 1;
	return 0;
}

/*
 * One run for each buffer that a standby can use.  The headers are read without their
 * locks: the candidate checks each entry, so a torn one costs at most a useless read.
 */
static size_t
list_buffers(WarmRun *runs)
{
	const uint64 wanted = BM_VALID | BM_PERMANENT;
	size_t n_runs = 0;

	for (int i = 0; i < NBuffers; i++)
	{
		BufferDesc *buffer = GetBufferDescriptor(i);
		const BufferTag tag = buffer->tag;

		CHECK_FOR_INTERRUPTS();
		if ((COMPAT_BUFFER_STATE(buffer) & wanted) == wanted &&
			COMPAT_TAG_DATABASE(tag) != InvalidOid && tag.forkNum != FSM_FORKNUM)
			runs[n_runs++] = (WarmRun){
				.database = COMPAT_TAG_DATABASE(tag),
				.tablespace = COMPAT_TAG_TABLESPACE(tag),
				.file = COMPAT_TAG_FILE(tag),
				.fork = (uint32) tag.forkNum,
				.first = tag.blockNum,
				.n_blocks = 1,
			};
	}
	return n_runs;
}

/* Join the neighbors in a sorted list of single blocks.  Returns the new length. */
static size_t
join_runs(WarmRun *runs, size_t n_runs)
{
	size_t n_joined = 0;

	for (size_t i = 0; i < n_runs; i++)
	{
		WarmRun *last = n_joined > 0 ? &runs[n_joined - 1] : NULL;

		if (last != NULL && memcmp(last, &runs[i], offsetof(WarmRun, first)) == 0 &&
			last->first + last->n_blocks == runs[i].first && last->n_blocks < WARM_RUN_MAX)
			last->n_blocks++;
		else
			runs[n_joined++] = runs[i];
	}
	return n_joined;
}

static void
write_list(void)
{
	WarmRun *runs = palloc_extended((size_t) NBuffers * sizeof(WarmRun), MCXT_ALLOC_HUGE);
	size_t n_runs = list_buffers(runs);
	FILE *file;

	qsort(runs, n_runs, sizeof(WarmRun), compare_runs);
	n_runs = join_runs(runs, n_runs);
	file = AllocateFile(NEW_LIST_FILE, PG_BINARY_W);
	if (file == NULL || fwrite(runs, sizeof(WarmRun), n_runs, file) != n_runs ||
		FreeFile(file) != 0 || rename(NEW_LIST_FILE, WARM_LIST_FILE) != 0)
		ereport(ERROR,
				(errcode_for_file_access(),
				 errmsg("skipping the warm-up: could not write file \"%s\": %m", WARM_LIST_FILE)));
	pfree(runs);
}

/* A candidate of an older version never connects, so it gets only half of the time for that. */
void
patroni_warm_list_main(Datum argument)
{
	const WarmJob job = warm_begin_process();
	int64 start_ms = clock_now_ms();

	(void) argument;
	remove_files(0, 0);
	on_proc_exit(remove_files, 0);
	if (!wait_for_candidate(true, start_ms + (job.deadline_ms - start_ms) / 2))
	{
		ereport(LOG, (errmsg("skipping the warm-up: the candidate has not connected"),
					  errhint("The candidate's log may have the reason.")));
		return;
	}
	write_list();
	if (wait_for_candidate(false, job.deadline_ms))
		ereport(LOG, (errmsg("the candidate ended its warm-up after %lld ms",
							 (long long) (clock_now_ms() - start_ms))));
	else
		ereport(LOG,
				(errmsg("the warm-up of the candidate has reached switchover_warmup_timeout")));
}
