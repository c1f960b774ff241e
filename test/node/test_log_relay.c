/*-------------------------------------------------------------------------
 *
 * test_log_relay.c
 *      The queue of the worker's log messages is bounded and reports what it drops.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "node/log_relay.h"

static void
expect_next(LogRelay *relay, const char *text)
{
	json_t *message = log_relay_next(relay);

	assert_non_null(message);
	assert_string_equal(json_string_value(json_object_get(message, "message")), text);
	json_decref(message);
}

static void
test_full_queue_drops_the_oldest(void **state)
{
	LogRelay relay = { 0 };
	char text[16];

	(void) state;
	for (int i = 0; i < LOG_RELAY_MAX + 2; i++)
	{
		snprintf(text, sizeof(text), "%d", i);
		log_relay_add(&relay, 1, text, NULL, NULL, NULL);
	}
	expect_next(&relay, "2 messages of the worker did not reach the supervisor");
	for (int i = 2; i < LOG_RELAY_MAX + 2; i++)
	{
		snprintf(text, sizeof(text), "%d", i);
		expect_next(&relay, text);
	}
	assert_null(log_relay_next(&relay));
}

static void
test_text_need_not_be_utf8(void **state)
{
	LogRelay relay = { 0 };

	(void) state;
	log_relay_add(&relay, 1, "message", "caf\xe9", NULL, NULL);
	expect_next(&relay, "message");
}

static void
test_file_id(void **state)
{
	char ids[3][LOG_RELAY_FILE_ID_MAX];
	int one[2];
	int other[2];

	(void) state;
	assert_int_equal(pipe(one), 0);
	assert_int_equal(pipe(other), 0);
	log_relay_file_id(one[0], ids[0]);
	log_relay_file_id(one[1], ids[1]);
	log_relay_file_id(other[1], ids[2]);
	assert_string_equal(ids[0], ids[1]);
	assert_string_not_equal(ids[0], ids[2]);
	for (int i = 0; i < 2; i++)
	{
		close(one[i]);
		close(other[i]);
	}
	log_relay_file_id(one[0], ids[0]);
	assert_string_equal(ids[0], "");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_full_queue_drops_the_oldest),
		cmocka_unit_test(test_text_need_not_be_utf8),
		cmocka_unit_test(test_file_id),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
