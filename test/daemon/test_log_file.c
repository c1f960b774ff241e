/*-------------------------------------------------------------------------
 *
 * test_log_file.c
 *      The process that writes the log file, with real files.
 *
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "daemon/log_file.h"

static char directory[] = "/tmp/test_log_file.XXXXXX";

static void
read_text(const char *name, char *text, size_t size)
{
	char path[200];
	FILE *file;
	size_t length = 0;

	snprintf(path, sizeof(path), "%s/%s", directory, name);
	file = fopen(path, "r");
	if (file != NULL)
	{
		length = fread(text, 1, size - 1, file);
		fclose(file);
	}
	text[length] = '\0';
}

static void
expect(const char *name, const char *expected)
{
	char text[200];

	read_text(name, text, sizeof(text));
	assert_string_equal(text, expected);
}

/* Wait until the last file ends so. */
static void
send_line(int fd, const char *line)
{
	char text[200];
	size_t length = strlen(line);

	assert_int_equal(write(fd, line, length), length);
	do
	{
		usleep(1000);
		read_text("patroni.log", text, sizeof(text));
	} while (strlen(text) < length || strcmp(text + strlen(text) - length, line) != 0);
}

static int
make_directory(void **state)
{
	(void) state;
	return mkdtemp(directory) == NULL;
}

static int
remove_directory(void **state)
{
	char command[200];

	(void) state;
	snprintf(command, sizeof(command), "rm -rf '%s'", directory);
	return system(command);
}

static void
files_are_rotated(void **state)
{
	LogFile file = { .mode = 0640, .size = 12, .n_old = 2 };
	char path[200];
	char moved[200];
	struct stat st;
	Error error;
	int status;
	int fd;

	(void) state;
	snprintf(file.directory, sizeof(file.directory), "%s", directory);
	fd = log_file_start(&file, &error);
	assert_true(fd >= 0);
	send_line(fd, "one\n");
	send_line(fd, "two\n");
	send_line(fd, "three\n");
	send_line(fd, "four four four\n"); /* longer than a file: alone in one */
	expect("patroni.log.2", "one\ntwo\n");
	expect("patroni.log.1", "three\n");
	expect("patroni.log", "four four four\n");
	send_line(fd, "five\n");
	expect("patroni.log.2", "three\n");
	expect("patroni.log.3", "");

	/* moved by somebody else */
	snprintf(path, sizeof(path), "%s/patroni.log", directory);
	snprintf(moved, sizeof(moved), "%s/moved", directory);
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(st.st_mode & 0777, 0640);
	assert_int_equal(rename(path, moved), 0);
	send_line(fd, "six\n");
	expect("patroni.log", "six\n");
	expect("moved", "five\n");

	/* nobody has lines for it any more: it ends */
	close(fd);
	assert_true(wait(&status) > 0);
	assert_int_equal(status, 0);
}

static void
what_cannot_be_written_is_said(void **state)
{
	LogFile file = { .mode = -1 };
	Error error;

	(void) state;
	snprintf(file.directory, sizeof(file.directory), "%s/none", directory);
	assert_int_equal(log_file_start(&file, &error), -1);
	assert_non_null(strstr(error.message, "could not open log file"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(files_are_rotated),
		cmocka_unit_test(what_cannot_be_written_is_said),
	};

	return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
