/*-------------------------------------------------------------------------
 *
 * test_preferred.c
 *      When the cluster switches over to the preferred primary, and why it does not.
 *-------------------------------------------------------------------------
 */
#include "command/preferred.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "config/time_window.h"

#define MIDNIGHT_MS INT64_C(1767225600000)
#define MINUTE_MS	INT64_C(60000)
#define DAY_MS		(1440 * MINUTE_MS)
#define STABLE_MS	(10 * MINUTE_MS)
#define STREAMS		"\"state\":\"running\",\"role\":\"replica\",\"replication_state\":\"streaming\""
#define TO_NODE1	"{\"leader\":\"node2\",\"member\":\"node1\"}"

/* This is node1, and node2 is preferred. */
static Settings settings;
static ClusterView view;
static Operations operations;
static PreferredWatch watch;
static PreferredFacts facts;
static PreferredDecision decision;
static const char *session;

static PreferredAction
after(int64_t ms)
{
	facts.now_ms += ms;
	facts.wall_ms += ms;
	preferred_observe(&watch, &facts);
	decision = preferred_decide(&watch, &facts);
	return decision.action;
}

static void
put_key(const char *name, const char *value)
{
	ClusterKey key = { .name = name, .value = value, .session = session };

	key.version = ++view.revision;
	cluster_view_apply(&view, &key);
	after(0);
}

static void
put_preferred(const char *fields)
{
	char value[512];

	snprintf(value, sizeof(value), "{\"api_url\":\"http://node2:8008/patroni\",%s}", fields);
	put_key("members/node2", value);
}

static void
assert_waits(int64_t ms, const char *reason)
{
	assert_int_equal(after(ms), PREFERRED_WAIT);
	if (strstr(decision.reason, reason) == NULL)
		fail_msg("\"%s\" lacks \"%s\"", decision.reason, reason);
}

static void
assert_switches_after(int64_t ms)
{
	assert_waits(ms - 1, "must first be a healthy standby");
	assert_int_equal(after(1), PREFERRED_SWITCH);
}

static int
set_up(void **state)
{
	(void) state;
	settings_init(&settings);
	snprintf(settings.name, sizeof(settings.name), "node1");
	snprintf(settings.preferred_member, sizeof(settings.preferred_member), "node2");
	settings.preferred_stable_ms = STABLE_MS;
	cluster_view_init(&view);
	view.is_loaded = true;
	operations = (Operations){ 0 };
	watch = (PreferredWatch){ 0 };
	facts = (PreferredFacts){ &settings, &view, &operations, true, 0, MIDNIGHT_MS };
	session = "first";
	put_key("leader", "node1");
	put_preferred(STREAMS);
	return 0;
}

static int
tear_down(void **state)
{
	(void) state;
	cluster_view_free(&view);
	settings_free(&settings);
	return 0;
}

static void
only_a_working_leader_decides(void **state)
{
	(void) state;
	assert_switches_after(STABLE_MS);
	facts.accepts_writes = false;
	assert_int_equal(after(0), PREFERRED_NOTHING);
	facts.accepts_writes = true;
	put_key("leader", "node3");
	assert_int_equal(after(DAY_MS), PREFERRED_NOTHING);
	put_key("leader", "node1");
	snprintf(settings.preferred_member, sizeof(settings.preferred_member), "node1");
	assert_int_equal(after(DAY_MS), PREFERRED_NOTHING);
	settings.preferred_member[0] = '\0';
	assert_int_equal(after(DAY_MS), PREFERRED_NOTHING);
}

static void
any_problem_starts_the_period_again(void **state)
{
	static const char *const cases[][2] = {
		{ "\"state\":\"starting\",\"role\":\"replica\"", "is not running" },
		{ "\"state\":\"running\",\"role\":\"replica\"", "is not streaming" },
		{ STREAMS ",\"tags\":{\"nofailover\":true}", "nofailover" },
		{ STREAMS ",\"concerns\":{\"last_error\":\"x\",\"disk_low\":\"x\"}", "disk_low" },
		{ STREAMS ",\"concerns\":{\"replaced_for_crashes\":\"x\"}", "replaced_for_crashes" },
		{ STREAMS ",\"concerns\":{\"of_a_later_version\":\"x\"}", "of_a_later_version" },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		put_preferred(cases[i][0]);
		assert_waits(3 * DAY_MS, cases[i][1]);
		put_preferred(STREAMS);
		assert_switches_after(STABLE_MS);
	}
	put_key("members/node2", NULL);
	assert_waits(0, "not a member");
	put_preferred(STREAMS);
	assert_switches_after(STABLE_MS);

	session = "after a restart";
	put_preferred(STREAMS);
	assert_switches_after(STABLE_MS);

	facts.view = NULL;
	assert_int_equal(after(0), PREFERRED_NOTHING);
	facts.view = &view;
	after(DAY_MS);
	assert_switches_after(STABLE_MS);
}

static void
harmless_notes_do_not(void **state)
{
	(void) state;
	after(MINUTE_MS);
	put_preferred(STREAMS ",\"concerns\":{\"last_error\":\"x\",\"wal_discarded\":\"x\"}");
	assert_switches_after(STABLE_MS - MINUTE_MS);
}

