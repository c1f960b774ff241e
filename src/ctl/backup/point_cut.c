/*-------------------------------------------------------------------------
 *
 * point_cut.c
 *      Writes one restore point into the WAL of all primaries of a Citus cluster.
 *
 * A distributed transaction is decided by a row in pg_dist_transaction of the node where it began.
 * While all those tables are locked, none is decided, so the points agree on each transaction.
 *
 * The locks are those of citus_create_restore_point() (operations/citus_create_restore_point.c in
 * the source of Citus).  That function is not called: it covers one database, and before Citus 14
 * only the transactions of the coordinator; and it keeps its locks while it waits for a worker.
 *
 * Invariants:
 *  (1) No lock is requested before all primaries have responded, or behind a long transaction.
 *  (2) The servers themselves end each wait for a lock, and release the locks if this process stalls.
 *  (3) A point counts only if every session has kept its locks until the last point was written.
 *-------------------------------------------------------------------------
 */
#include "ctl/backup/point_cut.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "cluster/citus_groups.h"
#include "cluster/text.h"
#include "command/restore_points.h"
#include "ctl/local_server.h"
#include "postgres/postgres_files.h"
#include "postgres/session.h"

#define LOCKED_STEP_MS	1000 /* the longest wait for a response while locks are held */
#define FREE_STEP_MS	30000
#define ARCHIVE_MS		600000
#define ARCHIVE_POLL_US 250000

/* Invariant (2). */
#define BEGIN \
	"BEGIN; SET LOCAL statement_timeout = 500; " \
	"SET LOCAL idle_in_transaction_session_timeout = 1000; "

#define PRIMARIES "FROM pg_dist_node WHERE noderole = 'primary' AND isactive AND groupid <> 0"
#define NODES \
	"SELECT coalesce(string_agg((groupid, nodename, nodeport)::text, '' ORDER BY groupid), " \
	"'') " PRIMARIES

static const char workers_sql[] =
	"SELECT (" NODES "), groupid, nodename, nodeport FROM (SELECT 0 AS groupid, '' AS nodename, "
	"0 AS nodeport UNION ALL SELECT groupid, nodename, nodeport " PRIMARIES ") n ORDER BY groupid";

/*
 * The oldest transaction that would keep take_locks() waiting.  The second look excludes one that
 * has locked pg_dist_transaction only for its commit.
 */
static const char long_holder_sql[] =
	"SELECT pid FROM (SELECT pid, virtualtransaction FROM pg_locks JOIN pg_stat_activity USING "
	"(pid) WHERE database = datid AND datname = current_database() AND mode <> 'AccessShareLock' "
	"AND (relation = 'pg_dist_transaction'::regclass OR relation IN ('pg_dist_node'::regclass, "
	"'pg_dist_partition'::regclass) AND 0 IN (SELECT groupid FROM pg_dist_local_group)) AND "
	"xact_start < clock_timestamp() - interval '2s' ORDER BY xact_start LIMIT 1) oldest "
	"WHERE CASE WHEN pg_sleep(0.5)::text = '' THEN "
	"virtualtransaction IN (SELECT virtualtransaction FROM pg_locks) END";

typedef enum Audience
{
	TO_COORDINATOR, /* in each database */
	TO_WORKERS,		/* likewise */
	TO_GROUPS,		/* one session of each */
	TO_ALL,
} Audience;

static bool
is_addressed(const CutSession *session, Audience audience)
{
	if (audience == TO_GROUPS)
		return session->is_first;
	return audience == TO_ALL ||
		   (audience == TO_COORDINATOR) == (session->group == CITUS_COORDINATOR);
}

static bool
fail(const CutSession *session, const char *message, Error *error)
{
	return error_set(error, "group %d: %.*s", session->group, (int) strcspn(message, "\n"),
					 message);
}

static bool
receive(CutSession *session, int64_t deadline_ms, Error *error)
{
	for (;;)
	{
		struct pollfd readable = { .fd = PQsocket(session->conn), .events = POLLIN };
		int64_t left_ms = deadline_ms - clock_now_ms();
		PGresult *result;
		const char *message;

		if (PQisBusy(session->conn))
		{
			if (poll(&readable, 1, left_ms > 0 ? (int) left_ms : 0) == 0)
				return fail(session, "the primary did not respond in time", error);
			if (!PQconsumeInput(session->conn))
				return fail(session, PQerrorMessage(session->conn), error);
			continue;
		}
		if ((result = PQgetResult(session->conn)) == NULL)
			return true;
		PQclear(session->result);
		session->result = result;
		message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
		if (PQresultStatus(result) == PGRES_FATAL_ERROR)
			return fail(session, message != NULL ? message : PQerrorMessage(session->conn), error);
	}
}

