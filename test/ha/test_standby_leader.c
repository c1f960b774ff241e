/*-------------------------------------------------------------------------
 *
 * test_standby_leader.c
 *      The table "standby leader".
 *-------------------------------------------------------------------------
 */
#include "site_test.h"

static void
source_foreign(void)
{
	standby_lead();
	set_key("initialize", "1234567890123456789");
	tell_view();
}

static void
demote_cluster(void)
{
	start_leader(HA_HOME_WORKER);
	be_standby_cluster();
	assert_true(last(HA_FENCE)->deadline_ms == 0);
	assert_int_equal(count(HA_RELEASE), 0);
}

static void
demote_cluster_paused(void)
{
	start_leader(HA_HOME_WORKER);
	pause_cluster(true);
	be_standby_cluster();
}

static void
source_hangs(void)
{
	standby_lead();
	hang("the disk");
}

static void
source_incomplete(void)
{
	standby_lead();
	strcpy(postgres.incomplete, "tablespace 16384 is empty");
	tell_postgres();
	last(HA_RELEASE);
}

static void
source_switchover(void)
{
	standby_lead();
	request_failover("{\"leader\":\"node1\"}");
	answer_from("node2", (Answer){ 0 });
	answer_from("node3", (Answer){ .priority = 2 });
	assert_int_equal(count(HA_RELEASE), 0);
	assert_string_equal(last_key(HA_PUT_KEY, "failover")->text,
						"{\"leader\":\"node1\",\"member\":\"node3\"}");
	request_failover(last_key(HA_PUT_KEY, "failover")->text);
	reply_to(last_key(HA_PUT_KEY, "failover"), HA_OUTCOME_DONE, false, now, revision);
	assert_int_equal(count(HA_RELEASE), 1);
}

static void
source_compare(void)
{
	source_start();
	be_standby();
	postgres.is_streaming = false;
	tell_postgres();
	end_task(HA_TASK_OK, HA_DIVERGENCE_UNKNOWN, 0);
}

static void
source_compare_later(void)
{
	source_compare();
	tick(1);
	assert_true(last(HA_START_TASK)->is_former_primary);
	end_task(HA_TASK_OK, HA_DIVERGENCE_UNKNOWN, 0);
	assert_int_equal(count(HA_FOLLOW), 0);
}

static void
source_resume_replay(void)
{
	standby_lead();
	postgres.is_replay_paused = true;
	tell_postgres();
	assert_int_equal(count(HA_RESUME_REPLAY), 1);
}

static const RuleCase cases[] = {
	{ "site-lost-paused", site_lost_paused },
	{ "source-foreign", source_foreign },
	{ "demote-cluster", demote_cluster },
	{ "demote-cluster-paused", demote_cluster_paused },
	{ "source-hangs", source_hangs },
	{ "source-incomplete", source_incomplete },
	{ "source-switchover", source_switchover },
	{ "source-compare", source_compare },
	{ "source-compare-later", source_compare_later },
	{ "follow-source", follow_source },
	{ "source-resume-replay", source_resume_replay },
	{ "source-repair", source_repair },
	{ "standby-lead", standby_lead },
};

static void
every_rule_decides(void **state)
{
	(void) state;
	play_rules("standby leader", cases, sizeof(cases) / sizeof(cases[0]));
}

static void
fetches_the_last_wal_before_its_promotion(void **state)
{
	(void) state;
	standby_lead();
	settings.is_standby_cluster = false;
	settings.remote = (RemoteSource){ 0 };
	tell_settings();
	swap_home(HA_HOME_SUPERVISOR);
	expect_task(HA_TASK_PREPARE);
	assert_string_equal(last(HA_START_TASK)->url, "postgres://source:5432");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(every_rule_decides),
		TEST(fetches_the_last_wal_before_its_promotion),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
