/*-------------------------------------------------------------------------
 *
 * test_task_tool.c
 *      The operator's commands are real programs.  Each test runs a shell
 *      script in a real task.
 *
 *-------------------------------------------------------------------------
 */
#include <fcntl.h>
#include <limits.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "supervisor/task/task_work.h"

#define PATIENCE_MS 60000
/* In a SILENCE_TEST, a task that reports nothing is killed after this time; SLEEP is longer. */
#define SILENCE_MS 4000
#define SLEEP	   "sleep 6\n"
#define MAKE_DATA  "mkdir -p data && echo 15 > data/PG_VERSION\n"
/* It leaves the process group, ignores SIGTERM, and writes until the test has ended. */
#define WRITER \
	"setsid sh -c 'trap \"\" TERM; mkdir -p data; echo $$ > pid.new; mv pid.new pid\n" \
	"  while test -e method; do echo x > data/file; sleep 0.1; done' &\n" \
	"until test -e pid; do sleep 0.1; done\n"

static char directory[64];
static Settings settings;
static struct event_base *base;
static ProcessTable *processes;
static Postmaster *postmaster;
static TaskRunner *runner;
static bool is_over;
static HaTaskOutcome outcome;
static char message[1024];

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
	const TaskOps ops = { .done = done,
						  .progress_timeout_ms = *state != NULL ? *(int *) *state : 0 };

	snprintf(directory, sizeof(directory), "/tmp/test_task_tool.XXXXXX");
	if (mkdtemp(directory) == NULL || chdir(directory) != 0)
		return -1;
	settings_init(&settings);
	snprintf(settings.name, sizeof(settings.name), "node1");
	snprintf(settings.scope, sizeof(settings.scope), "main");
	snprintf(settings.data_dir, sizeof(settings.data_dir), "%s/data", directory);
	snprintf(settings.pgpass, sizeof(settings.pgpass), "%s/pgpass", directory);
	snprintf(settings.bin_dir, sizeof(settings.bin_dir), "%s", directory);
	base = event_base_new();
	processes = process_table_create(base);
	postmaster = postmaster_create(base, processes, &postmaster_ops);
	runner = task_runner_create(base, processes, postmaster, &ops);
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

static void
write_script(const char *name, const char *text)
{
	FILE *file = fopen(name, "we");

	assert_non_null(file);
	fprintf(file, "#!/bin/sh\n%s", text);
	assert_int_equal(fclose(file), 0);
	assert_int_equal(chmod(name, 0700), 0);
}

static void
start(HaTask task, const char *document)
{
	const TaskRequest request = { .task = task };
	Error error;

	json_decref(settings.document);
	settings.document = json_loads(document, 0, NULL);
	assert_non_null(settings.document);
	is_over = false;
	assert_true(task_start(runner, &request, &settings, &error));
}

/* A replica method with a relative path and these further keys. */
static void
start_method(const char *script, const char *keys)
{
	char document[512];

	write_script("method", script);
	snprintf(document, sizeof(document),
			 "{\"postgresql\": {\"create_replica_methods\": [\"mine\"],"
			 " \"mine\": {\"command\": \"./method\", \"no_leader\": true%s}}}",
			 keys);
	start(HA_TASK_BASEBACKUP, document);
}

/* Run the loop until this file exists, or with NULL until the task has ended. */
static void
wait_for(const char *name)
{
	int64_t end_ms = clock_now_ms() + PATIENCE_MS;

	while (name != NULL ? access(name, F_OK) != 0 : !is_over)
	{
		assert_true(clock_now_ms() < end_ms);
		event_base_loop(base, EVLOOP_NONBLOCK);
		usleep(10000);
	}
}

static void
assert_succeeds(void)
{
	wait_for(NULL);
	assert_string_equal(message, "");
	assert_int_equal(outcome, HA_TASK_OK);
}

static void
assert_file(const char *name, const char *expected)
{
	char *text = file_read(name, 4096, NULL);

	assert_non_null(text);
	assert_string_equal(text, expected);
	free(text);
}

static bool
writer_runs(void)
{
	char *text = file_read("pid", 64, NULL);
	char state;

	assert_non_null(text);
	state = process_look((pid_t) strtol(text, NULL, 10), NULL);
	free(text);
	return state != 0 && state != 'Z';
}

/* The event loop does not run meanwhile, as if the supervisor had been killed. */
static void
wait_until_writer_exits(void)
{
	int64_t end_ms = clock_now_ms() + PATIENCE_MS;

	while (writer_runs())
	{
		assert_true(clock_now_ms() < end_ms);
		usleep(10000);
	}
}

