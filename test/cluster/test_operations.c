/*-------------------------------------------------------------------------
 *
 * test_operations.c
 *      Every pair of an operation and a command, compared with the matrix in the manual.
 *-------------------------------------------------------------------------
 */
#include "cluster/operations.h"

#include <setjmp.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define RUNNING(name) "{\"state\":\"running\",\"own_pause\":\"owned\",\"operation\":\"" name "\"}"
#define CLAIM(name)	  "{\"owner\":\"process 7 on db1\",\"operation\":\"" name "\"}"

/* The key that shows each operation. */
static const char *const samples[OPERATION_COUNT][2] = {
	[OPERATION_RESTORE] = { "rolling", RUNNING("restore") },
	[OPERATION_UPGRADE] = { "rolling", RUNNING("upgrade") },
	[OPERATION_STORE_MOVE] = { "operation", CLAIM("store-move") },
	[OPERATION_SITE_REBUILD] = { "operation", CLAIM("site-rebuild") },
	[OPERATION_WITNESS_MOVE] = { "operation", CLAIM("site-move-witness") },
	[OPERATION_UPGRADE_CHECK] = { "rolling", RUNNING("upgrade\",\"action\":\"check") },
	[OPERATION_ROLLING_RESTART] = { "rolling", RUNNING("restart") },
	[OPERATION_STOP] = { "rolling", RUNNING("stop") },
	[OPERATION_START] = { "rolling", RUNNING("start") },
	[OPERATION_KEPT_STANDBY] = { "upgraded", "{\"keep\":\"kept\"}" },
	[OPERATION_UNFINISHED_UPGRADE] = { "upgraded", "{}" },
	[OPERATION_ROTATION] = { "secrets", "{\"request\":\"all\"}" },
	[OPERATION_NODE_REMOVAL] = { "node_list", "{\"removed\":[{\"name\":\"b\"}]}" },
	[OPERATION_BACKUP] = { "backup", "{\"running\":{\"member\":\"a\"}}" },
};

/* In a cluster with the leader "a" and the running standby "b". */
static Operations
with_key(const char *name, const char *value)
{
	const ClusterKey all[] = {
		{ .name = "leader", .value = "a", .session = "1", .version = 1 },
		{ .name = "members/b", .value = "{\"state\":\"running\"}", .session = "2", .version = 1 },
		{ .name = name, .value = value, .session = "", .version = 1 },
	};
	OperationKeys keys = { 0 };
	Operations operations;
	ClusterView view;

	cluster_view_init(&view);
	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
	{
		cluster_view_apply(&view, &all[i]);
		operation_keys_take(&keys, &all[i]);
	}
	operations_read(&operations, &view, &keys);
	cluster_view_free(&view);
	return operations;
}

static bool
admits(const Operations *operations, Intent intent, const char *member)
{
	Error why;

	if (operations_admit(operations, intent, member, &why))
		return true;
	assert_non_null(strstr(why.message, intent_table[intent].action));
	assert_true(why.detail[0] != '\0' && why.hint[0] != '\0');
	return false;
}

#define ROW_MAX 1024

typedef enum Admission
{
	ALWAYS,
	NEVER,
	OUTSIDE_ITS_PAUSE,
	AFTER_ITS_PAUSE,
	WITHOUT_LEADER,
	UNLESS_KEPT,
	ADMISSION_COUNT,
} Admission;

static Admission
admission(OperationId id, Intent intent)
{
	const Operations plain = with_key(samples[id][0], samples[id][1]);
	Operations before = plain;
	Operations after = plain;
	Operations leaderless = plain;

	assert_true(plain.active & (1U << id));
	before.is_before_pause = after.is_after_pause = true;
	leaderless.has_leader = false;
	if (admits(&plain, intent, "b"))
		return admits(&plain, intent, "kept") ? ALWAYS : UNLESS_KEPT;
	if (admits(&after, intent, "b"))
		return admits(&before, intent, "b") ? OUTSIDE_ITS_PAUSE : AFTER_ITS_PAUSE;
	assert_false(admits(&before, intent, "b"));
	return admits(&leaderless, intent, "b") ? WITHOUT_LEADER : NEVER;
}

/* Append a sentence that lists the commands with this admission, if there are any; their number. */
static int
append_commands(char row[ROW_MAX], OperationId id, Admission wanted, const char *beginning)
{
	int count = 0;

	for (Intent intent = INTENT_OTHER + 1; intent < INTENT_COUNT; intent++)
		if (admission(id, intent) == wanted)
			snprintf(row + strlen(row), ROW_MAX - strlen(row), "%s `%s`",
					 count++ == 0 ? beginning : ",", intent_table[intent].command);
	snprintf(row + strlen(row), ROW_MAX - strlen(row), "%s", count > 0 ? "." : "");
	return count;
}

static void
assert_in_manual(const char *wanted)
{
	FILE *file = fopen("docs/internals/commands.md", "r");
	bool is_found = false;
	char line[1024];

	assert_non_null(file);
	while (!is_found && fgets(line, sizeof(line), file) != NULL)
		is_found = strncmp(line, wanted, strlen(wanted)) == 0;
	fclose(file);
	if (!is_found)
		fail_msg("the manual lacks this row: %s", wanted);
}