static void
synchronous_mode_needs_a_synchronous_member(void **state)
{
	(void) state;
	settings.synchronous_mode = SYNC_MODE_ON;
	put_key("sync", "{\"leader\":\"node1\",\"sync_standby\":\"node3\"}");
	assert_waits(DAY_MS, "sync_priority");
	put_key("sync", "{\"leader\":\"node1\",\"sync_standby\":\"node2\"}");
	assert_switches_after(STABLE_MS);
}

static void
other_work_comes_first(void **state)
{
	(void) state;
	settings.is_paused = true;
	assert_waits(DAY_MS, "paused");
	settings.is_paused = false;
	for (OperationId id = 0; id < OPERATION_COUNT; id++)
	{
		operations.active = 1U << id;
		assert_waits(0, operation_table[id].name);
	}
	operations.active = 0;
	settings.is_standby_cluster = true;
	assert_waits(0, "standby cluster");
	settings.is_standby_cluster = false;
	put_key("failover", "{\"leader\":\"node1\",\"scheduled_at\":\"2099-01-01T00:00:00+00:00\"}");
	assert_waits(0, "scheduled");
	put_key("failover", "{}");
	assert_int_equal(after(0), PREFERRED_SWITCH);
}

static void
window_may_include_midnight(void **state)
{
	(void) state;
	snprintf(settings.preferred_window, sizeof(settings.preferred_window), "23:30-00:05");
	assert_waits(STABLE_MS, "outside the window 23:30-00:05 UTC");
	assert_waits(DAY_MS - STABLE_MS - 30 * MINUTE_MS - 1, "outside the window");
	assert_int_equal(after(1), PREFERRED_SWITCH);
	assert_int_equal(after(35 * MINUTE_MS - 1), PREFERRED_SWITCH);
	assert_waits(1, "outside the window");

	snprintf(settings.preferred_window, sizeof(settings.preferred_window), "00:06-00:07");
	assert_waits(0, "outside the window");
	assert_int_equal(after(MINUTE_MS), PREFERRED_SWITCH);
	assert_waits(MINUTE_MS, "outside the window");
}

static void
invalid_window_is_refused(void **state)
{
	static const char *const invalid[] = { "2:00-4:00",	   "02:00-02:00", "24:00-01:00",
										   "01:60-03:00",  "01:00-24:01", "01:00 03:00",
										   "01:00-03:00Z", "night",		  "-1:00-03:00" };
	ConfigProblems problems;
	TimeWindow window;

	(void) state;
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
		assert_false(time_window_parse(invalid[i], &window));
	config_problems_init(&problems);
	assert_true(dynamic_validate("{\"preferred_primary\": {\"member\": \"a\", \"window\": "
								 "\"22:00-24:00\", \"stable_for\": \"1h\"}}",
								 NULL, &problems));
	assert_int_equal(problems.count, 0);
	assert_false(
		dynamic_validate("{\"preferred_primary\": {\"window\": \"night\"}}", NULL, &problems));
	assert_non_null(strstr(problems.items[0].message, "\"night\" is not a time window"));
	config_problems_free(&problems);
}

static void
refused_switchovers_become_rare(void **state)
{
	int n_requests = 0;

	(void) state;
	for (int minute = 0; minute < 30 * 1440; minute++)
		if (after(MINUTE_MS) == PREFERRED_SWITCH)
		{
			preferred_requested(&watch);
			n_requests++;
		}
	assert_int_equal(n_requests, 13);
	assert_waits(0, "failed 13 times");

	/* a change of the setting ends the delay */
	settings.preferred_stable_ms = MINUTE_MS;
	after(0);
	assert_switches_after(MINUTE_MS);
}

/* The member is the primary for so long, and node1 afterwards. */
static void
lead_for(int64_t ms, bool ends_by_switchover)
{
	preferred_requested(&watch);
	put_key("leader", "node2");
	after(ms);
	if (ends_by_switchover)
		put_key("failover", TO_NODE1);
	put_key("leader", NULL);
	put_key("leader", "node1");
	put_key("failover", "{}");
}

static void
failing_primary_is_tried_less_often(void **state)
{
	(void) state;
	for (int i = 0; i < 4; i++)
	{
		lead_for(MINUTE_MS, false);
		assert_switches_after(STABLE_MS << i);
	}
	lead_for(DAY_MS, false);
	assert_switches_after(STABLE_MS);
}

static void
operators_switchover_is_no_failure(void **state)
{
	(void) state;
	for (int i = 0; i < 4; i++)
	{
		lead_for(MINUTE_MS, true);
		assert_switches_after(STABLE_MS);
	}
	/* one between two other members also starts the period again */
	put_key("leader", "node3");
	after(DAY_MS);
	put_key("leader", "node1");
	assert_switches_after(STABLE_MS);
}

int
main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(only_a_working_leader_decides),
		TEST(any_problem_starts_the_period_again),
		TEST(harmless_notes_do_not),
		TEST(synchronous_mode_needs_a_synchronous_member),
		TEST(other_work_comes_first),
		TEST(window_may_include_midnight),
		TEST(invalid_window_is_refused),
		TEST(refused_switchovers_become_rare),
		TEST(failing_primary_is_tried_less_often),
		TEST(operators_switchover_is_no_failure),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
