/*-------------------------------------------------------------------------
 *
 * quorum_lease.c
 *      The rules of the quorum lease: how long the primary may accept writes, and when
 *      another member knows that it has stopped.
 *
 * A voter promises nothing.  It only tells for how long it has accepted no heartbeat.
 *
 * Invariants:
 *  (1) From before an active key is sent, the fence closes at the latest nine tenths of the
 *      timeout after the sending of the newest heartbeat that a majority has accepted.  While
 *      a write is in doubt, the fence obeys both the old value and the new one.
 *  (2) A series of heartbeats that was interrupted once is over: a later response does not
 *      continue it.  So one instant at which a majority had been silent for the timeout
 *      proves that the fence is closed, and remains closed.
 *  (3) The fence returns to the DCS lease only when an idle key that this process wrote has
 *      been seen.  That write and the one that ends the lease replace the same value by
 *      compare-and-swap, so only one of them succeeds.
 *  (4) The fence outlasts the DCS lease only if the key became active while that lease was
 *      valid.  Nobody acquires the leader key while the key is not idle.
 *
 * heartbeats.c and voters_survey.c decide when to send and to write.
 *-------------------------------------------------------------------------
 */
#include "ha/quorum_lease.h"

/* Covers clocks whose rates differ by up to 5%, twice. */
#define MARGIN_DIVISOR 10

