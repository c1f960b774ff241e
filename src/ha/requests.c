/*-------------------------------------------------------------------------
 *
 * requests.c
 *      Requests to the store: one of each purpose at a time, tried again
 *      after a growing pause, forgotten when their reply never comes.
 *      Only renewals of the leader lease overlap: see lease.c.
 *
 *-------------------------------------------------------------------------
 */
#include "ha/internal.h"

/* A reply that does not come within this is not waited for any more. */
static int64_t
patience_ms(const HaNode *node, HaPurpose purpose)
{
	int64_t		usual_ms = 2 * node->settings.retry_timeout_ms;

	if (purpose == FOR_RENEW && ha_renew_timeout_ms(node) > usual_ms)
		return ha_renew_timeout_ms(node) + 1000;
	return usual_ms + 1000;
}

/* Is a request of this purpose under way? */
bool
ha_is_pending(const HaNode *node, HaPurpose purpose)
{
	return node->pending[purpose].id != 0;
}

/* May one be sent now?  If not, a tick is asked for at the right time. */
bool
ha_is_ready(HaNode *node, HaPurpose purpose)
{
	HaPending  *pending = &node->pending[purpose];

	if (pending->id != 0 && node->now_ms - pending->sent_ms > patience_ms(node, purpose))
		pending->id = 0;
	if (pending->id != 0)
	{
		ha_wake(node, pending->sent_ms + patience_ms(node, purpose) + 1);
		return false;
	}
	if (node->now_ms < pending->next_try_ms)
	{
		ha_wake(node, pending->next_try_ms);
		return false;
	}
	return true;
}

/* Append a request; the caller has asked ha_is_ready() and fills in the rest. */
HaAction *
ha_request(HaNode *node, HaPurpose purpose, HaActionKind kind, const char *rule, const char *because)
{
	HaAction   *action = ha_add(node, kind, rule, "%s", because);

	action->request_id = ++node->next_id;
	node->pending[purpose].id = action->request_id;
	node->pending[purpose].sent_ms = node->now_ms;
	node->pending[purpose].ttl_ms = node->settings.ttl_ms;
	return action;
}

/*
 * A renewal has ended: forget those whose answers are of no more use.  After a
 * success these are the older ones, after a refusal all.  Returns whether it is
 * one of the earlier renewals, and has a definite outcome.
 */
static bool
settle_renewals(HaNode *node, uint64_t id, HaOutcome outcome)
{
	size_t		n = sizeof(node->lease.earlier_ids) / sizeof(node->lease.earlier_ids[0]);
	bool		is_earlier = false;

	for (size_t i = 0; i < n; i++)
		is_earlier |= node->lease.earlier_ids[i] == id;
	if (id == 0 || (!is_earlier && node->pending[FOR_RENEW].id != id))
		return false;
	for (size_t i = 0; i < n; i++)
		if (node->lease.earlier_ids[i] == id || outcome == HA_OUTCOME_LOST_RACE ||
			(outcome == HA_OUTCOME_DONE && node->lease.earlier_ids[i] < id))
			node->lease.earlier_ids[i] = 0;
	if (is_earlier && outcome == HA_OUTCOME_LOST_RACE)
		node->pending[FOR_RENEW].id = 0;
	return is_earlier && (outcome == HA_OUTCOME_DONE || outcome == HA_OUTCOME_LOST_RACE);
}

/* What was the request for?  FOR_COUNT: not (any more) one of ours. */
HaPurpose
ha_reply_purpose(HaNode *node, uint64_t id, HaOutcome outcome)
{
	if (settle_renewals(node, id, outcome))
		return FOR_RENEW;
	for (int i = 0; i < FOR_COUNT; i++)
	{
		HaPending  *pending = &node->pending[i];

		if (id == 0 || pending->id != id)
			continue;
		pending->id = 0;
		if (outcome == HA_OUTCOME_DONE)
		{
			pending->failures = 0;
			pending->next_try_ms = 0;
		}
		else
		{
			int64_t		pause_ms = HA_RETRY_MIN_MS;

			for (int n = 0; n < pending->failures && pause_ms < HA_RETRY_MAX_MS; n++)
				pause_ms *= 2;
			if (pause_ms > HA_RETRY_MAX_MS)
				pause_ms = HA_RETRY_MAX_MS;
			pending->failures++;
			pending->next_try_ms = node->now_ms + pause_ms;
			ha_wake(node, pending->next_try_ms);
		}
		return (HaPurpose) i;
	}
	return FOR_COUNT;
}
