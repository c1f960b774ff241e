/*-------------------------------------------------------------------------
 *
 * test_postmaster.c
 *      What the supervisor notices of a server that it has started.  The
 *      server is a process of ours with a postmaster.pid written by hand.
 *
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "supervisor/postmaster.h"

#define PATIENCE_MS 20000

static char directory[] = "/tmp/test_postmaster.XXXXXX";
static Settings settings;
static bool was_told[POSTMASTER_DIED + 1];

static void
on_change(void *context, PostmasterEvent event)
{
	(void) context;
	was_told[event] = true;
}

static void
write_status(pid_t pid, const char *status)
{
	char path[200];
	FILE *file;

	snprintf(path, sizeof(path), "%s/postmaster.pid", directory);
	file = fopen(path, "w");
	assert_non_null(file);
	fprintf(file, "%d\n%s\n1\n5432\n/tmp\n*\n1 1\n%-8s\n", (int) pid, directory, status);
	assert_int_equal(fclose(file), 0);
}

/* Start a process, let it say "status" before or after it is adopted, and wait for the news. */
static void
check_is_noticed(const char *before, const char *after, bool is_found_first)
{
	const PostmasterOps ops = { .changed = on_change };
	struct event_base *base = event_base_new();
	ProcessTable *processes = process_table_create(base);
	Postmaster *postmaster = postmaster_create(base, processes, &ops);
	int64_t end_ms = clock_now_ms() + PATIENCE_MS;
	pid_t child;
	Error error;

	memset(was_told, 0, sizeof(was_told));
	assert_true(postmaster_configure(postmaster, &settings, &error));
	child = process_fork();
	if (child == 0)
	{
		if (chdir(directory) == 0)
			execl("./postgres", "sleep", "600", (char *) NULL);
		_exit(1);
	}
	assert_true(child > 0);
	write_status(child, before);
	while (is_found_first && !postmaster_attach(postmaster))
	{
		assert_true(clock_now_ms() < end_ms);
		usleep(1000);
	}
	assert_true(postmaster_adopt(postmaster, child, &error));
	assert_true(was_told[POSTMASTER_ATTACHED]);
	write_status(child, after);
	while (!was_told[POSTMASTER_ACCEPTS])
	{
		assert_true(clock_now_ms() < end_ms);
		event_base_loop(base, EVLOOP_NONBLOCK);
		usleep(1000);
	}
	assert_true(postmaster_accepts(postmaster));

	postmaster_free(postmaster);
	process_table_free(processes);
	event_base_free(base);
	kill(child, SIGKILL);
	assert_int_equal(waitpid(child, NULL, 0), child);
}

static void
test_server_is_noticed_when_it_accepts(void **state)
{
	(void) state;
	check_is_noticed("starting", "ready", false);
}

/* The supervisor had no processor time while the server started. */
static void
test_server_was_faster(void **state)
{
	(void) state;
	check_is_noticed("ready", "ready", false);
	check_is_noticed("standby", "standby", false);
}

/* The supervisor has found postmaster.pid before it learns that its child is the server. */
static void
test_server_was_found_first(void **state)
{
	(void) state;
	check_is_noticed("starting", "ready", true);
}

/* A server is recognized by its working directory and the name of its program. */
static int
make_directory(void **state)
{
	char command[200];

	(void) state;
	snprintf(settings.data_dir, sizeof(settings.data_dir), "%s", mkdtemp(directory));
	snprintf(command, sizeof(command), "cp /bin/sleep %s/postgres", directory);
	return system(command);
}

static int
remove_directory(void **state)
{
	char path[200];

	(void) state;
	snprintf(path, sizeof(path), "%s/postmaster.pid", directory);
	unlink(path);
	snprintf(path, sizeof(path), "%s/postgres", directory);
	unlink(path);
	return rmdir(directory);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_server_is_noticed_when_it_accepts),
		cmocka_unit_test(test_server_was_faster),
		cmocka_unit_test(test_server_was_found_first),
	};

	return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
