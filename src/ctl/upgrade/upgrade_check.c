/*-------------------------------------------------------------------------
 *
 * upgrade_check.c
 *      Checks a member before a major upgrade, with a scratch server of the new version.
 *
 * The scratch server is in the new data directory and has the member's configuration.  On the
 * primary the schema is restored into it, which finds failures that pg_upgrade --check does not.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/clock.h"
#include "cluster/records/operation.h"
#include "cluster/records/upgrade_plan.h"
#include "config/upgraded.h"
#include "ctl/backup/backup_overrides.h"
#include "postgres/backup/archive_backlog.h"
#include "postgres/backup/archive_skip.h"
#include "postgres/own_conf.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"
#include "postgres/session.h"
#include "postgres/trust.h"

#define FIXED_PAUSE_S 3 /* stopping, starting and converting, apart from the schema */

#define CONSUMER_POLL_US 200000

/* A restored subscription must not consume its publisher's changes. */
#define SCRATCH_OPTIONS \
	"-c full_page_writes=off -c max_wal_size=256MB -c wal_keep_size=0 " \
	"-c max_logical_replication_workers=0"

/* Each query returns a list of names, or null if there is nothing to say. */
static const struct
{
	bool is_for_leader;
	const char *list; /* "problems" prevent the upgrade; NULL: unless the loss is accepted */
	const char *text;
	const char *sql;
} findings[] = {
	/* Citus completes its own, at the latest in its recovery once a minute */
	{ true, KEY_OF(operation, problems), "commit or roll back the prepared transactions",
	  "SELECT string_agg(gid, ', ') FROM pg_prepared_xacts WHERE NOT (gid ^@ 'citus_' AND prepared "
	  "> now() - interval '2 min')" },
	{ true, KEY_OF(operation, problems), "allow connections to, or drop, the databases",
	  "SELECT string_agg(datname, ', ') FROM pg_database WHERE NOT datallowconn AND datname <> "
	  "'template0'" },
	{ true, NULL, "before PostgreSQL 17, pg_upgrade loses the position of the logical slots",
	  "SELECT string_agg(slot_name, ', ') FROM pg_replication_slots WHERE slot_type = 'logical' "
	  "AND NOT temporary AND current_setting('server_version_num')::int < 170000" },
	{ true, NULL, "before PostgreSQL 17, pg_upgrade disables and resets the subscriptions",
	  "SELECT string_agg(subname, ', ') FROM pg_subscription WHERE "
	  "current_setting('server_version_num')::int < 170000" },
	{ true, KEY_OF(operation, notes),
	  "the upgrade is rolled back if changes are left in the inactive logical slots",
	  "SELECT string_agg(slot_name, ', ') FROM pg_replication_slots WHERE slot_type = 'logical' "
	  "AND NOT active AND current_setting('server_version_num')::int >= 170000" },
	{ false, KEY_OF(operation, notes),
	  "the upgrade loses the slots that exist only on this standby",
	  "SELECT string_agg(slot_name, ', ') FROM pg_replication_slots WHERE pg_is_in_recovery() AND "
	  "pg_read_file(format('pg_replslot/%s/patroni_origin', slot_name), 0, 5, true) = 'local'" },
	{ false, KEY_OF(operation, problems), "move out of the data directory the tablespaces",
	  "SELECT string_agg(spcname, ', ') FROM pg_tablespace WHERE pg_tablespace_location(oid) ^@ "
	  "ANY (ARRAY['pg_tblspc', current_setting('data_directory') || '/'])" },
	{ false, KEY_OF(operation, problems),
	  "use a relative path instead of the old data directory in",
	  "SELECT string_agg(name, ', ') FROM pg_settings WHERE strpos(setting, "
	  "current_setting('data_directory') || '/') > 0 AND name NOT IN ('config_file', 'hba_file', "
	  "'ident_file')" },
	{ false, KEY_OF(operation, notes),
	  "before you remove the old packages, replace their directories in",
	  "SELECT string_agg(DISTINCT s.name, ', ') FROM pg_settings s, pg_config c WHERE c.name IN "
	  "('BINDIR', 'PKGLIBDIR', 'SHAREDIR') AND c.setting ~ '[0-9]' AND s.name !~ '^patroni[.]' AND "
	  "strpos(s.setting, c.setting) > 0" },
	{ false, KEY_OF(operation, problems), "restart the member to apply",
	  "SELECT string_agg(name, ', ') FROM pg_settings WHERE pending_restart" },
	{ false, KEY_OF(operation, problems),
	  "the standby must replay all WAL at once, which is prevented by",
	  "SELECT CASE WHEN NOT pg_is_in_recovery() THEN NULL WHEN pg_is_wal_replay_paused() THEN "
	  "'pg_wal_replay_pause()' WHEN current_setting('recovery_min_apply_delay') <> '0' THEN "
	  "'recovery_min_apply_delay' WHEN NOT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = "
	  "'streaming') THEN 'a missing replication connection' END" },
};

