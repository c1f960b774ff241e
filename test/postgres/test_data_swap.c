/*-------------------------------------------------------------------------
 *
 * test_data_swap.c
 *      The exchange of old data for a new copy, with a crash before each rename.
 *
 *-------------------------------------------------------------------------
 */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"
#include "postgres/data_files.h"
#include "postgres/replace/data_swap.h"

#define EXIT_CRASHED 9
#define NEW			 "/" DATA_SWAP_NEW
#define KEPT		 KEPT_DATA_SUFFIX

static char base[64];
static char data[128];
static char wal[128];
static char space[128];
static DataLinks links;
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

/* Create a file below the current directory, with its parent directories. */
static void
put(const char *name, const char *text)
{
	char path[PATH_MAX];
	FILE *file;

	snprintf(path, sizeof(path), "%s", name);
	for (char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/'))
	{
		*slash = '\0';
		mkdir(path, 0700);
		*slash = '/';
	}
	assert_non_null(file = fopen(path, "w"));
	fputs(text, file);
	fclose(file);
}

static void
expect(const char *name, const char *text)
{
	char *found = file_read(name, 64, NULL);

	assert_string_equal(found != NULL ? found : name, text);
	free(found);
}

static void
expect_server(const char *directory, const char *text)
{
	static const char *const names[] = { "global/pg_control", "base/1", "pg_wal/segment",
										 "pg_tblspc/7/PG_15_1/table" };
	char path[PATH_MAX];

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
	{
		assert_true(path_join(path, sizeof(path), directory, names[i]));
		expect(path, text);
	}
}

/* Old data with a relative link to its WAL and a tablespace, and a complete copy beside it. */
static void
make_both(void)
{
	assert_true(data_files_empty(base, NULL, &error));
	put("data/global/pg_control", "old");
	put("data/base/1", "old");
	put("data/only_old", "old");
	put("wal/segment", "old");
	put("space/PG_15_1/table", "old");
	put("space/PG_14_1/table", "other server");
	assert_int_equal(mkdir("data/pg_tblspc", 0700), 0);
	assert_int_equal(symlink("../wal", "data/pg_wal"), 0);
	assert_int_equal(symlink(space, "data/pg_tblspc/7"), 0);

	assert_true(data_swap_begin(data, &error));
	assert_true(data_swap_add(data, wal, "", &error));
	assert_true(data_swap_add(data, space, "PG_15_", &error));
	put("data" NEW "/global/pg_control", "new");
	put("data" NEW "/base/1", "new");
	put("data" NEW "/lost+found/1", "new");
	put("wal" NEW "/segment", "new");
	put("space" NEW "/PG_15_1/table", "new");
	assert_int_equal(mkdir("data" NEW "/pg_tblspc", 0700), 0);
	assert_int_equal(symlink("../../../wal" NEW, "data" NEW "/pg_wal"), 0);
	assert_int_equal(symlink("../../../../space" NEW, "data" NEW "/pg_tblspc/7"), 0);
}

static void
expect_no_work_directories(void)
{
	assert_int_equal(access("data/" DATA_SWAP_DIRECTORY, F_OK), -1);
	assert_int_equal(access("wal/" DATA_SWAP_DIRECTORY, F_OK), -1);
	assert_int_equal(access("space/" DATA_SWAP_DIRECTORY, F_OK), -1);
	expect("space/PG_14_1/table", "other server");
}

/* Returns whether the child has crashed. */
static bool
exchange_in_child(int n_renames, bool keeps_old)
{
	pid_t child = fork();
	int status;

	if (child == 0)
	{
		n_renames_left = n_renames;
		_exit(data_swap_commit(data, &links, keeps_old, &error) && data_swap_install(data, &error)
				  ? 0
				  : 1);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status) && WEXITSTATUS(status) != 1);
	return WEXITSTATUS(status) == EXIT_CRASHED;
}

