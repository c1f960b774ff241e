/*-------------------------------------------------------------------------
 *
 * test_site_takeover.c
 *      The change of the primary site: failover, and planned switchover.
 *-------------------------------------------------------------------------
 */
#include "site_test.h"

static void
expect_holder(const char *site, uint64_t term)
{
	serve();
	assert_string_equal(site_lease().site, site);
	assert_int_equal(site_lease().term, term);
}

static void
expect_outcome(const SiteRequest *request, SiteOutcome outcome, const char *words)
{
	char why[CLUSTER_REASON_MAX];

	serve();
	assert_int_equal(site_request_outcome(request, sites(), why), outcome);
	if (strstr(why, words) == NULL)
		fail_msg("the reason is \"%s\"", why);
}

static void
expect_refusal(SiteRequest request, const char *words)
{
	char why[CLUSTER_REASON_MAX];

	assert_false(site_request_make(&request, sites(), why));
	if (strstr(why, words) == NULL)
		fail_msg("the reason is \"%s\"", why);
}

/* The other site writes this lease, and is lost. */
static void
expect_no_takeover(SiteLease lease, const char *rule)
{
	put_lease(lease);
	pass(2 * SITE_TTL);
	expect_holder("south", 1);
	expect_site_rule(rule);
}

static void
takes_over_after_the_ttl(void **state)
{
	SiteLease lease;

	(void) state;
	start_standby_site();
	lease = south_lease(1);
	lease.lsn += SITE_MAX_LAG;
	put_lease(lease);
	pass(SITE_TTL - 1);
	expect_holder("south", 1);
	assert_false(accepts_writes());
	pass(1);
	expect_holder("north", 2);
	assert_true(site_lease().changes[0].behind == SITE_MAX_LAG && !site_lease().is_promoted);
	assert_int_equal(last(HA_PROMOTE)->timeline, 2);
	assert_int_equal(site_lease().claimed_timeline, 2);
	assert_int_equal(count(HA_YIELD), 0); /* the lost site is not asked for its last WAL */
	be_primary();
	postgres.timeline = 2;
	tell_postgres();
	assert_true(accepts_writes());
	assert_true(site_lease().is_promoted && site_lease().timeline == 2);
}

/* The other site has published more than the lag limit, and is lost. */
static void
lose_site_with_archive(void)
{
	SiteLease lease;

	start_standby_site();
	postgres.archive_replay = HA_ARCHIVE_UNREAD;
	tell_postgres();
	lease = south_lease(1);
	lease.lsn += 2 * SITE_MAX_LAG;
	put_lease(lease);
	pass(SITE_TTL / 2);
	assert_false(ha_reads_archive(node));
	pass(SITE_TTL / 2 - 2000);
	assert_true(ha_reads_archive(node));
}

static void
replay_more(Lsn bytes)
{
	postgres.replayed_lsn += bytes;
	tell_postgres();
}

static void
replays_the_archive_first(void **state)
{
	(void) state;
	lose_site_with_archive();
	for (int i = 0; i < 10; i++)
	{
		replay_more(SITE_MAX_LAG);
		pass(5000);
		expect_holder("south", 1);
	}
	expect_site_rule("site-lease-late");
	postgres.archive_replay = HA_ARCHIVE_REPLAYED;
	tell_postgres();
	expect_holder("north", 2);
	pass(1000);
	assert_false(ha_reads_archive(node));
}

static void
lag_is_judged_after_the_archive(void **state)
{
	(void) state;
	lose_site_with_archive();
	postgres.archive_replay = HA_ARCHIVE_REPLAYED;
	replay_more(SITE_MAX_LAG - 1);
	pass(SITE_TTL);
	expect_holder("south", 1);
	expect_site_rule("site-lagging");
}

static void
lost_repository_adds_no_delay(void **state)
{
	(void) state;
	start_standby_site();
	postgres.archive_replay = HA_ARCHIVE_UNREAD;
	tell_postgres();
	put_lease(south_lease(1));
	pass(SITE_TTL);
	expect_holder("north", 2);
}