static bool
is_leader(const Upgrade *up)
{
	return upgrade_is_named(up, up->record, KEY_OF(operation, leader));
}

static bool
report_findings(Upgrade *up)
{
	bool accepts_loss = operation_accept_slot_loss(up->record);

	for (size_t i = 0; i < sizeof(findings) / sizeof(findings[0]); i++)
	{
		const char *names = findings[i].is_for_leader && !is_leader(up)
								? ""
								: upgrade_query(up, upgrade_connect(up), findings[i].sql, NULL);
		const char *list = findings[i].list;
		const char *hint =
			list == NULL && !accepts_loss ? "; pass --accept-slot-loss to continue" : "";

		if (list == NULL)
			list = accepts_loss ? KEY_OF(operation, notes) : KEY_OF(operation, problems);
		if (names == NULL ||
			(names[0] != '\0' &&
			 !upgrade_remark(up, list,
							 upgrade_text(up, "%s: %.500s%s%s", findings[i].text, names,
										  strlen(names) > 500 ? "..." : "", hint))))
			return false;
	}
	return true;
}

static bool
report_physical_slots(Upgrade *up)
{
	const json_t *members = operation_members(up->record);
	const char *names = ARCHIVE_SLOT " " SITE_LINK_NAME;
	char slot[64];

	for (size_t i = 0; i < json_array_size(members); i++)
	{
		member_slot_name(json_string_value(json_array_get(members, i)), slot);
		names = upgrade_text(up, "%s %s", names, slot);
	}
	names = upgrade_query(
		up, up->conn,
		"SELECT string_agg(slot_name, ', ') FROM pg_replication_slots WHERE slot_type = 'physical' "
		"AND NOT temporary AND slot_name <> ALL (string_to_array($1, ' '))",
		names);
	return names != NULL &&
		   (names[0] == '\0' ||
			upgrade_remark(
				up, KEY_OF(operation, notes),
				upgrade_text(
					up, "a new base backup is needed for the consumers of the physical slots: %s",
					names)));
}

/*
 * The logical slots whose connected consumers have not confirmed "lsn", or all connected ones if it
 * is NULL, as a list for a message.  It lives until the end of the step.
 */
const char *
upgrade_consumers_before(Upgrade *up, const char *lsn)
{
	return upgrade_query(
		up, upgrade_connect(up),
		"SELECT string_agg(slot_name, ', ' ORDER BY slot_name) FROM pg_replication_slots JOIN "
		"pg_stat_replication ON pid = active_pid WHERE slot_type = 'logical' AND "
		"coalesce(flush_lsn, write_lsn, '0/0') < $1::pg_lsn",
		lsn != NULL ? lsn : "FFFFFFFF/FFFFFFFF");
}

/*
 * A shutdown waits until each consumer has confirmed the end of the WAL (WalSndDone() in
 * walsender.c).  Some confirm only their last change.  A checkpoint writes WAL without a change, and
 * they get as much time for it as the shutdown would give them.
 */
