/*-------------------------------------------------------------------------
 *
 * scratch_server.c
 *      The private server of a verification, a restore, a copy and a major upgrade.
 *
 * Invariants:
 *  (1) It has no TCP port, and only its owner can use its socket.
 *  (2) It does not archive, join the cluster, or run subscriptions or scheduled jobs.
 *  (3) It exits with this process.
 *  (4) After scratch_configure(), it uses none of the backup's configuration and has no background
 *      workers.  Unless the caller asks otherwise, the WAL creates tablespaces inside the data
 *      directory (backend/scratch_server.c).  A library of an earlier version, which would not see
 *      to that, refuses to start because the lease page does not exist.
 *
 * Sources: "Recovery Target" in PostgreSQL's manual, and the messages of xlogrecovery.c and xlog.c.
 *-------------------------------------------------------------------------
 */
#include "ctl/scratch_server.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "config/backup_settings.h"
#include "config/config_internal.h"
#include "config/rotation.h"
#include "config/seal.h"
#include "ctl/local_server.h"
#include "postgres/data_files.h"
#include "postgres/own_conf.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"
#include "postgres/session.h"

/* In the data directory, from scratch_configure() to scratch_unconfigure(). */
#define FILE_PREFIX	   "patroni.scratch."
#define CONF_FILE	   FILE_PREFIX "conf"
#define HBA_FILE	   FILE_PREFIX "hba"
#define KEPT_AUTO_FILE FILE_PREFIX "auto"
#define AUTO_FILE	   "postgresql.auto.conf"

#define POLL_US	  20000
#define WORDS_MAX 128

/* A tenth of a volume stays free, within these limits.  A member needs less (ha/space_plan.c). */
#define RESERVE_MIN_BYTES (INT64_C(128) << 20)
#define RESERVE_MAX_BYTES (INT64_C(1) << 30)

/* Invariants (1) and (2).  The command line overrides all configuration files. */
static const char *const isolation[] = {
	"--listen_addresses=",
	"--port=5432",
	"--unix_socket_directories=.",
	"--unix_socket_permissions=0700",
	"--archive_command=",
	"--archive_library=",
	"--archive_cleanup_command=",
	"--recovery_end_command=",
	"--primary_conninfo=",
	"--synchronous_standby_names=",
	"--max_logical_replication_workers=0",
	"--cron.launch_active_jobs=off",
	"--patroni.hold_workers=on",
	"--patroni.socket=",
	"--restart_after_crash=off",
	/* for read_line() */
	"--logging_collector=off",
	"--log_destination=stderr",
	"--log_min_messages=warning",
	"--lc_messages=C",
	NULL,
};

/* --- the files --- */

static bool
data_path(char path[PATH_MAX], const char *data_dir, const char *name, Error *error)
{
	return path_join(path, PATH_MAX, data_dir, name) ||
		   error_set(error, "data directory name is too long");
}

/* Replace a file of a data directory durably.  False: see "error". */
bool
scratch_put_file(const char *data_dir, const char *name, const char *text, Error *error)
{
	char path[PATH_MAX];

	return data_path(path, data_dir, name, error) &&
		   file_replace(path, text, strlen(text), data_directory_file_mode(data_dir), error);
}

/* Write a line of postgresql.conf.  The caller checks the stream. */
void
scratch_put_setting(FILE *file, const char *name, const char *value)
{
	fprintf(file, "%s = '", name);
	for (; *value != '\0'; value++)
	{
		if (*value == '\'' || *value == '\\')
			fputc(*value, file);
		fputc(*value, file);
	}
	fputs("'\n", file);
}

static bool
rename_if_exists(const char *data_dir, const char *name, const char *new_name, Error *error)
{
	char from[PATH_MAX];
	char to[PATH_MAX];

	return data_path(from, data_dir, name, error) && data_path(to, data_dir, new_name, error) &&
		   (rename(from, to) == 0 || errno == ENOENT ||
			error_set(error, "could not rename file \"%s\": %s", from, strerror(errno)));
}

/* Extensions may be needed to replay their WAL and to read their tables. */
static void
put_libraries(FILE *file, const ScratchRecovery *recovery)
{
	static const char name[] = "shared_preload_libraries";
	const Settings *member = recovery->member;
	char own[PATH_MAX] = "";
	char all[PATH_MAX + 16];

	if (member != NULL && !own_conf_in_force(member, name, own, sizeof(own)) &&
		!value_to_text(settings_value(member, "postgresql", "parameters", name), own, sizeof(own)))
		own[0] = '\0';
	snprintf(all, sizeof(all), "%s%spatroni_bgw", own, own[0] != '\0' ? "," : "");
	scratch_put_setting(file, name, all);
	if (recovery->uses_locations)
		fputs("patroni.lease_page = ''\n", file);
	else
		fputs("patroni_verify.scratch = on\nallow_in_place_tablespaces = on\n"
			  "patroni.lease_page = '/verify-needs-patroni_bgw-1.3'\n",
			  file);
}

