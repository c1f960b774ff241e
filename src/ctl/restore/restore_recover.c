/*-------------------------------------------------------------------------
 *
 * restore_recover.c
 *      Recovers the backup in the data directory to the target.
 *
 * The server accepts no clients and archives nothing, so a recovery that is abandoned leaves no
 * timeline in the repository.  Its WAL is archived when the member starts it.
 *
 * Sources: "Recovery Target" in PostgreSQL's manual, and
 * findNewestTimeLine() in timeline.c, which also looks for history files in pg_wal.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "cluster/records/restore_plan.h"
#include "ctl/local_server.h"
#include "postgres/describe.h"
#include "postgres/postgres_dir.h"
#include "postgres/data_files.h"
#include "postgres/replace/member_files.h"
#include "postgres/program.h"

/* In the data directory, during the recovery. */
#define FILE_PREFIX "patroni.restore."
#define CONF_FILE	FILE_PREFIX "conf"
#define HBA_FILE	FILE_PREFIX "hba"

/* A prepared transaction keeps its locks. */
#define LOCK_TIMEOUT_SQL "SET lock_timeout = '10s'"

#define HISTORY_BYTES_MAX ((size_t) 256 << 20)
#define POLL_US			  20000

/* --- the configuration --- */

/* Not on the command line: the empty targets in the member's file would count as a second one. */
static bool
write_target(const Recovery *recovery, const char *restore_command, Error *error)
{
	Lsn stop = plan_stop_lsn(recovery->plan);
	char path[PATH_MAX];
	char *text = NULL;
	size_t length;
	FILE *file;
	bool ok;

	if (!conf_path(recovery->settings, path, sizeof(path)) ||
		(file = open_memstream(&text, &length)) == NULL)
		return error_set(error, "out of memory");
	scratch_put_setting(file, "include", path);
	scratch_put_setting(file, "restore_command", restore_command);
	scratch_put_timeline(file, recovery->settings->data_dir,
						 (uint32_t) plan_timeline(recovery->plan));
	/* a login trigger could reject our sessions, or write; the isolation uses ALTER SYSTEM */
	if (plan_major(recovery->plan) >= 17)
		fputs("event_triggers = off\nallow_alter_system = on\n", file);
	if (stop != 0)
		fprintf(file, "recovery_target_lsn = '%X/%X'\n", (unsigned) (stop >> 32), (unsigned) stop);
	ok = fclose(file) == 0 ? scratch_put_file(recovery->settings->data_dir, CONF_FILE, text, error)
						   : error_set(error, "out of memory");
	free(text);
	return ok;
}

static bool
configure(const Recovery *recovery, Error *error)
{
	const Settings *settings = recovery->settings;
	json_t *command = backup_wal_command(settings, NULL, "archive-get %f %p");
	ConfigProblems ignored;
	bool ok;

	if (command == NULL)
		return error_set(error, "out of memory");
	describe_now(settings);
	config_problems_init(&ignored);
	ok = pgbackrest_configure(settings, error) &&
		 member_files_restore(settings, settings->data_dir, error) &&
		 conf_write_all(settings, plan_major(recovery->plan) * 10000, "", "", false, &ignored,
						error) &&
		 write_target(recovery, json_string_value(command), error) &&
		 scratch_put_file(settings->data_dir, HBA_FILE, "local all all trust\n", error) &&
		 scratch_put_file(settings->data_dir, "recovery.signal", "", error);
	json_decref(command);
	config_problems_free(&ignored);
	for (uint32_t id = (uint32_t) plan_timeline(recovery->plan);
		 ok && id < recovery->highest_timeline; id++)
		ok = history_file_place(settings->data_dir, id + 1, 1, 1, error);
	return ok && restore_plan_place_history(recovery->plan, settings->data_dir, error);
}

