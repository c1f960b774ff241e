/*-------------------------------------------------------------------------
 *
 * test_command.c
 *      The JSON forms of commands and answers, which processes of different
 *      releases exchange.
 *-------------------------------------------------------------------------
 */
#include "command/command.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void
arguments_survive_the_channel(void **state)
{
	const HaCommand given = { .role = "replica",
							  .postgres_version = "16.4",
							  .is_scheduled = true,
							  .scheduled_at_ms = INT64_C(1767225600000),
							  .only_pending = true,
							  .timeout_ms = 7000 };
	json_t *arguments = command_arguments_to_json(&given);
	Command command;
	Error error;

	(void) state;
	assert_true(
		command_from_json(&command, command_kind_of(HA_COMMAND_RESTART)->name, arguments, &error));
	assert_int_equal(command.request.kind, HA_COMMAND_RESTART);
	assert_string_equal(command.request.role, "replica");
	assert_int_equal(command.request.version_below, 160004);
	assert_int_equal(command.request.scheduled_at_ms, given.scheduled_at_ms);
	assert_int_equal(command.request.timeout_ms, 7000);
	assert_true(command.request.is_scheduled && command.request.only_pending);
	assert_false(command.request.force);
	json_decref(command.arguments);
	json_decref(arguments);
}

static void
bad_commands_are_named(void **state)
{
	static const char *const bad[][3] = {
		{ "restart", "[]", "the arguments of the command are not a JSON object" },
		{ "explode", "{}", "unknown command \"explode\"" },
		{ "restart", "{\"member\": 1}", "argument \"member\" is not a string" },
		{ "restart", "{\"postgres_version\": \"1234567890123456\"}",
		  "argument \"postgres_version\" is too long" },
		{ "switchover", "{\"scheduled_at\": \"soon\"}",
		  "argument \"scheduled_at\" is not a time: \"soon\"" },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
	{
		json_t *arguments = json_loads(bad[i][1], 0, NULL);
		Command command;
		Error error;

		assert_false(command_from_json(&command, bad[i][0], arguments, &error));
		assert_string_equal(error.message, bad[i][2]);
		json_decref(arguments);
	}
}

static void
outcomes_survive_the_channel(void **state)
{
	(void) state;
	for (int outcome = 0; outcome < ANSWER_OUTCOMES; outcome++)
	{
		Answer sent;
		Answer received;
		json_t *json;

		answer_set(&sent, (AnswerOutcome) outcome, "message", "Detail.", NULL);
		sent.lsn = 42;
		json = answer_to_json(&sent, "text");
		assert_null(json_object_get(json, "result"));
		answer_from_json(&received, json, "text");
		assert_int_equal(received.outcome, outcome);
		assert_string_equal(received.message, "message");
		assert_string_equal(received.detail, "Detail.");
		assert_int_equal(received.lsn, 42);
		json_decref(json);
	}
}

/* Whatever another release puts into a refusal, it stays one. */
static void
unknown_refusal_is_no_success(void **state)
{
	static const char *const refusals[] = { "{}", "{\"ok\": false, \"sqlstate\": \"XX000\"}",
											"{\"ok\": false, \"sqlstate\": \"00000\"}" };

	(void) state;
	for (size_t i = 0; i < sizeof(refusals) / sizeof(refusals[0]); i++)
	{
		json_t *json = json_loads(refusals[i], 0, NULL);
		Answer answer;

		answer_from_json(&answer, json, "text");
		assert_string_equal(answer_sqlstate(&answer), "55000");
		json_decref(json);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(arguments_survive_the_channel),
		cmocka_unit_test(bad_commands_are_named),
		cmocka_unit_test(outcomes_survive_the_channel),
		cmocka_unit_test(unknown_refusal_is_no_success),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