static int64_t
earlier(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

static bool
is_writing(const QuorumLease *lease, VotersState state)
{
	return lease->is_writing && lease->next.state == state;
}

/* How many voters beside the primary make a majority with it.  Half of an even number do not. */
static int
others_needed(int n_voters)
{
	return n_voters / 2;
}

/* Does the fence depend on heartbeats? */
bool
quorum_needs_heartbeats(const QuorumLease *lease)
{
	return lease->mode == QUORUM_HEARTBEATS || is_writing(lease, VOTERS_ACTIVE);
}

/* Until when the responses so far allow writes, with the voters of "key"; 0 = they do not. */
int64_t
quorum_deadline_ms(const QuorumLease *lease, const QuorumKey *key)
{
	int64_t newest_ms = 0;

	for (int i = 0; i < QUORUM_OTHERS_MAX; i++)
	{
		int n_voters = 1;
		int n_answered = 0;

		if ((key->others >> i & 1) == 0)
			continue;
		for (int k = 0; k < QUORUM_OTHERS_MAX; k++)
		{
			if ((key->others >> k & 1) == 0)
				continue;
			n_voters++;
			n_answered += lease->answered_ms[k] >= lease->answered_ms[i];
		}
		if (n_answered >= others_needed(n_voters) && lease->answered_ms[i] > newest_ms)
			newest_ms = lease->answered_ms[i];
	}
	return newest_ms == 0 ? 0 : newest_ms + key->timeout_ms - key->timeout_ms / MARGIN_DIVISOR;
}

/* Until when the fence may be open, if the DCS lease alone would allow "dcs_ms". */
int64_t
quorum_fence_ms(const QuorumLease *lease, int64_t dcs_ms)
{
	if (lease->mode == QUORUM_HEARTBEATS)
		return is_writing(lease, VOTERS_IDLE) ? earlier(dcs_ms, lease->until_ms) : lease->until_ms;
	if (lease->mode == QUORUM_LAPSED || lease->key.state != VOTERS_IDLE)
		return 0;
	return is_writing(lease, VOTERS_ACTIVE) ? earlier(dcs_ms, lease->until_ms) : dcs_ms;
}

/* End the series of heartbeats, if there is one. */
void
quorum_lapse(QuorumLease *lease)
{
	if (!quorum_needs_heartbeats(lease))
		return;
	lease->mode = QUORUM_LAPSED;
	lease->is_writing = is_writing(lease, VOTERS_IDLE);
}

/* Time has passed.  Invariant (2). */
void
quorum_advance(QuorumLease *lease, int64_t now_ms)
{
	if (now_ms >= lease->until_ms)
		quorum_lapse(lease);
}

/* The lease page has "bound_ms".  Unless that is known here, its writer has died. */
void
quorum_inherit(QuorumLease *lease, int64_t bound_ms)
{
	if (bound_ms == 0 || bound_ms == lease->bound_ms)
		return;
	*lease = (QuorumLease){ .mode = QUORUM_LAPSED, .bound_ms = bound_ms };
}

/*
 * Continue the series of a process that has died, whose fence is at "fence_ms".  To be called
 * only for the first key that is seen after quorum_inherit(); "others" are its voters.
 *
 * If bound_ms is that key's serial, no later write was sent.  If the fence is still open, the
 * series was not interrupted, and lasts at least as long.  Invariant (4) holds too: either it held
 * before, or the fence is within the DCS lease.
 */
void
quorum_resume(QuorumLease *lease, uint32_t others, int64_t fence_ms, int64_t now_ms)
{
	if (lease->mode != QUORUM_LAPSED || !lease->is_own || lease->key.serial != lease->bound_ms ||
		fence_ms <= now_ms || fence_ms > now_ms + lease->key.timeout_ms)
		return;
	lease->mode = QUORUM_HEARTBEATS;
	lease->key.others = others;
	lease->until_ms = fence_ms;
}

/* The active key that the fence obeys; while the voters change, "next" counts as well. */
static const QuorumKey *
active_key(const QuorumLease *lease)
{
	return lease->mode == QUORUM_HEARTBEATS ? &lease->key : &lease->next;
}

/* Continue the series of heartbeats as far as the responses allow. */
static void
extend(QuorumLease *lease)
{
	int64_t until_ms = quorum_deadline_ms(lease, active_key(lease));

	if (is_writing(lease, VOTERS_ACTIVE))
		until_ms = earlier(until_ms, quorum_deadline_ms(lease, &lease->next));
	if (quorum_needs_heartbeats(lease) && until_ms > lease->until_ms)
		lease->until_ms = until_ms;
}

/*
 * A voter has accepted the heartbeat that was sent at "sent_ms", after "silent_ms" without one.
 *
 * After a silence of a whole timeout it does not count for another timeout.  If this node's
 * clock has stopped with its virtual machine, all voters report that, and the series ends.
 */
void
quorum_answered(QuorumLease *lease, int other, int64_t sent_ms, int64_t silent_ms, int64_t now_ms)
{
	quorum_advance(lease, now_ms);
	if (quorum_needs_heartbeats(lease) && silent_ms >= active_key(lease)->timeout_ms)
		lease->counts_from_ms[other] = now_ms + active_key(lease)->timeout_ms;
	if (sent_ms < lease->counts_from_ms[other] || sent_ms <= lease->answered_ms[other])
		return;
	lease->answered_ms[other] = sent_ms;
	extend(lease);
}

/*
 * Begin to replace the key with "next", which is active or idle; its serial is filled in,
 * and its number is raised above the key's.  False: that is not allowed now.  On true the caller
 * moves the fence and stores bound_ms in the lease page, and only then sends lease->next.
 */
bool
quorum_write(QuorumLease *lease, QuorumKey next, int64_t now_ms)
{
	quorum_advance(lease, now_ms);
	if (lease->is_writing || now_ms <= lease->bound_ms ||
		(lease->key.state != VOTERS_IDLE && !lease->is_own))
		return false;
	if (next.number <= lease->key.number)
		next.number = lease->key.number + 1;
	next.serial = now_ms;
	if (next.state == VOTERS_ACTIVE)
	{
		int64_t until_ms = quorum_deadline_ms(lease, &next);

		if (lease->mode == QUORUM_LAPSED || now_ms >= until_ms)
			return false;
		lease->until_ms = lease->mode == QUORUM_DCS ? until_ms : earlier(until_ms, lease->until_ms);
		lease->bound_ms = next.serial;
	}
	else if (lease->bound_ms != 0 && lease->bound_ms == lease->key.serial)
		lease->bound_ms++;
	lease->next = next;
	lease->is_writing = true;
	return true;
}

static bool
is_same(const QuorumKey *a, const QuorumKey *b)
{
	return a->state == b->state && a->number == b->number && a->serial == b->serial;
}

/* The DCS shows this key.  The DCS lease of this node is valid until "dcs_ms". */
void
quorum_key_seen(QuorumLease *lease, const QuorumKey *key, int64_t dcs_ms, int64_t now_ms)
{
	quorum_advance(lease, now_ms);
	if (is_same(key, &lease->key))
		return;
	if (!lease->is_writing || !is_same(key, &lease->next))
	{
		quorum_lapse(lease);
		lease->key = *key;
		lease->is_own = key->state == VOTERS_ACTIVE && key->serial != 0 &&
						(key->serial == lease->bound_ms || key->serial + 1 == lease->bound_ms);
		lease->is_writing = false;
		return;
	}
	lease->key = lease->next;
	lease->is_own = true;
	lease->is_writing = false;
	if (key->state == VOTERS_IDLE)
	{
		lease->mode = QUORUM_DCS;
		lease->bound_ms = 0;
	}
	else if (lease->mode == QUORUM_DCS)
		lease->mode = now_ms < dcs_ms ? QUORUM_HEARTBEATS : QUORUM_LAPSED;
	extend(lease);
}

/*
 * A voter responds that it has accepted no heartbeat for "silent_ms".  The question was sent at
 * "sent_ms", after the active key had been seen.  The voter read its clock at an unknown time
 * between then and now, so the later end is assumed for the start of its silence.
 */
void
quorum_survey_note(QuorumSurvey *survey, int voter, int64_t timeout_ms, int64_t sent_ms,
				   int64_t silent_ms, int64_t now_ms)
{
	int64_t excess_ms = silent_ms - timeout_ms;
	int64_t from_ms = now_ms - (excess_ms - excess_ms / MARGIN_DIVISOR);

	if (excess_ms < 0 || from_ms > sent_ms || sent_ms < survey->to_ms[voter])
		return;
	survey->from_ms[voter] = from_ms;
	survey->to_ms[voter] = sent_ms;
}

/*
 * Was there one instant at which the primary cannot have had a majority?  Voter 0 is the
 * primary's own node, which is part of every such majority.  Invariant (2).
 */
bool
quorum_survey_proves_lapse(const QuorumSurvey *survey, int n_voters)
{
	for (int i = 1; i < n_voters; i++)
	{
		int64_t at_ms = survey->to_ms[i];
		int n_silent = 0;

		for (int k = 1; k < n_voters && at_ms != 0; k++)
			n_silent += survey->from_ms[k] <= at_ms && at_ms <= survey->to_ms[k];
		if (n_voters - 1 - n_silent < others_needed(n_voters))
			return true;
	}
	return survey->to_ms[0] != 0;
}
