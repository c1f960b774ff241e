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
	evidence.is_before_gap = true;
	evidence.stalled_ms = REJOIN_GAP_WAIT_MS - 1;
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

/* The removal has made the new copy itself, so no base backup follows. */
static void
replacement_ends_the_reinitialization(void **state)
{
	copy_beyond_the_fork_is_cloned(state);
	assert_false(expect_task(HA_TASK_REMOVE_DATA)->is_commanded);
	assert_string_equal(expect_task(HA_TASK_REMOVE_DATA)->source, "node2");
	end_task(HA_TASK_OK, 0, 0x3000060);
	assert_int_equal(node->goal, HA_GOAL_NONE);
	expect_task(HA_TASK_START_STANDBY);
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
refused_clone_waits_for_another_leader(void **state)
{
	rewind_is_not_repeated_for_ever(state);
	end_task(HA_TASK_IMPOSSIBLE, 0, 0);
	tick(HA_TASK_RETRY_MAX_MS);
	assert_int_equal(node->task, HA_TASK_NONE);
	assert_true(ha_needs_reinit(node));
	set_key("leader", "node3");
	set_member("node3", ",\"role\":\"primary\"");
	tell_all();
	assert_false(ha_needs_reinit(node));
}

/* A walreceiver that asks for removed WAL counts as streaming until it gets the error. */
static void
refusal_lasts_until_wal_arrives(void **state)
{
	(void) state;
	start_follower(HA_HOME_WORKER);
	strcpy(node->run.member, "node2");
	ha_repair_refused(node);
	postgres.is_streaming = true;
	tell_postgres();
	tell_postgres();
	assert_true(ha_needs_reinit(node));
	postgres.received_lsn = postgres.replayed_lsn += 1000;
	tell_postgres();
	assert_false(ha_needs_reinit(node));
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

typedef enum Protection
{
	BY_TAG,
	BY_DELAY,
	BY_RECORDED_DELAY,
	BY_PAUSE,
	PROTECTIONS,
} Protection;

static void
protect(Protection protection)
{
	settings.tags.norepair = protection == BY_TAG;
	settings.is_delayed = protection == BY_DELAY;
	settings.use_pg_rewind = settings.remove_data_directory_on_diverged_timelines = true;
	postgres.can_rewind = true;
	postgres.preserved = protection == BY_RECORDED_DELAY ? HA_PRESERVED_DELAYED
						 : protection == BY_PAUSE		 ? HA_PRESERVED_PAUSED
														 : HA_PRESERVED_NOT;
	tell_settings();
	tell_postgres();
}

/* A standby that is set to follow node2 does not stream, and its comparison has begun. */
static void
compare_running_standby(void)
{
	postgres.is_streaming = false;
	tell_postgres();
	for (int i = 0; i < 70 && node->task == HA_TASK_NONE; i++)
		tick(1000);
	expect_task(HA_TASK_CHECK_DIVERGENCE);
}

static void
protected_standby_keeps_running(void **state)
{
	static const HaDivergence found[] = { HA_DIVERGENCE_WAL_GONE, HA_DIVERGENCE_SAME_FORK,
										  HA_DIVERGENCE_CLONE };
	char text[CLUSTER_PROGRESS_MAX];

	(void) state;
	for (int i = 0; i < PROTECTIONS * 3; i++)
	{
		start_follower(HA_HOME_SUPERVISOR);
		protect((Protection) (i / 3));
		for (int round = 0; round < 3; round++)
		{
			compare_running_standby();
			end_task(HA_TASK_OK, found[i % 3], 0);
			assert_int_equal(node->task, HA_TASK_NONE);
			assert_true(ha_needs_reinit(node));
			assert_non_null(strstr(ha_waiting_for(node, text), "; run patroni_ctl reinit"));
		}
		give((HaCommand){ .kind = HA_COMMAND_REINITIALIZE });
		expect_task(HA_TASK_STOP);
		assert_false(ha_needs_reinit(node));
		be_stopped(HA_CONTROL_SHUTDOWNED_IN_RECOVERY);
		tell_postgres();
		end_task(HA_TASK_OK, 0, 0);
		expect_rule("remove-for-reinit");
	}
}

static void
delay_does_not_hide_the_need_for_reinit(void **state)
{
	(void) state;
	start_follower(HA_HOME_SUPERVISOR);
	strcpy(postgres.progress, "streams again after recovery_min_apply_delay");
	protect(BY_DELAY);
	compare_running_standby();
	end_task(HA_TASK_OK, HA_DIVERGENCE_SAME_FORK, 0);
	reply_to(&(HaAction){ .request_id = node->pending[FOR_MEMBER].id }, HA_OUTCOME_DONE, false, now,
			 0);
	assert_non_null(strstr(last(HA_PUT_MEMBER)->text, "diverged, but it is a delayed standby"));
}

static void
protected_standby_is_kept_while_down(void **state)
{
	(void) state;
	for (Protection protection = 0; protection < PROTECTIONS; protection++)
	{
		start_stopped_follower(HA_CONTROL_SHUTDOWNED_IN_RECOVERY);
		protect(protection);
		end_task(HA_TASK_FAILED, 0, 0);
		tick(HA_TASK_RETRY_MIN_MS);
		expect_task(HA_TASK_CHECK_DIVERGENCE);
		end_task(HA_TASK_OK, HA_DIVERGENCE_SAME_FORK, 0);
		expect_rule("repair-withheld");
		assert_true(ha_needs_reinit(node));
		protect(PROTECTIONS);
		expect_task(HA_TASK_REWIND);
	}
}

/* A delay in the configuration means nothing for a primary or for an unfinished copy. */
static void
only_the_tag_protects_what_preserves_nothing(void **state)
{
	(void) state;
	for (Protection protection = BY_TAG; protection <= BY_DELAY; protection++)
	{
		start_stopped_follower(HA_CONTROL_SHUTDOWNED);
		protect(protection);
		end_task(HA_TASK_OK, HA_DIVERGENCE_SAME_FORK, 0);
		assert_int_equal(node->task, protection == BY_TAG ? HA_TASK_NONE : HA_TASK_REWIND);

		comparison_follows_suspended_start();
		protect(protection);
		end_task(HA_TASK_OK, HA_DIVERGENCE_REWIND, 0);
		assert_int_equal(node->goal, protection == BY_TAG ? HA_GOAL_NONE : HA_GOAL_REINIT);
	}
}

static void
late_protection_ends_an_automatic_clone(void **state)
{
	(void) state;
	start_follower(HA_HOME_SUPERVISOR);
	compare_running_standby();
	end_task(HA_TASK_OK, HA_DIVERGENCE_WAL_GONE, 0);
	expect_task(HA_TASK_STOP);
	be_stopped(HA_CONTROL_SHUTDOWNED_IN_RECOVERY);
	protect(BY_PAUSE);
	end_task(HA_TASK_OK, 0, 0);
	expect_task(HA_TASK_START_STANDBY);
}

/* A standby on an older timeline is restarted now and then, which would end a pause. */
static void
paused_standby_is_not_restarted(void **state)
{
	(void) state;
	for (int is_held = 0; is_held < 2; is_held++)
	{
		start_follower(HA_HOME_SUPERVISOR);
		set_member("node2", ",\"role\":\"primary\",\"timeline\":5");
		tell_view();
		postgres.is_replay_paused = postgres.is_replay_held = is_held;
		for (int i = 0; i < 2 * HA_OFF_COURSE_REPAIRS && node->task == HA_TASK_NONE; i++)
		{
			compare_running_standby();
			end_task(HA_TASK_OK, HA_DIVERGENCE_SAME_WAL, 0);
		}
		assert_int_equal(node->task, is_held ? HA_TASK_NONE : HA_TASK_STOP);
	}
}

static void
pause_is_remembered_until_the_standby_streams(void **state)
{
	HaPostgres seen = { .is_in_recovery = true, .is_replay_held = true, .replayed_lsn = 100 };
	Lsn lsn = 0;

	(void) state;
	seen.preserved = ha_rejoin_preserved(&seen, false, &lsn);
	seen.is_replay_held = false;
	assert_int_equal(ha_rejoin_preserved(&seen, false, &lsn), HA_PRESERVED_PAUSED);
	seen.is_streaming = true;
	for (int i = 0; i < 2; i++)
		assert_int_equal(ha_rejoin_preserved(&seen, false, &lsn), HA_PRESERVED_PAUSED);
	seen.replayed_lsn++;
	assert_int_equal(ha_rejoin_preserved(&seen, false, &lsn), HA_PRESERVED_NOT);
	assert_int_equal(ha_rejoin_preserved(&seen, true, &lsn), HA_PRESERVED_DELAYED);
	seen.is_former_primary = true;
	seen.preserved = HA_PRESERVED_NOT;
	assert_int_equal(ha_rejoin_preserved(&seen, true, &lsn), HA_PRESERVED_NOT);
	seen.preserved = HA_PRESERVED_PAUSED;
	seen.is_former_primary = seen.is_streaming = seen.is_in_recovery = false;
	assert_int_equal(ha_rejoin_preserved(&seen, true, &lsn), HA_PRESERVED_NOT);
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
		TEST(replacement_ends_the_reinitialization),
		TEST(refused_clone_waits_for_another_leader),
		TEST(refusal_lasts_until_wal_arrives),
		TEST(base_backup_is_not_a_crashed_primary),
		TEST(former_primary_may_replay_the_archive),
		TEST(protected_standby_keeps_running),
		TEST(delay_does_not_hide_the_need_for_reinit),
		TEST(protected_standby_is_kept_while_down),
		TEST(only_the_tag_protects_what_preserves_nothing),
		TEST(late_protection_ends_an_automatic_clone),
		TEST(paused_standby_is_not_restarted),
		TEST(pause_is_remembered_until_the_standby_streams),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
