/*-------------------------------------------------------------------------
 *
 * backup_agent.c
 *      The process that checks the repository and takes backups for a supervisor.
 *
 * It is started by supervisor/backup_driver.c, which logs what it prints.  Results go into the
 * key "backup"; it fails only if it cannot record them.
 *
 * Invariants:
 *  (1) The repository is read before a backup, so one that was completed but not recorded is
 *      not taken again.
 *  (2) The stanza is created automatically only once.  If it disappears, a mount is missing.
 *  (3) It is upgraded only by the cluster that has taken backups into it.  A new cluster of the
 *      same name must not take it over, because that would expire the backups of the old one.
 *-------------------------------------------------------------------------
 */
#include "ctl/backup/backup.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/fields.h"
#include "cluster/text.h"
#include "ctl/local_server.h"

/* Whether archiving is off, and whether it is set up for something else. */
static const char archiving_sql[] =
	"SELECT current_setting('archive_mode') = 'off', current_setting('archive_library') <> '' OR"
	" (reset_val <> '' AND reset_val NOT LIKE 'pgbackrest --config=%/pgbackrest-%/" BACKUP_CONF
	" %')"
	" FROM pg_settings WHERE name = 'archive_command'";

typedef struct Agent
{
	BackupSession *session;
	Settings settings;
	uint64_t system_id; /* of the cluster */
	int percent;		/* as last published; -1 after that has failed */
} Agent;

/* Add an Error, or with NULL its absence, to a new object, and return that. */
static json_t *
with_error(json_t *object, const Error *error)
{
	json_object_set_new(object, "message", cluster_json_text(error != NULL ? error->message : ""));
	json_object_set_new(object, "hint", cluster_json_text(error != NULL ? error->hint : ""));
	return object;
}

/* False if the server is down or archives elsewhere.  Also lets pgBackRest connect the same way. */
static bool
inspect_server(const Agent *agent, bool *is_off, Error *error)
{
	PGconn *conn = local_server_connect(&agent->settings, error);
	PGresult *result = conn != NULL ? local_server_query(conn, archiving_sql, NULL, error) : NULL;
	bool ok = result != NULL;

	*is_off = ok && PQgetvalue(result, 0, 0)[0] == 't';
	if (ok && PQgetvalue(result, 0, 1)[0] == 't')
	{
		ok = error_set(error, "archive_command or archive_library is already set");
		error_hint(
			error,
			"Remove it from the configuration. WAL is kept until the repository is enabled.");
	}
	if (ok && (setenv("PGHOST", PQhost(conn), 1) != 0 || setenv("PGUSER", PQuser(conn), 1) != 0 ||
			   setenv("PGPASSWORD", PQpass(conn), 1) != 0 ||
			   setenv("PGOPTIONS", "-c statement_timeout=0 -c idle_session_timeout=0", 1) != 0))
		ok = error_set(error, "out of memory");
	PQclear(result);
	PQfinish(conn);
	return ok;
}

static bool
answer_trial(Agent *agent)
{
	const json_t *trial = json_object_get(agent->session->state, "trial");
	bool is_off = false;
	Error error;
	bool ok =
		backup_try_section(agent->session, json_object_get(trial, "section"), false, &error) &&
		inspect_server(agent, &is_off, &error);
	json_t *answer =
		json_pack("{s:O, s:b}", "id", json_object_get(trial, "id"), "needs_restart", is_off);

	return backup_patch(agent->session, json_pack("{s:{s:o}}", "answers", agent->settings.name,
												  with_error(answer, ok ? NULL : &error)));
}

static bool
has_backup(const json_t *backups, const char *label)
{
	for (size_t i = 0; i < json_array_size(backups); i++)
		if (strcmp(text_of(json_array_get(backups, i), "label"), label) == 0)
			return true;
	return false;
}

static json_t *
list_backups(const json_t *info)
{
	json_t *list = json_array();
	json_int_t full_at = 0;
	const json_t *backup;
	size_t i;

	json_array_foreach(json_object_get(info, "backup"), i, backup)
	{
		const json_t *times = json_object_get(backup, "timestamp");
		const json_t *sizes = json_object_get(backup, "info");

		if (strcmp(text_of(backup, "type"), "full") == 0)
			full_at = number_of(times, "start");
		json_array_append_new(
			list,
			json_pack("{s:s, s:s, s:O?, s:O?, s:I, s:O?, s:O?, s:o}", "label",
					  text_of(backup, "label"), "type", text_of(backup, "type"), "started_at",
					  json_object_get(times, "start"), "finished_at",
					  json_object_get(times, "stop"), "full_at", full_at, "database_bytes",
					  json_object_get(sizes, "size"), "repository_bytes",
					  json_object_get(json_object_get(sizes, "repository"), "delta"), "system_id",
					  json_sprintf("%" PRIu64, pgbackrest_system_id(info, backup))));
		if (json_array_size(list) > BACKUPS_LISTED)
			json_array_remove(list, 0);
	}
	return list;
}

