/*-------------------------------------------------------------------------
 *
 * test_lease.c
 *      Tests src/ha/lease.c and requests.c: when the lease and the fence end,
 *      which answers of the store count, and when it is asked again.
 *
 *-------------------------------------------------------------------------
 */
#include "situations.h"

static void
deadline_counts_from_before_the_request(void **state)
{
	int64_t sent;

	(void) state;
	start_leader(HA_HOME_WORKER);
	sent = now;
	assert_int_equal(ha_lease_deadline_ms(node), sent + 30000 - 1500);
	tick(10000);
	assert_string_equal(last(HA_RENEW)->value, "node1");
	/* it stays open while its answer is of use */
	assert_int_equal(last(HA_RENEW)->timeout_ms, 24000);
	now += 4000;
	reply_to(last(HA_RENEW), HA_OUTCOME_DONE, false, now - 3990, 0);
	assert_int_equal(last(HA_FENCE)->deadline_ms, sent + 10010 + 30000 - 1500);
	/* an older answer does not move it back */
	forget();
	tick(10000);
	reply_to(last(HA_RENEW), HA_OUTCOME_DONE, false, sent + 5, 0);
	assert_int_equal(count(HA_FENCE), 0);
	/* the margin of a short lease */
	create(HA_HOME_WORKER);
	settings.ttl_ms = 1000;
	be_primary();
	set_key("leader", "node1");
	tell_all();
	confirm_lease();
	assert_int_equal(last(HA_FENCE)->deadline_ms, now + 900);
}

static void
ttl_changes(void **state)
{
	int64_t start;

	(void) state;
	start_leader(HA_HOME_WORKER);
	start = now;
	/* up: the lease in the store has the old ttl until a new renewal is done */
	tick(10000);
	settings.ttl_ms = 60000;
	tell_settings();
	reply_to(last(HA_RENEW), HA_OUTCOME_DONE, false, start + 10000, 0);
	assert_int_equal(last(HA_FENCE)->deadline_ms, start + 10000 + 28500);
	tick(10000);
	reply_to(last(HA_RENEW), HA_OUTCOME_DONE, false, start + 20000, 0);
	assert_int_equal(last(HA_FENCE)->deadline_ms, start + 20000 + 57000);
	/* down: the store may have shortened it, even if we never hear of it */
	settings.ttl_ms = 9000;
	tell_settings();
	assert_int_equal(ha_lease_deadline_ms(node), start + 20000 + 9000 - 450);
	assert_int_equal(last(HA_FENCE)->deadline_ms, start + 20000 + 9000 - 450);
	forget();
	tick(4000);
	last(HA_RENEW);
	reply(HA_RENEW, HA_OUTCOME_UNKNOWN);
	assert_int_equal(ha_lease_deadline_ms(node), start + 20000 + 9000 - 450);
	tick(100);
	reply_to(last(HA_RENEW), HA_OUTCOME_DONE, false, now, 0);
	assert_int_equal(last(HA_FENCE)->deadline_ms, now + 9000 - 450);
}

/* Renew now, and let the store say for how long it keeps the lease. */
static void
renew_for(int64_t lease_ms)
{
	HaInput input = { .kind = HA_INPUT_REPLY };

	tick(10000);
	input.reply.id = last(HA_RENEW)->request_id;
	input.reply.outcome = HA_OUTCOME_DONE;
	input.reply.sent_at_ms = now;
	input.reply.lease_ms = lease_ms;
	step(&input);
}

static void
store_grants_less_than_it_is_asked_for(void **state)
{
	(void) state;
	start_leader(HA_HOME_WORKER);
	renew_for(18000);
	assert_int_equal(last(HA_FENCE)->deadline_ms, now + 18000 - 900);
	/* under a shorter ttl it will keep the same part of it */
	settings.ttl_ms = 10000;
	tell_settings();
	assert_int_equal(last(HA_FENCE)->deadline_ms, now + 6000 - 300);
	/* it may keep the lease longer than it was asked to: nobody relies on that */
	renew_for(60000);
	assert_int_equal(last(HA_FENCE)->deadline_ms, now + 10000 - 500);
}

