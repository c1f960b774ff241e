/*-------------------------------------------------------------------------
 *
 * deposed.c
 *      Disconnects the local sessions from a server that is no longer the
 *      primary of its group.
 *
 * A session that waits for a frozen server keeps its locks, and blocks
 * citus_update_node().  Setting patroni.disconnect_from makes all sessions
 * shut down their sockets to an address.  That is done when the DCS shows a
 * new primary, and again when pg_dist_node does.
 *-------------------------------------------------------------------------
 */
#include "supervisor/citus/process.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DOING "disconnect from a former primary"

/* Disconnect from this address soon.  Without memory it is left to citus_update_node(). */
void
citus_deposed_add(CitusDatabase *database, const CitusAddress *address)
{
	CitusAddress *deposed =
		reallocarray(database->deposed, (size_t) database->n_deposed + 1, sizeof(CitusAddress));

	if (deposed == NULL)
		return;
	deposed[database->n_deposed++] = *address;
	database->deposed = deposed;
}

static void
find_deposed(CitusDatabase *database, const CitusState *state)
{
	for (int i = 0; i < state->n_groups; i++)
	{
		const CitusWanted *wanted = &state->groups[i];
		const CitusNode *row = citus_primary_node(state, wanted->group);

		if (row != NULL && wanted->primary.port != 0 &&
			!citus_same_address(&row->address, &wanted->primary))
			citus_deposed_add(database, &row->address);
	}
}

static bool
is_primary(const CitusState *state, const CitusAddress *address)
{
	for (int i = 0; i < state->n_groups; i++)
	{
		if (citus_same_address(&state->groups[i].primary, address))
			return true;
	}
	return false;
}

static void
disconnect_from(CitusSession *session, const CitusAddress *address)
{
	char *host = PQescapeLiteral(session->conn, address->host, strlen(address->host));

	if (host != NULL)
		citus_session_send(session, CITUS_STATEMENT_MS,
						   "SELECT set_config('patroni.disconnect_from', %s || ':%d', true)", host,
						   address->port);
	PQfreemem(host);
}

/* Start the next statement if one is needed.  Each is tried once. */
void
citus_deposed_turn(CitusDatabase *database)
{
	CitusSession *session = &database->disconnect;
	CitusState state = citus_database_state(database);

	(void) citus_database_poll(database, session, DOING);
	if (database->has_new_primary && database->has_nodes)
	{
		database->has_new_primary = false;
		find_deposed(database, &state);
	}
	while (database->n_deposed > 0 && citus_database_open(database, session, DOING))
	{
		const CitusAddress *address = &database->deposed[--database->n_deposed];

		if (!is_primary(&state, address))
			disconnect_from(session, address);
	}
	if (!session->is_busy)
		citus_session_close(session);
}
