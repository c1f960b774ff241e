/*-------------------------------------------------------------------------
 *
 * site_version.c
 *      The part of the agent of a standby site that follows a major upgrade.
 *
 * The member is converted by the same steps as a standby of the primary site (ctl/upgrade).
 *-------------------------------------------------------------------------
 */
#include "ctl/site/site_agent.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "cluster/records/operation.h"
#include "cluster/records/order.h"
#include "cluster/records/upgrade_plan.h"
#include "cluster/roster.h"
#include "cluster/text.h"
#include "ctl/upgrade/upgrade.h"
#include "node/site_role.h"

/* In the local DCS: this site's values of the settings that an upgrade has replaced. */
#define BACK_PATCH_KEY "upgraded_config"

/* Load the member's plan, if it has one.  site_version_close() must follow, also after a failure. */
bool
site_version_open(SiteAgent *site)
{
	if ((site->upgrade = malloc(sizeof(Upgrade))) == NULL)
		return error_set(&site->error, "out of memory");
	*site->upgrade = (Upgrade){
		.agent = &site->agent,
		.error = &site->error,
		.texts = json_array(),
		.follower = { .tick = site_agent_tick, .remark = site_agent_remark, .context = site },
	};
	return upgrade_load_plan(site->upgrade);
}

/* Free what site_version_open() has allocated, if it was called. */
void
site_version_close(SiteAgent *site)
{
	if (site->upgrade == NULL)
		return;
	PQfinish(site->upgrade->conn);
	json_decref(site->upgrade->plan);
	json_decref(site->upgrade->texts);
	free(site->upgrade);
	site->upgrade = NULL;
}

/* Forget the texts and the source of the previous round. */
void
site_version_begin_round(SiteAgent *site)
{
	json_array_clear(site->upgrade->texts);
	site->upgrade->follower.source[0] = '\0';
}

/* Take the record from the order, if that has one.  It is valid until the next round. */
void
site_version_use_order(SiteAgent *site)
{
	site->upgrade->record = order_upgrade(site->order);
}

/* Has this member the plan of an upgrade on its disk? */
bool
site_version_has_plan(const SiteAgent *site)
{
	return site->upgrade->plan != NULL;
}

static bool
has_text(const json_t *object, const char *key, const char *text)
{
	return strcmp(text_of(object, key), text) == 0;
}

static bool
use_primary_site(SiteAgent *site)
{
	ConfigProblems problems;
	LocalConfig *local = NULL;
	Settings settings;

	config_problems_init(&problems);
	settings_init(&settings);
	if (local_config_read(&local, site->agent.ctl->path, environ, &problems) &&
		site_role_merge(&settings, local, NULL, &site->role, &problems))
		memcpy(site->upgrade->follower.source, settings.remote.url,
			   sizeof(site->upgrade->follower.source));
	settings_free(&settings);
	local_config_free(local);
	config_problems_free(&problems);
	return site->upgrade->follower.source[0] != '\0' ||
		   error_set(&site->error, "the address of the primary site is not known");
}

/* A member that is down now would have no plan for its conversion. */
static void
report_absent_members(SiteAgent *site)
{
	Upgrade *up = site->upgrade;
	json_t *roster = agent_get_key(up->agent->store, ROSTER_KEY);
	const char *name;
	json_t *entry;

	json_object_foreach(roster, name, entry)
	{
		if (cluster_find_member(view_of(site), name) == NULL)
			(void) site_agent_remark(
				site, KEY_OF(operation, problems),
				upgrade_text(up,
							 "member \"%s\" is down: start it, or run in that site \"patroni_ctl "
							 "forget %s %s\"",
							 name, up->agent->settings.scope, name));
	}
	json_decref(roster);
}

/* Run the checks of a standby, and remark their problems.  False: it could not clean up. */
bool
site_version_check(SiteAgent *site)
{
	Upgrade *up = site->upgrade;

	up->record = order_check(site->order);
	if (cluster_is_leader(view_of(site), up->agent->settings.name))
		report_absent_members(site);
	if (up->agent->settings.multisite.restore_command[0] != '\0')
		(void) site_agent_remark(site, KEY_OF(operation, problems),
								 "multisite.restore_command reads the old version's archive; "
								 "remove it for the upgrade");
	if (!use_primary_site(site) || !upgrade_check(up))
		(void) site_agent_remark(site, KEY_OF(operation, problems), up->error->message);
	return !upgrade_plan_id_is(up->plan, operation_id(up->record)) || upgrade_clean_up(up);
}

