/*-------------------------------------------------------------------------
 *
 * test_removal_guard.c
 *      Which directories can be removed beside a data directory that is in use.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/file.h"
#include "base/remove_tree.h"
#include "postgres/replace/removal_guard.h"

static void
test_layout(void **state)
{
	static const struct
	{
		const char *path;
		const char *target; /* NULL: a directory */
		RemovalVerdict verdict;
	} entries[] = {
		{ "data", NULL, REMOVAL_IN_USE },
		{ "data-17", NULL, REMOVAL_SAFE },
		{ "data/scratch", NULL, REMOVAL_SAFE },
		{ "volume", NULL, REMOVAL_IN_USE },
		{ "volume/wal", NULL, REMOVAL_IN_USE },
		{ "volume/wal-17", NULL, REMOVAL_SAFE },
		{ "links", NULL, REMOVAL_IN_USE },
		{ "links/wal", "../volume/wal", REMOVAL_IN_USE },
		{ "data/pg_wal", "../links/wal/", REMOVAL_IN_USE },
		{ "alias", "volume", REMOVAL_IN_USE },
		{ "space", NULL, REMOVAL_IN_USE },
		{ "space/PG_18_1", NULL, REMOVAL_IN_USE },
		{ "space/PG_17_1", NULL, REMOVAL_SAFE },
		{ "data/pg_tblspc", NULL, REMOVAL_IN_USE },
		{ "data/pg_tblspc/1", "../../space", REMOVAL_IN_USE },
		{ "data/pg_tblspc/2", "missing", REMOVAL_SAFE },
	};
	const size_t count = sizeof(entries) / sizeof(entries[0]);
	char base[] = "/tmp/removal_guard.XXXXXX";
	Error error;

	(void) state;
	assert_non_null(mkdtemp(base));
	assert_int_equal(chdir(base), 0);
	for (size_t i = 0; i < count; i++)
		assert_int_equal(entries[i].target != NULL ? symlink(entries[i].target, entries[i].path)
												   : mkdir(entries[i].path, 0700),
						 0);
	/* without PG_VERSION, the directory of any version may be the one in use */
	assert_int_equal(removal_check("space/PG_17_1", "data", &error), REMOVAL_IN_USE);
	assert_true(file_replace("data/PG_VERSION", "18\n", 3, 0600, &error));
	for (size_t i = 0; i < count; i++)
		if (removal_check(entries[i].path, "data", &error) != entries[i].verdict)
			fail_msg("wrong verdict for %s", entries[i].path);
	assert_int_equal(removal_check(base, "data", &error), REMOVAL_IN_USE);
	assert_int_equal(removal_check("volume", "missing", &error), REMOVAL_SAFE);
	assert_int_equal(symlink("3", "data/pg_tblspc/3"), 0);
	assert_int_equal(removal_check("data-17", "data", &error), REMOVAL_UNKNOWN);
	assert_true(remove_tree(base, &error));
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_layout) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