static void
lost_source_is_not_compared_with(void **state)
{
	(void) state;
	start_standby_site();
	put_lease(site_lease());
	pass(20000);
	postgres.is_streaming = false;
	tell_postgres();
	pass(SITE_TTL - 20000);
	expect_holder("north", 2);
	assert_string_equal(ha_goal_name(node), "");
	assert_int_equal(last(HA_PROMOTE)->timeline, 2);
}

static void
renewed_lease_is_left_alone(void **state)
{
	(void) state;
	start_standby_site();
	for (int i = 0; i < 4; i++)
	{
		pass(SITE_TTL - 2000);
		put_lease(site_lease());
	}
	expect_holder("south", 1);

	/* a renewal that this member has not seen yet */
	pass(SITE_TTL - 1000);
	witness.version[SITE_KEY_LEASE] = ++witness.revision;
	pass(1000);
	expect_holder("south", 1);
}

static void
expiry_survives_a_change_of_process(void **state)
{
	(void) state;
	start_standby_site();
	put_lease(site_lease());
	pass(SITE_TTL - 1000);
	swap_site_home(HA_HOME_SUPERVISOR);
	expect_holder("south", 1);
	pass(1000);
	expect_holder("north", 2);
}

static void
outage_of_the_witness_causes_no_failover(void **state)
{
	(void) state;
	start_standby_site();
	tell_witness_reachable(false);
	pass(2 * SITE_TTL);
	tell_witness_reachable(true);
	pass(SITE_TTL - 1000);
	expect_holder("south", 1);
}

static void
lagging_site_waits_and_explains(void **state)
{
	HaExplanation rows[32];
	SiteRequest request;
	SiteLease lease;
	int n_rows;

	(void) state;
	start_standby_site();
	lease = south_lease(1);
	lease.lsn += SITE_MAX_LAG + 1;
	put_lease(lease);
	n_rows = ha_explain(node, now, rows, 32);
	assert_null(strstr(rows[n_rows - 1].reason, "--accept-data-loss"));
	expect_no_takeover(site_lease(), "site-lagging");
	n_rows = ha_explain(node, now, rows, 32);
	assert_string_equal(rows[n_rows - 1].member, "site north");
	assert_non_null(strstr(rows[n_rows - 1].reason, "1001 bytes behind"));
	assert_non_null(strstr(rows[n_rows - 1].reason, "--accept-data-loss"));
	assert_false(rows[n_rows - 1].is_eligible);

	expect_refusal((SiteRequest){ .is_failover = true }, "1001 bytes behind");
	request = request_site((SiteRequest){ .is_failover = true, .accepts_loss = true });
	expect_holder("north", 2);
	expect_outcome(&request, SITE_REQUEST_PENDING, "promotion");
}

static void
unknown_loss_prevents_a_takeover(void **state)
{
	SiteLease lease;

	(void) state;
	start_standby_site();
	lease = south_lease(1);
	lease.timeline = lease.claimed_timeline = 2;
	expect_no_takeover(lease, "site-other-timeline");
	lease = south_lease(1);
	lease.is_lsn_stale = true;
	expect_no_takeover(lease, "site-position-unknown");
}

static void
restored_or_emptied_witness_prevents_a_takeover(void **state)
{
	SiteLease old;

	(void) state;
	start_standby_site();
	old = site_lease();
	put_lease(south_lease(1));
	expect_no_takeover(old, "site-restored");
	set_witness(SITE_KEY_LEASE, NULL);
	tell_witness();
	pass(2 * SITE_TTL);
	assert_false(site_lease().exists);
	expect_site_rule("site-lease-lost");
	request_site((SiteRequest){ .is_failover = true, .is_forced = true, .target = "north" });
	expect_holder("north", 2);
}

