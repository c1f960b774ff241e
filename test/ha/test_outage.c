/*-------------------------------------------------------------------------
 *
 * test_outage.c
 *      What is decided while the store does not answer: each row of the table
 *      "outage".
 *
 *-------------------------------------------------------------------------
 */
#include "site_test.h"

/* All of the three, as the leader writes it. */
static void
set_failsafe_key(void)
{
	set_key(
		"failsafe",
		"{\"node1\":\"http://10.0.0.1:8008/patroni\","
		"\"node2\":\"http://10.0.0.2:8008/patroni\",\"node3\":\"http://10.0.0.3:8008/patroni\"}");
}

static void
vote(const char *name, bool has_accepted, const char *refusal)
{
	HaInput input = { .kind = HA_INPUT_PEER };
	HaPeer peer;

	memset(&peer, 0, sizeof(peer));
	snprintf(peer.name, sizeof(peer.name), "%s", name);
	peer.is_vote = true;
	peer.round = last(HA_ASK_CONSENT)->round;
	peer.has_accepted = has_accepted;
	snprintf(peer.refusal, sizeof(peer.refusal), "%s", refusal);
	input.peer = &peer;
	step(&input);
}

/* A leader whose key names all three, written under its lease. */
static void
start_failsafe_leader(void)
{
	start_leader(HA_HOME_WORKER);
	settings.failsafe_mode = true;
	tell_settings();
	set_failsafe_key();
	reply_to(last_key(HA_CREATE_KEY, "failsafe"), HA_OUTCOME_DONE, false, now, revision);
	tell_view();
	tell_reachable(false);
	tick(10001);
	assert_int_equal(count(HA_ASK_CONSENT), 2);
}

static void
outage_failsafe(void)
{
	start_failsafe_leader();
	vote("node2", true, "");
	expect_rule("outage-lease-runs");
	vote("node3", true, "");
	assert_true(last(HA_FENCE)->deadline_ms == now + 28500);
	tick(10000);
	assert_int_equal(count(HA_ASK_CONSENT), 4);
}

/* node2 accepts the last heartbeat, and the next one is due. */
static void
accept_heartbeat(void)
{
	HaPeer peer = { .name = "node2",
					.is_heartbeat = true,
					.round = last(HA_HEARTBEAT)->round,
					.address = ha_address_of("http://10.0.0.2:8008/patroni") };

	step(&(HaInput){ .kind = HA_INPUT_PEER, .peer = &peer });
	tick(settings.heartbeat_timeout_ms / 4);
}

/* The DCS carries out the last write of the key "voters". */
static void
apply_voters(HaActionKind kind)
{
	const HaAction *action = last_key(kind, "voters");

	set_key("voters", action->text);
	tell_view();
	reply_to(action, HA_OUTCOME_DONE, false, now, revision);
}

static void
outage_heartbeats(void)
{
	start_leader(HA_HOME_WORKER);
	set_member("node1", ",\"heartbeats\":true");
	set_member("node2", ",\"heartbeats\":true");
	set_member("node3", ",\"heartbeats\":true");
	tell_view();
	step(&(HaInput){ .kind = HA_INPUT_PROMISE, .promise.is_voter = true });
	settings.heartbeat_timeout_ms = 2000;
	tell_settings();
	apply_voters(HA_CREATE_KEY); /* idle */
	accept_heartbeat();
	apply_voters(HA_PUT_KEY); /* active */
	tell_reachable(false);
	for (int64_t until_ms = now + 2 * settings.ttl_ms; now < until_ms;)
		accept_heartbeat();
	assert_true(last(HA_FENCE)->deadline_ms > now);
}

static void
outage_paused(void)
{
	start_leader(HA_HOME_WORKER);
	pause_cluster(true);
	tell_reachable(false);
	tick(100000);
	assert_int_equal(last(HA_FENCE)->deadline_ms, HA_DEADLINE_NEVER);
	assert_int_equal(count(HA_YIELD), 0);
}

static void
outage_standby(void)
{
	start_follower(HA_HOME_WORKER);
	tell_reachable(false);
	tick(100000);
	assert_int_equal(count(HA_YIELD) + count(HA_ACQUIRE), 0);
}

static void
outage_lease_runs(void)
{
	start_leader(HA_HOME_WORKER);
	tell_reachable(false);
	tick(28499);
	assert_int_equal(count(HA_YIELD), 0);
}

static void
outage_fenced(void)
{
	start_leader(HA_HOME_WORKER);
	tell_reachable(false);
	tick(28500);
	assert_int_equal(count(HA_YIELD), 0);
	assert_int_equal(last(HA_WAKE_AT)->deadline_ms, now + settings.retry_timeout_ms);
}

