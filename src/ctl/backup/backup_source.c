/*-------------------------------------------------------------------------
 *
 * backup_source.c
 *      Finds the repository from which a command reads backups.
 *-------------------------------------------------------------------------
 */
#include "ctl/backup/backup.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "config/backup_settings.h"
#include "config/user_repository.h"
#include "ctl/agent.h"
#include "postgres/backup/user_stanza.h"

/* The info of a stanza with the options in "found", as a new reference; NULL on failure.  Blocks. */
json_t *
backup_user_stanza_info(const Settings *settings, const json_t *found, const char *stanza)
{
	json_auto_t *document = json_copy(settings->document);
	Settings other = *settings;
	Error ignored;

	error_clear(&ignored);
	other.document = document;
	if (json_object_set_new(document, "backup",
							json_pack("{s:s, s:s, s:O}", "repository", USER_REPOSITORY_PREFIX,
									  "stanza", stanza, "command",
									  json_object_get(found, "command"))) != 0)
		return NULL;
	return pgbackrest_info(&other, &ignored);
}

/*
 * Has the stanza of archive_command replaced the built-in backups that this node's files still name?
 * On new hosts it may be the other way around, but then the stanza lacks the empty cluster's system.
 * "has_left": this cluster is known to have turned built-in backups off.  Blocks.
 */
static bool
is_user_stanza_current(const Settings *settings, const ClusterView *view, bool has_left)
{
	char command[USER_COMMAND_MAX];
	json_auto_t *found = NULL;
	json_auto_t *info = NULL;

	user_stanza_command(settings, command);
	found = user_stanza_parse(command);
	if (json_object_get(found, "stanza") == NULL)
		return false;
	if (has_left ||
		((info = backup_user_stanza_info(settings, found, text_of(found, "stanza"))) != NULL &&
		 pgbackrest_system_id(info, NULL) == strtoull(view->system_identifier, NULL, 10)))
		return true;
	ctl_warn("using the built-in backups in this node's configuration; for those of "
			 "archive_command, add --stanza %s",
			 text_of(found, "stanza"));
	return false;
}

/* As backup_load_settings(), for settings that are loaded already. */
bool
backup_reload_settings(const Ctl *ctl, const json_t *config, Settings *settings)
{
	settings_free(settings);
	settings_init(settings);
	return backup_load_settings(ctl, config, settings);
}

/* Has the cluster no backups, or only the section of bootstrap.dcs, as on new hosts? */
static bool
has_initial_section(const Ctl *ctl, const CtlGroup *group, const Settings *settings)
{
	const json_t *initial = json_object_get(json_object_get(ctl->document, "bootstrap"), "dcs");

	return !backup_is_enabled(settings) ||
		   json_equal(json_object_get(group->config, "backup"), json_object_get(initial, "backup"));
}

/*
 * Replace the member's settings with those for the repository to read: the option's, or the
 * cluster's.  The node's copy of the section (backup_node.c) is more recent than bootstrap.dcs.
 * If there is none, the settings have no backups.
 */
static bool
find_repository(const Ctl *ctl, const CtlGroup *group, Settings *settings)
{
	const char *wanted = ctl->values[OPTION_REPOSITORY];
	bool is_own = wanted == NULL || strcmp(wanted, backup_repository(settings)) == 0;
	json_t *config;
	bool ok;

	if (is_own && !has_initial_section(ctl, group, settings))
		return true;
	if (!backup_reload_settings(ctl, NULL, settings))
		return false;
	if (backup_is_enabled(settings) &&
		(wanted == NULL || strcmp(wanted, backup_repository(settings)) == 0))
		return true;
	if (is_own)
		return backup_reload_settings(ctl, group->config, settings);
	config = json_deep_copy(group->config);
	ok = json_object_set_new(
			 config, "backup",
			 backup_section_create(ctl->document, wanted, !ctl->flags[OPTION_FORCE])) == 0 &&
		 backup_reload_settings(ctl, config, settings);
	json_decref(config);
	return ok;
}

/* Has this cluster taken backups into the repository?  An empty one on new hosts has not. */
static bool
is_in_use(const CtlCluster *cluster, const char *source)
{
	json_t *state = agent_get_key(cluster->store, "backup");
	bool result =
		strcmp(text_of(state, "repository"), source) == 0 &&
		strcmp(text_of(state, "system_id"), cluster->groups[0].view.system_identifier) == 0;

	json_decref(state);
	return result;
}

/* If the cluster has changed from the saved repository to its own pgBackRest, forget the former. */
static bool
forget_abandoned(const Ctl *ctl, const CtlCluster *cluster, Settings *settings)
{
	const CtlGroup *group = &cluster->groups[0];
	Settings member;
	bool is_abandoned;

	if (ctl->values[OPTION_REPOSITORY] != NULL || ctl->is_citus || !backup_is_enabled(settings))
		return true;
	if (!backup_load_settings(ctl, group->config, &member))
		return false;
	is_abandoned = !backup_is_enabled(&member) &&
				   is_user_stanza_current(&member, &group->view,
										  is_in_use(cluster, backup_repository(settings)));
	settings_free(&member);
	return !is_abandoned || backup_reload_settings(ctl, group->config, settings);
}

/*
 * Give the member's settings the repository of built-in backups that a command reads, with its
 * secrets.  If there is none, the settings have no backups.  Prints its errors.
 */
bool
backup_find_source(const Ctl *ctl, const CtlCluster *cluster, Settings *settings)
{
	const CtlGroup *group = &cluster->groups[0];

	return find_repository(ctl, group, settings) && forget_abandoned(ctl, cluster, settings) &&
		   (!backup_is_enabled(settings) ||
			(backup_key_choose(ctl, backup_section(settings),
							   is_in_use(cluster, backup_repository(settings))) &&
			 backup_cipher_for_reading(ctl, json_object_get(group->config, "backup"),
									   backup_section(settings))));
}
