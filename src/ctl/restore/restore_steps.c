/*-------------------------------------------------------------------------
 *
 * restore_steps.c
 *      The phases of a restore.  See docs/internals/restore.md.
 *
 * The restoring member is the leader of the phases.
 *
 * Invariants:
 *  (1) Before the phase "commit", only the restoring member's files change.
 *  (2) The other members give up their data only after the restored server has become the leader.
 *  (3) Nothing is stopped before "prepare" has succeeded.  That can take hours, so the members are
 *      checked both before and after it.
 *  (4) Without --discard-old-data, the last copy of the old data is overwritten only if the undo is
 *      proved up to the primary's shutdown.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore_agent.h"

#include <string.h>

#include "base/clock.h"
#include "base/progress.h"
#include "cluster/records/operation.h"
#include "cluster/records/restore_plan.h"
#include "cluster/records/undo_proof.h"
#include "cluster/standby_ready.h"
#include "cluster/text.h"
#include "command/rolling.h"
#include "ctl/backup/backup.h"
#include "ctl/order/site_operation.h"
#include "ctl/restore/restore_undo.h"
#include "postgres/replace/member_files.h"

/* --- a recovery --- */

static bool
load_settings(Restore *restore, Settings *settings)
{
	json_t *config = restore_config(&restore->agent, restore->record.plan);
	json_t *section = plan_section(restore->record.plan);
	bool ok;

	settings_free(settings);
	settings_init(settings);
	/* no parameter is derived from the user's own repository */
	if (!user_repository_is(section))
		json_object_set(config, "backup", section);
	ok = backup_load_settings(restore->agent.ctl, config, settings) &&
		 (!user_repository_is(section) ||
		  json_object_set(settings->document, "backup", section) == 0);
	json_decref(config);
	return ok || error_set(&restore->error, "the configuration is invalid: see the member's log");
}

static uint32_t
highest_timeline(const Restore *restore)
{
	const ClusterView *view = restore_view(restore);
	uint32_t highest = (uint32_t) plan_highest_timeline(restore->record.plan);

	if (cluster_timeline(view) > highest)
		highest = cluster_timeline(view);
	if (view->n_taken > 0 && view->taken[view->n_taken - 1].timeline > highest)
		highest = view->taken[view->n_taken - 1].timeline;
	return highest;
}

/* "settings" is initialized, and freed by end_recovery(). */
static Recovery
begin_recovery(Restore *restore, Settings *settings)
{
	const RestoreRecord *record = &restore->record;
	LeftTimeline left = restore_left_timeline(restore->loop.record.json);
	Recovery recovery = { .settings = settings,
						  .plan = json_deep_copy(record->plan),
						  .config_path = restore->agent.ctl->path,
						  .highest_timeline = highest_timeline(restore),
						  .left_end = record->is_other_system ? 0 : left.end,
						  .stopped_at = record->stopped_at,
						  .progress = restore_show_progress,
						  .context = restore,
						  .is_delta = restore_reuses_files(restore),
						  .warnings = json_array(),
						  .damage = json_object() };

	if (!record->is_detached && record->timeline == record->left_timeline)
		recovery.minimum_lsn = left.is_exact ? left.end : record->known_lsn;
	/* the groups can be restored to their ends only if these are exact */
	if (restore->loop.record.groups != NULL && !left.is_exact)
		recovery.left_end = 0;
	json_array_extend(recovery.warnings, plan_warnings(record->plan));
	settings_init(settings);
	return recovery;
}

/* Steals the patch, which is NULL after a failure.  An outage of the DCS must not repeat the work. */
static StepResult
end_recovery(Restore *restore, Recovery *recovery, Settings *settings, json_t *patch)
{
	bool ok = patch != NULL;

	backup_report_damage(restore->agent.store, recovery->damage);
	while (ok && !phase_loop_update(&restore->loop, json_incref(patch)))
	{
		agent_wait(&restore->agent, 1000);
		ok = rolling_is_running(restore->agent.record) && phase_loop_tick(&restore->loop);
	}
	json_decref(patch);
	json_decref(recovery->plan);
	json_decref(recovery->warnings);
	settings_free(settings);
	return ok ? STEP_DONE : restore_fail(restore);
}

/* --- the undo --- */