/* A member whose file was not changed in a move becomes the leader of the standby site. */
static void
lease_in_a_former_witness_is_not_taken(void **state)
{
	SiteLease lease;

	(void) state;
	start_standby_site();
	lease = south_lease(1);
	lease.generation = 1;
	put_lease(lease);
	pass(1000);
	put_lease(south_lease(1));
	pass(3 * (int64_t) SITE_TTL);
	assert_string_equal(site_lease().site, "south");
	expect_site_rule("site-lease-lost");
}

static void
restore_after_emptying_is_detected(void **state)
{
	SiteLease old;

	(void) state;
	start_standby_site();
	old = site_lease();
	put_lease(south_lease(1));
	set_witness(SITE_KEY_LEASE, NULL);
	tell_witness();
	expect_no_takeover(old, "site-restored");

	/* a lease that starts its count again is trusted from its first renewal */
	old.number = 0;
	put_lease(old);
	put_lease(site_lease());
	pass(SITE_TTL);
	expect_holder("north", 2);
}

static void
restored_lease_is_replaced_only_by_force(void **state)
{
	SiteRequest request = { .is_failover = true, .accepts_loss = true };
	SiteLease old;

	(void) state;
	start_standby_site();
	old = site_lease();
	put_lease(south_lease(1));
	put_lease(old);
	pass(2 * SITE_TTL);
	expect_refusal(request, "witness DCS was restored");

	/* the leader also ignores a request that a command has let through */
	request.term = site_lease().term;
	request.number = site_lease().number;
	request.at_ms = node->wall_ms;
	snprintf(request.id, sizeof(request.id), "early");
	snprintf(request.target, sizeof(request.target), "north");
	set_witness(SITE_KEY_REQUEST, site_request_to_text(&request));
	tell_witness();
	expect_holder("south", 1);
	request_site((SiteRequest){ .is_failover = true, .is_forced = true });
	expect_holder("north", 2);
}

/* This site takes over and is cut off.  The witness loses that, and then shows this lease. */
static void
return_to_outdated_lease(uint32_t timeline, Lsn lsn)
{
	SiteLease lease;

	start_standby_site();
	pass(SITE_TTL + 1000);
	expect_holder("north", 2);
	if (timeline == 2)
	{
		be_primary();
		postgres.timeline = postgres.newest_timeline = 2;
		tell_postgres();
	}
	tell_witness_reachable(false);
	pass(SITE_TTL);
	lease = south_lease(1);
	lease.timeline = timeline;
	lease.lsn = lsn;
	tell_witness_reachable(true);
	put_lease(lease);
	pass(2 * SITE_TTL);
}

static void
operator_chooses_between_diverged_sites(void **state)
{
	SiteRequest request = { .is_failover = true, .is_forced = true, .target = "north" };

	(void) state;
	return_to_outdated_lease(1, END_OF_WAL + SITE_MAX_LAG);
	expect_holder("north", 2);

	return_to_outdated_lease(1, END_OF_WAL + SITE_MAX_LAG + 1);
	expect_holder("south", 1);
	expect_site_rule("site-diverged");

	/* both were promoted to timeline 2, where equal positions mean nothing */
	return_to_outdated_lease(2, END_OF_WAL);
	expect_site_rule("site-diverged");

	return_to_outdated_lease(3, END_OF_WAL);
	expect_holder("south", 1);
	expect_site_rule("site-diverged");
	request_site(request);
	expect_holder("north", 3);

	/* the site that resumed can be chosen as well */
	start_primary_site();
	south_reports(2, "south");
	pass(2 * SITE_TTL);
	assert_false(accepts_writes());
	request_site(request);
	expect_holder("north", 3);
}

/* Request a forced failover to north, which renews the lease before the request is written. */
static SiteRequest
request_across_renewal(void)
{
	SiteRequest request = { .id = "late",
							.is_failover = true,
							.is_forced = true,
							.target = "north",
							.at_ms = 1700000000000 + now };
	char why[CLUSTER_REASON_MAX];

	assert_true(site_request_make(&request, sites(), why));
	pass(10000);
	assert_true(site_lease().number > request.number);
	set_witness(SITE_KEY_REQUEST, site_request_to_text(&request));
	return request;
}

