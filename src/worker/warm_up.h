/*-------------------------------------------------------------------------
 *
 * warm_up.h
 *      Before a switchover, the candidate loads the blocks that are in the primary's
 *      shared buffers.
 *
 * Both workers see the request in the DCS and start a process (warm_up.c):
 *
 *      primary: warm_list.c                    candidate: warm_load.c
 *                                              connects to the primary
 *      sees that session, writes the list
 *                                              reads the list through the session
 *                                              loads the blocks, database by database
 *                                              disconnects
 *      sees that the session is gone, exits
 *
 * The HA loop delays the switchover until the primary's process has exited or
 * switchover_warmup_timeout has passed.  So any failure only ends the wait.  Clients
 * continue meanwhile, and the checkpoint of the switchover comes afterwards.
 *
 * The functions of pg_prewarm need an extension in each database, which a standby cannot
 * create.  Its autoprewarm works only at the start of a server.  The locking is the same.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_WARM_UP_H
#define PATRONI_WORKER_WARM_UP_H

#include "postgres.h"

#include "pgstat.h"
#include "postmaster/bgworker.h"
#include "storage/block.h"

#include "worker/worker.h"

#define WARM_APPLICATION "patroni warm-up"

/* Base backups and pg_rewind skip this directory. */
#define WARM_LIST_FILE PG_STAT_TMP_DIR "/patroni_buffers"
#define WARM_COPY_FILE PG_STAT_TMP_DIR "/patroni_buffers.copy"

#define WARM_RUN_MAX 128
#define WARM_NAP_MS	 20

/* Consecutive blocks.  The list is a sorted array of these, in the server's byte order. */
typedef struct WarmRun
{
	Oid database;
	Oid tablespace;
	Oid file;
	uint32 fork;
	BlockNumber first;
	uint32 n_blocks; /* 1 to WARM_RUN_MAX */
} WarmRun;

/* What a process is to do; passed in bgw_extra. */
typedef struct WarmJob
{
	int64 deadline_ms; /* as clock_now_ms() */
	uint32 login;	   /* the loader: the handle of a DSM segment with a WarmLogin */
	Oid database;	   /* a reader: its database, and its part of WARM_COPY_FILE */
	int64 first_run;
	int64 n_runs;
} WarmJob;

typedef struct WarmLogin
{
	char conninfo[2048];
	char password[256];
} WarmLogin;

/* warm_up.c */
extern void warm_up_look(Worker *worker, HaPostgres *now, int64 now_ms);
extern BackgroundWorkerHandle *warm_start_process(const char *name, const char *function,
												  const WarmJob *job);
extern bool warm_is_running(BackgroundWorkerHandle *handle);
extern WarmJob warm_begin_process(void);
extern bool warm_nap(pgsocket socket, int events);

/* The main functions of the processes. */
extern PGDLLEXPORT void patroni_warm_list_main(Datum argument);
extern PGDLLEXPORT void patroni_warm_load_main(Datum argument);
extern PGDLLEXPORT void patroni_warm_read_main(Datum argument);

#endif /* PATRONI_WORKER_WARM_UP_H */