static void
slow_renewals_overlap(void **state)
{
	HaAction first = { 0 };
	HaAction second = { 0 };
	uint64_t third_id;
	int64_t first_ms;

	(void) state;
	start_leader(HA_HOME_WORKER);
	forget();
	tick(10000);
	first.request_id = last(HA_RENEW)->request_id;
	first_ms = now;
	tick(7500);
	assert_int_equal(count(HA_RENEW), 2);
	second.request_id = last(HA_RENEW)->request_id;
	tick(1000);
	reply_to(&first, HA_OUTCOME_DONE, false, first_ms, 0);
	assert_int_equal(last(HA_FENCE)->deadline_ms, first_ms + 28500);

	/* after a refusal no other open renewal brings the lease back */
	tick(6500);
	assert_int_equal(count(HA_RENEW), 3);
	third_id = last(HA_RENEW)->request_id;
	reply_to(&second, HA_OUTCOME_LOST_RACE, false, first_ms + 7500, 0);
	assert_false(ha_has_lease(node));
	reply_to(&(HaAction){ .request_id = third_id }, HA_OUTCOME_DONE, false, now, 0);
	assert_false(ha_has_lease(node));
}

/* The DCS counts as reachable throughout, but no renewal is answered. */
static void
expired_lease_is_abandoned(void **state)
{
	int64_t abandon_ms;

	(void) state;
	start_leader(HA_HOME_WORKER);
	abandon_ms = ha_lease_deadline_ms(node) + settings.retry_timeout_ms;
	while (now < abandon_ms - 500)
	{
		tick(500);
		if (node->pending[FOR_RENEW].id != 0)
			reply_to(&(HaAction){ .request_id = node->pending[FOR_RENEW].id }, HA_OUTCOME_UNKNOWN,
					 false, now, 0);
		assert_int_equal(count(HA_YIELD), 0);
		forget();
	}
	tick(500);
	assert_int_equal(count(HA_YIELD), 1);
	assert_int_equal(node->goal, HA_GOAL_DEMOTE);
	for (int i = 0; i < 2 * 30 - 1; i++)
	{
		assert_int_equal(count(HA_RENEW), 0);
		forget();
		tick(1000);
	}
	/* the key has not expired after twice the ttl */
	tick(1000);
	assert_int_equal(count(HA_RENEW), 1);
}

static void
renewal_is_done(void)
{
	reply_to(&(HaAction){ .request_id = node->pending[FOR_RENEW].id }, HA_OUTCOME_DONE, false, now,
			 0);
	forget();
}

/* Where another leads and nothing goes on, every third renewal is spared. */
static void
renews_less_often_at_rest(void **state)
{
	(void) state;
	start_follower(HA_HOME_WORKER);
	renewal_is_done();
	tick(14999);
	assert_int_equal(count(HA_RENEW), 0);
	tick(1);
	assert_int_equal(count(HA_RENEW), 1);
	/* it is open until the session expires, and repeated if it fails sooner */
	assert_int_equal(last(HA_RENEW)->timeout_ms, 15000);
	tick(1000);
	reply(HA_RENEW, HA_OUTCOME_UNKNOWN);
	tick(100);
	assert_int_equal(count(HA_RENEW), 2);
	tick(1000);
	reply(HA_RENEW, HA_OUTCOME_UNKNOWN);
	tick(200);
	assert_int_equal(count(HA_RENEW), 3);
	renewal_is_done();

	/* who may have to lead soon makes up for it, before it asks for the leader key */
	tick(11000);
	assert_int_equal(count(HA_RENEW), 0);
	set_key("leader", NULL);
	tell_view();
	assert_int_equal(count(HA_RENEW), 1);
	assert_true(position_of(HA_RENEW) < position_of(HA_ASK_PEER));
	assert_int_equal(count(HA_ACQUIRE), 0);

	start_follower(HA_HOME_WORKER);
	renewal_is_done();
	tick(11000);
	set_key("failover", "{\"leader\":\"node2\",\"candidate\":\"node1\"}");
	tell_view();
	assert_int_equal(count(HA_RENEW), 1);

	/* nor is a store at rest that does not answer */
	start_follower(HA_HOME_WORKER);
	renewal_is_done();
	tick(11000);
	tell_reachable(false);
	assert_int_equal(count(HA_RENEW), 1);

	/* a short lease leaves no time to be late */
	start_follower(HA_HOME_WORKER);
	settings.ttl_ms = 9000;
	settings.loop_wait_ms = 4000;
	tell_settings();
	renewal_is_done();
	tick(2999);
	assert_int_equal(count(HA_RENEW), 0);
	tick(1);
	assert_int_equal(count(HA_RENEW), 1);

	/* the leader never is */
	start_leader(HA_HOME_WORKER);
	tick(9999);
	assert_int_equal(count(HA_RENEW), 0);
	tick(1);
	assert_int_equal(count(HA_RENEW), 1);
}