/* A row lists the allowed commands or the refused ones, whichever are fewer, and then conditions. */
static void
every_pair_is_as_documented(void **state)
{
	static const char *const conditions[ADMISSION_COUNT] = {
		[OUTSIDE_ITS_PAUSE] = " Outside its own pause, also",
		[AFTER_ITS_PAUSE] = " After that pause, also",
		[WITHOUT_LEADER] = " Only without a leader:",
		[UNLESS_KEPT] = " Only for other members:",
	};
	char row[ROW_MAX] = "These commands are checked:";

	(void) state;
	for (Intent intent = INTENT_OTHER + 1; intent < INTENT_COUNT; intent++)
		snprintf(row + strlen(row), ROW_MAX - strlen(row), " `%s`%s%s",
				 intent_table[intent].command, intent_table[intent].has_override ? " †" : "",
				 intent + 1 < INTENT_COUNT ? "," : ".");
	assert_in_manual(row);
	for (OperationId id = 0; id < OPERATION_COUNT; id++)
	{
		char allowed[ROW_MAX] = "";
		char refused[ROW_MAX] = "";
		int n_allowed = append_commands(allowed, id, ALWAYS, " Only");
		int n_refused = append_commands(refused, id, NEVER, " All except");

		assert_int_equal(admission(id, INTENT_OTHER), ALWAYS);
		snprintf(row, ROW_MAX, "| %s |%s", operation_table[id].name,
				 n_refused == 0			 ? " All."
				 : n_allowed < n_refused ? allowed
										 : refused);
		for (Admission condition = OUTSIDE_ITS_PAUSE; condition < ADMISSION_COUNT; condition++)
			(void) append_commands(row, id, condition, conditions[condition]);
		snprintf(row + strlen(row), ROW_MAX - strlen(row), " |");
		assert_in_manual(row);
	}
}

static void
leftovers_forbid_nothing(void **state)
{
	static const char *const leftovers[][2] = {
		{ "rolling", "{\"state\":\"failed\",\"operation\":\"restore\"}" },
		{ "operation", "not JSON" },
		{ "secrets", "{\"serial\":7}" },
		{ "node_list", "{\"removed\":[{\"name\":\"gone\"}]}" },
		{ "backup", "{\"running\":{\"member\":\"b\"}}" },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(leftovers) / sizeof(leftovers[0]); i++)
		assert_int_equal(with_key(leftovers[i][0], leftovers[i][1]).active, 0);
	/* a kept standby that runs again was converted */
	assert_int_equal(with_key("upgraded", "{\"keep\":\"b\"}").active,
					 1U << OPERATION_UNFINISHED_UPGRADE);
}

static void
the_record_says_who_owns_the_pause(void **state)
{
	static const struct
	{
		const char *field;
		bool may_resume;
		bool may_reinit;
	} cases[] = {
		{ "", false, false }, /* version 1.3 */
		{ ",\"own_pause\":\"pending\"", true, false },
		{ ",\"own_pause\":\"owned\"", false, false },
		{ ",\"own_pause\":\"ended\"", true, true },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		Operations operations;
		char record[200];

		snprintf(record, sizeof(record), "{\"state\":\"running\",\"operation\":\"restore\"%s}",
				 cases[i].field);
		operations = with_key("rolling", record);
		assert_int_equal(admits(&operations, INTENT_RESUME, NULL), cases[i].may_resume);
		assert_int_equal(admits(&operations, INTENT_REINIT, "b"), cases[i].may_reinit);
	}
}

/* Whatever else is in progress, an operation can be continued, but a new one must withdraw. */
static void
a_race_is_noticed_after_the_write(void **state)
{
	(void) state;
	for (OperationId own = 0; own < OPERATION_COUNT; own++)
		for (OperationId other = 0; other < OPERATION_COUNT; other++)
			for (Intent intent = 0; intent < INTENT_COUNT; intent++)
			{
				Operations operations = with_key(samples[other][0], samples[other][1]);
				bool is_compatible = admits(&operations, intent, NULL);

				if ((operation_table[own].continued_by & (1U << intent)) == 0)
					continue;
				operations.active |= 1U << own;
				assert_true(admits(&operations, intent, NULL));
				operations_exclude_own(&operations, intent);
				assert_int_equal(admits(&operations, intent, NULL), is_compatible);
			}
}

static bool
takes_part(const char *value, Error *why)
{
	const ClusterKey key = { .name = "members/a", .value = value, .session = "1", .version = 1 };
	ClusterView view;
	bool ok;

	cluster_view_init(&view);
	cluster_view_apply(&view, &key);
	ok = operations_require_peers(&view, why);
	cluster_view_free(&view);
	return ok;
}

static void
only_this_release_and_the_previous_one_take_part(void **state)
{
	Error why;

	(void) state;
	assert_true(takes_part("{\"product_version\":\"1.8.0\"}", &why));
	assert_true(takes_part("{\"product_version\":\"2.0.0\"}", &why));
	assert_true(takes_part("{\"product_version\":\"10.1.0\"}", &why));
	assert_false(takes_part("{\"product_version\":\"1.7.0\"}", &why));
	assert_string_equal(why.detail, "Member \"a\" runs version 1.7.0.");
	assert_false(takes_part("{\"version\":\"4.0.7\"}", &why));
	assert_string_equal(why.detail, "Member \"a\" runs Patroni.");
	assert_false(takes_part("{}", NULL));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_pair_is_as_documented),
		cmocka_unit_test(leftovers_forbid_nothing),
		cmocka_unit_test(the_record_says_who_owns_the_pause),
		cmocka_unit_test(a_race_is_noticed_after_the_write),
		cmocka_unit_test(only_this_release_and_the_previous_one_take_part),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
