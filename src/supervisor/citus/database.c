/*-------------------------------------------------------------------------
 *
 * database.c
 *      The process that maintains one Citus database on a primary.
 *
 * It compares the supervisor's last order with the database's catalogs, so it
 * can be killed and started again at any point.  Its parts (nodes.c, deposed.c,
 * routes.c, identity.c, recovery.c) have sessions of their own, and none blocks
 * another.
 *
 * Invariants:
 *  (1) A statement is sent only while the lease is valid.  When the lease
 *      expires, all sessions are closed.
 *  (2) The process exits when the supervisor closes the channel or dies.
 *-------------------------------------------------------------------------
 */
#include "supervisor/citus/process.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"

/* Another server changes a worker's pg_dist_node, and sends no notification. */
#define READ_IDLE_MS  1000
#define READ_BUSY_MS  200 /* while a change is expected */
#define LEASE_LOOK_MS 50

/* DROP DATABASE waits 5 s for other sessions; an unlisted database must remain droppable. */
#define READS_PER_CONNECTION 3

#define N_FIXED_SESSIONS 7

static CitusSession *
session_at(CitusDatabase *database, int index)
{
	CitusSession *fixed[N_FIXED_SESSIONS] = { &database->reader,   &database->membership,
											  &database->poolinfo, &database->authinfo,
											  &database->recovery, &database->disconnect,
											  &database->identity };

	return index < N_FIXED_SESSIONS ? fixed[index]
									: &database->lanes[index - N_FIXED_SESSIONS].session;
}

/* What the planner needs; borrowed.  The rows of an unlisted database are the user's. */
CitusState
citus_database_state(const CitusDatabase *database)
{
	return (CitusState){ database->order.groups,
						 database->process.is_listed ? database->order.n_groups : 0,
						 database->nodes, database->n_nodes };
}

/* Write a line to the supervisor's log. */
void
citus_database_log(CitusDatabase *database, const char *format, ...)
{
	char text[ERROR_TEXT_MAX];
	Error message;
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	error_clear(&message);
	error_set(&message, "Citus database \"%s\": %s", database->process.database, text);
	citus_send_log(database->process.channel, LOG_LEVEL_LOG, &message);
}

/* A repeated failure is logged once.  A single one is usual when a server stops. */
static void
report_failure(CitusDatabase *database, CitusSession *session, const char *doing)
{
	bool is_repeated = session->n_failures > 1;
	Error message;

	if (strcmp(session->said, session->error.message) == 0)
		return;
	if (is_repeated)
		memcpy(session->said, session->error.message, sizeof(session->said));
	error_clear(&message);
	error_set(&message, "Citus database \"%s\": could not %s", database->process.database, doing);
	error_detail(&message, "%s", session->error.message);
	citus_send_log(database->process.channel, is_repeated ? LOG_LEVEL_WARNING : LOG_LEVEL_LOG,
				   &message);
}

/*
 * Make a session ready for a statement.  False if it is busy, has failed just
 * before, cannot connect, or the lease has expired.  "doing" is for the log.
 */
bool
citus_database_open(CitusDatabase *database, CitusSession *session, const char *doing)
{
	if (session->is_busy || clock_now_ms() < session->retry_ms)
		return false;
	if (citus_session_open(session, database->process.settings, database->process.database))
		return lease_page_is_open(database->process.page);
	report_failure(database, session, doing);
	return false;
}

/* citus_session_poll(), and a failure is logged. */
CitusOutcome
citus_database_poll(CitusDatabase *database, CitusSession *session, const char *doing)
{
	CitusOutcome outcome = citus_session_poll(session);

	if (outcome == CITUS_FAILED)
		report_failure(database, session, doing);
	return outcome;
}

/* The catalogs may have changed: nothing is planned until a new query has read them. */
void
citus_database_reread(CitusDatabase *database)
{
	database->has_nodes = false;
	database->read_ms = 0;
}

static bool
take_nodes(CitusDatabase *database, const PGresult *rows)
{
	CitusState before = citus_database_state(database);
	CitusNode *nodes = calloc((size_t) PQntuples(rows) + 1, sizeof(CitusNode));

	if (nodes == NULL)
		return false;
	for (int i = 0; i < PQntuples(rows); i++)
	{
		const char *columns[CITUS_NODE_COLUMNS];
		const CitusNode *old;

		for (int k = 0; k < CITUS_NODE_COLUMNS; k++)
			columns[k] = PQgetvalue(rows, i, k);
		citus_node_read(&nodes[i], columns);
		old = citus_primary_node(&before, nodes[i].group);
		if (!nodes[i].is_primary || old == NULL ||
			citus_same_address(&old->address, &nodes[i].address))
			continue;
		citus_recovery_restart(database);
		if (database->process.is_listed)
			citus_deposed_add(database, &old->address);
	}
	free(database->nodes);
	database->nodes = nodes;
	database->n_nodes = PQntuples(rows);
	return true;
}

