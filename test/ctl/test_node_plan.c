/*-------------------------------------------------------------------------
 *
 * test_node_plan.c
 *      Which nodes vote after a change, which changes are refused, and a new node's configuration.
 *
 * Node N is the member "nN" on host 10.0.0.N.  n1 is the leader.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/text.h"
#include "config/node_list.h"
#include "ctl/node/node_plan.h"
#include "ctl/node/node_transfer.h"

static Member members[9];
static ClusterView view;
static OwnStore store;
static NodeFacts facts;
static json_t *health;
static json_t *list;
static Error error;

/* One letter for each node: V a voter, D a dead one, M a member without a vote, - nothing. */
static void
set_state(const char *states)
{
	json_t *expected = json_array();
	json_t *servers = json_array();

	view = (ClusterView){ .members = members, .has_leader = true, .leader = "n1" };
	for (int i = 0; states[i] != '\0'; i++)
	{
		if (states[i] == '-')
			continue;
		json_array_append_new(
			expected, json_pack("{s:o, s:o, s:b}", "name", json_sprintf("n%d", i + 1), "host",
								json_sprintf("10.0.0.%d", i + 1), "is_up", states[i] != 'D'));
		if (states[i] != 'M')
			json_array_append_new(servers, json_pack("{s:o, s:s}", "name",
													 json_sprintf("10.0.0.%d:2389", i + 1), "state",
													 states[i] == 'D' ? "down" : "follower"));
		if (states[i] != 'D')
			members[view.n_members++] =
				(Member){ .name = { 'n', (char) ('1' + i) }, .product_version = "1.8.0" };
	}
	json_decref(health);
	facts.health = health =
		json_pack("{s:o, s:{s:o}}", "members", expected, "dcs", "servers", servers);
}

/* A cluster that has no list yet. */
static void
begin(const char *states)
{
	store = (OwnStore){ .n_voters = (int) strspn(states, "VD") };
	for (int i = 0; i < store.n_voters; i++)
	{
		snprintf(store.voters[i].host, sizeof(store.voters[i].host), "10.0.0.%d", i + 1);
		snprintf(store.voters[i].peer, sizeof(store.voters[i].peer), "10.0.0.%d:2390", i + 1);
		snprintf(store.voters[i].client, sizeof(store.voters[i].client), "10.0.0.%d:2389", i + 1);
	}
	facts = (NodeFacts){ .view = &view, .store = store.n_voters > 0 ? &store : NULL };
	set_state(states);
	json_decref(list);
	list = NULL;
}

/* Returns the digits of the voters' hosts, or the refusal. */
static const char *
apply(NodeChange change)
{
	static char voters[16];
	json_t *next = node_plan_current(list, &facts);
	const json_t *node;
	size_t n = 0;
	size_t i;

	if (!node_plan_change(next, &change, &facts, &error))
	{
		json_decref(next);
		return error.message;
	}
	assert_true(node_list_is_valid(next));
	json_decref(list);
	list = next;
	json_array_foreach(json_object_get(list, "nodes"), i, node)
	{
		if (node_votes(node))
			voters[n++] = text_of(node, "host")[strlen("10.0.0.")];
	}
	voters[n] = '\0';
	return voters;
}

#define ADD(n)		  apply((NodeChange){ .address = "10.0.0." #n, .name = "n" #n })
#define REMOVE(n)	  apply((NodeChange){ .old = "n" #n })
#define REPLACE(o, n) apply((NodeChange){ .old = "n" #o, .address = "10.0.0." #n, .name = "n" #n })

#define assert_refused(outcome, words) assert_non_null(strstr(outcome, words))

