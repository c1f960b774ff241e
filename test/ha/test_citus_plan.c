/*-------------------------------------------------------------------------
 *
 * test_citus_plan.c
 *      Tests src/ha/citus_plan.c against a model of pg_dist_node.
 *
 * The exhaustive test gives each of a few addresses every combination of a row
 * and a role in the DCS, and executes the plans until there are none.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "ha/citus_plan.h"

#define N_GROUPS	2
#define N_ADDRESSES 4
#define N_USES		(1 + 2 * N_GROUPS) /* none, or primary or secondary of a group */
#define NODES_MAX	16
#define ROUNDS_MAX	20

static CitusWanted groups[N_GROUPS];
static CitusNode nodes[NODES_MAX];
static CitusState state;
static int last_id;

static CitusAddress
address(int number)
{
	return (CitusAddress){ .host = { (char) ('a' + number / 2) }, .port = 5432 + number % 2 };
}

static void
reset(void)
{
	state = (CitusState){ groups, N_GROUPS, nodes, 0 };
	last_id = 0;
	for (int i = 0; i < N_GROUPS; i++)
	{
		groups[i].group = i;
		groups[i].primary = groups[i].pooler = (CitusAddress){ 0 };
		groups[i].is_held = false;
		groups[i].identity = CITUS_IS_EXPECTED;
		groups[i].n_secondaries = 0;
	}
}

static CitusNode *
add_row(int group, bool is_primary, CitusAddress where)
{
	assert_true(state.n_nodes < NODES_MAX);
	nodes[state.n_nodes] =
		(CitusNode){ ++last_id, group, where, is_primary, !is_primary, true, true, "" };
	return &nodes[state.n_nodes++];
}

static CitusNode *
row_at(const CitusAddress *where)
{
	for (int i = 0; i < state.n_nodes; i++)
	{
		if (citus_same_address(&nodes[i].address, where))
			return &nodes[i];
	}
	return NULL;
}

static CitusNode *
row_of(int id)
{
	int i = 0;

	while (i < state.n_nodes && nodes[i].id != id)
		i++;
	assert_true(i < state.n_nodes);
	return &nodes[i];
}

static bool
agrees(const CitusNode *node)
{
	const CitusWanted *wanted = &groups[node->group];

	for (int i = 0; i < wanted->n_secondaries && !node->is_primary; i++)
	{
		if (citus_same_address(&wanted->secondaries[i], &node->address))
			return true;
	}
	return node->is_primary && citus_same_address(&wanted->primary, &node->address);
}

/* What Citus demands for a distributed transaction. */
static void
assert_all_primaries_usable(void)
{
	for (int i = 0; i < state.n_nodes; i++)
		assert_true(!nodes[i].is_primary || (nodes[i].is_synced && agrees(&nodes[i])));
}

/* Fails where Citus would raise an error, and where a correct row is changed. */
static void
execute(const CitusStep *step, int group)
{
	CitusNode *node;

	if (step->verb != CITUS_REMOVE)
		assert_null(row_at(&step->address));
	if (step->verb != CITUS_UPDATE)
		assert_all_primaries_usable();
	switch (step->verb)
	{
		case CITUS_UPDATE:
			node = row_of(step->node_id);
			assert_false(agrees(node));
			node->address = step->address;
			for (int i = 0; i < state.n_nodes; i++)
				nodes[i].is_synced = !nodes[i].is_primary || nodes[i].group == CITUS_COORDINATOR;
			break;
		case CITUS_SET_COORDINATOR:
		case CITUS_ADD_PRIMARY:
			assert_int_equal(step->verb == CITUS_SET_COORDINATOR, group == CITUS_COORDINATOR);
			assert_null(citus_primary_node(&state, group));
			add_row(group, true, step->address);
			assert_non_null(citus_primary_node(&state, CITUS_COORDINATOR));
			break;
		case CITUS_ADD_SECONDARY:
			assert_non_null(citus_primary_node(&state, group));
			add_row(group, false, step->address);
			break;
		case CITUS_REMOVE:
			node = row_of(step->node_id);
			assert_false(node->is_primary || agrees(node));
			*node = nodes[--state.n_nodes];
			break;
	}
}

