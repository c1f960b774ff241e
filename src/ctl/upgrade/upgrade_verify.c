/*-------------------------------------------------------------------------
 *
 * upgrade_verify.c
 *      Tests configurations and data directories with temporary servers.
 *
 * These servers have only a private socket.  Here they run in binary upgrade mode (-b), as those
 * of pg_upgrade do, so neither autovacuum nor a background worker starts.  Nothing here changes the
 * rows of a table, whose files may be shared with the old version.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/records/upgrade_plan.h"
#include "postgres/describe.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"
#include "postgres/session.h"

#define BINARY_OPTIONS "-b -c fsync=off"

/*
 * Statements that read the first, the middle and the last page of the largest tables.  $1 lists
 * those to leave out.  Other access methods than heap may not support a scan by ctid.
 */
#define SAMPLE_SQL \
	"SELECT json_agg(format('SELECT FROM ONLY %s WHERE ctid IN (''(0,1)'', ''(%s,1)'', " \
	"''(%s,1)'')', oid::regclass, last / 2, last)) FROM (SELECT oid, greatest(relpages - 1, 0) " \
	"AS last FROM pg_class WHERE relkind = 'r' AND relpersistence = 'p' AND oid >= 16384 AND " \
	"relam = (SELECT oid FROM pg_am WHERE amname = 'heap') AND oid <> ALL ($1::oid[]) ORDER BY " \
	"relpages DESC, oid LIMIT 20) AS sample"

/* The SQLSTATEs for a table that is locked or dropped meanwhile, and for recovery conflicts. */
#define CONCURRENCY_ERRORS "55P03 42P01 3F000 40001 40P01"

static bool
start_server(Upgrade *up, const UpgradeSide *side, const char *options)
{
	return upgrade_start_server(up, side, upgrade_text(up, "-p " UPGRADE_PORT " %s", options)) ||
		   error_wrap(up->error, "PostgreSQL %d does not start with this configuration",
					  side->major);
}

static bool
stop_server(Upgrade *up, const UpgradeSide *side)
{
	return agent_stop_server(side->data_dir, SIGINT, UPGRADE_STOP_MS, up->error);
}

/*
 * Start a temporary server with these further options, and connect to it with these settings, which
 * may be NULL.  The caller closes the connection.  upgrade_remove_side() stops a server that is left.
 */
PGconn *
upgrade_open_server(Upgrade *up, const UpgradeSide *side, const char *options, const char *settings)
{
	const SessionTarget target = { .host = up->work_dir,
								   .database = "postgres",
								   .user = upgrade_plan_user(up->plan),
								   .settings = settings,
								   .parameters = SESSION_PARAMETERS("port", UPGRADE_PORT) };

	/* a login trigger could write to a table */
	if (!start_server(up, side,
					  upgrade_text(up, "%s %s %s", upgrade_server_options(up, side), options,
								   side->major >= 17 ? "-c event_triggers=off" : "")))
		return NULL;
	return session_open(&target, up->error);
}

/* The same in binary upgrade mode, for a directory that need not survive a crash. */
PGconn *
upgrade_open_binary(Upgrade *up, const UpgradeSide *side, const char *options)
{
	return upgrade_open_server(up, side, upgrade_text(up, BINARY_OPTIONS " %s", options), NULL);
}

/* The old version in a directory for rehearsals; see upgrade_text() and upgrade_remove_scratch(). */
UpgradeSide
upgrade_scratch_side(Upgrade *up)
{
	return (UpgradeSide){ up->old.major, upgrade_text(up, "%s" UPGRADE_SCRATCH, up->work_dir),
						  up->old.bin_dir, "", "" };
}

/* Start and stop an empty server with the member's own pg_hba.conf, TLS files and libraries. */
static bool
try_configuration(Upgrade *up, const UpgradeSide *side)
{
	char conf[PATH_MAX];

	if (!conf_path(&up->agent->settings, conf, sizeof(conf)))
		return error_set(up->error, "config_dir is too long");
	if (!upgrade_copy_own_files(up, side))
		return false;
	(void) unlink(upgrade_text(up, "%s/standby.signal", side->data_dir));
	(void) unlink(upgrade_text(up, "%s/recovery.signal", side->data_dir));
	return start_server(up, side,
						upgrade_text(up, BINARY_OPTIONS " -c config_file=%s %s",
									 side == &up->new ? upgrade_moved_text(up, conf) : conf,
									 upgrade_isolation_options(up, side))) &&
		   stop_server(up, side);
}

/* Does the new version start with the files that it will get?  Call this after upgrade_initdb(). */
bool
upgrade_rehearse_new(Upgrade *up)
{
	return try_configuration(up, &up->new);
}

static bool
write_standby_files(Upgrade *up, Settings *settings, ConfigProblems *problems)
{
	json_t *document = settings_for_role(settings, ROLE_REPLICA);

	if (document == NULL)
		return error_set(up->error, "out of memory");
	json_decref(settings->document);
	settings->document = document;
	describe_now(settings);
	return conf_write_all(settings, up->old.major * 10000, NULL, NULL, true, problems, up->error);
}

