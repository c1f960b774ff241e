/*-------------------------------------------------------------------------
 *
 * test_wal_fork.c
 *      Which parts of a local history are not in the leader's.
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

#include "postgres/wal_fork.h"

/* Histories as in their files, NULL = missing; the ranges as "timeline:start-end". */
static void
check(uint32_t timeline, const char *history, uint32_t leader_timeline, const char *leader_history,
	  const char *expected)
{
	TimelineHistory local[4];
	TimelineHistory leader[4];
	DivergenceFacts facts = {
		.local_timeline = timeline,
		.has_local_history = history != NULL,
		.local_history = local,
		.n_local_history = history != NULL ? history_parse(history, local, 4) : 0,
		.leader_timeline = leader_timeline,
		.leader_history = leader,
		.n_leader_history = history_parse(leader_history, leader, 4),
	};
	ForkRange ranges[5];
	int count = wal_fork_ranges(&facts, ranges);
	char text[200] = "";

	for (int i = 0; i < count; i++)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "%u:%X-%.0X ",
				 ranges[i].timeline, (unsigned) ranges[i].start,
				 ranges[i].end == WAL_NO_END ? 0 : (unsigned) ranges[i].end);
	assert_string_equal(text, expected);
}

static void
ranges_begin_at_the_fork(void **state)
{
	(void) state;
	check(1, "", 1, "", "");
	check(2, "1\t0/50\tx\n", 2, "1\t0/50\tx\n", "");
	check(1, "", 3, "1\t0/50\tx\n2\t0/70\tx\n", "1:50- ");
	check(2, "1\t0/50\tx\n", 3, "1\t0/50\tx\n2\t0/70\tx\n", "2:70- ");
	/* two promotions from the same timeline */
	check(2, "1\t0/60\tx\n", 3, "1\t0/50\tx\n", "1:50-60 2:60- ");
	check(2, "1\t0/40\tx\n", 3, "1\t0/50\tx\n", "2:40- ");
	check(2, "1\t0/50\tx\n", 3, "1\t0/50\tx\n", "2:50- ");
	/* that have chosen the same id */
	check(2, "1\t0/60\tx\n", 2, "1\t0/50\tx\n", "1:50-60 2:60- ");
	/* the leader is on an older timeline */
	check(3, "1\t0/50\tx\n2\t0/70\tx\n", 1, "", "2:50-70 3:70- ");
}

static void
a_missing_history_file_leaves_the_id(void **state)
{
	(void) state;
	check(2, NULL, 3, "1\t0/50\tx\n2\t0/70\tx\n", "2:70- ");
	check(2, NULL, 3, "1\t0/50\tx\n", "2:0- ");
	check(2, NULL, 2, "1\t0/50\tx\n", "");
}

static void
common_segments_follow_the_history(void **state)
{
	TimelineHistory leader[2];
	DivergenceFacts facts = {
		.local_timeline = 2,
		.has_local_history = true,
		.local_history = leader,
		.n_local_history = 1,
		.leader_timeline = 3,
		.leader_history = leader,
		.n_leader_history = history_parse("1\t0/480\tx\n2\t0/680\tx\n", leader, 2),
	};
	WalSegment items[] = {
		{ 1, 0x100, "before a gap" },
		{ 1, 0x300, "a" },
		{ 1, 0x400, "incomplete" },
		{ 2, 0x400, "b" },
		{ 2, 0x500, "c" },
		{ 2, 0x600, "at the fork" },
		{ 2, 0x700, "diverged" },
	};
	WalSegments segments = { .segment_size = 0x100, .items = items, .count = 7 };

	(void) state;
	wal_segments_keep_common(&segments, &facts);
	assert_int_equal(segments.count, 3);
	assert_string_equal(items[0].name, "a");
	assert_string_equal(items[1].name, "b");
	assert_string_equal(items[2].name, "c");

	facts.has_local_history = false;
	wal_segments_keep_common(&segments, &facts);
	assert_int_equal(segments.count, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ranges_begin_at_the_fork),
		cmocka_unit_test(a_missing_history_file_leaves_the_id),
		cmocka_unit_test(common_segments_follow_the_history),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