static void
own_renewal_does_not_void_the_choice_of_a_site(void **state)
{
	SiteRequest request;

	(void) state;
	start_primary_site();
	south_reports(1, "south");
	request = request_across_renewal();
	expect_outcome(&request, SITE_REQUEST_PENDING, "");
	tell_witness();
	serve();
	expect_holder("north", 2);
	expect_outcome(&request, SITE_REQUEST_DONE, "");

	/* a request from before the divergence was reported is no choice */
	start_primary_site();
	request = request_across_renewal();
	south_reports(1, "south");
	pass(10000);
	expect_holder("north", 1);
	expect_outcome(&request, SITE_REQUEST_REFUSED, "already the primary site");

	/* and none is needed once the other site follows */
	request = request_across_renewal();
	south_reports(1, "north");
	pass(10000);
	expect_holder("north", 1);
	expect_outcome(&request, SITE_REQUEST_REFUSED, "already the primary site");
}

static void
observing_standby_without_a_role_is_not_promoted(void **state)
{
	SiteMirror role = { .exists = true,
						.site = "north",
						.term = 1,
						.is_primary = true,
						.primary_site = "north",
						.is_unfenced = true };
	char *text = site_mirror_to_text(&role);

	(void) state;
	create(HA_HOME_WORKER);
	configure_site();
	settings.multisite.mode = SITE_MODE_OBSERVE;
	be_standby();
	start_site_leader();
	tell_witness_reachable(false);
	expect_rule("site-lease-first");
	assert_int_equal(count(HA_PROMOTE), 0);

	/* a local failover in the primary site needs no witness */
	set_key(SITE_MIRROR_KEY, text);
	free(text);
	tell_role();
	serve();
	assert_int_equal(count(HA_PROMOTE), 1);

	/* nor does a primary that has just added the section */
	create(HA_HOME_WORKER);
	configure_site();
	settings.multisite.mode = SITE_MODE_OBSERVE;
	be_primary();
	start_site_leader();
	tell_witness_reachable(false);
	pass(2 * SITE_TTL);
	assert_true(accepts_writes());
}

static void
standby_site_that_forgets_its_role_waits(void **state)
{
	(void) state;
	start_standby_site();
	memset(witness.version, 0, sizeof(witness.version));
	tell_witness();
	set_key(SITE_MIRROR_KEY, NULL);
	settings.is_standby_cluster = false;
	tell_role();
	pass(SITE_TTL - 1000);
	assert_int_equal(witness.version[SITE_KEY_LEASE], 0);
	expect_rule("site-lease-first");
}

static void
site_that_may_write_without_the_lease_is_not_replaced(void **state)
{
	SiteLease lease;

	(void) state;
	start_standby_site();
	lease = south_lease(1);
	snprintf(lease.unfenced, sizeof(lease.unfenced), "far2");
	expect_no_takeover(lease, "site-unfenced");
	lease = south_lease(1);
	lease.is_paused = true;
	expect_no_takeover(lease, "site-paused");
	expect_refusal((SiteRequest){ .is_failover = true, .accepts_loss = true }, "is paused");
	request_site((SiteRequest){ .is_failover = true, .is_forced = true });
	expect_holder("north", 2);
}

static void
forced_failover_is_void_if_the_site_lives(void **state)
{
	SiteRequest request;

	(void) state;
	start_standby_site();
	settings.multisite.mode = SITE_MODE_MANUAL;
	tell_settings();
	request = request_site((SiteRequest){ .is_failover = true, .is_forced = true });
	expect_holder("south", 1);
	expect_no_takeover(site_lease(), "site-would-take-over");
	expect_outcome(&request, SITE_REQUEST_REFUSED, "still renews");
	request_site((SiteRequest){ .is_failover = true });
	expect_holder("north", 2);
}

