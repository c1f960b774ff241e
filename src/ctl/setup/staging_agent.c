/*-------------------------------------------------------------------------
 *
 * staging_agent.c
 *      The bootstrap method of "setup --from-backup": a data directory from another cluster's backup.
 *
 * Invariants:
 *  (1) The repository is only read, and the dynamic configuration never names it.
 *  (2) No configuration file of the other cluster reaches the member's data directory, where the
 *      supervisor would use it.  The work is therefore done beside that directory.
 *  (3) The result has its own system identifier, no password of a privileged role from the backup,
 *      no subscription that could use the other cluster's slots, and no foreign server that leads
 *      to its data.
 *
 * The supervisor then sets the system passwords and flushes the files (task_restore.c).
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore.h"

#include <errno.h>
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/remove_tree.h"
#include "cluster/records/restore_plan.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/rotation.h"
#include "ctl/agent.h"
#include "ctl/backup/backup.h"
#include "ctl/local_server.h"
#include "ctl/setup/setup_directories.h"
#include "ctl/setup/setup_staging.h"
#include "postgres/data_files.h"
#include "postgres/replace/data_swap.h"
#include "postgres/own_conf.h"
#include "postgres/postgres_dir.h"

#define STOP_MS 60000

/* An attempt creates links only to directories that were empty. */
static bool
remove_attempt(const char *work, const char *data_dir, Error *error)
{
	DataLinks links = { 0 };
	char prefix[DATA_FILES_PREFIX_MAX];
	int major = 0;
	bool ok = agent_stop_server(data_dir, SIGQUIT, STOP_MS, error) &&
			  (!data_directory_version(data_dir, &major, NULL) ||
			   data_links_look(data_dir, &links, error));

	snprintf(prefix, sizeof(prefix), "PG_%d_", major);
	for (int i = 0; ok && i < links.count; i++)
		ok = data_link_is_free(links.items[i].target, data_dir, error) &&
			 data_files_empty(links.items[i].target,
							  strcmp(links.items[i].name, DATA_LINK_WAL) == 0 ? NULL : prefix,
							  error);
	data_links_free(&links);
	return ok && remove_tree(work, error);
}

static bool
make_directory(const char *path, Error *error)
{
	return mkdir(path, 0700) == 0 || errno == EEXIST ||
		   error_set(error, "could not create directory \"%s\": %s", path, strerror(errno));
}

static bool
check_wal_directory(const char *path, Error *error)
{
	return !setup_directory_has_contents(path) ||
		   error_set(error, "the WAL directory \"%s\" is not empty", path);
}

static bool
check_libraries(const Settings *source, Error *error)
{
	char libraries[PATH_MAX];

	return !own_conf_in_force(source, "shared_preload_libraries", libraries, sizeof(libraries)) ||
		   strstr(libraries, "citus") == NULL ||
		   error_set(error,
					 "the backup is of a Citus node, which would connect to the original nodes");
}

/* A server without options, as for file_fdw, leads to no other host.  -2 marks an invalid database. */
static const char foreign_servers_sql[] =
	"SELECT datname, statement FROM pg_database, (VALUES "
	"('UPDATE pg_catalog.pg_foreign_server SET srvoptions = ''{host=/nonexistent}'' "
	"WHERE srvoptions IS NOT NULL'), ('UPDATE pg_catalog.pg_user_mapping SET umoptions = NULL')"
	") statements(statement) WHERE datallowconn AND datconnlimit <> -2";

/* Invariant (3).  Without a slot name, DROP SUBSCRIPTION does not connect to the publisher. */
static bool
recover(Recovery *recovery, const Settings *source, Error *error)
{
	ScratchServer server = { 0 };
	PGconn *conn = restore_scratch_open(recovery, source, true, &server, error);
	bool ok =
		conn != NULL && restore_check_databases(recovery, conn, error) &&
		scratch_roll_back_prepared(conn, error) &&
		local_server_run(conn,
						 "UPDATE pg_subscription SET subenabled = false, subslotname = NULL, "
						 "subconninfo = 'host=/nonexistent'",
						 NULL, error) &&
		scratch_run_in_databases(conn, foreign_servers_sql, error) &&
		local_server_run(conn, "DROP ROLE IF EXISTS " ROTATION_TEMPORARY_ROLE, NULL, error) &&
		local_server_run(conn,
						 "UPDATE pg_authid SET rolpassword = NULL WHERE rolreplication OR "
						 "has_function_privilege(oid, 'pg_read_binary_file(text)', 'EXECUTE')",
						 NULL, error);

	PQfinish(conn);
	scratch_stop(&server, ok ? SIGINT : SIGQUIT);
	return ok && scratch_unconfigure(source->data_dir, error);
}

/* At the top of a data directory, only PG_VERSION and the directories are data. */
static bool
remove_other_files(const char *data_dir, Error *error)
{
	DIR *directory = opendir(data_dir);
	const struct dirent *entry;
	bool ok = true;

	if (directory == NULL)
		return error_set(error, "could not open directory \"%s\": %s", data_dir, strerror(errno));
	while (ok && (entry = readdir(directory)) != NULL)
		if (strcmp(entry->d_name, "PG_VERSION") != 0 && strcmp(entry->d_name, DATA_LINK_WAL) != 0 &&
			unlinkat(dirfd(directory), entry->d_name, 0) != 0 && errno != EISDIR)
			ok = error_set(error, "could not remove file \"%s/%s\": %s", data_dir, entry->d_name,
						   strerror(errno));
	closedir(directory);
	return ok;
}