static bool
send_to(PointCut *cut, Audience audience, const char *sql, Error *error)
{
	for (CutSession *session = cut->sessions; session < cut->sessions + cut->count; session++)
		if (is_addressed(session, audience) && !PQsendQuery(session->conn, sql))
			return fail(session, PQerrorMessage(session->conn), error);
	return true;
}

static bool
receive_from(PointCut *cut, Audience audience, int limit_ms, Error *error)
{
	int64_t deadline_ms = clock_now_ms() + limit_ms;

	for (CutSession *session = cut->sessions; session < cut->sessions + cut->count; session++)
		if (is_addressed(session, audience) && !receive(session, deadline_ms, error))
			return false;
	return true;
}

/* The sessions run the statements at the same time. */
static bool
run(PointCut *cut, Audience audience, const char *sql, int limit_ms, Error *error)
{
	return send_to(cut, audience, sql, error) && receive_from(cut, audience, limit_ms, error);
}

/* Takes over the connection, which may be NULL after an error.  "nodes" is NULL for a worker. */
static bool
add_session(PointCut *cut, PGconn *conn, int group, const char *nodes, Error *error)
{
	CutSession *sessions;
	json_t *number;

	if (conn == NULL)
		return error_wrap(error, "group %d", group);
	sessions = realloc(cut->sessions, (size_t) (cut->count + 1) * sizeof(*sessions));
	if (sessions == NULL)
	{
		PQfinish(conn);
		return error_set(error, "out of memory");
	}
	number = json_integer(group);
	cut->sessions = sessions;
	sessions[cut->count] = (CutSession){ .conn = conn,
										 .group = group,
										 .is_first = !has_item(cut->groups, number),
										 .nodes = strdup(nodes != NULL ? nodes : "") };
	if (sessions[cut->count].is_first)
		json_array_append(cut->groups, number);
	json_decref(number);
	return sessions[cut->count++].nodes != NULL || error_set(error, "out of memory");
}

static PGconn *
connect_worker(const Settings *settings, const char *database, const char *host, const char *port,
			   Error *error)
{
	char conninfo[CONNINFO_MAX];

	if (!conninfo_for_tool(settings, &settings->superuser, settings->conn_url, NULL, conninfo,
						   sizeof(conninfo), error))
		return NULL;
	return session_open(&(SessionTarget){ .conninfo = conninfo,
										  .host = host,
										  .port = (int) strtol(port, NULL, 10),
										  .database = database,
										  .password = settings->superuser.password },
						error);
}

static bool
open_database(PointCut *cut, const Settings *settings, PGconn *local, const char *database,
			  Error *error)
{
	PGconn *conn = session_open_database(local, database, error);
	PGresult *rows = conn != NULL ? local_server_query(conn, workers_sql, NULL, error) : NULL;
	bool ok = add_session(cut, conn, CITUS_COORDINATOR,
						  rows != NULL ? PQgetvalue(rows, 0, 0) : NULL, error) &&
			  rows != NULL;

	for (int i = 1; ok && i < PQntuples(rows); i++)
		ok = add_session(cut,
						 connect_worker(settings, database, PQgetvalue(rows, i, 2),
										PQgetvalue(rows, i, 3), error),
						 (int) strtol(PQgetvalue(rows, i, 1), NULL, 10), NULL, error);
	PQclear(rows);
	return ok;
}

/*
 * On the coordinator's primary: connect to the primaries of each database of the section "citus",
 * and set cut->groups.  The caller calls point_cut_close() in any case.
 */
bool
point_cut_open(PointCut *cut, const Settings *settings, Error *error)
{
	PGconn *local = local_server_connect(settings, error);
	bool ok = local != NULL;

	*cut = (PointCut){ .groups = json_array() };
	for (int i = 0; ok && i < settings->citus.n_databases; i++)
		ok = open_database(cut, settings, local, settings->citus.databases[i], error);
	PQfinish(local);
	return ok;
}

