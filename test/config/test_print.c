/*-------------------------------------------------------------------------
 *
 * test_print.c
 *      The rows of the view patroni.setting.
 *
 *-------------------------------------------------------------------------
 */
#include "config_test.h"

#include "base/redact.h"

#define LOCAL \
	"{\"scope\": \"s\", \"name\": \"n\", \"restapi\": {\"listen\": \"10.0.0.1:8008\"}," \
	" \"zookeeper\": {\"hosts\": \"z\"}," \
	" \"postgresql\": {\"listen\": \"10.0.0.1\", \"data_dir\": \"/d\"," \
	"   \"authentication\": {\"replication\": {\"username\": \"r\"}}," \
	"   \"pg_hba\": [\"local all all peer\"," \
	"     \"host all all all radius radiusservers=a radiussecrets=hidden\"," \
	"     \"host all all all ldap ldapbindpasswd=a&hidden\"]}}"

static void
test_rows_hide_options_of_pg_hba(void **state)
{
	LocalConfig *local = local_config_from_json(LOCAL);
	const SettingsPrint what = { local, "{}", true, redact_text, false };
	ConfigProblems problems;
	Settings settings;
	json_t *rows;
	char *text;

	(void) state;
	config_problems_init(&problems);
	settings_init(&settings);
	assert_true(settings_merge(&settings, local, "{}", &problems));
	rows = settings_to_rows(&settings, &what);
	text = json_dumps(rows, 0);
	assert_null(strstr(text, "hidden"));
	assert_non_null(strstr(text, "\"local all all peer\""));
	assert_non_null(strstr(text, "\"host all all all radius radiusservers=***\""));
	free(text);
	json_decref(rows);
	settings_free(&settings);
	config_problems_free(&problems);
	local_config_free(local);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rows_hide_options_of_pg_hba),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
