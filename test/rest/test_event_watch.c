/*-------------------------------------------------------------------------
 *
 * test_event_watch.c
 *      Which member reports which change of the verdict and the leader.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/text.h"
#include "rest/event_watch.h"

static EventWatch watch;
static EventObserver observer;
static char texts[1024];

static void
collect(json_t *event)
{
	size_t used = strlen(texts);

	if (event != NULL)
		snprintf(texts + used, sizeof(texts) - used, "%s%s", used > 0 ? "|" : "",
				 text_of(event, "text") + strlen("cluster \"demo\" "));
	json_decref(event);
}

/* Observe a document once a second, and return the texts of the events.  It is stolen. */
static const char *
observe(json_t *(*event_of)(EventWatch *, const EventObserver *, const json_t *), json_t *document,
		int seconds)
{
	texts[0] = '\0';
	for (int i = 0; i < seconds; i++, observer.now_ms += 1000)
		collect(event_of(&watch, &observer, document));
	json_decref(document);
	return texts;
}

static const char *
verdict(const char *name, int seconds)
{
	return observe(event_of_verdict, json_pack("{s:s, s:[]}", "verdict", name, "reasons"), seconds);
}

static const char *
changes(const char *json, int seconds)
{
	return observe(event_of_leader, json_loads(json, 0, NULL), seconds);
}

static int
set_up(void **state)
{
	(void) state;
	memset(&watch, 0, sizeof(watch));
	observer = (EventObserver){ .scope = "demo", .name = "b", .now_ms = 1000 };
	(void) verdict("healthy", 100);
	return 0;
}

static void
test_the_leader_reports_what_lasts(void **state)
{
	(void) state;
	observer.is_leader = true;
	assert_string_equal(verdict("down", 4), "");
	assert_string_equal(verdict("healthy", 10), "");
	assert_string_equal(verdict("degraded", 100), "is degraded");
	assert_string_equal(verdict("healthy", 100), "is healthy");
}

static void
test_flapping_between_two_faults_is_reported(void **state)
{
	(void) state;
	observer.is_leader = true;
	assert_string_equal(verdict("down", 3), "");
	assert_string_equal(verdict("degraded", 3), "is degraded");
}

static void
test_a_standby_reports_only_an_outage(void **state)
{
	(void) state;
	assert_string_equal(verdict("degraded", 100), "");
	assert_string_equal(verdict("down", 20), "is down");
	assert_string_equal(verdict("degraded", 1), "");
	assert_string_equal(verdict("down", 9), "");
	assert_string_equal(verdict("degraded", 100),
						"is degraded; this member saw it down for 30.0 s");
	assert_string_equal(verdict("healthy", 100), "");
	assert_string_equal(verdict("down", 7), "is down");
	assert_string_equal(verdict("healthy", 100), "is healthy; this member saw it down for 7.0 s");
}

static void
test_a_new_leader_reports_a_recent_change(void **state)
{
	(void) state;
	assert_string_equal(verdict("degraded", 20), "");
	observer.is_leader = true;
	assert_string_equal(verdict("degraded", 20), "is degraded");
}

static void
test_leader_changes(void **state)
{
	(void) state;
	assert_string_equal(changes("[{\"time\": \"1\", \"to\": \"b\", \"cause\": \"old\"}]", 10), "");
	assert_string_equal(changes("[{\"time\": \"2\", \"to\": \"a\", \"cause\": \"other\"}]", 10),
						"");
	assert_string_equal(changes("[{\"time\": \"3\", \"to\": \"b\"}]", 2), "");
	assert_string_equal(changes("[{\"time\": \"3\", \"to\": \"b\", \"cause\": \"lease_expired\", "
								"\"without_writes_ms\": 2400}]",
								10),
						"has the new leader \"b\" (lease_expired); writes stopped for about 2.4 s");
	assert_string_equal(changes("[{\"time\": \"3.5\", \"to\": \"b\", \"cause\": \"switchover\", "
								"\"without_writes_ms\": 900, \"is_measured\": true}]",
								10),
						"has the new leader \"b\" (switchover); writes stopped for up to 0.9 s");
	assert_string_equal(changes("[{\"time\": \"4\", \"to\": \"b\"}]", 10),
						"has the new leader \"b\" (cause unknown)");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(test_the_leader_reports_what_lasts, set_up),
		cmocka_unit_test_setup(test_flapping_between_two_faults_is_reported, set_up),
		cmocka_unit_test_setup(test_a_standby_reports_only_an_outage, set_up),
		cmocka_unit_test_setup(test_a_new_leader_reports_a_recent_change, set_up),
		cmocka_unit_test_setup(test_leader_changes, set_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
