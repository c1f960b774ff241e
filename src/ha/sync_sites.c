/*-------------------------------------------------------------------------
 *
 * sync_sites.c
 *      Which standbys may be synchronous by their site, and which go first.
 *
 * The modes are Patroni's: docs/ha_multi_dc.rst.  This only narrows the choice;
 * that each change is safe is the business of sync_plan.c.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "ha/sync_plan.h"

static SyncSites
mode_of(const SyncPlanInput *input)
{
	return input->own_site == NULL || input->own_site[0] == '\0' ? SYNC_SITES_ANY : input->sites;
}

static bool
is_local(const SyncPlanInput *input, const SyncCandidate *candidate)
{
	return candidate->site != NULL && strcmp(candidate->site, input->own_site) == 0;
}

/* Is it where the mode wants it most?  One without a site is neither here nor elsewhere. */
static bool
is_preferred(const SyncPlanInput *input, const SyncCandidate *candidate)
{
	SyncSites mode = mode_of(input);

	if (mode == SYNC_SITES_ANY)
		return true;
	if (mode == SYNC_SITES_LOCAL_ONLY || mode == SYNC_SITES_PREFER_LOCAL)
		return is_local(input, candidate);
	return candidate->site != NULL && !is_local(input, candidate);
}

/* Are there sites whose members may not be synchronous? */
bool
sync_sites_exclude(const SyncPlanInput *input)
{
	return mode_of(input) == SYNC_SITES_LOCAL_ONLY || mode_of(input) == SYNC_SITES_REMOTE_ONLY;
}

/* May it be synchronous at all? */
bool
sync_site_allows(const SyncPlanInput *input, const SyncCandidate *candidate)
{
	return !sync_sites_exclude(input) || is_preferred(input, candidate);
}

/*
 * May it vote in a quorum that has enough without it?  The fastest voters let a
 * commit go, so a spare one must be as good as any.
 */
bool
sync_site_allows_spare(const SyncPlanInput *input, const SyncCandidate *candidate)
{
	return mode_of(input) != SYNC_SITES_BALANCED && is_preferred(input, candidate);
}

/* When it is the turn of best_first[index]: the lower the sooner. */
int
sync_site_turn(const SyncPlanInput *input, const SyncCandidate *const *best_first, int index)
{
	const SyncCandidate *candidate = best_first[index];
	int turn = is_preferred(input, candidate) ? 0 : 1;

	if (mode_of(input) != SYNC_SITES_BALANCED)
		return turn;
	if (candidate->site == NULL)
		return 2 * CLUSTER_MEMBERS_MAX;
	for (int i = 0; i < index; i++)
		if (best_first[i]->site != NULL && strcmp(best_first[i]->site, candidate->site) == 0)
			turn += 2;
	return turn;
}
