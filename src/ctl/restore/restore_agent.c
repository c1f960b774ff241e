/*-------------------------------------------------------------------------
 *
 * restore_agent.c
 *      Executes the phases of a restore on one member.  See docs/internals/restore.md.
 *
 * Invariants:
 *  (1) Before the phase "commit", only the restoring member's files change, and every failure
 *      leads to "return".  From then on, none does.
 *  (2) The other members give up their data only after the restored server has become the leader.
 *  (3) A member is released only with all of its old data, with the restored data, or empty.
 *  (4) Nothing is stopped before "prepare" has succeeded.  That can take hours, so "check" runs
 *      both before and after it.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore.h"

#include <libgen.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "cluster/fields.h"
#include "cluster/text.h"
#include "cluster/voters.h"
#include "command/rolling.h"
#include "ctl/agent.h"
#include "ctl/backup/backup.h"
#include "ctl/local_server.h"
#include "postgres/replace/member_files.h"

#define TURN_MS		200
#define PROGRESS_MS 5000
#define ARCHIVE_MS	60000 /* for archiving to catch up, in addition to twice ttl */

typedef struct Restore
{
	Agent agent;
	json_t *record; /* as of the beginning of this turn */
	const json_t *plan;
	const char *name;  /* of this member */
	bool is_restoring; /* it is plan.member */
	int64_t phase_ms;  /* since when this process sees the phase and "cancel" as they are */
	int64_t progress_ms;
	Error error;
} Restore;

static bool
has(const json_t *object, const char *key, const char *text)
{
	return strcmp(text_of(object, key), text) == 0;
}

static bool
is_set(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}

static bool
is_same_phase(const json_t *a, const json_t *b)
{
	return has(a, "id", text_of(b, "id")) && has(a, "state", text_of(b, "state")) &&
		   has(a, "phase", text_of(b, "phase")) && is_set(a, "cancel") == is_set(b, "cancel");
}

static const ClusterView *
view_of(const Restore *restore)
{
	return store_view(restore->agent.store);
}

static int
timeout_ms(const Restore *restore)
{
	return (int) number_of(restore->plan, "timeout") * 1000;
}

static bool
is_overdue(const Restore *restore)
{
	return clock_now_ms() - restore->phase_ms > timeout_ms(restore);
}

/* --- the record --- */

/* Steals the patch.  It is dropped if the phase for which it was made is over. */
static bool
update(Restore *restore, json_t *patch)
{
	if (is_same_phase(restore->record, restore->agent.record))
		return agent_update(&restore->agent, patch);
	json_decref(patch);
	return false;
}

