/*-------------------------------------------------------------------------
 *
 * upgrade_steps.c
 *      What a member does in each phase of a major upgrade.  The table is at the end.
 *
 * A step is repeated until it is reported, possibly by a new process after a reboot.
 *
 * Invariants:
 *  (1) The commit point is the change to the phase "adopt" or "back-adopt".  All members are held
 *      then, so no HA loop sees the system identifier change.
 *  (2) No new data directory is used by the member before the commit point.
 *  (3) A standby is converted only if it stopped at the primary's shutdown checkpoint, has all
 *      of the primary's files and can read them.  Otherwise it is cloned, and its old data is kept.
 *  (4) Data that a server has used is removed only by "finish", on a member that leads or streams.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "cluster/records/operation.h"
#include "cluster/records/upgrade_plan.h"
#include "cluster/text.h"
#include "ctl/order/site_operation.h"
#include "postgres/marks/advanced_slots.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

#define ADVANCED_SLOTS_BYTES_MAX (16 * 1024 * 1024) /* for the highest max_wal_senders */

#define STREAMS_SQL "SELECT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')"

static StepResult
result_of(bool ok)
{
	return ok ? STEP_DONE : STEP_FAILED;
}

static StepResult
waits(Upgrade *up, const char *reason)
{
	error_set(up->error, "%s", reason);
	return STEP_WAITS;
}

static StepResult
fails(Upgrade *up, const char *reason)
{
	error_set(up->error, "%s", reason);
	return STEP_FAILED;
}

static StepResult
written(Upgrade *up, bool ok)
{
	return ok ? STEP_DONE : waits(up, "could not write to the DCS");
}

static const ClusterView *
view_of(const Upgrade *up)
{
	return store_view(up->agent->store);
}

static bool
leads(const Upgrade *up)
{
	return cluster_is_leader(view_of(up), up->agent->settings.name);
}

static bool
has_begun(const Upgrade *up, const char *phase)
{
	return phase_has_begun(&up->loop.record, phase);
}

/* A DCS key that lives until the end of the step; NULL if there is none. */
static json_t *
read_key(Upgrade *up, const char *name)
{
	json_t *value = agent_get_key(up->agent->store, name);

	return json_array_append_new(up->texts, value) == 0 ? value : NULL;
}

/* The record as of the commit point, likewise.  The standby site has it from the witness. */
static const json_t *
read_upgraded(Upgrade *up)
{
	return up->follower.context != NULL ? up->record : read_key(up, UPGRADE_KEY);
}

/* Wait until the query returns true on this member. */
static StepResult
await(Upgrade *up, const char *sql, const char *parameter, const char *otherwise)
{
	const char *value = upgrade_query(up, upgrade_connect(up), sql, parameter);

	if (value == NULL)
		return STEP_WAITS;
	return strcmp(value, "t") == 0 ? STEP_DONE : waits(up, otherwise);
}

/* Start the server if the HA loop does not, and wait until it accepts writes or streams. */
static StepResult
await_service(Upgrade *up)
{
	PostmasterFile file;

	if (agent_is_paused(up->agent))
		agent_request_start(up->agent);
	if (!postmaster_file_read(up->agent->settings.data_dir, &file) ||
		strcmp(file.status, "ready") != 0)
		return waits(up, "PostgreSQL has not started; see the member's log");
	if (leads(up))
		return await(up, "SELECT NOT pg_is_in_recovery()", NULL, "it has not been promoted");
	return await(up, STREAMS_SQL, NULL, "it neither leads nor streams");
}

/* --- before the commit point --- */

static StepResult
check_member(void *context)
{
	Upgrade *up = context;

	return result_of(upgrade_check(up));
}

static StepResult
pause_cluster(void *context)
{
	Upgrade *up = context;

	if (!agent_set_pause(up->agent, true) || !agent_all_paused(up->agent))
		return waits(up, "not all members have seen the pause");
	return STEP_DONE;
}

static StepResult
checkpoint(Upgrade *up)
{
	return result_of(upgrade_query(up, upgrade_connect(up), "CHECKPOINT", NULL) != NULL);
}

