/*-------------------------------------------------------------------------
 *
 * preferred.h
 *      Decides when to switch over to the preferred primary.  No I/O.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_COMMAND_PREFERRED_H
#define PATRONI_COMMAND_PREFERRED_H

#include "cluster/operations.h"
#include "config/settings.h"

/* What one supervisor remembers.  It starts as zeros and owns no memory. */
typedef struct PreferredWatch
{
	char member[CLUSTER_NAME_MAX];	   /* the settings that the rest refers to */
	int64_t stable_for_ms;			   /* likewise */
	char leader[CLUSTER_NAME_MAX];	   /* the last one seen; "" = none yet */
	int64_t leader_since_ms;		   /* when it was first seen */
	bool is_change_requested;		   /* a switchover or failover was due when it was last seen */
	char session[CLUSTER_SESSION_MAX]; /* of the member's key */
	bool is_stable;
	int64_t stable_since_ms;
	int n_failures;
	bool has_requested; /* this supervisor's last request is counted in n_failures */
} PreferredWatch;

/* All pointers are borrowed. */
typedef struct PreferredFacts
{
	const Settings *settings;
	const ClusterView *view; /* NULL: the DCS is unreachable */
	const Operations *operations;
	bool accepts_writes; /* this member is the primary, and is not about to be stopped */
	int64_t now_ms;		 /* monotonic */
	int64_t wall_ms;
} PreferredFacts;

typedef enum PreferredAction
{
	PREFERRED_NOTHING, /* it is off, or already the leader, or another member decides */
	PREFERRED_WAIT,
	PREFERRED_SWITCH,
} PreferredAction;

typedef struct PreferredDecision
{
	PreferredAction action;
	char reason[HA_TEXT_MAX]; /* a clause that does not change with time; "" for NOTHING */
} PreferredDecision;

extern void preferred_observe(PreferredWatch *watch, const PreferredFacts *facts);
extern PreferredDecision preferred_decide(const PreferredWatch *watch, const PreferredFacts *facts);
extern void preferred_requested(PreferredWatch *watch);

#endif /* PATRONI_COMMAND_PREFERRED_H */
