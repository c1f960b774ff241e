/*-------------------------------------------------------------------------
 *
 * test_pitfalls.c
 *      Common mistakes in a configuration file are reported with their line,
 *      and a file that could be used before still can.
 *-------------------------------------------------------------------------
 */
#include "config_test.h"

#include "config/placeholders.h"

static ConfigProblems problems;

/* MINIMAL with more lines, from line 14 on.  False: a member would not start with it. */
static bool
starts_with(const char *more)
{
	char text[2048];
	LocalConfig *local;
	Settings settings;
	bool ok;

	snprintf(text, sizeof(text), MINIMAL "%s", more);
	local = read_text(text, NULL, &problems);
	settings_init(&settings);
	ok = local != NULL && placeholders_refuse(local, &problems) &&
		 settings_merge(&settings, local, NULL, &problems);
	settings_free(&settings);
	local_config_free(local);
	return ok;
}

static void
test_warnings(void **state)
{
	static const char *const cases[][3] = {
		{ "    rewind:\n      password: ${PGPASS}\n", "patroni.yml:15:17", "\"password_file\"" },
		{ "  bin_dir: /opt/${VERSION}/bin\n", "patroni.yml:14:12", "not expanded" },
		{ "  config_dir: ~/data\n", "patroni.yml:14:15", "\"~\" is not expanded" },
		{ "  connect_address: localhost:5432\n", "patroni.yml:14:20", "cannot connect" },
		{ "  parameters: {synchronized_standby_slots: b}\n", "patroni.yml:14:44", "consumers" },
		{ "bootstrap: {dcs: {postgresql: {parameters: {synchronized_standby_slots: b}}}}\n",
		  "patroni.yml:14:73", "consumers" },
		{ "tags: {no_failover: true}\n", "patroni.yml:14:8", "did you mean \"nofailover\"" },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		assert_true(starts_with(cases[i][0]));
		config_problems_make_strict(&problems);
		assert_non_null(find_problem(&problems, false, cases[i][1], cases[i][2]));
		assert_int_equal(problems.count, 1);
	}
	assert_true(starts_with("    rewind: {password: ~a/$b}\n"
							"  callbacks: {on_start: 'sh -c \"${HOME}/x\"'}\n"
							"  parameters: {archive_command: 'cp %p ${ARCHIVE}'}\n"
							"tags: {zone: a, rack: 3}\n"));
	assert_int_equal(problems.count, 0);
}

static void
test_placeholder(void **state)
{
	(void) state;
	assert_false(starts_with("    rewind: {password: CHANGE_ME_REWIND}\n"));
	assert_non_null(find_problem(&problems, true, "patroni.yml:14:24", "placeholder"));
	assert_int_equal(problems.count, 1);
	assert_true(starts_with("    rewind: {username: CHANGE_ME, password: no_CHANGE_ME}\n"));
}

static void
test_assignment(void **state)
{
	static const char *const cases[][2] = {
		{ "  parameters:\n    work_mem = 4MB\n    port: 1\n", "patroni.yml:15:" },
		{ "  parameters:\n    port: 1\n    work_mem = 4MB\n    ssl: on\n", "patroni.yml:16:" },
		{ "  parameters:\n    work_mem = 4MB\n    ssl = on\n", "patroni.yml:15:" },
		{ "  parameters:\n    port: 1\n    DateStyle='iso'\n", "patroni.yml:16:" },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		const ConfigProblem *problem;

		assert_false(starts_with(cases[i][0]));
		problem = find_problem(&problems, true, NULL, "instead of \"key = value\"");
		assert_non_null(problem);
		assert_memory_equal(problem->place, cases[i][1], strlen(cases[i][1]));
	}
}

/* t/350_secure_node.pl compares many more lines with what PostgreSQL accepts. */
static void
test_pg_hba(void **state)
{
	(void) state;
	assert_true(starts_with("  pg_hba:\n"
							"  - hostssl all all {members} scram-sha-256\n"
							"  - host all all 10.0.0.0 md5\n"
							"  - host all all \\\n"
							"  - 10.0.0.0/8 md5\n"
							"  - include_dir more\n"
							"  - host all all ::1/128 ldap ldapbindpasswd=hunter2 hunter2\n"
							"  pg_hba_replica: [host all all all scram-sha256]\n"));
	assert_int_equal(problems.count, 3);
	config_problems_make_strict(&problems);
	assert_int_equal(problems.n_errors, 3);
	assert_non_null(find_problem(&problems, true, "patroni.yml:16:5", "\"10.0.0.0/32\""));
	assert_non_null(find_problem(&problems, true, "patroni.yml:20:5", "name=value"));
	assert_null(strstr(problems.items[1].message, "hunter2"));
	assert_non_null(find_problem(&problems, true, "patroni.yml:21:20", "\"scram-sha-256\"?"));
	config_problems_free(&problems);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_warnings),
		cmocka_unit_test(test_placeholder),
		cmocka_unit_test(test_assignment),
		cmocka_unit_test(test_pg_hba),
	};

	return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