static bool
expects_change(const CitusDatabase *database)
{
	CitusState state = citus_database_state(database);

	for (int i = 0; i < state.n_nodes && database->order.is_coordinator; i++)
	{
		if (!state.nodes[i].is_synced && state.nodes[i].is_active)
			return true;
	}
	return !citus_primaries_match(&state);
}

static void
receive_nodes(CitusDatabase *database)
{
	CitusOutcome outcome = citus_database_poll(database, &database->reader, "read pg_dist_node");

	if (outcome == CITUS_FAILED)
		citus_database_reread(database);
	else if (outcome == CITUS_DONE && database->read_ms != 0)
	{
		database->has_nodes = take_nodes(database, database->reader.rows);
		if (expects_change(database))
			database->read_ms = clock_now_ms() + READ_BUSY_MS;
		if (!database->process.is_listed && ++database->n_reads % READS_PER_CONNECTION == 0)
			citus_session_close(&database->reader);
	}
}

static void
request_nodes(CitusDatabase *database)
{
	if (clock_now_ms() < database->read_ms ||
		!citus_database_open(database, &database->reader, "read pg_dist_node"))
		return;
	database->read_ms = clock_now_ms() + READ_IDLE_MS;
	citus_session_send(&database->reader, CITUS_STATEMENT_MS, CITUS_NODES_SQL);
}

static bool
take_order(CitusDatabase *database, const json_t *message)
{
	CitusState before = { .groups = database->order.groups, .n_groups = database->order.n_groups };
	CitusOrder order;

	if (!citus_order_from_json(&order, message))
		return false;
	for (int i = 0; i < order.n_groups; i++)
	{
		const CitusWanted *group = &order.groups[i];
		const CitusWanted *old = citus_wanted_find(&before, group->group);

		if (old != NULL && citus_same_address(&old->primary, &group->primary))
			continue;
		citus_recovery_restart(database);
		database->has_new_primary = true;
	}
	if (!order.is_current)
		database->may_forget = false;
	citus_order_free(&database->order);
	database->order = order;
	return true;
}

/* False: the process has to exit. */
static bool
receive_orders(CitusDatabase *database)
{
	Channel *channel = database->process.channel;
	bool is_closed = !channel_flush(channel);
	json_t *message;

	while (!is_closed && (message = channel_receive(channel, &is_closed)) != NULL)
	{
		is_closed = !take_order(database, message);
		json_decref(message);
	}
	return !is_closed;
}

static void
stop_sessions(CitusDatabase *database)
{
	citus_nodes_stop(database);
	for (int i = 0; i < N_FIXED_SESSIONS; i++)
		citus_session_close(session_at(database, i));
	citus_database_reread(database);
	citus_recovery_restart(database);
}

/* Sleep until a socket is readable or the rows are to be read.  False: out of memory. */
static bool
wait_for_event(CitusDatabase *database)
{
	Channel *channel = database->process.channel;
	int n_sessions = N_FIXED_SESSIONS + database->n_lanes;
	struct pollfd *sockets = calloc((size_t) n_sessions + 1, sizeof(struct pollfd));
	int64_t wait_ms = database->read_ms - clock_now_ms();

	if (sockets == NULL)
		return false;
	for (int i = 0; i < n_sessions; i++)
	{
		const CitusSession *session = session_at(database, i);

		sockets[i] = (struct pollfd){ .fd = PQsocket(session->conn), .events = POLLIN };
		if (session->conn != NULL && session != &database->reader && wait_ms > LEASE_LOOK_MS)
			wait_ms = LEASE_LOOK_MS;
	}
	sockets[n_sessions].fd = channel_fd(channel);
	sockets[n_sessions].events = channel_wants_write(channel) ? POLLIN | POLLOUT : POLLIN;
	(void) poll(sockets, (nfds_t) n_sessions + 1, wait_ms > 0 ? (int) wait_ms : LEASE_LOOK_MS);
	free(sockets);
	return true;
}

/* The main function of the process.  The caller exits when it returns. */
void
citus_database_main(const CitusProcess *process)
{
	static CitusDatabase database;

	database.process = *process;
	citus_recovery_restart(&database);
	while (receive_orders(&database))
	{
		if (lease_page_is_open(process->page))
		{
			receive_nodes(&database);
			if (process->is_listed)
			{
				citus_deposed_turn(&database);
				citus_routes_turn(&database);
				citus_identity_turn(&database);
				citus_nodes_turn(&database);
			}
			citus_recovery_turn(&database);
			request_nodes(&database);
		}
		else
			stop_sessions(&database);
		if (!wait_for_event(&database))
			break;
	}
	stop_sessions(&database);
}
