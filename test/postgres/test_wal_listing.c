/*-------------------------------------------------------------------------
 *
 * test_wal_listing.c
 *      How far the segments in an archive are continuous.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "postgres/backup/wal_listing.h"

#define ENTRY(name) "\"" name "\":{\"type\":\"file\",\"size\":9,\"time\":77},"

/* With the last segment before 1/0, on a timeline 3 that began in the second one after it. */
static const char *
first_missing(const char *entries)
{
	static char name[WAL_LISTING_NAME_MAX];
	WalListing listing = { .segment_size = 16 << 20 };
	Lineage lineage = { 0 };
	int64_t archived_at = 0;

	assert_true(lineage_parse(&lineage, 3, "1\t1/1000100\tx\n\n2\t1/1000200\tx\n"));
	assert_true(wal_listing_add(&listing, entries));
	assert_true(
		wal_listing_add(&listing, ENTRY("0000000100000000/0000000100000000000000FF-ab.zst")));
	wal_listing_name(&listing, &lineage, wal_listing_follow(&listing, &lineage, 0xFF, &archived_at),
					 name);
	assert_int_equal(archived_at, 77);
	free(listing.segments);
	free(lineage.entries);
	return name;
}

static void
only_complete_segments_count(void **state)
{
	static const char *const others[] = {
		"{}",
		ENTRY("000000010000000100000000.partial-ab.zst"),
		ENTRY("000000010000000100000000-ab.zst.pgbackrest.tmp"),
		ENTRY("000000010000000100000000.00000028.backup"),
		ENTRY("000000030000000100000001-ab"),
		"\"000000010000000100000000-ab\":{\"type\":\"file\",\"size\":0,\"time\":77}",
	};

	(void) state;
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		assert_string_equal(first_missing(others[i]), "000000010000000100000000");
}

static void
the_segment_of_a_promotion_is_on_the_new_timeline(void **state)
{
	(void) state;
	assert_string_equal(
		first_missing(ENTRY("000000010000000100000000-ab") ENTRY("000000010000000100000001-ab")),
		"000000030000000100000001");
	assert_string_equal(
		first_missing(ENTRY("000000010000000100000000-ab") ENTRY("000000030000000100000001-ab")),
		"000000030000000100000002");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_complete_segments_count),
		cmocka_unit_test(the_segment_of_a_promotion_is_on_the_new_timeline),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
