/*-------------------------------------------------------------------------
 *
 * demote.c
 *      The goal of stopping a primary that may not be one any longer, or a
 *      standby whose data is superseded (site_replaced.c).
 *-------------------------------------------------------------------------
 */
#ifdef HA_RULES_ONLY
/* clang-format off */
#define DEMOTE_WHILE_RUNNING \
	{"stop-for-demotion", F(GOAL_DEMOTE) | F(RUNNING) | F(LEASE_OTHER), 0, HA_DO_STOP_IMMEDIATE, \
	"another member is the leader"}, \
	{"stop-hanging", F(GOAL_DEMOTE) | F(RUNNING) | F(HANGS), 0, HA_DO_STOP_IMMEDIATE, \
	"this server is stalled and is being demoted", HA_SAYS_HANG}, \
	{"stop-for-source", F(GOAL_DEMOTE) | F(RUNNING) | F(STANDBY_CLUSTER), 0, HA_DO_STOP_FAST, \
	"the cluster is now a standby cluster"}, \
	{"stop-fenced", F(GOAL_DEMOTE) | F(RUNNING), 0, HA_DO_STOP_FAST, \
	"the leader lease has expired, so this member restarts as a standby"}
/* clang-format on */
#else

#include "ha/internal.h"

static bool
is_reached(const HaNode *node)
{
	return node->postgres.server == HA_SERVER_STOPPED ||
		   (ha_is_running(node) && node->postgres.is_in_recovery && !node->promotion.is_running &&
			!node->site.is_superseded);
}

/* The other process may have known a newer configuration, which makes this a standby cluster. */
static void
look(HaNode *node)
{
	if (!ha_is_primary(node) || ha_mode_is_inherited(node) || ha_site_role_is_inherited(node) ||
		ha_lease_is_over(node) || node->dcs.is_silent || node->settings.is_standby_cluster)
		return;
	ha_log(
		node, 1, "demotion-off",
		"canceling the demotion: the DCS confirmed the leader lock before PostgreSQL was stopped");
	ha_clear_goal(node);
}

static void
task_ended(HaNode *node, HaTask task, HaTaskOutcome outcome)
{
	if (outcome == HA_TASK_OK && (task == HA_TASK_STOP || task == HA_TASK_START_STANDBY))
		ha_clear_goal(node);
}

const HaGoalKind ha_demote_goal = {
	.name = "demote",
	.action = "demoting",
	.fact = HA_FACT(GOAL_DEMOTE),
	.is_reached = is_reached,
	.look = look,
	.task_ended = task_ended,
};
#endif
