/*-------------------------------------------------------------------------
 *
 * restore_recover.c
 *      Recovers the backup in the data directory to the target.
 *
 * The server accepts no clients and archives nothing, so a recovery that is abandoned leaves no
 * timeline in the repository.  Its WAL is archived when the member starts it.
 *
 * Sources: "Recovery Target" in PostgreSQL's manual, the messages of xlogrecovery.c, and
 * findNewestTimeLine() in timeline.c, which also looks for history files in pg_wal.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/text.h"
#include "postgres/describe.h"
#include "postgres/postgres_dir.h"
#include "postgres/data_files.h"
#include "postgres/member_files.h"
#include "postgres/program.h"

/* In the data directory, during the recovery. */
#define FILE_PREFIX "patroni.restore."
#define CONF_FILE	FILE_PREFIX "conf"
#define HBA_FILE	FILE_PREFIX "hba"

#define HISTORY_BYTES_MAX ((size_t) 256 << 20)
#define POLL_MS			  50

typedef struct Server
{
	pid_t pid; /* 0 = it has exited */
	int log_fd;
	char line[ERROR_TEXT_MAX]; /* the beginning of the current line of its log */
	size_t length;
	char fatal[ERROR_TEXT_MAX]; /* the first such message */
	char progress[64];
} Server;

static bool
data_path(char path[PATH_MAX], const char *directory, const char *name, Error *error)
{
	return path_join(path, PATH_MAX, directory, name) ||
		   error_set(error, "data directory name is too long");
}

static bool
write_file(const char *directory, const char *name, const char *text, Error *error)
{
	char path[PATH_MAX];

	return data_path(path, directory, name, error) &&
		   file_replace(path, text, strlen(text), data_directory_file_mode(directory), error);
}

/* --- the configuration --- */

static void
put_value(FILE *file, const char *value)
{
	fputs(" = '", file);
	for (; *value != '\0'; value++)
	{
		if (*value == '\'' || *value == '\\')
			fputc(*value, file);
		fputc(*value, file);
	}
	fputs("'\n", file);
}

/* Not on the command line: the empty targets in the member's file would count as a second one. */
static bool
write_target(const Recovery *recovery, const char *restore_command, Error *error)
{
	Lsn stop = (Lsn) number_of(recovery->plan, "stop_lsn");
	char path[PATH_MAX];
	char *text = NULL;
	size_t length;
	FILE *file;
	bool ok;

	if (!conf_path(recovery->settings, path, sizeof(path)) ||
		(file = open_memstream(&text, &length)) == NULL)
		return error_set(error, "out of memory");
	fputs("include", file);
	put_value(file, path);
	fputs("restore_command", file);
	put_value(file, restore_command);
	fprintf(file, "recovery_target_timeline = '%u'\n",
			(unsigned) number_of(recovery->plan, "timeline"));
	/* a login trigger could reject our sessions, or write */
	if (number_of(recovery->plan, "major") >= 17)
		fputs("event_triggers = off\n", file);
	if (stop != 0)
		fprintf(file, "recovery_target_lsn = '%X/%X'\n", (unsigned) (stop >> 32), (unsigned) stop);
	ok = fclose(file) == 0 ? write_file(recovery->settings->data_dir, CONF_FILE, text, error)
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
		 conf_write_all(settings, (int) number_of(recovery->plan, "major") * 10000, "", "", false,
						&ignored, error) &&
		 write_target(recovery, json_string_value(command), error) &&
		 write_file(settings->data_dir, HBA_FILE, "local all all trust\n", error) &&
		 write_file(settings->data_dir, "recovery.signal", "", error);
	json_decref(command);
	config_problems_free(&ignored);
	for (uint32_t id = (uint32_t) number_of(recovery->plan, "timeline");
		 ok && id < recovery->highest_timeline; id++)
		ok = history_file_place(settings->data_dir, id + 1, 1, 1, error);
	return ok;
}

/* --- the server --- */

static bool
start_server(const Settings *settings, Server *server, Error *error)
{
	char program[PATH_MAX];
	char conf[PATH_MAX];
	char hba[PATH_MAX];
	const char *const words[] = {
		program_path(settings, "postgres", program),
		"-D",
		settings->data_dir,
		conf,
		hba,
		/* only this user can connect */
		"--listen_addresses=",
		"--port=5432",
		"--unix_socket_directories=.",
		"--unix_socket_permissions=0700",
		"--hot_standby=off",
		"--recovery_target_action=promote",
		"--recovery_target_inclusive=off",
		"--recovery_min_apply_delay=0",
		"--restart_after_crash=off",
		/* nothing outside is changed */
		"--archive_mode=on",
		"--archive_command=",
		"--archive_library=",
		"--archive_cleanup_command=",
		"--recovery_end_command=",
		"--max_logical_replication_workers=0",
		"--cron.launch_active_jobs=off",
		"--patroni.lease_page=",
		"--patroni.socket=",
		"--synchronous_standby_names=",
		/* for read_line() */
		"--logging_collector=off",
		"--log_destination=stderr",
		"--log_min_messages=warning",
		"--lc_messages=C",
		NULL,
	};
	int ends[2];

	snprintf(conf, sizeof(conf), "--config-file=%s/" CONF_FILE, settings->data_dir);
	snprintf(hba, sizeof(hba), "--hba_file=%s/" HBA_FILE, settings->data_dir);
	if (pipe2(ends, O_CLOEXEC) != 0)
		return error_set(error, "could not create a pipe: %s", strerror(errno));
	server->pid = program_start(&(Program){ .words = words, .error_fd = ends[1] }, error);
	close(ends[1]);
	server->log_fd = ends[0];
	if (server->pid > 0)
		return true;
	close(ends[0]);
	server->pid = 0;
	return false;
}