/* Recovery.progress.  Unlike the other work after the commit point, a proof can be canceled. */
static bool
show_proof(void *context, const char *text)
{
	Restore *restore = context;

	return restore_show_progress(restore, text) &&
		   (!operation_cancel(restore->agent.record) || error_set(&restore->error, "canceled"));
}

/*
 * Extend the record's proof up to "end".  Returns the new proof, which the caller frees.  NULL: the
 * work was interrupted or could not be recorded; see the error.
 */
static json_t *
prove_undo(Restore *restore, const json_t *plan, Lsn end)
{
	json_t *proof = NULL;
	json_t *patch = NULL;
	Settings settings;
	Recovery recovery;

	if (restore_undo_is_proved(restore->record.undo_proof, plan, end))
		return json_incref(restore->record.undo_proof);
	recovery = begin_recovery(restore, &settings);
	recovery.progress = show_proof;
	json_object_update(recovery.plan, (json_t *) plan);
	if (load_settings(restore, &settings))
	{
		proof =
			restore_undo_prove(&recovery, restore_view(restore), restore->record.undo_proof, end);
		if (show_proof(restore, restore->loop.phase->message))
			patch = json_pack("{s:O}", KEY_OF(operation, undo_proof), proof);
	}
	restore->loop.phase_ms = clock_now_ms();
	if (end_recovery(restore, &recovery, &settings, patch) == STEP_DONE)
		return proof;
	json_decref(proof);
	return NULL;
}

/* Invariant (4), up to "end".  The plan may be newer than the record's. */
static bool
require_undo(Restore *restore, const json_t *plan, Lsn end)
{
	json_auto_t *proof = NULL;
	char loss[RESTORE_UNDO_LOSS_MAX];

	if (!restore->record.is_delta_on_all || restore->record.may_discard || end == 0)
		return true;
	if ((proof = prove_undo(restore, plan, end)) == NULL)
		return false;
	if (restore_undo_is_proved(proof, plan, end))
		return true;
	error_clear(&restore->error);
	error_set(&restore->error,
			  "--delta would overwrite the only copy of %s, because the WAL archive cannot bring "
			  "them back: %s",
			  restore_undo_loss(proof, loss), undo_proof_obstacle(proof));
	error_hint(&restore->error,
			   "Take a new backup first, or restore without --delta. To lose those commits "
			   "permanently, add --discard-old-data.");
	return false;
}

/* For the command's advice, while the standbys are cloned.  False: a new round must read the result. */
static bool
has_examined_undo(Restore *restore)
{
	const RestoreRecord *record = &restore->record;
	LeftTimeline left = restore_left_timeline(restore->loop.record.json);

	if (restore->has_examined_undo || record->is_detached || !left.is_exact ||
		left.unarchived[0] != '\0' || restore->loop.record.is_canceled)
		return true;
	json_decref(prove_undo(restore, record->plan, left.end));
	restore->has_examined_undo = true;
	return false;
}

/* --- before the commit point --- */

/* A patch is merged, so it must name the tablespaces that a new choice lacks. */
static json_t *
patch_after_prepare(const Restore *restore, const Recovery *recovery)
{
	json_t *plan = recovery->plan;
	json_t *tablespaces = plan_tablespaces(plan);
	const char *oid;
	json_t *value;

	json_object_foreach(plan_tablespaces(restore->record.plan), oid, value)
	{
		if (json_object_get(tablespaces, oid) == NULL)
			json_object_set_new(tablespaces, oid, json_null());
	}
	plan_set_warnings(plan, json_incref(recovery->warnings));
	plan_set_is_prepared(plan, true);
	return json_pack("{s:O, s:n, s:n, s:n}", KEY_OF(operation, plan), plan,
					 KEY_OF(operation, keeps), KEY_OF(operation, reuses),
					 KEY_OF(operation, known_lsn));
}

static StepResult
step_prepare(void *context)
{
	Restore *restore = context;
	Settings settings;
	Recovery recovery;
	json_t *patch = NULL;
	Error cleanup;

	if (restore->record.is_prepared)
		return STEP_DONE;
	recovery = begin_recovery(restore, &settings);
	if (load_settings(restore, &settings) && restore_prepare(&recovery, &restore->error) &&
		require_undo(restore, recovery.plan, restore->record.known_lsn))
		patch = patch_after_prepare(restore, &recovery);
	else if (!restore_remove_stage(restore, &cleanup))
		(void) ctl_report(&cleanup);
	return end_recovery(restore, &recovery, &settings, patch);
}

