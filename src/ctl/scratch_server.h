/*-------------------------------------------------------------------------
 *
 * scratch_server.h
 *      A private PostgreSQL server that is a child of patroni_ctl.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SCRATCH_SERVER_H
#define PATRONI_CTL_SCRATCH_SERVER_H

#include <stdio.h>

#include "ctl/wal_progress.h"
#include "postgres/program.h"

/* For sessions: the owner of a database can name a library that does not exist. */
#define SCRATCH_NO_PLUGINS "-c local_preload_libraries="

#define SCRATCH_PORT 5432 /* only in the name of the socket */

/* The caller sets the first group of fields, which are borrowed, and zeroes the rest. */
typedef struct ScratchServer
{
	const char *program; /* postgres */
	const char *data_dir;
	int log_fd; /* a file that is open for reading and appending; 0 = log to standard error */
	bool (*progress)(void *context, const char *text); /* NULL, or false cancels a wait */
	void *context;
	WalExtent replay; /* for the progress; optional */

	pid_t pid;					/* 0 = it is not running */
	int status;					/* of waitpid(), after it has exited */
	bool has_replayed;			/* redo has begun */
	char last_commit[64];		/* the time of the last replayed transaction; "" = unknown */
	char fatal[ERROR_TEXT_MAX]; /* the first such message */

	/* private */
	bool echoes_log;
	off_t log_offset;
	char line[ERROR_TEXT_MAX]; /* the beginning of the current line of the log */
	size_t length;
	char activity[WAL_PROGRESS_MAX];
} ScratchServer;

/* How a restored backup is recovered without its own configuration. */
typedef struct ScratchRecovery
{
	const Settings *source; /* the repository; its data_dir has the backup */
	const Settings *member; /* whose shared_preload_libraries are loaded; NULL = none */
	uint32_t timeline;		/* 0 = the latest */
	Lsn stop;				/* recovery ends before this position; 0 = at the end of the archive */
	bool uses_locations;	/* CREATE TABLESPACE is replayed at its original location */
	const char *settings;	/* further lines of postgresql.conf */
} ScratchRecovery;

extern bool scratch_configure(const ScratchRecovery *recovery, Error *error) MUST_CHECK;
extern bool scratch_unconfigure(const char *data_dir, Error *error) MUST_CHECK;
extern void scratch_put_setting(FILE *file, const char *name, const char *value);
extern void scratch_put_timeline(FILE *file, const char *data_dir, uint32_t timeline);
extern bool scratch_put_file(const char *data_dir, const char *name, const char *text,
							 Error *error) MUST_CHECK;
extern bool scratch_has_room(const char *path, int64_t bytes, Error *error) MUST_CHECK;

extern bool scratch_start(ScratchServer *server, const char *const *options,
						  Error *error) MUST_CHECK;
extern bool scratch_is_running(ScratchServer *server);
extern bool scratch_wait(ScratchServer *server, Error *error) MUST_CHECK;
extern void scratch_stop(ScratchServer *server, int signal_number);

extern const char *scratch_superuser(const Settings *settings);
extern PGconn *scratch_connect(const ScratchServer *server, const Settings *settings,
							   const char *database, const char *encoding, Error *error);
extern bool scratch_run_in_databases(PGconn *conn, const char *query, Error *error) MUST_CHECK;
extern bool scratch_roll_back_prepared(PGconn *conn, Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_SCRATCH_SERVER_H */
