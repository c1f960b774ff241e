/*-------------------------------------------------------------------------
 *
 * test_citus_settings.c
 *      The section "citus".
 *-------------------------------------------------------------------------
 */
#include "config_test.h"

#include "dcs/dcs.h"

#define GROUP_1 "citus:\n  group: 1\n  database: app\n"

static Settings settings;
static ConfigProblems problems;

/* Merge a file with its own initial dynamic configuration into "settings". */
static bool
merge(const char *text, char **environment)
{
	LocalConfig *local = read_text(text, environment, &problems);
	char *dynamic = local != NULL ? settings_initial_dynamic(local) : NULL;
	bool ok = local != NULL && settings_merge(&settings, local, dynamic, &problems);

	free(dynamic);
	local_config_free(local);
	return ok;
}

static void
test_group_is_part_of_the_keys(void **state)
{
	DcsConfig config;

	(void) state;
	assert_true(merge(MINIMAL GROUP_1, NULL));
	assert_true(settings.citus.is_enabled);
	dcs_config_from_settings(&config, &settings);
	assert_string_equal(config.base, "/service/batman/1");
	assert_string_equal(config.group, "1");
	assert_false(config.is_whole_scope);
	dcs_config_for_scope(&config, &settings);
	assert_string_equal(config.base, "/service/batman");
	assert_string_equal(config.group, "");
	assert_true(config.is_whole_scope);
}

static void
test_environment(void **state)
{
	char *environment[] = { "PATRONI_CITUS_GROUP=0", "PATRONI_CITUS_DATABASE=b",
							"PATRONI_CITUS_DATABASES=a, b, c", NULL };

	(void) state;
	assert_true(merge(MINIMAL, environment));
	assert_string_equal(settings.base, "/service/batman/0");
	assert_int_equal(settings.citus.n_databases, 3);
	assert_string_equal(settings.citus.databases[0], "b");
	assert_string_equal(settings.citus.databases[1], "a");
	assert_string_equal(settings.citus.databases[2], "c");
}

static void
test_incomplete_section_is_ignored(void **state)
{
	static const char *const texts[] = {
		MINIMAL "citus:\n  group: 1\n",
		MINIMAL "citus:\n  database: app\n",
		MINIMAL "citus:\n  group: '1'\n  database: app\n",
	};

	(void) state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
	{
		assert_true(merge(texts[i], NULL));
		assert_non_null(find_problem(&problems, false, NULL, "the section is ignored"));
		assert_false(settings.citus.is_enabled);
		assert_string_equal(settings.base, "/service/batman");
	}
}

static void
test_quorum_mode_is_the_default(void **state)
{
	(void) state;
	assert_true(merge(MINIMAL GROUP_1, NULL));
	assert_int_equal(settings.synchronous_mode, SYNC_MODE_QUORUM);
	assert_true(merge(MINIMAL GROUP_1 "bootstrap:\n  dcs:\n    synchronous_mode: false\n", NULL));
	assert_int_equal(settings.synchronous_mode, SYNC_MODE_OFF);
}

static void
test_refusals(void **state)
{
	char text[2048] = MINIMAL GROUP_1 "  databases: [d";

	(void) state;
	assert_false(merge(MINIMAL "citus:\n  group: -1\n  database: app\n", NULL));
	assert_false(merge(MINIMAL GROUP_1 "  databases: [a, {b: c}]\n", NULL));
	assert_non_null(find_problem(&problems, true, NULL, "name of a database"));
	assert_false(
		merge(MINIMAL GROUP_1 "bootstrap:\n  dcs:\n    standby_cluster: {host: a}\n", NULL));
	assert_non_null(find_problem(&problems, true, NULL, "cannot be a standby cluster"));
	for (int i = 2; i <= CITUS_DATABASES_MAX; i++)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), ", d%d%s", i,
				 i == CITUS_DATABASES_MAX ? "]\n" : "");
	assert_false(merge(text, NULL));
	assert_non_null(find_problem(&problems, true, NULL, "at most 32 databases"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_group_is_part_of_the_keys),
		cmocka_unit_test(test_environment),
		cmocka_unit_test(test_incomplete_section_is_ignored),
		cmocka_unit_test(test_quorum_mode_is_the_default),
		cmocka_unit_test(test_refusals),
	};
	int result = cmocka_run_group_tests(tests, make_directory, remove_directory);

	settings_free(&settings);
	config_problems_free(&problems);
	return result;
}
