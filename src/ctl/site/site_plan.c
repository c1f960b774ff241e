/*-------------------------------------------------------------------------
 *
 * site_plan.c
 *      The rules by which a member follows the other site.  See site_plan.h.
 *-------------------------------------------------------------------------
 */
#include "ctl/site/site_plan.h"

#include <stddef.h>

#define AWAITS_RESUME "waiting until the primary site is resumed"
#define AWAITS_LEADER "waiting for a leader with the new data"
#define HAS_MISSED \
	"this member has missed the operation; give it an empty data_dir and the bin_dir of the " \
	"primary site's version, and restart its supervisor"

/* The first rule that matches applies.  The last one always does. */
const FollowRule follow_rules[] = {
	{ { .fail = FOLLOW_HAS_LEASE }, FOLLOW_WAIT, "the witness DCS has no site lease" },

	{ { .hold = FOLLOW_IS_HELD | FOLLOW_NEEDS_VERSION, .fail = FOLLOW_IS_CLEARING },
	  FOLLOW_CONVERT,
	  "the primary site runs another version" },
	{ { .hold = FOLLOW_IS_HELD | FOLLOW_HAS_UPGRADE_PLAN,
		.fail = FOLLOW_IS_CLEARING | FOLLOW_IS_SUPERSEDED },
	  FOLLOW_CONVERT,
	  "the change of the version is incomplete" },
	{ { .hold = FOLLOW_IS_HELD, .fail = FOLLOW_IS_CLEARING | FOLLOW_IS_SUPERSEDED },
	  FOLLOW_RELEASE,
	  "there is no data to replace" },
	{ { .hold = FOLLOW_IS_HELD, .fail = FOLLOW_HAS_RESTORE_PLAN },
	  FOLLOW_RETURN,
	  "there is no order to replace the data" },
	{ { .hold = FOLLOW_IS_HELD, .fail = FOLLOW_IS_CLEARING | FOLLOW_MAY_CLEAR },
	  FOLLOW_RETURN,
	  NULL },
	{ { .hold = FOLLOW_IS_HELD }, FOLLOW_CLEAR, "the primary site was restored" },

	{ { .hold = FOLLOW_IS_UNDECIDED, .fail = FOLLOW_IS_SUPERSEDED },
	  FOLLOW_GET_READY,
	  AWAITS_RESUME },
	{ { .fail = FOLLOW_IS_SUPERSEDED }, FOLLOW_AWAIT_STREAM, "waiting until it streams" },

	/* Invariant (1). */
	{ { .hold = FOLLOW_IS_PAUSED }, FOLLOW_WAIT, "waiting until this site is resumed" },
	{ { .fail = FOLLOW_IS_STOPPED }, FOLLOW_WAIT, "stopping PostgreSQL" },
	{ { .fail = FOLLOW_NEEDS_VERSION | FOLLOW_HAS_RESTORE_PLAN }, FOLLOW_WAIT, HAS_MISSED },
	{ { .hold = FOLLOW_MISSED_UPGRADE, .fail = FOLLOW_NEEDS_VERSION }, FOLLOW_WAIT, HAS_MISSED },
	{ { .fail = FOLLOW_NEEDS_VERSION | FOLLOW_MAY_CLEAR }, FOLLOW_FAIL, NULL },
	{ { .hold = FOLLOW_LEASE_IS_PAUSED }, FOLLOW_WAIT, AWAITS_RESUME },
	{ { .hold = FOLLOW_OTHER_IS_FIRST, .fail = FOLLOW_HAS_LEADER }, FOLLOW_WAIT, AWAITS_LEADER },
	{ { .fail = FOLLOW_PRIMARY_RESPONDS },
	  FOLLOW_FAIL,
	  "waiting for a replication connection to the primary site" },

	/* Invariant (2). */
	{ { .hold = FOLLOW_HAS_LEADER | FOLLOW_LEADER_STREAMS },
	  FOLLOW_HOLD,
	  "the leader has the new data" },
	{ { .hold = FOLLOW_HAS_LEADER }, FOLLOW_WAIT, AWAITS_LEADER },
	{ { .hold = FOLLOW_IS_FIRST }, FOLLOW_HOLD, "this member gets the new data first" },
	{ { .hold = FOLLOW_MAY_LEAD }, FOLLOW_BECOME_FIRST, AWAITS_LEADER },
	{ { 0 }, FOLLOW_WAIT, AWAITS_LEADER },
};

const int n_follow_rules = sizeof(follow_rules) / sizeof(follow_rules[0]);

/* The rule that applies.  NULL: that depends on the fact *needed; add it and call again. */
const FollowRule *
site_plan_next(FollowFacts facts, FollowFact *needed)
{
	const FollowRule *rule = follow_rules;
	unsigned unknown;

	while ((rule->when.hold & facts.fail) != 0 || (rule->when.fail & facts.hold) != 0)
		rule++;
	unknown = (rule->when.hold | rule->when.fail) & ~(facts.hold | facts.fail);
	if (unknown == 0)
		return rule;
	*needed = (FollowFact) (unknown & -unknown); /* the lowest bit */
	return NULL;
}
