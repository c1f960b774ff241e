/*-------------------------------------------------------------------------
 *
 * test_log_style.c
 *      Lines of the log as log.format and the like ask for them.
 *
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "daemon/log_style.h"

static LogRecord record = {
	.level = LOG_LEVEL_WARNING, .wall_ms = 1795000000007, .message = "a", .detail = "", .hint = ""
};

static void
check(const char *section_text, const char *expected)
{
	json_t *section = json_loads(section_text, 0, NULL);
	char line[LOG_LINE_MAX];
	size_t length;

	assert_non_null(section);
	length = log_style_write(section, &record, line, sizeof(line));
	assert_int_equal(length, strlen(line));
	assert_string_equal(line, expected);
	json_decref(section);
}

static void
formats_of_python(void **state)
{
	(void) state;
	setenv("TZ", "UTC", 1);
	tzset();
	check("{}", "2026-11-18 11:06:40,007 WARNING: a\n");
	check("{\"dateformat\": \"%H:%M\"}", "11:06 WARNING: a\n");
	check("{\"format\": \"[%(levelname)-9s|%(levelname)9s|%(levelname).4s] %(message)s\"}",
		  "[WARNING  |  WARNING|WARN] a\n");
	check("{\"format\": \"%(msecs)03d %(msecs)5.1f %(levelno)s %(created)d\"}",
		  "007   7.0 30 1795000000\n");
	/* what this program does not have, and what is no field */
	check("{\"format\": \"%(lineno)d %(funcName)s 100%% %(message) %(x\"}",
		  "- - 100% %(message) %(x\n");
	/* empty formats mean Python's defaults */
	check("{\"format\": \"\"}", "a\n");
	check("{\"dateformat\": \"\"}", "2026-11-18 11:06:40,007 WARNING: a\n");
}

static void
json_records(void **state)
{
	(void) state;
	check("{\"type\": \"json\", \"format\": \"%(levelname)s: %(message)s\"}",
		  "{\"levelname\":\"WARNING\",\"message\":\"a\"}\n");
	check("{\"type\": \"JSON\", \"format\": [\"levelno\", {\"message\": \"text\"}, \"module\", 7],"
		  " \"static_fields\": {\"app\": \"ha\"}}",
		  "{\"levelno\":30,\"text\":\"a\",\"module\":null,\"app\":\"ha\"}\n");
	record.message = "a \"b\" \xff";
	record.detail = "d";
	record.hint = "h";
	check("{\"type\": \"json\", \"format\": [\"message\"]}",
		  "{\"message\":\"a \\\"b\\\" ?\",\"detail\":\"d\",\"hint\":\"h\"}\n");
	check("{\"format\": \"%(message)s\"}", "a \"b\" \xff  DETAIL: d  HINT: h\n");
}

/* A record always fits into one write, and JSON stays JSON. */
static void
long_records_are_cut(void **state)
{
	static const char *const sections[] = {
		"{\"type\": \"json\", \"format\": [\"message\", \"levelno\"]}",
		"{\"format\": \"%(message)s%(message)s\"}"
	};
	static char text[LOG_LINE_MAX - 1000];
	char line[LOG_LINE_MAX];

	(void) state;
	memset(text, '"', sizeof(text));
	text[sizeof(text) - 1] = '\0';
	record.message = record.detail = text;
	for (int i = 0; i < 2; i++)
	{
		json_t *section = json_loads(sections[i], 0, NULL);
		size_t length = log_style_write(section, &record, line, sizeof(line));

		assert_int_equal(length, strlen(line));
		assert_int_equal(line[length - 1], '\n');
		if (i == 0)
			assert_string_equal(line, "{\"levelno\":30}\n");
		json_decref(section);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(formats_of_python),
		cmocka_unit_test(json_records),
		cmocka_unit_test(long_records_are_cut),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
