/*-------------------------------------------------------------------------
 *
 * task_citus.c
 *      The part of a bootstrap that prepares a group of a Citus cluster.
 *
 * It runs before any standby can take a base backup.  CREATE EXTENSION citus creates a
 * certificate and turns "ssl" on; neither reaches a standby that exists already, which
 * would then refuse the connections of the other nodes.
 *
 * Each step can be repeated, and leaves what a restored backup contains as it is.
 *-------------------------------------------------------------------------
 */
#include "supervisor/task/task_citus.h"

#include <stdio.h>
#include <string.h>

#include <libpq-fe.h>

#include "cluster/citus_groups.h"

/* Run a query; *n_rows, unless NULL, is set to the number of its rows. */
static bool
run_query(PGconn *conn, const char *sql, int n_values, const char *const *values, int *n_rows,
		  Error *error)
{
	PGresult *result = PQexecParams(conn, sql, n_values, NULL, values, NULL, NULL, 0);
	const char *message = PQresultErrorMessage(result);
	bool ok = PQresultStatus(result) == PGRES_TUPLES_OK;

	if (!ok)
		error_set(error, "%.*s", (int) strcspn(message, "\n"), message);
	else if (n_rows != NULL)
		*n_rows = PQntuples(result);
	PQclear(result);
	return ok;
}

static bool
create_database(PGconn *conn, const char *database, Error *error)
{
	char sql[256];
	char *name;
	int n_rows = 0;

	if (!run_query(conn, "SELECT FROM pg_catalog.pg_database WHERE datname = $1", 1, &database,
				   &n_rows, error))
		return false;
	if (n_rows > 0)
		return true;
	name = PQescapeIdentifier(conn, database, strlen(database));
	if (name == NULL)
		return error_set(error, "%.900s", PQerrorMessage(conn));
	snprintf(sql, sizeof(sql), "CREATE DATABASE %s", name);
	PQfreemem(name);
	return task_sql(conn, sql, error);
}

static bool
register_coordinator(PGconn *conn, const Settings *settings, Error *error)
{
	char port[16];
	const char *const values[] = { settings->connect_host, port };

	snprintf(port, sizeof(port), "%d", settings->connect_port);
	return run_query(conn,
					 "SELECT pg_catalog.citus_set_coordinator_host($1, $2, 'primary', 'default') "
					 "WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_dist_node)",
					 2, values, NULL, error);
}

static bool
create_extension(const Settings *settings, const char *database, Error *error)
{
	char conninfo[CONNINFO_MAX];
	PGconn *conn = task_connect_local(settings, &settings->superuser, database, conninfo,
									  sizeof(conninfo), error);
	bool ok =
		conn != NULL &&
		task_sql(conn, "SET synchronous_commit TO local; SET client_min_messages TO error",
				 error) &&
		task_sql(conn, "CREATE EXTENSION IF NOT EXISTS citus", error) &&
		(settings->citus.group != CITUS_COORDINATOR || register_coordinator(conn, settings, error));

	PQfinish(conn);
	return ok;
}

/*
 * Create the databases of the section "citus", if any, and the extension in each.  "conn"
 * is the superuser's connection to the new server.  On false, see "error".
 */
bool
task_citus_bootstrap(const Settings *settings, PGconn *conn, Error *error)
{
	for (int i = 0; i < settings->citus.n_databases; i++)
	{
		const char *database = settings->citus.databases[i];

		if (!create_database(conn, database, error) || !create_extension(settings, database, error))
			return error_wrap(error, "could not set up Citus in database \"%s\"", database);
	}
	return true;
}