static void
control_stays_during_an_acquisition(void **state)
{
	const HaOutcome outcomes[] = { HA_OUTCOME_DONE, HA_OUTCOME_LOST_RACE, HA_OUTCOME_UNKNOWN };

	(void) state;
	for (size_t i = 0; i < sizeof(outcomes) / sizeof(outcomes[0]); i++)
	{
		create(HA_HOME_SUPERVISOR);
		set_key("leader", NULL);
		be_primary();
		tell_all();
		expect_rule("retake-lease");
		assert_true(ha_wants_supervisor(node));
		reply_to(last(HA_ACQUIRE), outcomes[i], false, now, revision + 1);
		assert_false(ha_wants_supervisor(node));
	}
}

static void
old_views_say_nothing(void **state)
{
	uint64_t version;

	(void) state;
	create(HA_HOME_WORKER);
	be_primary();
	tell_all();
	expect_rule("retake-lease");
	version = revision + 5;
	reply_to(last(HA_ACQUIRE), HA_OUTCOME_DONE, false, now, version);
	assert_true(ha_has_lease(node));
	tell_view_at(version - 1);
	assert_true(ha_has_lease(node));
	tell_view_at(version);
	assert_false(ha_has_lease(node));
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
}

static void
answers_of_the_store_end_the_lease(void **state)
{
	(void) state;
	/* somebody else has it */
	start_leader(HA_HOME_WORKER);
	tick(10000);
	reply(HA_RENEW, HA_OUTCOME_LOST_RACE);
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
	assert_false(ha_has_lease(node));
	/* the session is gone, and with it the key, whatever the view says */
	start_leader(HA_HOME_WORKER);
	tick(10000);
	reply_to(last(HA_RENEW), HA_OUTCOME_LOST_RACE, true, now, 0);
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
	expect_rule("retake-lease");
	last(HA_ACQUIRE);
}

/* The request may be carried out when the cache knows more: it tells what it was decided by. */
static void
acquisition_tells_what_it_knows(void **state)
{
	(void) state;
	start_follower(HA_HOME_WORKER);
	set_key("leader", NULL);
	tell_view();
	answers((Answer){ 0 });
	assert_int_equal(last(HA_ACQUIRE)->version, 0);
	assert_int_equal(last(HA_ACQUIRE)->history_version, 0);
	start_follower(HA_HOME_WORKER);
	set_key("promotions", "{\"1\":{\"name\":\"node2\",\"from\":0,\"lsn\":1}}");
	tell_view();
	/* also what cannot be read: another text may be a promotion */
	set_key("history", "nonsense");
	set_key("leader", NULL);
	tell_view();
	answers((Answer){ 0 });
	assert_int_equal(last(HA_ACQUIRE)->version, revision - 2);
	assert_int_equal(last(HA_ACQUIRE)->history_version, revision - 1);
}

/* The id of the next timeline is claimed with the leader key: one write less to wait for. */
static void
acquisition_claims_the_timeline(void **state)
{
	(void) state;
	start_follower(HA_HOME_WORKER);
	set_key("promotions", "{\"4\":{\"name\":\"node2\",\"from\":1,\"lsn\":1}}");
	tell_view();
	set_key("leader", NULL);
	tell_view();
	answers((Answer){ 0 });
	assert_string_equal(last(HA_ACQUIRE)->text,
						"{\"4\":{\"name\":\"node2\",\"from\":1,\"lsn\":1},"
						"\"5\":{\"name\":\"node1\",\"from\":1,\"lsn\":83886080}}");
	postgres.newest_timeline = 4;
	tell_postgres();
	set_key("promotions", last(HA_ACQUIRE)->text);
	set_key("leader", "node1");
	reply_to(last(HA_ACQUIRE), HA_OUTCOME_DONE, false, now, revision);
	forget();
	tell_view();
	assert_int_equal(last(HA_PROMOTE)->timeline, 5);
	assert_int_equal(count(HA_PUT_KEY), 0);

	/* a primary that takes the lease anew begins no timeline */
	create(HA_HOME_WORKER);
	be_primary();
	tell_all();
	assert_null(last(HA_ACQUIRE)->text);
}