/* One transaction for each group.  Returns false if there was none. */
static bool
run_round(int first_group)
{
	bool has_steps = false;
	CitusPlan plan;

	for (int i = 0; i < N_GROUPS; i++)
	{
		int group = (first_group + i) % N_GROUPS;

		citus_plan_group(&state, &groups[group], &plan);
		assert_int_equal(plan.because[0] != '\0', plan.n_steps > 0 || plan.waits != NULL);
		assert_false(plan.n_steps > 0 && plan.waits != NULL);
		for (int k = 0; k < plan.n_steps; k++)
			execute(&plan.steps[k], group);
		/* the first statement is the one that can end blocking sessions */
		if (plan.moves_primary)
			assert_ptr_equal(row_of(plan.steps[0].node_id), row_at(&groups[group].primary));
		has_steps = has_steps || plan.n_steps > 0;
	}
	return has_steps;
}

/* The background process of Citus reaches the workers whose rows are correct. */
static bool
sync_workers(void)
{
	bool has_changed = false;

	for (int i = 0; i < state.n_nodes; i++)
	{
		if (!nodes[i].is_synced && agrees(&nodes[i]))
			has_changed = nodes[i].is_synced = true;
	}
	return has_changed;
}

/* Each number has a digit for each address.  False: a group would have two primaries. */
static bool
arrange(int rows, int roles)
{
	reset();
	for (int i = 0; i < N_ADDRESSES; i++, rows /= N_USES, roles /= N_USES)
	{
		int row = rows % N_USES - 1;
		int role = roles % N_USES - 1;

		if (row >= 0 && row % 2 == 0 && citus_primary_node(&state, row / 2) != NULL)
			return false;
		if (role >= 0 && role % 2 == 0 && groups[role / 2].primary.port != 0)
			return false;
		if (row >= 0)
			add_row(row / 2, row % 2 == 0, address(i));
		if (role >= 0 && role % 2 == 0)
			groups[role / 2].primary = address(i);
		else if (role >= 0)
			groups[role / 2].secondaries[groups[role / 2].n_secondaries++] = address(i);
	}
	return true;
}

static void
converge(int first_group)
{
	int primary_ids[N_GROUPS];
	int n_servers = 0;
	int n_rounds = 0;

	for (int i = 0; i < N_GROUPS; i++)
	{
		const CitusNode *row = citus_primary_node(&state, i);

		primary_ids[i] = row != NULL ? row->id : 0;
		n_servers += 1 + groups[i].n_secondaries;
	}

	/* one transaction moves a primary row, whatever the state of the other group */
	(void) run_round(first_group);
	for (int i = 0; i < N_GROUPS; i++)
		assert_true(primary_ids[i] == 0 || groups[i].primary.port == 0 ||
					agrees(row_of(primary_ids[i])));

	while (run_round(first_group) || sync_workers())
		assert_true(++n_rounds < ROUNDS_MAX);
	if (groups[0].primary.port == 0 || groups[1].primary.port == 0)
		return;
	assert_int_equal(state.n_nodes, n_servers);
	for (int i = 0; i < state.n_nodes; i++)
		assert_true(agrees(&nodes[i]) && nodes[i].is_synced);
}

static void
test_every_state_converges(void **unused)
{
	int n_combinations = 1;
	int n_states = 0;

	(void) unused;
	for (int i = 0; i < N_ADDRESSES; i++)
		n_combinations *= N_USES;
	for (int rows = 0; rows < n_combinations; rows++)
	{
		for (int roles = 0; roles < n_combinations; roles++)
		{
			for (int first = 0; first < N_GROUPS && arrange(rows, roles); first++, n_states++)
				converge(first);
		}
	}
	assert_int_equal(n_states, 2 * 405 * 405);
}

/* Two groups whose rows agree with the DCS; the worker has a standby at address 2. */
static void
arrange_healthy(void)
{
	reset();
	for (int i = 0; i < N_GROUPS; i++)
	{
		groups[i].primary = address(i);
		add_row(i, true, address(i));
	}
	groups[1].secondaries[groups[1].n_secondaries++] = address(2);
	add_row(1, false, address(2));
}

