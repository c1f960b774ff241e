/*-------------------------------------------------------------------------
 *
 * test_site_lease.c
 *      The primary site: its lease, its fence, its promotions and its first start.
 *-------------------------------------------------------------------------
 */
#include "site_test.h"

static const char *
mirror_text(void)
{
	return node->view.site_json != NULL ? node->view.site_json : "";
}

/* The process dies, and the next one finds only the fence. */
static void
lose_process(void)
{
	char left[80];

	serve();
	if (fence_ms == HA_DEADLINE_NEVER)
		snprintf(left, sizeof(left), "{\"protocol\":1,\"fence_is_never\":true}");
	else
		snprintf(left, sizeof(left), "{\"protocol\":1,\"left_fence_ms\":%lld}",
				 (long long) fence_ms);
	ha_node_free(node);
	node = ha_node_create(HA_HOME_SUPERVISOR);
	assert_true(ha_node_load(node, left, now));
	forget();
	served_id = 0;
	tell_all();
}

static void
existing_cluster_adds_the_section(void **state)
{
	(void) state;
	start_leader(HA_HOME_WORKER);
	configure_site();
	fence_ms = node->lease.fence_ms;
	tell_all();
	assert_true(accepts_writes());
	assert_int_equal(count(HA_FENCE), 0);
	tell_witness();
	serve();
	assert_string_equal(site_lease().site, "north");
	assert_true(site_lease().system_identifier == SYSID && site_lease().lsn == END_OF_WAL);
	assert_string_equal(site_lease().host, "10.0.0.1,10.0.0.2,10.0.0.3");
	assert_true(node->site.mirror.is_primary);
	pass(2 * SITE_TTL);
	assert_true(accepts_writes());
}

static void
fence_closes_at_the_earlier_deadline(void **state)
{
	int64_t renewed_ms;

	(void) state;
	start_primary_site();
	renewed_ms = now;
	assert_true(fence_ms == now + 28500);
	tell_witness_reachable(false);
	pass(SITE_TTL - SITE_MARGIN - 1000);
	assert_true(fence_ms == renewed_ms + SITE_TTL - SITE_MARGIN);
	assert_true(ha_lease_deadline_ms(node) == fence_ms);
	pass(1000);
	assert_false(accepts_writes());
	tell_witness_reachable(true);
	pass(11000);
	assert_true(accepts_writes());
}

static void
deadline_counts_from_before_the_request(void **state)
{
	const HaAction *action;
	int64_t sent_ms;

	(void) state;
	start_primary_site();
	tick(10000);
	sent_ms = now;
	action = last_key(HA_PUT_WITNESS, "sites");
	now += 5000;
	reply_to(action, write_witness(action), false, now, 0);
	assert_true(node->site.hold.deadline_ms == sent_ms + SITE_TTL - SITE_MARGIN);
}

static void
renewal_publishes_the_position(void **state)
{
	(void) state;
	start_primary_site();
	postgres.flush_lsn += 4096;
	tell_postgres();
	pass(10000);
	assert_true(site_lease().lsn == END_OF_WAL + 4096 && site_lease().timeline == 1);

	/* the supervisor only remembers it */
	postgres.is_observed = false;
	swap_site_home(HA_HOME_SUPERVISOR);
	pass(SITE_TTL / 2 - 1000);
	assert_false(site_lease().is_lsn_stale);
	pass(1000);
	assert_true(site_lease().is_lsn_stale);
}

static void
shorter_ttl_does_not_shorten_the_lease(void **state)
{
	int64_t expiry_ms;

	(void) state;
	start_primary_site();
	expiry_ms = now + SITE_TTL;
	settings.multisite.ttl_ms = 60000;
	tell_settings();
	pass(10000);
	assert_true(now + site_lease().ttl_ms >= expiry_ms);
	pass(30000);
	assert_true(site_lease().ttl_ms == 60000);
}

static void
other_process_continues_the_deadline(void **state)
{
	int64_t deadline_ms;

	(void) state;
	start_primary_site();
	deadline_ms = now + SITE_TTL - SITE_MARGIN;
	tell_witness_reachable(false);
	pass(70000);
	swap_home(HA_HOME_SUPERVISOR);
	assert_true(accepts_writes());
	pass(10000);
	assert_true(fence_ms == deadline_ms);
}

