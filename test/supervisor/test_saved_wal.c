/*-------------------------------------------------------------------------
 *
 * test_saved_wal.c
 *      Copies of diverged WAL: their content, their bounds, and interruptions.
 *
 *-------------------------------------------------------------------------
 */
#include <glob.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "postgres/data_files.h"
#include "postgres/fork_segments.h"
#include "supervisor/saved_wal.h"

#define SEGMENT 0x10000
#define BLOCK	0x2000
#define SYSTEM	77

static char base[64];
static char data[128];
static WalSegments segments;
static ForkRange range;
static SavedWal saved;
static Error error;

/* A file with WAL of that position, in pages that are all in use. */
static void
put_segment(const char *name, Lsn address, unsigned char filler)
{
	static unsigned char bytes[SEGMENT];
	const uint32_t sizes[] = { SEGMENT, BLOCK };
	const uint64_t system = SYSTEM;
	char path[PATH_MAX];

	memset(bytes, filler, sizeof(bytes));
	for (Lsn page = address; page < address + SEGMENT; page += BLOCK)
		memcpy(bytes + (page - address) + 8, &page, sizeof(page));
	memcpy(bytes + 24, &system, sizeof(system));
	memcpy(bytes + 32, sizes, sizeof(sizes));
	snprintf(path, sizeof(path), "%s/pg_wal/%s", data, name);
	assert_true(file_replace(path, (const char *) bytes, sizeof(bytes), 0600, NULL));
}

static size_t
count(const char *pattern)
{
	char path[PATH_MAX];
	glob_t found;
	size_t n;

	snprintf(path, sizeof(path), "%s" SAVED_WAL_SUFFIX "/%s", data, pattern);
	n = glob(path, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
	globfree(&found);
	return n;
}

static bool
save(uint64_t max_bytes, bool (*may_go_on)(void))
{
	free(segments.items);
	assert_true(wal_segments_list(data, SYSTEM, &segments, &error));
	range = (ForkRange){ 1, 2 * SEGMENT + 0x100, WAL_NO_END };
	saved = (SavedWal){ .segments = &segments,
						.ranges = &range,
						.n_ranges = 1,
						.max_bytes = max_bytes,
						.may_go_on = may_go_on };
	return saved_wal_write(&saved, &error);
}

static int
begin(void **state)
{
	char path[PATH_MAX];

	(void) state;
	snprintf(base, sizeof(base), "/tmp/test_saved_wal.XXXXXX");
	assert_non_null(mkdtemp(base));
	snprintf(data, sizeof(data), "%s/data", base);
	snprintf(path, sizeof(path), "%s/pg_wal", data);
	assert_int_equal(mkdir(data, 0700), 0);
	assert_int_equal(mkdir(path, 0700), 0);
	put_segment("000000010000000000000001", 1 * SEGMENT, 1);
	put_segment("000000010000000000000002", 2 * SEGMENT, 1);
	put_segment("000000010000000000000003.partial", 3 * SEGMENT, 1);
	put_segment("000000010000000000000004", 0, 1); /* recycled */
	put_segment("00000002.history", 0, 1);
	return 0;
}

static int
end(void **state)
{
	(void) state;
	return data_files_empty(base, NULL, NULL) ? rmdir(base) : -1;
}

static void
wal_from_the_fork_is_saved_once(void **state)
{
	(void) state;
	for (int i = 0; i < 2; i++)
	{
		assert_true(save(SAVED_WAL_MAX_BYTES, NULL));
		assert_string_equal(saved.incomplete.message, "");
		assert_int_equal(range.end, 4 * SEGMENT);
		assert_int_equal(access(saved.path, F_OK), 0);
		assert_int_equal(count("*"), 1);
		assert_int_equal(count("*/*"), 3);
		assert_int_equal(count("*_timeline1_0-20100/00000001000000000000000[23]"), 2);
		assert_int_equal(count("*/00000002.history"), 1);
	}
}

static void
wal_that_ends_before_the_fork_is_not_diverged(void **state)
{
	ForkRange after = { 1, 4 * SEGMENT + 0x100, WAL_NO_END };
	ForkRange zeros = { 1, 2 * SEGMENT + 0x100, WAL_NO_END };
	int first;
	int n;

	(void) state;
	put_segment("000000010000000000000002", 2 * SEGMENT, 0);
	free(segments.items);
	assert_true(wal_segments_list(data, SYSTEM, &segments, &error));
	assert_false(wal_segments_cover(&segments, &after, &first, &n));
	assert_false(wal_segments_cover(&segments, &zeros, &first, &n));
}

static void
size_and_number_are_bounded(void **state)
{
	char kept[PATH_MAX + 8];

	(void) state;
	assert_true(save(SEGMENT, NULL));
	assert_non_null(strstr(saved.incomplete.message, "at most"));
	assert_int_equal(range.end, 3 * SEGMENT);
	assert_int_equal(count("*/0000000100*"), 1);
	snprintf(kept, sizeof(kept), "%s.keep", saved.path);
	assert_int_equal(rename(saved.path, kept), 0);
	for (int i = 0; i < SAVED_WAL_COPIES + 2; i++)
	{
		put_segment("000000010000000000000002", 2 * SEGMENT, (unsigned char) (2 + i));
		assert_true(save(SAVED_WAL_MAX_BYTES, NULL));
		saved_wal_mark_expendable(&saved);
		assert_int_equal(access(saved.path, F_OK), 0);
	}
	assert_int_equal(count("*.keep"), 1);
	assert_int_equal(count("*"), SAVED_WAL_COPIES + 1);
}

static void
copies_with_commits_are_never_removed(void **state)
{
	const int n_each = SAVED_WAL_COPIES + 2;

	(void) state;
	for (int i = 0; i < 2 * n_each; i++)
	{
		put_segment("000000010000000000000002", 2 * SEGMENT, (unsigned char) (2 + i));
		assert_true(save(SAVED_WAL_MAX_BYTES, NULL));
		if (i >= n_each)
			saved_wal_mark_expendable(&saved);
	}
	assert_int_equal(count("*"), n_each + SAVED_WAL_COPIES);
	assert_int_equal(count("*/no_commits"), SAVED_WAL_COPIES);

	/* the last one is saved again, and now has commits */
	assert_true(save(SAVED_WAL_MAX_BYTES, NULL));
	assert_int_equal(count("*/no_commits"), SAVED_WAL_COPIES - 1);
}

static bool
die_at_second_file(void)
{
	static int n_calls;

	if (++n_calls == 2)
		_exit(0);
	return true;
}

static void
an_interrupted_copy_is_replaced(void **state)
{
	pid_t pid = fork();

	(void) state;
	if (pid == 0)
		_exit(save(SAVED_WAL_MAX_BYTES, die_at_second_file));
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	assert_int_equal(count("partial"), 1);
	assert_int_equal(count("*"), 1);
	assert_true(save(SAVED_WAL_MAX_BYTES, NULL));
	assert_int_equal(count("partial"), 0);
	assert_int_equal(count("*/*"), 3);
}

static void
a_failed_write_leaves_nothing(void **state)
{
	struct rlimit before;
	bool ok;

	(void) state;
	signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){ BLOCK, before.rlim_max }), 0);
	ok = save(SAVED_WAL_MAX_BYTES, NULL);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
	assert_false(ok);
	assert_non_null(strstr(error.message, "could not copy file"));
	assert_int_equal(count("*"), 0);
}