static void
test_switchover_exchanges_rows(void **unused)
{
	CitusPlan plan;

	(void) unused;
	arrange_healthy();
	groups[1].primary = address(2);
	groups[1].secondaries[0] = address(1);
	groups[1].is_held = true;
	citus_plan_group(&state, &groups[1], &plan);
	assert_int_equal(plan.n_steps, 0);

	groups[1].is_held = false;
	citus_plan_group(&state, &groups[1], &plan);
	assert_string_equal(plan.because,
						"the primary of group 1 is b:5432, but pg_dist_node has a:5433");
	assert_true(run_round(0));
	assert_true(agrees(&nodes[1]) && agrees(&nodes[2]));
}

static void
test_rows_of_others_stay(void **unused)
{
	CitusPlan plan;

	(void) unused;
	/* a secondary in another node cluster, and a group that is not in the DCS */
	arrange_healthy();
	add_row(1, false, address(3))->is_secondary = false;
	add_row(7, true, address(4));
	assert_false(run_round(0));
	assert_true(citus_primaries_match(&state));
	groups[1].primary = address(4);
	citus_plan_group(&state, &groups[1], &plan);
	assert_int_equal(plan.n_steps, 0);
	assert_non_null(plan.waits);

	/* an address was reused before its old member key expired: the rows must not alternate */
	arrange_healthy();
	for (int i = 1; i <= 2; i++)
	{
		groups[0].primary = address(i);
		citus_plan_group(&state, &groups[0], &plan);
		assert_int_equal(plan.n_steps, 0);
	}
}

static void
test_adding_needs_active_primaries_only(void **unused)
{
	(void) unused;
	arrange_healthy();
	groups[0].secondaries[groups[0].n_secondaries++] = address(3);
	groups[1].is_held = true;
	assert_false(run_round(0));

	groups[1].is_held = nodes[1].is_active = nodes[1].is_synced = false;
	groups[1].primary.port = 0;
	{
		CitusPlan plan;

		citus_plan_group(&state, &groups[0], &plan);
		assert_int_equal(plan.n_steps, 1);
		assert_int_equal(plan.steps[0].verb, CITUS_ADD_SECONDARY);
	}
}

static void
test_poolinfo(void **unused)
{
	char poolinfo[CITUS_POOLINFO_MAX];

	(void) unused;
	arrange_healthy();
	assert_false(citus_plan_poolinfo(&state, &nodes[1], 0, poolinfo));
	strcpy(nodes[1].poolinfo, "host=mine port=6432");
	assert_false(citus_plan_poolinfo(&state, &nodes[1], 0, poolinfo));

	groups[1].pooler = (CitusAddress){ "pool", 6432 };
	assert_false(citus_plan_poolinfo(&state, &nodes[2], 0, poolinfo));
	assert_true(citus_plan_poolinfo(&state, &nodes[1], 1, poolinfo));
	assert_string_equal(poolinfo, "host=a port=5433 dbname=''");
	assert_true(citus_plan_poolinfo(&state, &nodes[1], 0, poolinfo));
	assert_string_equal(poolinfo, "host=pool port=6432 dbname=''");
	memcpy(nodes[1].poolinfo, poolinfo, sizeof(poolinfo));
	assert_false(citus_plan_poolinfo(&state, &nodes[1], 0, poolinfo));

	/* it stays during a failover, and goes with the tag */
	groups[1].pooler.port = groups[1].primary.port = 0;
	assert_false(citus_plan_poolinfo(&state, &nodes[1], 0, poolinfo));
	groups[1].primary = address(1);
	assert_true(citus_plan_poolinfo(&state, &nodes[1], 0, poolinfo));
	assert_string_equal(poolinfo, "");
}

static void
test_pooler_tag(void **unused)
{
	static const char *const invalid[] = { "6432",		 "\"pool\"",	   "\":6432\"",
										   "\"pool:0\"", "\"pool:70000\"", "\"a dbname=x:6432\"",
										   "\"a':6432\"" };
	CitusAddress pooler;
	char tags[100];

	(void) unused;
	assert_true(citus_pooler_read(NULL, &pooler) && pooler.port == 0);
	assert_true(citus_pooler_read("{\"citus_pooler\": \"[::1]:6432\"}", &pooler));
	assert_string_equal(pooler.host, "::1");
	assert_int_equal(pooler.port, 6432);
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
	{
		snprintf(tags, sizeof(tags), "{\"citus_pooler\": %s}", invalid[i]);
		assert_false(citus_pooler_read(tags, &pooler));
		assert_int_equal(pooler.port, 0);
	}
}