static void
observe_only_reports(void **state)
{
	(void) state;
	start_standby_site();
	settings.multisite.mode = SITE_MODE_OBSERVE;
	tell_settings();
	expect_no_takeover(site_lease(), "site-would-take-over");
	expect_refusal((SiteRequest){ .is_failover = true }, "observe");
}

static void
paused_standby_site_stays_fenced(void **state)
{
	(void) state;
	start_standby_site();
	settings.is_paused = true;
	tell_settings();
	expect_no_takeover(site_lease(), "site-paused");
	be_primary();
	tell_postgres();
	assert_false(accepts_writes());
}

static void
promotion_of_the_cluster_by_hand_has_no_effect(void **state)
{
	(void) state;
	start_standby_site();
	settings.is_standby_cluster = false;
	tell_settings();
	expect_rule("site-lease-first");
	assert_false(accepts_writes());
	assert_int_equal(count(HA_PROMOTE), 0);
}

static void
existing_standby_cluster_does_not_become_primary(void **state)
{
	SiteLease lease;

	(void) state;
	create(HA_HOME_WORKER);
	configure_site();
	be_standby();
	be_standby_cluster();
	start_site_leader();
	tell_witness();
	pass(2 * SITE_TTL);
	assert_false(site_lease().exists);

	/* both sites have the same name */
	lease = south_lease(1);
	snprintf(lease.site, sizeof(lease.site), "north");
	put_lease(lease);
	pass(2 * SITE_TTL);
	expect_site_rule("site-misnamed");
	assert_true(settings.is_standby_cluster);
}

static void
member_with_the_name_of_the_other_site_is_fenced(void **state)
{
	(void) state;
	start_standby_site();
	snprintf(settings.multisite.name, sizeof(settings.multisite.name), "south");
	tell_settings();
	expect_no_takeover(site_lease(), "site-misnamed");
	assert_string_equal(site_lease().member, "far1");
}

static void
member_that_lacks_the_wal_of_the_takeover_is_not_promoted(void **state)
{
	(void) state;
	start_lacking_wal(101);
	expect_rule("site-lease-first");
	expect_site_rule("site-lacks-wal");
	assert_string_equal(site_lease().member, "far1");
	start_lacking_wal(0);
	assert_int_equal(count(HA_PROMOTE), 1);
}

static void
offer_is_taken_only_with_all_wal(void **state)
{
	SiteLease lease;

	(void) state;
	start_standby_site();
	lease = south_lease(1);
	lease.lsn++;
	snprintf(lease.offered_to, sizeof(lease.offered_to), "north");
	put_lease(lease);
	pass(1000);
	expect_holder("south", 1);
	lease = site_lease();
	snprintf(lease.unfenced, sizeof(lease.unfenced), "far2");
	put_lease(lease);
	postgres.received_lsn++;
	tell_postgres();
	expect_holder("south", 1);
	lease = site_lease();
	lease.unfenced[0] = '\0';
	put_lease(lease);
	expect_holder("north", 2);
	assert_true(site_lease().needed_lsn == lease.lsn && site_lease().offered_to[0] == '\0');
	assert_int_equal(site_lease().changes[0].kind, SITE_CHANGE_SWITCHOVER);
	assert_int_equal(count(HA_PROMOTE), 1);
}

static void
old_site_follows_after_a_switchover(void **state)
{
	SiteLease lease;

	(void) state;
	site_handover();
	lease = south_lease(2);
	lease.is_promoted = false;
	put_lease(lease);
	expect_outcome(&switchover_request, SITE_REQUEST_PENDING, "promotion");
	expect_rule("site-handover");
	put_lease(south_lease(2));
	expect_outcome(&switchover_request, SITE_REQUEST_DONE, "");
	expect_task(HA_TASK_START_STANDBY);
	assert_false(accepts_writes());
}

