/*-------------------------------------------------------------------------
 *
 * upgrade_agent.c
 *      Executes the phases of a major upgrade on one member.
 *
 * A member runs its step of the current phase (upgrade_steps.c), and then writes the name of the
 * phase under "reports" in the record.  When all have reported, any of them begins the next phase.
 * Each also counts up its entry under "alive", so that a long step can be told from a dead host.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "cluster/fields.h"
#include "cluster/text.h"
#include "command/rolling.h"
#include "postgres/postgres_files.h"

#define ROUND_MS	   20
#define IDLE_MS		   500
#define FAST_ROUNDS_MS 10000 /* at the beginning of a phase */
#define BEAT_MS		   3000
#define REMARKS_MAX	   100 /* in one list of the record */

static bool
has_same(const json_t *a, const json_t *b, const char *key)
{
	return strcmp(text_of(a, key), text_of(b, key)) == 0;
}

/* Does this key of the object have the member's name? */
bool
upgrade_is_named(const Upgrade *up, const json_t *object, const char *key)
{
	return strcmp(text_of(object, key), up->agent.settings.name) == 0;
}

/* Has the phase lasted for longer than --timeout? */
bool
upgrade_is_overdue(const Upgrade *up)
{
	return clock_now_ms() - up->phase_ms > number_of(up->record, "step_timeout_ms");
}

static bool
is_same_phase(const Upgrade *up)
{
	return has_same(up->record, up->agent.record, "id") &&
		   has_same(up->record, up->agent.record, "phase");
}

static bool
is_canceled(const Upgrade *up)
{
	return up->is_cancelable && json_is_true(json_object_get(up->agent.record, "cancel"));
}

/* The phase of a running upgrade in which this member takes part; otherwise NULL. */
static const UpgradePhase *
find_phase(const Upgrade *up, const char *name)
{
	if (!rolling_is_running(up->record) ||
		strcmp(text_of(up->record, "operation"), "upgrade") != 0 ||
		json_object_get(json_object_get(up->record, "reports"), up->agent.settings.name) == NULL)
		return NULL;
	for (const UpgradePhase *phase = upgrade_phases; phase->name != NULL; phase++)
		if (strcmp(phase->name, name) == 0)
			return phase;
	return NULL;
}

static const UpgradePhase *
current_phase(const Upgrade *up)
{
	return find_phase(up, text_of(up->record, "phase"));
}

/* As agent_update(), provided that the record is still in the phase of the current step. */
bool
upgrade_update(Upgrade *up, json_t *patch)
{
	if (current_phase(up) != NULL && is_same_phase(up))
		return agent_update(&up->agent, patch) ||
			   error_set(&up->error, "could not update the record in the DCS");
	json_decref(patch);
	return error_set(&up->error, "the phase has ended");
}

/* Call this often during a long step.  False: the step is no longer wanted. */
bool
upgrade_tick(Upgrade *up)
{
	static int64_t next_ms;
	const char *name = up->agent.settings.name;

	if (clock_now_ms() >= next_ms)
	{
		agent_wait(&up->agent, 0);
		next_ms = clock_now_ms() + ROUND_MS;
	}
	if (clock_now_ms() >= up->beat_ms + BEAT_MS && current_phase(up) != NULL &&
		has_same(up->record, up->agent.record, "id"))
	{
		json_int_t count = number_of(json_object_get(up->agent.record, "alive"), name) + 1;

		/* without the DCS, the silence of the others means nothing */
		if (!agent_update(&up->agent, json_pack("{s:{s:I}}", "alive", name, count)))
			json_object_clear(up->heard);
		up->beat_ms = clock_now_ms();
	}
	return !up->is_cancelable || (is_same_phase(up) && !is_canceled(up)) ||
		   error_set(&up->error, "the phase has ended");
}

/* Log a text, and add it to the list "problems" or "notes" of the record. */
bool
upgrade_remark(Upgrade *up, const char *list, const char *text)
{
	const json_t *present = json_object_get(up->agent.record, list);
	json_t *line = cluster_json_text(upgrade_text(up, "%s: %s", up->agent.settings.name, text));
	const char *key = json_object_size(present) < REMARKS_MAX
						  ? json_string_value(line)
						  : "there are more in the members' logs";
	json_t *patch = json_pack("{s:{s:b}}", list, key, true);

	if (json_object_get(present, json_string_value(line)) == NULL)
		ctl_warn("major upgrade: %s", text);
	json_decref(line);
	return upgrade_update(up, patch);
}

