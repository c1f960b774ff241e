/*-------------------------------------------------------------------------
 *
 * test_move_aside.c
 *      A data directory that is moved aside keeps its WAL and tablespaces, also those outside it.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <unistd.h>

#include "postgres/data_files.h"

static void
run(const char *command)
{
	assert_int_equal(system(command), 0);
}

static void
moves_linked_directories_too(void **state)
{
	char directory[] = "/tmp/test_move_aside.XXXXXX";
	char *data;
	Error error;

	(void) state;
	assert_non_null(mkdtemp(directory));
	assert_int_equal(chdir(directory), 0);
	run("mkdir -p data/pg_tblspc wal space && echo 15 > data/PG_VERSION && "
		"touch wal/segment space/table && "
		"ln -s \"$PWD/wal\" data/pg_wal && ln -s \"$PWD/space\" data/pg_tblspc/16384");
	data = realpath("data", NULL);
	assert_true(data_files_move_aside(data, ".failed", &error));

	/* a repetition finds nothing to do */
	assert_true(data_files_move_aside(data, ".failed", &error));
	run("test -f data.failed/pg_wal/segment && test -f data.failed/pg_tblspc/16384/table");

	/* the next data directory finds both places empty */
	run("test ! -e data && rmdir wal space && rm -r \"$PWD\"");
	free(data);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(moves_linked_directories_too),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