/* With archive_mode, the WAL of the new timeline is kept until the member archives it. */
static bool
start_server(const Recovery *recovery, ScratchServer *server, Error *error)
{
	char *libraries = NULL;
	char conf[PATH_MAX];
	char hba[PATH_MAX];
	bool ok;

	if (recovery->settings->citus.is_enabled &&
		(libraries = restore_citus_server_option(recovery->settings, plan_major(recovery->plan))) ==
			NULL)
		return error_set(error, "could not determine the libraries to load");
	snprintf(conf, sizeof(conf), "--config-file=%s/" CONF_FILE, server->data_dir);
	snprintf(hba, sizeof(hba), "--hba_file=%s/" HBA_FILE, server->data_dir);
	ok = scratch_start(
		server,
		PROGRAM_WORDS(conf, hba, "--hot_standby=off", "--recovery_target_action=promote",
					  "--recovery_target_inclusive=off", "--recovery_min_apply_delay=0",
					  "--archive_mode=on", "--patroni.lease_page=", libraries),
		error);
	free(libraries);
	return ok;
}

/* The shutdown checkpoint can take longer than a member may be silent. */
static void
stop_server(ScratchServer *server, bool is_clean)
{
	if (is_clean && server->pid != 0 && kill(server->pid, SIGINT) == 0)
		while (scratch_is_running(server) &&
			   server->progress(server->context, "writing the restored data to disk"))
			usleep(POLL_US);
	scratch_stop(server, SIGQUIT);
}

/* --- the new timeline --- */

static void
history_name(char name[32], uint32_t timeline)
{
	snprintf(name, 32, "pg_wal/%08X.history", timeline);
}

/* The timeline of a cleanly stopped server, and its history as restore_history_parse() gives it. */
bool
restore_history_load(const char *data_directory, uint32_t *timeline, RestoreHistory *history,
					 Error *error)
{
	ControlFile control;
	char name[32];
	char path[PATH_MAX];
	char *text;
	bool ok;

	if (!control_file_load(data_directory, &control, error))
		return false;
	if (control.state != HA_CONTROL_SHUTDOWNED)
		return error_set(error, "the restored server did not shut down cleanly");
	*timeline = control.checkpoint_timeline;
	history_name(name, *timeline);
	if (!path_join(path, sizeof(path), data_directory, name))
		return error_set(error, "data directory name is too long");
	text = file_read(path, HISTORY_BYTES_MAX, NULL);
	if (text == NULL)
		return error_set(error, "could not read file \"%s\": %s", path, strerror(errno));
	ok = restore_history_parse(text, history, error);
	free(text);
	return ok;
}

/*
 * PostgreSQL names the target timeline as the parent even if recovery has stopped on an ancestor
 * (StartupXLOG() in xlog.c).  Undone WAL of that ancestor would then count as part of the history.
 * Returns the last entry that remains.
 */
static TimelineHistory *
drop_unreached_timelines(RestoreHistory *history)
{
	TimelineHistory *last = &history->entries[history->count - 1];

	for (; history->count > 1 && last[-1].switch_lsn >= last->switch_lsn; last--, history->count--)
		last[-1].switch_lsn = last->switch_lsn;
	return last;
}

/* Record in the history file which timeline was left, when and where, for restore_plan(). */
static bool
write_history(const Recovery *recovery, uint32_t timeline, RestoreHistory *history, Error *error)
{
	TimelineHistory *last = drop_unreached_timelines(history);
	char name[32];
	char *text = NULL;
	size_t length;
	FILE *file = open_memstream(&text, &length);
	bool ok;

	if (file == NULL)
		return error_set(error, "out of memory");
	snprintf(last->reason, sizeof(last->reason), RESTORE_REASON_PRINT, timeline,
			 recovery->stopped_at, (unsigned) plan_left_timeline(recovery->plan));
	if (recovery->left_end != 0)
		snprintf(last->reason + strlen(last->reason), sizeof(last->reason) - strlen(last->reason),
				 RESTORE_REASON_END, (unsigned) (recovery->left_end >> 32),
				 (unsigned) recovery->left_end);
	for (int i = 0; i < history->count; i++)
	{
		char lsn[24];

		lsn_to_text(history->entries[i].switch_lsn, lsn);
		fprintf(file, "%u\t%s\t%s\n", history->entries[i].timeline, lsn,
				history->entries[i].reason);
	}
	history_name(name, timeline);
	ok = fclose(file) == 0 ? scratch_put_file(recovery->settings->data_dir, name, text, error)
						   : error_set(error, "out of memory");
	free(text);
	return ok;
}

