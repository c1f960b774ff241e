/*-------------------------------------------------------------------------
 *
 * report.c
 *      Tells what this member is and does: its role and state, the callbacks,
 *      and the decision in the log.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "ha/internal.h"

static MemberState
state_of(const HaNode *node)
{
	switch (node->task)
	{
		case HA_TASK_INITDB:
			return MEMBER_INITDB;
		case HA_TASK_BASEBACKUP:
		case HA_TASK_REMOVE_DATA:
			return MEMBER_CREATING_REPLICA;
		case HA_TASK_STOP:
			return node->goal == HA_GOAL_RESTART ? MEMBER_RESTARTING : MEMBER_STOPPING;
		case HA_TASK_START_PRIMARY:
		case HA_TASK_START_STANDBY:
			return node->goal == HA_GOAL_RESTART ? MEMBER_RESTARTING : MEMBER_STARTING;
		default:
			break;
	}
	switch (node->postgres.server)
	{
		case HA_SERVER_RUNNING:
			return MEMBER_RUNNING;
		case HA_SERVER_STARTING:
			return MEMBER_STARTING;
		case HA_SERVER_STOPPING:
			return MEMBER_STOPPING;
		default:
			break;
	}
	if (node->failure.task == HA_TASK_START_PRIMARY || node->failure.task == HA_TASK_START_STANDBY)
		return MEMBER_START_FAILED;
	if (node->postgres.data == HA_DATA_PRESENT && !node->postgres.is_standby_configured &&
		!node->postgres.has_backup_label &&
		node->postgres.control_state == HA_CONTROL_IN_PRODUCTION)
		return MEMBER_CRASHED;
	return MEMBER_STOPPED;
}

static MemberRole
role_of(const HaNode *node)
{
	if (!node->has_postgres || node->postgres.data == HA_DATA_EMPTY ||
		node->postgres.data == HA_DATA_UNKNOWN)
		return ROLE_UNINITIALIZED;
	if (ha_is_primary(node))
		return ROLE_PRIMARY;
	if (node->promotion.is_running)
		return ROLE_PROMOTED;
	if (node->goal == HA_GOAL_SWITCHOVER || node->goal == HA_GOAL_DEMOTE ||
		node->goal == HA_GOAL_SITE_SWITCHOVER)
		return ROLE_DEMOTED;
	if (node->settings.is_standby_cluster && node->lease.is_held)
		return ROLE_STANDBY_LEADER;
	if (node->postgres.server == HA_SERVER_STOPPED && node->lease.is_held &&
		!node->postgres.is_standby_configured)
		return ROLE_PRIMARY;
	return ROLE_REPLICA;
}

/* Derive the role and the state from what is known now. */
void
ha_report_state(HaNode *node)
{
	node->report.role = role_of(node);
	node->report.state = state_of(node);
}

/*
 * Scripts hold addresses for a primary.  When its server is down and stays so,
 * they hear at once that it has lost the lease, not when it can be started.  The
 * role is "demoted", as with Patroni: there is no standby yet to send clients to.
 */
static void
announce_lost_lead(HaNode *node)
{
	HaAction *action;

	if (!node->report.has_led_down)
		return;
	node->report.has_led_down = false;
	action = ha_add(node, HA_CALLBACK, "callback",
					"this member lost the leader lock while PostgreSQL is down");
	ha_name_copy(action->key, sizeof(action->key), "on_role_change");
	action->role = ROLE_DEMOTED;
	if (node->report.announced_role != ROLE_UNINITIALIZED)
		node->report.announced_role = ROLE_DEMOTED;
}

/* Is the server being started in the role that it had, other than for a restart? */
static bool
starts_again(const HaNode *node)
{
	MemberRole role = node->report.role == ROLE_STANDBY_LEADER ? ROLE_STANDBY_LEADER : ROLE_REPLICA;

	if (node->task == HA_TASK_START_PRIMARY)
		role = ROLE_PRIMARY;
	return (node->task == HA_TASK_START_PRIMARY || node->task == HA_TASK_START_STANDBY) &&
		   node->postgres.server == HA_SERVER_STOPPED && node->goal != HA_GOAL_RESTART &&
		   role == node->report.announced_role;
}