static bool
is_silent(Upgrade *up, const char *name)
{
	json_int_t count = number_of(json_object_get(up->record, "alive"), name);
	const json_t *last = json_object_get(up->heard, name);

	if (last != NULL && json_integer_value(json_array_get(last, 0)) == count)
		return clock_now_ms() - json_integer_value(json_array_get(last, 1)) >
			   number_of(up->record, "step_timeout_ms");
	json_object_set_new(up->heard, name, json_pack("[II]", count, (json_int_t) clock_now_ms()));
	return false;
}

static bool
has_problems(const Upgrade *up)
{
	return json_object_size(json_object_get(up->record, "problems")) > 0;
}

static void
enter_phase(Upgrade *up, const char *name)
{
	(void) upgrade_update(up, json_pack("{s:s, s:s, s:{s:I}}", "phase", name, "message",
										find_phase(up, name)->message, "began_ms", name,
										(json_int_t) clock_wall_ms()));
}

static void
end_operation(Upgrade *up, const UpgradePhase *last)
{
	const char *problem =
		json_object_iter_key(json_object_iter(json_object_get(up->record, "problems")));
	bool is_undone = strcmp(last->name, "undo-resume") == 0;
	const char *outcome = text_of(up->record, "success");

	if (strcmp(text_of(up->record, "action"), "finish") == 0)
		outcome = "the upgrade is not finished";
	else if (is_undone)
		outcome = "the version is unchanged";
	if (is_undone && json_is_true(json_object_get(up->record, "cancel")))
		(void) agent_end(&up->agent, "canceled", "canceled by an operator");
	else if (problem != NULL)
		(void) agent_end(&up->agent, "failed", upgrade_text(up, "%s; %s", outcome, problem));
	else
		(void) agent_end(&up->agent, "done",
						 strcmp(text_of(up->record, "action"), "check") != 0
							 ? text_of(up->record, "success")
							 : upgrade_text(up, "%s; writes will stop for about %d s",
											text_of(up->record, "success"),
											(int) number_of(up->record, "estimate_s")));
}

/* Has the member done what the phase needs of it?  Records why if it is left behind. */
static bool
is_member_ready(Upgrade *up, const UpgradePhase *phase, const char *name, const char *report)
{
	bool is_leader = strcmp(name, text_of(up->record, "leader")) == 0;
	bool is_gone = is_silent(up, name);
	const char *text;

	if (strcmp(report, phase->name) == 0 || (!is_leader && phase->on_others == NULL))
		return true;
	if (!is_gone)
		return false;
	text = upgrade_text(up, "%s: it does not respond%s", name,
						report[0] == '\0' ? ", or runs patroni_bgw 1.2 or earlier" : "");
	if (phase->kind == PHASE_NEEDS_LEADER && is_leader)
		(void) upgrade_update(up, json_pack("{s:s+}", "message", "waiting for ", text));
	else if (json_object_get(json_object_get(up->record, "problems"), text) == NULL)
		(void) upgrade_update(up, json_pack("{s:{s:b}}", "problems", text, true));
	else
		return true;
	return false;
}

/* Begin the next phase or end the operation, if it is time.  Returns whether it was. */
static bool
advance(Upgrade *up, const UpgradePhase *phase)
{
	bool is_check =
		strcmp(phase->name, "check") == 0; /* which collects the problems of all members */
	bool is_ready = true;
	const char *name;
	json_t *report;

	json_object_foreach(json_object_get(up->record, "reports"), name, report)
	{
		is_ready &=
			json_is_string(report) && is_member_ready(up, phase, name, json_string_value(report));
	}
	if (is_canceled(up) || (up->is_cancelable && has_problems(up) && (is_ready || !is_check)) ||
		(is_ready && is_check && strcmp(text_of(up->record, "action"), "check") == 0))
		enter_phase(up, "undo");
	else if (is_ready && phase->next != NULL)
		enter_phase(up, phase->next);
	else if (is_ready && is_same_phase(up))
		end_operation(up, phase);
	else
		return false;
	return true;
}