static bool
check_consumers(Upgrade *up)
{
	const char *slots = upgrade_consumers_before(up, NULL);
	int64_t timeout_ms = operation_step_timeout_ms(up->record);
	int64_t deadline_ms;
	const char *lsn;

	if (slots == NULL || slots[0] == '\0')
		return slots != NULL;
	if (upgrade_query(up, up->conn, "CHECKPOINT", NULL) == NULL)
		return false;
	lsn =
		upgrade_query(up, up->conn, "SELECT checkpoint_lsn + 1 FROM pg_control_checkpoint()", NULL);
	deadline_ms = clock_now_ms() + timeout_ms;
	while (lsn != NULL && upgrade_tick(up) && (slots = upgrade_consumers_before(up, lsn)) != NULL)
	{
		if (slots[0] == '\0')
			return true;
		if (clock_now_ms() >= deadline_ms)
			return upgrade_remark(
				up, KEY_OF(operation, problems),
				upgrade_text(up,
							 "the shutdown would wait for consumers that have not confirmed the "
							 "current WAL position within %d s; let them catch up, and then stop "
							 "the consumers of the slots: %s",
							 (int) (timeout_ms / 1000), slots));
		usleep(CONSUMER_POLL_US);
	}
	return false;
}

/* The first releases that support PostgreSQL 16 to 19, from pgBackRest's release notes. */
static bool
check_pgbackrest(Upgrade *up)
{
	int64_t to = operation_to(up->record);
	const char *needed = to <= 16 ? "2.46" : to == 17 ? "2.53" : to == 18 ? "2.55" : "2.59";

	return upgrade_run(up, NULL,
					   UPGRADE_WORDS("sh", "-c",
									 "have=$(pgbackrest version) && printf '%s\\n' \"pgBackRest "
									 "$0\" \"$have\" | sort -CV",
									 needed)) ||
		   upgrade_remark(up, KEY_OF(operation, problems),
						  upgrade_text(up, "install pgBackRest %s or later", needed));
}

/* The new cluster starts on timeline 1, so it must not use the archive of the old one. */
static bool
check_archive_setting(Upgrade *up, const char *section, const char *name, const char *option)
{
	const json_t *local =
		json_object_get(json_object_get(up->agent->ctl->document, "postgresql"), section);
	const char *value =
		upgrade_query(up, up->conn, "SELECT nullif(current_setting($1), '(disabled)')", name);
	const char *wanted = json_string_value(json_object_get(up->record, name));
	char altered[PATH_MAX];

	if (value == NULL || value[0] == '\0')
		return value != NULL;
	if (archive_skip_unwrap(value) != NULL)
		value = archive_skip_unwrap(value);
	if (wanted == NULL &&
		settings_text(&up->agent->settings, "backup", "repository", NULL) != NULL &&
		strstr(value, "pgbackrest") != NULL)
		return check_pgbackrest(up) &&
			   (backup_command_is_own(value) ||
				upgrade_remark(
					up, KEY_OF(operation, notes),
					upgrade_text(
						up,
						"your own %s overrides the built-in backups, and may fail with the new "
						"version; "
						"to remove it, run \"patroni_ctl backup enable --replace-settings\"",
						name)));
	if (wanted == NULL)
		return upgrade_remark(
			up, KEY_OF(operation, problems),
			upgrade_text(up, "the new version needs its own WAL archive; pass %s", option));
	if (strcmp(wanted, value) != 0 &&
		(json_object_get(local, name) != NULL ||
		 own_conf_altered(&up->agent->settings, name, altered, sizeof(altered))))
		return upgrade_remark(
			up, KEY_OF(operation, problems),
			upgrade_text(up, "move %s to the dynamic configuration, so that it can be replaced",
						 name));
	return true;
}