/* Patroni's callbacks: on_role_change when the role changed, and on_start after any other start. */
void
ha_announce(HaNode *node)
{
	MemberRole role = node->report.role;
	HaAction *action;

	announce_lost_lead(node);
	if (starts_again(node))
		node->report.announced_role = ROLE_UNINITIALIZED;
	if (!ha_is_running(node) ||
		(role != ROLE_PRIMARY && role != ROLE_REPLICA && role != ROLE_STANDBY_LEADER) ||
		ha_is_bootstrapping(node) || role == node->report.announced_role)
		return;
	action =
		ha_add(node, HA_CALLBACK, "callback", "the server is now a %s", member_role_name(role));
	ha_name_copy(action->key, sizeof(action->key),
				 node->report.announced_role == ROLE_UNINITIALIZED ? "on_start" : "on_role_change");
	action->role = role;
	node->report.announced_role = role;
}

/*
 * As long as a member may not lead it asks the others again and again.  Such
 * rounds are said once, until one of them ends in another way.
 */
static bool
is_same_round(HaNode *node, const HaRule *rule, HaFacts facts, const char *because)
{
	bool is_race = (facts & HA_FACT(LEASE_FREE)) != 0 && !node->settings.is_paused;
	bool is_same;

	if (is_race && rule->says == HA_SAYS_ROUND)
		return node->report.round_end[0] != '\0';
	is_same = strcmp(node->report.round_end, because) == 0;
	ha_name_copy(node->report.round_end, sizeof(node->report.round_end),
				 is_race && rule->then == HA_DO_WAIT ? because : "");
	return is_same;
}

/* The next comparison, and the pause before it, are said as seldom as what they bring. */
static bool
is_same_comparison(const HaNode *node, const HaRule *rule)
{
	if (rule->says == HA_SAYS_TASK)
		return ha_is_unclear_again(node, node->task);
	if (rule->says == HA_SAYS_FAILED_TASK)
		return ha_is_unclear_again(node, node->failure.task);
	return (rule->then == HA_DO_CHECK_DIVERGENCE || rule->then == HA_DO_CHECK_START) &&
		   node->run.n_unclear > 1;
}

/* Are these the same words, but for what was measured? */
static bool
is_same_sentence(const char *one, const char *other)
{
	size_t length = strcspn(one, ":;");

	return strcspn(other, ":;") == length && memcmp(one, other, length) == 0;
}

/* Keep the decision and log it if it is new; with "is_quiet", at the debug level only. */
void
ha_note_decision(HaNode *node, const HaRule *rule, HaFacts facts, bool is_quiet)
{
	HaDecision *decision = &node->report.decision;
	bool is_same_rule = decision->rule != NULL && strcmp(decision->rule, rule->name) == 0;
	char because[HA_REASON_MAX];
	int level;

	ha_say_decision(node, rule, because);
	if (is_same_rule && strcmp(decision->because, because) == 0)
		return;
	level = is_same_round(node, rule, facts, because) || is_same_comparison(node, rule) || is_quiet
				? 0
				: 1;
	if (!is_same_rule || !is_same_sentence(decision->because, because))
		decision->since_ms = node->now_ms;
	decision->rule = rule->name;
	memcpy(decision->because, because, sizeof(because));
	ha_log_decision(node, level, rule, because);
}

/* The decision in force. */
const HaDecision *
ha_decision(const HaNode *node)
{
	return &node->report.decision;
}

/* The role as Patroni's in-memory role. */
MemberRole
ha_role(const HaNode *node)
{
	return node->report.role;
}

/* The state as published in the member key. */
MemberState
ha_state(const HaNode *node)
{
	return node->report.state;
}
