/*-------------------------------------------------------------------------
 *
 * test_task_steps.c
 *      What comes after each step of a task, and which end it has.
 *
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/task_steps.h"

/* A leader that can be rewound to, and a server here that was shut down and has diverged. */
static Rewind
diverged(void)
{
	return (Rewind){
		.leader = "a",
		.facts = { .local_timeline = 1, .leader_timeline = 2 },
		.result = { .divergence = HA_DIVERGENCE_REWIND, .reason = "it has more" },
		.is_shut_down = true,
		.leader_has_checkpoint = true,
	};
}

static void
check_over(Rewind rewind, HaTaskOutcome outcome, const char *why)
{
	assert_int_equal(rewind_next(&rewind), REWIND_OVER);
	assert_int_equal(rewind.outcome, outcome);
	if (strstr(rewind.why.message, why) == NULL)
		fail_msg("\"%s\" is not \"%s\"", rewind.why.message, why);
}

static void
the_leader_is_judged_before_anything_is_changed(void **state)
{
	Rewind rewind = diverged();

	(void) state;
	rewind.is_shut_down = false;
	rewind.leader_has_checkpoint = false;
	check_over(rewind, HA_TASK_FAILED, "leader \"a\" has not completed its checkpoint");
	rewind.facts.leader_is_in_recovery = true;
	check_over(rewind, HA_TASK_FAILED, "leader \"a\" is still in recovery");
}

static void
a_crashed_server_recovers_first(void **state)
{
	Rewind rewind = diverged();

	(void) state;
	rewind.is_shut_down = false;
	assert_int_equal(rewind_next(&rewind), REWIND_RECOVER);
	/* but only where pg_rewind will discard the checkpoint that this writes */
	rewind.ends_by_fork = true;
	assert_int_equal(rewind_next(&rewind), REWIND_FOLLOW);
	rewind.ends_by_fork = false;
	rewind.result.divergence = HA_DIVERGENCE_UNKNOWN;
	check_over(rewind, HA_TASK_FAILED, "it has more");
	rewind.result.divergence = HA_DIVERGENCE_CLONE;
	check_over(rewind, HA_TASK_IMPOSSIBLE, "pg_rewind cannot help");
	rewind.result.divergence = HA_DIVERGENCE_NONE;
	assert_int_equal(rewind_next(&rewind), REWIND_FOLLOW);
	/* nor on the leader's timeline */
	rewind.facts.local_timeline = 2;
	rewind.facts.local_wal = LOCAL_WAL_IN_RECOVERY;
	assert_int_equal(rewind_next(&rewind), REWIND_FOLLOW);
	rewind.facts.local_wal = LOCAL_WAL_SHUT_DOWN;
	check_over(rewind, HA_TASK_IMPOSSIBLE, "has written WAL on timeline 2");
	rewind.facts.local_wal = LOCAL_WAL_CRASHED;
	rewind.result.divergence = HA_DIVERGENCE_UNKNOWN;
	check_over(rewind, HA_TASK_IMPOSSIBLE, "has written WAL on timeline 2");
	/* nor in a copy that was never consistent, whatever the leader says */
	rewind = (Rewind){ .is_inconsistent = true };
	check_over(rewind, HA_TASK_IMPOSSIBLE, "never reached a consistent state");
}

static void
the_divergence_says_what_to_do(void **state)
{
	Rewind rewind = diverged();

	(void) state;
	assert_int_equal(rewind_next(&rewind), REWIND_RUN);
	rewind.result.divergence = HA_DIVERGENCE_NONE;
	assert_int_equal(rewind_next(&rewind), REWIND_FOLLOW);
	rewind.result.divergence = HA_DIVERGENCE_CLONE;
	check_over(rewind, HA_TASK_IMPOSSIBLE, "pg_rewind cannot help: it has more");
	rewind.result.divergence = HA_DIVERGENCE_UNKNOWN;
	check_over(rewind, HA_TASK_FAILED, "it has more");
	rewind.result.is_other_cluster = true;
	check_over(rewind, HA_TASK_IMPOSSIBLE, "it has more");
}

