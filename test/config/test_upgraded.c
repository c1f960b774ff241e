/*-------------------------------------------------------------------------
 *
 * test_upgraded.c
 *      The paths that are in force after a major upgrade.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/file.h"
#include "base/remove_tree.h"
#include "cluster/text.h"
#include "config/upgraded.h"

static void
test_whole_paths_move(void **state)
{
	json_t *moves = json_pack("[[ss][ss]]", "/15/main", "/17/main", "/17/main", "/18/main");
	char *text = upgraded_move_text("a='/15/main/x' /15/main2 /b/15/main /17/main", moves);

	(void) state;
	assert_string_equal(text, "a='/18/main/x' /15/main2 /b/15/main /18/main");
	free(text);
	json_decref(moves);
}

/* Apply one file beside the directory "data", and compare the resulting settings. */
static void
expect(const char *name, const char *content, const char *config_dir, const char *waldir)
{
	json_t *document =
		json_pack("{s:{s:s, s:s, s:[s, {s:s}]}}", "postgresql", "data_dir", "data", "config_dir",
				  "/conf/17", "basebackup", "verbose", "waldir", "/wal");
	char base[] = "/tmp/upgraded.XXXXXX";
	ConfigProblems problems;
	Error error;

	assert_non_null(mkdtemp(base));
	assert_int_equal(chdir(base), 0);
	assert_true(file_replace(name, content, strlen(content), 0600, &error));
	config_problems_init(&problems);
	upgraded_apply(document, &problems);
	assert_int_equal(problems.n_errors, 0);
	assert_string_equal(text_of(json_object_get(document, "postgresql"), "config_dir"), config_dir);
	assert_string_equal(upgraded_waldir(document), waldir);
	config_problems_free(&problems);
	json_decref(document);
	assert_true(remove_tree(base, &error));
}

static void
test_file_of_1_3(void **state)
{
	(void) state;
	expect("data.patroni-upgraded",
		   "{\"major\": 18, \"data_dir\": \"/data-18\", \"bin_dir\": \"/bin-18\", \"wal_dir\": "
		   "\"/wal-18\"}",
		   "/conf/17", "/wal-18");
}

static void
test_only_data_dir_was_updated(void **state)
{
	(void) state;
	expect("data.patroni-paths",
		   "{\"paths\": [[\"/conf/17\", \"/conf/18\"]], \"waldir\": [[\"/wal\", "
		   "\"/wal/pg_wal-18\"], [\"/wal\", \"/wal/pg_wal-18\"]]}",
		   "/conf/18", "/wal/pg_wal-18");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_whole_paths_move),
		cmocka_unit_test(test_file_of_1_3),
		cmocka_unit_test(test_only_data_dir_was_updated),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
