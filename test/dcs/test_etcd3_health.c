/* Tests of src/dcs/etcd/etcd3_health.c with answers of etcd 3.4 and 3.5. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "dcs/etcd/etcd3_health.h"

static void
expect(const char *answer, const char *part)
{
	json_t *status = json_loads(answer, 0, NULL);
	char problem[256];

	assert_non_null(status);
	etcd3_health_read(status, problem, sizeof(problem));
	json_decref(status);
	if (part == NULL)
		assert_string_equal(problem, "");
	else
		assert_non_null(strstr(problem, part));
}

static void
problems(void **state)
{
	(void) state;
	expect("{\"version\":\"3.4.23\"}", NULL);
	expect("{\"version\":\"3.6.0\",\"errors\":[]}", NULL);
	expect("{\"version\":\"new\"}", NULL);
	expect("{\"version\":7,\"errors\":[7]}", NULL);
	expect("{\"version\":\"3.4.23\",\"errors\":[\"memberID:865312067528504062 alarm:NOSPACE \"]}",
		   "out of space");
	expect("{\"version\":\"3.5.21\",\"errors\":[\"etcdserver: no leader\",\"memberID:8 "
		   "alarm:CORRUPT \"]}",
		   "different data");
	expect("{\"dbSize\":\"1700000000\"}", NULL);
	expect("{\"dbSize\":\"1800000000\"}", "80% of its quota");
	expect("{\"dbSize\":\"3000000000\"}", NULL); /* the quota must be larger than the default */
	expect("{\"dbSize\":\"1800000000\",\"dbSizeQuota\":\"8000000000\"}", NULL);
	expect("{\"dbSize\":\"7000000000\",\"dbSizeQuota\":\"8000000000\"}", "80% of its quota");
	expect("{\"version\":\"3.5.21\",\"errors\":[\"etcdserver: no leader\"]}", NULL);
}

static bool
is_defective(const char *version)
{
	json_t *status = json_pack("{s:s*}", "version", version);
	bool result = etcd3_defective_version(status) != NULL;

	json_decref(status);
	return result;
}

static void
versions(void **state)
{
	static const char *const defective[] = { "3.3.27", "3.4.23", "3.4.41", "3.5.27", "3.6.8" };
	static const char *const others[] = { "3.4.42", "3.5.28", "3.6.9", "3.7.0", "new", NULL };

	(void) state;
	for (size_t i = 0; i < sizeof(defective) / sizeof(defective[0]); i++)
		assert_true(is_defective(defective[i]));
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		assert_false(is_defective(others[i]));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(problems),
		cmocka_unit_test(versions),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
