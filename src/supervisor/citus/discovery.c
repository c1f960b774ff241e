/*-------------------------------------------------------------------------
 *
 * discovery.c
 *      The short-lived process that finds the databases with the extension
 *      citus, and creates those that the section "citus" lists.
 *
 * Prepared transactions are recovered in unlisted databases too, and without
 * the section.
 *-------------------------------------------------------------------------
 */
#include "supervisor/citus/process.h"

#include <stdio.h>
#include <string.h>

#include "supervisor/task/task_work.h"

static const char databases_sql[] = "SELECT datname FROM pg_database WHERE datallowconn AND NOT "
									"datistemplate AND datconnlimit <> -2";

static bool
has_row(PGconn *conn, const char *sql, const char *parameter, bool *found, Error *error)
{
	PGresult *result = PQexecParams(conn, sql, 1, NULL, &parameter, NULL, NULL, 0);
	bool ok = PQresultStatus(result) == PGRES_TUPLES_OK;

	*found = PQntuples(result) > 0;
	if (!ok)
		error_set(error, "%.*s", (int) strcspn(PQerrorMessage(conn), "\n"), PQerrorMessage(conn));
	PQclear(result);
	return ok;
}

static bool
create_database(const CitusProcess *process, PGconn *conn, const char *name, Error *error)
{
	char sql[200];
	char *identifier;
	bool exists;

	if (!has_row(conn, "SELECT FROM pg_database WHERE datname = $1", name, &exists, error))
		return false;
	if (exists)
		return true;
	identifier = PQescapeIdentifier(conn, name, strlen(name));
	if (identifier == NULL)
		return error_set(error, "out of memory");
	snprintf(sql, sizeof(sql), "CREATE DATABASE %s", identifier);
	PQfreemem(identifier);
	error_set(error, "creating Citus database \"%s\"", name);
	citus_send_log(process->channel, LOG_LEVEL_LOG, error);
	return task_sql(conn, sql, error);
}

/* Does the database have the extension?  It is created in a listed one. */
static bool
inspect_database(const CitusProcess *process, const char *name, bool *has_citus, Error *error)
{
	CitusSession session = { 0 };
	bool ok = citus_session_open(&session, process->settings, name) &&
			  has_row(session.conn, "SELECT FROM pg_extension WHERE extname = $1", "citus",
					  has_citus, &session.error);

	if (ok && !*has_citus && citus_is_listed(process->settings, name))
		ok = task_sql(session.conn, "CREATE EXTENSION citus", &session.error);
	*error = session.error;
	citus_session_close(&session);
	return ok;
}

static void
warn(const CitusProcess *process, const char *doing, const char *name, const Error *cause)
{
	Error message;

	error_clear(&message);
	error_set(&message, "could not %s \"%s\"", doing, name);
	error_detail(&message, "%s", cause->message);
	if (!citus_is_listed(process->settings, name))
		error_hint(&message, "Allow the superuser to connect to it locally.  Otherwise prepared "
							 "transactions can remain for a minute after a failover.");
	citus_send_log(process->channel, LOG_LEVEL_WARNING, &message);
}

/* Does the section "citus" name this database? */
bool
citus_is_listed(const Settings *settings, const char *database)
{
	for (int i = 0; settings->citus.is_enabled && i < settings->citus.n_databases; i++)
	{
		if (strcmp(settings->citus.databases[i], database) == 0)
			return true;
	}
	return false;
}

/*
 * The main function of the process.  It sends the message "databases", which
 * maps each name to true, to false, or to null if that could not be found out.
 */
void
citus_discovery_main(const CitusProcess *process)
{
	const CitusSettings *citus = &process->settings->citus;
	CitusSession session = { 0 };
	json_t *names = json_pack("{}");
	PGresult *result;
	Error error;

	if (!citus_session_open(&session, process->settings, process->database))
	{
		warn(process, "list the Citus databases in database", process->database, &session.error);
		json_decref(names);
		return;
	}
	for (int i = 0; citus->is_enabled && i < citus->n_databases; i++)
	{
		error_clear(&error);
		if (!create_database(process, session.conn, citus->databases[i], &error))
			warn(process, "create Citus database", citus->databases[i], &error);
	}
	result = PQexec(session.conn, databases_sql);
	citus_session_close(&session);
	for (int i = 0; i < PQntuples(result); i++)
	{
		const char *name = PQgetvalue(result, i, 0);
		bool has_citus = false;
		bool is_known = inspect_database(process, name, &has_citus, &error);

		if (!is_known)
			warn(process, "look for Citus in database", name, &error);
		json_object_set_new(names, name, is_known ? json_boolean(has_citus) : json_null());
	}
	if (PQresultStatus(result) == PGRES_TUPLES_OK)
		(void) !channel_send(process->channel,
							 json_pack("{s:s, s:O}", "type", "databases", "names", names));
	json_decref(names);
	PQclear(result);
}