static bool
finish_timeline(const Recovery *recovery, Error *error)
{
	RestoreHistory history = { 0 };
	uint32_t timeline = 0;
	bool ok = restore_history_load(recovery->settings->data_dir, &timeline, &history, error) &&
			  history.count > 0 &&
			  (timeline > recovery->highest_timeline ||
			   error_set(error, "timeline %u is in use already", timeline)) &&
			  restore_check_end(recovery, recovery->settings,
								history.entries[history.count - 1].switch_lsn, error) &&
			  write_history(recovery, timeline, &history, error);

	free(history.entries);
	return ok;
}

/* The user's own backups can precede the migration. */
static bool
check_extension(const Recovery *recovery, PGconn *conn, Error *error)
{
	PGresult *result;

	if (!user_repository_is(backup_section(recovery->settings)))
		return true;
	result = local_server_query(conn, "SELECT FROM pg_extension WHERE extname = 'patroni_bgw'",
								NULL, error);
	if (result == NULL)
		return false;
	if (PQntuples(result) == 0)
		json_array_append_new(recovery->warnings,
							  json_sprintf("the restored database \"%s\" lacks the SQL interface: "
										   "run CREATE EXTENSION patroni_bgw there",
										   PQdb(conn)));
	PQclear(result);
	return true;
}

/*
 * PostgreSQL takes a segment that restore_command cannot write for the end of the WAL.  So if a volume
 * is full, put that cause first.  Returns false.
 */
static bool
explain_full_volume(const char *directory, uint32_t segment_bytes, Error *error)
{
	char wal[PATH_MAX];
	const char *const paths[] = { directory, wal };
	struct statvfs disk;

	snprintf(wal, sizeof(wal), "%s/pg_wal", directory);
	for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
		if (statvfs(paths[i], &disk) == 0 && disk.f_blocks > 0 &&
			disk.f_bavail * disk.f_frsize < 2 * (uint64_t) segment_bytes)
		{
			error_wrap(error, "the file system of \"%s\" became full during the recovery",
					   paths[i]);
			error_hint(error, "Make room, and repeat the command.");
			break;
		}
	return false;
}

/*
 * Recover what restore_fetch() has restored, and leave a cleanly stopped primary on a new timeline
 * that has the current system passwords.  Blocks.  No server runs afterwards in either case.
 */
bool
restore_recover(Recovery *recovery, Error *error)
{
	const Settings *settings = recovery->settings;
	const char *directory = settings->data_dir;
	const char *database = settings->database[0] != '\0' ? settings->database : "postgres";
	char program[PATH_MAX];
	ScratchServer server = { .program = program_path(settings, "postgres", program),
							 .data_dir = directory,
							 .progress = recovery->progress,
							 .context = recovery->context,
							 .replay = restore_replay_range(recovery->plan, directory,
															plan_stop_lsn(recovery->plan)) };
	PGconn *conn = NULL;
	bool ok =
		configure(recovery, error) && start_server(recovery, &server, error) &&
		scratch_wait(&server, error) &&
		(conn = scratch_connect(&server, settings, database, "UTF8", error)) != NULL &&
		local_server_run(conn, LOCK_TIMEOUT_SQL, NULL, error) &&
		restore_roles(recovery, conn, error) && restore_check_databases(recovery, conn, error) &&
		restore_subscriptions(recovery, conn, error) && check_extension(recovery, conn, error) &&
		restore_check_space(recovery, conn, error) &&
		(!settings->citus.is_enabled || restore_citus(recovery, conn, error));

	PQfinish(conn);
	stop_server(&server, ok);
	snprintf(recovery->last_commit, sizeof(recovery->last_commit), "%s",
			 server.last_commit[0] != '\0' ? server.last_commit : plan_last_commit(recovery->plan));
	if (!ok || !finish_timeline(recovery, error))
		return explain_full_volume(directory, server.replay.segment_bytes, error);
	return data_files_empty(directory, FILE_PREFIX, error) &&
		   data_files_empty(directory, "postmaster.opts", error) &&
		   directory_sync(directory, error);
}
