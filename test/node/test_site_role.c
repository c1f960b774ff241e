/*-------------------------------------------------------------------------
 *
 * test_site_role.c
 *      The settings that follow from the role of a site.
 *-------------------------------------------------------------------------
 */
#include "../config/config_test.h"

#include "node/site_role.h"

static bool
is_standby_cluster(const SiteMirror *role)
{
	ConfigProblems problems = { 0 };
	LocalConfig *local = read_text(MINIMAL, NULL, &problems);
	Settings settings;
	bool result;

	settings_init(&settings);
	assert_true(site_role_merge(&settings, local, "{\"standby_cluster\":{\"host\":\"old\"}}", role,
								&problems));
	result = settings.is_standby_cluster;
	settings_free(&settings);
	local_config_free(local);
	config_problems_free(&problems);
	return result;
}

static void
primary_site_without_the_section_ignores_standby_cluster(void **state)
{
	(void) state;
	assert_true(is_standby_cluster(&(SiteMirror){ .exists = false }));
	assert_false(is_standby_cluster(&(SiteMirror){ .exists = true, .is_primary = true }));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(primary_site_without_the_section_ignores_standby_cluster),
	};

	return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
