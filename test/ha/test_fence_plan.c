/* The invariants of src/ha/fence_plan.c, for all flags and all orders of the deadlines. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "ha/fence_plan.h"

#define COUNT(array)   ((int) (sizeof(array) / sizeof((array)[0])))
#define HAS(name)	   ((input->flags & FENCE_##name) != 0)
#define MIN(a, b)	   ((a) < (b) ? (a) : (b))
#define MAX(a, b)	   ((a) > (b) ? (a) : (b))
#define HEALTHY_LEADER (FENCE_HELD | FENCE_PRIMARY | FENCE_DCS_READ)

static bool
may_be_granted(const FenceInput *input)
{
	if (HAS(NARROWING) || HAS(STOPPED) || HAS(STANDBY_CLUSTER) || HAS(SYNC_STARTING) ||
		HAS(SYNC_UNREADY) || HAS(RELEASING) || HAS(IN_DOUBT))
		return false;
	return HAS(HELD) ? !HAS(PROMISED) : HAS(OUTLIVES) && HAS(PRIMARY);
}

/* What is wrong with the plan for an input that has one grant and one limit; NULL = nothing. */
static const char *
violation(const FenceInput *input)
{
	FencePlan plan = fence_plan(input);
	int64_t allowed_ms = MIN(input->bounds.dcs_ms, input->bounds.site_limit_ms);
	bool is_later = plan.deadline_ms > MAX(input->current_ms, FENCE_CLOSED);
	bool is_in_pause = HAS(PAUSED) && HAS(PAUSE_APPLIES);
	bool is_lost = HAS(LOCK_LOST) && !HAS(PAUSED) && !HAS(OUTLIVES);

	if (plan.deadline_ms != input->current_ms && plan.because == NULL)
		return "it moves without a reason";
	if (is_later && HAS(NARROWING))
		return "invariant (4)";
	if ((is_lost || (HAS(STOPPED) && !HAS(NARROWING))) && plan.deadline_ms != FENCE_CLOSED)
		return "it is open without the lock or without a server";
	if (plan.deadline_ms == FENCE_NEVER)
		return HAS(SITE_ALLOWS_PAUSE) && (is_in_pause || HAS(NARROWING)) &&
					   (!is_later || HAS(PAUSE_OPENS))
				   ? NULL
				   : "invariant (3)";
	if (plan.deadline_ms > input->bounds.site_limit_ms)
		return "invariant (1)";
	if (is_later && (!may_be_granted(input) || plan.deadline_ms > allowed_ms))
		return "invariants (2) and (5)";
	if (input->current_ms == FENCE_NEVER && plan.deadline_ms > allowed_ms)
		return "a pause ends with more than was granted";
	if (may_be_granted(input) && !is_in_pause && !is_lost && plan.deadline_ms != allowed_ms)
		return "a primary gets less than was granted";
	return NULL;
}

static void
invariants_hold_for_all_flags(void **state)
{
	static const int64_t limits[] = { FENCE_CLOSED, 20, 60, FENCE_NEVER };
	static const int64_t currents[] = {
		FENCE_INHERITED, FENCE_CLOSED, 10, 30, 50, 70, FENCE_NEVER
	};
	FenceInput input = { .bounds = { .dcs_ms = 40, .quorum_limit_ms = FENCE_NEVER } };

	(void) state;
	for (int i = 0; i < COUNT(limits) * COUNT(currents); i++)
	{
		input.bounds.site_limit_ms = limits[i % COUNT(limits)];
		input.current_ms = currents[i / COUNT(limits)];
		for (input.flags = 0; input.flags < FENCE_FLAGS_END; input.flags++)
			if (violation(&input) != NULL)
				fail_msg("%s: flags %#x, case %d", violation(&input), input.flags, i);
	}
}

static void
latest_grant_within_earliest_limit(void **state)
{
	(void) state;
	for (int i = 0; i < 6 * 6 * 6 * 6 * 6; i++)
	{
		const FenceBounds bounds = { i % 6, i / 6 % 6, i / 36 % 6, i / 216 % 6, i / 1296 };
		int64_t grant_ms = MAX(bounds.dcs_ms, MAX(bounds.failsafe_ms, bounds.heartbeats_ms));
		int64_t limit_ms = MIN(bounds.quorum_limit_ms, bounds.site_limit_ms);

		assert_int_equal(fence_plan(&(FenceInput){ HEALTHY_LEADER, bounds, 0 }).deadline_ms,
						 MIN(grant_ms, limit_ms));
		assert_int_equal(fence_allowed_ms(&bounds), MIN(grant_ms, limit_ms));
	}
}

static void
expect_reason(FenceBounds bounds, const char *words)
{
	assert_non_null(strstr(fence_plan(&(FenceInput){ HEALTHY_LEADER, bounds, 0 }).because, words));
}

static void
reason_names_the_bound_in_force(void **state)
{
	(void) state;
	expect_reason((FenceBounds){ 10, 5, 0, FENCE_NEVER, 20 }, "leader lock was renewed");
	expect_reason((FenceBounds){ 10, 15, 0, FENCE_NEVER, 20 }, "failsafe mode");
	expect_reason((FenceBounds){ 10, 0, 2, 2, 20 }, "responds to heartbeats");
	expect_reason((FenceBounds){ 10, 0, 12, 12, 20 }, "responds to heartbeats");
	expect_reason((FenceBounds){ 10, 0, 0, FENCE_CLOSED, 20 }, "heartbeats were interrupted");
	expect_reason((FenceBounds){ 10, 0, 12, 12, 5 }, "site lease is valid");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(invariants_hold_for_all_flags),
		cmocka_unit_test(latest_grant_within_earliest_limit),
		cmocka_unit_test(reason_names_the_bound_in_force),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