static void
crash_everywhere(bool keeps_old)
{
	static HaPostgres look;
	bool has_crashed = true;
	int n;

	for (n = 0; has_crashed; n++)
	{
		make_both();
		has_crashed = exchange_in_child(n, keeps_old);
		if (!data_swap_is_committed(data))
		{
			assert_true(data_swap_clean(data, &error));
			expect_server("data", "old");
			expect_no_work_directories();
			continue;
		}
		data_directory_look(data, &look);
		assert_int_equal(look.data, HA_DATA_EMPTY);
		assert_false(data_swap_clean(data, &error));
		assert_true(data_swap_install(data, &error));
		assert_true(data_swap_end(data, &error));
		assert_true(data_swap_clean(data, &error));
		expect_server("data", "new");
		assert_int_equal(access("data/only_old", F_OK), -1);
		expect_no_work_directories();
		if (keeps_old)
			expect_server("data" KEPT, "old");
		else
			assert_int_equal(access("data" KEPT, F_OK), -1);
	}
	assert_true(n > 15);
}

static void
test_crash_while_replacing(void **state)
{
	(void) state;
	crash_everywhere(false);
}

static void
test_crash_while_keeping(void **state)
{
	(void) state;
	crash_everywhere(true);
}

static void
test_missing_volume_stops_the_exchange(void **state)
{
	(void) state;
	make_both();
	assert_true(data_swap_commit(data, &links, false, &error));
	assert_int_equal(rename("space", "unmounted"), 0);
	assert_int_equal(mkdir("space", 0700), 0);
	assert_false(data_swap_install(data, &error));
	assert_int_equal(rename("unmounted", "space"), 0);
	assert_true(data_swap_install(data, &error));
	expect_server("data", "new");
}

static void
test_one_directory_is_kept_until_it_is_discarded(void **state)
{
	const json_t *item;
	json_t *kept;
	size_t i;

	(void) state;
	make_both();
	assert_true(data_swap_can_keep(data, &error));
	assert_false(exchange_in_child(-1, true));
	assert_true(data_swap_end(data, &error));
	assert_true(data_swap_begin(data, &error));
	assert_false(data_swap_can_keep(data, &error));

	put("data" KEPT_WAL_SUFFIX "/20260101T000000Z_timeline1_0-1A/segment", "saved");
	put("data" KEPT_WAL_SUFFIX "/renamed/segment", "saved");
	kept = kept_data_list(data);
	assert_int_equal(json_array_size(kept), 4);

	/* an operator has returned to the kept tablespace */
	assert_int_equal(symlink("../../space" KEPT, "data/pg_tblspc/99"), 0);
	assert_false(kept_data_remove("space" KEPT, data, &error));
	assert_non_null(strstr(error.message, "it is in use"));
	assert_int_equal(unlink("data/pg_tblspc/99"), 0);
	json_array_foreach(kept, i, item)
	{
		assert_true(
			kept_data_remove(json_string_value(json_object_get(item, "path")), data, &error));
	}
	json_decref(kept);
	assert_int_equal(access("space" KEPT, F_OK), -1);
	expect("data" KEPT_WAL_SUFFIX "/renamed/segment", "saved");
	expect_server("data", "new");
	assert_true(data_swap_can_keep(data, &error));
}

static int
set_up(void **state)
{
	(void) state;
	snprintf(base, sizeof(base), "/tmp/test_data_swap.XXXXXX");
	if (mkdtemp(base) == NULL || chdir(base) != 0)
		return -1;
	snprintf(data, sizeof(data), "%s/data", base);
	snprintf(wal, sizeof(wal), "%s/wal", base);
	snprintf(space, sizeof(space), "%s/space", base);
	return data_links_set(&links, DATA_LINK_WAL, wal, false, &error) &&
				   data_links_set(&links, DATA_LINK_TABLE "7", space, false, &error)
			   ? 0
			   : -1;
}

static int
tear_down(void **state)
{
	(void) state;
	data_links_free(&links);
	return data_files_empty(base, NULL, &error) ? rmdir(base) : -1;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_crash_while_replacing),
		cmocka_unit_test(test_crash_while_keeping),
		cmocka_unit_test(test_missing_volume_stops_the_exchange),
		cmocka_unit_test(test_one_directory_is_kept_until_it_is_discarded),
	};

	return cmocka_run_group_tests(tests, set_up, tear_down);
}
