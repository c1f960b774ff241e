/*-------------------------------------------------------------------------
 *
 * restore_keys.c
 *      Makes the DCS describe the restored data.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/records/restore_plan.h"
#include "cluster/text.h"
#include "cluster/voters.h"
#include "config/isolated.h"
#include "ctl/agent.h"
#include "ctl/backup/backup.h"

#define CACHE_FILE "patroni.dynamic.json"

/* Set in "config" what "current" has and "initial" does not. */
static void
apply_edits(json_t *config, json_t *current, const json_t *initial)
{
	const char *key;
	json_t *value;

	json_object_foreach(current, key, value)
	{
		if (json_is_object(value) && json_is_object(json_object_get(config, key)))
			apply_edits(json_object_get(config, key), value, json_object_get(initial, key));
		else if (!json_equal(value, json_object_get(initial, key)))
			json_object_set(config, key, value);
	}
}

/* The dynamic configuration of a new cluster, as a new reference; NULL without memory. */
json_t *
restore_initial_config(const Ctl *ctl)
{
	char *document = json_dumps(ctl->document, JSON_COMPACT);
	LocalConfig *local = document != NULL ? local_config_from_json(document) : NULL;
	char *text = local != NULL ? settings_initial_dynamic(local) : NULL;
	json_t *config = text != NULL ? json_loads(text, 0, NULL) : NULL;

	free(text);
	local_config_free(local);
	free(document);
	return config;
}

/*
 * Do the built-in backups continue in the repository that was read?  The stanza of the cluster's
 * present one would not accept another system.  The user's own repository is only read.
 */
static bool
takes_section(const json_t *plan)
{
	return !user_repository_is(plan_section(plan)) &&
		   (!plan_is_other_repository(plan) || plan_is_other_system(plan));
}

/*
 * The dynamic configuration of the restored cluster, which the caller frees.  A cluster that was
 * set up on new hosts takes the one in the restored backup (supervisor/cache.c), if that is there
 * yet, with its own edits.
 */
json_t *
restore_config(const Agent *agent, const json_t *plan)
{
	json_t *config = agent_get_key(agent->store, "config");
	char path[PATH_MAX];
	json_t *saved;

	if (plan_is_other_system(plan) &&
		path_join(path, sizeof(path), agent->settings.data_dir, CACHE_FILE) &&
		(saved = json_load_file(path, 0, NULL)) != NULL)
	{
		json_t *initial = restore_initial_config(agent->ctl);

		json_object_del(saved, "standby_cluster");
		backup_secrets_recover(agent->ctl->document, saved, agent->settings.data_dir);
		apply_edits(saved, config, initial);
		json_decref(initial);
		json_decref(config);
		config = saved;
	}
	if (takes_section(plan))
		json_object_set(config, "backup", plan_section(plan));
	else if (plan_is_other_system(plan))
		json_object_del(config, "backup");
	json_object_set_new(config, "pause", json_true());
	/* a copy with a repository of its own remains isolated from the original's */
	if (restore_isolates(plan) &&
		(text_of(config, ISOLATION_KEY)[0] == '\0' || user_repository_is(plan_section(plan))))
		json_object_set(config, ISOLATION_KEY, json_object_get(plan_section(plan), "repository"));
	return config;
}

/* Frees "value". */
static bool
put(Agent *agent, const char *name, json_t *value)
{
	bool ok = value != NULL && agent_put_key(agent, name, value);

	json_decref(value);
	return ok;
}

/* Frees "text". */
static bool
put_text(Agent *agent, const char *name, char *text)
{
	bool ok = text != NULL && put(agent, name, json_loads(text, 0, NULL));

	free(text);
	return ok;
}

/* These keys keep a member that has missed the restore from being promoted. */
static bool
write_timeline(Agent *agent, uint32_t timeline, RestoreHistory *history)
{
	const TimelineHistory *last = &history->entries[history->count - 1];
	TakenTimeline taken = { .timeline = timeline,
							.parent = last->timeline,
							.lsn = last->switch_lsn };
	int n_written;

	memcpy(taken.name, agent->settings.name, sizeof(taken.name));
	return put_text(agent, "promotions", taken_to_text(&taken, 1)) &&
		   put_text(agent, "history",
					history_to_key(history->entries, history->count, &n_written)) &&
		   put(agent, "sync", json_pack("{s:s, s:n}", "leader", taken.name, "sync_standby"));
}

/* A supervisor that starts without the DCS would use the original's configuration in the backup. */
static bool
write_config(Agent *agent, const json_t *plan)
{
	json_t *config = restore_config(agent, plan);
	char *text = json_dumps(config, JSON_COMPACT);
	bool is_isolated = text_of(config, ISOLATION_KEY)[0] != '\0';
	Error error;
	bool ok =
		put(agent, "config", config) && text != NULL &&
		(!is_isolated || scratch_put_file(agent->settings.data_dir, CACHE_FILE, text, &error) ||
		 ctl_report(&error));

	free(text);
	return ok;
}

static bool
is_copy(const json_t *plan)
{
	return plan_is_copy(plan) && takes_section(plan);
}

/*
 * The new key "backup" lists no backup, so the next leader takes a full one unless it is a copy.
 * It keeps the notes, because the repository does not record which backups failed verification,
 * and what "backup enable" has recorded, such as the passphrases of former repositories.
 */
static bool
write_backup_state(Agent *agent, const json_t *plan)
{
	static const char *const kept[] = { "passphrases", "derived", "chosen" };
	json_t *old = agent_get_key(agent->store, "backup");
	json_t *state;

	if (is_copy(plan))
		state = json_pack("{s:s, s:s}", "repository", text_of(plan_section(plan), "repository"),
						  "role", "copy");
	else
		state = json_pack("{s:O*, s:O*}", "repository", json_object_get(old, "repository"), "notes",
						  json_object_get(old, "notes"));
	for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++)
		if (json_object_get(old, kept[i]) != NULL)
			json_object_set(state, kept[i], json_object_get(old, kept[i]));
	json_decref(old);
	return put(agent, "backup", state);
}

/*
 * Without this key, the restored primary waits for heartbeat_timeout (ha/voters_survey.c).  So it stays
 * if the former primary has ended its quorum lease and shut down, as after "stop-cluster".
 */
static bool
clear_voters(Agent *agent)
{
	Voters voters;

	voters_from_text(&voters, store_view(agent->store)->voters_json);
	return (voters.state == VOTERS_IDLE && restore_left_timeline(agent->record).is_exact) ||
		   agent_put_key(agent, "voters", NULL);
}

/*
 * Replace the keys that describe the old data.  No member may be the leader.  This can be repeated
 * after a failure.
 */
bool
restore_keys_write(Agent *agent, const json_t *plan, Error *error)
{
	RestoreHistory history = { 0 };
	uint32_t timeline = 0;
	char path[PATH_MAX];
	bool ok = restore_history_load(agent->settings.data_dir, &timeline, &history, error);

	if (ok &&
		!(write_config(agent, plan) && adopt_identifier(agent->store, plan_identifier(plan)) &&
		  write_timeline(agent, timeline, &history) && clear_voters(agent) &&
		  agent_put_key(agent, "failsafe", NULL) && write_backup_state(agent, plan)))
		ok = error_set(error, "could not write to the DCS");
	/* the server starts archiving before the backup agent has read the key */
	if (ok && is_copy(plan))
		ok = file_replace(backup_path(&agent->settings, BACKUP_COPY, path), "", 0, 0600, error);
	free(history.entries);
	return ok;
}
