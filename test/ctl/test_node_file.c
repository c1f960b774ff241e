/*-------------------------------------------------------------------------
 *
 * test_node_file.c
 *      Which file patroni_ctl reads without -c.
 *-------------------------------------------------------------------------
 */
#include "../config/config_test.h"

#include <sys/stat.h>
#include <sys/wait.h>

#include "ctl/node_file.h"

#define NOBODY 65534

static char path[256];
static Error error;

static bool
find(const char *directory)
{
	error_clear(&error);
	return node_file_find(directory, path, sizeof(path), &error);
}

static void
test_choice(void **state)
{
	(void) state;
	assert_true(find("missing"));
	assert_string_equal(path, "");
	write_text("patroni.yml.sample", "");
	write_text(".#main.yml", "");
	assert_true(find("."));
	assert_string_equal(path, "");
	write_text("main.yml", "");
	assert_true(find("."));
	assert_string_equal(path, "./main.yml");
	write_text("billing.yml", "");
	assert_false(find("."));
	assert_non_null(strstr(error.message, "billing.yml, main.yml"));
	unlink("patroni.yml.sample");
	unlink(".#main.yml");
	unlink("billing.yml");
	unlink("main.yml");
}

/* In a child process that is not root, who can read any file. */
static void
test_unreadable(void **state)
{
	pid_t child;
	int status;

	(void) state;
	write_text("main.yml", "");
	assert_int_equal(chmod("main.yml", 0), 0);
	assert_int_equal(chmod(".", 0755), 0);
	child = fork();
	if (child == 0)
		_exit((geteuid() == 0 && setuid(NOBODY) != 0) || find(".") ||
			  strstr(error.message, "./main.yml") == NULL || strstr(error.message, "sudo") == NULL);
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
	unlink("main.yml");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_choice),
		cmocka_unit_test(test_unreadable),
	};

	return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
