/*-------------------------------------------------------------------------
 *
 * adopt_citus.c
 *      Restores the metadata of Citus after pg_upgrade, before any member uses the data.
 *
 * pg_upgrade leaves the catalogs of Citus empty, so every distributed table would look like an
 * empty local one.  citus_prepare_pg_upgrade() copies them to the schema public beforehand, and
 * citus_finish_pg_upgrade() moves them back (both in sql/udfs of the Citus source).  The second
 * runs here in a private server, so that neither a client nor the supervisor sees empty catalogs.
 *-------------------------------------------------------------------------
 */
#include "ctl/setup/adopt_citus.h"

#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/file.h"
#include "ctl/local_server.h"
#include "ctl/scratch_server.h"
#include "postgres/postgres_files.h"
#include "postgres/session.h"

/* Without a background worker, the maintenance daemon of Citus contacts no other node. */
static const char *const server_options[] = { "--max_worker_processes=0", "--autovacuum=off",
											  NULL };

static bool
finds_row(PGconn *conn, const char *sql, bool *is_found, Error *error)
{
	PGresult *result = local_server_query(conn, sql, NULL, error);

	if (result == NULL)
		return false;
	*is_found = PQntuples(result) > 0;
	PQclear(result);
	return true;
}

/* Every database with Citus has exactly one row in pg_dist_local_group, unless it was upgraded. */
static bool
restore_database(PGconn *conn, Error *error)
{
	bool is_found = false;

	if (!finds_row(conn, "SELECT FROM pg_extension WHERE extname = 'citus'", &is_found, error))
		return false;
	if (!is_found)
		return true;
	if (!finds_row(conn, "SELECT FROM pg_catalog.pg_dist_local_group", &is_found, error))
		return false;
	if (is_found)
		return true;
	if (!finds_row(conn, "SELECT WHERE to_regclass('public.pg_dist_local_group') IS NOT NULL",
				   &is_found, error))
		return false;
	if (!is_found)
	{
		error_set(error, "the metadata of Citus in database \"%s\" was not saved before pg_upgrade",
				  PQdb(conn));
		error_detail(error, "Its distributed tables would appear empty.");
		error_hint(error, "Start the old data again, call citus_prepare_pg_upgrade() in every "
						  "database with Citus, and repeat pg_upgrade into a new data directory.");
		return false;
	}
	if (!local_server_run(conn, "SELECT pg_catalog.citus_finish_pg_upgrade()", NULL, error))
		return error_wrap(error, "could not restore the metadata of Citus in database \"%s\"",
						  PQdb(conn));
	printf("Restored the metadata of Citus in database \"%s\"\n", PQdb(conn));
	return true;
}

static bool
restore_databases(const ScratchServer *server, const Settings *settings, Error *error)
{
	PGconn *conn = scratch_connect(server, settings, "template1", "SQL_ASCII", error);
	PGresult *names = NULL;
	bool ok;

	if (conn != NULL)
		names = local_server_query(conn, "SELECT datname FROM pg_database WHERE datallowconn", NULL,
								   error);
	ok = names != NULL;
	for (int i = 0; ok && i < PQntuples(names); i++)
	{
		PGconn *other = session_open_database(conn, PQgetvalue(names, i, 0), error);

		ok = other != NULL && restore_database(other, error);
		PQfinish(other);
	}
	PQclear(names);
	PQfinish(conn);
	return ok;
}

/*
 * Restore the metadata in each database of the stopped server in settings->data_dir that lacks it.
 * Can be repeated.  A directory that a member has already run is left alone, and so a rollback
 * starts no server.  False: see "error"; the metadata may not have been saved.
 */
bool
adopt_citus_metadata(const Settings *settings, Error *error)
{
	char program[PATH_MAX];
	ScratchServer server = { .program = program_path(settings, "postgres", program),
							 .data_dir = settings->data_dir };
	bool ok;

	if (!directory_has(settings->data_dir, "postgresql.conf") ||
		directory_has(settings->data_dir, "postgresql.base.conf") ||
		directory_has(settings->data_dir, "standby.signal"))
		return true;
	if (!local_server_become_owner(settings->data_dir, error))
		return false;
	server.log_fd = memfd_create("log", MFD_CLOEXEC);
	ok = (scratch_start(&server, server_options, error) && scratch_wait(&server, error)) ||
		 error_wrap(error, "could not start a server to check the metadata of Citus");
	ok = ok && restore_databases(&server, settings, error);
	scratch_stop(&server, SIGINT);
	if (server.log_fd > 0)
		close(server.log_fd);
	local_server_become_self();
	return ok;
}