static void
offer_that_is_not_taken_is_withdrawn(void **state)
{
	(void) state;
	site_handover();
	pass(HA_HANDOVER_WAIT_MS);
	assert_string_equal(site_lease().offered_to, "");
	expect_outcome(&switchover_request, SITE_REQUEST_REFUSED, "shutdown checkpoint");
	expect_task(HA_TASK_START_PRIMARY);
	be_primary();
	tell_postgres();
	end_task(HA_TASK_OK, HA_DIVERGENCE_UNKNOWN, 0);
	assert_true(accepts_writes());
	expect_rule("lead");
}

static void
offer_that_cannot_be_withdrawn_keeps_the_fence_closed(void **state)
{
	(void) state;
	site_handover();
	tell_witness_reachable(false);
	pass(7000);
	expect_task(HA_TASK_START_PRIMARY);
	be_primary();
	tell_postgres();
	assert_false(accepts_writes());
}

static void
unclean_stop_is_not_offered(void **state)
{
	(void) state;
	stop_for_site_switchover();
	be_stopped(HA_CONTROL_IN_PRODUCTION);
	tell_postgres();
	end_task(HA_TASK_OK, HA_DIVERGENCE_UNKNOWN, 0);
	expect_outcome(&switchover_request, SITE_REQUEST_REFUSED, "cleanly");
	assert_string_equal(site_lease().offered_to, "");
}

static void
hopeless_switchover_stops_nothing(void **state)
{
	SiteRequest request;

	(void) state;
	start_primary_site();
	expect_refusal((SiteRequest){ .target = "north" }, "already the primary site");
	expect_refusal((SiteRequest){ .target = "west" }, "knows no site");
	request = request_site((SiteRequest){ 0 });
	expect_outcome(&request, SITE_REQUEST_PENDING, "");
	pass(2000);
	expect_outcome(&request, SITE_REQUEST_REFUSED, "does not stream");
	be_connected(SITE_LINK_NAME, SYNC_WALSENDER_ASYNC, END_OF_WAL - HA_REPLAY_BACKLOG_MAX - 1);
	tell_postgres();
	request = request_site((SiteRequest){ 0 });
	expect_outcome(&request, SITE_REQUEST_REFUSED, "has not received");
	assert_int_equal(count(HA_YIELD), 0);
	assert_true(accepts_writes());
}

static void
switchover_waits_for_the_other_site(void **state)
{
	SiteRequest request;

	(void) state;
	start_primary_site();
	request = request_site((SiteRequest){ .wait_ms = 5000 });
	pass(4000);
	expect_outcome(&request, SITE_REQUEST_PENDING, "");
	pass(1100);
	expect_outcome(&request, SITE_REQUEST_REFUSED, "does not stream");

	be_connected(SITE_LINK_NAME, SYNC_WALSENDER_ASYNC, END_OF_WAL - HA_REPLAY_BACKLOG_MAX - 1);
	tell_postgres();
	request = request_site((SiteRequest){ .wait_ms = 5000 });
	pass(4000);
	assert_string_equal(ha_goal_name(node), "");
	be_connected(SITE_LINK_NAME, SYNC_WALSENDER_ASYNC, END_OF_WAL);
	tell_postgres();
	assert_string_equal(ha_goal_name(node), "site switchover");
}

/* It can stream the new timeline, as can a backup that a replica method has restored. */
static void
site_from_before_the_target_of_a_restore_runs_but_does_not_take_over(void **state)
{
	SiteRequest request = { .exists = true,
							.id = "1",
							.is_failover = true,
							.accepts_loss = true,
							.target = "north",
							.term = 1 };

	(void) state;
	start_standby_site();
	expect_no_takeover(restored_south_lease(END_OF_WAL), "site-unfit");
	expect_rule("standby-lead");
	expect_refusal(request, "from before the last restore");
	request.number = site_lease().number;
	request.at_ms = 1700000000000 + now;
	set_witness(SITE_KEY_REQUEST, site_request_to_text(&request));
	tell_witness();
	expect_holder("south", 1);
	request_site((SiteRequest){ .is_failover = true, .is_forced = true });
	expect_holder("north", 2);
	assert_int_equal(site_lease().mark.restored_timeline, 0);
	assert_int_equal(site_lease().claimed_timeline, 3);
}