/* A fault in the archive is found before the stop, unless it is in the last segments. */
static StepResult
step_recheck(void *context)
{
	Restore *restore = context;
	StepResult result = restore_step_check(restore);

	if (result == STEP_DONE &&
		!require_undo(restore, restore->record.plan, restore->record.known_lsn))
		return restore_fail(restore);
	return result;
}

static StepResult
step_pause(void *context)
{
	Restore *restore = context;
	const ClusterView *view;

	if (!agent_set_pause(&restore->agent, true) || !agent_all_paused(&restore->agent))
		return restore_wait(restore, "could not pause all members");
	view = restore_view(restore);
	return restore_update(restore,
						  json_pack("{s:s}", KEY_OF(operation, leader),
									view->has_leader ? view->leader : view->status.paused_leader),
						  STEP_DONE);
}

/* Also for a member that starts during a later phase. */
static StepResult
step_hold(void *context)
{
	Restore *restore = context;
	StepResult result;

	/* "start" resumes the cluster */
	if (agent_is_held(&restore->agent) && restore->loop.phase->kind != PHASE_REVERSIBLE)
		return STEP_DONE;
	if ((result = phase_loop_stop_and_hold(&restore->loop)) == STEP_FAILED)
		return restore_fail(restore);
	/* a primary archives its last segment during a fast shutdown, which may never succeed */
	if (result == STEP_WAITS && phase_loop_is_overdue(&restore->loop) &&
		agent_server_runs(restore->agent.settings.data_dir))
	{
		if (!restore_stop_now(restore))
			return restore_fail(restore);
		restore->loop.phase_ms = clock_now_ms();
	}
	return result;
}

/* The primary stops first, so that the standbys have all of its WAL. */
static StepResult
step_stop(void *context)
{
	Restore *restore = context;
	const char *primary = restore->record.primary;
	bool takes_part = json_is_string(json_object_get(restore->loop.record.reports, primary));
	StepResult result;

	if ((takes_part || cluster_find_member(restore_view(restore), primary) != NULL) &&
		strcmp(primary, restore->name) != 0 &&
		json_object_get(restore->record.stopped, primary) == NULL)
	{
		/* it has its own timeout */
		if (takes_part)
			restore->loop.phase_ms = clock_now_ms();
		return restore_wait(restore, "the primary \"%s\" has not stopped", primary);
	}
	if ((result = step_hold(restore)) != STEP_DONE)
		return result;
	return restore_update(restore,
						  json_pack("{s:{s:b}, s:{s:o*}}", KEY_OF(operation, stopped),
									restore->name, true, KEY_OF(operation, ends), restore->name,
									restore_left_inspect(restore->agent.settings.data_dir,
														 restore->record.left_timeline)),
						  STEP_DONE);
}

/*
 * "latest" on a running cluster promises all of its commits.  Only the primary's clean shutdown
 * completes the last segment, and shows where the WAL ends.
 */
static bool
check_last_commits(Restore *restore)
{
	const RestoreRecord *record = &restore->record;
	bool is_group = restore->loop.record.groups != NULL;

	if (!record->is_latest || (!record->had_primary && !is_group) || record->is_detached ||
		record->accepts_gap || (is_group && plan_timeline_end(record->plan) != 0) ||
		record->timeline != record->left_timeline ||
		restore_left_timeline(restore->loop.record.json).is_exact)
		return true;
	error_set(&restore->error,
			  "the primary failed during the restore, so its last commits may not be archived");
	error_hint(&restore->error, "Restore again when there is a primary, or %s.",
			   is_group ? "to a restore point" : "add --accept-data-loss");
	return false;
}

/*
 * --delta alone overwrites nothing that is the only copy.  The command has checked that, but there
 * may have been a failover since, or the primary may not have archived its last WAL.
 */
