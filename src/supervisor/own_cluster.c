/*-------------------------------------------------------------------------
 *
 * own_cluster.c
 *      Records which cluster the data directory belongs to, and reports if another has replaced it.
 *
 * An empty node that finds an empty DCS cannot know of members that are down, and creates a new
 * cluster.  When those members return, they keep their records and exit.  Before that they enter
 * themselves in the key "roster", so that the new cluster's verdict reports them.
 *-------------------------------------------------------------------------
 */
#include "supervisor/own_cluster.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/hash.h"
#include "cluster/records/members_record.h"
#include "cluster/roster.h"
#include "daemon/log.h"
#include "daemon/process.h"
#include "node/member_record.h"
#include "node/roster_keeper.h"
#include "postgres/marks/data_members.h"
#include "postgres/postgres_dir.h"
#include "supervisor/supervisor_internal.h"

#define RETRY_MS   10000
#define REFRESH_MS 3600000 /* if only the revision has changed */
#define RESEND_MS  500
#define WRITE_MS   500 /* after which the supervisor continues beside the writer */

/* What is known of DATA_MEMBERS_FILE while the server runs. */
static struct
{
	char data_id[CLUSTER_DATA_ID_MAX];
	uint64_t hash;	/* of its text without the revision */
	int64_t due_ms; /* it is then written in any case */
	bool has_failed;
} stored;

/* The process that is writing that file. */
static struct
{
	pid_t pid; /* 0 = none */
	int result_fd;
} writer;

static uint64_t compared_revision;

/* Is the cluster in the DCS not that of the data directory? */
bool
own_cluster_is_replaced(const Supervisor *supervisor)
{
	const ClusterView *view = host_view(supervisor->host);
	const HaPostgres *postgres = host_last_postgres(supervisor->host);

	return view != NULL && view->system_identifier[0] != '\0' && postgres != NULL &&
		   postgres->data == HA_DATA_PRESENT && postgres->system_identifier != 0 &&
		   postgres->system_identifier != strtoull(view->system_identifier, NULL, 10);
}

/* Only the first of several failures is logged. */
static void
note_result(const Error *error)
{
	bool ok = error->message[0] == '\0';

	if (!ok && !stored.has_failed)
		log_error(LOG_LEVEL_WARNING, error);
	stored.has_failed = !ok;
	stored.due_ms = clock_now_ms() + (ok ? REFRESH_MS : RETRY_MS);
}

/* Wait for the result of the writer, if there is one.  False: it is still running. */
static bool
await_writer(int timeout_ms)
{
	Error error;

	if (writer.pid == 0)
		return true;
	if (poll(&(struct pollfd){ .fd = writer.result_fd, .events = POLLIN }, 1, timeout_ms) <= 0)
		return false;
	if (read(writer.result_fd, &error, sizeof(error)) != (ssize_t) sizeof(error))
	{
		error_clear(&error);
		error_set(&error, "the write of file \"" DATA_MEMBERS_FILE "\" was interrupted");
	}
	close(writer.result_fd);
	writer.pid = 0;
	note_result(&error);
	return true;
}

/* Start a process that writes the text, and then sends its Error.  False: see errno. */
static bool
start_writer(const char *data_directory, const char *text)
{
	int fds[2];
	pid_t pid;

	if (pipe2(fds, O_CLOEXEC) != 0)
		return false;
	if ((pid = process_fork()) == 0)
	{
		Error error = { 0 };

		process_child_init(fds[1]);
		if (data_members_write(data_directory, text, &error))
			error_clear(&error);
		_exit(write(3, &error, sizeof(error)) < 0);
	}
	close(fds[1]);
	if (pid < 0)
	{
		close(fds[0]);
		return false;
	}
	writer.pid = pid;
	writer.result_fd = fds[0];
	return true;
}

/*
 * Write and free the text, which may be NULL.  A stall is known only after health.disk_timeout, and
 * can itself change the view.  A child process therefore writes, so that the REST API keeps responding.
 */