/* Prepare for the commit point.  The plan needs a running server, so it is made now. */
StepResult
site_version_get_ready(SiteAgent *site)
{
	Upgrade *up = site->upgrade;
	const char *has_caught_up;

	if (has_text(site_order_report(site->order, site->role.site, up->agent->settings.name), "state",
				 "ready") ||
		!operation_id_is(up->record, order_id(site->order)) ||
		!is_lease_of(site, operation_old_identifier(up->record)))
		return STEP_DONE;
	if (!upgrade_plan_id_is(up->plan, operation_id(up->record)) ||
		!upgrade_exists(up, up->work_dir, "/server.conf"))
	{
		if (!upgrade_make_plan(up))
			return STEP_FAILED;
	}
	has_caught_up =
		upgrade_query(up, upgrade_connect(up),
					  "SELECT pg_last_wal_replay_lsn() - '0/0' > $1::numeric - 16 * 1024 * 1024",
					  upgrade_text(up, "%" PRIu64, lease_of(site)->lsn));
	if (has_caught_up == NULL)
		return STEP_FAILED;
	return strcmp(has_caught_up, "t") == 0 ? STEP_DONE : waits(site, "it lags behind the primary");
}

/* Does the lease name the version that this member does not use? */
bool
site_version_is_other(const SiteAgent *site)
{
	const Upgrade *up = site->upgrade;

	return up->plan != NULL &&
		   is_lease_of(site, upgrade_uses(up, &up->old) ? operation_new_identifier(up->record)
														: upgrade_plan_old_identifier(up->plan));
}

/* The patch that restores this site's values of the settings in "patch".  A new object. */
static json_t *
inverse_of(json_t *patch, const json_t *config)
{
	json_t *inverse = json_pack("{}");
	const char *key;
	json_t *value;

	json_object_foreach(patch, key, value)
	{
		json_t *own = json_object_get(config, key);

		json_object_set_new(inverse, key,
							json_is_object(value) ? inverse_of(value, own)
							: own != NULL		  ? json_incref(own)
												  : json_null());
	}
	return inverse;
}

/* Apply the commands of the WAL archive for the version that the lease names. */
static bool
patch_config(SiteAgent *site)
{
	Upgrade *up = site->upgrade;
	json_t *forward = operation_config_patch(up->record);
	json_t *config = agent_get_key(up->agent->store, "config");
	json_t *back = agent_get_key(up->agent->store, BACK_PATCH_KEY);
	bool is_forward = is_lease_of(site, operation_new_identifier(up->record));
	bool ok = true;

	if (json_object_size(forward) > 0 && is_forward && back == NULL)
		ok = agent_put_key(up->agent, BACK_PATCH_KEY, back = inverse_of(forward, config));
	if (ok && json_object_size(forward) > 0)
		ok = upgrade_patch_config(up, is_forward	 ? forward
									  : back != NULL ? back
													 : operation_back_patch(up->record));
	json_decref(back);
	json_decref(config);
	return ok;
}

/* Change the held member to the version that the lease names. */
StepResult
site_version_convert(SiteAgent *site)
{
	bool is_adopted =
		view_of(site)->has_leader && is_lease_of(site, view_of(site)->system_identifier);

	if (!is_adopted && !patch_config(site))
	{
		error_set(&site->error, "could not write to the DCS");
		return STEP_FAILED;
	}
	if (!site_agent_adopt(site) ||
		(!view_of(site)->has_leader && !site->role.is_primary && !use_primary_site(site)))
		return STEP_FAILED;
	return upgrade_catch_up(site->upgrade);
}

/*
 * If the upgrade ran in this site before a site change, its key is still here.  A standby that was
 * kept needs it for its conversion, which begins when the key no longer names it.
 */
static bool
forget_upgrade(SiteAgent *site)
{
	Upgrade *up = site->upgrade;
	json_t *upgraded = agent_get_key(up->agent->store, UPGRADE_KEY);
	bool ok = agent_put_key(up->agent, BACK_PATCH_KEY, NULL);

	if (operation_keep(upgraded)[0] != '\0')
		ok = ok &&
			 json_object_set(upgraded, KEY_OF(operation, was_kept),
							 json_object_get(upgraded, KEY_OF(operation, keep))) == 0 &&
			 operation_unset_keep(upgraded) == 0 && agent_put_key(up->agent, UPGRADE_KEY, upgraded);
	else if (operation_was_kept(upgraded)[0] == '\0' ||
			 upgrade_is_named(up, upgraded, KEY_OF(operation, was_kept)))
		ok = ok && agent_put_key(up->agent, UPGRADE_KEY, NULL);
	json_decref(upgraded);
	return ok || error_set(up->error, "could not write to the DCS");
}

/* Clean up if the upgrade was undone, or taken back before this member was converted. */
bool
site_version_drop_unused(SiteAgent *site)
{
	Upgrade *up = site->upgrade;

	return up->plan == NULL || upgrade_is_converted(up) ||
		   !is_lease_of(site, upgrade_plan_old_identifier(up->plan)) || upgrade_clean_up(up);
}

/* Remove the data and the keys of the version that is no longer used. */
bool
site_version_finish(SiteAgent *site)
{
	return upgrade_clean_up(site->upgrade) && forget_upgrade(site);
}
