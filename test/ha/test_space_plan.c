/*-------------------------------------------------------------------------
 *
 * test_space_plan.c
 *      The limit of retained WAL, and when a volume is full.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "ha/space_plan.h"

#define MB (INT64_C(1) << 20)
#define GB (INT64_C(1) << 30)

static SpaceFacts
volume(int64_t total, int64_t free_bytes, int64_t wal)
{
	return (SpaceFacts){ .total_bytes = total,
						 .free_bytes = free_bytes,
						 .wal_bytes = wal,
						 .segment_bytes = 16 * MB,
						 .limit_percent = 75,
						 .has_reserve = true };
}

static void
limit_is_reached_before_the_volume_is_full(void **state)
{
	(void) state;
	for (int64_t total = 256 * MB; total <= 65536 * GB; total *= 2)
	{
		SpaceFacts facts = volume(total, total / 4 * 3, 0);
		int64_t limit = space_plan(&facts).limit_bytes;

		facts.wal_bytes = limit;
		facts.free_bytes -= limit;
		assert_int_equal(space_plan(&facts).limit_bytes, limit);
		assert_false(space_plan(&facts).is_full);
		facts.is_standby = true;
		assert_true(space_plan(&facts).limit_bytes < limit);
	}
}

static void
volume_that_is_mostly_data_still_retains_wal(void **state)
{
	SpaceFacts facts = volume(1000 * GB, 40 * GB, GB);

	(void) state;
	assert_in_range(space_plan(&facts).limit_bytes, 30 * GB, 31 * GB);
}

static void
other_files_do_not_cost_a_small_backlog(void **state)
{
	SpaceFacts facts = volume(100 * GB, 0, 80 * MB);

	(void) state;
	facts.keep_bytes = 128 * MB;
	assert_int_equal(space_plan(&facts).limit_bytes, 384 * MB);
	facts.limit_percent = 0;
	assert_true(space_plan(&facts).limit_bytes == INT64_MAX);
}

static void
large_wal_keep_size_leaves_a_limit_that_fits(void **state)
{
	SpaceFacts facts = volume(2560 * MB, 150 * MB, 144 * MB);

	(void) state;
	facts.keep_bytes = 128 * MB;
	assert_in_range(space_plan(&facts).limit_bytes, 144 * MB, 166 * MB);
}

static void
full_volume_needs_another_segment_to_recover(void **state)
{
	SpaceFacts facts = volume(100 * GB, 280 * MB, GB);

	(void) state;
	assert_false(space_plan(&facts).is_full);
	facts.was_full = true;
	assert_true(space_plan(&facts).is_full);
	facts.spare_bytes = 16 * MB;
	assert_false(space_plan(&facts).is_full);
	facts.free_bytes = 0;
	assert_true(space_plan(&facts).is_full);
	facts.has_reserve = false;
	assert_false(space_plan(&facts).is_full);
	assert_int_equal(space_plan(&facts).reserve_bytes, 0);
}

static void
only_the_operator_gives_up_the_archive_and_own_slots(void **state)
{
	(void) state;
	assert_true(space_may_discard(HOLDER_MEMBER, false));
	assert_true(space_may_discard(HOLDER_SPARE, false));
	assert_false(space_may_discard(HOLDER_ARCHIVE, false));
	assert_false(space_may_discard(HOLDER_USER, false));
	assert_true(space_may_discard(HOLDER_ARCHIVE, true));
	assert_true(space_may_discard(HOLDER_USER, true));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(limit_is_reached_before_the_volume_is_full),
		cmocka_unit_test(volume_that_is_mostly_data_still_retains_wal),
		cmocka_unit_test(other_files_do_not_cost_a_small_backlog),
		cmocka_unit_test(large_wal_keep_size_leaves_a_limit_that_fits),
		cmocka_unit_test(full_volume_needs_another_segment_to_recover),
		cmocka_unit_test(only_the_operator_gives_up_the_archive_and_own_slots),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