static bool
check_overwriting(Restore *restore)
{
	const RestoreRecord *record = &restore->record;
	LeftTimeline left = restore_left_timeline(restore->loop.record.json);

	if (!record->is_delta || record->may_discard)
		return true;
	if (!left.is_exact || strcmp(left.primary, restore->name) == 0)
		error_set(&restore->error, "no other member has shut down cleanly as the primary, so "
								   "--delta could overwrite the only current data");
	else if (left.unarchived[0] != '\0' && record->is_delta_on_all)
		error_set(&restore->error,
				  "the WAL from segment %s on is not archived, and --delta would overwrite it",
				  left.unarchived);
	else
		return require_undo(restore, record->plan, left.end);
	error_hint(&restore->error, "Restore without --delta, or add --discard-old-data.");
	return false;
}

/* The first round of "recover".  The data is still in place. */
static StepResult
note_stop(Restore *restore)
{
	const char *stopped_at;
	char now[48];

	if (!check_last_commits(restore) || !check_overwriting(restore))
		return restore_fail(restore);
	when_to_text(&(When){ .wall_us = clock_wall_ms() * 1000 }, now);
	stopped_at = restore_groups_stopped_at(restore, now);
	if (stopped_at[0] != '\0')
		(void) phase_loop_update(&restore->loop,
								 json_pack("{s:s, s:s+}", KEY_OF(operation, stopped_at), stopped_at,
										   KEY_OF(operation, message), "restoring backup ",
										   plan_label(restore->record.plan)));
	return restore_wait(restore, "could not record the time of the stop");
}

static StepResult
step_recover(void *context)
{
	Restore *restore = context;
	Settings settings;
	Recovery recovery;
	json_t *patch = NULL;
	StepResult result = step_hold(restore);

	if (result != STEP_DONE)
		return result;
	if (restore->record.stopped_at[0] == '\0')
		return note_stop(restore);
	recovery = begin_recovery(restore, &settings);
	/* the backup may bring another dynamic configuration */
	if (restore_clear_directories(restore) && load_settings(restore, &settings) &&
		restore_fetch(&recovery, &restore->error) && load_settings(restore, &settings) &&
		restore_recover(&recovery, &restore->error))
		patch = json_pack("{s:s, s:O}", KEY_OF(operation, last_commit), recovery.last_commit,
						  KEY_OF(operation, warnings), recovery.warnings);
	/* The supervisor then kills pgBackRest's workers, which could write into the old data. */
	restore->loop.must_exit = patch == NULL;
	return end_recovery(restore, &recovery, &settings, patch);
}

/* --- after it --- */

static StepResult
step_commit(void *context)
{
	Restore *restore = context;
	Agent *agent = &restore->agent;

	if (restore_view(restore)->has_leader)
		return restore_wait(restore, "\"%s\" holds the leader lock", restore_view(restore)->leader);
	if (!restore_keys_write(agent, restore->record.plan, &restore->error) ||
		!restore_files_commit(&agent->settings, &restore->error))
		return restore_fail(restore);
	member_files_forget(&agent->settings);
	return STEP_DONE;
}

static StepResult
step_start(void *context)
{
	Restore *restore = context;

	if (agent_is_held(&restore->agent) && !restore_groups_allow_start(restore))
	{
		(void) restore_show_progress(restore, restore->error.message);
		return STEP_WAITS;
	}
	if (agent_is_held(&restore->agent))
		return STEP_RELEASE;
	agent_request_start(&restore->agent);
	if (restore_is_primary(restore, restore->name) && agent_set_pause(&restore->agent, false))
		return STEP_DONE;
	return restore_wait(restore, "the restored server is not the primary yet: see its log");
}

/* A member that takes part and does not follow the leader yet; NULL = none. */
static const char *
awaited_standby(const Restore *restore)
{
	const char *name;
	json_t *report;

	json_object_foreach(restore->loop.record.reports, name, report)
	{
		const Member *member = cluster_find_member(restore_view(restore), name);

		/* a key from before the restore says "paused" */
		if (json_is_string(report) && !restore_is_primary(restore, name) &&
			(!standby_is_ready(member) || member->is_paused))
			return name;
	}
	return NULL;
}

/*
 * The replay of all WAL since the backup may outlast the timeout, which begins again while it advances.
 * The goal is fixed, because a member that cannot stream would follow the archive for ever.
 */
