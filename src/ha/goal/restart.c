/*-------------------------------------------------------------------------
 *
 * restart.c
 *      The goal of stopping and starting PostgreSQL, keeping its role and lease.
 *-------------------------------------------------------------------------
 */
#ifdef HA_RULES_ONLY
/* clang-format off */
#define RESTART_WHILE_RUNNING \
	{"stop-for-restart", F(GOAL_RESTART) | F(RUNNING), 0, HA_DO_STOP_FAST, \
	"a restart was requested"}
#define RESTART_WHEN_STOPPED \
	{"restart-find-end", F(GOAL_RESTART) | F(STOPPED) | F(MAYBE_RESTORED), F(CLEAN) | F(WAL_END_KNOWN), HA_DO_FIND_WAL_END, \
	"a restart was requested, and the data directory may lack WAL that this member wrote"}, \
	{"restart-restored", F(GOAL_RESTART) | F(STOPPED) | F(RESTORED), 0, HA_DO_START_STANDBY, \
	"a restart was requested, but the data directory is older than what this member wrote, and may have been restored"}, \
	{"restart-leader", F(GOAL_RESTART) | F(STOPPED) | F(LEASE_MINE) | F(WAS_PRIMARY), F(START_FAILED), HA_DO_START_PRIMARY, \
	"a restart was requested, and this member keeps the leader lock"}, \
	{"restart-outdated", F(GOAL_RESTART) | F(STOPPED) | F(PAUSED) | F(WAS_PRIMARY) | F(TIMELINE_OLD), 0, HA_DO_START_STANDBY, \
	"a restart was requested, but another member was promoted after this one"}, \
	{"restart-paused-primary", F(GOAL_RESTART) | F(STOPPED) | F(PAUSED) | F(WAS_PRIMARY), 0, HA_DO_START_PRIMARY, \
	"a restart was requested"}, \
	{"restart-standby", F(GOAL_RESTART) | F(STOPPED), F(WAS_PRIMARY) | F(START_FAILED), HA_DO_START_STANDBY, \
	"a restart was requested"}
/* clang-format on */
#else

#include <stdio.h>

#include "ha/internal.h"

/* A failed start ends the restart too; the rules for a stopped server apply then. */
static void
task_ended(HaNode *node, HaTask task, HaTaskOutcome outcome)
{
	char result[HA_REASON_MAX];

	if ((task != HA_TASK_START_PRIMARY && task != HA_TASK_START_STANDBY) ||
		outcome == HA_TASK_CANCELLED)
		return;
	ha_clear_goal(node);
	snprintf(result, sizeof(result), "PostgreSQL does not start: %.200s", node->run.error);
	if (outcome == HA_TASK_OK)
		ha_finish_member_request(node, true, "restarted");
	else if (node->request.is_running)
		ha_finish_member_request(node, false, result);
}

const HaGoalKind ha_restart_goal = {
	.name = "restart",
	.action = "restarting PostgreSQL",
	.fact = HA_FACT(GOAL_RESTART),
	.task_ended = task_ended,
};
#endif
