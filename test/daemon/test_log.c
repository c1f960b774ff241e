/*-------------------------------------------------------------------------
 *
 * test_log.c
 *      No secret gets into the log, and nothing else is taken out.
 *
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "daemon/log.h"

static void
check_problem(const char *key, const char *message, const char *expected)
{
	ConfigProblem problem = { .place = "x.yml:1:2" };
	char line[600];

	snprintf(problem.key, sizeof(problem.key), "%s", key);
	snprintf(problem.message, sizeof(problem.message), "%s", message);
	log_problem_line(&problem, "error", line, sizeof(line));
	assert_string_equal(line, expected);
}

/* The reason is not taken for the password. */
static void
problems_keep_their_reason(void **state)
{
	(void) state;
	check_problem("a.password", "\"!\" begins a tag; put it in quotes",
				  "x.yml:1:2: error: a.password: \"!\" begins a tag; put it in quotes");
	check_problem("a.password", "the value is empty", "x.yml:1:2: error: a.password: the value is empty");
	check_problem("a.password", "\"hush\" is not a text", "x.yml:1:2: error: a.password: \"***\" is not a text");
	check_problem("", "could not connect with password=hush", "x.yml:1:2: error: could not connect with password=***");
}

/* Nobody reads the log: nothing waits, and later it says how much is missing. */
static void
reader_that_stops_is_not_waited_for(void **state)
{
	int			errors = dup(STDERR_FILENO);
	int			fds[2];
	char		text[16384];
	ssize_t		length = 0;
	int			n_lost = 0;

	(void) state;
	assert_int_equal(pipe(fds), 0);
	dup2(fds[1], STDERR_FILENO);
	for (int i = 0; i < 5000; i++)
		log_format(LOG_LEVEL_LOG, "record %d of many that nobody reads", i);
	fcntl(fds[0], F_SETFL, O_NONBLOCK);
	while (read(fds[0], text, sizeof(text)) > 0)
		continue;
	log_write(LOG_LEVEL_LOG, "read again", NULL, NULL);
	length = read(fds[0], text, sizeof(text) - 1);
	dup2(errors, STDERR_FILENO);
	close(errors);
	close(fds[0]);
	close(fds[1]);
	assert_true(length > 0);
	text[length] = '\0';
	assert_non_null(strstr(text, "LOG:  read again\n"));
	assert_non_null(strstr(text, "WARNING:  "));
	assert_int_equal(sscanf(strstr(text, "WARNING:  "), "WARNING:  dropped %d log records", &n_lost), 1);
	assert_true(n_lost > 1000 && n_lost < 5000);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(problems_keep_their_reason),
		cmocka_unit_test(reader_that_stops_is_not_waited_for),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
