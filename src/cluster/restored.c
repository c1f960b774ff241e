/*-------------------------------------------------------------------------
 *
 * restored.c
 *      What the timeline history says about restores of the cluster.
 *-------------------------------------------------------------------------
 */
#include "cluster/restored.h"

#include "cluster/text.h"

/*
 * Has a restore abandoned this timeline (0 = unknown)?  A member on it must not be promoted, even
 * on request.  cluster_timeline() does not tell, because a restore can skip any number of IDs.
 */
bool
cluster_is_restored_after(const ClusterView *view, uint32_t timeline)
{
	for (int i = view->n_history - 1; timeline != 0 && i >= 0; i--)
	{
		const char *digit = text_after(view->history[i].reason, RESTORED_REASON);
		uint64_t restored = 0;

		while (digit != NULL && *digit >= '0' && *digit <= '9' && restored <= UINT32_MAX)
			restored = restored * 10 + (uint64_t) (*digit++ - '0');
		if (restored > timeline)
			return true;
		if (view->history[i].timeline <= timeline)
			break;
	}
	return false;
}