/* The length of a file in pg_wal without its final zeros; -1 if it is missing. */
static int
used_bytes(const char *name)
{
	char path[PATH_MAX];
	size_t length;
	char *bytes;

	snprintf(path, sizeof(path), "%s/pg_wal/%s", data, name);
	if ((bytes = file_read(path, SEGMENT + 1, &length)) == NULL)
		return -1;
	assert_int_equal(length, strchr(name, '/') == NULL ? SEGMENT : 0);
	while (length > 0 && bytes[length - 1] == 0)
		length--;
	free(bytes);
	return (int) length;
}

static void
a_rewind_leaves_no_way_beyond_a_fork(void **state)
{
	TimelineHistory history[] = { { .timeline = 1, .switch_lsn = 2 * SEGMENT + 0x100 },
								  { .timeline = 3, .switch_lsn = 5 * SEGMENT + 0x100 },
								  { .timeline = 4, .switch_lsn = 7 * SEGMENT + 0x100 },
								  { .timeline = 5, .switch_lsn = 7 * SEGMENT + 0x200 } };
	const DivergenceFacts facts = { .local_timeline = 1,
									.has_local_history = true,
									.leader_timeline = 6,
									.leader_history = history,
									.n_leader_history = 4 };
	char path[PATH_MAX];

	(void) state;
	snprintf(path, sizeof(path), "%s/pg_wal/archive_status", data);
	assert_int_equal(mkdir(path, 0700), 0);
	put_segment("000000060000000000000007", 7 * SEGMENT, 6);
	assert_true(fork_segments_create(data, SEGMENT, &facts, &error));
	assert_int_equal(used_bytes("000000010000000000000001"), SEGMENT);
	assert_int_equal(used_bytes("000000010000000000000002"), 0x100);
	assert_int_equal(used_bytes("archive_status/000000010000000000000002.done"), 0);
	assert_int_equal(used_bytes("000000030000000000000002"), 0x100);

	/* only the archive has the next fork, and the leader has sent the last two */
	assert_int_equal(used_bytes("000000040000000000000005"), 0);
	assert_int_equal(used_bytes("000000050000000000000007"), -1);
	assert_int_equal(used_bytes("000000060000000000000007"), SEGMENT);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(wal_from_the_fork_is_saved_once, begin, end),
		cmocka_unit_test_setup_teardown(wal_that_ends_before_the_fork_is_not_diverged, begin, end),
		cmocka_unit_test_setup_teardown(size_and_number_are_bounded, begin, end),
		cmocka_unit_test_setup_teardown(copies_with_commits_are_never_removed, begin, end),
		cmocka_unit_test_setup_teardown(an_interrupted_copy_is_replaced, begin, end),
		cmocka_unit_test_setup_teardown(a_failed_write_leaves_nothing, begin, end),
		cmocka_unit_test_setup_teardown(a_rewind_leaves_no_way_beyond_a_fork, begin, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
