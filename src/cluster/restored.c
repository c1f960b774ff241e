/*-------------------------------------------------------------------------
 *
 * restored.c
 *      What the timeline history says about restores of the cluster.
 *-------------------------------------------------------------------------
 */
#include "cluster/restored.h"

#include "cluster/text.h"

/* The timeline that a restore has begun at this entry; 0 if it is an ordinary promotion. */
uint32_t
restored_timeline(const TimelineHistory *entry)
{
	const char *digit = text_after(entry->reason, RESTORED_REASON);
	uint64_t restored = 0;

	while (digit != NULL && *digit >= '0' && *digit <= '9' && restored <= UINT32_MAX)
		restored = restored * 10 + (uint64_t) (*digit++ - '0');
	return restored <= UINT32_MAX ? (uint32_t) restored : UINT32_MAX;
}

/*
 * Has a restore abandoned this timeline (0 = unknown)?  A member on it must not be promoted, even
 * on request.  cluster_timeline() does not tell, because a restore can skip any number of IDs.
 */
bool
cluster_is_restored_after(const ClusterView *view, uint32_t timeline)
{
	for (int i = view->n_history - 1; timeline != 0 && i >= 0; i--)
	{
		if (restored_timeline(&view->history[i]) > timeline)
			return true;
		if (view->history[i].timeline <= timeline)
			break;
	}
	return false;
}
