/*-------------------------------------------------------------------------
 *
 * test_task.c
 *      Every task on a member where nothing works: each ends with a result and
 *      a reason, and no process of a task crashes.  With the sanitizers this
 *      walks the error paths that a healthy cluster never takes.
 *
 *-------------------------------------------------------------------------
 */
#include <arpa/inet.h>
#include <dirent.h>
#include <limits.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "postgres/control_files.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"
#include "supervisor/task/task.h"

#define PATIENCE_MS 120000
#define N_TASKS		((int) HA_TASK_MOVE_DATA_ASIDE)

static char base_directory[64];

/* One member for each task, so that all of them fail at the same time. */
typedef struct Trial
{
	Settings settings;
	Postmaster *postmaster;
	TaskRunner *runner;
	HaTask task;
	pid_t server; /* what stands in for a running one; 0 = none */
	HaTaskOutcome outcome;
	bool is_over;
	char message[1024];
} Trial;

static Trial trials[N_TASKS + 1];

static void
done(void *context, const TaskResult *result)
{
	Trial *trial = context;

	trial->is_over = true;
	trial->outcome = result->outcome;
	snprintf(trial->message, sizeof(trial->message), "%s",
			 result->message != NULL ? result->message : "");
}

static void
log_line(void *context, int level, const char *message, const char *detail, const char *hint)
{
	const Trial *trial = context;

	(void) detail;
	(void) hint;
	if (level > 0)
		print_message("  %s: %s\n", ha_task_name(trial->task), message);
}

/* A socket of ours on this machine; it listens, or its port is refused. */
static int
own_port(bool listens, int *port)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
	socklen_t size = sizeof(address);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_true(fd >= 0);
	assert_int_equal(bind(fd, (struct sockaddr *) &address, sizeof(address)), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *) &address, &size), 0);
	if (listens)
		assert_int_equal(listen(fd, 64), 0);
	*port = ntohs(address.sin_port);
	return fd;
}

static void
put(const Trial *trial, const char *name, const char *text, size_t length)
{
	char path[PATH_MAX];
	Error error;

	assert_true(path_join(path, sizeof(path), trial->settings.data_dir, name));
	assert_true(file_replace(path, text, length, 0600, &error));
}

typedef enum Data
{
	DATA_NONE,
	DATA_DAMAGED,
	DATA_STANDBY, /* and its server runs for those tasks that need one */
} Data;

/* A process that is called postgres and works in the data directory. */
static pid_t
stand_in(const Trial *trial)
{
	char program[PATH_MAX];
	char command[2 * PATH_MAX];
	char text[PATH_MAX + 64];
	int length;
	pid_t pid;

	snprintf(program, sizeof(program), "%s/%d/postgres", base_directory, (int) trial->task);
	snprintf(command, sizeof(command), "mkdir '%s/%d' && cp \"$(command -v sleep)\" '%s'",
			 base_directory, (int) trial->task, program);
	assert_int_equal(system(command), 0);
	pid = process_fork();
	if (pid == 0)
	{
		process_child_init(-1);
		if (chdir(trial->settings.data_dir) == 0)
			execl(program, "postgres", "1000", NULL);
		_exit(1);
	}
	assert_true(pid > 0);
	length = snprintf(text, sizeof(text), "%d\n%s\n1\n%d\n%s\n127.0.0.1\n\nstandby\n", (int) pid,
					  trial->settings.data_dir, trial->settings.port, base_directory);
	put(trial, "postmaster.pid", text, (size_t) length);
	while (!postmaster_is_alive(trial->settings.data_dir, pid))
		usleep(1000);
	return pid;
}

