/*-------------------------------------------------------------------------
 *
 * test_task_durable.c
 *      What tasks leave on disk for the time after a power loss, and what they do with it.
 *
 * The programs are shell scripts, and fsync() and syncfs() are replaced to record their calls.
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/file_system.h"
#include "postgres/marks/data_bootstrap.h"
#include "postgres/empty_lock.h"
#include "supervisor/task/task_work.h"

#define PATIENCE_MS 60000
#define MAKE_DATA \
	"mkdir -p data/global data/base/1 data/pg_tblspc wal space/PG_15 other\n" \
	"echo 15 > data/PG_VERSION\n" \
	"touch data/global/pg_control data/base/1/table wal/segment space/PG_15/index other/file\n" \
	"ln -s \"$PWD/wal\" data/pg_wal; ln -s \"$PWD/space\" data/pg_tblspc/16384\n" \
	"ln -s \"$PWD/other\" data/log; ln -s nowhere data/dangling; mkfifo data/pipe\n"
#define METHOD \
	"{\"postgresql\": {\"create_replica_methods\": [\"mine\"]," \
	" \"mine\": {\"command\": \"./method\", \"no_leader\": true}}}"

static char directory[64];
static Settings settings;
static struct event_base *base;
static ProcessTable *processes;
static Postmaster *postmaster;
static TaskRunner *runner;
static bool is_over;
static HaTaskOutcome outcome;
static char message[1024];
static const char *failing; /* the file on which fsync() fails */
static int n_removed;

/* Append "CALL ./NAME" to the file "flushed", if the data directory is still marked. */
static int
record(const char *call, int fd)
{
	char link[64];
	char path[PATH_MAX] = "";
	int log;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if (readlink(link, path, sizeof(path) - 1) < (ssize_t) strlen(directory) ||
		data_mark_get(settings.data_dir) == DATA_MARK_NONE)
		return 0;
	log = open("flushed", O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	dprintf(log, "%s .%s\n", call, path + strlen(directory));
	close(log);
	errno = EIO;
	return failing != NULL && strstr(path, failing) != NULL ? -1 : 0;
}

int
fsync(int fd)
{
	return record("fsync", fd);
}

int
syncfs(int fd)
{
	return record("syncfs", fd);
}

static bool
was_recorded(const char *line)
{
	char *text = file_read("flushed", (size_t) 1 << 20, NULL);
	bool found = text != NULL && strstr(text, line) != NULL;

	free(text);
	return found;
}

static void
shell(const char *command)
{
	assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c) */
}

static void
done(void *context, const TaskResult *result)
{
	(void) context;
	is_over = true;
	outcome = result->outcome;
	snprintf(message, sizeof(message), "%s", result->message != NULL ? result->message : "");
}

static int
set_up(void **state)
{
	const PostmasterOps postmaster_ops = { 0 };
	const TaskOps ops = { .done = done };

	(void) state;
	snprintf(directory, sizeof(directory), "/tmp/test_task_durable.XXXXXX");
	if (mkdtemp(directory) == NULL || chdir(directory) != 0)
		return -1;
	settings_init(&settings);
	snprintf(settings.name, sizeof(settings.name), "node1");
	snprintf(settings.data_dir, sizeof(settings.data_dir), "%s/data", directory);
	snprintf(settings.config_dir, sizeof(settings.config_dir), "%s/data", directory);
	snprintf(settings.config_base_name, sizeof(settings.config_base_name), "postgresql");
	snprintf(settings.pgpass, sizeof(settings.pgpass), "%s/pgpass", directory);
	snprintf(settings.bin_dir, sizeof(settings.bin_dir), "%s", directory);
	settings.port = 5555;
	base = event_base_new();
	processes = process_table_create(base);
	postmaster = postmaster_create(base, processes, &postmaster_ops);
	runner = task_runner_create(base, processes, postmaster, &ops);
	failing = NULL;
	n_removed = 0;
	return 0;
}

static int
tear_down(void **state)
{
	char command[128];

	(void) state;
	task_runner_free(runner);
	postmaster_free(postmaster);
	process_table_free(processes);
	event_base_free(base);
	settings_free(&settings);
	snprintf(command, sizeof(command), "rm -rf '%s'", directory);
	return chdir("/") == 0 && system(command) == 0 ? 0 : -1; /* NOLINT(cert-env33-c) */
}

/* Run a task to its end, with this script as both the replica method and initdb. */
static HaTaskOutcome
run(HaTask task, const char *script)
{
	const TaskRequest request = { .task = task };
	int64_t end_ms = clock_now_ms() + PATIENCE_MS;
	char text[1024];
	Error error;

	snprintf(text, sizeof(text), "#!/bin/sh -e\n%s", script);
	assert_true(file_replace("method", text, strlen(text), 0700, &error));
	assert_true(file_replace("initdb", text, strlen(text), 0700, &error));
	json_decref(settings.document);
	settings.document = json_loads(METHOD, 0, NULL);
	is_over = false;
	assert_true(task_start(runner, &request, &settings, &error));
	while (!is_over)
	{
		assert_true(clock_now_ms() < end_ms);
		event_base_loop(base, EVLOOP_NONBLOCK);
		usleep(10000);
	}
	return outcome;
}