static void
method_gets_patronis_arguments(void **state)
{
	char expected[512];

	(void) state;
	start_method("printf '%s\\n' \"$@\" > arguments\n" MAKE_DATA,
				 ", \"keep_data\": false, \"ratio\": 0.5, \"whole\": 2.0, \"role\": \"mine\","
				 " \"nothing\": null, \"list\": [\"it's\", 1, {\"a\": true}]");
	assert_succeeds();
	snprintf(expected, sizeof(expected),
			 "--no_leader=True\n--keep_data=False\n--ratio=0.5\n--whole=2.0\n--role=replica\n"
			 "--nothing=None\n--list=[\"it's\", 1, {'a': True}]\n--scope=main\n"
			 "--datadir=%s/data\n--connstring=\n",
			 directory);
	assert_file("arguments", expected);
}

static void
no_params_keeps_own_keys(void **state)
{
	(void) state;
	start_method("echo \"$@\" > arguments\n" MAKE_DATA,
				 ", \"no_params\": true, \"keep_data\": true, \"stanza\": \"main\"");
	assert_succeeds();
	assert_file("arguments", "--stanza=main\n");

	assert_int_equal(rename("data", "old"), 0);
	write_script("method", "echo \"$@\" > arguments\nexit 1\n");
	start(HA_TASK_INITDB, "{\"bootstrap\": {\"method\": \"mine\", \"mine\": {\"command\": "
						  "\"./method\", \"no_params\": true, \"delta\": true}}}");
	wait_for(NULL);
	assert_file("arguments", "--delta=True\n");
}

static void
method_inherits_nothing(void **state)
{
	int fd = open("/dev/zero", O_RDONLY); /* NOLINT(android-cloexec-open) */

	(void) state;
	setenv("PATRONI_SUPERUSER_PASSWORD", "secret", 1);
	start_method("{ cat; env | grep PATRONI_SUPERUSER; sh -c 'exec ls /proc/self/fd'\n"
				 "  yes | head -n 1; } > seen 2>&1\n" MAKE_DATA,
				 "");
	assert_succeeds();
	unsetenv("PATRONI_SUPERUSER_PASSWORD");
	close(fd);
	/* 3 is the directory that ls reads; yes(1) complains if SIGPIPE is ignored */
	assert_file("seen", "0\n1\n2\n3\ny\n");
}

static void
silent_method_is_not_killed(void **state)
{
	(void) state;
	start_method("exec > /dev/null 2>&1\n" SLEEP MAKE_DATA, "");
	assert_succeeds();
}

static void
tool_lives_while_a_child_works(void **state)
{
	(void) state;
	write_script("initdb", "sh -c 'for i in 1 2 3 4 5 6; do sleep 1; done'\n" MAKE_DATA);
	start(HA_TASK_INITDB, "{}");
	assert_succeeds();
}

static void
hanging_tool_is_killed_with_its_children(void **state)
{
	(void) state;
	write_script("initdb", "setsid sleep 100 &\necho $! > pid\nwait\n");
	start(HA_TASK_INITDB, "{}");
	wait_for(NULL);
	assert_non_null(strstr(message, "no progress"));
	wait_until_writer_exits();
}

static void
daemon_outlives_the_task(void **state)
{
	(void) state;
	start_method("(while test -e method && ! test -e go; do sleep 0.1; done\n"
				 " echo 'a line of the daemon' && touch alive) &\n" MAKE_DATA,
				 "");
	assert_succeeds();
	write_script("go", "");
	wait_for("alive");
}

static void
failed_method_leaves_no_writer(void **state)
{
	(void) state;
	start_method(WRITER "exit 3\n", "");
	wait_for(NULL);
	assert_non_null(strstr(message, "exit code 3"));
	assert_false(writer_runs());
	assert_int_not_equal(access("data/file", F_OK), 0);
}

static void
cancelled_method_leaves_no_writer(void **state)
{
	(void) state;
	start_method(WRITER "wait\n", "");
	wait_for("pid");
	task_cancel(runner);
	wait_for(NULL);
	assert_int_equal(outcome, HA_TASK_CANCELLED);
	assert_false(writer_runs());
}

/* Like the WAL receiver of pg_basebackup, this child does not notice that its parent is gone. */
static void
killed_task_leaves_no_writer(void **state)
{
	(void) state;
	start_method("(trap '' TERM; while test -e method; do sleep 0.1; done) &\n"
				 "echo $! > pid.new; mv pid.new pid\n"
				 "while test -e method && ! test -e go; do sleep 0.1; done\n"
				 "kill -KILL $PPID\n",
				 "");
	wait_for("pid");
	write_script("go", "");
	wait_until_writer_exits();
}

