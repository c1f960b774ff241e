/*-------------------------------------------------------------------------
 *
 * test_restore_points.c
 *      The names, the schedule and the list of a Citus cluster's restore points.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/text.h"
#include "command/restore_points.h"

static Member leader;
static ClusterView view;
static json_t *section;
static json_t *key;
static BackupFacts facts;

static json_t *
parse(const char *text)
{
	char *copy = strdup(text);
	json_t *value;

	for (char *c = copy; *c != '\0'; c++)
		if (*c == '\'')
			*c = '"';
	value = json_loads(copy, 0, NULL);
	free(copy);
	assert_non_null(value);
	return value;
}

static void
change(const char *text)
{
	json_t *patch = parse(text);

	json_object_update_recursive(key, patch);
	json_decref(patch);
}

/* Two backups, with a gap in the WAL between them, and a point at 5000. */
static int
set_up(void **state)
{
	(void) state;
	json_decref(section);
	json_decref(key);
	leader = (Member){ .name = "a" };
	view = (ClusterView){ .has_leader = true,
						  .leader = "a",
						  .system_identifier = "7",
						  .members = &leader,
						  .n_members = 1 };
	section = parse("{'repository': '/r', 'point_interval': '5min'}");
	key = parse(
		"{'repository': '/r', 'system_id': '7', 'points': {'recent': [{'at': 5000}]},"
		" 'backups': [{'label': 'A', 'system_id': '7', 'started_at': 900, 'finished_at': 999},"
		"  {'label': 'B', 'system_id': '7', 'started_at': 2900, 'finished_at': 2999}],"
		" 'notes': {'A': {'restorable_from': 1000, 'restorable_to': 2000, 'end_lsn': 1},"
		"  'B': {'restorable_from': 3000, 'restorable_to': 4000, 'end_lsn': 2}}}");
	facts = (BackupFacts){ .section = section, .state = key, .view = &view };
	return 0;
}

static bool
is_due_at(int64_t now)
{
	facts.now = now;
	return restore_point_is_due(&facts);
}

static size_t
reasons_at(int64_t now)
{
	json_t *summary;
	size_t count;

	facts.now = now;
	summary = backup_summary(&facts);
	count = json_array_size(json_object_get(summary, "reasons"));
	json_decref(summary);
	return count;
}

static void
a_name_has_its_time(void **state)
{
	char name[RESTORE_POINT_NAME_MAX];

	(void) state;
	assert_string_equal(restore_point_name(1798575000, name), "patroni_20261229T201000Z");
	assert_int_equal(restore_point_time(name), 1798575000);
	assert_int_equal(restore_point_time("patroni_20261229T201000Z2"), 0);
	assert_int_equal(restore_point_time("patroni_20260231T201000Z"), 0);
	assert_int_equal(restore_point_time("before_release"), 0);
}

static void
the_schedule_and_requests(void **state)
{
	(void) state;
	assert_false(is_due_at(5299));
	assert_true(is_due_at(5300));
	assert_true(is_due_at(4000));
	change("{'points': {'requested': 1}}");
	assert_true(is_due_at(5001));
	change("{'points': {'served': 1}}");
	assert_false(is_due_at(5001));
	change("{'role': 'copy'}");
	assert_false(is_due_at(6000));
}

static void
an_existing_cluster_has_none(void **state)
{
	(void) state;
	json_object_del(section, "point_interval");
	change("{'points': {'requested': 1, 'failure': {'since': 1}}}");
	assert_false(is_due_at(6000));
	assert_int_equal(reasons_at(6000), 0);
}

static void
failures_are_retried_and_reported_late(void **state)
{
	(void) state;
	change("{'points': {'failure': {'since': 5300, 'at': 5300, 'count': 1, 'message': 'x'}}}");
	assert_false(is_due_at(5301));
	assert_true(is_due_at(5302));
	change("{'points': {'failure': {'at': 6000, 'count': 99}}}");
	assert_false(is_due_at(6127));
	assert_true(is_due_at(6128));
	assert_int_equal(reasons_at(6199), 0);
	assert_int_equal(reasons_at(6200), 1);
	change("{'points': {'requested': 1}}");
	assert_true(is_due_at(6001));
}

static void
check_usable(int group, const char *expected)
{
	json_t *points =
		restore_points_from_text("[{\"groups\":[0],\"times\":[500]},"
								 "{\"groups\":[0,1],\"times\":[999,1000,2500,3500,5000]}]");
	char *text;

	restore_points_keep_usable(points, group, &facts);
	text = restore_points_to_text(points);
	assert_string_equal(text, expected);
	free(text);
	json_decref(points);
}

static void
a_point_needs_a_backup_and_the_wal(void **state)
{
	(void) state;
	check_usable(0, "[{\"groups\":[0,1],\"times\":[1000,3500,5000]}]");
	check_usable(1, "[{\"groups\":[0],\"times\":[500]},"
					"{\"groups\":[0,1],\"times\":[1000,3500,5000]}]");
	change("{'archive': {'missing': '000000010000000000000009'}}");
	check_usable(0, "[{\"groups\":[0,1],\"times\":[1000,3500]}]");
	change("{'repository': '/other'}");
	check_usable(0, "[]");
}

static void
the_point_before_a_time(void **state)
{
	json_t *points = restore_points_from_text("[{\"groups\":[0],\"times\":[100,\"x\",200]}, 3]");
	json_t *none = restore_points_from_text("{");

	(void) state;
	assert_int_equal(json_array_size(points), 2);
	assert_null(restore_point_before(points, 101));
	assert_int_equal(number_of(restore_point_before(points, 201), "at"), 100);
	assert_int_equal(number_of(restore_point_before(points, 202), "at"), 200);
	assert_true(json_is_array(none));
	assert_null(restore_point_before(none, 202));
	json_decref(points);
	json_decref(none);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_name_has_its_time),
		cmocka_unit_test_setup(the_schedule_and_requests, set_up),
		cmocka_unit_test_setup(an_existing_cluster_has_none, set_up),
		cmocka_unit_test_setup(failures_are_retried_and_reported_late, set_up),
		cmocka_unit_test_setup(a_point_needs_a_backup_and_the_wal, set_up),
		cmocka_unit_test(the_point_before_a_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
