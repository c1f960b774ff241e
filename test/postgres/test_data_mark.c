/*-------------------------------------------------------------------------
 *
 * test_data_mark.c
 *      When the mark of an unfinished data directory holds, and when it is void.
 *
 *-------------------------------------------------------------------------
 */
#include <fcntl.h>
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

static char base[64];
static char data[128];

/* Create or replace a file, modified so many seconds from now. */
static void
put(const char *name, const char *text, int from_now_s)
{
	struct timespec times[2] = { { .tv_nsec = UTIME_OMIT }, { .tv_sec = time(NULL) + from_now_s } };
	char path[PATH_MAX];

	assert_true(path_join(path, sizeof(path), base, name));
	assert_true(file_replace(path, text, strlen(text), 0600, NULL));
	assert_int_equal(utimensat(AT_FDCWD, path, times, 0), 0);
}

/* Times of files advance in ticks, so replace pg_control until its id is another one. */
static void
replace_control_file(void)
{
	char before[CLUSTER_DATA_ID_MAX];
	char after[CLUSTER_DATA_ID_MAX];
	char text[32];

	data_id_read(data, before);
	for (unsigned i = 0; i == 0 || strcmp(before, after) == 0; i++)
	{
		snprintf(text, sizeof(text), "%u", i);
		put("data/global/pg_control", text, 0);
		data_id_read(data, after);
	}
}

/* A mark as versions up to 1.1 wrote it, on a device that has another number now. */
static void
put_old_mark(const char *word, int from_now_s)
{
	char text[128];
	struct stat st;

	assert_int_equal(stat(data, &st), 0);
	snprintf(text, sizeof(text), "%s %llu %llu 17\n", word, (unsigned long long) st.st_dev + 1,
			 (unsigned long long) st.st_ino);
	put("data.patroni-incomplete", text, from_now_s);
}

static bool
counts_as_empty(void)
{
	static HaPostgres postgres;

	data_directory_look(data, &postgres);
	return postgres.data == HA_DATA_EMPTY;
}

static int
begin(void **state)
{
	char path[PATH_MAX];

	(void) state;
	snprintf(base, sizeof(base), "/tmp/test_data_mark.XXXXXX");
	assert_non_null(mkdtemp(base));
	snprintf(data, sizeof(data), "%s/data", base);
	snprintf(path, sizeof(path), "%s/global", data);
	assert_int_equal(mkdir(data, 0700), 0);
	assert_int_equal(mkdir(path, 0700), 0);
	put("data/global/pg_control", "ours", -100);
	return 0;
}

static int
remove_one(const char *path, const struct stat *st, int type, struct FTW *where)
{
	(void) st;
	(void) type;
	(void) where;
	return remove(path);
}

static int
end(void **state)
{
	(void) state;
	return nftw(base, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

static void
an_interrupted_rewind_counts_as_empty(void **state)
{
	int lock = data_mark_lock(data);

	(void) state;
	put("data/postmaster.opts", "", 100); /* the clock was set back since */
	assert_true(data_mark_set(data, DATA_MARK_REWIND, 29));
	assert_int_equal(data_mark_get(data), DATA_MARK_REWIND);
	assert_false(counts_as_empty());
	close(lock);
	assert_true(counts_as_empty());
	put("data/backup_label", "BACKUP METHOD: pg_rewind\n", 0);
	assert_true(counts_as_empty());
	data_mark_clear(data);
	assert_false(counts_as_empty());
}

static void
the_device_number_does_not_matter(void **state)
{
	(void) state;
	put_old_mark("clone", 2);
	assert_int_equal(data_mark_get(data), DATA_MARK_CLONE);
	put_old_mark("initdb", 2);
	assert_int_equal(data_mark_get(data), DATA_MARK_INITDB);
	put("data/postmaster.opts", "", -100);
	put_old_mark("rewind", 2);
	assert_int_equal(data_mark_get(data), DATA_MARK_REWIND);
	assert_true(counts_as_empty());
}

static void
replaced_content_is_kept(void **state)
{
	(void) state;
	for (DataMark purpose = DATA_MARK_CLONE; purpose <= DATA_MARK_REWIND; purpose++)
	{
		assert_true(data_mark_set(data, purpose, 0));
		assert_true(counts_as_empty());
		replace_control_file();
		assert_false(counts_as_empty());
	}
	/* written over the files that were there: a cold copy, then a base backup */
	assert_true(data_mark_set(data, DATA_MARK_REWIND, 0));
	put("data/postmaster.opts", "", -5000);
	assert_false(counts_as_empty());
	assert_true(data_mark_set(data, DATA_MARK_REWIND, 0));
	put("data/backup_label", "BACKUP METHOD: streamed\n", -5000);
	assert_false(counts_as_empty());
}

/* Older versions ignored a mark with another device number, and left it in place. */
static void
an_outdated_old_mark_is_void(void **state)
{
	struct statx status;

	(void) state;
	assert_int_equal(statx(AT_FDCWD, data, 0, STATX_BTIME, &status), 0);
	put_old_mark("rewind", -100);
	if ((status.stx_mask & STATX_BTIME) != 0)
		assert_false(counts_as_empty()); /* pg_control was created later */
	put_old_mark("rewind", 2);
	put("data/postmaster.opts", "", 100);
	assert_false(counts_as_empty());
}

static void
without_a_file_the_mark_is_an_attribute(void **state)
{
	char path[PATH_MAX];

	(void) state;
	/* a directory in its place also stops root from writing the file */
	assert_true(path_beside(path, data, ".patroni-incomplete"));
	assert_int_equal(mkdir(path, 0700), 0);
	if (setxattr(data, "user.test", "x", 1, 0) != 0)
	{
		assert_false(data_mark_set(data, DATA_MARK_REWIND, 3));
		return;
	}
	assert_true(data_mark_set(data, DATA_MARK_REWIND, 3));
	assert_int_equal(data_mark_get(data), DATA_MARK_REWIND);
	assert_true(data_mark_set(data, DATA_MARK_CLONE, 0));
	data_mark_touch(data);
	assert_int_equal(data_mark_get(data), DATA_MARK_CLONE);
	data_mark_clear(data);
	assert_false(counts_as_empty());
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(an_interrupted_rewind_counts_as_empty, begin, end),
		cmocka_unit_test_setup_teardown(the_device_number_does_not_matter, begin, end),
		cmocka_unit_test_setup_teardown(replaced_content_is_kept, begin, end),
		cmocka_unit_test_setup_teardown(an_outdated_old_mark_is_void, begin, end),
		cmocka_unit_test_setup_teardown(without_a_file_the_mark_is_an_attribute, begin, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