static const char *
follow_replay(Restore *restore, const Member *member, char text[CLUSTER_PROGRESS_MAX])
{
	const Member *self = cluster_find_member(restore_view(restore), restore->name);
	RestoreReplay *replay = &restore->replay;
	Lsn position = member != NULL && !member->is_paused ? member->replay_lsn : 0;
	char amount[PROGRESS_TEXT_MAX];

	if (position != 0 && self != NULL && strcmp(replay->member, member->name) != 0)
	{
		*replay = (RestoreReplay){ .began_ms = clock_now_ms(),
								   .first = position,
								   .goal = self->xlog_location };
		memcpy(replay->member, member->name, sizeof(replay->member));
	}
	if (position <= replay->first || position >= replay->goal)
		return "waiting for it to join";
	if (position > replay->last)
		restore->loop.phase_ms = clock_now_ms();
	replay->last = position;
	snprintf(text, CLUSTER_PROGRESS_MAX, "replayed %s",
			 progress_text((int64_t) (position - replay->first),
						   (int64_t) (replay->goal - replay->first),
						   clock_now_ms() - replay->began_ms, amount));
	return text;
}

/* The timeout begins again when the amount grows.  A repeated attempt must first exceed the last. */
static const char *
follow_copy(Restore *restore, const Member *member)
{
	RestoreCopy now = { .done_mb = progress_done_mb(member->progress) };

	snprintf(now.work, sizeof(now.work), "%s %.*s", member->name,
			 (int) strcspn(member->progress, " "), member->progress);
	if (now.done_mb >= 0 &&
		(strcmp(now.work, restore->copy.work) != 0 || now.done_mb > restore->copy.done_mb))
	{
		restore->copy = now;
		restore->loop.phase_ms = clock_now_ms();
	}
	return member->progress;
}

static StepResult
await_clones(Restore *restore)
{
	const char *name = awaited_standby(restore);
	const Member *member = name != NULL ? cluster_find_member(restore_view(restore), name) : NULL;
	const char *state;
	char text[CLUSTER_NAME_MAX + ERROR_TEXT_MAX + 32];
	char replayed[CLUSTER_PROGRESS_MAX];

	if (name == NULL)
		return STEP_DONE;
	state = text_of(operation_held(restore->loop.record.json), name);
	if (member != NULL && member->progress[0] != '\0' && !member->needs_reinit)
		state = follow_copy(restore, member);
	else if (state[0] == '\0')
		state = follow_replay(restore, member, replayed);
	if (restore->loop.record.is_canceled || phase_loop_is_overdue(&restore->loop))
	{
		/* the problem is for the coordinator of a Citus cluster */
		error_set(&restore->error, "member \"%s\" has not joined yet", name);
		return restore_update(restore, json_pack("{s:s}", KEY_OF(operation, late), name),
							  STEP_FAILED);
	}
	snprintf(text, sizeof(text), "member \"%s\": %s", name, state);
	(void) restore_show_progress(restore, text);
	return restore_wait(restore, "member \"%s\" has not joined yet", name);
}

static StepResult
step_await_clones(void *context)
{
	return has_examined_undo(context) ? await_clones(context) : STEP_WAITS;
}

static StepResult
step_clone(void *context)
{
	StepResult result = restore_release_for_clone(context);

	/* a failure is repeated until the timeout */
	return result == STEP_FAILED ? STEP_WAITS : result;
}

/* --- undoing --- */

/* Has this member to start as the primary?  In a resumed cluster, another may have become that. */
static bool
returns_as_primary(const Restore *restore)
{
	const RestoreRecord *record = &restore->record;
	const ClusterView *view = restore_view(restore);
	bool is_discarded = restore->is_restoring && record->stopped_at[0] != '\0' &&
						!json_is_true(json_object_get(record->keeps, restore->name));

	return strcmp(record->primary, restore->name) == 0 && !is_discarded && !record->stays_paused &&
		   (!view->has_leader || cluster_is_leader(view, restore->name));
}

static StepResult
step_return(void *context)
{
	Restore *restore = context;
	StepResult result = restore_release_with_old_data(restore);

	/* a failure is repeated until the timeout */
	if (result != STEP_DONE)
		return result == STEP_FAILED ? STEP_WAITS : result;
	if (returns_as_primary(restore))
	{
		agent_request_start(&restore->agent);
		if (!restore_is_primary(restore, restore->name) ||
			!agent_server_runs(restore->agent.settings.data_dir))
			return restore_wait(restore, "the former primary has not started: see its log");
	}
	return restore_update(restore,
						  json_pack("{s:{s:b}}", KEY_OF(operation, returned), restore->name, true),
						  STEP_DONE);
}

