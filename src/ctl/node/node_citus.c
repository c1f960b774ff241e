/*-------------------------------------------------------------------------
 *
 * node_citus.c
 *      patroni_ctl node: takes a worker group out of a Citus cluster.
 *
 * The group is disabled before its last member is stopped, and deleted afterwards.  In this order
 * no statement needs a server that is down, and the coordinator does not add the group again,
 * because it leaves an inactive row alone (ha/citus_plan.c).  citus_disable_node() itself refuses a
 * node with the only copy of a shard, under the lock that the creation of shards needs
 * (metadata/node_metadata.c in the Citus source).  Each step can be repeated.
 *-------------------------------------------------------------------------
 */
#include "ctl/node/node_citus.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/citus_groups.h"
#include "ctl/cmd_cluster.h"
#include "ctl/local_server.h"
#include "ctl/member_login.h"

/* The strongest lock is taken first; see supervisor/citus/nodes.c. */
#define BEGIN_SQL \
	"BEGIN; SET LOCAL citus.metadata_sync_mode = transactional; " \
	"LOCK pg_dist_node IN EXCLUSIVE MODE; "

static const char databases_sql[] = "SELECT datname FROM pg_database WHERE datallowconn AND NOT "
									"datistemplate AND datconnlimit <> -2 ORDER BY 1";

/* Every node has the reference tables, whose "repmodel" is 't'. */
static const char shards_sql[] =
	"SELECT count(*), (SELECT format('%L, %s', nodename, nodeport) FROM pg_dist_node WHERE groupid "
	"= $1::int AND noderole = 'primary') FROM pg_dist_placement JOIN pg_dist_shard USING (shardid) "
	"JOIN pg_dist_partition USING (logicalrelid) WHERE groupid = $1::int AND repmodel <> 't' "
	"HAVING count(*) > 0";

/* Only the group that began a distributed transaction knows its outcome. */
static const char prepared_sql[] =
	"SELECT FROM run_command_on_all_nodes(format('SELECT count(*) FROM pg_prepared_xacts WHERE gid "
	"~ %L', '^citus_' || $1::int || '_')) WHERE success AND result <> '0'";

typedef bool (*Step)(PGconn *conn, int group, Error *error);

/* Count the rows of a query.  "group" is its parameter, unless negative.  -1: see "error". */
static int
count_rows(PGconn *conn, const char *sql, int group, PGresult **kept, Error *error)
{
	char number[16];
	PGresult *rows;
	int count;

	snprintf(number, sizeof(number), "%d", group);
	rows = local_server_query(conn, sql, group >= 0 ? number : NULL, error);
	count = rows != NULL ? PQntuples(rows) : -1;
	if (kept != NULL)
		*kept = rows;
	else
		PQclear(rows);
	return count;
}

static bool
has_nothing_left(PGconn *conn, int group, Error *error)
{
	PGresult *shards;
	int count = count_rows(conn, shards_sql, group, &shards, error);

	if (count > 0)
	{
		error_set(error, "Citus group %d still has %s shards in database \"%s\"", group,
				  PQgetvalue(shards, 0, 0), PQdb(conn));
		error_hint(error, "In that database on the coordinator, run: SELECT citus_drain_node(%s)",
				   PQgetvalue(shards, 0, 1));
	}
	PQclear(shards);
	if (count != 0)
		return false;
	count = count_rows(conn, prepared_sql, group, NULL, error);
	if (count > 0)
	{
		error_set(error, "distributed transactions of Citus group %d are not finished", group);
		error_hint(error, "Disconnect the clients of that group, start it if it is down, and run "
						  "this command again.");
	}
	return count == 0;
}

static bool
run_transaction(PGconn *conn, const char *sql, Error *error)
{
	PGresult *result = PQexec(conn, sql);
	bool ok = PQresultStatus(result) == PGRES_COMMAND_OK || session_error(conn, error);

	PQclear(result);
	if (ok)
		return true;
	error_wrap(error, "could not change the Citus metadata in database \"%s\"", PQdb(conn));
	error_hint(error, "When all other groups are up, run this command again.");
	return false;
}