/*
 * Write recovery_target_timeline for the backup in a directory.  PostgreSQL requires the history file
 * for a number, even for the backup's own timeline (validateRecoveryParameters() in xlogrecovery.c).
 */
void
scratch_put_timeline(FILE *file, const char *data_dir, uint32_t timeline)
{
	ControlFile control;

	if (control_file_load(data_dir, &control, NULL) && control.checkpoint_timeline == timeline &&
		control.minimum_recovery_timeline <= timeline)
		fputs("recovery_target_timeline = 'current'\n", file);
	else
		fprintf(file, "recovery_target_timeline = '%u'\n", timeline);
}

static bool
put_configuration(FILE *file, const ScratchRecovery *recovery, Error *error)
{
	const char *data_dir = recovery->source->data_dir;
	char hba[PATH_MAX];
	ControlFile control;
	json_t *command;
	int major;

	if (!control_file_load(data_dir, &control, error) ||
		!data_directory_version(data_dir, &major, error) ||
		!data_path(hba, data_dir, HBA_FILE, error))
		return false;
	command = backup_wal_command(recovery->source, NULL, "--no-archive-async archive-get %f %p");
	if (command == NULL)
		return error_set(error, "out of memory");
	scratch_put_setting(file, "restore_command", json_string_value(command));
	json_decref(command);
	scratch_put_setting(file, "hba_file", hba);
	put_libraries(file, recovery);
	/* the limit of prepared transactions may have been raised since the backup */
	fprintf(file,
			"ident_file = '/dev/null'\nhot_standby = off\nmax_worker_processes = 0\n"
			"autovacuum = off\nhuge_pages = off\nmax_wal_size = 256MB\n"
			"recovery_target_action = promote\nrecovery_target_inclusive = off\n"
			"max_replication_slots = 1000\nmax_prepared_transactions = %d\n"
			"max_locks_per_transaction = %d\n",
			control.max_prepared_transactions + 1000, control.max_locks_per_transaction);
	/* a login trigger could reject our sessions, or write */
	if (major >= 17)
		fputs("event_triggers = off\n", file);
	if (major >= 18)
		fputs("max_active_replication_origins = 1000\n", file);
	if (recovery->timeline != 0)
		scratch_put_timeline(file, data_dir, recovery->timeline);
	if (recovery->stop != 0)
		fprintf(file, "recovery_target_lsn = '%X/%X'\n", (unsigned) (recovery->stop >> 32),
				(unsigned) recovery->stop);
	fputs(recovery->settings, file);
	return true;
}

/* Prepare a restored backup, once, for scratch_start() without options.  False: see "error". */
bool
scratch_configure(const ScratchRecovery *recovery, Error *error)
{
	const char *data_dir = recovery->source->data_dir;
	char *text = NULL;
	size_t length;
	FILE *file = open_memstream(&text, &length);
	bool ok = file != NULL && put_configuration(file, recovery, error);

	if (file == NULL || fclose(file) != 0)
		ok = error_set(error, "out of memory");
	ok = ok && rename_if_exists(data_dir, AUTO_FILE, KEPT_AUTO_FILE, error) &&
		 scratch_put_file(data_dir, CONF_FILE, text, error) &&
		 scratch_put_file(data_dir, HBA_FILE, "local all all trust\n", error) &&
		 scratch_put_file(data_dir, "recovery.signal", "", error);
	free(text);
	return ok;
}

/* Return to the backup's own configuration files.  False: see "error". */
bool
scratch_unconfigure(const char *data_dir, Error *error)
{
	return rename_if_exists(data_dir, KEPT_AUTO_FILE, AUTO_FILE, error) &&
		   data_files_empty(data_dir, FILE_PREFIX, error) &&
		   data_files_empty(data_dir, "postmaster.", error) && directory_sync(data_dir, error);
}