/* Log why the member does not get on, once for each reason. */
static void
log_obstacle(const Upgrade *up)
{
	static char last[ERROR_TEXT_MAX];

	if (strcmp(last, up->error.message) != 0)
		ctl_warn("major upgrade: %s", up->error.message);
	memcpy(last, up->error.message, sizeof(last));
}

static void
run_step(Upgrade *up, const UpgradePhase *phase)
{
	const char *name = up->agent.settings.name;
	bool is_leader = upgrade_is_named(up, up->record, "leader");
	UpgradeStep step = is_leader ? phase->on_leader : phase->on_others;
	StepResult result;

	if (step == NULL ||
		strcmp(text_of(json_object_get(up->record, "reports"), name), phase->name) == 0)
		return;
	result = up->is_step_done ? STEP_DONE : step(up);
	up->is_step_done = result == STEP_DONE;
	if (result == STEP_WAITS && !upgrade_is_overdue(up))
		return;
	if (result != STEP_DONE && phase->kind == PHASE_NEEDS_LEADER && is_leader)
	{
		log_obstacle(up);
		(void) upgrade_update(up,
							  json_pack("{s:o}", "message",
										cluster_json_text(upgrade_text(up, "waiting for %s: %s",
																	   name, up->error.message))));
	}
	else if (result == STEP_DONE || upgrade_remark(up, "problems", up->error.message))
		(void) upgrade_update(up, json_pack("{s:{s:s}}", "reports", name, phase->name));
}

/* Returns false when there is nothing left to do. */
static bool
run_round(Upgrade *up)
{
	bool is_new = !is_same_phase(up);
	const UpgradePhase *phase;

	if (!has_same(up->record, up->agent.record, "id"))
		json_object_clear(up->heard);
	if (is_new || !has_same(up->record, up->agent.record, "leader"))
	{
		up->phase_ms = clock_now_ms();
		up->is_step_done = up->has_paused_clients = false;
	}
	json_decref(up->record);
	up->record = json_incref(up->agent.record);
	json_array_clear(up->texts);
	phase = current_phase(up);
	up->is_cancelable = phase != NULL && phase->kind == PHASE_REVERSIBLE;
	if (phase == NULL)
	{
		if (!agent_is_held(&up->agent))
			return false;
		if (upgrade_catch_up(up) != STEP_DONE)
			log_obstacle(up);
		return true;
	}
	if (is_new)
	{
		char now[40];

		ctl_timestamp(now, false);
		fprintf(stderr, "%s - INFO - major upgrade, phase \"%s\": %s\n", now, phase->name,
				phase->message);
	}
	if (text_of(up->record, "message")[0] == '\0')
		enter_phase(up, phase->name);
	else if (!advance(up, phase) && upgrade_tick(up) && !upgrade_follow_leader(up))
		run_step(up, phase);
	return true;
}

/* patroni_ctl upgrade-agent; returns the exit code. */
int
command_upgrade_agent(Ctl *ctl)
{
	Upgrade up = { .texts = json_array(), .heard = json_pack("{}"), .beat_ms = clock_now_ms() };
	bool ok = agent_open(&up.agent, ctl) && (upgrade_load_plan(&up) || ctl_report(&up.error));

	umask(data_directory_file_mode(up.agent.settings.data_dir) & S_IRGRP ? 027 : 077);
	while (ok && run_round(&up))
	{
		bool is_urgent = clock_now_ms() < up.phase_ms + FAST_ROUNDS_MS;
		int64_t until_ms = clock_now_ms() + (is_urgent ? ROUND_MS : IDLE_MS);

		while (up.record == up.agent.record && clock_now_ms() < until_ms)
			agent_wait(&up.agent, is_urgent ? ROUND_MS : IDLE_MS);
	}
	PQfinish(up.conn);
	json_decref(up.record);
	json_decref(up.plan);
	json_decref(up.texts);
	json_decref(up.heard);
	agent_close(&up.agent);
	return ok ? CTL_EXIT_OK : CTL_EXIT_ERROR;
}
