/*-------------------------------------------------------------------------
 *
 * test_rejoin.c
 *      Tests src/ha/rejoin.c and src/ha/goal/repair.c: how a member that makes no
 *      progress is compared with the leader, and what follows from that.
 *
 *-------------------------------------------------------------------------
 */
#include "situations.h"

/* What the DCS suggests changes nothing once the WAL itself has been compared. */
static void
evidence_overrules_inference(void **state)
{
	static const struct
	{
		HaDivergence found;
		RejoinAction plain;
		RejoinAction doubted;
		RejoinAction dcs_behind;
	} cases[] = {
		{ HA_DIVERGENCE_SAME_WAL, REJOIN_FOLLOW, REJOIN_FOLLOW, REJOIN_FOLLOW },
		{ HA_DIVERGENCE_SAME_FORK, REJOIN_REWIND, REJOIN_REWIND, REJOIN_REWIND },
		{ HA_DIVERGENCE_CLONE, REJOIN_CLONE, REJOIN_CLONE, REJOIN_CLONE },
		{ HA_DIVERGENCE_NONE, REJOIN_FOLLOW, REJOIN_CLONE, REJOIN_UNKNOWN },
		{ HA_DIVERGENCE_REWIND, REJOIN_REWIND, REJOIN_CLONE, REJOIN_UNKNOWN },
		{ HA_DIVERGENCE_UNKNOWN, REJOIN_UNKNOWN, REJOIN_UNKNOWN, REJOIN_UNKNOWN },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		RejoinEvidence evidence = { .found = cases[i].found };
		RejoinVerdict verdict;

		assert_int_equal(ha_rejoin_judge(&evidence).action, cases[i].plain);
		evidence.is_id_doubtful = true;
		verdict = ha_rejoin_judge(&evidence);
		assert_int_equal(verdict.action, cases[i].doubted);
		/* such a clone needs the permission of the configuration */
		assert_true(verdict.action != REJOIN_CLONE || verdict.has_own_wal);
		evidence.is_dcs_behind = true;
		assert_int_equal(ha_rejoin_judge(&evidence).action, cases[i].dcs_behind);
	}
}

static void
missing_wal_is_cloned_as_a_last_resort(void **state)
{
	RejoinEvidence evidence = { .found = HA_DIVERGENCE_WAL_GONE };

	(void) state;
	assert_int_equal(ha_rejoin_judge(&evidence).action, REJOIN_FOLLOW);
	evidence.follows_upstream = true;
	assert_int_equal(ha_rejoin_judge(&evidence).action, REJOIN_CLONE);
	assert_false(ha_rejoin_judge(&evidence).has_own_wal);
	evidence.has_archive = true;
	evidence.stalled_ms = REJOIN_ARCHIVE_WAIT_MS - 1;
	assert_int_equal(ha_rejoin_judge(&evidence).action, REJOIN_UNKNOWN);
	evidence.stalled_ms++;
	assert_int_equal(ha_rejoin_judge(&evidence).action, REJOIN_CLONE);
	evidence.is_standby_leader = true;
	assert_int_equal(ha_rejoin_judge(&evidence).action, REJOIN_UNKNOWN);
}

/* Failed starts alone never cost a data directory that has been consistent. */
static void
only_an_unfinished_copy_is_cloned_for_failed_starts(void **state)
{
	RejoinEvidence evidence = { .found = HA_DIVERGENCE_NONE, .n_failed_starts = 1000 };

	(void) state;
	assert_int_equal(ha_rejoin_judge(&evidence).action, REJOIN_FOLLOW);
	evidence.is_unfinished_copy = true;
	assert_int_equal(ha_rejoin_judge(&evidence).action, REJOIN_CLONE);
	evidence.n_failed_starts = REJOIN_FAILED_STARTS - 1;
	assert_int_equal(ha_rejoin_judge(&evidence).action, REJOIN_FOLLOW);
}

static void
comparison_follows_suspended_start(void)
{
	check_start();
	end_task(HA_TASK_CANCELLED, 0, 0);
	assert_int_equal(expect_task(HA_TASK_CHECK_DIVERGENCE)->lsn, END_OF_WAL);
}

static void
slow_start_is_left_alone(void **state)
{
	(void) state;
	start_recovering_standby();
	for (int i = 0; i < 20; i++)
	{
		postgres.replayed_lsn += 8;
		tell_postgres();
		tick(5000);
		expect_rule("starting");
	}
	assert_int_equal(count(HA_CANCEL_TASK), 0);
}

static void
start_goes_on_after_a_comparison(void **state)
{
	static const HaDivergence found[] = { HA_DIVERGENCE_UNKNOWN, HA_DIVERGENCE_NONE };
	char text[CLUSTER_PROGRESS_MAX];

	(void) state;
	for (size_t i = 0; i < sizeof(found) / sizeof(found[0]); i++)
	{
		comparison_follows_suspended_start();
		end_task(HA_TASK_OK, found[i], 0);
		expect_task(HA_TASK_START_STANDBY);
		assert_int_equal(node->goal, HA_GOAL_NONE);
		assert_string_equal(ha_waiting_for(node, text),
							"recovery has not advanced beyond 0/5000000");
	}
}

