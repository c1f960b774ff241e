/*-------------------------------------------------------------------------
 *
 * test_manual_conf.c
 *      What was set by hand is refused or reported, and what tools leave
 *      behind is taken over.
 *
 *-------------------------------------------------------------------------
 */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "postgres/manual_conf.h"
#include "postgres/postgres_dir.h"

#define AUTO_CONF "postgresql.auto.conf"

static char directory[64];
static Settings settings;
static char warnings[8192];
static int n_warnings;

static void
put(const char *name, const char *text)
{
	assert_true(file_replace(name, text, strlen(text), 0600, NULL));
}

static void
write_all(bool is_standby)
{
	ConfigProblems problems;

	config_problems_init(&problems);
	assert_true(conf_write_all(&settings, 150000, NULL, NULL, is_standby, &problems, NULL));
	config_problems_free(&problems);
}

static void
configure_restore_command(void)
{
	json_object_set_new(json_object_get(settings.document, "postgresql"), "recovery_conf",
						json_pack("{s:s}", "restore_command", "fetch %f %p"));
}

/* The data directory of a primary that we have managed. */
static int
set_up(void **state)
{
	(void) state;
	snprintf(directory, sizeof(directory), "/tmp/test_manual_conf.XXXXXX");
	if (mkdtemp(directory) == NULL || chdir(directory) != 0)
		return -1;
	settings_init(&settings);
	snprintf(settings.scope, sizeof(settings.scope), "main");
	snprintf(settings.data_dir, sizeof(settings.data_dir), "%s", directory);
	snprintf(settings.pgpass, sizeof(settings.pgpass), "%s/pgpass", directory);
	settings.port = 5432;
	settings.document = json_pack("{s:{s:{}}}", "postgresql", "parameters");
	put("PG_VERSION", "15\n");
	write_all(false);
	return 0;
}

static int
tear_down(void **state)
{
	char command[128];

	(void) state;
	settings_free(&settings);
	snprintf(command, sizeof(command), "rm -r '%s'", directory);
	return chdir("/") == 0 && system(command) == 0 ? 0 : -1; /* NOLINT(cert-env33-c) */
}

static void
note(const Error *warning)
{
	size_t used = strlen(warnings);

	assert_true(warning->hint[0] != '\0');
	snprintf(warnings + used, sizeof(warnings) - used, "%s\n%s\n", warning->message, warning->hint);
	n_warnings++;
}

static int
review(void)
{
	warnings[0] = '\0';
	n_warnings = 0;
	manual_conf_review(&settings, 150000, false, note);
	return n_warnings;
}

static void
assert_refused(bool has_upstream, const char *text)
{
	Error error;

	assert_false(manual_conf_may_start(&settings, has_upstream, &error));
	assert_non_null(strstr(error.message, text));
	assert_non_null(strstr(error.hint, "pg_ctl start"));
}

static void
target_is_refused(void **state)
{
	(void) state;
	put(AUTO_CONF, "Recovery_Target_XID = '735'\n");
	assert_true(manual_conf_may_start(&settings, false, NULL)); /* that recovery is over */
	put("recovery.signal", "");
	assert_refused(false, "recovery.signal is present and recovery_target_xid is set to '735'");
	assert_refused(true, "recovery_target_xid");
	assert_int_equal(rename("recovery.signal", "standby.signal"), 0);
	assert_refused(true, "standby.signal");
	put(AUTO_CONF, "");
	assert_true(manual_conf_may_start(&settings, false, NULL));
	put("target.conf", "recovery_target = immediate\n");
	put("postgresql.conf", "include 'target.conf'\n");
	assert_refused(true, "recovery_target is set to 'immediate'");
}

static void
overridden_target_counts_only_for_a_restore(void **state)
{
	(void) state;
	put("postgresql.base.conf", "recovery_target_name = 'before'\n");
	put("recovery.signal", "");
	assert_refused(false, "recovery_target_name");
	put("standby.signal", "");
	assert_true(manual_conf_may_start(&settings, false, NULL));
}

static void
only_source_of_wal_is_not_dropped(void **state)
{
	(void) state;
	put("recovery.signal", "");
	put(AUTO_CONF, "restore_command = 'cp /archive/%f %p'\n");
	assert_refused(false, "restore_command");
	assert_true(manual_conf_may_start(&settings, true, NULL));
	configure_restore_command();
	assert_true(manual_conf_may_start(&settings, false, NULL));
	put(AUTO_CONF, "recovery_target_timeline = '3'\n");
	assert_refused(false, "recovery_target_timeline");
}

static void
leftovers_are_taken_over(void **state)
{
	(void) state;
	write_all(true); /* with empty targets, as Patroni writes them */
	put(AUTO_CONF, "primary_conninfo = 'host=old password=secret'\nprimary_slot_name = 'old'\n");
	assert_true(manual_conf_may_start(&settings, false, NULL));
	assert_int_equal(review(), 2);
	assert_non_null(strstr(warnings, "removing primary_conninfo from postgresql.auto.conf"));
	assert_null(strstr(warnings, "secret"));
	write_all(true);
	assert_int_equal(review(), 0);
}

static void
alter_system_is_reported(void **state)
{
	(void) state;
	configure_restore_command();
	put(AUTO_CONF, "work_mem = '9MB'\nmax_connections = '100'\nwal_log_hints = 'true'\n"
				   "shared_preload_libraries = 'auto_explain'\nrestore_command = 'fetch %f %p'\n"
				   "recovery_target_timeline = 'latest'\nrecovery_target_name = ''\n");
	assert_int_equal(review(), 0);
	put(AUTO_CONF, "Max_Connections = '300'\nport = '5433'\nrecovery_min_apply_delay = '1h'\n"
				   "restore_command = 'KEY=secret fetch'\n");
	assert_int_equal(review(), 4);
	assert_non_null(strstr(warnings, "max_connections = '300' in postgresql.auto.conf has no "
									 "effect: the member uses '100'"));
	assert_non_null(strstr(warnings, "postgresql.listen, and run ALTER SYSTEM RESET port"));
	assert_non_null(strstr(warnings, "set postgresql.recovery_conf.recovery_min_apply_delay"));
	assert_null(strstr(warnings, "secret"));
}

static void
lost_include_is_reported(void **state)
{
	(void) state;
	assert_int_equal(unlink("postgresql.base.conf"), 0);
	put("postgresql.base.conf.backup", "data_directory = '/other'\ninclude_dir 'conf.d'\n");
	assert_true(conf_restore_backups(&settings, NULL));
	assert_int_equal(review(), 1);
	assert_non_null(strstr(warnings, "include_dir 'conf.d' is commented out"));
}

int
main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(target_is_refused),
		TEST(overridden_target_counts_only_for_a_restore),
		TEST(only_source_of_wal_is_not_dropped),
		TEST(leftovers_are_taken_over),
		TEST(alter_system_is_reported),
		TEST(lost_include_is_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
