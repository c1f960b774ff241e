/*-------------------------------------------------------------------------
 *
 * upgrade_agent.c
 *      Executes the phases of a major upgrade on one member.
 *
 * The steps are in upgrade_steps.c, and ctl/phases.h describes the protocol.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <string.h>
#include <sys/stat.h>

#include "cluster/operations.h"
#include "cluster/records/operation.h"
#include "cluster/text.h"
#include "postgres/postgres_files.h"

/* Does this key of the object have the member's name? */
bool
upgrade_is_named(const Upgrade *up, const json_t *object, const char *key)
{
	return strcmp(text_of(object, key), up->agent->settings.name) == 0;
}

/* See phase_loop_is_overdue(). */
bool
upgrade_is_overdue(const Upgrade *up)
{
	return phase_loop_is_overdue(&up->loop);
}

/* See phase_loop_update(). */
bool
upgrade_update(Upgrade *up, json_t *patch)
{
	return phase_loop_update(&up->loop, patch);
}

/* See phase_loop_tick(). */
bool
upgrade_tick(Upgrade *up)
{
	return up->follower.context != NULL ? up->follower.tick(up->follower.context)
										: phase_loop_tick(&up->loop);
}

/* See phase_loop_remark(). */
bool
upgrade_remark(Upgrade *up, const char *list, const char *text)
{
	return up->follower.context != NULL ? up->follower.remark(up->follower.context, list, text)
										: phase_loop_remark(&up->loop, list, text);
}

static bool
has_action(const PhaseRecord *record, const char *action)
{
	return operation_action_is(record->json, action);
}

static bool
is_trial(const PhaseRecord *record, const Phase *phase)
{
	return has_action(record, "check") && strcmp(phase->name, "check") == 0;
}

static void
conclude(const PhaseRecord *record, const Phase *last, PhaseEnd *end)
{
	const char *problem = phase_first_problem(record);
	const char *success = operation_success(record->json);
	bool is_undone = strcmp(last->name, "undo-resume") == 0;
	const char *outcome = is_undone ? "the version is unchanged" : success;

	if (has_action(record, "finish"))
		outcome = "the upgrade is not finished";
	end->state = problem != NULL ? "failed" : "done";
	if (is_undone && record->is_canceled)
	{
		end->state = "canceled";
		snprintf(end->message, sizeof(end->message), OPERATION_CANCELED_TEXT);
	}
	else if (problem != NULL)
		snprintf(end->message, sizeof(end->message), "%s; %s", outcome, problem);
	else if (has_action(record, "check"))
		snprintf(end->message, sizeof(end->message), "%s; writes will stop for about %d s", success,
				 (int) operation_estimate_s(record->json));
	else
		snprintf(end->message, sizeof(end->message), "%s", success);
}

const PhaseTable upgrade_table = {
	.operation = "upgrade",
	.phases = upgrade_phases,
	.undo = "undo",
	.leader_key = "leader",
	.is_trial = is_trial,
	.conclude = conclude,
};

static bool
begin_round(void *context, bool is_new)
{
	Upgrade *up = context;

	up->record = up->loop.record.json;
	/* from "citus-block" to "stop", the clients stay as they are */
	if (up->loop.phase == NULL || up->loop.phase->kind != PHASE_REVERSIBLE)
		upgrade_citus_unblock(up);
	if (is_new && up->n_blockers == 0)
		up->has_paused_clients = false;
	json_array_clear(up->texts);
	return up->loop.phase == NULL ||
		   !(upgrade_follow_leader(up) || upgrade_citus_follow_estimate(up));
}

static StepResult
catch_up(void *context)
{
	Upgrade *up = context;

	return agent_is_held(up->agent) ? upgrade_catch_up(up) : STEP_DONE;
}

/* patroni_ctl upgrade-agent; returns the exit code. */
int
command_upgrade_agent(Ctl *ctl)
{
	Agent agent = { 0 };
	Error error = { 0 };
	Upgrade up = { .agent = &agent, .error = &error, .texts = json_array() };
	bool ok = agent_open(&agent, ctl) && (upgrade_load_plan(&up) || ctl_report(&error));
	int code;

	umask(data_directory_file_mode(agent.settings.data_dir) & S_IRGRP ? 027 : 077);
	up.loop = (PhaseLoop){
		.table = &upgrade_table,
		.agent = &agent,
		.error = &error,
		.context = &up,
		.begin_round = begin_round,
		.catch_up = catch_up,
	};
	code = ok ? phase_loop_run(&up.loop) : CTL_EXIT_ERROR;
	upgrade_citus_unblock(&up);
	PQfinish(up.conn);
	json_decref(up.plan);
	json_decref(up.texts);
	agent_close(&agent);
	return code;
}
