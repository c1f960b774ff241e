/*-------------------------------------------------------------------------
 *
 * test_decision_log.c
 *      Which of the engine's messages reach the log, and when.
 *
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "ha/internal.h"
#include "node/decision_log.h"

static DecisionLog decisions;
static int64_t now_ms;

static int
reset(void **state)
{
	(void) state;
	memset(&decisions, 0, sizeof(decisions));
	now_ms = 1000;
	return 0;
}

/* Take a new decision; returns whether it is logged at once. */
static bool
decide(const char *rule, HaLogPace pace, const char *because)
{
	HaAction action = { .kind = HA_LOG, .rule = rule, .level = 1, .pace = pace };

	snprintf(action.because, sizeof(action.because), "%s", because);
	return decision_log_level(&decisions, now_ms, &action, rule) > 0;
}

static bool
wait_for(const char *rule, const char *because)
{
	return decide(rule, HA_LOG_ONCE_A_MINUTE, because);
}

static void
alternating_states_are_logged_once_a_minute(void **state)
{
	int n_logged = 0;

	(void) state;
	for (int second = 0; second < 180; second++, now_ms += 1000)
	{
		const char *rule = second % 2 == 0 ? "following" : "repair";

		n_logged += wait_for(rule, rule);
		n_logged += decision_log_due(&decisions, now_ms, rule) != NULL;
	}
	assert_int_equal(n_logged, 2 * 3);
}

static void
repeated_state_that_lasts_is_logged_later(void **state)
{
	(void) state;
	assert_true(wait_for("following", "following"));
	assert_true(wait_for("repair", "checking"));
	assert_false(wait_for("following", "following"));
	assert_null(decision_log_due(&decisions, now_ms + DECISION_LOG_REPEAT_MS - 1, "following"));
	now_ms += DECISION_LOG_REPEAT_MS;
	assert_string_equal(decision_log_due(&decisions, now_ms, "following"),
						"following [Rule \"following\"]");
	assert_null(decision_log_due(&decisions, now_ms + DECISION_LOG_REPEAT_MS, "following"));
}

static void
step_is_logged_only_if_it_lasts(void **state)
{
	(void) state;
	assert_true(wait_for("following", "following"));
	assert_false(decide("ask", HA_LOG_IF_SLOW, "querying"));
	assert_false(wait_for("following", "following"));
	assert_null(decision_log_due(&decisions, now_ms + DECISION_LOG_REPEAT_MS, "following"));

	assert_false(decide("starting", HA_LOG_IF_SLOW, "at 0/1"));
	now_ms += DECISION_LOG_STEP_MS - 1;
	assert_false(decide("starting", HA_LOG_IF_SLOW, "at 0/2F"));
	assert_null(decision_log_due(&decisions, now_ms, "starting"));
	assert_string_equal(decision_log_due(&decisions, now_ms + 1, "starting"),
						"at 0/2F [Rule \"starting\"]");
}

static void
news_is_never_held_back(void **state)
{
	(void) state;
	assert_true(wait_for("better-placed", "\"node1\" is ahead by 1"));
	assert_false(wait_for("better-placed", "\"node1\" is ahead by 20"));
	assert_true(wait_for("better-placed", "\"node2\" is ahead by 20"));
	decision_log_situation(&decisions, 7);
	assert_true(wait_for("better-placed", "\"node2\" is ahead by 20"));
	assert_true(decide("refused", HA_LOG_ALWAYS, "cannot restart"));
	assert_true(decide("refused", HA_LOG_ALWAYS, "cannot restart"));
}

/* Every rule's line begins with what the member does or does not do, such as "promoting". */
static void
every_decision_names_an_action(void **state)
{
	HaNode *node = ha_node_create(HA_HOME_SUPERVISOR);
	HaActions actions;

	(void) state;
	ha_actions_init(&actions);
	node->out = &actions;
	for (int t = 0; t < ha_n_rule_tables; t++)
		for (int i = 0; i < ha_rule_tables[t].n_rules; i++)
		{
			const HaRule *rule = &ha_rule_tables[t].rules[i];
			char line[DECISION_LOG_LINE_MAX];
			const char *verb;
			size_t length;

			ha_actions_reset(&actions);
			ha_log_decision(node, 1, rule, rule->because);
			decision_log_line(&actions.items[0], line);
			verb = strncmp(line, "not ", 4) == 0 ? line + 4 : line;
			length = strcspn(verb, " :");
			if (rule->says != HA_SAYS_TASK && strncmp(verb + length - 3, "ing", 3) != 0)
				fail_msg("no action in: %s", line);
			/* words.c appends a measurement to these, and leaves this much room for the reason */
			if (rule->says == HA_SAYS_HANG)
				assert_in_range(strlen(rule->because), 1, 78);
			if (rule->says == HA_SAYS_REFUSAL)
				assert_in_range(strlen(rule->because), 1, 90);
		}
	ha_actions_free(&actions);
	ha_node_free(node);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(alternating_states_are_logged_once_a_minute, reset),
		cmocka_unit_test_setup(repeated_state_that_lasts_is_logged_later, reset),
		cmocka_unit_test_setup(step_is_logged_only_if_it_lasts, reset),
		cmocka_unit_test_setup(news_is_never_held_back, reset),
		cmocka_unit_test(every_decision_names_an_action),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
