/*-------------------------------------------------------------------------
 *
 * mode.c
 *      Decides whether the cluster is paused, and whether it is a standby cluster.
 *
 * The configuration in the DCS says both.  A process that has just got control may
 * have read an older version than the one before it, and would stop a server that is
 * paused or demote one that was promoted.  So it inherits the newer answer for a while.
 *-------------------------------------------------------------------------
 */
#include "ha/internal.h"

#define INHERIT_MS 5000 /* no longer, because the versions of a restored DCS start again */

/* Is the inherited mode from a newer configuration than the one that this process has read? */
bool
ha_mode_is_inherited(const HaNode *node)
{
	return node->mode.inherited.version > node->view.config_version &&
		   node->now_ms < node->seen.born_ms + INHERIT_MS;
}

/* The version of the configuration that says whether the cluster is paused; 0 = unknown. */
uint64_t
ha_pause_version(const HaNode *node)
{
	return ha_mode_is_inherited(node) ? node->mode.inherited.version : node->view.config_version;
}

/* Likewise for the role of the site, which changes without the configuration. */
bool
ha_site_role_is_inherited(const HaNode *node)
{
	return node->mode.inherited.site_term > node->site.mirror.term &&
		   node->now_ms < node->seen.born_ms + INHERIT_MS;
}

/* Put the mode that is in force into the settings.  Called in each step. */
void
ha_mode_settle(HaNode *node)
{
	HaMode *mode = &node->mode;
	bool is_inherited = ha_mode_is_inherited(node);

	if (node->now_ms >= node->seen.born_ms + INHERIT_MS || ha_has_caught_up(node))
		mode->inherited.is_fence_open = false;
	node->settings.is_paused = is_inherited ? mode->inherited.is_paused : mode->has_pause;
	node->settings.is_standby_cluster =
		mode->has_standby_section &&
		!((is_inherited || ha_site_role_is_inherited(node)) && mode->inherited.is_promoted) &&
		!mode->inherited.is_fence_open;
}

/* Note the mode of the settings that have just been read. */
void
ha_mode_configured(HaNode *node)
{
	if (node->mode.has_pause && !node->settings.is_paused)
		node->mode.resumed_ms = node->now_ms;
	node->mode.has_pause = node->settings.is_paused;
	node->mode.has_standby_section = node->settings.is_standby_cluster;
	ha_mode_settle(node);
}

/* Add the mode to the saved state.  False: no memory. */
bool
ha_mode_save(const HaNode *node, json_t *saved)
{
	uint64_t term =
		ha_site_role_is_inherited(node) ? node->mode.inherited.site_term : node->site.mirror.term;
	json_t *mode = json_pack("{s:b, s:b, s:I}", "is_paused", node->settings.is_paused,
							 "is_standby_cluster", node->settings.is_standby_cluster,
							 "config_version", (json_int_t) ha_pause_version(node));

	return json_object_update_new(saved, mode) == 0 &&
		   (term == 0 ||
			json_object_set_new(saved, "site_term", json_integer((json_int_t) term)) == 0);
}

/* Inherit the mode from "saved", which may be NULL.  The lease has been loaded. */
void
ha_mode_load(HaNode *node, const json_t *saved)
{
	const json_t *is_standby = json_object_get(saved, "is_standby_cluster");
	HaMode *mode = &node->mode;

	mode->inherited.version = (uint64_t) ha_max(ha_saved_int(saved, "config_version"), 0);
	mode->inherited.site_term = (uint64_t) ha_max(ha_saved_int(saved, "site_term"), 0);
	mode->inherited.is_paused = json_is_true(json_object_get(saved, "is_paused"));
	mode->inherited.is_promoted = json_is_false(is_standby);
	mode->inherited.is_fence_open =
		is_standby == NULL && node->lease.left_fence_ms > node->seen.born_ms;
}

/* Is the cluster paused, as far as this node knows? */
bool
ha_is_paused(const HaNode *node)
{
	return node->settings.is_paused;
}