static void
begin(Trial *trial, HaTask task, Data data, int port)
{
	Settings *settings = &trial->settings;
	char path[PATH_MAX];

	memset(trial, 0, sizeof(*trial));
	trial->task = task;
	settings_init(settings);
	snprintf(settings->name, sizeof(settings->name), "node1");
	snprintf(settings->scope, sizeof(settings->scope), "batman");
	snprintf(settings->data_dir, sizeof(settings->data_dir), "%s/data %d", base_directory,
			 (int) task);
	snprintf(settings->pgpass, sizeof(settings->pgpass), "%s/pgpass %d", base_directory,
			 (int) task);
	/* no program of a server is there */
	snprintf(settings->bin_dir, sizeof(settings->bin_dir), "%s/no programs", base_directory);
	snprintf(settings->listen_addresses, sizeof(settings->listen_addresses), "127.0.0.1");
	snprintf(settings->superuser.username, sizeof(settings->superuser.username), "postgres");
	snprintf(settings->replication.username, sizeof(settings->replication.username), "replicator");
	settings->port = port;
	settings->document = json_pack("{s:{}, s:{}}", "postgresql", "bootstrap");
	if (data == DATA_NONE)
		return;
	assert_int_equal(mkdir(settings->data_dir, 0700), 0);
	for (const char *const *name = (const char *const[]){ "global", "pg_wal", "pg_tblspc", NULL };
		 *name != NULL; name++)
	{
		assert_true(path_join(path, sizeof(path), settings->data_dir, *name));
		assert_int_equal(mkdir(path, 0700), 0);
	}
	put(trial, "PG_VERSION", "15\n", 3);
	if (data == DATA_STANDBY)
	{
		char control[8192] = "";

		memcpy(control, control_files[0].bytes, sizeof(control_files[0].bytes));
		put(trial, "global/pg_control", control, sizeof(control));
		put(trial, "standby.signal", "", 0);
		if (task == HA_TASK_CHECK_DIVERGENCE || task == HA_TASK_POST_BOOTSTRAP)
			trial->server = stand_in(trial);
		return;
	}
	put(trial, "global/pg_control", "\1\2\3", 3);
	put(trial, "pg_wal/00000002.history", "nonsense\n", 9);
	put(trial, "postmaster.pid", "1\nnowhere\n1\n0\n\n\n", 16);
}

/* All tasks at once; "url" of the member to copy from or to follow. */
static void
run_all(Data data, int port, const char *url, bool must_kill)
{
	struct event_base *base = event_base_new();
	ProcessTable *processes = process_table_create(base);
	int64_t end_ms = clock_now_ms() + PATIENCE_MS;
	int n_left = N_TASKS;

	for (int i = 1; i <= N_TASKS; i++)
	{
		Trial *trial = &trials[i];
		const PostmasterOps postmaster_ops = { .context = trial };
		const TaskOps ops = { .context = trial, .done = done, .log = log_line };
		const TaskRequest request = {
			.task = (HaTask) i, .id = (uint64_t) i, .member = "node2", .conn_url = url, .slot = ""
		};
		Error error;

		begin(trial, (HaTask) i, data, port);
		trial->postmaster = postmaster_create(base, processes, &postmaster_ops);
		assert_true(postmaster_configure(trial->postmaster, &trial->settings, &error));
		trial->runner = task_runner_create(base, processes, trial->postmaster, &ops);
		assert_true(task_start(trial->runner, &request, &trial->settings, &error));
	}
	while (n_left > 0)
	{
		assert_true(clock_now_ms() < end_ms);
		event_base_loop(base, EVLOOP_ONCE);
		n_left = 0;
		for (int i = 1; i <= N_TASKS; i++)
		{
			n_left += !trials[i].is_over;
			if (must_kill)
				task_cancel(trials[i].runner);
		}
	}
	for (int i = 1; i <= N_TASKS; i++)
	{
		Trial *trial = &trials[i];

		print_message("  %s: %d %s\n", ha_task_name(trial->task), (int) trial->outcome,
					  trial->message);
		if (trial->outcome != HA_TASK_CANCELLED &&
			strstr(trial->message, "process of task") != NULL)
			fail_msg("%s: %s", ha_task_name(trial->task), trial->message);
		if (trial->outcome != HA_TASK_OK)
			assert_true(trial->message[0] != '\0');
		if (trial->server != 0)
			kill(trial->server, SIGKILL);
		task_runner_free(trial->runner);
		postmaster_free(trial->postmaster);
		settings_free(&trial->settings);
	}
	process_table_free(processes);
	event_base_free(base);
}