static void
dead_process_does_not_prolong_the_deadline(void **state)
{
	int64_t deadline_ms;

	(void) state;
	start_primary_site();
	tell_witness_reachable(false);
	pass(70000);
	deadline_ms = fence_ms;
	lose_process();
	assert_true(accepts_writes());
	pass(10000);
	assert_true(ha_has_lease(node) && fence_ms == deadline_ms);
}

static void
failsafe_mode_does_not_prolong_the_deadline(void **state)
{
	int64_t deadline_ms;

	(void) state;
	start_primary_site();
	deadline_ms = now + SITE_TTL - SITE_MARGIN;
	settings.failsafe_mode = true;
	tell_settings();
	is_local_dcs_down = true;
	tell_reachable(false);
	/* as if all members had agreed */
	node->failsafe.until_ms = now + 3 * SITE_TTL;
	tell_witness_reachable(false);
	pass(SITE_TTL);
	assert_true(ha_deadline_ms(node) > now && fence_ms == deadline_ms);

	/* the witness alone is enough then */
	tell_witness_reachable(true);
	pass(11000);
	assert_true(accepts_writes());
}

static void
deposed_leader_does_not_write(void **state)
{
	const HaAction *late;
	uint64_t number;

	(void) state;
	start_primary_site();
	witness.is_down = true;
	tick(10000);
	late = last_key(HA_PUT_WITNESS, "sites");
	set_key("leader", "node2");
	tell_view();
	put_lease(site_lease());
	assert_int_equal(write_witness(late), HA_OUTCOME_LOST_RACE);
	assert_true(node->site.hold.deadline_ms == 0);
	witness.is_down = false;
	number = site_lease().number;
	pass(30000);
	assert_true(site_lease().number == number);
}

static void
local_failover_reserves_its_timeline_in_the_witness(void **state)
{
	(void) state;
	site_lease_first();
	pass(20000);
	expect_rule("site-lease-first");
	assert_null(last_key(HA_CREATE_KEY, "promotions"));
	witness.is_down = false;
	pass(11000);
	assert_int_equal(site_lease().claimed_timeline, 5);
	assert_int_equal(node->view.taken[0].timeline, 5);
	assert_true(site_lease().timeline == 1 && site_lease().lsn == END_OF_WAL);
	postgres.newest_timeline = 4;
	tell_postgres();
	assert_int_equal(last(HA_PROMOTE)->timeline, 5);
	be_primary();
	postgres.timeline = postgres.newest_timeline = 5;
	tell_postgres();
	assert_true(accepts_writes());
	assert_true(site_lease().timeline == 5 && site_lease().claimed_timeline == 5);
}

static void
recovery_is_covered_up_to_primary_start_timeout(void **state)
{
	uint64_t number;

	(void) state;
	start_primary_site();
	be_stopped(HA_CONTROL_IN_PRODUCTION);
	postgres.server = HA_SERVER_STARTING;
	postgres.flush_lsn = 0;
	postgres.checkpoint_lsn = END_OF_WAL - 4096;
	set_key("members/node2", NULL);
	set_key("members/node3", NULL);
	swap_site_home(HA_HOME_SUPERVISOR);
	pass(settings.primary_start_timeout_ms - 20000);
	number = site_lease().number;
	pass(20000);
	assert_true(site_lease().number > number && site_lease().lsn == END_OF_WAL);
	number = site_lease().number;
	pass(30000);
	assert_true(site_lease().number == number);
	expect_site_rule("site-down");
}

static void
stalled_primary_without_a_candidate_lets_the_lease_expire(void **state)
{
	uint64_t number;

	(void) state;
	start_primary_site();
	set_key("members/node2", NULL);
	set_key("members/node3", NULL);
	tell_view();
	hang("the disk");
	number = site_lease().number;
	pass(SITE_TTL - 10000);
	expect_site_rule("site-stalled");
	assert_true(site_lease().number == number);

	/* the other site has stopped reporting */
	pass(11000);
	assert_true(accepts_writes());
}