static bool
check_archive(Upgrade *up)
{
	const char *library = upgrade_query(up, up->conn, "SHOW archive_library", NULL);

	return library != NULL &&
		   (library[0] == '\0' ||
			upgrade_remark(
				up, KEY_OF(operation, problems),
				"archive_library cannot be pointed at a new archive; unset it for the upgrade")) &&
		   check_archive_setting(up, "parameters", "archive_command", "--archive-command") &&
		   check_archive_setting(up, "recovery_conf", "restore_command", "--restore-command");
}

/* The compatibility package's method is a link to its other script, and Patroni's is not. */
static bool
is_own_method(const Settings *settings, const char *method)
{
	const char *command = settings_text(settings, "postgresql", method, "command");
	char real[PATH_MAX];

	return strcmp(method, "basebackup") == 0 ||
		   (command != NULL && realpath(command, real) != NULL &&
			strcmp(real, "/usr/share/patroni/pg_createcluster_patroni") == 0);
}

/* A script may have the old version built in, as Debian's takes it from the scope. */
static bool
report_replica_methods(Upgrade *up)
{
	json_t *methods = settings_replica_methods(&up->agent->settings);
	bool ok = true;

	for (size_t i = 0; ok && i < json_array_size(methods); i++)
	{
		const char *method = json_string_value(json_array_get(methods, i));

		ok = method == NULL || is_own_method(&up->agent->settings, method) ||
			 upgrade_remark(up, KEY_OF(operation, notes),
							upgrade_text(up,
										 "the replica method \"%s\" is not tested; make sure that "
										 "it creates a standby of PostgreSQL %d",
										 method, operation_to(up->record)));
	}
	json_decref(methods);
	return ok;
}

/* Run a query that returns a JSON array or null in each database.  The caller frees the sum. */
json_t *
upgrade_query_databases(Upgrade *up, const char *sql)
{
	const char *text = upgrade_query(up, upgrade_connect(up), UPGRADE_DATABASES_SQL, NULL);
	json_t *names = text != NULL ? json_loads(text, 0, NULL) : NULL;
	json_t *all = json_array();

	for (size_t i = 0; text != NULL && i < json_array_size(names); i++)
	{
		PGconn *conn =
			session_open_database(up->conn, json_string_value(json_array_get(names, i)), up->error);
		json_t *part;

		if (upgrade_has_citus(up))
			text = upgrade_query(up, conn, "SET citus.override_table_visibility = off", NULL);
		text = text != NULL && upgrade_tick(up) ? upgrade_query(up, conn, sql, NULL) : NULL;
		part = text != NULL ? json_loads(text, 0, NULL) : NULL;
		json_array_extend(all, part);
		json_decref(part);
		PQfinish(conn);
	}
	json_decref(names);
	if (text != NULL)
		return all;
	json_decref(all);
	return NULL;
}

static bool
check_libraries(Upgrade *up, PGconn *scratch)
{
	json_t *loads =
		upgrade_query_databases(up, "SELECT json_agg(DISTINCT format('LOAD %L', probin)) FROM "
									"pg_proc WHERE probin IS NOT NULL AND oid >= 16384");
	bool ok = loads != NULL && upgrade_query(up, scratch,
											 "SELECT pg_stat_file(setting || '/patroni_worker.so') "
											 "FROM pg_config WHERE name = 'PKGLIBDIR'",
											 NULL) != NULL;

	for (size_t i = 0; ok && i < json_array_size(loads); i++)
		ok =
			upgrade_query(up, scratch, json_string_value(json_array_get(loads, i)), NULL) != NULL ||
			upgrade_remark(up, KEY_OF(operation, problems),
						   upgrade_text(up, "install the extension for PostgreSQL %d: %s",
										up->new.major, up->error->message));
	json_decref(loads);
	return ok;
}