static void
store(const Host *host, char *text)
{
	Error error = { 0 };

	if (text == NULL)
		return;
	if (start_writer(host_settings(host)->data_dir, text))
		(void) await_writer(WRITE_MS);
	else
	{
		error_set(&error, "could not start a process to write file \"" DATA_MEMBERS_FILE "\": %s",
				  strerror(errno));
		note_result(&error);
	}
	free(text);
}

/* The wait for the write must not delay a change of the leader. */
static bool
may_write(const Supervisor *supervisor, const ClusterView *view)
{
	const Member *leader = view->has_leader ? cluster_find_member(view, view->leader) : NULL;

	return leader != NULL && leader->role == ROLE_PRIMARY &&
		   task_running(supervisor->tasks) == HA_TASK_NONE && observe_hang(supervisor)[0] == '\0' &&
		   !own_cluster_is_replaced(supervisor);
}

/*
 * Keep DATA_MEMBERS_FILE up to date.  Called in each turn.  The file is created only in a directory
 * in which a server runs, because any other may be being replaced.
 */
void
own_cluster_record(const Supervisor *supervisor)
{
	const Host *host = supervisor->host;
	const ClusterView *view = host_view(host);
	bool is_running = postmaster_accepts(supervisor->postmaster);
	bool is_due;
	char *text;

	if (!await_writer(0))
	{
		/* the task may be emptying the directory when the disk returns */
		if (task_running(supervisor->tasks) != HA_TASK_NONE)
			(void) kill(writer.pid, SIGKILL);
		return;
	}
	is_due = clock_now_ms() >= stored.due_ms;
	if (!is_running)
		memset(&stored, 0, sizeof(stored));
	if (view == NULL)
		return;
	if (view->system_identifier[0] == '\0')
	{
		if (view->revision != compared_revision)
			store(host, member_record_after_loss(host));
		compared_revision = view->revision;
		stored.due_ms = 0;
		return;
	}
	if (!is_running || (!is_due && view->revision == compared_revision) ||
		!may_write(supervisor, view))
		return;
	compared_revision = view->revision;
	if (stored.data_id[0] == '\0')
		data_id_read(host_settings(host)->data_dir, stored.data_id);
	if ((text = member_record_text(host, stored.data_id, false)) == NULL)
		return;
	if (is_due || hash_text(text) != stored.hash)
		store(host, member_record_text(host, stored.data_id, true));
	stored.hash = hash_text(text);
	free(text);
}

/* Returns whether the roster has the entry; otherwise it is sent, unless that has just been done. */
static bool
enter_in_roster(Host *host, const char *data_id)
{
	static int64_t resend_ms;
	const char *name = host_settings(host)->name;
	json_t *roster;
	ClusterKey key;
	bool is_entered;

	if (!host_key(host, ROSTER_KEY, &key))
		key = (ClusterKey){ 0 };
	roster = roster_merge(key.value, host_view(host), 0);
	is_entered = roster_has_former_data(json_object_get(roster, name));
	if (!is_entered && clock_now_ms() >= resend_ms &&
		json_object_set_new(roster, name, json_pack("{s:s}", ROSTER_FORMER_DATA, data_id)) == 0)
	{
		roster_write_key(host, ROSTER_KEY, roster, key.version);
		resend_ms = clock_now_ms() + RESEND_MS;
	}
	json_decref(roster);
	return is_entered;
}

/*
 * Call this repeatedly when the supervisor must exit because of the system identifier.  If the data
 * has been a member under this scope, returns true until the roster says so, but at most for ttl.
 */
bool
own_cluster_delays_exit(const Supervisor *supervisor)
{
	static int64_t until_ms;
	json_t *record = member_record_read(supervisor->host);
	bool waits;

	if (record == NULL)
		return false;
	if (until_ms == 0)
	{
		until_ms = clock_now_ms() + host_settings(supervisor->host)->ttl_ms;
		log_write(LOG_LEVEL_WARNING, "this member " ROSTER_FORMER_DATA_TEXT,
				  "Its data is left as it is.", ROSTER_FORMER_DATA_HINT);
	}
	waits = !enter_in_roster(supervisor->host, members_record_data_id(record)) &&
			clock_now_ms() < until_ms;
	json_decref(record);
	return waits;
}