static void
pause_counts_only_in_the_witness(void **state)
{
	(void) state;
	start_primary_site();
	tell_witness_reachable(false);
	settings.is_paused = true;
	tell_settings();
	pass(SITE_TTL);
	assert_false(accepts_writes());
	assert_true(ha_lease_deadline_ms(node) <= now);
	tell_witness_reachable(true);
	pass(11000);
	assert_true(site_lease().is_paused && fence_ms == HA_DEADLINE_NEVER);
	assert_false(ha_site_has_rival(node));

	tell_witness_reachable(false);
	pass(2 * SITE_TTL);
	lose_process();
	assert_true(fence_ms == HA_DEADLINE_NEVER);
}

static void
resume_limits_the_fence_first(void **state)
{
	(void) state;
	start_primary_site();
	settings.is_paused = true;
	tell_settings();
	pass(1000);
	assert_true(fence_ms == HA_DEADLINE_NEVER);
	settings.is_paused = false;
	tell_settings();
	assert_true(last(HA_FENCE)->deadline_ms < now + SITE_TTL && site_lease().is_paused);

	/* the write that ends the pause succeeds unseen, and the cluster is paused again */
	witness.is_down = true;
	serve();
	assert_int_equal(write_witness(last_key(HA_PUT_WITNESS, "sites")), HA_OUTCOME_DONE);
	assert_false(site_lease().is_paused);
	settings.is_paused = true;
	tell_settings();
	pass(SITE_TTL);
	assert_false(accepts_writes());
}

static void
holder_restores_an_emptied_witness(void **state)
{
	(void) state;
	start_primary_site();
	memset(witness.version, 0, sizeof(witness.version));
	south_reports(1, "north");
	assert_true(accepts_writes());
	assert_true(site_lease().term == 1 && site_lease().lsn == END_OF_WAL);

	/* without a deadline, the other site may have one */
	tell_witness_reachable(false);
	pass(SITE_TTL);
	memset(witness.version, 0, sizeof(witness.version));
	tell_witness_reachable(true);
	south_reports(1, "north");
	pass(SITE_TTL - 1000);
	assert_false(accepts_writes());
	expect_site_rule("site-lease-lost");
	pass(1000);
	assert_true(accepts_writes());
}

/* The other site may still watch the original, where the lease expires. */
static void
copied_witness_needs_the_other_site(void **state)
{
	(void) state;
	start_primary_site();
	witness.id = 1;
	tell_witness();
	pass(SITE_TTL);
	south_reports(1, "north");
	witness.id = UINT64_MAX;
	tell_witness();
	pass(3 * (int64_t) SITE_TTL);
	assert_false(accepts_writes());
	expect_site_rule("site-other-unseen");
	south_reports(1, "north");
	assert_true(accepts_writes());
	assert_true(site_lease().witness_id == UINT64_MAX && site_lease().generation == 1);
}

/* The other site may still use the previous witness, and take over there. */
static void
new_witness_needs_the_other_site_or_an_operator(void **state)
{
	(void) state;
	start_primary_site();
	memset(witness.version, 0, sizeof(witness.version));
	tell_witness();
	pass(SITE_TTL - SITE_MARGIN);
	assert_false(accepts_writes());
	pass(2 * (int64_t) SITE_TTL);
	assert_false(accepts_writes());
	expect_site_rule("site-other-unseen");
	request_site((SiteRequest){ .is_failover = true, .is_forced = true, .target = "north" });
	assert_true(accepts_writes());

	/* the other site had begun the same term, and follows only a later one */
	pass(1000);
	south_reports(2, "south");
	pass(SITE_TTL);
	assert_int_equal(site_lease().term, 2);
	request_site((SiteRequest){ .is_failover = true, .is_forced = true, .target = "north" });
	assert_true(accepts_writes() && site_lease().term == 3);
}

static void
replaced_site_does_not_trust_a_restored_witness(void **state)
{
	SiteLease old;

	(void) state;
	start_primary_site();
	old = site_lease();
	put_lease(south_lease(2));
	serve();
	put_lease(old);
	pass(2 * SITE_TTL);
	assert_false(accepts_writes());
	assert_true(settings.is_standby_cluster && site_lease().number == old.number + 1);

	/* only the report of the other site tells */
	start_primary_site();
	south_reports(2, "south");
	assert_false(accepts_writes());
}

