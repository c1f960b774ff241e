/*-------------------------------------------------------------------------
 *
 * test_file.c
 *      Reading a whole file, and writing one atomically.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"

static char directory[32];

static void
enter(void)
{
	strcpy(directory, "/tmp/test_file.XXXXXX");
	assert_non_null(mkdtemp(directory));
	assert_int_equal(chdir(directory), 0);
}

/* This fails if a temporary file is left. */
static void
leave(void)
{
	unlink("a");
	unlink("link");
	assert_int_equal(chdir("/"), 0);
	assert_int_equal(rmdir(directory), 0);
}

static void
check(const char *path, const char *expected)
{
	char *text = file_read(path, 100, NULL);

	assert_non_null(text);
	assert_string_equal(text, expected);
	free(text);
}

static void
reading_is_complete_or_fails(void **state)
{
	static const char content[8192] = "a\0b";
	size_t length;
	char *text;

	(void) state;
	enter();
	assert_null(file_read("a", 1, NULL));
	assert_int_equal(errno, ENOENT);
	assert_null(file_read(".", 1, NULL));
	assert_int_equal(errno, EISDIR);
	assert_true(file_replace("a", content, sizeof(content), 0600, NULL));
	assert_null(file_read("a", sizeof(content) - 1, NULL));
	assert_int_equal(errno, EFBIG);
	text = file_read("a", sizeof(content), &length);
	assert_int_equal(length, sizeof(content));
	assert_memory_equal(text, content, length);
	assert_int_equal(text[length], '\0');
	free(text);
	assert_true(file_replace("a", "", 0, 0600, NULL));
	check("a", "");
	leave();
}

static void
only_file_replace_follows_a_link(void **state)
{
	NewFile file = { .path = "link", .content = "three", .length = 5, .mode = 0600 };
	struct stat before;
	struct stat after;

	(void) state;
	enter();
	assert_true(file_replace("a", "one", 3, 0600, NULL));
	assert_int_equal(symlink("a", "link"), 0);
	assert_int_equal(symlink("a", "a.patroni-new"), 0);
	assert_true(file_replace("link", "two", 3, 0640, NULL));
	assert_int_equal(stat("a", &before), 0);
	assert_int_equal(before.st_mode & 07777, 0640);
	assert_true(file_replace("a", "two", 3, 0640, NULL));
	assert_int_equal(stat("a", &after), 0);
	assert_int_equal(after.st_ino, before.st_ino);
	assert_true(file_write(&file, NULL));
	check("a", "two");
	check("link", "three");
	leave();
}

static void
failure_keeps_the_old_file(void **state)
{
	NewFile file = { .path = "a", .content = "1", .length = 1, .mode = 0600, .is_exclusive = true };
	struct rlimit limit;
	struct rlimit small;
	Error error;
	bool ok;

	(void) state;
	enter();
	assert_true(file_write(&file, &error));
	file.content = "2";
	assert_false(file_write(&file, &error));
	assert_int_equal(errno, EEXIST);

	signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &limit), 0);
	small = (struct rlimit){ .rlim_cur = 2, .rlim_max = limit.rlim_max };
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
	ok = file_replace("a", "three", 5, 0600, &error);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
	assert_false(ok);
	assert_non_null(strstr(error.message, "could not write file"));
	check("a", "1");
	leave();
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(reading_is_complete_or_fails),
		cmocka_unit_test(only_file_replace_follows_a_link),
		cmocka_unit_test(failure_keeps_the_old_file),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
