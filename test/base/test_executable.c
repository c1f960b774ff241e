/*-------------------------------------------------------------------------
 *
 * test_executable.c
 *      A program that is not installed is reported as missing, whatever else PATH has.
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/executable.h"

#define NOBODY 65534

/* The errno of executable_run(), or 0, for a user who may not search the start of PATH. */
static int
errno_of(const char *name)
{
	char closed[] = "/tmp/test_executable.XXXXXX";
	int status;
	pid_t pid;

	assert_non_null(mkdtemp(closed));
	assert_int_equal(chmod(closed, 0), 0);
	pid = fork();
	if (pid == 0)
	{
		char path[128];

		snprintf(path, sizeof(path), "%s:/etc:/usr/bin:/bin", closed);
		if (setenv("PATH", path, 1) == 0 && (getuid() != 0 || setuid(NOBODY) == 0))
			executable_run((const char *[]){ name, NULL });
		_exit(errno);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(rmdir(closed), 0);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}

static void
test_errors(void **state)
{
	(void) state;
	assert_int_equal(errno_of("true"), 0);
	assert_int_equal(errno_of("no-such-program"), ENOENT);
	/* a file that exists, but is not executable */
	assert_int_equal(errno_of("group"), EACCES);
	assert_int_equal(errno_of("/etc/group"), EACCES);
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_errors) };

	return cmocka_run_group_tests_name("executable", tests, NULL, NULL);
}
