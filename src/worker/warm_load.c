/*-------------------------------------------------------------------------
 *
 * warm_load.c
 *      The candidate's processes of the warm-up.
 *
 * The loader copies the primary's list of blocks into a file, and starts one reader after
 * the other, each connected to one database.  A reader holds AccessShareLock while it reads
 * a relation, so replay cannot drop or truncate that meanwhile.  It holds the lock for one
 * batch only, and never waits for it, so replay is not delayed for long.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/warm_up.h"

#include <libpq-fe.h>
#include <unistd.h>

#include "access/relation.h"
#include "access/xact.h"
#include "catalog/pg_class.h"
#include "miscadmin.h"
#include "storage/bufmgr.h"
#include "storage/dsm.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "storage/lmgr.h"
#include "storage/smgr.h"
#include "utils/rel.h"

#include "backend/compat.h"
#include "base/clock.h"
#include "postgres/session.h"
#include "worker/helper_session.h"

#define CHUNK_BYTES	 (65536 * (int) sizeof(WarmRun))
#define BATCH_BLOCKS 512

/* The loader's state. */
static struct
{
	WarmJob job;
	PGconn *conn;
	BackgroundWorkerHandle *reader; /* NULL = none was started */
} loader;

static FILE *
open_copy(const char *mode)
{
	FILE *file = AllocateFile(WARM_COPY_FILE, mode);

	if (file == NULL)
		ereport(ERROR, (errcode_for_file_access(),
						errmsg("could not open file \"%s\": %m", WARM_COPY_FILE)));
	return file;
}

/* ------------------------------------------------------------------------
 * The loader
 * ------------------------------------------------------------------------
 */

static void
clean_up(int code, Datum argument)
{
	(void) code;
	(void) argument;
	if (loader.reader != NULL)
		TerminateBackgroundWorker(loader.reader);
	PQfinish(loader.conn);
	(void) unlink(WARM_COPY_FILE);
}

/* Logs the first line of the message, and exits. */
static void
give_up(const char *what, const char *message)
{
	ereport(WARNING, (errmsg("skipping the warm-up: %s: %.*s", what, (int) strcspn(message, "\n"),
							 message)));
	proc_exit(0);
}

static bool
wait_for_primary(int events)
{
	if (clock_now_ms() >= loader.job.deadline_ms)
		give_up("the primary has not sent its list of blocks", "switchover_warmup_timeout is over");
	return warm_nap(PQsocket(loader.conn), events);
}

static void
connect_to_primary(void)
{
	dsm_segment *segment = dsm_attach(loader.job.login);
	const WarmLogin *login = segment != NULL ? dsm_segment_address(segment) : NULL;
	SessionTarget target = { .parameters = SESSION_PARAMETERS("application_name", WARM_APPLICATION),
							 .version_num = PG_VERSION_NUM };
	PostgresPollingStatusType status = PGRES_POLLING_WRITING;

	if (login == NULL) /* the request is gone */
		proc_exit(0);
	target.conninfo = login->conninfo;
	target.password = login->password;
	loader.conn = session_start(&target);
	dsm_detach(segment);
	while (status != PGRES_POLLING_OK)
	{
		if (PQstatus(loader.conn) == CONNECTION_BAD || status == PGRES_POLLING_FAILED)
			give_up("could not connect to the primary", PQerrorMessage(loader.conn));
		if (wait_for_primary(status == PGRES_POLLING_READING ? WL_SOCKET_READABLE
															 : WL_SOCKET_WRITEABLE))
			status = PQconnectPoll(loader.conn);
	}
}

static PGresult *
next_result(void)
{
	while (PQisBusy(loader.conn))
	{
		(void) wait_for_primary(WL_SOCKET_READABLE);
		if (!PQconsumeInput(loader.conn))
			give_up("lost the connection to the primary", PQerrorMessage(loader.conn));
	}
	return PQgetResult(loader.conn);
}

/* One binary value, which is null while the primary has not written the list. */
static PGresult *
fetch_chunk(int64 offset)
{
	char query[256];
	PGresult *result;

	snprintf(query, sizeof(query), "SELECT pg_catalog.pg_read_binary_file('%s', %lld, %d, true)",
			 WARM_LIST_FILE, (long long) offset, CHUNK_BYTES);
	result =
		PQsendQueryParams(loader.conn, query, 0, NULL, NULL, NULL, NULL, 1) ? next_result() : NULL;
	if (PQresultStatus(result) != PGRES_TUPLES_OK || PQntuples(result) != 1)
		give_up("could not read the primary's list of blocks", PQerrorMessage(loader.conn));
	PQclear(next_result());
	return result;
}

static void
copy_list(void)
{
	FILE *file = open_copy(PG_BINARY_W);
	int64 offset = 0;
	bool is_complete = false;

	while (!is_complete)
	{
		PGresult *result = fetch_chunk(offset);
		size_t length = (size_t) PQgetlength(result, 0, 0);

		if (PQgetisnull(result, 0, 0))
			(void) wait_for_primary(0);
		else if (fwrite(PQgetvalue(result, 0, 0), 1, length, file) != length || fflush(file) != 0)
			give_up("could not write file \"" WARM_COPY_FILE "\"", strerror(errno));
		else
			is_complete = length < CHUNK_BYTES;
		offset += (int64) length;
		PQclear(result);
	}
	FreeFile(file);
}

