/*-------------------------------------------------------------------------
 *
 * test_restore_record.c
 *      The records of earlier versions continue, and each end of a restore is reported truthfully.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "ctl/restore/restore_agent.h"

/* As version 1.4 writes it, with further fields in which ' stands for ". */
static json_t *
create_record(const char *phase, const char *fields)
{
	json_t *record = json_pack("{s:s, s:s, s:s, s:s, s:[ss], s:{s:s, s:i}}", "operation", "restore",
							   "state", "running", "phase", phase, "leader", "a", "members", "a",
							   "b", "plan", "member", "b", "timeout", 40);
	char text[512];
	json_t *patch;

	snprintf(text, sizeof(text), "{%s}", fields);
	for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
		*quote = '"';
	assert_int_equal(json_object_update_recursive(record, patch = json_loads(text, 0, NULL)), 0);
	json_decref(patch);
	assert_int_equal(json_object_update_new(record, restore_record_complete(record)), 0);
	assert_null(restore_record_complete(record));
	return record;
}

static void
test_earlier_records_continue(void **state)
{
	static const char *const phases[] = { "check",	"prepare", "pause", "stop",	 "recover",
										  "commit", "start",   "clone", "return" };
	json_t *json;

	(void) state;
	for (size_t i = 0; i < sizeof(phases) / sizeof(phases[0]); i++)
	{
		PhaseRecord record = phase_record(&restore_table, json = create_record(phases[i], ""));
		const Phase *phase = phase_current(&restore_table, &record, "b");

		assert_non_null(phase);
		assert_string_equal(phase->name, phases[i]);
		assert_true(phase_step(phase, &record, "b") == phase->on_leader);
		assert_int_equal(record.timeout_ms, 40000);
		assert_int_equal(json_object_size(record.reports), 2);
		json_decref(json);
	}
	json = create_record("check", "'plan': {'is_prepared': true}");
	assert_string_equal(phase_record(&restore_table, json).phase, "recheck");
	json_decref(json);
}

#define RETURNED "'returned': {'a': true, 'b': true}"

static void
test_ends(void **state)
{
	static const struct
	{
		const char *phase;
		const char *fields;
		const char *state;
		const char *part; /* of the message */
	} cases[] = {
		{ "clone", "", "done", "the cluster is restored" },
		{ "clone", "'late': 'a'", "done", "\"a\" has not joined" },
		{ "resolve", "'problems': {'w: late': true}", "done", "w: late" },
		{ "withdraw", "'problems': {'a: no': true}", "failed", "a: no. Nothing was changed" },
		{ "withdraw", "'cancel': true", "canceled", "Nothing was changed" },
		{ "resume", "'failure': 'No.', " RETURNED, "failed", "No. The cluster has returned" },
		{ "resume", "'cancel': true, 'returned': {'a': true}", "failed", "\"b\" has not returned" },
		{ "resume", "'cancel': true, 'stopped_at': 'x', 'keeps': {'b': false}, " RETURNED, "failed",
		  "\"b\" was discarded" },
		{ "resume", "'groups': [0, 1], 'problems': {'v: x': true, 'w: y': true}, " RETURNED,
		  "failed", "v: x. w: y" },
		{ "start", "'cancel': true", "failed", "Run \"patroni_ctl resume\"" },
		{ "start", "'cancel': true, 'groups': [0, 1]", "failed", "Do not resume" },
		{ "resume", "'cancel': true, 'plan': {'stays_paused': true}, " RETURNED, "failed",
		  "Do not resume" },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		json_t *json = create_record(cases[i].phase, cases[i].fields);
		PhaseRecord record = phase_record(&restore_table, json);
		PhaseEnd end;

		restore_table.conclude(&record, phase_find(&restore_table, cases[i].phase), &end);
		if (strcmp(end.state, cases[i].state) != 0 || strstr(end.message, cases[i].part) == NULL)
			fail_msg("case %zu is %s: %s", i, end.state, end.message);
		json_decref(json);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_earlier_records_continue),
		cmocka_unit_test(test_ends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