static StepResult
step_resume(void *context)
{
	Restore *restore = context;

	if (!restore->record.stays_paused && !agent_set_pause(&restore->agent, false))
	{
		/* after a timeout, the cluster would remain without automatic failover */
		restore->loop.phase_ms = clock_now_ms();
		return restore_wait(restore, "could not resume the cluster");
	}
	return restore->is_restoring ? site_restore_withdraw(restore) : STEP_DONE;
}

/* clang-format off */
static const Phase phases[] = {
	{ "check", PHASE_REVERSIBLE, restore_step_check, restore_step_check, "site-check",
	  "checking the members", .undo = "withdraw", .awaits_only_leader = true },
	{ "site-check", PHASE_REVERSIBLE, site_restore_check, NULL, "prepare",
	  "checking the members of the other site", .undo = "withdraw", .only_with = KEY_OF(operation, sites) },
	{ "prepare", PHASE_REVERSIBLE, step_prepare, NULL, "recheck",
	  "checking the WAL and fetching the backup", .undo = "withdraw" },
	{ "recheck", PHASE_REVERSIBLE, step_recheck, restore_step_check, "compare",
	  "checking the members again", .undo = "withdraw", .awaits_groups = true,
	  .awaits_only_leader = true },
	{ "compare", PHASE_REVERSIBLE, restore_step_compare, NULL, "pause",
	  "comparing the targets of the groups", .undo = "withdraw", .only_with = KEY_OF(operation, groups) },
	{ "pause", PHASE_REVERSIBLE, step_pause, NULL, "site-pause",
	  "pausing the cluster", .awaits_groups = true },
	{ "site-pause", PHASE_REVERSIBLE, site_restore_pause, NULL, "stop",
	  "pausing site failover", .only_with = KEY_OF(operation, sites) },
	{ "stop", PHASE_REVERSIBLE, step_stop, step_stop, "recover",
	  "stopping PostgreSQL", .awaits_groups = true },
	{ "recover", PHASE_REVERSIBLE, step_recover, step_hold, "recompare",
	  "exchanging the data", .awaits_groups = true, .awaits_only_leader = true },
	/* a member without room for the backup may have found its target only now */
	{ "recompare", PHASE_REVERSIBLE, restore_step_compare, step_hold, "site-claim",
	  "comparing the targets of the groups", .only_with = KEY_OF(operation, groups), .awaits_groups = true,
	  .awaits_only_leader = true },
	{ "site-claim", PHASE_REVERSIBLE, site_restore_claim, step_hold, "commit",
	  "reserving the new timeline", .only_with = KEY_OF(operation, sites), .awaits_only_leader = true },

	{ "commit", PHASE_NEEDS_LEADER, step_commit, step_hold, "start",
	  "recording the new timeline", .awaits_only_leader = true, .may_be_abandoned = true },
	{ "start", PHASE_NEEDS_LEADER, step_start, step_hold, "site-confirm",
	  "starting the primary", .awaits_only_leader = true, .may_be_abandoned = true },
	{ "site-confirm", PHASE_BEST_EFFORT, site_restore_confirm, NULL, "clone",
	  "waiting for the site lease", .only_with = KEY_OF(operation, sites) },
	{ "clone", PHASE_BEST_EFFORT, step_await_clones, step_clone, "resolve",
	  "cloning the standbys", .awaits_only_leader = true },
	{ "resolve", PHASE_BEST_EFFORT, restore_step_resolve, step_clone, NULL,
	  "resolving prepared transactions", .only_with = KEY_OF(operation, groups), .awaits_only_leader = true },

	{ "withdraw", PHASE_BEST_EFFORT, site_restore_withdraw, NULL, NULL,
	  .message = "ending the restore" },

	{ "return", PHASE_BEST_EFFORT, step_return, step_return, "resume",
	  .message = "returning to the old data" },
	{ "resume", PHASE_BEST_EFFORT, step_resume, step_resume, NULL,
	  .message = "resuming the cluster" },
	{ .name = NULL },
};
/* clang-format on */

const PhaseTable restore_table = {
	.operation = RESTORE_OPERATION,
	.phases = phases,
	.undo = "return",
	.leader_key = KEY_OF(operation, restoring),
	.includes_newcomers = true,
	.conclude = restore_record_conclude,
};
