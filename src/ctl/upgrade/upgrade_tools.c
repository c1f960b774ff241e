/*-------------------------------------------------------------------------
 *
 * upgrade_tools.c
 *      The programs and queries of a major upgrade.
 *
 * While they run, the agent shows that it is alive, and ends them if the phase has changed.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "cluster/records/upgrade_plan.h"
#include "ctl/local_server.h"
#include "ctl/scratch_server.h"
#include "postgres/postgres_files.h"
#include "postgres/program.h"
#include "postgres/session.h"

#define POLL_MS		 5
#define START_MS	 60000 /* as in pg_ctl */
#define JOBS_MAX	 8
#define OUTPUT_SHOWN 700 /* bytes from the end of a failed program's output */
#define LOG_READ_MAX (64 << 20)

/* A program sees the shards of its own server, and reaches no other node. */
#define CITUS_SETTINGS "-c citus.override_table_visibility=off -c citus.enable_ddl_propagation=off"

/* Format a text that lives until the end of the step.  Exits if out of memory. */
const char *
upgrade_text(Upgrade *up, const char *format, ...)
{
	va_list args;
	char *text;
	json_t *kept;
	int length;

	va_start(args, format);
	length = vasprintf(&text, format, args);
	va_end(args);
	kept = length >= 0 ? json_string_nocheck(text) : NULL;
	if (json_array_append_new(up->texts, kept) != 0)
		exit(ctl_fail("out of memory"));
	free(text);
	return json_string_value(kept);
}

/* Client programs connect as upgrade_connect() has.  pg_upgrade uses both versions. */
static pid_t
start(Upgrade *up, const char *program, const char *const *words, int output)
{
	const char *arguments[OPTION_WORDS_MAX] = { program };
	const Program tool = { .words = arguments,
						   .output_fd = output,
						   .error_fd = output,
						   .directory = access(up->work_dir, X_OK) == 0 ? up->work_dir : "/",
						   .death_signal = SIGKILL,
						   .session = up->conn,
						   .settings = upgrade_has_citus(up) ? CITUS_SETTINGS : NULL,
						   .version_num = strcmp(words[0], "pg_upgrade") != 0 &&
												  PQstatus(up->conn) == CONNECTION_OK
											  ? PQserverVersion(up->conn)
											  : up->old.major * 10000 };
	int count = 1;

	for (words++; *words != NULL && count < OPTION_WORDS_MAX - 1; words++)
		if (**words != '\0')
			arguments[count++] = *words;
	return program_start(&tool, up->error);
}

/* Log all of the output, and return its last lines as one. */
static const char *
report_output(Upgrade *up, int fd)
{
	size_t length = 0;
	char *text = lseek(fd, 0, SEEK_SET) == 0 ? file_read_fd(fd, INT_MAX, &length) : NULL;
	const char *shown = "";
	char *rest = text;

	if (text != NULL)
		fputs(text, stderr);
	for (const char *line; (line = strsep(&rest, "\n")) != NULL;)
		if (line[0] != '\0' && strstr(line, "  ok") == NULL &&
			(size_t) (line - text) + strlen(line) + OUTPUT_SHOWN >= length)
			shown = upgrade_text(up, "%s %s", shown, line);
	free(text);
	return shown;
}

/* Run a program of this directory, or of PATH if that is NULL.  Empty words are left out. */
bool
upgrade_run(Upgrade *up, const char *directory, const char *const *words)
{
	const char *program =
		directory != NULL ? upgrade_text(up, "%s/%s", directory, words[0]) : words[0];
	int output = memfd_create("output", MFD_CLOEXEC);
	pid_t pid = output >= 0 ? start(up, program, words, output) : -1;
	int status = -1;

	if (output < 0)
		(void) upgrade_file_error(up, "run", program);
	while (pid > 0 && waitpid(pid, &status, WNOHANG) == 0)
	{
		/* the supervisor kills the program's children too, and starts a new agent */
		if (!upgrade_tick(up))
			exit(CTL_EXIT_OK);
		usleep(POLL_MS * 1000);
	}
	if (pid > 0 && status != 0)
		error_set(up->error, "%s failed:%s", words[0], report_output(up, output));
	if (output >= 0)
		close(output);
	return status == 0;
}

typedef struct ServerStart
{
	Upgrade *up;
	int64_t deadline_ms;
} ServerStart;

/* ScratchServer.progress */
static bool
may_wait(void *context, const char *text)
{
	const ServerStart *waiting = context;

	(void) text;
	if (!upgrade_tick(waiting->up))
		exit(CTL_EXIT_OK);
	return clock_now_ms() < waiting->deadline_ms;
}