static void
put_member(CitusGroups *all, const char *name, const char *role, const char *member_state,
		   const char *tags)
{
	char key[100];
	char value[300];

	snprintf(key, sizeof(key), "1/members/%s", name);
	snprintf(value, sizeof(value),
			 "{\"conn_url\": \"postgres://%s:5432/postgres\", \"role\": \"%s\", \"state\": \"%s\", "
			 "\"tags\": {%s}}",
			 name, role, member_state, tags);
	assert_true(citus_groups_apply(
		all, &(ClusterKey){ .name = key, .value = value, .session = "1", .version = 1 }));
}

static void
test_groups_of_the_dcs(void **unused)
{
	CitusGroups all;

	(void) unused;
	citus_groups_init(&all);
	put_member(&all, "deposed", "primary", "running", "");
	put_member(&all, "leader", "master", "running", "\"citus_pooler\": \"pool:6432\"");
	put_member(&all, "reader", "replica", "running", "");
	put_member(&all, "starting", "replica", "starting", "");
	put_member(&all, "tagged", "replica", "running", "\"noloadbalance\": true");
	citus_wanted_read(&groups[1], &all.items[0]);
	assert_int_equal(groups[1].primary.port, 0);

	assert_true(citus_groups_apply(
		&all,
		&(ClusterKey){ .name = "1/leader", .value = "leader", .session = "1", .version = 1 }));
	citus_wanted_read(&groups[1], &all.items[0]);
	assert_int_equal(groups[1].group, 1);
	assert_string_equal(groups[1].primary.host, "leader");
	assert_string_equal(groups[1].pooler.host, "pool");
	assert_int_equal(groups[1].n_secondaries, 1);
	assert_string_equal(groups[1].secondaries[0].host, "reader");

	/* the key is empty during the bootstrap */
	assert_true(citus_groups_apply(
		&all, &(ClusterKey){ .name = "1/initialize", .value = "", .session = "1", .version = 1 }));
	citus_wanted_read(&groups[1], &all.items[0]);
	assert_int_equal(groups[1].primary.port, 0);
	citus_groups_free(&all);
}

static void
test_only_the_real_server_gets_the_row(void **unused)
{
	char poolinfo[CITUS_POOLINFO_MAX];
	CitusPlan plan;
	CitusNode *row;

	(void) unused;
	reset();
	groups[0].primary = add_row(0, true, address(0))->address;
	groups[1].primary = address(1);
	groups[1].pooler = address(3);
	groups[1].identity = CITUS_HAS_UNKNOWN_SHARDS;
	citus_plan_group(&state, &groups[1], &plan);
	assert_int_equal(plan.n_steps, 0);
	assert_non_null(plan.waits);

	row = add_row(1, true, address(2));
	groups[1].identity = CITUS_IS_UNCHECKED;
	citus_plan_group(&state, &groups[1], &plan);
	assert_int_equal(plan.n_steps, 0);

	groups[1].identity = CITUS_IS_UNREACHABLE;
	citus_plan_group(&state, &groups[1], &plan);
	assert_true(plan.moves_primary);

	/* an empty server at the old address loses the row, and the route through its pooler */
	row->address = address(1);
	groups[1].identity = CITUS_IS_EMPTY;
	citus_plan_group(&state, &groups[1], &plan);
	assert_int_equal(plan.n_steps, 1);
	row->address = plan.steps[0].address;
	assert_non_null(strstr(row->address.host, ".invalid"));
	citus_plan_group(&state, &groups[1], &plan);
	assert_int_equal(plan.n_steps, 0);
	assert_false(citus_plan_poolinfo(&state, row, 0, poolinfo));

	groups[1].identity = CITUS_IS_EXPECTED;
	citus_plan_group(&state, &groups[1], &plan);
	assert_int_equal(plan.n_steps, 1);
	assert_true(citus_same_address(&plan.steps[0].address, &groups[1].primary));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_every_state_converges),
		cmocka_unit_test(test_switchover_exchanges_rows),
		cmocka_unit_test(test_rows_of_others_stay),
		cmocka_unit_test(test_adding_needs_active_primaries_only),
		cmocka_unit_test(test_only_the_real_server_gets_the_row),
		cmocka_unit_test(test_poolinfo),
		cmocka_unit_test(test_pooler_tag),
		cmocka_unit_test(test_groups_of_the_dcs),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