static void
keeps_the_number_of_voters_odd(void **state)
{
	(void) state;
	begin("V");
	assert_string_equal(ADD(2), "1");
	assert_string_equal(ADD(3), "123");
	set_state("VVV");
	assert_string_equal(ADD(4), "123");
	assert_string_equal(ADD(5), "12345");
	assert_string_equal(ADD(6), "12345");
	assert_string_equal(ADD(7), "12345");
	set_state("VVVVV-M");
	assert_string_equal(REMOVE(2), "13457"); /* n6 has not started */
	set_state("V-VVV-V");
	assert_string_equal(REMOVE(6), "13457");
	assert_string_equal(REMOVE(3), "145");
	set_state("V--VV-M");
	assert_string_equal(REMOVE(4), "157");
	set_state("V---V-V");
	assert_refused(REMOVE(5), "needs three voters");

	begin("VVVVVVV");
	assert_string_equal(REPLACE(7, 8), "1234568");
}

static void
keeps_the_quorum(void **state)
{
	(void) state;
	begin("VDVVV");
	assert_string_equal(REMOVE(5), "134"); /* the dead node is the one to lose its vote */

	begin("VVD");
	assert_refused(REPLACE(2, 4), "would lose its quorum");
	assert_refused(error.hint, "node replace n3");
	assert_string_equal(ADD(4), "123");
	set_state("VVDM");
	assert_refused(REMOVE(2), "would lose its quorum");
	assert_string_equal(REMOVE(3), "124");

	begin("VVVDD");
	assert_refused(REMOVE(3), "would lose its quorum");
	assert_string_equal(REPLACE(4, 6), "12356");
	assert_string_equal(REPLACE(5, 7), "12367");
}

static void
a_repeated_change_changes_nothing(void **state)
{
	(void) state;
	begin("VVVVD");
	for (int run = 0; run < 2; run++)
	{
		assert_string_equal(REPLACE(5, 6), "12346");
		assert_int_equal(number_of(list, "serial"), 1);
	}
	facts.is_paused = true;
	assert_string_equal(ADD(6), "12346");
	assert_string_equal(REMOVE(5), "12346");
	assert_string_equal(REPLACE(4, 4), "12346");
	assert_int_equal(number_of(list, "serial"), 1);
}

static void
refuses_what_would_stop_writes(void **state)
{
	(void) state;
	begin("MMM");
	assert_refused(REMOVE(1), "it is the leader");
	facts.is_strict = true;
	members[2].tags.nosync = true;
	assert_refused(REMOVE(2), "last synchronous standby");
	assert_refused(REPLACE(2, 4), "last synchronous standby");
	members[2].tags.nosync = false;
	assert_string_equal(REMOVE(2), "");
	/* n2 is still shutting down */
	assert_refused(REMOVE(3), "last synchronous standby");
	/* commits wait already if it does not stream */
	json_object_set_new(health, "reasons", json_pack("[{s:s}]", "member", "n3"));
	assert_string_equal(REPLACE(3, 4), "");
}

static void
a_drained_group_needs_no_leader(void **state)
{
	(void) state;
	begin("MM");
	strcpy(facts.group_option, " --group 2");
	assert_refused(REMOVE(1), "it is the leader");
	assert_non_null(strstr(error.hint, "switchover --group 2"));
	view.has_leader = false;
	assert_refused(REMOVE(2), "no leader");
	facts.is_drained = true;
	assert_string_equal(REMOVE(2), "");
	assert_int_equal(node_plan_count_group(list, 2), 1);
	view.has_leader = true;
	assert_string_equal(REMOVE(1), "");
	assert_int_equal(node_plan_count_group(list, 2), 0);
}

static void
counts_the_nodes_of_a_group(void **state)
{
	json_t *shared =
		json_loads("{\"nodes\":[{\"group\":0},{\"group\":2,\"port\":2390},{\"port\":2390},"
				   "{\"group\":2,\"port\":2390,\"witness\":true}]}",
				   0, NULL);

	(void) state;
	assert_int_equal(node_plan_count_group(shared, 1), 0);
	assert_int_equal(node_plan_count_group(shared, 2), 1);
	json_decref(shared);
}