/* Would "bytes" more leave enough for a member on the volume of "path"?  If not, see "error". */
bool
scratch_has_room(const char *path, int64_t bytes, Error *error)
{
	char real[PATH_MAX];
	struct statvfs disk;
	int64_t free_bytes;
	int64_t reserve;

	if (path_join(real, sizeof(real), path, "../" SCRATCH_EVICT_FILE) && access(real, F_OK) == 0)
		return error_set(error, "the member on this node needs the space of \"%s\"", path);
	if (statvfs(path, &disk) != 0)
		return error_set(error, "could not access directory \"%s\": %s", path, strerror(errno));
	free_bytes = (int64_t) (disk.f_bavail * disk.f_frsize);
	reserve = (int64_t) (disk.f_blocks / 10 * disk.f_frsize);
	if (reserve < RESERVE_MIN_BYTES)
		reserve = RESERVE_MIN_BYTES;
	if (reserve > RESERVE_MAX_BYTES)
		reserve = RESERVE_MAX_BYTES;
	if (free_bytes >= bytes + reserve)
		return true;
	if (realpath(path, real) != NULL)
		path = real;
	if (bytes == 0)
		return error_set(error,
						 "\"%s\" has less than %lld MB free, which must remain for other uses",
						 path, (long long) (reserve >> 20));
	/* the need is rounded up, so that it never equals what is free */
	return error_set(error,
					 "\"%s\" has %lld MB free, but at least %lld MB are needed, of which %lld MB "
					 "must remain for other uses",
					 path, (long long) (free_bytes >> 20),
					 (long long) ((bytes + reserve) >> 20) + 1, (long long) (reserve >> 20));
}

/* --- the log --- */

/* What follows the first occurrence of "marker"; NULL if there is none. */
static const char *
find_after(const char *line, const char *marker)
{
	const char *found = strstr(line, marker);

	return found != NULL ? found + strlen(marker) : NULL;
}

static void
read_line(ScratchServer *server, const char *line)
{
	const char *text;

	server->has_replayed |= strstr(line, "redo starts at ") != NULL;
	/* a restartpoint reports this in a sentence */
	if ((text = find_after(line, " completed transaction was at log time ")) != NULL)
		snprintf(server->last_commit, sizeof(server->last_commit), "%.*s",
				 (int) strnlen(text, 60) - (line[strlen(line) - 1] == '.'), text);
	else if ((text = find_after(line, "restored log file \"")) != NULL &&
			 strstr(text, ".history") == NULL)
		wal_progress(&server->replay, "replaying", text, server->activity);
	else if (server->fatal[0] == '\0' && ((text = find_after(line, "FATAL:  ")) != NULL ||
										  (text = find_after(line, "PANIC:  ")) != NULL))
		snprintf(server->fatal, sizeof(server->fatal), "%.900s", text);
}

/* The log is a file, because a pipe would block the server while the caller runs a query. */
static void
read_log(ScratchServer *server)
{
	char bytes[8192];
	ssize_t count;

	while ((count = pread(server->log_fd, bytes, sizeof(bytes), server->log_offset)) > 0)
	{
		server->log_offset += count;
		if (server->echoes_log)
		{
			(void) fwrite(bytes, 1, (size_t) count, stderr);
			(void) fallocate(server->log_fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
							 server->log_offset);
		}
		for (ssize_t i = 0; i < count; i++)
		{
			if (bytes[i] == '\n')
			{
				server->line[server->length] = '\0';
				server->length = 0;
				read_line(server, server->line);
			}
			else if (server->length < sizeof(server->line) - 1)
				server->line[server->length++] = bytes[i];
		}
	}
}

/* --- the process --- */

/*
 * Start the server as the effective user, with further arguments that end with NULL.  If "options"
 * is NULL, it uses the files of scratch_configure().  The caller calls scratch_stop() in any case.
 * False: see "error".
 */
bool
scratch_start(ScratchServer *server, const char *const *options, Error *error)
{
	const char *words[WORDS_MAX] = { server->program, "-D", server->data_dir };
	char conf[PATH_MAX + 64];
	int count = 3;
	pid_t pid;

	for (const char *const *word = isolation; *word != NULL; word++)
		words[count++] = *word;
	snprintf(conf, sizeof(conf), "--config-file=%s/" CONF_FILE, server->data_dir);
	if (options == NULL)
		words[count++] = conf;
	for (; options != NULL && *options != NULL; options++)
	{
		if (count == WORDS_MAX - 1)
			return error_set(error, "too many options for the server");
		words[count++] = *options;
	}
	server->echoes_log = server->log_fd == 0;
	if (server->echoes_log)
		server->log_fd = memfd_create("log", MFD_CLOEXEC);
	if (server->log_fd < 0 || fcntl(server->log_fd, F_SETFL, O_APPEND) != 0)
		return error_set(error, "could not open the server's log: %s", strerror(errno));
	server->log_offset = lseek(server->log_fd, 0, SEEK_END);
	snprintf(server->activity, sizeof(server->activity), "replaying WAL");
	pid = program_start(&(Program){ .words = words,
									.input_fd = PROGRAM_NO_FILE,
									.output_fd = server->log_fd,
									.error_fd = server->log_fd,
									.directory = "/",
									.death_signal = SIGQUIT },
						error);
	server->pid = pid > 0 ? pid : 0;
	return pid > 0;
}