/* A new patch that lists the repository's backups, and forgets backups and members that are gone. */
static json_t *
listing_patch(const BackupSession *session, const json_t *info)
{
	json_t *backups = list_backups(info);
	json_t *notes = json_pack("{}");
	json_t *members = json_pack("{}");
	const char *name;
	json_t *value;

	json_object_foreach(json_object_get(session->state, "notes"), name, value)
	{
		if (!has_backup(backups, name))
			json_object_set_new(notes, name, json_null());
	}
	json_object_foreach(json_object_get(session->state, "members"), name, value)
	{
		if (cluster_find_member(session->facts.view, name) == NULL)
			json_object_set_new(members, name, json_null());
	}
	return json_pack(
		"{s:I, s:o, s:o, s:o}", "omitted",
		(json_int_t) (json_array_size(json_object_get(info, "backup")) - json_array_size(backups)),
		"backups", backups, "notes", notes, "members", members);
}

/* Any member may have to archive tomorrow.  The leader also notices backups taken or expired by hand. */
static bool
check_repository(Agent *agent)
{
	BackupSession *session = agent->session;
	const char *name = agent->settings.name;
	const char *label = text_of(backup_newest(&session->facts), "label");
	const json_t *before = json_object_get(backup_state_get(&session->facts, "members"), name);
	bool is_leader = cluster_is_leader(session->facts.view, name);
	Error error;
	/* first, because only this has a time limit if the mount hangs */
	json_t *info = pgbackrest_info(&agent->settings, &error);
	bool ok = info != NULL && pgbackrest_check_host(&agent->settings, &error);
	json_t *patch = ok && is_leader ? listing_patch(session, info) : json_pack("{s:{}}", "members");

	if (ok && !is_leader && label[0] != '\0' && !has_backup(json_object_get(info, "backup"), label))
	{
		ok = error_set(&error, "it does not see backup %s", label);
		error_hint(&error, "Mount the same repository on every node.");
	}
	if (!ok && strcmp(error.message, text_of(before, "message")) != 0)
		ctl_fail("this member cannot use the backup repository: %s", error.message);
	if (is_leader)
		json_object_set_new(patch, "running", json_null());
	json_object_set_new(
		json_object_get(patch, "members"), name,
		with_error(json_pack("{s:I}", "digest", (json_int_t) backup_digest(&session->facts)),
				   ok ? NULL : &error));
	json_decref(info);
	return backup_patch(session, patch);
}

/* Invariant (3). */
static bool
upgrade_stanza(const Agent *agent, const json_t *info, Error *error)
{
	static const char *const words[] = { "--no-online", "stanza-upgrade", NULL };
	uint64_t former = strtoull(text_of(agent->session->state, "system_id"), NULL, 10);
	char path[PATH_MAX];
	const json_t *database;
	size_t i;

	json_array_foreach(json_object_get(info, "db"), i, database)
	{
		if ((uint64_t) number_of(database, "system-id") != former)
			continue;
		/* the request brings the stanza back if the upgrade is rolled back before a backup */
		if (number_of(agent->session->state, "full_requested") <=
				number_of(agent->session->state, "served") &&
			backup_request(agent->session, true) == 0)
			return error_set(error, "could not write to the DCS");
		return pgbackrest_run(&agent->settings, words, NULL, error);
	}
	error_set(error,
			  "stanza \"%s\" of the repository belongs to another cluster, with system identifier "
			  "%" PRIu64,
			  text_of(info, "name"), pgbackrest_system_id(info, NULL));
	error_hint(error,
			   "Restore that cluster with \"patroni_ctl restore --latest\", "
			   "or enable another repository. If this cluster is its major upgrade, "
			   "run as postgres: pgbackrest --config=%s --stanza=%s --no-online stanza-upgrade",
			   backup_path(&agent->settings, BACKUP_CONF, path), text_of(info, "name"));
	return false;
}

/* Returns pgbackrest_info() of a stanza that accepts this cluster.  NULL: see "error". */
static json_t *
prepare_stanza(const Agent *agent, Error *error)
{
	static const char *const create[] = { "--no-online", "stanza-create", NULL };
	const Settings *settings = &agent->settings;
	json_t *info;

	if (!pgbackrest_check_host(settings, error))
		return NULL;
	info = pgbackrest_info(settings, error);
	/* invariant (2) */
	if (info == NULL && backup_state_get(&agent->session->facts, "backups") == NULL &&
		pgbackrest_run(settings, create, NULL, error))
		info = pgbackrest_info(settings, error);
	if (info == NULL || pgbackrest_system_id(info, NULL) == agent->system_id ||
		upgrade_stanza(agent, info, error))
		return info;
	json_decref(info);
	return NULL;
}

static bool
is_wanted(const Agent *agent)
{
	return strcmp(text_of(agent->session->facts.section, "repository"),
				  backup_repository(&agent->settings)) == 0;
}

/* PgBackRestWatch.  A backup does not wait for the DCS more than once. */
static bool
publish_progress(void *context, int percent)
{
	Agent *agent = context;

	backup_wait(agent->session, 0);
	if (agent->percent >= 0 && percent > agent->percent)
		agent->percent =
			backup_patch(agent->session, json_pack("{s:{s:i}}", "running", "percent", percent))
				? percent
				: -1;
	return is_wanted(agent);
}