/* The new catalogs, the seed and the WAL of the restore each take about as much as the old catalogs. */
static bool
check_space(Upgrade *up)
{
	json_t *sizes = upgrade_query_databases(
		up, "SELECT json_build_array(sum(pg_total_relation_size(oid))) FROM pg_class WHERE oid < "
			"16384 AND relkind = 'r' AND relname <> 'pg_largeobject'");
	unsigned long long needed = 64 << 20;
	unsigned long long own = (unsigned long long) upgrade_own_files_size(up);
	struct statvfs disk;

	if (sizes == NULL)
		return false;
	for (size_t i = 0; i < json_array_size(sizes); i++)
		needed += 3 * (unsigned long long) json_integer_value(json_array_get(sizes, i));
	json_decref(sizes);
	if (upgrade_has_citus(up))
		needed *= 2; /* see rehearse_citus() */
	if (statvfs(up->old.data_dir, &disk) != 0)
		return upgrade_file_error(up, "access", up->old.data_dir);
	if ((unsigned long long) disk.f_bavail * disk.f_frsize >= needed + own)
		return true;
	return error_set(up->error, "the file system of \"%s\" needs %llu MB of free space%s",
					 up->old.data_dir, (needed + own) >> 20,
					 own >> 20 == 0 ? ""
									: upgrade_text(up,
												   ", of which %llu MB are for copies of the files "
												   "at the top of that directory",
												   own >> 20));
}

/* "finish" removes the old data directory, so the configuration must not name a file in it. */
static bool
check_paths(Upgrade *up)
{
	const char *prefix = upgrade_text(up, "%s/", up->old.data_dir);
	char *text = json_dumps(up->agent->settings.document, 0);
	const char *at = text;
	bool ok = text != NULL || error_set(up->error, "out of memory");

	for (; ok && at != NULL && (at = strstr(at, prefix)) != NULL; at++)
		ok = at[strlen(prefix)] == '"' ||
			 error_set(up->error,
					   "the configuration names \"%.*s\"; move it out of the data directory",
					   (int) strcspn(at, "\" "), at);
	free(text);
	return ok;
}

static bool
check_new_directory(Upgrade *up)
{
	const char *probe = upgrade_text(up, "%s/link_test", up->new.data_dir);
	int major;

	if (!data_directory_version(up->new.data_dir, &major, up->error))
		return false;
	if (major != up->new.major)
		return error_set(up->error, "\"%s\" contains PostgreSQL %d", up->new.bin_dir, major);
	return (link(upgrade_text(up, "%s/PG_VERSION", up->old.data_dir), probe) == 0 &&
			unlink(probe) == 0) ||
		   upgrade_file_error(up, "create hard links from the old data directory in",
							  up->new.data_dir);
}

/* Members change their paths at different times, which a shared setting cannot follow. */
static bool
check_dynamic_paths(Upgrade *up)
{
	const char *config = store_view(up->agent->store)->config_json;

	if (up->old.wal_dir[0] != '\0' && upgraded_waldir(up->agent->settings.document)[0] != '\0' &&
		upgraded_waldir(up->agent->ctl->document)[0] == '\0')
		return error_set(up->error, "move postgresql.basebackup from the dynamic configuration to "
									"the configuration files, so that waldir can be replaced");
	return config == NULL || up->old.config_dir[0] == '\0' ||
		   strstr(config, upgrade_text(up, "%s/", up->old.config_dir)) == NULL ||
		   error_set(up->error,
					 "move the settings that name \"%s\" from the dynamic configuration to the "
					 "configuration files, so that they can be replaced",
					 up->old.config_dir);
}

