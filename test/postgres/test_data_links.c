/*-------------------------------------------------------------------------
 *
 * test_data_links.c
 *      What is remembered of directories outside a data directory, how long a
 *      mark covers what is in it, and what a copied configuration may say.
 *
 *-------------------------------------------------------------------------
 */
#include <fcntl.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "postgres/tablespace/data_links.h"
#include "postgres/foreign_conf.h"
#include "postgres/postgres_files.h"

static char base[64];
static char data[PATH_MAX];

static void
make(const char *name, char path[PATH_MAX])
{
	assert_true(path_join(path, PATH_MAX, base, name));
	assert_int_equal(mkdir(path, 0700), 0);
}

static void
link_to(const char *target, const char *name)
{
	char path[PATH_MAX];

	assert_true(path_join(path, sizeof(path), data, name));
	assert_int_equal(symlink(target, path), 0);
}

static void
put(const char *name, const char *text)
{
	char path[PATH_MAX];
	Error error;

	assert_true(path_join(path, sizeof(path), data, name));
	assert_true(file_replace(path, text, strlen(text), 0600, &error));
}

static int
begin(void **state)
{
	char path[PATH_MAX];

	(void) state;
	snprintf(base, sizeof(base), "/tmp/test_data_links.XXXXXX");
	if (mkdtemp(base) == NULL)
		return -1;
	make("da ta", data);
	make("da ta/pg_tblspc", path);
	make("da ta/global", path);
	return 0;
}

static int
end(void **state)
{
	char command[128];

	(void) state;
	snprintf(command, sizeof(command), "rm -r '%s'", base);
	return system(command) == 0 ? 0 : -1;
}

/* The links are gone, but where they led is known, whatever its name. */
static void
test_links_are_remembered(void **state)
{
	DataLinks links = { 0 };
	DataLinks known = { 0 };
	char wal[PATH_MAX];
	char table[PATH_MAX];
	struct stat st;
	Error error;

	(void) state;
	make("fast disk", wal);
	make("a\\n\nb=1", table);
	link_to(wal, "pg_wal");
	link_to(table, "pg_tblspc/16384");
	link_to("/nowhere/at all", "pg_tblspc/16385");
	assert_true(data_links_look(data, &links, &error));
	assert_int_equal(links.count, 2);
	assert_true(data_links_remember(data, &links, &error));
	assert_true(data_links_recall(data, &known, &error));
	assert_int_equal(known.count, 2);
	assert_string_equal(data_links_find(&known, "pg_wal")->target, wal);
	assert_string_equal(data_links_find(&known, "pg_tblspc/16384")->target, table);
	assert_int_equal(stat(wal, &st), 0);
	assert_int_equal(data_links_find(&known, "pg_wal")->inode, st.st_ino);
	data_links_free(&links);
	/* an empty list is no list */
	assert_true(data_links_remember(data, &links, &error));
	data_links_free(&known);
	assert_true(data_links_recall(data, &known, &error));
	assert_int_equal(known.count, 0);
	assert_true(data_link_is_free(wal, data, &error));
}

/* What was changed after the last sign of life is not what the copy has left. */
static void
test_mark_covers_its_time(void **state)
{
	char path[PATH_MAX];
	struct timespec long_ago[2] = { { .tv_sec = time(NULL) - 3600 },
									{ .tv_sec = time(NULL) - 3600 } };

	(void) state;
	data_mark_set(data, DATA_MARK_CLONE, 0);
	data_mark_touch(data);
	assert_int_equal(data_mark_get(data), DATA_MARK_CLONE);
	assert_true(snprintf(path, sizeof(path), "%s.patroni-incomplete", data) > 0);
	assert_int_equal(utimensat(AT_FDCWD, path, long_ago, 0), 0);
	/* without pg_control it is of no use to anybody */
	put("PG_VERSION", "15\n");
	assert_int_equal(data_mark_get(data), DATA_MARK_CLONE);
	put("global/pg_control", "x");
	assert_int_equal(data_mark_get(data), DATA_MARK_NONE);
	/* who does the work has only been stopped for a while */
	data_mark_touch(data);
	assert_int_equal(data_mark_get(data), DATA_MARK_CLONE);
	/* one of an older release has no such signs */
	data_mark_set(data, DATA_MARK_CLONE, 0);
	assert_int_equal(utimensat(AT_FDCWD, path, long_ago, 0), 0);
	assert_int_equal(data_mark_get(data), DATA_MARK_CLONE);
	data_mark_clear(data);
}

/* The directory is made by what is run after the mark. */
static void
test_mark_before_the_directory(void **state)
{
	char path[PATH_MAX];

	(void) state;
	assert_true(path_join(path, sizeof(path), data, "pg_tblspc"));
	assert_int_equal(rmdir(path), 0);
	assert_true(path_join(path, sizeof(path), data, "global"));
	assert_int_equal(rmdir(path), 0);
	assert_int_equal(rmdir(data), 0);
	data_mark_set(data, DATA_MARK_CLONE, 0);
	assert_int_equal(mkdir(data, 0700), 0);
	put("PG_VERSION", "15\n");
	assert_int_equal(data_mark_get(data), DATA_MARK_CLONE);
	data_mark_touch(data);
	assert_int_equal(data_mark_get(data), DATA_MARK_CLONE);
	data_mark_clear(data);
}

static void
test_foreign_places_go(void **state)
{
	static const char *const text = "# data_directory = 'x'\n"
									"work_mem = 5MB\n"
									"data_directory = '/var/lib/postgresql/15/main'\n"
									"  Hba_File '/etc/pg_hba.conf'\n"
									"include_dir = 'conf.d'\n"
									"include_dir = 'pg_tblspc'\n"
									"include_if_exists 'gone'\n"
									"ident_file = 'last'";
	char *clean = foreign_conf_clean(text, data);

	(void) state;
#define GONE "# of the server that this is a copy of: "
	assert_string_equal(clean, "# data_directory = 'x'\n"
							   "work_mem = 5MB\n" GONE
							   "data_directory = '/var/lib/postgresql/15/main'\n" GONE
							   "  Hba_File '/etc/pg_hba.conf'\n" GONE "include_dir = 'conf.d'\n"
							   "include_dir = 'pg_tblspc'\n"
							   "include_if_exists 'gone'\n" GONE "ident_file = 'last'");
	free(clean);
}

int
main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)
	const struct CMUnitTest tests[] = {
		TEST(test_links_are_remembered),
		TEST(test_mark_covers_its_time),
		TEST(test_mark_before_the_directory),
		TEST(test_foreign_places_go),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
