/*-------------------------------------------------------------------------
 *
 * session.c
 *      A connection to the local server whose queries are not waited for.
 *
 * Each query has two time limits.  statement_timeout ends it in the server.
 * Citus ignores signals while it waits for a COMMIT, so the client also closes
 * the connection a little later.  Closing is the only way to cancel a query:
 * the server notices through client_connection_check_interval.
 *-------------------------------------------------------------------------
 */
#include "supervisor/citus/session.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "supervisor/task/task_work.h"

#define CLIENT_GRACE_MS 2000
#define RETRY_MIN_MS	250
#define RETRY_DOUBLINGS 4

/* A full volume must not stop these sessions.  A library before 1.5.0 lacks that parameter. */
static const char setup_sql[] =
	"SET application_name = 'patroni_bgw citus'; SET statement_timeout = '60s'; "
	"SET client_connection_check_interval = 200; SET client_min_messages = error; "
	"SELECT pg_catalog.set_config(name, 'on', false) FROM pg_catalog.pg_settings "
	"WHERE name = 'patroni.ignore_disk_full'";

static void
ignore_notice(void *context, const char *message)
{
	(void) context;
	(void) message;
}

/* Close the connection, which rolls back its transaction.  A closed session is fine. */
void
citus_session_close(CitusSession *session)
{
	PQclear(session->rows);
	PQfinish(session->conn);
	session->rows = NULL;
	session->conn = NULL;
	session->is_busy = false;
}

static CitusOutcome
fail(CitusSession *session)
{
	int doublings = session->n_failures < RETRY_DOUBLINGS ? session->n_failures : RETRY_DOUBLINGS;

	citus_session_close(session);
	session->n_failures++;
	session->retry_ms = clock_now_ms() + ((int64_t) RETRY_MIN_MS << doublings);
	return CITUS_FAILED;
}

/* Only the first line is kept: a DETAIL can quote a row with a password. */
static void
note_error(CitusSession *session, const char *message)
{
	if (session->error.message[0] == '\0')
		error_set(&session->error, "%.*s", (int) strcspn(message, "\n"), message);
}

/*
 * Connect as the superuser, unless the session is open.  This waits for the
 * local server.  False: session->error says why, and it counts as a failure.
 */
bool
citus_session_open(CitusSession *session, const Settings *settings, const char *database)
{
	char conninfo[SETTINGS_OPTIONS_MAX];

	if (session->conn != NULL)
		return true;
	session->conn = task_connect_local(settings, &settings->superuser, database, conninfo,
									   sizeof(conninfo), &session->error);
	if (session->conn != NULL)
	{
		PQsetNoticeProcessor(session->conn, ignore_notice, NULL);
		error_clear(&session->error);
		if (task_sql(session->conn, setup_sql, &session->error))
			return true;
	}
	(void) fail(session);
	return false;
}

static void
begin_query(CitusSession *session, int64_t limit_ms)
{
	PQclear(session->rows);
	session->rows = NULL;
	session->is_busy = true;
	session->deadline_ms = clock_now_ms() + limit_ms + CLIENT_GRACE_MS;
	error_clear(&session->error);
}

/* Send statements over an open session.  citus_session_poll() reports their end, or any error. */
void
citus_session_send(CitusSession *session, int64_t limit_ms, const char *format, ...)
{
	char *statements = NULL;
	char *sql = NULL;
	va_list args;

	begin_query(session, limit_ms);
	va_start(args, format);
	if (vasprintf(&statements, format, args) < 0)
		statements = NULL;
	va_end(args);
	if (statements == NULL ||
		asprintf(&sql, "SET statement_timeout = %lld; %s", (long long) limit_ms, statements) < 0)
	{
		sql = NULL;
		note_error(session, "out of memory");
	}
	else if (!PQsendQuery(session->conn, sql))
		note_error(session, PQerrorMessage(session->conn));
	free(statements);
	free(sql);
}

/*
 * Likewise for one statement with a secret as $1.  A parameter is not shown in
 * pg_stat_activity, and the session writes nothing more to the server log.
 */
void
citus_session_send_secret(CitusSession *session, int64_t limit_ms, const char *sql,
						  const char *secret)
{
	char setup[100];

	begin_query(session, limit_ms);
	snprintf(setup, sizeof(setup), "SET statement_timeout = %lld; SET log_min_messages = panic",
			 (long long) limit_ms);
	if (task_sql(session->conn, setup, &session->error) &&
		!PQsendQueryParams(session->conn, sql, 1, NULL, &secret, NULL, NULL, 0))
		note_error(session, PQerrorMessage(session->conn));
}

/*
 * Read what has arrived, without waiting.  The end of a query is reported once.
 * An open session also fails when it loses its connection between queries.
 */
CitusOutcome
citus_session_poll(CitusSession *session)
{
	if (session->conn == NULL)
		return CITUS_PENDING;
	if (!PQconsumeInput(session->conn))
		note_error(session, PQerrorMessage(session->conn));
	while (session->is_busy && session->error.message[0] == '\0' && !PQisBusy(session->conn))
	{
		PGresult *result = PQgetResult(session->conn);

		if (result == NULL)
		{
			session->is_busy = false;
			session->n_failures = 0;
			session->said[0] = '\0';
			return CITUS_DONE;
		}
		if (PQresultStatus(result) == PGRES_TUPLES_OK)
		{
			PQclear(session->rows);
			session->rows = result;
			continue;
		}
		if (PQresultStatus(result) != PGRES_COMMAND_OK)
			note_error(session, PQresultErrorMessage(result));
		PQclear(result);
	}
	if (session->is_busy && clock_now_ms() >= session->deadline_ms)
		note_error(session, "the server did not respond in time");
	return session->error.message[0] != '\0' ? fail(session) : CITUS_PENDING;
}