/* Both versions use this host's C library, but each may be built with its own ICU. */
static bool
check_collations(Upgrade *up, PGconn *scratch)
{
	const char *sql =
		"SELECT pg_collation_actual_version(oid) FROM pg_collation WHERE collname = 'und-x-icu'";
	const char *old = upgrade_query(up, upgrade_connect(up), sql, NULL);
	const char *new = upgrade_query(up, scratch, sql, NULL);
	json_t *names;
	bool ok = old != NULL && new != NULL;

	if (!ok || strcmp(old, new) == 0)
		return ok;
	names = upgrade_query_databases(
		up,
		"SELECT json_agg(datname) FROM pg_database WHERE datname = current_database() AND EXISTS "
		"(SELECT FROM pg_index JOIN pg_collation c ON c.oid = ANY (indcollation) WHERE "
		"collprovider = 'i' OR (collprovider = 'd' AND datlocprovider = 'i'))");
	ok = names != NULL;
	for (size_t i = 0; ok && i < json_array_size(names); i++)
		ok = upgrade_remark(up, KEY_OF(operation, notes),
							upgrade_text(up,
										 "the ICU collation version changes from %s to %s; after "
										 "the upgrade, run REINDEX in database \"%s\"",
										 old, new, json_string_value(json_array_get(names, i))));
	json_decref(names);
	return ok;
}

/*
 * Add to psql's error the database and object that pg_dump's comments name before the failed line.
 * The statement itself is not shown, because that of a user mapping has a password.
 */
static void
name_failed_object(Upgrade *up, const char *dump)
{
	const char *place = NULL;
	char database[256] = "";
	char object[512] = "";
	char *line = NULL;
	size_t size = 0;
	FILE *file;

	/* warnings may precede the error */
	for (const char *at = up->error->message; (at = strstr(at, dump)) != NULL; at++)
		place = at + strlen(dump);
	file = place != NULL && place[0] == ':' ? fopen(dump, "re") : NULL;
	if (file == NULL)
		return;
	for (long n = strtol(place + 1, NULL, 10); n > 0 && getline(&line, &size, file) >= 0; n--)
		if (sscanf(line, "-- Database \"%255[^\"]", database) != 1)
			(void) sscanf(line, "-- Name: %511[^\n]", object);
	free(line);
	fclose(file);
	if (object[0] != '\0')
		(void) error_wrap(up->error, "in database \"%s\" (Name: %s)", database, object);
}

/*
 * Load what pg_upgrade will: see generate_old_dump() in its dump.c.  The tablespaces' directories
 * are in use.  The copy of a Citus node later runs with workers, so it gets no subscriptions.
 */
static bool
restore_schema(Upgrade *up, const UpgradeSide *side)
{
	const char *user = upgrade_plan_user(up->plan);
	const char *dump = upgrade_text(up, "%s/schema.sql", up->work_dir);
	bool has_statistics = side->major >= 18;
	bool ok =
		upgrade_run(up, side->bin_dir,
					UPGRADE_WORDS("pg_dumpall", "-U", user, "--binary-upgrade",
								  has_statistics ? "--no-data" : "--schema-only",
								  has_statistics ? "--sequence-data" : "",
								  has_statistics ? "--statistics" : "", "--quote-all-identifiers",
								  "--no-tablespaces", "--no-role-passwords",
								  side != &up->new ? "--no-subscriptions" : "", "--no-sync", "-f",
								  dump)) &&
		upgrade_run(up, side->bin_dir,
					UPGRADE_WORDS("psql", "-Xq", "-h", up->work_dir, "-p", UPGRADE_PORT, "-U", user,
								  "-d", "postgres", "-v", "ON_ERROR_STOP=1", "-v",
								  "VERBOSITY=terse", "-o", "/dev/null", "-f", dump));

	if (!ok)
		name_failed_object(up, dump);
	/* 15.20 gives each column the option pg_attver, which 17.10 does not know */
	if (!ok && strstr(up->error->message, "unrecognized parameter") != NULL)
		(void) error_wrap(up->error, "it may have been released before the running minor version, "
									 "so install its latest minor version");
	(void) unlink(dump);
	return ok ||
		   error_wrap(up->error, "could not restore the schema on PostgreSQL %d", side->major);
}