static void
demote_offline(void)
{
	start_leader(HA_HOME_WORKER);
	tell_reachable(false);
	tick(38500);
	last(HA_YIELD);
	assert_string_equal(ha_goal_name(node), "demote");
}

static void
silence_is_no_answer(void **state)
{
	int64_t deadline;

	(void) state;
	start_leader(HA_HOME_WORKER);
	deadline = ha_lease_deadline_ms(node);
	tick(10000);
	reply(HA_RENEW, HA_OUTCOME_UNKNOWN);
	assert_true(ha_has_lease(node));
	tick(100);
	reply(HA_RENEW, HA_OUTCOME_NOT_SENT);
	assert_true(ha_has_lease(node));
	assert_int_equal(ha_lease_deadline_ms(node), deadline);
	assert_int_equal(count(HA_FENCE), 0);
	/* an acquisition without an answer is none */
	create(HA_HOME_WORKER);
	be_primary();
	tell_all();
	reply(HA_ACQUIRE, HA_OUTCOME_UNKNOWN);
	assert_false(ha_has_lease(node));
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
	/* until the view shows the key and the store confirms it */
	confirm_lease();
	assert_true(ha_has_lease(node));
}

static void
fence_is_closed_without_a_view(void **state)
{
	char left[64];

	(void) state;
	/* paused, then not any more, and the store is silent: nobody knows who leads */
	create(HA_HOME_WORKER);
	be_primary();
	settings.is_paused = true;
	tell_settings();
	tell_postgres();
	assert_int_equal(count(HA_FENCE), 0); /* may be one that another member has replaced */
	tell_reachable(false);
	assert_int_equal(count(HA_FENCE), 0); /* and the others may not know that it is paused */
	assert_true(ha_node_load(node, "{\"protocol\":1,\"fence_is_never\":true}", now));
	tell_settings();
	tell_postgres();
	assert_int_equal(count(HA_FENCE), 0); /* but a fence without a deadline stays so */
	pause_cluster(false);
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
	/* taken over in an outage from a home that died: what it left ends by itself ... */
	create(HA_HOME_WORKER);
	be_primary();
	tell_settings();
	tell_postgres();
	tell_reachable(false);
	assert_int_equal(count(HA_FENCE), 0);
	/* ... and is not given up before */
	create(HA_HOME_WORKER);
	be_primary();
	snprintf(left, sizeof(left), "{\"protocol\":1,\"left_fence_ms\":%lld}",
			 (long long) now + 20000);
	assert_true(ha_node_load(node, left, now));
	tell_settings();
	tell_postgres();
	tell_reachable(false);
	tick(19999);
	expect_rule("outage-lease-runs");
	tick(1);
	expect_rule("outage-fenced");
	tick(settings.retry_timeout_ms);
	assert_int_equal(count(HA_FENCE), 0);
	assert_string_equal(ha_goal_name(node), "demote");
	/* ... but for ever */
	create(HA_HOME_WORKER);
	be_primary();
	assert_true(ha_node_load(node, "{\"protocol\":1,\"fence_is_never\":true}", now));
	tell_reachable(false);
	tell_settings();
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
}

/*
 * Whom this standby follows went to a timeline that the store had not told of:
 * a person may have promoted it.  A leader may have made one since.
 */
static void
outage_alone(void)
{
	for (int i = 0; i < 2; i++)
	{
		start_follower(HA_HOME_WORKER);
		if (i == 1)
			set_key("leader", NULL);
		tell_view();
		tell_reachable(false);
		postgres.timeline = postgres.newest_timeline = 2;
		tell_postgres();
		expect_rule("outage-standby");
		postgres.is_streaming = false;
		tell_postgres();
		if (i == 0)
			expect_rule("outage-standby");
		assert_int_equal(count(HA_FOLLOW), i);
	}
	assert_string_equal(last(HA_FOLLOW)->url, "");
}

static const RuleCase cases[] = {
	{ "outage-site-fenced", outage_site_fenced },
	{ "outage-paused", outage_paused },
	{ "outage-failsafe", outage_failsafe },
	{ "outage-heartbeats", outage_heartbeats },
	{ "outage-alone", outage_alone },
	{ "outage-standby", outage_standby },
	{ "outage-lease-runs", outage_lease_runs },
	{ "outage-fenced", outage_fenced },
	{ "demote-offline", demote_offline },
};

static void
every_rule_decides(void **state)
{
	(void) state;
	play_rules("outage", cases, sizeof(cases) / sizeof(cases[0]));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(every_rule_decides),
		TEST(silence_is_no_answer),
		TEST(fence_is_closed_without_a_view),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