/* Write the files as the supervisor will.  Those of a held member date from the upgrade. */
static bool
write_present_configuration(Upgrade *up)
{
	ConfigProblems problems;
	LocalConfig *local = NULL;
	const char *config = store_view(up->agent->store)->config_json;
	char *dynamic;
	Settings settings;
	bool ok;

	settings_init(&settings);
	config_problems_init(&problems);
	dynamic = config != NULL ? dynamic_usable(config, NULL, &problems) : NULL;
	config_problems_free(&problems);
	ok = ((local_config_read(&local, up->agent->ctl->path, environ, &problems) &&
		   settings_merge(&settings, local, dynamic, &problems)) ||
		  error_set(up->error, "its configuration is invalid; see \"patroni_ctl check\"")) &&
		 (strcmp(settings.data_dir, up->agent->settings.data_dir) == 0 ||
		  error_set(up->error, "set data_dir to \"%s\" again", up->agent->settings.data_dir)) &&
		 write_standby_files(up, &settings, &problems);
	free(dynamic);
	local_config_free(local);
	config_problems_free(&problems);
	settings_free(&settings);
	return ok;
}

/*
 * Does the old version start with the present configuration?  The kept data is not used for this,
 * because an interruption would leave it without a clean shutdown.
 */
bool
upgrade_rehearse_old(Upgrade *up)
{
	const UpgradeSide scratch = upgrade_scratch_side(up);
	bool ok = upgrade_remove_scratch(up) && write_present_configuration(up) &&
			  upgrade_initdb(up, &scratch) && try_configuration(up, &scratch);

	return upgrade_remove_scratch(up) && ok;
}

/* As an array of OIDs, the tables for which Citus would query other nodes.  Shows their shards. */
static const char *
distributed_tables(Upgrade *up, PGconn *conn)
{
	const char *catalog =
		upgrade_query(up, conn, "SELECT to_regclass('pg_catalog.pg_dist_partition')", NULL);

	if (catalog == NULL || catalog[0] == '\0')
		return catalog != NULL ? "{}" : NULL;
	if (upgrade_query(up, conn, "SET citus.override_table_visibility = off", NULL) == NULL)
		return NULL;
	return upgrade_query(up, conn, "SELECT ARRAY(SELECT logicalrelid::oid FROM pg_dist_partition)",
						 NULL);
}

static bool
read_sample(Upgrade *up, PGconn *conn)
{
	const char *omitted = distributed_tables(up, conn);
	const char *text = omitted != NULL ? upgrade_query(up, conn, SAMPLE_SQL, omitted) : NULL;
	json_t *statements = text != NULL ? json_loads(text, 0, NULL) : NULL;
	bool ok = text != NULL && upgrade_query(up, conn, "SET lock_timeout = '100ms'", NULL) != NULL;

	for (size_t i = 0; ok && i < json_array_size(statements); i++)
	{
		PGresult *result = PQexec(conn, json_string_value(json_array_get(statements, i)));
		const char *code = PQresultErrorField(result, PG_DIAG_SQLSTATE);

		ok = PQresultStatus(result) == PGRES_TUPLES_OK ||
			 (code != NULL && strstr(CONCURRENCY_ERRORS, code) != NULL) ||
			 session_error(conn, up->error);
		PQclear(result);
	}
	json_decref(statements);
	return ok;
}

/* Connect to each database of a server, which may be NULL, and optionally read a sample of pages. */
bool
upgrade_verify_databases(Upgrade *up, PGconn *server, bool reads_pages)
{
	const char *text = upgrade_query(up, server, UPGRADE_DATABASES_SQL, NULL);
	json_t *names = text != NULL ? json_loads(text, 0, NULL) : NULL;
	bool ok =
		names != NULL || (text != NULL && error_set(up->error, "could not list the databases"));

	for (size_t i = 0; ok && i < json_array_size(names); i++)
	{
		const char *name = json_string_value(json_array_get(names, i));
		PGconn *conn = session_open_database(server, name, up->error);

		ok = (conn != NULL && upgrade_tick(up) && (!reads_pages || read_sample(up, conn))) ||
			 error_wrap(up->error, "database \"%s\" cannot be used on PostgreSQL %d", name,
						PQserverVersion(server) / 10000);
		PQfinish(conn);
	}
	json_decref(names);
	return ok;
}

/*
 * After pg_upgrade, add the settings that it omits.  Does every database accept connections then?
 * Reading pages could prune them.
 */
bool
upgrade_verify_primary(Upgrade *up)
{
	PGconn *conn = upgrade_open_binary(up, &up->new, "");
	bool ok = upgrade_restore_role_settings(up, conn) && upgrade_verify_databases(up, conn, false);
	ControlFile control;

	PQfinish(conn);
	return ok && stop_server(up, &up->new) &&
		   control_file_load(up->new.data_dir, &control, up->error) &&
		   (control.state == HA_CONTROL_SHUTDOWNED ||
			error_set(up->error, "the new server was not shut down cleanly"));
}

/*
 * Can a converted standby read its own pages with the primary's pg_control?  The server compares
 * the other format fields with its build when it starts (ReadControlFile() in xlog.c).
 */
bool
upgrade_verify_standby(Upgrade *up)
{
	ControlFile own;
	ControlFile primary;
	PGconn *conn;
	bool ok;

	if (!control_file_load(up->old.data_dir, &own, up->error) ||
		!control_file_load(up->new.data_dir, &primary, up->error))
		return false;
	if (primary.data_checksum_version != 0 &&
		primary.data_checksum_version != own.data_checksum_version)
		return error_set(up->error, "the primary has data checksums, but this standby has none");
	conn = upgrade_open_binary(up, &up->new,
							   "-c hot_standby=on -c primary_conninfo= -c restore_command= "
							   "-c archive_cleanup_command=");
	ok = upgrade_verify_databases(up, conn, true);
	PQfinish(conn);
	return ok && stop_server(up, &up->new);
}