/* pg_dump locks all tables of a database.  If it filled the lock table, clients would get errors. */
static bool
check_locks(Upgrade *up)
{
	json_t *values = upgrade_query_databases(
		up, "SELECT json_agg(needed) FROM (SELECT count(*) * 5 / 4 / "
			"current_setting('max_connections')::int + 1 FROM pg_class WHERE relkind IN ('r', "
			"'p')) AS t (needed) WHERE needed > current_setting('max_locks_per_transaction')::int");
	json_int_t needed = 0;

	if (values == NULL)
		return false;
	for (size_t i = 0; i < json_array_size(values); i++)
		if (json_integer_value(json_array_get(values, i)) > needed)
			needed = json_integer_value(json_array_get(values, i));
	json_decref(values);
	return needed == 0 || error_set(up->error,
									"pg_dump has to lock all tables; raise "
									"max_locks_per_transaction to %d and restart the members",
									(int) needed);
}

/* The caller stops the scratch server. */
static bool
check_on_scratch_server(Upgrade *up, bool restores_schema)
{
	PGconn *scratch = upgrade_open_binary(up, &up->new, SCRATCH_OPTIONS);
	bool ok = scratch != NULL && check_libraries(up, scratch) && check_collations(up, scratch) &&
			  (!upgrade_has_citus(up) || upgrade_citus_check_version(up, scratch)) &&
			  (!restores_schema ||
			   (restore_schema(up, &up->new) && upgrade_verify_databases(up, scratch, false)));

	PQfinish(scratch);
	return ok;
}

static bool
record_estimate(Upgrade *up, int64_t began_ms)
{
	return upgrade_update(
		up, json_pack("{s:I}", KEY_OF(operation, estimate_s),
					  (json_int_t) (clock_now_ms() - began_ms + 999) / 1000 + FIXED_PAUSE_S));
}

/*
 * pg_upgrade --check fails whenever a distributed commit is in progress, and the schema cannot be
 * restored before citus_prepare_pg_upgrade().  So a copy of the schema is really upgraded.
 */
static bool
rehearse_citus(Upgrade *up)
{
	const UpgradeSide copy = upgrade_scratch_side(up);
	PGconn *conn = NULL;
	int64_t began_ms;
	bool ok;

	if (check_on_scratch_server(up, false) &&
		agent_stop_server(up->new.data_dir, SIGINT, UPGRADE_STOP_MS, up->error) &&
		upgrade_initdb(up, &copy))
		conn = upgrade_open_binary(up, &copy, SCRATCH_OPTIONS);
	ok = conn != NULL && restore_schema(up, &copy);
	PQfinish(conn);
	began_ms = clock_now_ms();
	return ok && agent_stop_server(copy.data_dir, SIGINT, UPGRADE_STOP_MS, up->error) &&
		   upgrade_citus_convert(up, &copy) && upgrade_verify_primary(up) &&
		   record_estimate(up, began_ms);
}

/* Give the temporary servers TRUST_OPEN_SETTING, with the names that are open in all databases. */
static bool
list_open_functions(Upgrade *up)
{
	json_auto_t *functions = upgrade_query_databases(
		up, "SELECT json_agg(json_build_array(name, is_open)) FROM " TRUST_OPEN_FUNCTIONS);
	json_auto_t *names = json_pack("{}");
	const char *path = upgrade_text(up, "%s/server.conf", up->work_dir);
	const char *name;
	json_t *item;
	FILE *file;
	size_t i;

	if (functions == NULL)
		return false;
	json_array_foreach(functions, i, item)
	{
		name = json_string_value(json_array_get(item, 0));
		if (!json_is_false(json_object_get(names, name)))
			json_object_set(names, name, json_array_get(item, 1));
	}
	if ((file = fopen(path, "ae")) == NULL)
		return upgrade_file_error(up, "open", path);
	fputs(TRUST_OPEN_SETTING " = ',", file);
	json_object_foreach(names, name, item)
	{
		if (json_is_true(item))
			fprintf(file, "%s,", name);
	}
	fputs("'\n", file);
	return fclose(file) == 0 || upgrade_file_error(up, "write", path);
}

