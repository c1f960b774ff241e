/*-------------------------------------------------------------------------
 *
 * test_proxies.c
 *      The section "proxies" of the dynamic configuration.
 *-------------------------------------------------------------------------
 */
#include "config_test.h"

#include "config/seal.h"

#define WITH_TLS MINIMAL "ctl: {cacert: /ca.crt, certfile: /node.pem}\n"
#define POOLER \
	"{\"proxies\": {\"pgbouncer\": {\"pause_timeout\": 5, \"instances\": {\"a\": " \
	"{\"host\": \"shared\", \"database\": \"d\", \"username\": \"u\", \"password\": \"%s\"}}}}}"

static ConfigProblems problems;
static Settings settings;

static void
merge(const char *file, const char *dynamic)
{
	LocalConfig *local = read_text(file, NULL, &problems);

	assert_true(dynamic_validate(dynamic, NULL, &problems));
	assert_null(find_problem(&problems, false, NULL, "unknown setting"));
	assert_true(settings_merge(&settings, local, dynamic, &problems));
	local_config_free(local);
}

static void
test_sealed_password(void **state)
{
	LocalConfig *local = read_text(WITH_TLS, NULL, &problems);
	Error error;
	char *sealed = secret_seal(local_config_document(local), "console", &error);
	char dynamic[512];

	(void) state;
	snprintf(dynamic, sizeof(dynamic), POOLER, sealed);
	merge(WITH_TLS, dynamic);
	assert_int_equal(settings.n_pgbouncers, 1);
	assert_string_equal(settings.pgbouncers[0].password, "console");
	assert_string_equal(settings.pgbouncers[0].cacert, "/ca.crt");
	assert_int_equal(settings.pgbouncer_pause_timeout_ms, 5000);
	assert_string_equal(
		json_string_value(document_get(settings.document, "pgbouncer.instances.a.password")),
		sealed);
	free(sealed);
	local_config_free(local);
}

static void
test_clear_password_is_refused(void **state)
{
	char dynamic[512];

	(void) state;
	snprintf(dynamic, sizeof(dynamic), POOLER, "console");
	assert_false(dynamic_validate(dynamic, NULL, &problems));
	assert_non_null(find_problem(&problems, true, NULL, "clear text"));
	assert_false(
		dynamic_validate("{\"proxies\": {\"pgbouncer\": {\"password\": 1}}}", NULL, &problems));
}

/* Together with the shared pause_timeout, this resume_timeout would be invalid. */
static void
test_file_replaces_section(void **state)
{
	char dynamic[512];

	(void) state;
	snprintf(dynamic, sizeof(dynamic), POOLER, "sealed:1:00");
	merge(WITH_TLS "pgbouncer:\n  resume_timeout: 3\n"
				   "  instances: {b: {host: own, database: d, username: u}}\n",
		  dynamic);
	assert_int_equal(settings.n_pgbouncers, 1);
	assert_string_equal(settings.pgbouncers[0].host, "own");
	assert_string_equal(settings.pgbouncers[0].cacert, "");
	assert_non_null(find_problem(&problems, false, NULL, "overrides it"));
}

static void
test_inherited_certificates(void **state)
{
	(void) state;
	merge(WITH_TLS, "{\"proxies\": {\"haproxy\": {\"instances\": {\"a\": {\"host\": \"h\"}, "
					"\"b\": {\"host\": \"/s\"}, \"c\": {\"host\": \"h\", \"cacert\": \"\"}}}}}");
	assert_int_equal(settings.n_haproxies, 3);
	assert_string_equal(settings.haproxies[0].cacert, "/ca.crt");
	assert_string_equal(settings.haproxies[0].certfile, "/node.pem");
	assert_string_equal(settings.haproxies[1].cacert, "");
	assert_string_equal(settings.haproxies[2].cacert, "");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_sealed_password),
		cmocka_unit_test(test_clear_password_is_refused),
		cmocka_unit_test(test_file_replaces_section),
		cmocka_unit_test(test_inherited_certificates),
	};

	return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
