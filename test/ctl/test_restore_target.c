/*-------------------------------------------------------------------------
 *
 * test_restore_target.c
 *      Target times, and the layouts of WAL that a server writes too rarely for the TAP tests.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "ctl/restore/restore.h"
#include "ctl/restore/wal_scan.h"

#define NOW_MS INT64_C(1795290420000) /* 2026-11-21 19:47:00 UTC */
#define PAGE   1024

static void
test_times(void **state)
{
	static const char *const cases[][2] = {
		{ "2026-07-01 10:00:00.5 CEST", "2026-07-01T10:00:00.500000+02:00" },
		{ "2026-01-01 10:00 EST", "2026-01-01T10:00:00-05:00" },
		{ "2026-07-01 10:00 Europe/Berlin", "2026-07-01T10:00:00+02:00" },
		{ "2026-07-01 10:00", "2026-07-01T10:00:00+00:00" },
		{ "1 minute ago", "2026-11-21T19:46:00+00:00" },
		{ "2 days ago", "2026-11-19T19:47:00+00:00" },
		{ "2026-07-01 10:00 Europe/Nowhere", "" },
		{ "2026-07-01 10:00 America/Argentina", "" },
		{ "2026-07-01 10:00 CST", "" },
		{ "2026-07-01 10:00+03 CET", "" },
		{ "1 minute", "" },
		{ "1 month ago", "" },
	};

	(void) state;
	setenv("TZ", "UTC", 1);
	tzset();
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		char text[48] = "";
		When when;

		if (restore_time_parse(cases[i][0], NOW_MS, &when))
			when_to_text(&when, text);
		assert_string_equal(text, cases[i][1]);
	}
}

static void
remember(void *context, const WalRecord *record)
{
	*(WalRecord *) context = *record;
}

/* Scan a commit with a replication origin, of which "first" bytes are on the first page. */
static WalRecord
scan_split(uint32_t first, uint16_t page_info, uint32_t remaining)
{
	unsigned char commit[37] = { [17] = 1, [24] = 253, [27] = 255, [28] = 8 };
	unsigned char wal[2 * PAGE] = { 0 };
	WalRecord last = { 0 };
	WalScan scan = { .page_bytes = PAGE,
					 .segment_bytes = 4 * PAGE,
					 .position = PAGE - first,
					 .visit = remember,
					 .context = &last };
	uint32_t skipped = remaining != 0 ? first : 0;

	memcpy(commit, &(uint32_t){ sizeof(commit) }, 4);
	memcpy(commit + 29, &(int64_t){ 7 }, 8);
	memcpy(wal + PAGE - first, commit, first);
	memcpy(wal + PAGE + 2, &page_info, 2);
	memcpy(wal + PAGE + 8, &(Lsn){ PAGE }, 8);
	memcpy(wal + PAGE + 16, &remaining, 4);
	memcpy(wal + PAGE + 24, commit + skipped, sizeof(commit) - skipped);
	assert_true(wal_scan_page(&scan, wal));
	assert_false(wal_scan_page(&scan, wal + PAGE));
	return last;
}

static void
test_split_record(void **state)
{
	(void) state;
	for (uint32_t first = 8; first <= 32; first += 8)
	{
		WalRecord record = scan_split(first, 1, 37 - first);

		assert_int_equal(record.kind, WAL_RECORD_END_OF_TRANSACTION);
		assert_int_equal(record.start, PAGE - first);
		assert_int_equal(record.end, PAGE + 24 + 40 - first);
		assert_int_equal(record.wall_us, INT64_C(946684800000007));
	}
}

/* After a crash, the next page says that it replaces the rest.  Otherwise the WAL is damaged. */
static void
test_unfinished_record(void **state)
{
	(void) state;
	assert_int_equal(scan_split(16, 8, 0).start, PAGE + 24);
	assert_int_equal(scan_split(16, 0, 0).start, 0);
	assert_int_equal(scan_split(16, 1, 5).start, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_times),
		cmocka_unit_test(test_split_record),
		cmocka_unit_test(test_unfinished_record),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