/* Invariant (1). */
static bool
check_primaries(PointCut *cut, Error *error)
{
	if (!run(cut, TO_GROUPS, "SELECT WHERE current_setting('archive_mode') = 'off'", FREE_STEP_MS,
			 error))
		return false;
	for (CutSession *session = cut->sessions; session < cut->sessions + cut->count; session++)
		if (session->is_first && PQntuples(session->result) > 0)
		{
			fail(session, "archive_mode is off", error);
			error_hint(error, "Run: patroni_ctl backup enable");
			return false;
		}
	/* this also loads the catalogs that the later statements need */
	if (!run(cut, TO_ALL, long_holder_sql, FREE_STEP_MS, error))
		return false;
	for (CutSession *session = cut->sessions; session < cut->sessions + cut->count; session++)
		if (PQntuples(session->result) > 0)
		{
			error_set(error,
					  "group %d: a long transaction of process %s has locked the metadata of Citus",
					  session->group, PQgetvalue(session->result, 0, 0));
			error_hint(error,
					   "Wait for it to end. A rebalance holds such a lock during each move.");
			return false;
		}
	return true;
}

/* Distributed commits wait from the second step on. */
static bool
take_locks(PointCut *cut, Error *error)
{
	if (!run(cut, TO_COORDINATOR,
			 BEGIN "LOCK pg_dist_node, pg_dist_partition IN EXCLUSIVE MODE; " NODES, LOCKED_STEP_MS,
			 error))
		return false;
	for (CutSession *session = cut->sessions; session < cut->sessions + cut->count; session++)
		if (session->group == CITUS_COORDINATOR &&
			strcmp(PQgetvalue(session->result, 0, 0), session->nodes) != 0)
			return error_set(error, "the primaries have just changed");
	return send_to(cut, TO_COORDINATOR, "LOCK pg_dist_transaction IN EXCLUSIVE MODE", error) &&
		   send_to(cut, TO_WORKERS, BEGIN "LOCK pg_dist_transaction IN EXCLUSIVE MODE", error) &&
		   receive_from(cut, TO_ALL, LOCKED_STEP_MS, error);
}

/* Write the point, and set cut->at.  After false, the caller closes the sessions at once. */
bool
point_cut_write(PointCut *cut, Error *error)
{
	char name[RESTORE_POINT_NAME_MAX];
	char sql[RESTORE_POINT_NAME_MAX + 64];

	if (!check_primaries(cut, error))
		return false;
	if (!take_locks(cut, error))
		return error_wrap(error, "could not lock the metadata of Citus");
	cut->at = clock_wall_ms() / 1000;
	snprintf(sql, sizeof(sql), "SELECT pg_create_restore_point('%s')",
			 restore_point_name(cut->at, name));
	/* invariant (3) */
	return run(cut, TO_GROUPS, sql, LOCKED_STEP_MS, error) &&
		   run(cut, TO_ALL, "COMMIT", FREE_STEP_MS, error);
}

static bool
wait_for_archiver(CutSession *session, int64_t deadline_ms, Error *error)
{
	char sql[200];

	snprintf(sql, sizeof(sql),
			 "SELECT FROM pg_ls_archive_statusdir() WHERE name LIKE '%%.ready' AND "
			 "name <= '%s.ready' COLLATE \"C\" LIMIT 1",
			 session->segment);
	for (; clock_now_ms() < deadline_ms; usleep(ARCHIVE_POLL_US))
	{
		if (!PQsendQuery(session->conn, sql))
			return fail(session, PQerrorMessage(session->conn), error);
		if (!receive(session, clock_now_ms() + FREE_STEP_MS, error))
			return false;
		if (PQntuples(session->result) == 0)
			return true;
	}
	error_set(error, "group %d has not archived WAL segment %s", session->group, session->segment);
	error_hint(error, "Run: patroni_ctl backup list");
	return false;
}

/* Complete the segment with the point in each group, and wait until it is archived. */
bool
point_cut_archive(PointCut *cut, Error *error)
{
	int64_t deadline_ms = clock_now_ms() + ARCHIVE_MS;
	bool ok =
		run(cut, TO_GROUPS, "SELECT pg_walfile_name(pg_switch_wal() - 1)", FREE_STEP_MS, error);

	for (CutSession *session = cut->sessions; ok && session < cut->sessions + cut->count; session++)
	{
		if (!session->is_first)
			continue;
		snprintf(session->segment, sizeof(session->segment), "%s",
				 PQgetvalue(session->result, 0, 0));
		ok = wait_for_archiver(session, deadline_ms, error);
	}
	return ok;
}

/* This releases any locks. */
void
point_cut_close(PointCut *cut)
{
	for (int i = 0; i < cut->count; i++)
	{
		PQfinish(cut->sessions[i].conn);
		PQclear(cut->sessions[i].result);
		free(cut->sessions[i].nodes);
	}
	free(cut->sessions);
	json_decref(cut->groups);
}
