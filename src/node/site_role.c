/*-------------------------------------------------------------------------
 *
 * site_role.c
 *      The settings that follow from the role of this site.
 *
 * The role is in the key "site" of the local DCS.  It is applied as a change
 * to the dynamic configuration, which is never written back: the standby site
 * gets a section "standby_cluster", and the primary site a permanent slot.
 *
 * A member of the standby site that lacks the section "multisite" still gets
 * "standby_cluster".  Otherwise it would be promoted beside the primary site.
 * Likewise, one of the primary site is not demoted by an old "standby_cluster".
 *-------------------------------------------------------------------------
 */
#include "node/site_role.h"

#include <stdlib.h>
#include <string.h>

#include "config/site_compared.h"
#include "postgres/data_secret.h"

/* Set these keys in a section, which is created if needed.  Takes "keys" over. */
static bool
update_section(json_t *config, const char *name, json_t *keys)
{
	if (!json_is_object(json_object_get(config, name)))
		return json_object_set_new(config, name, keys) == 0;
	return json_object_update_new(json_object_get(config, name), keys) == 0;
}

/* The dynamic configuration with the role applied; malloc'ed, NULL if out of memory. */
static char *
apply_role(const char *dynamic_json, const MultisiteSettings *site, const SiteMirror *role)
{
	json_t *config =
		json_loads(dynamic_json != NULL && dynamic_json[0] != '\0' ? dynamic_json : "{}", 0, NULL);
	const char *slot = site->is_enabled && role->has_slot ? SITE_LINK_NAME : NULL;
	const char *restore = site->restore_command[0] != '\0' ? site->restore_command : NULL;
	char *text = NULL;
	bool ok = true;

	if (role->is_primary)
	{
		json_object_del(config, "standby_cluster");
		if (slot != NULL)
			ok = update_section(config, "slots", json_pack("{s:{s:s}}", slot, "type", "physical"));
	}
	else
		ok = update_section(config, "standby_cluster",
							json_pack("{s:s, s:s, s:s?, s:s*}", "host", role->host, "port",
									  role->port, "primary_slot_name", slot, "restore_command",
									  restore));
	if (ok)
		text = json_dumps(config, JSON_COMPACT);
	json_decref(config);
	return text;
}

/*
 * Let "patroni_ctl check" compare the passwords of both sites.  The checksum is published in the
 * witness DCS, which lacks its key, and it is too short to confirm a guess even with the key.
 */
static void
add_password_checksum(Settings *settings)
{
	json_t *compared = json_loads(settings->ha.multisite.compared, 0, NULL);
	char text[3 * sizeof(settings->superuser.password) + 16];
	char extended[SITE_COMPARED_MAX] = "";
	char checksum[SECRET_TEXT_SIZE];

	snprintf(text, sizeof(text), "passwords\n%s\n%s\n%s", settings->superuser.password,
			 settings->replication.password, settings->rewind.password);
	if (compared != NULL && data_secret_derive(settings->data_dir, text, checksum) &&
		json_object_set_new(compared, PASSWORDS_COMPARED, json_stringn(checksum, 4)) == 0 &&
		json_dumpb(compared, extended, sizeof(extended), JSON_COMPACT) < sizeof(extended))
		memcpy(settings->ha.multisite.compared, extended, sizeof(extended));
	explicit_bzero(text, sizeof(text));
	json_decref(compared);
}

/*
 * As settings_merge(), for a member whose site has this role.  Without a role (!role->exists) the
 * result is that of settings_merge().  On false, the caller frees *settings and does not use it.
 */
bool
site_role_merge(Settings *settings, const LocalConfig *local, const char *dynamic_json,
				const SiteMirror *role, ConfigProblems *problems)
{
	ConfigProblems again; /* has the warnings a second time */
	char *text;
	bool ok;

	if (!settings_merge(settings, local, dynamic_json, problems))
		return false;
	if (!role->exists)
		return true;
	config_problems_init(&again);
	text = apply_role(dynamic_json, &settings->multisite, role);
	ok = text != NULL && settings_merge(settings, local, text, &again);
	if (ok)
		add_password_checksum(settings);
	else
		config_problems_append(problems, &again);
	config_problems_free(&again);
	free(text);
	return ok;
}