/* The mark stays exactly if files may have been changed, and such a run is never repeated. */
static void
what_pg_rewind_leaves(void **state)
{
	static const struct
	{
		RewindEnd end;
		bool leader_is_well;
		HaTaskOutcome outcome;
		bool is_untouched;
	} cases[] = {
		{ REWIND_NEEDLESS, false, HA_TASK_IMPOSSIBLE, true },
		{ REWIND_REFUSED, true, HA_TASK_IMPOSSIBLE, true },
		{ REWIND_REFUSED, false, HA_TASK_FAILED, true },
		{ REWIND_HALF_WAY, true, HA_TASK_IMPOSSIBLE, false },
		{ REWIND_HALF_WAY, false, HA_TASK_IMPOSSIBLE, false },
	};
	Rewind rewind = diverged();

	(void) state;
	rewind.end = REWIND_DONE;
	assert_int_equal(rewind_next(&rewind), REWIND_FOLLOW);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		rewind = diverged();
		rewind.end = cases[i].end;
		rewind.leader_is_well = cases[i].leader_is_well;
		assert_int_equal(rewind_next(&rewind), REWIND_OVER);
		assert_int_equal(rewind.outcome, cases[i].outcome);
		assert_int_equal(rewind.is_untouched, cases[i].is_untouched);
	}
}

static void
data_goes_only_where_there_is_a_source(void **state)
{
	DivergenceFacts facts = { .local_system_identifier = 7, .leader_system_identifier = 7 };
	Error error;

	(void) state;
	assert_int_equal(source_judge(&facts, "a", &error), HA_TASK_OK);
	facts.leader_system_identifier = 8;
	assert_int_equal(source_judge(&facts, "a", &error), HA_TASK_IMPOSSIBLE);
	facts.local_system_identifier = 0; /* nobody can tell what it was */
	assert_int_equal(source_judge(&facts, "a", &error), HA_TASK_OK);
	facts.leader_is_in_recovery = true;
	assert_int_equal(source_judge(&facts, "a", &error), HA_TASK_FAILED);
}

static void
a_stop_gets_harder(void **state)
{
	Settings *settings = calloc(1, sizeof(*settings));

	(void) state;
	assert_non_null(settings);
	settings->primary_stop_timeout_ms = 5000;
	assert_int_equal(stop_patience_ms(settings, 0, false), 60000);
	settings->synchronous_mode = SYNC_MODE_ON;
	assert_int_equal(stop_patience_ms(settings, 0, false), 5000);
	assert_int_equal(stop_patience_ms(settings, 0, true), 600000);
	assert_int_equal(stop_patience_ms(settings, 1, true), 8000);
	assert_true(stop_patience_ms(settings, 2, false) == INT64_MAX);
	free(settings);
}

static void
the_slot_to_stream_from(void **state)
{
	Settings *settings = calloc(1, sizeof(*settings));
	char slot[64];

	(void) state;
	assert_non_null(settings);
	strcpy(settings->name, "node-1");
	assert_string_equal(task_slot(settings, "other", slot), "");
	settings->use_slots = true;
	assert_string_equal(task_slot(settings, "other", slot), "other");
	assert_string_equal(task_slot(settings, "", slot), "node_1");
	free(settings);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_leader_is_judged_before_anything_is_changed),
		cmocka_unit_test(a_crashed_server_recovers_first),
		cmocka_unit_test(the_divergence_says_what_to_do),
		cmocka_unit_test(what_pg_rewind_leaves),
		cmocka_unit_test(data_goes_only_where_there_is_a_source),
		cmocka_unit_test(a_stop_gets_harder),
		cmocka_unit_test(the_slot_to_stream_from),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
