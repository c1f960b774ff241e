/*-------------------------------------------------------------------------
 *
 * shutdown.c
 *      The goals with which the supervisor exits.  No task ends them.
 *-------------------------------------------------------------------------
 */
#ifdef HA_RULES_ONLY
/* clang-format off */
#define SHUTDOWN_WHILE_STOPPING \
	{"shutdown-confirm-early", F(GOAL_SHUTDOWN) | F(STOPPING) | F(WAS_PRIMARY) | F(LEASE_MINE) | F(CLEAN) | F(CANDIDATE), F(HANDED_OVER) | F(PAUSED) | F(STANDBY_CLUSTER), HA_DO_ASK_PEERS, \
	"the shutdown checkpoint is written, and a standby must have all WAL"}, \
	{"shutdown-hand-over", F(GOAL_SHUTDOWN) | F(STOPPING) | F(WAS_PRIMARY) | F(LEASE_MINE) | F(CLEAN) | F(HANDED_OVER), F(PAUSED) | F(STANDBY_CLUSTER), HA_DO_FINISH_HANDOVER, \
	"a standby has all WAL, including the shutdown checkpoint"}
#define SHUTDOWN_WHILE_RUNNING \
	{"stop-for-shutdown", F(GOAL_SHUTDOWN) | F(RUNNING), F(PAUSED), HA_DO_STOP_FAST, \
	"the supervisor received a shutdown request"}, \
	{"leave-running", F(GOAL_SHUTDOWN) | F(RUNNING) | F(PAUSED), 0, HA_DO_EXIT_STOPPED, \
	"the supervisor received a shutdown request; PostgreSQL keeps running because the cluster is paused"}
#define SHUTDOWN_WHILE_STARTING \
	{"stop-while-starting", F(GOAL_SHUTDOWN) | F(STARTING), F(PAUSED), HA_DO_STOP_FAST, \
	"the supervisor received a shutdown request"}
#define SHUTDOWN_WHEN_STOPPED \
	{"shutdown-confirm", F(GOAL_SHUTDOWN) | F(STOPPED) | F(LEASE_MINE) | F(CLEAN) | F(CANDIDATE), F(HANDED_OVER) | F(HANDOVER_LATE) | F(STANDBY_CLUSTER), HA_DO_ASK_PEERS, \
	"PostgreSQL is shut down, and a standby must have all of its WAL"}, \
	{"shutdown-done", F(GOAL_SHUTDOWN) | F(STOPPED), 0, HA_DO_EXIT_STOPPED, \
	"PostgreSQL is stopped after a shutdown request"}
/* clang-format on */
#else

#include "ha/internal.h"

/* Exit, after releasing the leader lock if PostgreSQL was shut down cleanly. */
void
ha_exit_stopped(HaNode *node, const HaRule *rule)
{
	bool is_stopped = node->postgres.server == HA_SERVER_STOPPED;
	bool is_late = node->now_ms >= node->goal_since_ms + node->settings.retry_timeout_ms +
									   HA_HANDOVER_WAIT_MS + HA_COMMAND_TIMEOUT_MS;

	if (node->lease.is_giving_away && !node->dcs.is_silent && !is_late)
		return; /* until the store has answered */
	if (node->lease.is_held && is_stopped && !node->dcs.is_silent && !is_late &&
		(node->postgres.control_state == HA_CONTROL_SHUTDOWNED ||
		 node->settings.is_standby_cluster))
	{
		ha_release(node, node->postgres.checkpoint_lsn, rule->name,
				   "PostgreSQL was shut down cleanly");
		return;
	}
	if (!ha_is_pending(node, FOR_RELEASE))
		ha_add(node, HA_EXIT, rule->name, "%s", rule->because)->exit_code = 0;
}

const HaGoalKind ha_shutdown_goal = {
	.name = "shutdown",
	.action = "shutting down",
	.fact = HA_FACT(GOAL_SHUTDOWN),
};
const HaGoalKind ha_refuse_goal = {
	.name = "refuse",
	.action = "exiting",
	.fact = HA_FACT(GOAL_REFUSE),
};
#endif