static bool
disable_node(PGconn *conn, int group, Error *error)
{
	char sql[512];

	snprintf(sql, sizeof(sql),
			 BEGIN_SQL "SELECT citus_disable_node(nodename, nodeport, true) FROM pg_dist_node "
					   "WHERE groupid = %d AND noderole = 'primary' AND isactive; COMMIT",
			 group);
	return run_transaction(conn, sql, error);
}

/* A record in pg_dist_cleanup whose group has no node makes every later cleanup fail. */
static bool
delete_nodes(PGconn *conn, int group, Error *error)
{
	char sql[768];

	snprintf(sql, sizeof(sql),
			 BEGIN_SQL "SELECT citus_remove_node(nodename, nodeport) FROM pg_dist_node WHERE "
					   "groupid = %d ORDER BY noderole = 'primary'; "
					   "DELETE FROM pg_dist_cleanup WHERE node_group_id = %d; COMMIT",
			 group, group);
	return run_transaction(conn, sql, error);
}

/* NULL: see "error". */
static CtlCluster *
read_group(const Ctl *ctl, int group, Error *error)
{
	Ctl one = *ctl;
	CtlCluster *cluster;
	bool is_unreadable;

	one.has_group = true;
	one.group = group;
	cluster = cluster_read(&one, ctl->scope, &is_unreadable);
	if (cluster == NULL)
		error_set(error, "could not read Citus group %d from the DCS", group);
	return cluster;
}

static void
ignore_notice(void *context, const char *message)
{
	(void) context;
	(void) message;
}

/* NULL: see "error". */
static PGconn *
connect_to_coordinator(const Ctl *ctl, Error *error)
{
	CtlCluster *cluster = read_group(ctl, CITUS_COORDINATOR, error);
	const CtlMember *leader = cluster != NULL ? cluster->groups[0].leader_member : NULL;
	PGconn *conn = NULL;

	if (leader != NULL && leader->has_host)
	{
		SessionTarget target = member_login(ctl, "superuser", leader->host, leader->port);

		target.settings = "-c statement_timeout=120s -c lock_timeout=10s";
		conn = session_open(&target, error);
		if (conn == NULL)
			error_wrap(error, "could not connect to the coordinator");
	}
	else if (cluster != NULL)
		error_set(error, "the coordinator has no leader");
	cluster_unload(cluster);
	return conn;
}

/* Also in the databases that the section "citus" does not list. */
static bool
in_each_database(const Ctl *ctl, int group, Step step, Error *error)
{
	PGresult *names = NULL;
	PGconn *conn;
	bool ok;

	error_clear(error);
	conn = connect_to_coordinator(ctl, error);
	ok = conn != NULL && count_rows(conn, databases_sql, -1, &names, error) >= 0;
	for (int i = 0; ok && i < PQntuples(names); i++)
	{
		PGconn *other = session_open_database(conn, PQgetvalue(names, i, 0), error);
		int n_extensions = -1;

		PQsetNoticeProcessor(other, ignore_notice, NULL);
		if (other != NULL)
			n_extensions = count_rows(other, "SELECT FROM pg_extension WHERE extname = 'citus'", -1,
									  NULL, error);
		ok = n_extensions == 0 || (n_extensions > 0 && step(other, group, error));
		PQfinish(other);
	}
	PQclear(names);
	PQfinish(conn);
	return ok;
}

/* Does the cluster need nothing that only this worker group has?  False: see "error". */
bool
node_citus_is_drained(const Ctl *ctl, int group, Error *error)
{
	return in_each_database(ctl, group, has_nothing_left, error);
}

/* Make the other groups stop using it; citus_activate_node() undoes that.  False: see "error". */
bool
node_citus_disable(const Ctl *ctl, int group, Error *error)
{
	return in_each_database(ctl, group, disable_node, error);
}

/* Delete the metadata and the DCS keys of a group whose members have left.  False: see "error". */
bool
node_citus_forget(const Ctl *ctl, int group, Error *error)
{
	CtlCluster *cluster;
	bool ok;

	if (!in_each_database(ctl, group, delete_nodes, error) ||
		(cluster = read_group(ctl, group, error)) == NULL)
		return false;
	ok = cluster_remove_keys(cluster, false) ||
		 error_set(error, "Citus group %d is still in the DCS; run this command again", group);
	cluster_unload(cluster);
	return ok;
}