/*
 * Start a temporary server with options that are separated by spaces, and wait until it accepts
 * connections.  It replaces the previous one.  False: see up->error->
 */
bool
upgrade_start_server(Upgrade *up, const UpgradeSide *side, const char *options)
{
	static ScratchServer server;
	static ServerStart waiting;
	const char *words[OPTION_WORDS_MAX] = { NULL };

	for (int count = 0; *(options += strspn(options, " ")) != '\0'; count++)
	{
		if (count == OPTION_WORDS_MAX - 1)
			return error_set(up->error, "too many options for the server");
		words[count] = upgrade_text(up, "%.*s", (int) strcspn(options, " "), options);
		options += strlen(words[count]);
	}
	scratch_stop(&server, SIGQUIT);
	if (server.log_fd > 0)
		close(server.log_fd);
	waiting = (ServerStart){ up, clock_now_ms() + START_MS };
	server = (ScratchServer){ .program = upgrade_text(up, "%s/postgres", side->bin_dir),
							  .data_dir = side->data_dir,
							  .log_fd = memfd_create("log", MFD_CLOEXEC),
							  .progress = may_wait,
							  .context = &waiting };
	if (!scratch_start(&server, words, up->error))
		return false;
	return scratch_wait(&server, up->error) ||
		   error_set(up->error, "postgres %s:%s",
					 server.pid != 0 ? "did not start in time" : "failed",
					 report_output(up, server.log_fd));
}

/* Create a side's data directory.  pg_upgrade copies the locale and the encoding itself. */
bool
upgrade_initdb(Upgrade *up, const UpgradeSide *side)
{
	const char *no_checksums = side->major >= 18 ? "--no-data-checksums" : "";
	ControlFile control;

	return control_file_load(up->old.data_dir, &control, up->error) &&

		   upgrade_run(
			   up, side->bin_dir,
			   UPGRADE_WORDS("initdb", "-D", side->data_dir, "-U", upgrade_plan_user(up->plan),
							 "--no-sync", "--auth=reject", "--locale=C", "--encoding=UTF8",
							 upgrade_text(up, "--wal-segsize=%u", control.wal_segment_size >> 20),
							 control.data_checksum_version != 0 ? "--data-checksums" : no_checksums,
							 data_directory_file_mode(up->old.data_dir) & S_IRGRP
								 ? "--allow-group-access"
								 : "",
							 side->wal_dir[0] != '\0' ? "--waldir" : "", side->wal_dir));
}

/*
 * Options for a temporary server: the member's configuration, without anything that reaches
 * beyond the server.  upgrade_make_plan() has checked that the paths need no quoting.
 */
const char *
upgrade_isolation_options(Upgrade *up, const UpgradeSide *side)
{
	return upgrade_text(
		up,
		"-c external_pid_file=%s/pid "
		"-c unix_socket_directories=%s -c data_directory=%s -c listen_addresses= "
		"-c %s -c synchronous_standby_names= -c max_slot_wal_keep_size=-1 "
		"-c shared_buffers=128MB -c huge_pages=off -c default_transaction_read_only=off "
		"-c logging_collector=off -c log_destination=stderr -c log_statement=none",
		up->work_dir, up->work_dir, side->data_dir,
		/* the old server has to keep the WAL that is not archived yet */
		side == &up->old ? "archive_command=" : "archive_mode=off");
}

/* The same for a server that the agent connects to. */
const char *
upgrade_server_options(Upgrade *up, const UpgradeSide *side)
{
	return upgrade_text(up, "-c config_file=%s/server.conf -c hba_file=%s/hba.conf -c ssl=off %s",
						up->work_dir, up->work_dir, upgrade_isolation_options(up, side));
}

/* pg_upgrade's own output often omits a full disk.  Add it to the error if one of its logs has it. */
static void
mention_full_disk(Upgrade *up, const char *reports)
{
	const char *full = upgrade_text(up, "%s", strerror(ENOSPC));
	glob_t logs = { 0 };

	(void) glob(upgrade_text(up, "%s/*/log/*.log", reports), 0, NULL, &logs);
	for (size_t i = 0; i < logs.gl_pathc && strstr(up->error->message, full) == NULL; i++)
	{
		char *text = file_read(logs.gl_pathv[i], LOG_READ_MAX, NULL);

		if (text != NULL && strstr(text, full) != NULL)
			error_wrap(up->error, "%s reports \"%s\"", strrchr(logs.gl_pathv[i], '/') + 1, full);
		free(text);
	}
	globfree(&logs);
}