static bool
rehearse(Upgrade *up)
{
	int64_t began_ms = clock_now_ms();

	if (!check_locks(up) || !list_open_functions(up))
		return false;
	if (upgrade_has_citus(up))
		return rehearse_citus(up);
	return upgrade_pg_upgrade(up, &up->old, true) && check_on_scratch_server(up, true) &&
		   record_estimate(up, began_ms);
}

/* A converted standby has its own pages and the primary's pg_control. */
static bool
check_format(Upgrade *up, PGconn *leader)
{
	const char *format =
		upgrade_query(up, leader, "SELECT to_json(c) FROM pg_control_init() c", NULL);
	const char *differences;

	if (format == NULL)
		return false;
	/* a server without checksums ignores those that its pages have */
	differences = upgrade_query(
		up, upgrade_connect(up),
		"SELECT string_agg(format('%s is %s, but %s on the primary', key, own.value, p.value), "
		"'; ') || CASE WHEN bool_or(key = 'data_page_checksum_version') THEN '; enable checksums "
		"with pg_checksums, or' ELSE ';' END "
		"FROM pg_control_init() c, json_each_text(to_json(c)) own JOIN json_each_text($1) p "
		"USING (key) WHERE own.value <> p.value AND (key, p.value) <> "
		"('data_page_checksum_version', '0')",
		format);
	return differences != NULL &&
		   (differences[0] == '\0' ||
			error_set(up->error, "%s run \"patroni_ctl reinit %s %s\"", differences,
					  up->agent->settings.scope, up->agent->settings.name));
}

/* Can this standby be converted? */
static bool
check_standby(Upgrade *up)
{
	PGconn *leader = upgrade_connect_leader(up);
	bool ok = (upgrade_query(up, leader,
							 "SELECT pg_catalog.pg_read_binary_file('PG_VERSION', 0, 1, false)",
							 NULL) != NULL ||
			   error_wrap(up->error, "could not read files on the primary as pg_rewind does")) &&
			  check_format(up, leader);

	PQfinish(leader);
	return ok && upgrade_verify_databases(up, upgrade_connect(up), true);
}

/*
 * Add this member's problems and notes to the record.  False: the check could not continue.
 * Before an upgrade, it leaves the primary with a new data directory that is ready for pg_upgrade.
 */
bool
upgrade_check(Upgrade *up)
{
	if (!report_findings(up) || (is_leader(up) && !upgrade_citus_check(up)) ||
		!report_replica_methods(up) || !check_archive(up) || !upgrade_make_plan(up) ||
		!check_paths(up) || !check_dynamic_paths(up) || !check_space(up) ||
		!upgrade_initdb(up, &up->new) || !check_new_directory(up) || !upgrade_rehearse_new(up))
		return false;
	if (is_leader(up) ? !report_physical_slots(up) || !check_consumers(up) || !rehearse(up) ||
							!upgrade_check_pgbouncer(up)
					  : !check_standby(up) || !check_on_scratch_server(up, false))
		return false;
	if (!upgrade_remove_side(up, &up->new))
		return false;
	if (is_leader(up) && operation_action_is(up->record, "upgrade"))
		return upgrade_initdb(up, &up->new) && upgrade_sync(up);
	return true;
}

/* After the upgrade, add a note for each database with extensions that have a newer version. */
bool
upgrade_list_extensions(Upgrade *up)
{
	json_t *notes = upgrade_query_databases(
		up,
		"SELECT json_build_array(format('in database %I, run: %s', current_database(), "
		"string_agg(format('ALTER EXTENSION %I UPDATE;', name), ' '))) FROM "
		"pg_available_extensions WHERE installed_version <> default_version HAVING count(*) > 0");
	bool ok = notes != NULL;

	for (size_t i = 0; ok && i < json_array_size(notes); i++)
		ok = upgrade_remark(up, KEY_OF(operation, notes),
							json_string_value(json_array_get(notes, i)));
	json_decref(notes);
	return ok;
}