static void
paused_site_keeps_superseded_data_running(void **state)
{
	(void) state;
	start_standby_site();
	settings.is_paused = true;
	tell_settings();
	put_lease(restored_south_lease(END_OF_WAL - 1));
	assert_int_equal(count(HA_YIELD), 0);
}

/* Only the identifier that an operation has announced replaces that of the lease. */
static void
unannounced_system_is_foreign(void **state)
{
	SiteClaim claim = { .site = "north", .term = 1, .system_identifier = SYSID };
	char why[CLUSTER_REASON_MAX];
	SiteLease lease;

	(void) state;
	start_primary_site();
	lease = site_lease();
	lease.system_identifier = SYSID + 1;
	lease.timeline = 5;
	put_lease(lease);
	pass(SITE_TTL);
	expect_site_rule("site-foreign");
	assert_false(accepts_writes());
	lease = site_lease();
	assert_true(site_lease_claim(&lease, &claim, why));
	assert_true(lease.is_paused);
	put_lease(lease);
	pass(1000);
	assert_true(accepts_writes());
	lease = site_lease();
	assert_true(lease.system_identifier == SYSID && lease.mark.former_identifier == SYSID + 1);
	assert_true(lease.next_identifier == 0 && lease.timeline == 1);
	claim.term = 2;
	assert_false(site_lease_claim(&lease, &claim, why));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(takes_over_after_the_ttl),
		TEST(replays_the_archive_first),
		TEST(lag_is_judged_after_the_archive),
		TEST(lost_repository_adds_no_delay),
		TEST(lost_source_is_not_compared_with),
		TEST(renewed_lease_is_left_alone),
		TEST(expiry_survives_a_change_of_process),
		TEST(outage_of_the_witness_causes_no_failover),
		TEST(lagging_site_waits_and_explains),
		TEST(unknown_loss_prevents_a_takeover),
		TEST(restored_or_emptied_witness_prevents_a_takeover),
		TEST(lease_in_a_former_witness_is_not_taken),
		TEST(restore_after_emptying_is_detected),
		TEST(restored_lease_is_replaced_only_by_force),
		TEST(operator_chooses_between_diverged_sites),
		TEST(own_renewal_does_not_void_the_choice_of_a_site),
		TEST(observing_standby_without_a_role_is_not_promoted),
		TEST(standby_site_that_forgets_its_role_waits),
		TEST(site_that_may_write_without_the_lease_is_not_replaced),
		TEST(forced_failover_is_void_if_the_site_lives),
		TEST(observe_only_reports),
		TEST(paused_standby_site_stays_fenced),
		TEST(promotion_of_the_cluster_by_hand_has_no_effect),
		TEST(existing_standby_cluster_does_not_become_primary),
		TEST(member_with_the_name_of_the_other_site_is_fenced),
		TEST(member_that_lacks_the_wal_of_the_takeover_is_not_promoted),
		TEST(offer_is_taken_only_with_all_wal),
		TEST(old_site_follows_after_a_switchover),
		TEST(offer_that_is_not_taken_is_withdrawn),
		TEST(offer_that_cannot_be_withdrawn_keeps_the_fence_closed),
		TEST(unclean_stop_is_not_offered),
		TEST(hopeless_switchover_stops_nothing),
		TEST(switchover_waits_for_the_other_site),
		TEST(site_from_before_the_target_of_a_restore_runs_but_does_not_take_over),
		TEST(paused_site_keeps_superseded_data_running),
		TEST(unannounced_system_is_foreign),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