static void
refuses_in_an_unsuitable_cluster(void **state)
{
	(void) state;
	begin("VVV");
	facts.is_paused = true;
	assert_refused(ADD(4), "paused");
	begin("VVV");
	view.has_leader = false;
	assert_refused(REPLACE(3, 4), "no leader");
	begin("VVV");
	members[1].product_version[0] = '\0';
	assert_refused(ADD(4), "on all members");
	begin("VVV");
	set_state("VVVV");
	assert_refused(ADD(5), "not in this configuration file");
}

static void
refuses_bad_names_and_addresses(void **state)
{
	static const char *const addresses[] = { "",		"all",		 "0.0.0.0",	   "10.0.0.0/8",
											 "10.0.0",	".example",	 "a b",		   "a,b",
											 "a\nhost", "db:999999", "fd00::1::2", "@file" };

	(void) state;
	begin("VVV");
	for (size_t i = 0; i < sizeof(addresses) / sizeof(addresses[0]); i++)
		assert_refused(apply((NodeChange){ .address = addresses[i] }), "is not an IP address");
	assert_refused(REMOVE(9), "has no node");
	assert_refused(apply((NodeChange){ .address = "10.0.0.4", .name = "n2" }), "already has");
	assert_refused(apply((NodeChange){ .address = "10.0.0.2", .name = "n4" }), "already has");
	assert_refused(apply((NodeChange){ .old = "n3", .address = "10.0.0.4", .name = "n3" }),
				   "belongs to a removed node");
	assert_string_equal(apply((NodeChange){ .old = "10.0.0.3", .address = "10.0.0.4" }), "124");
	assert_string_equal(ADD(3), "124");
	assert_null(node_named(list, "removed", "n3"));
}

static void
expect_adapted(const char *given, const char *site, const char *wanted)
{
	json_t *document = json_loads(given, 0, NULL);
	json_t *node = json_pack("{s:s, s:s, s:i}", "name", "n4", "host", "10.0.0.4", "port", 2390);
	char *text = NULL;

	if (node_adapt_configuration(document, node, site, &error))
		text = json_dumps(document, JSON_COMPACT | JSON_SORT_KEYS);
	assert_string_equal(text != NULL ? text : "refused", wanted);
	free(text);
	json_decref(node);
	json_decref(document);
}

static void
adapts_the_configuration_of_another_member(void **state)
{
	(void) state;
	expect_adapted(
		"{\"name\":\"n1\",\"site\":\"a\",\"tags\":{\"nofailover\":true},"
		"\"raft\":{\"self_addr\":\"10.0.0.1\",\"bind_addr\":\"10.0.0.1\"},"
		"\"restapi\":{\"listen\":\"*:8009\"},\"postgresql\":"
		"{\"listen\":\"127.0.0.1,10.0.0.1:5433\",\"connect_address\":\"10.0.0.1:6000\"}}",
		"b",
		"{\"name\":\"n4\",\"postgresql\":{\"connect_address\":\"10.0.0.4:6000\","
		"\"listen\":\"127.0.0.1,10.0.0.4:5433\"},"
		"\"raft\":{\"self_addr\":\"10.0.0.4:2390\"},"
		"\"restapi\":{\"connect_address\":\"10.0.0.4:8009\",\"listen\":\"*:8009\"},"
		"\"site\":\"b\"}");
	expect_adapted("{\"site\":\"a\"}", NULL, "refused");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(keeps_the_number_of_voters_odd),
		cmocka_unit_test(keeps_the_quorum),
		cmocka_unit_test(a_repeated_change_changes_nothing),
		cmocka_unit_test(refuses_what_would_stop_writes),
		cmocka_unit_test(a_drained_group_needs_no_leader),
		cmocka_unit_test(counts_the_nodes_of_a_group),
		cmocka_unit_test(refuses_in_an_unsuitable_cluster),
		cmocka_unit_test(refuses_bad_names_and_addresses),
		cmocka_unit_test(adapts_the_configuration_of_another_member),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