static void
replace_in_error(Upgrade *up, const char *from, const char *to)
{
	const char *rest = up->error->message;
	const char *done = "";

	for (const char *at; (at = strstr(rest, from)) != NULL; rest = at + strlen(from))
		done = upgrade_text(up, "%s%.*s%s", done, (int) (at - rest), rest, to);
	error_set(up->error, "%s", upgrade_text(up, "%s%s", done, rest));
}

/* The reports of a failed pg_upgrade would be removed with the new data directory. */
static void
keep_reports(Upgrade *up)
{
	const char *reports = upgrade_text(up, "%s/pg_upgrade_output.d", up->new.data_dir);
	const char *kept =
		upgrade_text(up, "%s.pg_upgrade-%s", up->old.data_dir, upgrade_plan_id(up->plan));
	bool is_kept = rename(reports, kept) == 0;

	if (is_kept)
		replace_in_error(up, reports, kept);
	mention_full_disk(up, is_kept ? kept : reports);
	if (is_kept)
		error_wrap(up->error, "see the files in \"%s\"", kept);
}

/* Run pg_upgrade --link, or only its check against the running server.  Flushes nothing. */
bool
upgrade_pg_upgrade(Upgrade *up, const UpgradeSide *from, bool only_checks)
{
	long n_jobs = sysconf(_SC_NPROCESSORS_ONLN);

	if (upgrade_run(
			up, up->new.bin_dir,
			UPGRADE_WORDS("pg_upgrade", "--link", only_checks ? "--check" : "--no-sync",
						  upgrade_text(up, "--jobs=%ld", n_jobs < JOBS_MAX ? n_jobs : JOBS_MAX),
						  "-U", upgrade_plan_user(up->plan), "-s", up->work_dir, "-b",
						  up->old.bin_dir, "-B", up->new.bin_dir, "-d", from->data_dir, "-D",
						  up->new.data_dir, "-p", only_checks ? PQport(up->conn) : UPGRADE_PORT,
						  "-P", UPGRADE_PORT, "-o", upgrade_server_options(up, from), "-O",
						  upgrade_server_options(up, &up->new))))
		return true;
	keep_reports(up);
	return false;
}

/* The connection to this member's server, which belongs to "up". */
PGconn *
upgrade_connect(Upgrade *up)
{
	if (PQstatus(up->conn) != CONNECTION_OK)
	{
		PQfinish(up->conn);
		up->conn = local_server_connect(&up->agent->settings, up->error);
	}
	return up->conn;
}

/* Connect to the leader as pg_rewind does.  The caller closes the connection. */
PGconn *
upgrade_connect_leader(Upgrade *up)
{
	const Settings *settings = &up->agent->settings;
	const Credentials *user = settings->rewind.exists ? &settings->rewind : &settings->superuser;
	const ClusterView *view = store_view(up->agent->store);
	const Member *leader = view->has_leader ? cluster_find_member(view, view->leader) : NULL;
	const char *url = up->follower.source[0] != '\0' ? up->follower.source : NULL;
	char conninfo[CONNINFO_MAX];
	PGconn *conn = NULL;

	if (url == NULL && leader != NULL)
		url = leader->conn_url;
	if (url == NULL)
		error_set(up->error, "the cluster has no leader");
	else if (conninfo_for_tool(settings, user, url, NULL, conninfo, sizeof(conninfo), up->error))
		conn = session_open(&(SessionTarget){ .conninfo = conninfo, .password = user->password },
							up->error);
	return conn;
}

/*
 * The first value of a statement's result, as by upgrade_text(); "" for none or null.
 * "parameter" is $1 unless it is NULL.  If "conn" is NULL, the error is left as it is.
 */
const char *
upgrade_query(Upgrade *up, PGconn *conn, const char *sql, const char *parameter)
{
	const char *value = NULL;
	PGresult *result;

	if (conn == NULL)
		return NULL;
	(void) PQsendQueryParams(conn, sql, parameter != NULL, NULL, &parameter, NULL, NULL, 0);
	while (PQconsumeInput(conn) && PQisBusy(conn))
		if (poll(&(struct pollfd){ .fd = PQsocket(conn), .events = POLLIN }, 1, 1000) == 0 &&
			!upgrade_tick(up))
			exit(CTL_EXIT_OK);
	while ((result = PQgetResult(conn)) != NULL)
	{
		if (PQresultStatus(result) == PGRES_TUPLES_OK || PQresultStatus(result) == PGRES_COMMAND_OK)
			value = upgrade_text(up, "%s", PQntuples(result) > 0 ? PQgetvalue(result, 0, 0) : "");
		PQclear(result);
	}
	if (value == NULL)
		(void) session_error(conn, up->error);
	return value;
}