/* It streams, so it is not busy with its own WAL. */
static void
stalled_start_is_restarted_once(void **state)
{
	(void) state;
	comparison_follows_suspended_start();
	for (int i = 0; i < 2; i++)
	{
		postgres.is_streaming = true;
		tell_postgres();
		end_task(HA_TASK_OK, HA_DIVERGENCE_UNKNOWN, 0);
		if (i == 1)
			break;
		expect_task(HA_TASK_STOP);
		be_stopped(HA_CONTROL_SHUTDOWNED_IN_RECOVERY);
		tell_postgres();
		end_task(HA_TASK_OK, 0, 0);
		assert_true(expect_task(HA_TASK_START_STANDBY)->holds_archive);
		be_standby();
		postgres.server = HA_SERVER_STARTING;
		tell_postgres();
		tick(10000);
		end_task(HA_TASK_CANCELLED, 0, 0);
		expect_task(HA_TASK_CHECK_DIVERGENCE);
	}
	expect_task(HA_TASK_START_STANDBY);
}

static void
copy_beyond_the_fork_is_cloned(void **state)
{
	(void) state;
	comparison_follows_suspended_start();
	end_task(HA_TASK_OK, HA_DIVERGENCE_REWIND, 0);
	expect_rule("stop-starting-for-reinit");
	be_stopped(HA_CONTROL_IN_ARCHIVE_RECOVERY);
	tell_postgres();
	end_task(HA_TASK_OK, 0, 0);
	expect_task(HA_TASK_REMOVE_DATA);
}

static void
exit_during_comparison_is_a_failed_start(void **state)
{
	(void) state;
	comparison_follows_suspended_start();
	be_stopped(HA_CONTROL_IN_ARCHIVE_RECOVERY);
	tell_postgres();
	end_task(HA_TASK_OK, HA_DIVERGENCE_NONE, 0);
	assert_int_equal(ha_state(node), MEMBER_START_FAILED);
}

static void
stream_that_keeps_breaking_is_compared(void **state)
{
	(void) state;
	start_follower(HA_HOME_WORKER);
	postgres.received_lsn += 1000;
	for (int i = 0; i < 15 && node->goal == HA_GOAL_NONE; i++)
	{
		postgres.is_streaming = i % 2 == 0;
		tell_postgres();
		tick(1000);
	}
	assert_int_equal(node->goal, HA_GOAL_REPAIR);
}

static void
rewind_is_not_repeated_for_ever(void **state)
{
	(void) state;
	start_stopped_follower(HA_CONTROL_SHUTDOWNED);
	settings.use_pg_rewind = settings.remove_data_directory_on_rewind_failure = true;
	postgres.can_rewind = true;
	tell_settings();
	tell_postgres();
	for (int i = 0; i < REJOIN_REWINDS; i++)
	{
		end_task(HA_TASK_OK, HA_DIVERGENCE_SAME_FORK, 0);
		expect_task(HA_TASK_REWIND);
		end_task(HA_TASK_OK, 0, 0);
		expect_task(HA_TASK_START_STANDBY);
		end_task(HA_TASK_FAILED, 0, 0);
		tick(HA_TASK_RETRY_MIN_MS);
		expect_task(HA_TASK_CHECK_DIVERGENCE);
	}
	end_task(HA_TASK_OK, HA_DIVERGENCE_SAME_FORK, 0);
	expect_task(HA_TASK_REMOVE_DATA);
}

static void
base_backup_is_not_a_crashed_primary(void **state)
{
	(void) state;
	create(HA_HOME_SUPERVISOR);
	be_stopped(HA_CONTROL_IN_PRODUCTION);
	postgres.has_backup_label = postgres.is_unfinished_copy = true;
	set_key("leader", "node2");
	set_member("node2", ",\"role\":\"primary\"");
	tell_all();
	assert_string_equal(expect_task(HA_TASK_START_STANDBY)->member, "node2");
}

/* A later timeline in a former primary is its own only if it has no archive. */
static void
former_primary_may_replay_the_archive(void **state)
{
	(void) state;
	for (int has_archive = 0; has_archive < 2; has_archive++)
	{
		create(HA_HOME_SUPERVISOR);
		be_standby();
		postgres.timeline = postgres.newest_timeline = 2;
		postgres.is_former_primary = true;
		postgres.former_timeline = 1;
		postgres.has_restore_command = has_archive;
		set_key("leader", NULL);
		set_key("history", "[[1,1000,\"\"]]");
		set_key("promotions", "{\"2\":{\"name\":\"node3\",\"from\":1,\"lsn\":1000}}");
		tell_all();
		expect_rule(has_archive ? "ask" : "outdated");
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(evidence_overrules_inference),
		TEST(missing_wal_is_cloned_as_a_last_resort),
		TEST(only_an_unfinished_copy_is_cloned_for_failed_starts),
		TEST(slow_start_is_left_alone),
		TEST(start_goes_on_after_a_comparison),
		TEST(stalled_start_is_restarted_once),
		TEST(copy_beyond_the_fork_is_cloned),
		TEST(exit_during_comparison_is_a_failed_start),
		TEST(stream_that_keeps_breaking_is_compared),
		TEST(rewind_is_not_repeated_for_ever),
		TEST(base_backup_is_not_a_crashed_primary),
		TEST(former_primary_may_replay_the_archive),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