static void
old_site_comes_back_fenced_and_follows(void **state)
{
	(void) state;
	site_fenced();
	tell_witness_reachable(true);
	put_lease(south_lease(2));
	assert_false(accepts_writes());
	assert_string_equal(node->site.mirror.host, "source");
	assert_string_equal(ha_goal_name(node), "demote");
	assert_string_equal(site_lease().site, "south");
}

static void
both_sites_start_empty(void **state)
{
	(void) state;
	site_first();
	tell_witness();
	serve();
	assert_true(site_lease().exists && site_lease().system_identifier == 0);
	assert_non_null(last_key(HA_CREATE_KEY, "initialize"));

	/* the other site wins */
	site_first();
	tell_witness();
	put_lease((SiteLease){ .term = 1, .site = "south", .ttl_ms = SITE_TTL });
	pass(2 * SITE_TTL);
	expect_rule("site-first");
	assert_string_equal(mirror_text(), "");
	settings.may_bootstrap = false;
	put_lease(south_lease(1));
	serve();
	reply_to(last_key(HA_CREATE_KEY, "initialize"), HA_OUTCOME_DONE, false, now, 0);
	assert_string_equal(expect_task(HA_TASK_BASEBACKUP)->url, "postgres://source:5432");
}

static void
emptied_site_does_not_run_initdb(void **state)
{
	SiteLease lease;

	(void) state;
	site_first();
	lease = south_lease(1);
	snprintf(lease.site, sizeof(lease.site), "north");
	put_lease(lease);
	pass(2 * SITE_TTL);
	expect_rule("site-first");
	expect_site_rule("site-empty");
}

static void
member_without_support_is_published(void **state)
{
	(void) state;
	start_primary_site();
	set_member("node3", "");
	tell_view();
	assert_true(accepts_writes());
	assert_string_equal(site_lease().unfenced, "node3");
	expect_site_rule("site-unfenced");
}

static void
unfenced_member_is_cleared_in_the_local_key_first(void **state)
{
	(void) state;
	start_primary_site();
	set_member("node3", "");
	tell_view();
	serve();
	assert_true(node->site.mirror.is_unfenced);
	forget();
	set_key("members/node3", NULL);
	is_local_dcs_down = true;
	tell_view();
	serve();
	assert_string_equal(site_lease().unfenced, "node3");
	reply_to(last_key(HA_PUT_KEY, SITE_MIRROR_KEY), HA_OUTCOME_LOST_RACE, false, now, 0);
	serve();
	assert_true(node->site.mirror.is_unfenced);
	assert_string_equal(site_lease().unfenced, "node3");
	is_local_dcs_down = false;
	pass(20000);
	assert_false(node->site.mirror.is_unfenced);
	assert_string_equal(site_lease().unfenced, "");
}

static void
at_most_eight_addresses_are_published(void **state)
{
	char name[16];

	(void) state;
	start_primary_site();
	for (int i = 4; i <= 9; i++)
	{
		snprintf(name, sizeof(name), "node%d", i);
		set_member(name, ",\"site_lease\":true");
	}
	tell_view();
	pass(11000);
	assert_int_equal(node->view.n_members, 9);
	assert_string_equal(site_lease().port, "5432,5432,5432,5432,5432,5432,5432,5432");
	assert_memory_equal(site_lease().host, "10.0.0.1,", 9);
}

static void
removing_the_section_does_not_lift_the_fence(void **state)
{
	(void) state;
	start_primary_site();
	settings.multisite.is_enabled = false;
	tell_settings();
	assert_int_equal(count(HA_RELEASE), 1);
	assert_false(accepts_writes());
	expect_site_rule("site-unconfigured");
}

static void
observe_lifts_the_fence_once_the_witness_knows(void **state)
{
	(void) state;
	start_primary_site();
	tell_witness_reachable(false);
	settings.multisite.mode = SITE_MODE_OBSERVE;
	tell_settings();
	pass(SITE_TTL);
	assert_false(accepts_writes());
	tell_witness_reachable(true);
	pass(11000);
	assert_string_equal(site_lease().unfenced, "node1");
	tell_witness_reachable(false);
	pass(2 * SITE_TTL);
	assert_true(accepts_writes());
	settings.multisite.is_enabled = false;
	tell_settings();
	pass(SITE_TTL);
	assert_true(accepts_writes());
}

