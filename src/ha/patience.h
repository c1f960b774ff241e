/*-------------------------------------------------------------------------
 *
 * patience.h
 *      How long a switchover waits for an obstacle before it is refused.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_PATIENCE_H
#define PATRONI_HA_PATIENCE_H

#include "ha/fitness.h"

/* A change that has already happened is visible in the DCS within this time. */
#define HA_BRIEF_WAIT_MS 3000

/* In ascending order of the wait. */
typedef enum HaPatience
{
	HA_WAIT_NEVER,	 /* only an operator removes the obstacle */
	HA_WAIT_BRIEFLY, /* likewise, unless the information is outdated: HA_BRIEF_WAIT_MS */
	HA_WAIT_FULLY,	 /* it normally ends automatically: until the request times out */
} HaPatience;

/* The settings that decide whether an obstacle ends automatically. */
typedef struct HaPatienceRules
{
	bool is_paused;
	bool is_quorum;
	int sync_node_count;
} HaPatienceRules;

extern HaPatience ha_patience(const HaCandidate *candidate, unsigned reasons,
							  const ClusterView *view, HaPatienceRules rules);
extern int64_t ha_patience_share_ms(int64_t remaining_ms);

#endif /* PATRONI_HA_PATIENCE_H */