/* Also updates the fields that come from the log.  Does not wait. */
bool
scratch_is_running(ScratchServer *server)
{
	if (server->pid == 0)
		return false;
	if (waitpid(server->pid, &server->status, WNOHANG) != 0)
		server->pid = 0;
	read_log(server);
	return server->pid != 0;
}

/*
 * Wait until the server accepts connections; without hot_standby, that is after its promotion.
 * False, with "error": it has exited, or it still runs and "progress" has canceled the wait.
 */
bool
scratch_wait(ScratchServer *server, Error *error)
{
	for (; scratch_is_running(server); usleep(POLL_US))
	{
		PostmasterFile file;

		if (postmaster_file_read(server->data_dir, &file) && strcmp(file.status, "ready") == 0 &&
			(file.pid == server->pid || postmaster_is_alive(server->data_dir, file.pid)))
			return true;
		if (server->progress != NULL && !server->progress(server->context, server->activity))
			return error_set(error, "the recovery was canceled");
	}
	error_set(error, "%s", server->fatal[0] != '\0' ? server->fatal : "the server has exited");
	if (server->last_commit[0] != '\0')
		error_detail(error, "The last replayed transaction ended at %s.", server->last_commit);
	return false;
}

/* Send SIGINT or SIGQUIT if the server runs, and wait for its exit.  Can be repeated. */
void
scratch_stop(ScratchServer *server, int signal_number)
{
	if (server->pid != 0)
		(void) kill(server->pid, signal_number);
	while (scratch_is_running(server))
		usleep(POLL_US);
	if (server->echoes_log)
	{
		close(server->log_fd);
		server->log_fd = 0;
		server->echoes_log = false;
	}
}

/* --- sessions --- */

/* Its permanent name, borrowed; during rotate-password the settings have another.  "" = not set. */
const char *
scratch_superuser(const Settings *settings)
{
	const json_t *written =
		secret_as_written(settings->document, "postgresql.authentication.superuser.username");

	if (strcmp(settings->superuser.username, ROTATION_TEMPORARY_ROLE) != 0)
		return settings->superuser.username;
	return json_is_string(written) ? json_string_value(written) : "";
}

/*
 * A session of that user, which the caller closes.  With the encoding SQL_ASCII, the names that it
 * reads can be used in any database.  NULL: see "error".
 */
PGconn *
scratch_connect(const ScratchServer *server, const Settings *settings, const char *database,
				const char *encoding, Error *error)
{
	char host[64];
	const SessionTarget target = { .kind = SESSION_UNLOGGED,
								   .host = host,
								   .port = SCRATCH_PORT,
								   .database = database,
								   .user = scratch_superuser(settings),
								   .parameters = SESSION_PARAMETERS("client_encoding", encoding),
								   .settings = "-c client_min_messages=error " SCRATCH_NO_PLUGINS };
	PGconn *conn;

	/* the path of the data directory may be too long for a socket */
	snprintf(host, sizeof(host), "/proc/%d/cwd", (int) server->pid);
	conn = session_open(&target, error);
	if (conn == NULL)
		error_wrap(error, "could not connect to the restored server");
	return conn;
}

/* For each row of "query", run the statement in its second column in the database of its first. */
bool
scratch_run_in_databases(PGconn *conn, const char *query, Error *error)
{
	PGresult *result = local_server_query(conn, query, NULL, error);
	bool ok = result != NULL;

	for (int i = 0; ok && i < PQntuples(result); i++)
	{
		PGconn *other = session_open_database(conn, PQgetvalue(result, i, 0), error);

		ok = other != NULL && local_server_run(other, PQgetvalue(result, i, 1), NULL, error);
		PQfinish(other);
	}
	PQclear(result);
	return ok;
}

/* Release the locks of prepared transactions, which nobody finishes here.  False: see "error". */
bool
scratch_roll_back_prepared(PGconn *conn, Error *error)
{
	return scratch_run_in_databases(
		conn,
		"SELECT database, format('ROLLBACK PREPARED %L', gid) FROM pg_prepared_xacts "
		"JOIN pg_database ON datname = database WHERE datallowconn",
		error);
}
