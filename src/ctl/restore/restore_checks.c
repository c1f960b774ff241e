/*-------------------------------------------------------------------------
 *
 * restore_checks.c
 *      Can this member run the backup's version, and do the recovered databases work?
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/fields.h"
#include "cluster/text.h"
#include "ctl/local_server.h"
#include "postgres/data_owner.h"
#include "postgres/program.h"
#include "postgres/session.h"

/* The version in bin_dir.  0 = unknown; the operator's PATH need not be the supervisor's. */
int
restore_installed_major(const Settings *settings)
{
	Error error;
	char path[PATH_MAX];
	char text[128] = "";
	int major = 0;
	int ends[2];
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) != 0)
		return 0;
	pid = data_owner_spawn(settings,
						   PROGRAM_WORDS(program_path(settings, "postgres", path), "--version"),
						   ends[1], 0, &error);
	close(ends[1]);
	if (pid > 0 && program_wait(pid) == 0 && read(ends[0], text, sizeof(text) - 1) > 0)
		(void) sscanf(text, "%*[^)]) %d", &major);
	close(ends[0]);
	return major;
}

/* False, with the procedure in "error", if bin_dir is known to have another major version. */
bool
restore_check_version(const Settings *settings, const json_t *plan, Error *error)
{
	int wanted = (int) number_of(plan, "major");
	int installed = restore_installed_major(settings);

	if (installed == wanted || installed == 0)
		return true;
	error_set(error, "backup %s is of PostgreSQL %d, but this member runs %d",
			  text_of(plan, "label"), wanted, installed);
	error_hint(
		error,
		"Choose another backup with --backup. Or stop all supervisors, set bin_dir to PostgreSQL "
		"%d and data_dir to a new directory on each node, start them, and repeat this command: "
		"see \"Restoring another major version\" in the manual.",
		wanted);
	return false;
}

/*
 * The databases that should accept connections but do not, as {OID: reason}.  The caller frees it.
 * NULL: see "error".
 */
static json_t *
unusable_databases(PGconn *conn, Error *error)
{
	PGresult *result = local_server_query(
		conn, "SELECT oid, datname FROM pg_database WHERE datallowconn OR datconnlimit = -2", NULL,
		error);
	json_t *unusable = result != NULL ? json_pack("{}") : NULL;

	for (int i = 0; i < PQntuples(result); i++)
	{
		Error why;
		PGconn *session = session_open_database(conn, PQgetvalue(result, i, 1), &why);

		if (session == NULL)
		{
			const char *fatal = strstr(why.message, "FATAL:  ");
			char text[ERROR_TEXT_MAX + 128];

			snprintf(text, sizeof(text), "database \"%.63s\" does not accept connections: %s",
					 PQgetvalue(result, i, 1),
					 fatal != NULL ? fatal + strlen("FATAL:  ") : why.message);
			json_object_set_new(unusable, PQgetvalue(result, i, 0), cluster_json_text(text));
		}
		PQfinish(session);
	}
	PQclear(result);
	return unusable;
}

/*
 * Connect to each database of the recovered server.  A failure is an error, unless the operator
 * accepts it or an interrupted DROP DATABASE has left that database invalid in the old data too,
 * or at the end of the WAL.  It is then added to recovery->warnings.
 */
bool
restore_check_databases(Recovery *recovery, PGconn *conn, Error *error)
{
	json_t *unusable = unusable_databases(conn, error);
	bool ok = unusable != NULL;
	const char *oid;
	json_t *reason;

	json_object_foreach(unusable, oid, reason)
	{
		const json_t *plan = recovery->plan;

		if (json_is_true(json_object_get(plan, "accepts_gap")) ||
			json_object_get(json_object_get(plan, "invalid"), oid) != NULL ||
			(number_of(plan, "stop_lsn") == 0 &&
			 strstr(json_string_value(reason), "connect to invalid database") != NULL))
			json_array_append(recovery->warnings, reason);
		else
		{
			ok = error_set(error, "after the recovery, %s", json_string_value(reason));
			error_hint(error, "Choose an earlier target. To restore without that database, add "
							  "--accept-data-loss.");
		}
	}
	json_decref(unusable);
	return ok;
}