/* Set the message and, unless it is NULL, the phase. */
static bool PRINTF_LIKE(3, 4) announce(Restore *restore, const char *phase, const char *format, ...)
{
	char message[2 * ERROR_TEXT_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(message, sizeof(message), format, args);
	va_end(args);
	return update(restore,
				  json_pack("{s:s*, s:o}", "phase", phase, "message", cluster_json_text(message)));
}

static void PRINTF_LIKE(3, 4) end(Restore *restore, const char *state, const char *format, ...)
{
	char message[5 * ERROR_TEXT_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(message, sizeof(message), format, args);
	va_end(args);
	if (is_same_phase(restore->record, restore->agent.record))
		(void) agent_end(&restore->agent, state, message);
}

/* This member's entry in an object of the record: "keeps", "stopped" or "returned". */
static void
report(Restore *restore, const char *list, bool value)
{
	(void) update(restore, json_pack("{s:{s:b}}", list, restore->name, value));
}

static bool
has_reported(const Restore *restore, const char *list, const char *name)
{
	return json_object_get(json_object_get(restore->record, list), name) != NULL;
}

/* A member that was up at the beginning and has no entry there; NULL = none. */
static const char *
awaited(const Restore *restore, const char *list)
{
	const json_t *name;
	size_t i;

	json_array_foreach(json_object_get(restore->record, "members"), i, name)
	{
		if (json_is_string(name) && !has_reported(restore, list, json_string_value(name)))
			return json_string_value(name);
	}
	return NULL;
}

/* Abandon the restore because of restore->error. */
static void
give_up(Restore *restore)
{
	const Error *error = &restore->error;
	char text[4 * ERROR_TEXT_MAX];

	snprintf(text, sizeof(text), "%s.%s%s%s%s", error->message, error->detail[0] != '\0' ? " " : "",
			 error->detail, error->hint[0] != '\0' ? " " : "", error->hint);
	if (has(restore->record, "phase", "check") || has(restore->record, "phase", "prepare"))
		end(restore, is_set(restore->record, "cancel") ? "canceled" : "failed",
			"%s Nothing was changed", text);
	else
		(void) update(restore,
					  json_pack("{s:s, s:o, s:s}", "phase", "return", "failure",
								cluster_json_text(text), "message", "returning to the old data"));
}

/* Have all members reported?  Gives up if one takes too long. */
static bool
all_have(Restore *restore, const char *list)
{
	const char *name = awaited(restore, list);

	if (name != NULL && clock_now_ms() - restore->phase_ms > 2 * (int64_t) timeout_ms(restore))
	{
		error_set(&restore->error, "member \"%s\" does not respond", name);
		error_hint(&restore->error,
				   "Start its supervisor, or power it off and restore without it.");
		give_up(restore);
	}
	return name == NULL;
}

/* --- this member --- */

static bool
stop_now(Restore *restore)
{
	return agent_stop_server(restore->agent.settings.data_dir, SIGQUIT, ARCHIVE_MS,
							 &restore->error);
}

/* A primary archives its last segment during a fast shutdown. */
static bool
stop_and_hold(Restore *restore)
{
	Agent *agent = &restore->agent;

	if (agent_is_held(agent))
		return true;
	if (!agent_stop_server(agent->settings.data_dir, SIGINT, timeout_ms(restore),
						   &restore->error) &&
		!stop_now(restore))
		return false;
	/* the HA loop releases the leader lock, which would otherwise have to expire */
	return cluster_is_leader(view_of(restore), restore->name) ||
		   agent_hold(agent, RESTORE_OPERATION, &restore->error);
}

static bool
release_with_old_data(Restore *restore)
{
	Agent *agent = &restore->agent;

	return !agent_is_held(agent) ||
		   (stop_now(restore) && restore_files_return(&agent->settings, &restore->error) &&
			agent_release(agent, &restore->error));
}

static bool
clear_directories(Restore *restore)
{
	const json_t *keeps = json_object_get(json_object_get(restore->record, "keeps"), restore->name);

	return stop_now(restore) && restore_files_clear(&restore->agent.settings, restore->plan,
													!json_is_false(keeps), &restore->error);
}

/* One that has come up since the check, and cannot keep its data, is rewound as after a failover. */
static bool
release_for_clone(Restore *restore)
{
	Agent *agent = &restore->agent;

	if (!agent_is_held(agent))
		return true;
	if (!has_reported(restore, "keeps", restore->name) &&
		!restore_files_can_keep(&agent->settings, restore->plan, NULL))
		return release_with_old_data(restore);
	return clear_directories(restore) && restore_files_commit(&agent->settings, &restore->error) &&
		   agent_release(agent, &restore->error);
}

static bool
is_primary(const Restore *restore, const char *name)
{
	const Member *member = cluster_find_member(view_of(restore), name);

	return cluster_is_leader(view_of(restore), name) && member != NULL &&
		   member->role == ROLE_PRIMARY && member->state == MEMBER_RUNNING;
}

/* --- the phases; false: see restore->error --- */

/* After a failover, this includes what the former primary has left (archive_backlog.c). */
static bool
awaits_archive(const Restore *restore)
{
	const Member *self = cluster_find_member(view_of(restore), restore->name);

	return is_primary(restore, restore->name) && !is_set(restore->plan, "is_detached") &&
		   self->archive.timeline != 0 && self->archive.failing[0] == '\0' &&
		   self->archive.lsn < (Lsn) number_of(restore->record, "known_lsn") &&
		   !is_overdue(restore) &&
		   clock_now_ms() - restore->phase_ms < ARCHIVE_MS + 2 * restore->agent.settings.ttl_ms;
}

/* A reboot in the next phases would leave the segment unarchived.  Returns 0 on failure. */
static Lsn
commit_and_switch(const Restore *restore)
{
	PGconn *conn = local_server_connect(&restore->agent.settings, NULL);
	Lsn lsn = restore_switch_wal(conn, !is_set(restore->plan, "is_detached"), NULL);

	PQfinish(conn);
	return lsn;
}

static bool
check_member(Restore *restore)
{
	const Settings *settings = &restore->agent.settings;
	Error *error = &restore->error;
	char copy[sizeof(settings->data_dir)];
	const char *parent = dirname(memcpy(copy, settings->data_dir, sizeof(copy)));
	bool keeps;

	if (access(parent, W_OK) != 0)
		return error_set(error, "directory \"%s\" must be writable for the owner of the data",
						 parent);
	if (!is_set(restore->plan, "is_prepared") &&
		(!restore_check_version(settings, restore->plan, error) ||
		 !restore_unstage(settings, error)))
		return false;
	keeps = (restore->is_restoring && is_set(restore->plan, "is_staged")) ||
			restore_files_can_keep(settings, restore->plan, error);
	if (!keeps && !is_set(restore->plan, "may_discard"))
	{
		error_hint(error, "Correct that, or add --discard-old-data.");
		return error_wrap(error, "cannot keep the old data");
	}
	if (!keeps && restore->is_restoring && cluster_is_leader(view_of(restore), restore->name) &&
		view_of(restore)->n_members > 1)
	{
		error_hint(error, "Run the command on a standby, so that the primary keeps its data until "
						  "the restore has succeeded.");
		return error_wrap(error, "cannot keep the old data");
	}
	report(restore, "keeps", keeps);
	return true;
}

/* A member that had just stopped still had its key when the restore began. */
static void
drop_absent_members(Restore *restore)
{
	json_t *present = json_array();
	json_t *item;
	size_t i;

	json_array_foreach(json_object_get(restore->record, "members"), i, item)
	{
		const char *name = json_is_string(item) ? json_string_value(item) : "";

		if (has_reported(restore, "keeps", name) ||
			cluster_find_member(view_of(restore), name) != NULL)
			json_array_append(present, item);
	}
	(void) update(restore, json_pack("{s:o}", "members", present));
}

/* A primary that has lost the DCS has no keys, and accepts writes while its heartbeats are answered. */
static bool
check_absent_primary(Restore *restore)
{
	Voters voters;

	voters_from_text(&voters, view_of(restore)->voters_json);
	if (voters.state != VOTERS_ACTIVE || is_set(restore->plan, "is_primary_down") ||
		has_reported(restore, "keeps", voters.items[0].name))
		return true;
	error_set(&restore->error,
			  "the last primary \"%s\" is not connected to the DCS, and may still accept writes",
			  voters.items[0].name);
	error_hint(&restore->error, "Make sure that it is stopped, and add --primary-is-down.");
	return false;
}

/* The cluster had a primary, which may be rebooting, and its last WAL may not be archived yet. */
static bool
awaits_primary(const Restore *restore)
{
	int64_t waited_ms = clock_now_ms() - restore->phase_ms;

	/* that WAL is of no use for a backup of another system */
	if (is_set(restore->plan, "is_other_system") && !view_of(restore)->has_leader)
		return false;
	/* the first check has already waited for it in vain */
	if (is_set(restore->plan, "is_prepared") && !is_set(restore->plan, "had_primary") &&
		!view_of(restore)->has_leader)
		return false;
	return number_of(restore->record, "known_lsn") == 0 &&
		   (!has(restore->record, "leader", "") || view_of(restore)->has_leader) &&
		   waited_ms < timeout_ms(restore) / 2 && waited_ms < 3 * restore->agent.settings.ttl_ms;
}

/* plan.invalid */
static json_t *
invalid_databases(const Restore *restore)
{
	PGconn *conn = local_server_connect(&restore->agent.settings, NULL);
	PGresult *result = PQexec(conn, "SELECT oid FROM pg_database WHERE datconnlimit = -2");
	json_t *invalid = json_pack("{}");

	for (int i = 0; i < PQntuples(result); i++)
		json_object_set_new(invalid, PQgetvalue(result, i, 0), json_true());
	PQclear(result);
	PQfinish(conn);
	return invalid;
}

/*
 * On the primary: a patch for the plan.  The cluster may have changed its timeline since, but a
 * target that has been found stays on its own.
 */
static json_t *
plan_of_primary(const Restore *restore)
{
	const json_t *plan = restore->plan;
	json_int_t current = cluster_find_member(view_of(restore), restore->name)->timeline;
	json_int_t left = number_of(plan, "left_timeline");
	json_int_t target = number_of(plan, "timeline");
	bool follows =
		target == left && !is_set(plan, "is_detached") && number_of(plan, "stop_lsn") == 0;

	if (is_set(plan, "is_other_system"))
		return json_pack("{}");
	if (current < left)
		current = left;
	return json_pack("{s:b, s:I, s:I, s:o}", "had_primary", true, "left_timeline", current,
					 "timeline", follows ? current : target, "invalid", invalid_databases(restore));
}

static bool
phase_check(Restore *restore)
{
	if (has(restore->record, "message", ""))
		(void) announce(restore, NULL, "checking the members");
	else if (awaits_primary(restore))
	{
		Lsn lsn = is_primary(restore, restore->name) ? commit_and_switch(restore) : 0;

		if (lsn != 0)
			(void) update(restore, json_pack("{s:I, s:o}", "known_lsn", (json_int_t) lsn, "plan",
											 plan_of_primary(restore)));
	}
	else if (has_reported(restore, "keeps", restore->name))
	{
		if (all_have(restore, "keeps") && restore->is_restoring)
		{
			if (!check_absent_primary(restore))
				return false;
			if (is_set(restore->plan, "is_prepared"))
				(void) announce(restore, "pause", "pausing the cluster");
			else
				(void) announce(restore, "prepare", "checking the WAL and fetching the backup");
		}
		else if (restore->is_restoring)
			drop_absent_members(restore);
		else if (awaited(restore, "keeps") == NULL && is_overdue(restore))
			return error_set(&restore->error, "the restoring member does not respond");
	}
	else if (awaits_archive(restore))
		(void) announce(restore, NULL, "waiting for the last WAL to be archived");
	else
		return check_member(restore);
	return true;
}

static bool
phase_pause(Restore *restore)
{
	const ClusterView *view;

	if (!restore->is_restoring || !agent_set_pause(&restore->agent, true) ||
		!agent_all_paused(&restore->agent))
		return !is_overdue(restore) || error_set(&restore->error, "could not pause all members");
	view = view_of(restore);
	(void) update(restore, json_pack("{s:s, s:s, s:s}", "phase", "stop", "message",
									 "stopping PostgreSQL", "leader",
									 view->has_leader ? view->leader : view->status.paused_leader));
	return true;
}

/*
 * "latest" on a running cluster promises all of its commits.  Only the primary's clean shutdown
 * completes the last segment, and shows where the WAL ends.
 */
static bool
check_last_commits(Restore *restore)
{
	const json_t *plan = restore->plan;

	if (!has(json_object_get(plan, "request"), "kind", "latest") || !is_set(plan, "had_primary") ||
		is_set(plan, "is_detached") || is_set(plan, "accepts_gap") ||
		number_of(plan, "timeline") != number_of(plan, "left_timeline") ||
		restore_left_timeline(restore->record).is_exact)
		return true;
	error_set(&restore->error,
			  "the primary failed during the restore, so its last commits may not be archived");
	error_hint(&restore->error,
			   "Restore again when there is a primary, or add --accept-data-loss.");
	return false;
}

/* The primary stops first, so that the standbys have all of its WAL. */
static bool
phase_stop(Restore *restore)
{
	const char *leader = text_of(restore->record, "leader");
	bool is_leader = strcmp(leader, restore->name) == 0;
	bool is_leader_down = leader[0] == '\0' || has_reported(restore, "stopped", leader);

	if ((is_leader || is_leader_down) && !stop_and_hold(restore))
		return false;
	if (agent_is_held(&restore->agent) && !has_reported(restore, "stopped", restore->name))
	{
		json_t *left = restore_left_inspect(restore->agent.settings.data_dir,
											(uint32_t) number_of(restore->plan, "left_timeline"));

		(void) update(restore, json_pack("{s:{s:b}, s:{s:o*}}", "stopped", restore->name, true,
										 "ends", restore->name, left));
	}
	if (all_have(restore, "stopped") && restore->is_restoring)
	{
		char now[48];

		if (!check_last_commits(restore))
			return false;
		when_to_text(&(When){ .wall_us = clock_wall_ms() * 1000 }, now);
		(void) update(restore,
					  json_pack("{s:s, s:s, s:s+}", "phase", "recover", "stopped_at", now,
								"message", "restoring backup ", text_of(restore->plan, "label")));
	}
	return true;
}

/* Recovery.progress */
static bool
show_progress(void *context, const char *text)
{
	Restore *restore = context;

	agent_wait(&restore->agent, 0);
	if (clock_now_ms() - restore->progress_ms >= PROGRESS_MS)
	{
		(void) announce(restore, NULL, "%s", text);
		restore->progress_ms = clock_now_ms();
	}
	return is_same_phase(restore->record, restore->agent.record);
}

static bool
load_settings(Restore *restore, Settings *settings)
{
	json_t *config = restore_config(&restore->agent, restore->plan);
	bool ok;

	settings_free(settings);
	settings_init(settings);
	json_object_set(config, "backup", json_object_get(restore->plan, "section"));
	ok = backup_load_settings(restore->agent.ctl, config, settings);
	json_decref(config);
	return ok || error_set(&restore->error, "the configuration is invalid: see the member's log");
}

static uint32_t
highest_timeline(const Restore *restore)
{
	const ClusterView *view = view_of(restore);
	uint32_t highest = (uint32_t) number_of(restore->plan, "highest_timeline");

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
	const json_t *plan = restore->plan;
	LeftTimeline left = restore_left_timeline(restore->record);
	Recovery recovery = { .settings = settings,
						  .plan = json_deep_copy(plan),
						  .config_path = restore->agent.ctl->path,
						  .highest_timeline = highest_timeline(restore),
						  .left_end = is_set(plan, "is_other_system") ? 0 : left.end,
						  .stopped_at = text_of(restore->record, "stopped_at"),
						  .progress = show_progress,
						  .context = restore,
						  .warnings = json_array() };

	if (!is_set(plan, "is_detached") &&
		number_of(plan, "timeline") == number_of(plan, "left_timeline"))
		recovery.minimum_lsn =
			left.is_exact ? left.end : (Lsn) number_of(restore->record, "known_lsn");
	json_array_extend(recovery.warnings, json_object_get(plan, "warnings"));
	restore->progress_ms = clock_now_ms();
	settings_init(settings);
	return recovery;
}

/* Steals the patch, which is NULL after a failure.  An outage of the DCS must not repeat the work. */
static bool
end_recovery(Restore *restore, Recovery *recovery, Settings *settings, json_t *patch)
{
	bool ok = patch != NULL;

	while (ok && is_same_phase(restore->record, restore->agent.record) &&
		   !update(restore, json_incref(patch)))
		agent_wait(&restore->agent, 1000);
	json_decref(patch);
	json_decref(recovery->plan);
	json_decref(recovery->warnings);
	settings_free(settings);
	return ok;
}

/* Invariant (4).  A patch is merged, so it must name the tablespaces that a new choice lacks. */
static json_t *
patch_after_prepare(const Restore *restore, const Recovery *recovery)
{
	json_t *plan = recovery->plan;
	json_t *tablespaces = json_object_get(plan, "tablespaces");
	const char *oid;
	json_t *value;

	json_object_foreach(json_object_get(restore->plan, "tablespaces"), oid, value)
	{
		if (json_object_get(tablespaces, oid) == NULL)
			json_object_set_new(tablespaces, oid, json_null());
	}
	json_object_set(plan, "warnings", recovery->warnings);
	json_object_set_new(plan, "is_prepared", json_true());
	return json_pack("{s:s, s:O, s:n, s:n, s:s}", "phase", "check", "plan", plan, "keeps",
					 "known_lsn", "message", "checking the members again");
}

static bool
phase_prepare(Restore *restore)
{
	Settings settings;
	Recovery recovery;
	json_t *patch = NULL;
	Error cleanup;

	if (!restore->is_restoring)
	{
		if (cluster_find_member(view_of(restore), text_of(restore->plan, "member")) != NULL)
			restore->phase_ms = clock_now_ms();
		return !is_overdue(restore) ||
			   error_set(&restore->error, "the restoring member does not respond");
	}
	recovery = begin_recovery(restore, &settings);
	if (load_settings(restore, &settings) && restore_prepare(&recovery, &restore->error))
		patch = patch_after_prepare(restore, &recovery);
	else if (!restore_unstage(&restore->agent.settings, &cleanup))
		(void) ctl_report(&cleanup);
	return end_recovery(restore, &recovery, &settings, patch);
}

static bool
phase_recover(Restore *restore)
{
	Settings settings;
	Recovery recovery;
	json_t *patch = NULL;

	if (!restore->is_restoring || !agent_is_held(&restore->agent))
		return stop_and_hold(restore);
	recovery = begin_recovery(restore, &settings);
	/* the backup may bring another dynamic configuration */
	if (clear_directories(restore) && load_settings(restore, &settings) &&
		restore_fetch(&recovery, &restore->error) && load_settings(restore, &settings) &&
		restore_recover(&recovery, &restore->error))
		patch = json_pack("{s:s, s:s, s:O, s:s}", "phase", "commit", "last_commit",
						  recovery.last_commit, "warnings", recovery.warnings, "message",
						  "recording the new timeline");
	return end_recovery(restore, &recovery, &settings, patch);
}

/* The way out if the restoring member is lost when the old data can no longer be used. */
static void
end_if_canceled(Restore *restore)
{
	if (is_set(restore->record, "cancel") && is_overdue(restore))
		end(restore, "failed",
			"member \"%s\" did not start with the restored data. Run \"patroni_ctl resume\", and "
			"restore again on another node",
			text_of(restore->plan, "member"));
}

static bool
phase_commit(Restore *restore)
{
	Agent *agent = &restore->agent;

	if (!restore->is_restoring)
		return stop_and_hold(restore);
	if (view_of(restore)->has_leader)
		return error_set(&restore->error, "\"%s\" holds the leader lock", view_of(restore)->leader);
	if (!restore_keys_write(agent, restore->plan, &restore->error) ||
		!restore_files_commit(&agent->settings, &restore->error))
		return false;
	member_files_forget(&agent->settings);
	(void) announce(restore, "start", "starting \"%s\" as the primary", restore->name);
	return true;
}

static bool
phase_start(Restore *restore)
{
	if (!restore->is_restoring)
		return stop_and_hold(restore);
	if (!agent_release(&restore->agent, &restore->error))
		return false;
	agent_request_start(&restore->agent);
	if (is_primary(restore, restore->name) && agent_set_pause(&restore->agent, false))
		(void) announce(restore, "clone", "\"%s\" is the primary; cloning the standbys",
						restore->name);
	else if (is_overdue(restore))
		return error_set(&restore->error,
						 "the restored server is not the primary yet: see its log");
	return true;
}

/* A member that was up at the beginning and does not follow the leader yet; NULL = none. */
static const char *
awaited_standby(const Restore *restore)
{
	const ClusterView *view = view_of(restore);
	const json_t *item;
	size_t i;

	json_array_foreach(json_object_get(restore->record, "members"), i, item)
	{
		const char *name = json_is_string(item) ? json_string_value(item) : "";
		const Member *member = cluster_find_member(view, name);

		/* a key from before the restore says "paused" */
		if (!is_primary(restore, name) &&
			(member == NULL || member->is_paused || member->state != MEMBER_RUNNING ||
			 (strcmp(member->replication_state, "streaming") != 0 && !member->tags.nostream)))
			return name;
	}
	return NULL;
}

static bool
phase_clone(Restore *restore)
{
	const char *name = awaited_standby(restore);
	const Member *member = name != NULL ? cluster_find_member(view_of(restore), name) : NULL;
	bool is_busy = member != NULL && member->progress[0] != '\0' && !member->needs_reinit;

	if (!release_for_clone(restore))
		return false;
	if (is_busy)
		restore->phase_ms = clock_now_ms();
	if (name == NULL)
		end(restore, "done", "the cluster is restored");
	else if (is_set(restore->record, "cancel") || is_overdue(restore))
		end(restore, "done", "the cluster is restored, but member \"%s\" has not joined yet", name);
	else if (restore->is_restoring)
	{
		char text[CLUSTER_NAME_MAX + CLUSTER_PROGRESS_MAX + 32];

		snprintf(text, sizeof(text), "member \"%s\": %s", name,
				 is_busy ? member->progress : "waiting for it to join");
		(void) show_progress(restore, text);
	}
	return true;
}

static bool
phase_return(Restore *restore)
{
	const char *leader = text_of(restore->record, "leader");
	const char *late = awaited(restore, "returned");
	const char *failure = text_of(restore->record, "failure");
	const char *restoring = text_of(restore->plan, "member");
	bool is_discarded = !has(restore->record, "stopped_at", "") &&
						!is_set(json_object_get(restore->record, "keeps"), restoring);
	bool is_leader = strcmp(leader, restore->name) == 0;

	if (!release_with_old_data(restore))
		return false;
	is_leader &= !(is_discarded && restore->is_restoring);
	if (is_leader)
		agent_request_start(&restore->agent);
	if (!is_leader ||
		(is_primary(restore, leader) && agent_server_runs(restore->agent.settings.data_dir)))
		report(restore, "returned", true);
	if ((late != NULL && !is_overdue(restore)) || !agent_set_pause(&restore->agent, false))
		return true;
	if (late != NULL)
		end(restore, "failed", "%s Member \"%s\" has not returned to the old data yet", failure,
			late);
	else if (is_discarded)
		end(restore, "failed",
			"%s The old data of member \"%s\" was discarded; any other members have returned to "
			"theirs",
			failure, restoring);
	else
		end(restore, is_set(restore->record, "cancel") ? "canceled" : "failed",
			"%s The cluster has returned to the old data", failure);
	return true;
}

static const struct
{
	const char *name;
	bool (*run)(Restore *restore);
	bool can_return;
} phases[] = {
	{ "check", phase_check, true },		{ "prepare", phase_prepare, true },
	{ "pause", phase_pause, true },		{ "stop", phase_stop, true },
	{ "recover", phase_recover, true }, { "commit", phase_commit, false },
	{ "start", phase_start, false },	{ "clone", phase_clone, false },
	{ "return", phase_return, false },
};

static void
run_phase(Restore *restore, bool (*run)(Restore *restore), bool can_return)
{
	if (can_return && is_set(restore->record, "cancel"))
	{
		error_set(&restore->error, "canceled by an operator");
		give_up(restore);
		return;
	}
	if (!run(restore))
	{
		error_wrap(&restore->error, "member \"%s\"", restore->name);
		(void) ctl_report(&restore->error);
		if (can_return)
			give_up(restore);
		else
		{
			(void) announce(restore, NULL, "waiting for %s", restore->error.message);
			ctl_sleep(1);
		}
		/* The supervisor then kills pgBackRest's workers, which could write into the old data. */
		if (run == phase_recover)
			exit(CTL_EXIT_ERROR);
	}
	if (run == phase_commit || run == phase_start)
		end_if_canceled(restore);
}

/* False if the record is not that of a running restore. */
static bool
begin_turn(Restore *restore)
{
	if (!is_same_phase(restore->record, restore->agent.record))
		restore->phase_ms = clock_now_ms();
	json_decref(restore->record);
	restore->record = json_incref(restore->agent.record);
	restore->plan = json_object_get(restore->record, "plan");
	restore->is_restoring = has(restore->plan, "member", restore->name);
	error_clear(&restore->error);
	return has(restore->record, "operation", RESTORE_OPERATION) &&
		   rolling_is_running(restore->record);
}

/* The hidden command that the supervisor runs.  Returns the exit code when the restore has ended. */
int
command_restore_agent(Ctl *ctl)
{
	static Restore restore;
	bool ok = agent_open(&restore.agent, ctl);

	restore.name = restore.agent.settings.name;
	while (ok && begin_turn(&restore))
	{
		for (size_t i = 0; i < sizeof(phases) / sizeof(phases[0]); i++)
			if (has(restore.record, "phase", phases[i].name))
				run_phase(&restore, phases[i].run, phases[i].can_return);
		agent_wait(&restore.agent, restore.record == restore.agent.record ? TURN_MS : 0);
	}
	if (ok)
	{
		bool is_restored = has(restore.record, "operation", RESTORE_OPERATION) &&
						   has(restore.record, "state", "done");

		if (!restore_unstage(&restore.agent.settings, &restore.error))
			(void) ctl_report(&restore.error);
		ok = (is_restored ? release_for_clone(&restore) : release_with_old_data(&restore)) ||
			 ctl_report(&restore.error);
	}
	json_decref(restore.record);
	agent_close(&restore.agent);
	return ok ? CTL_EXIT_OK : CTL_EXIT_ERROR;
}
