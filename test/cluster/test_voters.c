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

	/* the key was deleted, and the next primary counts from 1 again */
	assert_false(accepts("a", NULL, 7));
	assert_false(accepts(NULL, NULL, 7));
	assert_false(accepts("b", ACTIVE(1, "b"), 7));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_primary),
		cmocka_unit_test(test_former_primary),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