static bool
record_failure(Agent *agent, json_int_t request, const Error *error)
{
	BackupSession *session = agent->session;
	json_t *failure;

	/* if the server has stopped, the supervisor kills this process meanwhile */
	ctl_sleep(1);
	backup_wait(session, 0);
	ctl_fail("could not take a backup: %s", error->message);
	failure =
		json_pack("{s:s, s:I, s:I, s:I, s:I}", "member", agent->settings.name, "at",
				  (json_int_t) session->facts.now, "count",
				  (json_int_t) number_of(json_object_get(session->state, "failure"), "count") + 1,
				  "request", request, "digest", (json_int_t) backup_digest(&session->facts));
	return backup_patch(session,
						json_pack("{s:n, s:o}", "running", "failure", with_error(failure, error)));
}

static bool
run_backup(Agent *agent, const char *type)
{
	BackupSession *session = agent->session;
	const char *const words[] = { "--type", type, "backup", NULL };
	const PgBackRestWatch watch = { publish_progress, agent };
	json_int_t request = number_of(session->state, "requested");
	json_int_t gap = (json_int_t) backup_archive_gap(&session->facts);
	const json_t *backup;
	json_t *patch;
	json_t *info;
	Error error;

	if (!backup_patch(session, json_pack("{s:{s:s, s:s, s:I, s:i}}", "running", "member",
										 agent->settings.name, "type", type, "started_at",
										 (json_int_t) session->facts.now, "percent", 0)))
		return false;
	if (!pgbackrest_run(&agent->settings, words, &watch, &error) ||
		(info = pgbackrest_info(&agent->settings, &error)) == NULL)
		return record_failure(agent, request, &error);
	backup = pgbackrest_newest(info, agent->system_id);
	printf("completed %s backup %s\n", text_of(backup, "type"), text_of(backup, "label"));
	patch = listing_patch(session, info);
	json_object_set_new(json_object_get(patch, "notes"), text_of(backup, "label"),
						json_pack("{s:s, s:s*}", "member", agent->settings.name, "verify_error",
								  json_is_true(json_object_get(backup, "error"))
									  ? "the primary has pages with invalid checksums"
									  : NULL));
	json_object_update_new(patch, json_pack("{s:n, s:n, s:I, s:I, s:o}", "running", "failure",
											"served", request, "gap_lsn", gap, "system_id",
											json_sprintf("%" PRIu64, agent->system_id)));
	json_decref(info);
	return backup_patch(session, patch);
}

static bool
take_backup(Agent *agent)
{
	BackupSession *session = agent->session;
	json_int_t request = number_of(session->state, "requested");
	const char *type;
	json_t *patch;
	json_t *info;
	bool is_off;
	Error error;

	if (backup_state_get(&session->facts, "repository") == NULL &&
		!backup_patch(session,
					  json_pack("{s:s, s:n, s:n, s:n, s:n, s:n, s:n, s:n}", "repository",
								backup_repository(&agent->settings), "system_id", "backups",
								"omitted", "notes", "running", "failure", "members")))
		return false;
	info = prepare_stanza(agent, &error);
	if (info == NULL)
		return record_failure(agent, request, &error);
	patch = listing_patch(session, info); /* invariant (1) */
	json_object_set_new(patch, "running", json_null());
	json_decref(info);
	if (!backup_patch(session, patch))
		return false;
	type = backup_due(&session->facts);
	if (type == NULL || !is_wanted(agent) ||
		!cluster_is_leader(session->facts.view, agent->settings.name))
		return true;
	if (!inspect_server(agent, &is_off, &error))
		return record_failure(agent, request, &error);
	if (!is_off)
		return run_backup(agent, type);
	error_set(&error, "archive_mode is off until PostgreSQL is restarted");
	error_hint(&error, "Unless a rolling restart is in progress, run: patroni_ctl backup enable");
	return record_failure(agent, request, &error);
}

static bool
run_agent(BackupSession *session, bool (*work)(Agent *agent))
{
	Agent agent = { .session = session,
					.system_id = strtoull(session->facts.view->system_identifier, NULL, 10) };
	bool ok;

	if (!backup_load_settings(session->ctl, session->config, &agent.settings))
		return false;
	if (backup_trial_awaits(session->state, agent.settings.name))
		ok = answer_trial(&agent);
	else if (backup_is_enabled(&agent.settings))
		ok = work(&agent);
	else
		ok = session->facts.section == NULL ||
			 ctl_refuse("the section \"backup\" in the DCS names no valid repository");
	settings_free(&agent.settings);
	return ok;
}

/* Answer a trial, or else check this member's access to the repository. */
bool
backup_agent_check(BackupSession *session)
{
	return run_agent(session, check_repository);
}

/* Answer a trial, or else take the backup that is due. */
bool
backup_agent_take(BackupSession *session)
{
	return run_agent(session, take_backup);
}
