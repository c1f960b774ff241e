/*-------------------------------------------------------------------------
 *
 * fence_plan.c
 *      Decides the deadline of the write fence.
 *
 * The first row of the table that matches proposes a deadline, and the limits
 * then shorten it.  docs/internals/fence.md explains both.  fence_input.c gathers
 * the input, and ha_move_fence() applies the result.
 *
 * Invariants, which test/ha/test_fence_plan.c checks for every input:
 *  (1) A deadline never exceeds a limit.
 *  (2) It moves forward only up to a grant, and only for a member that holds
 *      the leader lock or outlives it.
 *  (3) The fence loses its deadline only in a pause that the site lease allows,
 *      and has one again after the pause.
 *  (4) With FENCE_NARROWING it never moves forward.
 *  (5) An inherited fence is within the limits of the process that set it.  Its
 *      deadline is not known, so it is replaced or closed, but not shortened.
 *-------------------------------------------------------------------------
 */
#include "ha/fence_plan.h"

#include <stddef.h>

#define F(name) FENCE_##name

/* A further flag, derived from the input: the fence has no deadline now. */
#define FENCE_UNLIMITED FENCE_FLAGS_END

#define BY_HEARTBEATS "a majority of the members responds to heartbeats"
#define NO_LOCK		  "this member does not hold the leader lock"
#define NO_SITE_LEASE "this member does not hold the site lease"

typedef enum Effect
{
	KEEP,
	AWAIT_GRANTS, /* keep it, and decide again when they end */
	CLOSE,
	SHORTEN, /* to the grants */
	GRANT,
	UNLIMIT,
} Effect;

typedef struct FenceRule
{
	unsigned when;
	unsigned unless;
	Effect then;
	const char *because;
} FenceRule;

static const FenceRule rules[] = {
	{ F(LOCK_LOST), F(PAUSED) | F(OUTLIVES), CLOSE, NO_LOCK },
	{ F(NARROWING), 0, KEEP, NULL },
	{ F(STOPPED), 0, CLOSE,
	  "PostgreSQL is down, and surviving backends must not acknowledge writes" },

	/* a primary that was about to be demoted when the pause began must not write again */
	{ F(PAUSED) | F(PAUSE_APPLIES) | F(PAUSE_OPENS), 0, UNLIMIT, "the cluster is paused" },
	{ F(PAUSED) | F(PAUSE_APPLIES) | F(UNLIMITED), 0, UNLIMIT, "the cluster is paused" },
	{ F(PAUSED) | F(PAUSE_APPLIES), 0, CLOSE,
	  "another member became the leader before the cluster was paused" },

	{ F(STANDBY_CLUSTER), 0, CLOSE, "this is a standby cluster" },
	{ F(SYNC_STARTING), 0, CLOSE,
	  "PostgreSQL is starting, and synchronous replication is not prepared yet" },

	{ F(HELD) | F(PROMISED), 0, CLOSE, "this member has confirmed a primary in failsafe mode" },
	{ F(HELD) | F(IN_DOUBT), F(UNLIMITED), SHORTEN, "the leader lease was shortened" },
	{ F(HELD) | F(SYNC_UNREADY), F(RELEASING), CLOSE,
	  "synchronous replication is not prepared yet" },
	{ F(HELD), F(RELEASING), GRANT, NULL },

	/* the DCS has lost the lock, but no other member can acquire it */
	{ F(OUTLIVES) | F(PRIMARY), F(IN_DOUBT) | F(RELEASING) | F(SYNC_UNREADY), GRANT, NULL },
	{ F(UNLIMITED), 0, CLOSE, NO_LOCK },
	{ F(OUTLIVES), F(HELD), AWAIT_GRANTS, NULL },
	{ F(DCS_READ), F(HELD) | F(UNCONFIRMED), CLOSE, NO_LOCK },

	/* nothing is known yet, so the deadline is still right */
	{ 0, 0, KEEP, NULL },
};

/* The latest of the grants. */
static FencePlan
grant_of(const FenceBounds *bounds)
{
	FencePlan grant = { bounds->dcs_ms, "the leader lock was renewed", true };

	if (bounds->failsafe_ms > grant.deadline_ms)
		grant = (FencePlan){ bounds->failsafe_ms,
							 "all members have confirmed this primary in failsafe mode", true };
	if (bounds->heartbeats_ms > grant.deadline_ms)
		grant = (FencePlan){ bounds->heartbeats_ms, BY_HEARTBEATS, true };
	return grant;
}

/* The earliest of the limits. */
static FencePlan
limit_of(const FenceBounds *bounds)
{
	if (bounds->site_limit_ms < bounds->quorum_limit_ms)
		return (FencePlan){ .deadline_ms = bounds->site_limit_ms,
							.because = bounds->site_limit_ms != FENCE_CLOSED
										   ? "the site lease is valid until then"
										   : NO_SITE_LEASE };
	return (FencePlan){ .deadline_ms = bounds->quorum_limit_ms,
						.because = bounds->quorum_limit_ms != FENCE_CLOSED
									   ? BY_HEARTBEATS
									   : "the heartbeats were interrupted, and the DCS has not "
										 "confirmed the leader lock since" };
}

static FencePlan
proposal_of(const FenceInput *input)
{
	unsigned flags = input->flags | (input->current_ms == FENCE_NEVER ? F(UNLIMITED) : 0);
	FencePlan grant = grant_of(&input->bounds);
	const FenceRule *rule = rules;

	while ((flags & rule->when) != rule->when || (flags & rule->unless) != 0)
		rule++;
	if (rule->then == GRANT)
		return grant;
	if (rule->then == CLOSE)
		return (FencePlan){ FENCE_CLOSED, rule->because, false };
	if (rule->then == UNLIMIT)
		return (FencePlan){ FENCE_NEVER, rule->because, false };
	if (rule->then == SHORTEN && grant.deadline_ms < input->current_ms)
		return (FencePlan){ grant.deadline_ms, rule->because, false };
	return (FencePlan){ input->current_ms, NULL, rule->then == AWAIT_GRANTS };
}

/* Where the fence has to be, and why.  Never fails. */
FencePlan
fence_plan(const FenceInput *input)
{
	FencePlan plan = proposal_of(input);
	FencePlan limit = limit_of(&input->bounds);

	limit.needs_tick = plan.needs_tick;
	if (plan.deadline_ms == FENCE_NEVER && (input->flags & F(SITE_ALLOWS_PAUSE)) == 0)
		return (FencePlan){ FENCE_CLOSED, NO_SITE_LEASE, false };
	if (plan.deadline_ms == FENCE_NEVER)
		return plan;
	if (plan.deadline_ms == FENCE_INHERITED)
		return limit.deadline_ms == FENCE_CLOSED && (input->flags & F(DCS_READ)) != 0 ? limit
																					  : plan;
	return limit.deadline_ms < plan.deadline_ms ? limit : plan;
}

/* The deadline that the bounds alone would allow; FENCE_CLOSED if there is none. */
int64_t
fence_allowed_ms(const FenceBounds *bounds)
{
	int64_t grant_ms = grant_of(bounds).deadline_ms;
	int64_t limit_ms = limit_of(bounds).deadline_ms;

	return grant_ms < limit_ms ? grant_ms : limit_ms;
}