/* A write that is carried out seconds late takes the place of nothing newer. */
static void
writes_of_the_leader_compare(void **state)
{
	(void) state;
	start_leader_writing_status();
	assert_int_equal(last_key(HA_PUT_KEY, "status")->version, revision);
	/* refused: tried again with what the store has by then */
	reply_to(last_key(HA_PUT_KEY, "status"), HA_OUTCOME_LOST_RACE, false, now, 0);
	forget();
	set_key("status", "{\"optime\":83886078}");
	tell_view();
	tick(10000);
	assert_int_equal(last_key(HA_PUT_KEY, "status")->version, revision);
	/* and the history, which another leader may have gone on with since */
	start_leader(HA_HOME_WORKER);
	postgres.timeline = postgres.newest_timeline = 2;
	postgres.n_history = 1;
	postgres.history[0].timeline = 1;
	postgres.history[0].switch_lsn = 1000;
	tell_postgres();
	set_key("history", last_key(HA_CREATE_KEY, "history")->text);
	tell_view();
	reply_to(last_key(HA_CREATE_KEY, "history"), HA_OUTCOME_DONE, false, now, 0);
	postgres.timeline = postgres.newest_timeline = 3;
	postgres.n_history = 2;
	postgres.history[1].timeline = 2;
	postgres.history[1].switch_lsn = 2000;
	tell_postgres();
	assert_int_equal(last_key(HA_PUT_KEY, "history")->version, revision);
	/* and only while we lead: others must not wait for a timeline that only we know */
	assert_true(node->view.leader_version != 0);
	assert_int_equal(last_key(HA_PUT_KEY, "history")->leader_version, node->view.leader_version);
}

/* A view arrives a moment before it is known that the store can be reached again. */
static void
outdated_primary_opens_no_fence(void **state)
{
	(void) state;
	create(HA_HOME_WORKER);
	be_primary();
	tell_all();
	tell_reachable(false);
	reply_to(last(HA_ACQUIRE), HA_OUTCOME_DONE, false, now, revision + 1);
	assert_true(ha_has_lease(node));
	set_key("leader", "node1");
	set_key("history", "[[1,83886080,\"no recovery target specified\"]]");
	forget();
	tell_view();
	expect_rule("outage-lease-runs");
	assert_int_equal(count(HA_FENCE), 0);
	tell_reachable(true);
	last(HA_RELEASE);
	for (int i = 0; i < n_seen; i++)
		assert_true(seen[i].kind != HA_FENCE || seen[i].deadline_ms == 0);
}

static void
release_closes_the_fence_first(void **state)
{
	uint64_t renewal;

	(void) state;
	start_leader(HA_HOME_WORKER);
	tick(10000);
	renewal = last(HA_RENEW)->request_id;
	set_key("history", "[[1,83886080,\"no recovery target specified\"]]");
	tell_view();
	expect_rule("outdated-leader");
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
	assert_true(position_of(HA_FENCE) < position_of(HA_RELEASE));
	assert_false(ha_has_lease(node));
	/* a renewal that was under way says nothing of the time after */
	reply_to(&(HaAction){ .request_id = renewal }, HA_OUTCOME_DONE, false, now, 0);
	assert_false(ha_has_lease(node));
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
	reply(HA_RELEASE, HA_OUTCOME_DONE);
	assert_false(ha_has_lease(node));
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
}

static void
release_without_an_answer_is_repeated(void **state)
{
	(void) state;
	start_leader(HA_HOME_WORKER);
	set_key("history", "[[1,83886080,\"no recovery target specified\"]]");
	tell_view();
	reply(HA_RELEASE, HA_OUTCOME_UNKNOWN);
	assert_false(ha_has_lease(node));
	forget();
	/* the key still names us: it may vanish at any moment, so it is not confirmed */
	tick(100);
	assert_int_equal(count(HA_RELEASE), 1);
	assert_int_equal(count(HA_FENCE), 0);
	reply(HA_RELEASE, HA_OUTCOME_UNKNOWN);
	/* the other home knows */
	swap_home(HA_HOME_SUPERVISOR);
	forget();
	tick(1000);
	assert_int_equal(count(HA_RELEASE), 0); /* under way */
	assert_false(ha_has_lease(node));
	for (int i = 0; i < n_seen; i++)
		assert_true(seen[i].kind != HA_RENEW || seen[i].value[0] == '\0');
	set_key("leader", NULL);
	tell_view();
	assert_false(node->lease.is_giving_away && !ha_is_pending(node, FOR_RELEASE));
}

