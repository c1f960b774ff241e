/*-------------------------------------------------------------------------
 *
 * quorum_lease.h
 *      The rules of the quorum lease, without names, JSON or requests.
 *
 * All times are milliseconds of the caller's clock.  test/ha/test_quorum_model.c
 * runs these functions in every order of events.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_QUORUM_LEASE_H
#define PATRONI_HA_QUORUM_LEASE_H

#include "cluster/voters.h"

#define QUORUM_OTHERS_MAX (VOTERS_MAX - 1)

/* What the fence of this node follows. */
typedef enum QuorumMode
{
	QUORUM_DCS,		   /* the DCS lease */
	QUORUM_HEARTBEATS, /* the responses of a majority */
	QUORUM_LAPSED,	   /* nothing: it is closed until this node has written an idle key */
} QuorumMode;

/* A value of the key "voters"; see Voters. */
typedef struct QuorumKey
{
	VotersState state;
	int64_t number;
	int64_t serial; /* 0 unless the key names this member as the primary */
	int64_t timeout_ms;
	uint32_t others; /* of a key that this process wrote: a bit for each other voter */
} QuorumKey;

/* The primary's side.  All zero at first. */
typedef struct QuorumLease
{
	QuorumMode mode;
	QuorumKey key; /* the newest that is known */
	bool is_own;   /* this node wrote it */
	QuorumKey next;
	bool is_writing;  /* "next" may replace "key" at any time */
	int64_t until_ms; /* the end of the uninterrupted series of heartbeats */
	int64_t bound_ms; /* serial of the last active key since the last idle one; 0 = none.
					   * One more from the time at which an idle key may replace it. */
	int64_t answered_ms[QUORUM_OTHERS_MAX]; /* when the newest accepted heartbeat was sent */
	int64_t counts_from_ms[QUORUM_OTHERS_MAX];
} QuorumLease;

/* Another member's side: when each voter certainly had no part in the lease.  Zero at first. */
typedef struct QuorumSurvey
{
	int64_t from_ms[VOTERS_MAX];
	int64_t to_ms[VOTERS_MAX]; /* 0 = never */
} QuorumSurvey;

extern bool quorum_needs_heartbeats(const QuorumLease *lease);
extern int64_t quorum_deadline_ms(const QuorumLease *lease, const QuorumKey *key);
extern int64_t quorum_fence_ms(const QuorumLease *lease, int64_t dcs_ms);
extern void quorum_lapse(QuorumLease *lease);
extern void quorum_advance(QuorumLease *lease, int64_t now_ms);
extern void quorum_inherit(QuorumLease *lease, int64_t bound_ms);
extern void quorum_resume(QuorumLease *lease, uint32_t others, int64_t fence_ms, int64_t now_ms);
extern void quorum_answered(QuorumLease *lease, int other, int64_t sent_ms, int64_t silent_ms,
							int64_t now_ms);
extern bool quorum_write(QuorumLease *lease, QuorumKey next, int64_t now_ms);
extern void quorum_key_seen(QuorumLease *lease, const QuorumKey *key, int64_t dcs_ms,
							int64_t now_ms);

extern void quorum_survey_note(QuorumSurvey *survey, int voter, int64_t timeout_ms, int64_t sent_ms,
							   int64_t silent_ms, int64_t now_ms);
extern bool quorum_survey_proves_lapse(const QuorumSurvey *survey, int n_voters);

#endif /* PATRONI_HA_QUORUM_LEASE_H */