/* False: there is no point in starting another one. */
static bool
run_reader(const WarmJob *job)
{
	loader.reader = warm_start_process("patroni warm-up reader", "patroni_warm_read_main", job);
	while (warm_is_running(loader.reader) && clock_now_ms() < job->deadline_ms)
		(void) warm_nap(PGINVALID_SOCKET, 0);
	return loader.reader != NULL && clock_now_ms() < job->deadline_ms;
}

/* Blocks beyond the size of this server's shared_buffers would only evict the first ones. */
void
patroni_warm_load_main(Datum argument)
{
	int64 n_blocks = 0;
	WarmJob job;
	WarmRun run;
	FILE *file;

	(void) argument;
	job = loader.job = warm_begin_process();
	before_shmem_exit(clean_up, 0);
	connect_to_primary();
	copy_list();
	file = open_copy(PG_BINARY_R);
	for (; n_blocks < NBuffers && fread(&run, sizeof(run), 1, file) == 1; job.n_runs++)
	{
		if (job.n_runs > 0 && run.database != job.database)
		{
			if (!run_reader(&job))
				return;
			job.first_run += job.n_runs;
			job.n_runs = 0;
		}
		job.database = run.database;
		n_blocks += run.n_blocks;
	}
	if (job.n_runs > 0)
		(void) run_reader(&job);
}

/* ------------------------------------------------------------------------
 * A reader
 * ------------------------------------------------------------------------
 */

/* Blocks of the fork that "run" names. */
typedef struct Batch
{
	WarmRun run;
	BlockNumber blocks[BATCH_BLOCKS + WARM_RUN_MAX];
	int n_blocks;
} Batch;

/* NULL: the relation is gone or locked, or is not one that a standby can read. */
static Relation
open_relation(const WarmRun *run)
{
	Oid id = COMPAT_RELATION_BY_FILE(run->tablespace, run->file);
	Relation relation;

	if (id == InvalidOid || run->fork > MAX_FORKNUM ||
		!ConditionalLockRelationOid(id, AccessShareLock))
		return NULL;
	relation = try_relation_open(id, NoLock);
	if (relation == NULL ||
		(RELKIND_HAS_STORAGE(relation->rd_rel->relkind) && RelationIsPermanent(relation) &&
		 smgrexists(RelationGetSmgr(relation), (ForkNumber) run->fork)))
		return relation;
	relation_close(relation, NoLock);
	return NULL;
}

/* Read the batch and empty it.  Returns the number of blocks that were read. */
static int
read_batch(Batch *batch, int64 deadline_ms)
{
	ForkNumber fork = (ForkNumber) batch->run.fork;
	Relation relation;
	int n_read = 0;

	StartTransactionCommand();
	relation = open_relation(&batch->run);
	if (relation != NULL)
	{
		BlockNumber size = RelationGetNumberOfBlocksInFork(relation, fork);

		while (batch->n_blocks > 0 && batch->blocks[batch->n_blocks - 1] >= size)
			batch->n_blocks--;
		for (int i = 0; i < batch->n_blocks; i++)
			(void) PrefetchBuffer(relation, fork, batch->blocks[i]);
		for (; n_read < batch->n_blocks && clock_now_ms() < deadline_ms; n_read++)
		{
			CHECK_FOR_INTERRUPTS();
			ReleaseBuffer(
				ReadBufferExtended(relation, fork, batch->blocks[n_read], RBM_NORMAL, NULL));
		}
		relation_close(relation, NoLock);
	}
	CommitTransactionCommand();
	batch->n_blocks = 0;
	return n_read;
}

/* The file is not from AllocateFile(), which would close it at the end of a transaction. */
void
patroni_warm_read_main(Datum argument)
{
	const WarmJob job = warm_begin_process();
	FILE *file = fopen(WARM_COPY_FILE, PG_BINARY_R);
	Batch batch = { 0 };
	int64 n_listed = 0;
	int64 n_read = 0;
	WarmRun run;

	(void) argument;
	if (file == NULL || fseeko(file, (off_t) job.first_run * (off_t) sizeof(run), SEEK_SET) != 0)
		ereport(ERROR, (errcode_for_file_access(),
						errmsg("could not read file \"%s\": %m", WARM_COPY_FILE)));
	BackgroundWorkerInitializeConnectionByOid(job.database, InvalidOid, BGWORKER_BYPASS_ALLOWCONN);
	helper_session_prepare();
	for (int64 i = 0; i < job.n_runs && fread(&run, sizeof(run), 1, file) == 1; i++)
	{
		CHECK_FOR_INTERRUPTS();
		n_listed += run.n_blocks;
		if (clock_now_ms() >= job.deadline_ms)
			continue;
		if (batch.n_blocks >= BATCH_BLOCKS ||
			(batch.n_blocks > 0 && memcmp(&run, &batch.run, offsetof(WarmRun, first)) != 0))
			n_read += read_batch(&batch, job.deadline_ms);
		batch.run = run;
		for (uint32 block = 0; block < Min(run.n_blocks, WARM_RUN_MAX); block++)
			batch.blocks[batch.n_blocks++] = run.first + block;
	}
	fclose(file);
	if (batch.n_blocks > 0)
		n_read += read_batch(&batch, job.deadline_ms);
	ereport(LOG, (errmsg("warm-up loaded %lld of %lld blocks of the database with OID %u",
						 (long long) n_read, (long long) n_listed, job.database)));
}
