/*-------------------------------------------------------------------------
 *
 * test_voters.c
 *      Which heartbeats a member accepts.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "cluster/voters.h"

#define ACTIVE(number, primary) \
	"{\"state\":\"active\",\"number\":" #number ",\"timeout_ms\":2000," \
	"\"voters\":[{\"name\":\"" primary "\"},{\"name\":\"c\"}]}"

/* Is a heartbeat of member "a" accepted, with these keys in the DCS? */
static bool
accepts(const char *leader, const char *voters, int64_t number)
{
	ClusterKey leader_key = { .name = "leader", .value = leader, .session = "s", .version = 1 };
	ClusterKey voters_key = { .name = "voters", .value = voters, .session = "", .version = 2 };
	ClusterView view;
	bool is_accepted;

	cluster_view_init(&view);
	cluster_view_apply(&view, &leader_key);
	cluster_view_apply(&view, &voters_key);
	is_accepted = voters_accept(&view, hash_text("a"), number);
	cluster_view_free(&view);
	return is_accepted;
}

static void
test_primary(void **state)
{
	(void) state;
	assert_true(accepts("a", NULL, 0));
	assert_true(accepts("a", ACTIVE(7, "a"), 6));
	assert_true(accepts("a", ACTIVE(7, "a"), 8));
	assert_true(accepts(NULL, ACTIVE(7, "a"), 7));

	/* a voter that has started during a DCS outage */
	assert_true(voters_accept(NULL, hash_text("a"), 7));
}

static void
test_former_primary(void **state)
{
	(void) state;
	assert_false(accepts(NULL, ACTIVE(10, "b"), 7));

	/* the key was deleted; the next primary's clock may be behind */
	assert_false(accepts("a", NULL, 7));
	assert_false(accepts(NULL, NULL, 7));
	assert_false(accepts("b", ACTIVE(1, "b"), 7));
}

/* Patroni would acquire the leader key as soon as it expires. */
static void
test_member_that_ignores_the_key(void **state)
{
	ClusterKey voters = { .name = "voters", .value = ACTIVE(7, "a"), .session = "", .version = 1 };
	ClusterKey member = { .name = "members/c", .value = "{\"heartbeats\":true}", .session = "s" };
	ClusterView view;

	(void) state;
	cluster_view_init(&view);
	cluster_view_apply(&view, &voters);
	cluster_view_apply(&view, &member);
	assert_true(voters_accept(&view, hash_text("a"), 7));
	member.value = "{\"version\":\"4.0.4\"}";
	cluster_view_apply(&view, &member);
	assert_false(voters_accept(&view, hash_text("a"), 7));
	cluster_view_free(&view);
}

static void
test_witness_key(void **state)
{
	static const char *const unusable[] = { NULL, "[", "{\"name\":\"witness/1\"}",
											"{\"name\":\"c\",\"api_url\":\"https://w\"}" };
	ClusterView view;

	(void) state;
	cluster_view_init(&view);
	for (size_t i = 0; i < sizeof(unusable) / sizeof(unusable[0]); i++)
	{
		voters_read_witness(&view, "{\"name\":\"witness/1\",\"api_url\":\"https://w\"}");
		assert_string_equal(view.witness_url, "https://w");
		voters_read_witness(&view, unusable[i]);
		assert_string_equal(view.witness_name, "");
		assert_string_equal(view.witness_url, "");
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_primary),
		cmocka_unit_test(test_former_primary),
		cmocka_unit_test(test_member_that_ignores_the_key),
		cmocka_unit_test(test_witness_key),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
