/*-------------------------------------------------------------------------
 *
 * routes.c
 *      Writes pg_dist_poolinfo and pg_dist_authinfo, which tell a server how
 *      to connect to the others.
 *
 * Citus does not copy these tables to the workers, so each primary writes its own.
 *-------------------------------------------------------------------------
 */
#include "supervisor/citus/process.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "postgres/postgres_files.h"

#define POOLINFO_DOING "update pg_dist_poolinfo"
#define AUTHINFO_DOING "update pg_dist_authinfo"

/* The row for all nodes has nodeid 0, as in Patroni.  An equal row is not written again. */
static const char authinfo_sql[] =
	"INSERT INTO pg_dist_authinfo SELECT 0, current_user, $1::text WHERE NOT EXISTS (SELECT FROM "
	"pg_dist_authinfo WHERE nodeid = 0 AND rolename = current_user AND authinfo = $1::text) "
	"ON CONFLICT (rolename, nodeid) DO UPDATE SET authinfo = excluded.authinfo RETURNING nodeid";

/* The supervisor starts a new process when the credentials change. */
static void
authinfo_turn(CitusDatabase *database)
{
	const Credentials *user = &database->process.settings->superuser;
	CitusSession *session = &database->authinfo;
	char authinfo[4 * SETTINGS_OPTIONS_MAX] = "";

	if (citus_database_poll(database, session, AUTHINFO_DOING) == CITUS_DONE)
	{
		if (PQntuples(session->rows) > 0)
			citus_database_log(database, "wrote the credentials of \"%s\" to pg_dist_authinfo",
							   user->username);
		database->has_authinfo = true;
		citus_session_close(session);
	}
	if (database->has_authinfo || !database->has_nodes)
		return;
	if (!conninfo_append(authinfo, sizeof(authinfo), "password", user->password) ||
		!conninfo_append(authinfo, sizeof(authinfo), "sslcert",
						 text_of(user->options, "sslcert")) ||
		!conninfo_append(authinfo, sizeof(authinfo), "sslkey", text_of(user->options, "sslkey")))
	{
		citus_database_log(database, "could not " AUTHINFO_DOING ": the credentials are too long");
		database->has_authinfo = true;
	}
	else if (authinfo[0] == '\0')
		database->has_authinfo = true;
	else if (citus_database_open(database, session, AUTHINFO_DOING))
		citus_session_send_secret(session, CITUS_STATEMENT_MS, authinfo_sql, authinfo);
	explicit_bzero(authinfo, sizeof(authinfo));
}

static void
write_poolinfo(CitusDatabase *database, const CitusNode *node, const char *poolinfo)
{
	CitusSession *session = &database->poolinfo;
	char *literal;

	if (!citus_database_open(database, session, POOLINFO_DOING))
		return;
	if (poolinfo[0] == '\0')
	{
		citus_database_log(database,
						   "deleting the pg_dist_poolinfo of group %d: its primary has no tag %s",
						   node->group, CITUS_POOLER_TAG);
		citus_session_send(session, CITUS_STATEMENT_MS,
						   "DELETE FROM pg_dist_poolinfo WHERE nodeid = %d", node->id);
		return;
	}
	literal = PQescapeLiteral(session->conn, poolinfo, strlen(poolinfo));
	if (literal == NULL)
		return;
	citus_database_log(
		database, "setting the pg_dist_poolinfo of group %d to \"%s\": its primary has the tag %s",
		node->group, poolinfo, CITUS_POOLER_TAG);
	citus_session_send(
		session, CITUS_STATEMENT_MS,
		"INSERT INTO pg_dist_poolinfo VALUES (%d, %s) ON CONFLICT (nodeid) DO UPDATE "
		"SET poolinfo = excluded.poolinfo",
		node->id, literal);
	PQfreemem(literal);
}

static void
poolinfo_turn(CitusDatabase *database)
{
	CitusSession *session = &database->poolinfo;
	CitusState state = citus_database_state(database);
	int own_group = database->process.settings->citus.group;
	const CitusWanted *own = citus_wanted_find(&state, own_group);

	if (citus_database_poll(database, session, POOLINFO_DOING) != CITUS_PENDING)
		citus_database_reread(database);
	if (!database->has_nodes || session->is_busy)
		return;
	for (int i = 0; i < state.n_nodes; i++)
	{
		char poolinfo[CITUS_POOLINFO_MAX];

		if (citus_plan_poolinfo(&state, &state.nodes[i], own_group, poolinfo))
		{
			write_poolinfo(database, &state.nodes[i], poolinfo);
			return;
		}
	}
	citus_session_close(session);
	if (!database->is_routed && own != NULL && own->primary.port != 0)
		database->is_routed =
			channel_send(database->process.channel, json_pack("{s:s}", "type", "routed"));
}

/* Start the next statement for each table if one is needed.  Does not wait for it. */
void
citus_routes_turn(CitusDatabase *database)
{
	poolinfo_turn(database);
	authinfo_turn(database);
}
