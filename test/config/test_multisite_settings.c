/*-------------------------------------------------------------------------
 *
 * test_multisite_settings.c
 *      The section "multisite".
 *-------------------------------------------------------------------------
 */
#include "config_test.h"

#define SITE	MINIMAL "multisite:\n  name: north\n  host: 10.0.1.1,10.0.1.2\n"
#define WITNESS SITE "  etcd3: {hosts: \"w1,w2:2400\"}\n"
#define TTL_10	"{\"ttl\": 10}"

static ConfigProblems problems;
static Settings settings;

static bool
load(const char *text, const char *dynamic)
{
	LocalConfig *local = read_text(text, NULL, &problems);
	bool ok = local != NULL && settings_merge(&settings, local, dynamic, &problems);

	local_config_free(local);
	return ok;
}

static void
assert_refused(const char *text, const char *dynamic, const char *place, const char *part)
{
	assert_false(load(text, dynamic));
	assert_non_null(find_problem(&problems, true, place, part));
}

static int
clean_up(void **state)
{
	(void) state;
	settings_free(&settings);
	config_problems_free(&problems);
	unlink("secret");
	return 0;
}

static void
test_defaults(void **state)
{
	const MultisiteSettings *site = &settings.multisite;

	(void) state;
	assert_true(load(MINIMAL, TTL_10));
	assert_false(site->is_enabled);
	assert_true(load(WITNESS, TTL_10));
	assert_string_equal(site->name, "north");
	assert_int_equal(site->ttl_ms, 30000);
	assert_int_equal(site->maximum_lag_on_failover, 16 * 1024 * 1024);
	assert_string_equal(settings.ha.multisite.host, "10.0.1.1,10.0.1.2");
	assert_non_null(strstr(settings.ha.multisite.compared, "\"max_connections\":\"100\""));
	assert_null(strstr(settings.ha.multisite.compared, "secret"));
	assert_string_equal(site->witness->dcs_driver, "etcd3");
	assert_string_equal(site->witness->dcs_hosts[1], "w2:2400");
	assert_string_equal(site->witness->base, "/service/batman");
	assert_string_equal(settings.dcs_hosts[0], "10.0.0.1:2379");
	assert_true(load("site: south\n" MINIMAL "multisite: {host: h, consul: {host: c}}\n", NULL));
	assert_string_equal(site->name, "south");
}

static void
test_built_in_witness(void **state)
{
	const Settings *witness;

	(void) state;
	write_text("secret", "0123456789abcdef\n");
	assert_true(load(SITE "  namespace: /multisite/\n  raft:\n    password_file: secret\n"
						  "    partner_addrs: [\"a:2392\", \"b:2392\", \"c:2392\"]\n",
					 "{\"ttl\": 30}"));
	assert_int_equal(problems.count, 0);
	witness = settings.multisite.witness;
	assert_string_equal(witness->dcs_driver, "raft");
	assert_int_equal(witness->n_dcs_hosts, 3);
	assert_string_equal(witness->dcs_hosts[0], "c:2391");
	assert_string_equal(witness->dcs_password, "0123456789abcdef");
	assert_string_equal(witness->base, "/multisite/batman");
}

static void
test_refusals(void **state)
{
	(void) state;
	assert_refused(SITE, TTL_10, "patroni.yml:14:1", "no witness");
	assert_refused(SITE "  etcd3: {hosts: \"a b\"}\n", TTL_10, "patroni.yml:17:18", "address");
	assert_refused(SITE "  etcd3: {hosts: 10.0.0.2}\n", TTL_10, NULL, "own DCS");
	assert_refused(WITNESS "  ttl: 19\nbootstrap: {dcs: {ttl: 10}}\n", TTL_10, "patroni.yml:18:8",
				   "less than twice");
	assert_true(load(WITNESS "  ttl: 19\n", TTL_10));
	assert_non_null(find_problem(&problems, false, "patroni.yml:18:8", "20 s is used"));
	assert_int_equal(settings.ha.multisite.ttl_ms, 20000);
	assert_true(load(WITNESS "  ttl: 20\n", TTL_10));
	assert_refused(WITNESS "  mode: sometimes\n", TTL_10, NULL, "automatic|manual|observe");
	assert_refused(WITNESS "  port: 1,2,3\n", TTL_10, NULL, "one port for all");
	assert_refused(WITNESS "citus: {group: 0, database: d}\n", TTL_10, NULL, "Citus");
	assert_refused(WITNESS "bootstrap: {dcs: {standby_cluster: {host: h}}}\n", NULL, NULL,
				   "witness DCS decides");
	assert_refused(MINIMAL "multisite: {name: a/b, host: h, etcd3: {host: w}}\n", NULL, NULL,
				   "only letters");
}

static void
test_change_of_dynamic_configuration(void **state)
{
	Error error;

	(void) state;
	assert_true(load(WITNESS "  ttl: 20\n", TTL_10));
	assert_true(multisite_allows_dynamic(settings.document, TTL_10, NULL, &error));
	assert_false(multisite_allows_dynamic(settings.document, "{\"ttl\": 11}", NULL, &error));
	assert_false(multisite_allows_dynamic(settings.document, "{}", NULL, &error));
	assert_true(load(WITNESS, TTL_10));
	assert_true(multisite_allows_dynamic(settings.document, "{\"ttl\": 100}", NULL, &error));
	assert_false(multisite_allows_dynamic(settings.document, "{\"standby_cluster\": {\"port\": 1}}",
										  NULL, &error));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(test_defaults, clean_up),
		cmocka_unit_test_teardown(test_built_in_witness, clean_up),
		cmocka_unit_test_teardown(test_refusals, clean_up),
		cmocka_unit_test_teardown(test_change_of_dynamic_configuration, clean_up),
	};

	return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
