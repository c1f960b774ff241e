/*-------------------------------------------------------------------------
 *
 * planned_loss.c
 *      Would a requested change of the primary empty its unlogged tables?
 *
 * The primary asks this for each switchover, failover or site switchover, whoever has requested
 * it.  The worker finds the answer (worker/unlogged_check.c) while the checkpoint for that request
 * runs.  If the supervisor has control, no process can look, and the request goes on.
 *-------------------------------------------------------------------------
 */
#include "ha/internal.h"

/* An accepted loss is only reported, so the request does not wait long for its description. */
#define DESCRIPTION_WAIT_MS 1000

/*
 * Ask for the request with this version of its key.  NULL: the answer is still missing.  Otherwise
 * the loss in words that follow "it", or "" for none; the text is static or part of the node.
 */
const char *
ha_unlogged_loss(HaNode *node, uint64_t version, bool is_accepted)
{
	int64_t until_ms;

	if (node->home != HA_HOME_WORKER || !node->postgres.checks_unlogged ||
		node->postgres.is_in_recovery || node->settings.accept_unlogged_loss)
		return "";
	if (node->switchover.unlogged_version != version)
	{
		node->switchover.unlogged_version = version;
		node->switchover.unlogged_asked_ms = node->now_ms;
	}
	if (node->postgres.unlogged_version == version)
		return node->postgres.unlogged_loss;
	if (!is_accepted)
		return NULL;
	until_ms = node->switchover.unlogged_asked_ms + DESCRIPTION_WAIT_MS;
	if (node->now_ms >= until_ms)
		return "";
	ha_wake(node, until_ms);
	return NULL;
}

/* The version for which the worker is to set HaPostgres.unlogged_loss; 0 = none. */
uint64_t
ha_unlogged_check_wanted(const HaNode *node)
{
	uint64_t version = node->switchover.unlogged_version;

	if (version == 0 || (node->view.failover.exists && node->view.failover.version == version))
		return version;
	return ha_site_switchover_is_requested(node) &&
				   node->site.witness.versions[SITE_KEY_REQUEST] == version
			   ? version
			   : 0;
}