static void
late_answers_do_not_bring_the_lease_back(void **state)
{
	(void) state;
	/* a renewal that was done before another one took the key */
	start_leader(HA_HOME_WORKER);
	tick(10000);
	set_key("leader", "node2");
	tell_view();
	assert_false(ha_has_lease(node));
	reply(HA_RENEW, HA_OUTCOME_DONE);
	assert_false(ha_has_lease(node));
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
	/* one that the store has answered before the release, and that comes after it */
	start_leader(HA_HOME_WORKER);
	tick(10000);
	{
		HaAction renewal = *last(HA_RENEW);

		node->lease.is_giving_away = true; /* as ha_release() does */
		node->lease.is_held = false;
		node->pending[FOR_RELEASE].id = ++node->next_id;
		reply_to(&(HaAction){ .request_id = node->pending[FOR_RELEASE].id }, HA_OUTCOME_DONE, false,
				 now, 0);
		assert_false(node->lease.is_giving_away);
		tell_view(); /* it is older, too */
		reply_to(&renewal, HA_OUTCOME_DONE, false, now - 10, 0);
		assert_false(ha_has_lease(node));
	}
	/* nor does one that was refused before the acquisition end the lease */
	start_leader(HA_HOME_WORKER);
	tick(10000);
	{
		HaAction renewal = *last(HA_RENEW);

		set_key("leader", NULL);
		tell_view();
		assert_false(ha_has_lease(node));
		set_key("leader", "node1");
		reply_to(last(HA_ACQUIRE), HA_OUTCOME_DONE, false, now, revision);
		tell_view();
		assert_true(ha_has_lease(node));
		reply_to(&renewal, HA_OUTCOME_LOST_RACE, false, now, 0);
		assert_true(ha_has_lease(node));
	}
	/* an acquisition whose key is gone again */
	create(HA_HOME_WORKER);
	be_primary();
	tell_all();
	last(HA_ACQUIRE);
	set_key("leader", "node2");
	tell_view();
	reply_to(last(HA_ACQUIRE), HA_OUTCOME_DONE, false, now, revision - 1);
	assert_false(ha_has_lease(node));
	assert_int_equal(last(HA_FENCE)->deadline_ms, 0);
}

static void
never_spins(void **state)
{
	(void) state;
	create(HA_HOME_WORKER);
	be_standby();
	tell_settings();
	tell_postgres();
	assert_true(last(HA_WAKE_AT)->deadline_ms > now + 1000);
	tick(20000);
	assert_true(last(HA_WAKE_AT)->deadline_ms > now + 1000);
	start_follower(HA_HOME_WORKER);
	postgres.is_streaming = false;
	tell_postgres();
	assert_int_equal(last(HA_WAKE_AT)->deadline_ms, now + HA_STREAM_LOST_MS);
}

static void
requests_are_tried_again(void **state)
{
	static const int pauses[] = { 100, 200, 400, 800, 1000, 1000, 1000 };
	int sent;

	(void) state;
	start_leader(HA_HOME_WORKER);
	tick(10000);
	for (size_t i = 0; i < sizeof(pauses) / sizeof(pauses[0]); i++)
	{
		forget();
		node->pending[FOR_RENEW].id = 77; /* inside: the action has just been forgotten */
		reply_to(&(HaAction){ .request_id = 77 }, i % 2 ? HA_OUTCOME_UNKNOWN : HA_OUTCOME_NOT_SENT,
				 false, now, 0);
		assert_int_equal(count(HA_RENEW), 0);
		assert_int_equal(last(HA_WAKE_AT)->deadline_ms, now + pauses[i]);
		tick(pauses[i] - 1);
		assert_int_equal(count(HA_RENEW), 0);
		tick(1);
		assert_int_equal(count(HA_RENEW), 1);
	}
	reply(HA_RENEW, HA_OUTCOME_DONE);
	/* a reply that never comes is waited for a second longer than its timeout */
	tell_reachable(false);
	tick(10000);
	sent = count(HA_RENEW);
	tick(25000);
	assert_int_equal(count(HA_RENEW), sent);
	tick(1);
	assert_int_equal(count(HA_RENEW), sent + 1);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(deadline_counts_from_before_the_request),
		TEST(ttl_changes),
		TEST(store_grants_less_than_it_is_asked_for),
		TEST(renews_less_often_at_rest),
		TEST(slow_renewals_overlap),
		TEST(expired_lease_is_abandoned),
		TEST(control_stays_during_an_acquisition),
		TEST(old_views_say_nothing),
		TEST(acquisition_tells_what_it_knows),
		TEST(acquisition_claims_the_timeline),
		TEST(writes_of_the_leader_compare),
		TEST(answers_of_the_store_end_the_lease),
		TEST(outdated_primary_opens_no_fence),
		TEST(release_closes_the_fence_first),
		TEST(release_without_an_answer_is_repeated),
		TEST(late_answers_do_not_bring_the_lease_back),
		TEST(never_spins),
		TEST(requests_are_tried_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
