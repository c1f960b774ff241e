/*-------------------------------------------------------------------------
 *
 * space_plan.c
 *      How much WAL a member may retain, and when its volume counts as full.
 *
 * The limit is a share of the room for WAL: what pg_wal has now, plus the free space, minus the
 * reserve.  So it shrinks as the data grows, and a large volume that is mostly full of data still
 * retains as much as it can.  worker/wal_limit.c carries out the plan.
 *
 * Invariants:
 *  (1) On equal volumes a standby reaches its limit before the primary does.
 *  (2) Nothing is discarded that is too small to make a difference.
 *  (3) Unarchived WAL and the users' slots are discarded only with disk.prefer_writes.
 *-------------------------------------------------------------------------
 */
#include "ha/space_plan.h"

#define RESERVE_SHARE	  32 /* one part in so many of the volume */
#define RESERVE_MAX_BYTES (INT64_C(256) << 20)

/* Crash recovery and a promotion may each begin a segment. */
#define RESERVE_MIN_SEGMENTS 2
#define LIMIT_MIN_SEGMENTS	 4

static int64_t
larger(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

/* Invariant (2), unless the WAL beyond wal_keep_size would not fit then. */
static int64_t
lowest_limit(const SpaceFacts *facts, int64_t reserve, int64_t room)
{
	int64_t worthwhile = larger(reserve, LIMIT_MIN_SEGMENTS * facts->segment_bytes);
	int64_t fitting = (room - facts->keep_bytes) / 2;

	return facts->keep_bytes +
		   (fitting >= facts->segment_bytes && fitting < worthwhile ? fitting : worthwhile);
}

/* Compute the plan.  A full volume stays so until one more segment fits. */
SpacePlan
space_plan(const SpaceFacts *facts)
{
	int64_t segment = facts->segment_bytes;
	int64_t share = facts->total_bytes / RESERVE_SHARE;
	int64_t reserve = larger(share < RESERVE_MAX_BYTES ? share : RESERVE_MAX_BYTES,
							 RESERVE_MIN_SEGMENTS * segment);
	SpacePlan plan = { .reserve_bytes = facts->has_reserve ? reserve : 0,
					   .full_bytes = reserve + segment,
					   .limit_bytes = INT64_MAX };
	int64_t room = facts->wal_bytes + facts->free_bytes - plan.full_bytes;

	plan.is_full = facts->has_reserve && facts->free_bytes + facts->spare_bytes <
											 plan.full_bytes + (facts->was_full ? segment : 0);
	if (facts->limit_percent > 0)
		plan.limit_bytes = larger(room / 300 * facts->limit_percent * (facts->is_standby ? 2 : 3),
								  lowest_limit(facts, reserve, room));
	return plan;
}

/* May WAL beyond the limit be discarded, if it is retained for this? */
bool
space_may_discard(WalHolder holder, bool prefers_writes)
{
	return prefers_writes || holder == HOLDER_MEMBER || holder == HOLDER_SPARE;
}