static StepResult
prepare_primary(void *context)
{
	Upgrade *up = context;
	const char *consumers;

	if (!leads(up))
		return fails(up, "it is no longer the leader");
	if (pause_cluster(up) != STEP_DONE)
		return STEP_WAITS;
	consumers = upgrade_consumers_before(up, NULL);
	if (consumers == NULL || !upgrade_save_role_settings(up))
		return STEP_FAILED;
	if (consumers[0] != '\0' &&
		!upgrade_update(up, json_pack("{s:s}", KEY_OF(operation, consumers), consumers)))
		return written(up, false);
	return checkpoint(up);
}

static StepResult
prepare_standby(void *context)
{
	Upgrade *up = context;
	StepResult result = await(
		up, "SELECT pg_last_wal_replay_lsn() - '0/0' > $1::numeric - 16 * 1024 * 1024",
		upgrade_text(up, "%" PRIu64, view_of(up)->status.optime), "it lags behind the primary");

	return result == STEP_DONE ? checkpoint(up) : result;
}

static const char *
advanced_slots_path(Upgrade *up)
{
	return upgrade_text(up, "%s/" ADVANCED_SLOTS_FILE, up->agent->settings.data_dir);
}

static bool
allow_advancing_slots(Upgrade *up)
{
	int fd;

	(void) mkdir(upgrade_text(up, "%s/" ADVANCED_SLOTS_DIRECTORY, up->agent->settings.data_dir),
				 0750);
	fd = open(advanced_slots_path(up), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	return (fd >= 0 && close(fd) == 0) || upgrade_file_error(up, "create", advanced_slots_path(up));
}

/* Name the slots that the shutdown has advanced, and allow no more.  False: the DCS has failed. */
static bool
report_advanced_slots(Upgrade *up)
{
	char *names = file_read(advanced_slots_path(up), ADVANCED_SLOTS_BYTES_MAX, NULL);
	char *rest = names;
	const char *name;
	bool ok = true;

	while (ok && (name = strsep(&rest, "\n")) != NULL && name[0] != '\0')
		ok = upgrade_remark(up, KEY_OF(operation, notes),
							upgrade_text(up,
										 "replication slot \"%s\" was advanced past its consumer's "
										 "position, to the end of the WAL; no change was skipped",
										 name));
	free(names);
	if (ok)
		(void) unlink(advanced_slots_path(up));
	return ok;
}

/* The checkpoint is recorded now, because pg_upgrade starts the old server and moves it. */
static StepResult
stop_primary(void *context)
{
	Upgrade *up = context;
	ControlFile control;
	StepResult result;

	if (agent_server_runs(up->old.data_dir) &&
		!(allow_advancing_slots(up) && upgrade_pause_pgbouncer(up)))
		return STEP_FAILED;
	upgrade_citus_end_sessions(up);
	result = phase_loop_stop_and_hold(&up->loop);
	if (result == STEP_WAITS && agent_server_runs(up->old.data_dir) &&
		operation_consumers(up->record)[0] != '\0')
		return waits(up,
					 upgrade_text(up, "%s; it may be waiting for the consumers of the slots: %s",
								  up->error->message, operation_consumers(up->record)));
	if (result != STEP_DONE)
		return result;
	if (!report_advanced_slots(up))
		return written(up, false);
	if (!control_file_load(up->old.data_dir, &control, up->error))
		return STEP_FAILED;
	if (control.state != HA_CONTROL_SHUTDOWNED)
		return fails(up, "the primary was not shut down cleanly");
	return written(up, upgrade_update(up, json_pack("{s:I, s:b}", KEY_OF(operation, checkpoint),
													(json_int_t) control.checkpoint_lsn,
													KEY_OF(operation, primary_is_held), true)));
}

static StepResult
upgrade_primary(void *context)
{
	Upgrade *up = context;

	if (upgrade_exists(up, up->work_dir, UPGRADE_BEGUN))
		return fails(up, "pg_upgrade was interrupted");
	/* only this process knows that no reboot has lost what pg_upgrade has not flushed */
	up->has_upgraded = upgrade_write(up, upgrade_text(up, "%s" UPGRADE_BEGUN, up->work_dir), "") &&
					   (upgrade_has_citus(up) ? upgrade_citus_convert(up, &up->old)
											  : upgrade_pg_upgrade(up, &up->old, false)) &&
					   upgrade_verify_primary(up);
	return result_of(up->has_upgraded);
}

static StepResult
replay_shutdown(void *context)
{
	Upgrade *up = context;
	StepResult result;

	if (!agent_server_runs(up->old.data_dir))
		return fails(up, "PostgreSQL has stopped");
	result = await(up, "SELECT pg_last_wal_replay_lsn() - '0/0' > $1::numeric",
				   upgrade_text(up, "%" PRId64, operation_checkpoint(up->record)),
				   "it has not replayed the primary's shutdown checkpoint");
	return result == STEP_DONE ? checkpoint(up) : result;
}

static StepResult
save_seed(void *context)
{
	Upgrade *up = context;
	char first_wal[PATH_MAX];
	const char *digest = NULL;
	ControlFile control;

	if (!up->has_upgraded)
		return fails(up, "the upgrade was interrupted");
	return result_of(
		control_file_load(up->new.data_dir, &control, up->error) &&
		wal_path(first_wal, ".", control.checkpoint_timeline, control.checkpoint_lsn, &control,
				 up->error) &&
		upgrade_save_seed(up, &digest) && upgrade_copy_own_files(up, &up->new) &&
		upgrade_sync(up) &&
		upgrade_update(up, json_pack("{s:s, s:s, s:s, s:i}", KEY_OF(operation, seed), digest,
									 KEY_OF(operation, first_wal), first_wal,
									 KEY_OF(operation, new_identifier),
									 upgrade_text(up, "%" PRIu64, control.system_identifier),
									 KEY_OF(operation, from), up->old.major)));
}

/* Has the old standby stopped exactly where the primary did? */
static bool
is_at_shutdown(Upgrade *up, const json_t *record)
{
	Lsn lsn = operation_checkpoint(record);
	ControlFile control;

	if (!upgrade_enable_old(up, true) || !control_file_load(up->old.data_dir, &control, up->error))
		return false;
	return (control.state == HA_CONTROL_SHUTDOWNED_IN_RECOVERY && control.checkpoint_lsn == lsn &&
			strcmp(upgrade_text(up, "%" PRIu64, control.system_identifier),
				   operation_old_identifier(record)) == 0) ||
		   error_set(up->error,
					 "the standby was not shut down cleanly at the primary's checkpoint %X/%X",
					 LSN_ARGS(lsn));
}

static StepResult
stop_standby(void *context)
{
	Upgrade *up = context;
	StepResult result = phase_loop_stop_and_hold(&up->loop);

	return result == STEP_DONE ? result_of(is_at_shutdown(up, up->record)) : result;
}

/* --- after the commit point --- */

/* Apply a change with the commands of the WAL archive to the dynamic configuration. */
bool
upgrade_patch_config(Upgrade *up, const json_t *change)
{
	char *patch = json_dumps(change, 0);
	char *text = patch != NULL ? dynamic_patch(view_of(up)->config_json, patch, up->error) : NULL;
	json_t *config = text != NULL ? json_loads(text, 0, NULL) : NULL;
	bool ok = config != NULL && (json_equal(config, read_key(up, "config")) ||
								 agent_put_key(up->agent, "config", config));

	json_decref(config);
	free(text);
	free(patch);
	return ok;
}

/* The keys of held members expire, but the new primary has to keep WAL for them. */
static bool
retain_slots(Upgrade *up)
{
	const json_t *members = operation_members(up->record);
	json_t *status = json_pack("{s:i, s:[]}", "optime", 0, "retain_slots");
	char slot[64];
	bool ok;

	for (size_t i = 0; i < json_array_size(members); i++)
	{
		member_slot_name(json_string_value(json_array_get(members, i)), slot);
		json_array_append_new(json_object_get(status, "retain_slots"), json_string(slot));
	}
	/* adopt_identifier() has left the names of the users' slots there */
	(void) json_object_update_missing(status, read_key(up, "status"));
	ok = agent_put_key(up->agent, "status", status);
	json_decref(status);
	return ok;
}

static bool
adopt(Upgrade *up, const char *identifier)
{
	return agent_put_key(up->agent, UPGRADE_KEY, up->record) &&
		   upgrade_patch_config(up, operation_config_patch(up->record)) &&
		   agent_put_key(up->agent, "failsafe", NULL) &&
		   adopt_identifier(up->agent->store, identifier);
}

static StepResult
adopt_new(void *context)
{
	Upgrade *up = context;

	return written(up, adopt(up, operation_new_identifier(up->record)) && retain_slots(up));
}

static bool
awaits_standbys(const Upgrade *up)
{
	const char *name;
	json_t *report;

	if (up->agent->settings.synchronous_mode == SYNC_MODE_OFF || upgrade_is_overdue(up))
		return false;
	json_object_foreach(operation_reports(up->record), name, report)
	{
		const Member *member = cluster_find_member(view_of(up), name);

		if (strcmp(name, up->agent->settings.name) != 0 &&
			strcmp(name, operation_keep(up->record)) != 0 &&
			json_object_get(operation_cloned(up->record), name) == NULL &&
			(member == NULL || !(member->tags.nosync || member->tags.nofailover)))
			return true;
	}
	return false;
}

/*
 * The leader key can exist before the worker knows that it holds the lock.  Only a member that
 * knows it records the pause (ha/pause.c).  In synchronous mode the fence also needs the /sync key,
 * which adopt_identifier() has deleted.
 */
static bool
resume_would_close_fence(const Upgrade *up)
{
	const Settings *settings = &up->agent->settings;
	const ClusterView *view = view_of(up);

	return strcmp(view->status.paused_leader, settings->name) != 0 ||
		   (settings->synchronous_mode != SYNC_MODE_OFF &&
			strcmp(view->sync.leader, settings->name) != 0);
}

static StepResult
start_primary(void *context)
{
	Upgrade *up = context;
	StepResult result;

	if (agent_is_held(up->agent))
		return upgrade_switch(up, &up->new);
	result = await_service(up);
	if (result == STEP_DONE)
		result = site_step_confirm(&up->loop);
	if (result == STEP_DONE && leads(up) && agent_is_paused(up->agent) && !upgrade_is_overdue(up) &&
		resume_would_close_fence(up))
		return waits(up, "the primary has not confirmed the leader lock and its synchronous state");
	if (result == STEP_DONE && awaits_standbys(up))
		result = await(up,
					   "SELECT EXISTS (SELECT FROM pg_stat_replication WHERE sync_state IN "
					   "('sync', 'quorum'))",
					   NULL, "there is no synchronous standby");
	/* the clients of Citus need all groups, so they wait until the phase "resume" */
	if (result != STEP_DONE || upgrade_has_citus(up))
		return result;
	return written(up, upgrade_resume_pgbouncer(up));
}

static bool
link_standby(Upgrade *up, PGconn *leader, const json_t *upgraded)
{
	if (upgrade_query(up, leader, "SELECT pg_catalog.pg_read_binary_file($1, 0, 1, false)",
					  operation_first_wal(upgraded)) == NULL)
		return error_wrap(up->error, "the leader does not have all WAL since the upgrade");
	return is_at_shutdown(up, upgraded) && upgrade_remove_side(up, &up->new) &&
		   upgrade_apply_seed(up, leader, operation_seed(upgraded)) &&
		   upgrade_copy_own_files(up, &up->new) &&
		   upgrade_write(up, upgrade_text(up, "%s/standby.signal", up->new.data_dir), "") &&
		   upgrade_verify_standby(up) && upgrade_sync(up);
}

/* Move a held standby to the new version.  Invariant (3). */
static StepResult
convert_standby(Upgrade *up)
{
	PGconn *leader;
	bool is_linked;
	bool is_connected;

	if (upgrade_is_converted(up))
		return upgrade_switch(up, &up->new);
	leader = upgrade_connect_leader(up);
	is_linked = leader != NULL && link_standby(up, leader, read_upgraded(up));
	is_connected = is_linked;
	if (!is_linked && leader != NULL)
		is_connected = upgrade_query(up, leader, "SELECT 1", NULL) != NULL;
	PQfinish(leader);
	if (!is_connected)
	{
		up->loop.phase_ms = view_of(up)->has_leader ? up->loop.phase_ms : clock_now_ms();
		return STEP_WAITS;
	}
	if (!is_linked)
	{
		(void) upgrade_remark(
			up, KEY_OF(operation, notes),
			upgrade_text(up, "it is cloned instead of converted: %s", up->error->message));
		(void) upgrade_update(
			up, json_pack("{s:{s:b}}", KEY_OF(operation, cloned), up->agent->settings.name, true));
	}
	return is_linked || upgrade_prepare_clone(up, &up->new) ? upgrade_switch(up, &up->new)
															: STEP_FAILED;
}

static StepResult
start_standby(void *context)
{
	Upgrade *up = context;

	if (upgrade_is_named(up, up->record, KEY_OF(operation, keep)))
		return STEP_DONE;
	if (agent_is_held(up->agent))
		return convert_standby(up);
	/* a clone begins when the cluster is resumed */
	if (!upgrade_exists(up, up->new.data_dir, "/PG_VERSION"))
		return STEP_DONE;
	if (view_of(up)->has_leader)
		return await_service(up);
	if (upgrade_is_overdue(up))
		agent_request_start(up->agent);
	return waits(up, "the cluster has no leader");
}

static StepResult
resume_cluster(void *context)
{
	Upgrade *up = context;

	if (agent_set_pause(up->agent, false) && upgrade_resume_pgbouncer(up))
		return STEP_DONE;
	up->loop.phase_ms = clock_now_ms(); /* it must not stay paused after an outage of the DCS */
	return written(up, false);
}

/* pg_upgrade transfers most statistics from PostgreSQL 18 on. */
static StepResult
analyze(void *context)
{
	Upgrade *up = context;
	const char *hint = "run \"vacuumdb --all --analyze-only\"";

	if (await(up, "SELECT NOT pg_is_in_recovery()", NULL, hint) != STEP_DONE)
		return STEP_WAITS;
	if (upgrade_list_extensions(up) &&
		upgrade_run(up, up->new.bin_dir,
					UPGRADE_WORDS("vacuumdb", "--all", "--analyze-in-stages", "--jobs=2",
								  up->new.major >= 18 ? "--missing-stats-only" : "")))
		return result_of(upgrade_analyze_parents(up));
	return result_of(error_wrap(up->error, "%s", hint));
}

/* Once the new primary has run, a failover is possible.  Returns true if the record is behind. */
bool
upgrade_follow_leader(Upgrade *up)
{
	const char *leader = view_of(up)->leader;

	if (!has_begun(up, "start") || !view_of(up)->has_leader ||
		strcmp(leader, operation_leader(up->record)) == 0)
		return false;
	(void) upgrade_update(up, json_pack("{s:s}", KEY_OF(operation, leader), leader));
	return true;
}

/* --- returning to the old version --- */

/* An interrupted conversion can leave one. */
static bool
stop_temporary_server(Upgrade *up)
{
	return !agent_server_runs(up->new.data_dir) ||
		   agent_stop_server(up->new.data_dir, SIGQUIT, UPGRADE_STOP_MS, up->error);
}

/* Release a held member on the old version. */
static StepResult
return_to_old(Upgrade *up)
{
	if (upgrade_is_converted(up))
		return agent_stop_server(up->new.data_dir, SIGINT, UPGRADE_STOP_MS, up->error) &&
					   (upgrade_exists(up, up->old.data_dir, "/global/pg_control") ||
						upgrade_prepare_clone(up, &up->old))
				   ? upgrade_switch(up, &up->old)
				   : STEP_FAILED;
	if (!agent_stop_server(up->old.data_dir, SIGINT, UPGRADE_STOP_MS, up->error) ||
		!upgrade_remove_side(up, &up->new) || !upgrade_enable_old(up, true))
		return STEP_FAILED;
	upgrade_citus_revert(up);
	return STEP_RELEASE;
}

/*
 * Release a held member with the version that the cluster has, without a running record.
 * Returns STEP_DONE only for the standby that is kept.
 */
StepResult
upgrade_catch_up(Upgrade *up)
{
	const char *identifier = view_of(up)->system_identifier;
	const json_t *upgraded = read_upgraded(up);

	if (up->plan == NULL)
		return STEP_RELEASE;
	if (!upgrade_remove_scratch(up))
		return STEP_FAILED;
	if (identifier[0] == '\0')
		return waits(up, "the DCS has no system identifier, so the cluster's version is unknown");
	if (strcmp(identifier, upgrade_plan_old_identifier(up->plan)) == 0)
		return return_to_old(up);
	if (upgrade_uses(up, &up->new))
		return STEP_RELEASE;
	if (strcmp(identifier, operation_new_identifier(upgraded)) != 0)
		return waits(up,
					 "the DCS has no record of this upgrade; see docs/internals/major-upgrade.md");
	if (upgrade_is_named(up, upgraded, KEY_OF(operation, leader)))
		return upgrade_switch(up, &up->new);
	return upgrade_is_named(up, upgraded, KEY_OF(operation, keep))
			   ? result_of(stop_temporary_server(up))
			   : convert_standby(up);
}

static bool
has_paused_cluster(const Upgrade *up)
{
	return has_begun(up, "pause") || has_begun(up, "back-pause");
}

/*
 * The HA loop does not end a shutdown during a pause.  So one that is stuck is made immediate
 * after half of the timeout, which leaves the rest for the start.  False: it is still in progress.
 */
static bool
end_shutdown(Upgrade *up)
{
	const char *directory = up->agent->settings.data_dir;
	PostmasterFile file;

	if (!agent_server_runs(directory) || !postmaster_file_read(directory, &file) ||
		strcmp(file.status, "stopping") != 0)
		return true;
	return clock_now_ms() - up->loop.phase_ms > operation_step_timeout_ms(up->record) / 2 &&
		   agent_stop_server(directory, SIGQUIT, 1000, up->error);
}

static StepResult
undo(void *context)
{
	Upgrade *up = context;
	bool was_primary = upgrade_is_named(up, up->record, KEY_OF(operation, primary));

	if (was_primary &&
		!upgrade_update(up, json_pack("{s:b}", KEY_OF(operation, primary_is_held), false)))
		return STEP_WAITS;
	if (!report_advanced_slots(up))
		return written(up, false);
	if (agent_is_held(up->agent))
		return upgrade_catch_up(up);
	if (has_paused_cluster(up) && !end_shutdown(up))
		return waits(up, "PostgreSQL does not stop");
	if (upgrade_plan_id_is(up->plan, operation_id(up->record)) && !upgrade_clean_up(up))
		return STEP_FAILED;
	if (!has_paused_cluster(up) || !agent_is_paused(up->agent))
		return STEP_DONE;
	/* the HA loop starts the others after the resume, and repairs them if necessary */
	return was_primary && (leads(up) || !view_of(up)->has_leader) ? await_service(up) : STEP_DONE;
}

/* A primary that is still held accepts no writes, so the others need not wait for it (ha/pause.c). */
static StepResult
undo_pause(void *context)
{
	Upgrade *up = context;
	json_t *status = read_key(up, "status");
	StepResult result;

	if (operation_primary_is_held(up->record) &&
		strcmp(view_of(up)->status.paused_leader, operation_primary(up->record)) == 0 &&
		json_object_del(status, "paused_leader") == 0 &&
		!agent_put_key(up->agent, "status", status))
		return written(up, false);
	result = has_paused_cluster(up) ? resume_cluster(up) : STEP_DONE;
	return result == STEP_DONE && upgrade_is_named(up, up->record, KEY_OF(operation, primary))
			   ? site_step_withdraw(&up->loop)
			   : result;
}

static StepResult
check_kept(void *context)
{
	Upgrade *up = context;

	if (up->plan == NULL || !agent_is_held(up->agent))
		return fails(up, "it is not stopped on the old version");
	return result_of(is_at_shutdown(up, up->record) && stop_temporary_server(up) &&
					 upgrade_rehearse_old(up));
}

static StepResult
check_plan(void *context)
{
	Upgrade *up = context;

	if (up->plan == NULL)
		return fails(up, "it has no directories for the old version; remove the member first");
	return result_of(upgrade_run(up, up->old.bin_dir, UPGRADE_WORDS("postgres", "--version")) ||
					 error_wrap(up->error, "install PostgreSQL %d again", up->old.major));
}

static StepResult
stop_for_return(void *context)
{
	Upgrade *up = context;

	if (leads(up) && agent_server_runs(up->new.data_dir) && !upgrade_pause_pgbouncer(up))
		return STEP_FAILED;
	return view_of(up)->has_leader && !leads(up) ? waits(up, "the primary has not stopped")
												 : phase_loop_stop_and_hold(&up->loop);
}

/*
 * Is this slot of the kept standby a copy whose consumer may have advanced on the new version?  A
 * slot that is still listed without a position has not been used there.
 */
static bool
is_outdated_copy(Upgrade *up, const char *directory)
{
	const ClusterStatus *status = &view_of(up)->status;
	const char *name = strrchr(directory, '/') + 1;
	const json_t *declared =
		json_object_get(json_object_get(read_key(up, "config"), "slots"), name);
	char *mark = file_read(upgrade_text(up, "%s/patroni_origin", directory), 1024, NULL);
	bool has_mark = mark != NULL && strncmp(mark, "cluster", 7) != 0;
	bool is_local = has_mark && strncmp(mark, "local", 5) == 0;

	free(mark);
	if (is_local)
		return false;
	for (int i = 0; i < status->n_slots; i++)
	{
		const ClusterSlot *listed = &status->slots[i];

		if (listed->kind != CLUSTER_SLOT_OTHER && strcmp(listed->name, name) == 0)
			return listed->lsn != CLUSTER_SLOT_NO_LSN &&
				   (listed->kind != CLUSTER_SLOT_PERMANENT ||
					strcmp(text_of(declared, "type"), "logical") == 0);
	}
	return has_mark;
}

/*
 * A consumer that resumed at its position from the new version would skip changes.  Without the
 * slot it gets an error, and the verdict reports the loss.  The server removes directories with the
 * suffix ".tmp" when it starts (StartupReplicationSlots() in slot.c).
 */
static bool
remove_outdated_copies(Upgrade *up)
{
	const char *slots = upgrade_text(up, "%s/pg_replslot", up->old.data_dir);
	glob_t found = { 0 };
	bool ok = true;

	(void) glob(upgrade_text(up, "%s/*", slots), 0, NULL, &found);
	for (size_t i = 0; ok && i < found.gl_pathc; i++)
	{
		const char *path = found.gl_pathv[i];

		if (strchr(strrchr(path, '/'), '.') == NULL && is_outdated_copy(up, path))
			ok = rename(path, upgrade_text(up, "%s.tmp", path)) == 0 ||
				 upgrade_file_error(up, "rename", path);
	}
	globfree(&found);
	return ok && directory_sync(slots, up->error);
}

static StepResult
adopt_old(void *context)
{
	Upgrade *up = context;

	/* adopt() removes the positions from the list */
	if (!remove_outdated_copies(up))
		return STEP_WAITS;
	return written(up, adopt(up, operation_old_identifier(up->record)) &&
						   agent_put_key(up->agent, "voters", NULL) &&
						   agent_set_pause(up->agent, false));
}

static StepResult
promote_kept(void *context)
{
	Upgrade *up = context;
	StepResult result = agent_is_held(up->agent) ? return_to_old(up) : site_step_confirm(&up->loop);

	if (result == STEP_DONE && !operation_has_site_is_lost(up->agent->record))
		result = await_service(up);
	return result == STEP_DONE ? resume_cluster(up) : result;
}

static StepResult
rejoin_old(void *context)
{
	Upgrade *up = context;

	return agent_is_held(up->agent) ? return_to_old(up) : STEP_DONE;
}

/* --- finishing --- */

static StepResult
await_member(void *context)
{
	Upgrade *up = context;

	if (agent_is_held(up->agent))
	{
		StepResult result = upgrade_catch_up(up);

		if (result == STEP_DONE)
			return convert_standby(up);
		return result == STEP_FAILED ? STEP_WAITS : result;
	}
	if (data_mark_is_locked(up->agent->settings.data_dir))
		up->loop.phase_ms = clock_now_ms(); /* a clone takes as long as it takes */
	return await_service(up);
}

static StepResult
clean_up(void *context)
{
	Upgrade *up = context;

	return result_of(upgrade_clean_up(up));
}

static StepResult
forget_upgrade(void *context)
{
	Upgrade *up = context;

	return written(up, json_object_size(operation_problems(up->record)) > 0 ||
						   agent_put_key(up->agent, UPGRADE_KEY, NULL));
}

/* In the phases "back-*", the record's leader is the standby that was kept. */
const Phase upgrade_phases[] = {
	{ "site-check", PHASE_REVERSIBLE, site_upgrade_check, NULL, "check",
	  .message = "checking the members of the other site", .only_with = KEY_OF(operation, sites) },
	{ "check", PHASE_REVERSIBLE, check_member, check_member, "pause",
	  .message = "checking the members and rehearsing the schema", .collects_problems = true },
	{ "pause", PHASE_REVERSIBLE, prepare_primary, prepare_standby, "site-pause",
	  .message = "pausing automatic failover", .awaits_groups = true },
	{ "site-pause", PHASE_REVERSIBLE, site_upgrade_pause, NULL, "citus-block",
	  .message = "pausing site failover", .only_with = KEY_OF(operation, sites) },
	{ "citus-block", PHASE_REVERSIBLE, upgrade_citus_block, NULL, "citus-idle",
	  .message = "blocking distributed commits", .only_with = KEY_OF(operation, groups),
	  .awaits_groups = true },
	{ "citus-idle", PHASE_REVERSIBLE, upgrade_citus_verify_idle, NULL, "stop",
	  .message = "checking that no distributed commit is incomplete",
	  .only_with = KEY_OF(operation, groups), .awaits_groups = true },
	{ "stop", PHASE_REVERSIBLE, stop_primary, NULL, "pg_upgrade", .message = "stopping the primary",
	  .awaits_groups = true },
	{ "pg_upgrade", PHASE_REVERSIBLE, upgrade_primary, replay_shutdown, "seed",
	  .message = "running pg_upgrade; the standbys serve reads" },
	{ "seed", PHASE_REVERSIBLE, save_seed, stop_standby, "site-claim",
	  .message = "stopping the standbys" },
	{ "site-claim", PHASE_REVERSIBLE, site_upgrade_claim, NULL, "adopt",
	  .message = "announcing the new version to the other site",
	  .only_with = KEY_OF(operation, sites) },
	{ "adopt", PHASE_NEEDS_LEADER, adopt_new, NULL, "start",
	  .message = "committing to the new version" },
	{ "start", PHASE_NEEDS_LEADER, start_primary, start_standby, "resume",
	  .message = "starting the primary and converting the standbys" },
	{ "resume", PHASE_BEST_EFFORT, resume_cluster, resume_cluster, "analyze",
	  .message = "resuming automatic failover", .awaits_groups = true },
	{ "analyze", PHASE_BEST_EFFORT, analyze, NULL, NULL,
	  .message = "collecting planner statistics; the cluster accepts writes" },

	{ "undo", PHASE_BEST_EFFORT, undo, undo, "undo-resume",
	  .message = "returning to the previous state" },
	{ "undo-resume", PHASE_BEST_EFFORT, undo_pause, undo_pause, NULL,
	  .message = "returning to the previous state", .awaits_groups = true },

	{ "back-check", PHASE_REVERSIBLE, check_kept, check_plan, "back-pause",
	  .message = "checking the standby that was kept" },
	{ "back-pause", PHASE_REVERSIBLE, pause_cluster, NULL, "back-site",
	  .message = "pausing automatic failover", .awaits_groups = true },
	{ "back-site", PHASE_REVERSIBLE, site_upgrade_back, NULL, "back-stop",
	  .message = "pausing site failover", .only_with = KEY_OF(operation, sites) },
	{ "back-stop", PHASE_REVERSIBLE, stop_for_return, stop_for_return, "back-adopt",
	  .message = "stopping the new version", .awaits_groups = true },
	{ "back-adopt", PHASE_NEEDS_LEADER, adopt_old, NULL, "back-start",
	  .message = "committing to the old version" },
	{ "back-start", PHASE_NEEDS_LEADER, promote_kept, NULL, "back-clone",
	  .message = "promoting the standby that was kept" },
	{ "back-clone", PHASE_BEST_EFFORT, rejoin_old, rejoin_old, NULL,
	  .message = "returning the other members to the old version" },

	{ "site-finish", PHASE_REVERSIBLE, site_upgrade_finish, NULL, "finish",
	  .message = "finishing the upgrade in the other site", .only_with = KEY_OF(operation, sites) },
	{ "finish", PHASE_REVERSIBLE, await_member, await_member, "remove",
	  .message = "waiting for all members to stream on the cluster's version" },
	{ "remove", PHASE_BEST_EFFORT, clean_up, clean_up, "forget",
	  .message = "removing the data of the other version" },
	{ "forget", PHASE_BEST_EFFORT, forget_upgrade, NULL, NULL,
	  .message = "removing the data of the other version" },
	{ .name = NULL },
};