static void
assert_flushed_before_unmarked(void)
{
	assert_true(was_recorded("fsync ./data/base/1/table\n"));
	assert_true(was_recorded("fsync ./data/base/1\n"));
	assert_true(was_recorded("fsync ./wal/segment\n"));
	assert_true(was_recorded("fsync ./space/PG_15/index\n"));
	assert_true(was_recorded("fsync ./space\n"));
	assert_false(was_recorded("./other"));
	assert_int_equal(data_mark_get(settings.data_dir), DATA_MARK_NONE);
}

static void
clone_is_flushed(void **state)
{
	int n_setups;

	(void) state;
	assert_int_equal(run(HA_TASK_BASEBACKUP, MAKE_DATA), HA_TASK_OK);
	assert_flushed_before_unmarked();
	assert_false(data_bootstrap_get(settings.data_dir, &n_setups));
}

static void
large_clone_flushes_each_file_system(void **state)
{
	(void) state;
	assert_int_equal(run(HA_TASK_BASEBACKUP, MAKE_DATA "cd data/base; seq 2 5001 | xargs touch\n"),
					 HA_TASK_OK);
	if (!file_system_can_sync(settings.data_dir))
	{
		assert_flushed_before_unmarked();
		return;
	}
	assert_true(was_recorded("syncfs ./data\n"));
	assert_true(was_recorded("syncfs ./wal\n"));
	assert_true(was_recorded("syncfs ./space\n"));
	assert_false(was_recorded("fsync ./data/base/1/table\n"));
}

static void
clone_that_cannot_be_flushed_stays_unfinished(void **state)
{
	(void) state;
	failing = "index";
	assert_int_equal(run(HA_TASK_BASEBACKUP, MAKE_DATA), HA_TASK_FAILED);
	assert_non_null(strstr(message, "index\" to disk: Input/output error"));
	assert_int_equal(data_mark_get(settings.data_dir), DATA_MARK_CLONE);
}

static void
new_cluster_is_flushed_and_noted(void **state)
{
	int n_setups;

	(void) state;
	assert_int_equal(run(HA_TASK_INITDB, MAKE_DATA), HA_TASK_OK);
	assert_flushed_before_unmarked();
	assert_true(was_recorded("fsync ./data.patroni-bootstrap"));
	assert_true(data_bootstrap_get(settings.data_dir, &n_setups));
}

static void
note_applies_only_to_data_that_a_supervisor_has_started(void **state)
{
	int n_setups;

	(void) state;
	shell(MAKE_DATA "echo postgres > data/postmaster.opts; touch -d '1 hour ago' data/*.opts");
	assert_true(data_bootstrap_set(settings.data_dir, 1, NULL));
	assert_true(data_bootstrap_get(settings.data_dir, &n_setups));
	assert_int_equal(n_setups, 1);

	shell("touch -d '1 hour' data/postmaster.opts");
	assert_false(data_bootstrap_get(settings.data_dir, &n_setups));
	shell(": > data/postmaster.opts; touch -d '1 hour' data/postmaster.opts");
	assert_true(data_bootstrap_get(settings.data_dir, &n_setups));
	shell("echo --patroni.lease_page=/x > data/postmaster.opts; touch -d '1 hour' data/*.opts");
	assert_true(data_bootstrap_get(settings.data_dir, &n_setups));

	/* a backup is restored into the directory; the times of files advance in ticks */
	shell("sleep 0.05; touch new; mv new data/global/pg_control");
	assert_false(data_bootstrap_get(settings.data_dir, &n_setups));
}

static void
count_removed(const char *path)
{
	(void) path;
	n_removed++;
}

static void
only_empty_lock_files_are_removed(void **state)
{
	(void) state;
	shell("mkdir data 'a, b' c; : > data/postmaster.pid; : > c/.s.PGSQL.5556.lock\n"
		  "head -c 60 /dev/zero > 'a, b/.s.PGSQL.5555.lock'; echo 1 > c/.s.PGSQL.5555.lock\n"
		  "echo \"unix_socket_directories = '$PWD/c , \\\"$PWD/a, b\\\"'\" > data/postgresql.conf");
	empty_locks_remove(&settings, count_removed);
	assert_int_equal(n_removed, 2);
	shell("test -e c/.s.PGSQL.5555.lock -a -e c/.s.PGSQL.5556.lock");
}

static void
empty_lock_file_of_a_running_server_stays(void **state)
{
	(void) state;
	shell("mkdir data; cp /bin/sleep postgres; cd data; : > postmaster.pid\n"
		  "echo \"unix_socket_directories = ''\" > postgresql.conf\n"
		  "../postgres 60 & echo $! > ../pid\n"
		  "until readlink /proc/$!/exe | grep -q postgres; do sleep 0.01; done");
	empty_locks_remove(&settings, count_removed);
	shell("kill $(cat pid)");
	assert_int_equal(n_removed, 0);
}

int
main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(clone_is_flushed),
		TEST(large_clone_flushes_each_file_system),
		TEST(clone_that_cannot_be_flushed_stays_unfinished),
		TEST(new_cluster_is_flushed_and_noted),
		TEST(note_applies_only_to_data_that_a_supervisor_has_started),
		TEST(only_empty_lock_files_are_removed),
		TEST(empty_lock_file_of_a_running_server_stays),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
