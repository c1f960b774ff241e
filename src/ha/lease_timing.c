/*-------------------------------------------------------------------------
 *
 * lease_timing.c
 *      The times that follow from the length of the leader lease.
 *-------------------------------------------------------------------------
 */
#include "ha/internal.h"

#define MARGIN_MIN_MS		 100
#define MARGIN_DIVISOR		 20
#define REST_LEFT_MS		 5000 /* at least, of its session, when an idle member renews it */
#define RENEW_TIMEOUT_MIN_MS 200
#define VOTE_TIMEOUT_MIN_MS	 300
#define VOTE_TIMEOUT_MAX_MS	 2000

/* How much earlier than "ttl_ms" the fence closes, because the clock rates of two hosts differ. */
int64_t
ha_margin_ms(int64_t ttl_ms)
{
	return ha_max(ttl_ms / MARGIN_DIVISOR, MARGIN_MIN_MS);
}

/* Does another member lead, with no switchover requested?  Then only our member key is at stake. */
static bool
is_idle(const HaNode *node)
{
	return !node->lease.is_held && !node->lease.is_giving_away && !node->dcs.is_silent &&
		   !node->view.failover.exists && node->view.has_leader && !ha_is_named_leader(node);
}

/*
 * The times for the current settings and the last grant of the DCS.
 *
 * Two renewals can fail before the lease expires.  An idle member omits every third,
 * unless that leaves little time.  When the leader key disappears it is then overdue
 * and renews during the election, so a new leader does not start with an old session.
 *
 * A renewal stays open until the previous one expires; meanwhile src/dcs repeats its
 * requests on other connections.  Those of the leader lease overlap and stay open
 * longer, because a later response still opens the fence for a while.
 */
HaTiming
ha_timing(const HaNode *node)
{
	const HaSettings *settings = &node->settings;
	int64_t lease_ms = settings->ttl_ms - settings->ttl_ms * node->grant.lacks / 1000;
	int64_t session_ms =
		node->grant.session_ms > 0 ? ha_min(node->grant.session_ms, lease_ms) : lease_ms;
	int64_t renew_ms = ha_min(session_ms / 3, settings->loop_wait_ms);
	int64_t timeout_ms;

	if (is_idle(node) && session_ms - renew_ms * 3 / 2 >= REST_LEFT_MS)
		renew_ms = renew_ms * 3 / 2;
	timeout_ms = ha_max(lease_ms - renew_ms, node->lease.is_held ? lease_ms * 4 / 5 : 0);
	return (HaTiming){
		.lease_ms = lease_ms,
		.renew_ms = renew_ms,
		.renew_timeout_ms = ha_max(timeout_ms, RENEW_TIMEOUT_MIN_MS),
		.late_ms = ha_min(settings->ttl_ms / 6, settings->retry_timeout_ms),
		.overlap_ms = lease_ms / 4,
		.vote_ms = settings->ttl_ms / 2,
		.urgent_vote_ms = settings->ttl_ms / 3,
		.vote_timeout_ms =
			ha_min(ha_max(settings->ttl_ms / 6, VOTE_TIMEOUT_MIN_MS), VOTE_TIMEOUT_MAX_MS),
		.handover_ms = ha_min(settings->ttl_ms, HA_HANDOVER_WAIT_MS),
	};
}