/* What follows the first occurrence of "marker"; NULL if there is none. */
static const char *
find_after(const char *line, const char *marker)
{
	const char *found = strstr(line, marker);

	return found != NULL ? found + strlen(marker) : NULL;
}

static void
read_line(Recovery *recovery, Server *server, const char *line)
{
	const char *text;

	if ((text = find_after(line, "last completed transaction was at log time ")) != NULL)
		snprintf(recovery->last_commit, sizeof(recovery->last_commit), "%.60s", text);
	else if ((text = find_after(line, "restored log file \"")) != NULL &&
			 strstr(text, ".history") == NULL)
		snprintf(server->progress, sizeof(server->progress), "replaying WAL: %.24s", text);
	else if (server->fatal[0] == '\0' && ((text = find_after(line, "FATAL:  ")) != NULL ||
										  (text = find_after(line, "PANIC:  ")) != NULL))
		snprintf(server->fatal, sizeof(server->fatal), "%.900s", text);
}

/* Pass on a part of the server's log.  False if there was none within POLL_MS. */
static bool
read_log(Recovery *recovery, Server *server)
{
	struct pollfd log = { .fd = server->log_fd, .events = POLLIN };
	char bytes[8192];
	ssize_t count = poll(&log, 1, POLL_MS) > 0 ? read(log.fd, bytes, sizeof(bytes)) : 0;

	if (count <= 0)
		return false;
	(void) fwrite(bytes, 1, (size_t) count, stderr);
	for (ssize_t i = 0; i < count; i++)
	{
		if (bytes[i] == '\n')
		{
			server->line[server->length] = '\0';
			server->length = 0;
			read_line(recovery, server, server->line);
		}
		else if (server->length < sizeof(server->line) - 1)
			server->line[server->length++] = bytes[i];
	}
	return true;
}

/* Waits up to POLL_MS. */
static bool
server_runs(Recovery *recovery, Server *server)
{
	if (server->pid != 0 && waitpid(server->pid, NULL, WNOHANG) == server->pid)
		server->pid = 0;
	while (read_log(recovery, server) && server->pid == 0)
		continue;
	return server->pid != 0;
}

/* Without hot_standby, the status is "ready" only after the promotion. */
static bool
wait_for_promotion(Recovery *recovery, Server *server, Error *error)
{
	while (server_runs(recovery, server))
	{
		PostmasterFile file;

		if (postmaster_file_read(recovery->settings->data_dir, &file) &&
			strcmp(file.status, "ready") == 0)
			return true;
		if (!recovery->progress(recovery->context, server->progress))
			return error_set(error, "the recovery was canceled");
	}
	error_set(error, "%s", server->fatal[0] != '\0' ? server->fatal : "the server has exited");
	if (recovery->last_commit[0] != '\0')
		error_detail(error, "The last replayed transaction ended at %s.", recovery->last_commit);
	return false;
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
	if (!data_path(path, data_directory, name, error))
		return false;
	text = file_read(path, HISTORY_BYTES_MAX, NULL);
	if (text == NULL)
		return error_set(error, "could not read file \"%s\": %s", path, strerror(errno));
	ok = restore_history_parse(text, history, error);
	free(text);
	return ok;
}

/* Without a target, PostgreSQL takes a segment that it cannot get for the end of the WAL. */
static bool
check_end(const Recovery *recovery, const TimelineHistory *end, Error *error)
{
	ControlFile control;
	Lsn minimum;

	if (number_of(recovery->plan, "stop_lsn") != 0)
		return true;
	if (!control_file_load(recovery->settings->data_dir, &control, error))
		return false;
	minimum = restore_minimum_end(recovery, control.wal_segment_size);
	return end->switch_lsn >= minimum || restore_report_gap(end->switch_lsn, minimum, error);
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
			 recovery->stopped_at, (unsigned) number_of(recovery->plan, "left_timeline"));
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
	ok = fclose(file) == 0 ? write_file(recovery->settings->data_dir, name, text, error)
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
			  check_end(recovery, &history.entries[history.count - 1], error) &&
			  write_history(recovery, timeline, &history, error);

	free(history.entries);
	return ok;
}

/*
 * Recover what restore_fetch() has restored, and leave a cleanly stopped primary on a new timeline
 * that has the current system passwords.  Blocks.  No server runs afterwards in either case.
 */
bool
restore_recover(Recovery *recovery, Error *error)
{
	const char *directory = recovery->settings->data_dir;
	Server server = { .progress = "replaying WAL" };
	PGconn *conn = NULL;
	bool ok;

	if (!configure(recovery, error) || !start_server(recovery->settings, &server, error))
		return false;
	ok = wait_for_promotion(recovery, &server, error) &&
		 (conn = restore_connect(recovery->settings, server.pid, error)) != NULL &&
		 restore_roles(recovery, conn, error) && restore_check_databases(recovery, conn, error);
	PQfinish(conn);
	if (server.pid != 0)
		(void) kill(server.pid, ok ? SIGINT : SIGQUIT);
	while (server_runs(recovery, &server))
		continue;
	close(server.log_fd);
	return ok && finish_timeline(recovery, error) &&
		   data_files_empty(directory, FILE_PREFIX, error) &&
		   data_files_empty(directory, "postmaster.opts", error) &&
		   directory_sync(directory, error);
}
