/*-------------------------------------------------------------------------
 *
 * test_restore_files.c
 *      The old data is moved away and back, with a crash before each rename.
 *
 *-------------------------------------------------------------------------
 */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "ctl/restore/restore.h"
#include "postgres/replace/kept_data.h"
#include "postgres/data_files.h"

#define EXIT_CRASHED 9
#define KEPT		 KEPT_RESTORE_SUFFIX "20260101T000000Z"

static const char *const files[] = { "global/pg_control", "base/1", "pg_wal/segment",
									 "pg_tblspc/7/PG_15_1/table", NULL };
static char base[] = "/tmp/restore_files.XXXXXX";
static Settings settings;
static json_t *plan;
static Error error;
static int n_renames_left = -1; /* before this process crashes; -1 = no limit */

/* Takes the place of the C library's function. */
int
rename(const char *old, const char *new)
{
	if (n_renames_left >= 0 && n_renames_left-- == 0)
		_exit(EXIT_CRASHED);
	return renameat(AT_FDCWD, old, AT_FDCWD, new);
}

/* No power fails here. */
int
fsync(int fd)
{
	(void) fd;
	return 0;
}

static void
make_server(const char *text)
{
	static const char *const directories[] = { "data",			 "data/global",	  "data/base",
											   "data/pg_tblspc", "wal",			  "space",
											   "space/PG_15_1",	 "space/PG_14_1", NULL };
	char path[PATH_MAX];

	for (int i = 0; directories[i] != NULL; i++)
		(void) mkdir(directories[i], 0700);
	assert_int_equal(symlink("../wal", "data/pg_wal"), 0);
	assert_int_equal(symlink("../../space", "data/pg_tblspc/7"), 0);
	for (int i = 0; files[i] != NULL; i++)
	{
		assert_true(path_join(path, sizeof(path), "data", files[i]));
		assert_int_equal(access(path, F_OK), -1);
		assert_true(file_replace(path, text, strlen(text), 0600, &error));
	}
}

static void
expect_old(const char *directory)
{
	for (int i = 0; files[i] != NULL; i++)
	{
		char path[PATH_MAX];
		char *found;

		assert_true(path_join(path, sizeof(path), directory, files[i]));
		found = file_read(path, 64, NULL);
		assert_string_equal(found != NULL ? found : path, "old");
		free(found);
	}
	assert_int_equal(access("space/PG_14_1", F_OK), 0);
}

static bool
move_away(void)
{
	return restore_files_clear(&settings, plan, true, &error);
}

static bool
move_back(void)
{
	return restore_files_return(&settings, &error);
}

static bool
crashes(bool (*step)(void), int n_renames)
{
	pid_t child = fork();
	int status;

	if (child == 0)
	{
		n_renames_left = n_renames;
		_exit(step() ? 0 : 1);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(status == 0 || WEXITSTATUS(status) == EXIT_CRASHED);
	return status != 0;
}

static void
begin(void)
{
	assert_true(data_files_empty(base, NULL, &error));
	make_server("old");
}

static void
crash_at_each_rename(void **state)
{
	bool has_crashed = true;
	int n;

	(void) state;
	for (n = 0; has_crashed; n++)
	{
		begin();
		has_crashed = crashes(move_away, n);
		assert_true(move_back());
		expect_old("data");

		(void) crashes(move_away, n);
		assert_true(move_away());
		make_server("first attempt");
		assert_true(move_away());
		expect_old("data" KEPT);

		make_server("second attempt");
		has_crashed |= crashes(move_back, n);
		assert_true(move_back());
		expect_old("data");
		assert_int_equal(access("wal" KEPT, F_OK), -1);
	}
	assert_true(n > 10);
}

static void
missing_old_data_stops_the_return(void **state)
{
	(void) state;
	begin();
	assert_true(move_away());
	assert_int_equal(rename("space" KEPT, "unmounted"), 0);
	assert_false(move_back());
	assert_non_null(strstr(error.message, "mount its volume"));
	assert_int_equal(rename("unmounted", "space" KEPT), 0);
	assert_true(move_back());
	expect_old("data");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(crash_at_each_rename),
		cmocka_unit_test(missing_old_data_stops_the_return),
	};
	int n_failed;

	if (mkdtemp(base) == NULL || chdir(base) != 0)
		return 1;
	settings_init(&settings);
	snprintf(settings.data_dir, sizeof(settings.data_dir), "%s/data", base);
	snprintf(settings.config_dir, sizeof(settings.config_dir), "%s/data", base);
	plan = json_pack("{s:s, s:i}", "suffix", KEPT, "major", 15);
	n_failed = cmocka_run_group_tests(tests, NULL, NULL);
	json_decref(plan);
	return data_files_empty(base, NULL, &error) && rmdir(base) == 0 ? n_failed : 1;
}
