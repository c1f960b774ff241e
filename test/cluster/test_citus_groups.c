/*-------------------------------------------------------------------------
 *
 * test_citus_groups.c
 *      The keys of a scope become the groups of a Citus cluster.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>

#include "cluster/citus_groups.h"
#include "cluster/text.h"

static void
put(CitusGroups *groups, const char *name, const char *value)
{
	ClusterKey key = { .name = name, .value = value, .session = "", .version = 1 };

	assert_true(citus_groups_apply(groups, &key));
}

static void
test_numbers_are_as_in_patroni(void **state)
{
	static const char *const others[] = {
		"leader",	 "/leader",			  "01/leader",
		"-1/leader", "1x/leader",		  "1",
		"00/leader", "2147483648/leader", "99999999999999999999999/leader",
	};
	int number = -1;

	(void) state;
	assert_string_equal(citus_key_split("0/leader", &number), "leader");
	assert_int_equal(number, 0);
	assert_string_equal(citus_key_split("2147483647/members/a", &number), "members/a");
	assert_int_equal(number, INT32_MAX);
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		assert_null(citus_key_split(others[i], &number));
}

static void
test_groups_are_sorted_and_separate(void **state)
{
	CitusGroups groups;

	(void) state;
	citus_groups_init(&groups);
	put(&groups, "10/members/a", "{\"role\":\"primary\",\"state\":\"running\"}");
	put(&groups, "0/leader", "c");
	put(&groups, "2/members/a", "{\"role\":\"replica\",\"state\":\"running\"}");
	put(&groups, "3/renewal", "{}");
	put(&groups, "4/leader", NULL);
	put(&groups, "leader", "a");
	assert_int_equal(groups.count, 3);
	assert_int_equal(groups.items[0].number, 0);
	assert_int_equal(groups.items[1].number, 2);
	assert_int_equal(groups.items[2].number, 10);
	assert_null(citus_groups_find(&groups, 3));
	assert_null(citus_group_primary(citus_groups_find(NULL, 0)));

	/* no member key; no leader key; a leader that is not promoted yet */
	assert_null(citus_group_leader(citus_groups_find(&groups, 0)));
	assert_null(citus_group_primary(citus_groups_find(&groups, 10)));
	put(&groups, "2/leader", "a");
	assert_string_equal(citus_group_leader(citus_groups_find(&groups, 2))->name, "a");
	assert_null(citus_group_primary(citus_groups_find(&groups, 2)));

	put(&groups, "10/leader", "a");
	assert_string_equal(citus_group_primary(citus_groups_find(&groups, 10))->name, "a");
	put(&groups, "10/members/a", "{\"role\":\"primary\",\"state\":\"stopping\"}");
	assert_null(citus_group_primary(citus_groups_find(&groups, 10)));
	citus_groups_free(&groups);
}

static void
test_json(void **state)
{
	CitusGroups groups;
	const json_t *group;
	json_t *list;

	(void) state;
	citus_groups_init(&groups);
	put(&groups, "0/config", "{\"synchronous_mode\":\"Quorum\",\"pause\":\"off\"}");
	put(&groups, "0/leader", "a");
	put(&groups, "0/sync", "{\"leader\":\"a\",\"sync_standby\":\"b\"}");
	put(&groups, "0/members/b", "{}");
	put(&groups, "1/config", "{\"synchronous_mode\":true,\"pause\":\"on\"}");
	put(&groups, "2/config", "broken");
	list = citus_groups_to_json(&groups);
	group = json_array_get(list, 0);
	assert_string_equal(text_of(group, "leader"), "a");
	assert_string_equal(text_of(group, "synchronous_mode"), "quorum");
	assert_true(json_is_false(json_object_get(group, "pause")));
	assert_string_equal(text_of(json_array_get(json_object_get(group, "members"), 0), "role"),
						"quorum_standby");
	group = json_array_get(list, 1);
	assert_true(json_is_null(json_object_get(group, "leader")));
	assert_string_equal(text_of(group, "synchronous_mode"), "on");
	assert_true(json_is_true(json_object_get(group, "pause")));
	assert_string_equal(text_of(json_array_get(list, 2), "synchronous_mode"), "off");
	json_decref(list);
	citus_groups_free(&groups);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_numbers_are_as_in_patroni),
		cmocka_unit_test(test_groups_are_sorted_and_separate),
		cmocka_unit_test(test_json),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