static void
pause_at_the_target_is_refused(void **state)
{
	(void) state;
	write_script("method",
				 MAKE_DATA "touch ran data/recovery.signal\n"
						   "printf '%s\\n' \"recovery_target_name = 'a'\" "
						   "\"recovery_target_action = 'shutdown'\" > data/postgresql.auto.conf\n");
	start(HA_TASK_INITDB,
		  "{\"bootstrap\": {\"method\": \"mine\", \"mine\": {\"command\": \"./method\", "
		  "\"recovery_conf\": {\"recovery_target_name\": \"a\", \"recovery_target_action\": "
		  "\"pause\"}}}}");
	wait_for(NULL);
	assert_int_equal(outcome, HA_TASK_IMPOSSIBLE);
	assert_non_null(strstr(message, "recovery_target_action \"pause\" is not supported"));
	assert_int_not_equal(access("ran", F_OK), 0);

	start(HA_TASK_INITDB, "{\"bootstrap\": {\"method\": \"mine\", \"mine\": {\"command\": "
						  "\"./method\", \"keep_existing_recovery_conf\": true}}}");
	wait_for(NULL);
	assert_non_null(strstr(message, "recovery_target_action \"shutdown\" is not supported"));
	assert_file("data/postgresql.auto.conf",
				"recovery_target_name = 'a'\nrecovery_target_action = 'shutdown'\n");
	assert_file("data/recovery.signal", "");
}

static void
passwords_are_hidden_but_not_parts_of_words(void **state)
{
	static const char *const lines[][2] = {
		{ "pg_rewind as \"rewinder\"", "pg_rewind as \"rewinder\"" },
		{ "rewi, 'rewi' and u:rewi@host", "***, '***' and u:***@host" },
		{ "tool -prewi x", "tool -p*** x" },
		{ "rewi-2 rewi", "*** ***" },
		{ "xlongerthan12charsy", "x***y" },
		{ "password=other port=1", "password=***** port=1" },
	};

	(void) state;
	snprintf(settings.superuser.password, sizeof(settings.superuser.password), "rewi");
	snprintf(settings.replication.password, sizeof(settings.replication.password), "rewi-2");
	snprintf(settings.rewind.password, sizeof(settings.rewind.password), "longerthan12chars");
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
	{
		char line[128];

		snprintf(line, sizeof(line), "%s", lines[i][0]);
		task_redact(&settings, line);
		assert_string_equal(line, lines[i][1]);
	}
}

/* libpq warns if the password file is anything else. */
static void
password_file_is_a_plain_file(void **state)
{
	static TaskWork work;
	const TaskRequest request = { .conn_url = "postgres://127.0.0.1:1/postgres" };
	int status;
	pid_t pid;

	(void) state;
	write_script("pg_basebackup", "test -f \"$PGPASSFILE\" && ! test -s \"$PGPASSFILE\"\n");
	pid = process_fork();
	if (pid == 0)
	{
		process_child_init(open("/dev/null", O_WRONLY | O_CLOEXEC));
		work.settings = &settings;
		work.request = &request;
		tool_begin(&work, "pg_basebackup");
		_exit(tool_run_as(&work, &settings.replication, NULL) ? 0 : 1);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(status, 0);
}

int
main(void)
{
#define TEST(f)			cmocka_unit_test_setup_teardown(f, set_up, tear_down)
#define SILENCE_TEST(f) cmocka_unit_test_prestate_setup_teardown(f, set_up, tear_down, &silence_ms)
	int silence_ms = SILENCE_MS;
	const struct CMUnitTest tests[] = {
		TEST(method_gets_patronis_arguments),
		TEST(no_params_keeps_own_keys),
		TEST(method_inherits_nothing),
		SILENCE_TEST(silent_method_is_not_killed),
		SILENCE_TEST(tool_lives_while_a_child_works),
		SILENCE_TEST(hanging_tool_is_killed_with_its_children),
		TEST(daemon_outlives_the_task),
		TEST(failed_method_leaves_no_writer),
		TEST(cancelled_method_leaves_no_writer),
		TEST(killed_task_leaves_no_writer),
		TEST(pause_at_the_target_is_refused),
		TEST(passwords_are_hidden_but_not_parts_of_words),
		TEST(password_file_is_a_plain_file),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