static void
wrong_witness_is_refused(void **state)
{
	SiteLease lease;

	(void) state;
	start_primary_site();
	lease = south_lease(7);
	lease.system_identifier = FOREIGN_ID;
	put_lease(lease);
	pass(2 * SITE_TTL);
	expect_site_rule("site-foreign");
	assert_true(node->site.mirror.is_primary && site_lease().term == 7);

	start_primary_site();
	witness.has_leader = true;
	tell_witness();
	pass(SITE_TTL);
	expect_site_rule("witness-in-use");
	assert_false(accepts_writes());
}

static void
slot_is_kept_once_the_other_site_exists(void **state)
{
	(void) state;
	start_primary_site();
	set_witness(SITE_KEY_REPORT_2, NULL);
	tell_witness();
	settings.use_slots = true;
	tell_settings();
	pass(11000);
	assert_false(node->site.mirror.has_slot);
	south_reports(1, "north");
	serve();
	assert_true(site_lease().has_slot && node->site.mirror.has_slot);
	assert_true(ha_site_has_rival(node));
}

/* The leader of south reports one second later. */
static void
south_reports_stream(bool is_streaming, const char *state)
{
	static SiteReport report;

	pass(1000);
	report = *sites_report_of(&node->site.witness, "south");
	report.at_ms += 1000;
	report.is_streaming = is_streaming;
	report.n_members = report.n_all_members = 1;
	snprintf(report.member, sizeof(report.member), "south1");
	snprintf(report.members[0].name, sizeof(report.members[0].name), "south1");
	snprintf(report.members[0].state, sizeof(report.members[0].state), "%s", state);
	set_witness(SITE_KEY_REPORT_2, site_report_to_text(&report));
	tell_witness();
}

static void
only_a_new_report_shows_a_lost_stream(void **state)
{
	int64_t since_ms;

	(void) state;
	start_primary_site();
	south_reports_stream(false, "running");
	pass(1000);
	since_ms = now;
	assert_false(ha_site_other_lost_stream(node, since_ms));
	south_reports_stream(true, "streaming");
	assert_false(ha_site_other_lost_stream(node, since_ms));
	south_reports_stream(false, "starting");
	assert_false(ha_site_other_lost_stream(node, since_ms));
	south_reports_stream(false, "restarting");
	assert_false(ha_site_other_lost_stream(node, since_ms));
	south_reports_stream(false, "running");
	assert_true(ha_site_other_lost_stream(node, since_ms));
	south_reports_stream(false, "in archive recovery");
	assert_true(ha_site_other_lost_stream(node, since_ms));
	tell_witness_reachable(false);
	assert_false(ha_site_other_lost_stream(node, since_ms));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(existing_cluster_adds_the_section),
		TEST(fence_closes_at_the_earlier_deadline),
		TEST(deadline_counts_from_before_the_request),
		TEST(renewal_publishes_the_position),
		TEST(shorter_ttl_does_not_shorten_the_lease),
		TEST(other_process_continues_the_deadline),
		TEST(dead_process_does_not_prolong_the_deadline),
		TEST(failsafe_mode_does_not_prolong_the_deadline),
		TEST(deposed_leader_does_not_write),
		TEST(local_failover_reserves_its_timeline_in_the_witness),
		TEST(recovery_is_covered_up_to_primary_start_timeout),
		TEST(stalled_primary_without_a_candidate_lets_the_lease_expire),
		TEST(pause_counts_only_in_the_witness),
		TEST(resume_limits_the_fence_first),
		TEST(holder_restores_an_emptied_witness),
		TEST(copied_witness_needs_the_other_site),
		TEST(new_witness_needs_the_other_site_or_an_operator),
		TEST(replaced_site_does_not_trust_a_restored_witness),
		TEST(old_site_comes_back_fenced_and_follows),
		TEST(both_sites_start_empty),
		TEST(emptied_site_does_not_run_initdb),
		TEST(member_without_support_is_published),
		TEST(unfenced_member_is_cleared_in_the_local_key_first),
		TEST(at_most_eight_addresses_are_published),
		TEST(removing_the_section_does_not_lift_the_fence),
		TEST(observe_lifts_the_fence_once_the_witness_knows),
		TEST(wrong_witness_is_refused),
		TEST(slot_is_kept_once_the_other_site_exists),
		TEST(only_a_new_report_shows_a_lost_stream),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