static int
make_directory(void **state)
{
	(void) state;
	snprintf(base_directory, sizeof(base_directory), "/tmp/test_task.XXXXXX");
	return mkdtemp(base_directory) != NULL ? 0 : -1;
}

static int
remove_directory(void **state)
{
	char command[128];

	(void) state;
	snprintf(command, sizeof(command), "rm -r '%s'", base_directory);
	return system(command) == 0 ? 0 : -1;
}

static void
test_nobody_is_there(void **state)
{
	int port;
	int fd = own_port(false, &port);

	(void) state;
	run_all(DATA_NONE, port, "", false);
	close(fd);
}

static void
test_everybody_refuses(void **state)
{
	char url[64];
	int port;
	int fd = own_port(false, &port);

	(void) state;
	snprintf(url, sizeof(url), "postgres://127.0.0.1:%d/postgres", port);
	run_all(DATA_DAMAGED, port, url, false);
	close(fd);
}

/* The own server and the others accept, and then only "talk" does something. */
static void
run_with_server(void (*talk)(int connection), bool must_kill)
{
	char url[64];
	int port;
	int fd = own_port(true, &port);
	pid_t server = 0;

	if (talk != NULL && (server = process_fork()) == 0)
	{
		for (;;)
		{
			int connection = accept(fd, NULL, NULL);

			talk(connection);
			close(connection);
		}
	}
	snprintf(url, sizeof(url), "postgres://127.0.0.1:%d/postgres", port);
	run_all(DATA_STANDBY, port, url, must_kill);
	close(fd);
	if (server > 0)
		kill(server, SIGKILL);
}

static void
test_everybody_is_silent(void **state)
{
	(void) state;
	run_with_server(NULL, false);
}

static void
test_all_are_cancelled(void **state)
{
	(void) state;
	run_with_server(NULL, true);
}

static void
talk_http(int connection)
{
	static const char answer[] = "HTTP/1.0 400 Bad Request\r\n\r\n";

	(void) !write(connection, answer, sizeof(answer) - 1);
}

static void
test_everybody_talks_nonsense(void **state)
{
	(void) state;
	run_with_server(talk_http, false);
}

/* An error as the server sends it: protocol version 3, message "E". */
static void
talk_refusal(int connection)
{
	static const char answer[] = "E\0\0\0\x26SFATAL\0C28P01\0Mwrong password for you\0";
	char request[1024];

	/* first it asks for TLS */
	(void) !read(connection, request, sizeof(request));
	(void) !write(connection, "N", 1);
	(void) !read(connection, request, sizeof(request));
	(void) !write(connection, answer, sizeof(answer));
	(void) !read(connection, request, sizeof(request));
}

static void
test_passwords_are_wrong(void **state)
{
	(void) state;
	run_with_server(talk_refusal, false);
}

static void
test_urls_are_nonsense(void **state)
{
	int port;
	int fd = own_port(false, &port);

	(void) state;
	run_all(DATA_STANDBY, port, "postgres://[::1/%zz", false);
	close(fd);
}

int
main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, make_directory, remove_directory)
	const struct CMUnitTest tests[] = {
		TEST(test_nobody_is_there),		TEST(test_everybody_refuses),
		TEST(test_everybody_is_silent), TEST(test_everybody_talks_nonsense),
		TEST(test_passwords_are_wrong), TEST(test_all_are_cancelled),
		TEST(test_urls_are_nonsense),
	};

	signal(SIGPIPE, SIG_IGN);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