/* Invariant (2).  The settings that initdb chooses and that affect query results are kept. */
static bool
replace_configuration(const Settings *source, Error *error)
{
	static const char *const kept[] = { "timezone", "datestyle", "default_text_search_config",
										NULL };
	char value[PATH_MAX];
	char *text = NULL;
	size_t length;
	FILE *file = open_memstream(&text, &length);
	bool ok;

	if (file == NULL)
		return error_set(error, "out of memory");
	for (const char *const *name = kept; *name != NULL; name++)
		if (own_conf_in_force(source, *name, value, sizeof(value)))
			scratch_put_setting(file, *name, value);
	ok = (fclose(file) == 0 || error_set(error, "out of memory")) &&
		 remove_other_files(source->data_dir, error) &&
		 scratch_put_file(source->data_dir, "postgresql.conf", text, error) &&
		 scratch_put_file(source->data_dir, "postgresql.auto.conf", "", error);
	free(text);
	return ok;
}

/*
 * The steps of pg_createsubscriber ("How It Works" in its manual).  As after initdb, the high half
 * of the identifier is the time.  pg_resetwal refuses a server that was not shut down cleanly.
 */
static bool
change_identifier(const Settings *source, Error *error)
{
	uint64_t now_ms = (uint64_t) clock_wall_ms();
	char path[PATH_MAX];
	const Program reset = { .words = PROGRAM_WORDS(program_path(source, "pg_resetwal", path), "-D",
												   source->data_dir) };

	return control_file_set_identifier(
			   source->data_dir,
			   (now_ms / 1000) << 32 | (now_ms % 1000) << 22 | (uint64_t) getpid(), error) &&
		   program_run(&reset, error) == 0;
}

static bool
fill(Recovery *recovery, const Settings *source, Error *error)
{
	static const ClusterView no_cluster;
	const Settings *settings = recovery->settings;
	const char *wal = text_of(document_get(settings->document, "postgresql.basebackup"), "waldir");

	return check_wal_directory(wal, error) &&
		   restore_plan(recovery->plan, source, &no_cluster, error) &&
		   restore_check_version(source, recovery->plan, error) &&
		   restore_scratch_fetch(recovery, source, NULL, error) && check_libraries(source, error) &&
		   restore_link_wal(source->data_dir, wal, error) && recover(recovery, source, error) &&
		   replace_configuration(source, error) && change_identifier(source, error) &&
		   make_directory(settings->data_dir, error) &&
		   data_swap_move_entries(source->data_dir, settings->data_dir, "", error);
}

static bool
bootstrap(Recovery *recovery, json_t *section, Error *error)
{
	const Settings *settings = recovery->settings;
	Settings source = *settings;
	char work[PATH_MAX];
	Error cleanup;
	int major;
	bool ok;

	if (text_of(section, "stanza")[0] == '\0')
		return error_set(error, "bootstrap.staging_source is not set");
	if (data_directory_version(settings->data_dir, &major, NULL))
		return error_set(error, "\"%s\" already contains data", settings->data_dir);
	if (!path_beside(work, settings->data_dir, ".patroni-staged") ||
		!path_join(source.data_dir, sizeof(source.data_dir), work, "data") ||
		!path_join(source.config_dir, sizeof(source.config_dir), work, "data") ||
		!path_join(source.pgpass, sizeof(source.pgpass), work, "pgpass"))
		return error_set(error, "data directory name is too long");
	snprintf(source.scope, sizeof(source.scope), "%s", text_of(section, "stanza"));
	if (json_object_set(source.document, "backup", section) != 0)
		return error_set(error, "out of memory");
	ok = remove_attempt(work, source.data_dir, error) && make_directory(work, error) &&
		 make_directory(source.data_dir, error) && fill(recovery, &source, error);
	if (!remove_attempt(work, source.data_dir, &cleanup))
		ctl_warn("%s", cleanup.message);
	return ok;
}

/* The hidden command that the supervisor runs instead of initdb.  Returns the exit code. */
int
command_staging_agent(Ctl *ctl)
{
	json_t *section =
		json_object_get(json_object_get(ctl->document, "bootstrap"), "staging_source");
	Settings settings;
	int64_t progress_ms = 0;
	Recovery recovery = { .settings = &settings,
						  .progress = restore_print_progress,
						  .context = &progress_ms };
	Error error;
	bool ok;

	if (!backup_load_settings(ctl, NULL, &settings))
		return CTL_EXIT_ERROR;
	recovery.plan = staging_plan(section);
	recovery.warnings = json_array();
	error_clear(&error);
	ok = bootstrap(&recovery, section, &error);
	restore_print_warnings(recovery.warnings);
	json_decref(recovery.plan);
	json_decref(recovery.warnings);
	settings_free(&settings);
	/* the other hints name options of "restore" */
	error_hint(&error, "Correct the cause, or take a new backup of the original cluster. Then "
					   "start the supervisor again.");
	return ok || ctl_report(&error) ? CTL_EXIT_OK : CTL_EXIT_ERROR;
}
