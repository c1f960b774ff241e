/*-------------------------------------------------------------------------
 *
 * copy_primary.c
 *      The connection of "patroni_ctl copy" to the cluster's primary.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/copy.h"

#include "ctl/local_server.h"
#include "postgres/postgres_dir.h"
#include "postgres/session.h"

/*
 * A superuser's session in the database "postgres", which the caller closes.  Call this before
 * data_owner_enter().  NULL: see "error".
 */
PGconn *
copy_connect_primary(const Settings *settings, const CtlGroup *group, Error *error)
{
	char conninfo[CONNINFO_MAX];

	if (group_is_standby_cluster(group))
	{
		error_set(error, "this is a standby cluster or site");
		error_hint(error, "Run the command on a node of the cluster that accepts writes.");
		return NULL;
	}
	if (group->leader_member == NULL)
	{
		error_set(error, "the cluster has no leader");
		error_hint(error, "See \"patroni_ctl list\".");
		return NULL;
	}
	if (cluster_is_leader(&group->view, settings->name))
		return local_server_connect(settings, error);
	if (!conninfo_for_tool(settings, &settings->superuser, group->leader_member->known.conn_url,
						   NULL, conninfo, sizeof(conninfo), error))
		return NULL;
	return session_open(&(SessionTarget){ .conninfo = conninfo,
										  .password = settings->superuser.password,
										  .settings = "-c synchronous_commit=local" },
						error);
}

/*
 * Have the primary archive its last commits.  If "primary" is NULL, "error" says why.  Returns its
 * position, or 0 after a warning.
 */
Lsn
copy_archive_recent_wal(PGconn *primary, Error *error)
{
	Lsn lsn = restore_switch_wal(primary, true, error);

	if (lsn == 0)
		ctl_warn("the primary's last WAL may not be archived yet: %s", error->message);
	return lsn;
}
