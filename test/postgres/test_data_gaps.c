/*-------------------------------------------------------------------------
 *
 * test_data_gaps.c
 *      Which states of a data directory count as incomplete, and which do not.
 *
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "postgres/tablespace/data_gaps.h"

#define VERSION_DIR "volume/PG_15_202209061"
#define SEGMENT		"wal/000000010000000000000001"
#define NOBODY		65534

static char base[64];
static DataGaps gaps;

static void
shell(const char *command)
{
	assert_int_equal(system(command), 0);
}

static void
expect(const char *words)
{
	char cause[CLUSTER_INCOMPLETE_MAX];

	data_gaps_scan(&gaps, "data");
	assert_int_equal(data_gaps_check(&gaps, "data", cause), words[0] == '\0');
	if (strstr(cause, words) == NULL)
		fail_msg("the cause is \"%s\", not \"%s\"", cause, words);
}

static int
setup(void **state)
{
	(void) state;
	memset(&gaps, 0, sizeof(gaps));
	strcpy(base, "/tmp/test_data_gaps.XXXXXX");
	assert_non_null(mkdtemp(base));
	assert_int_equal(chdir(base), 0);
	shell("mkdir -p data/pg_tblspc data/base/5 wal " VERSION_DIR " && echo 15 > data/PG_VERSION && "
		  "touch " SEGMENT " && ln -s ../wal data/pg_wal && "
		  "ln -s ../../volume data/pg_tblspc/16384");
	return 0;
}

static int
teardown(void **state)
{
	(void) state;
	shell("chmod -R u+rwx . && rm -rf ./*");
	return chdir("/") || rmdir(base);
}

static void
valid_tablespaces(void **state)
{
	(void) state;
	expect("");
	shell("mkdir data/pg_tblspc/16385"); /* in place */
	expect("");
	shell("rmdir " VERSION_DIR " && rm data/pg_tblspc/16384");
	expect("");
	shell("ln -s /nowhere data/pg_tblspc/16386 && touch data/tablespace_map");
	expect("");
}

static void
lost_tablespace(void **state)
{
	(void) state;
	expect("");
	shell("mv volume unmounted");
	expect("tablespace 16384 is missing: \"../../volume\"");
	shell("mkdir -p volume/lost+found volume/PG_14_202107181");
	expect("tablespace 16384 is empty");
	shell("rm -r volume && mv unmounted volume");
	expect("");
}

static void
replaced_tablespace(void **state)
{
	(void) state;
	expect("");
	shell("mv volume unmounted && mkdir -p " VERSION_DIR);
	expect("was replaced");
	memset(&gaps, 0, sizeof(gaps));
	expect("was replaced while PostgreSQL was running (recorded in " DATA_GAPS_MARK ")");
	shell("rm data/" DATA_GAPS_MARK);
	expect("");

	/* moved while the server is down */
	gaps.n_tablespaces = 0;
	shell("mv volume old && cp -a old volume");
	expect("");
}

static void
lost_wal(void **state)
{
	(void) state;
	shell("rm " SEGMENT " && touch wal/00000002.history");
	expect("the WAL directory is empty");
	shell("touch data/backup_label");
	expect("");
	shell("rm -r data/backup_label wal");
	expect("the WAL directory is missing");
}

static void
unreadable_files(void **state)
{
	char cause[CLUSTER_INCOMPLETE_MAX];

	(void) state;
	shell("cd data/base/5 && touch 1259 1259.1 1259.bak && chmod 0 1259.bak");
	expect("");
	shell("chmod 0 data/base/5/1259.1 && mkdir -m 0 " VERSION_DIR "/5");
	expect("\"base/5/1259.1\" cannot be read: Permission denied");
	shell("chmod 600 data/base/5/1259.1");
	assert_false(data_gaps_check(&gaps, "data", cause));
	assert_non_null(strstr(cause, "\"pg_tblspc/16384/PG_15_202209061/5\" cannot be read"));
	shell("chmod 700 " VERSION_DIR "/5");
	assert_true(data_gaps_check(&gaps, "data", cause));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(valid_tablespaces, setup, teardown),
		cmocka_unit_test_setup_teardown(lost_tablespace, setup, teardown),
		cmocka_unit_test_setup_teardown(replaced_tablespace, setup, teardown),
		cmocka_unit_test_setup_teardown(lost_wal, setup, teardown),
		cmocka_unit_test_setup_teardown(unreadable_files, setup, teardown),
	};

	/* root can read every file */
	if (geteuid() == 0 && (setgid(NOBODY) != 0 || setuid(NOBODY) != 0))
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
