/*-------------------------------------------------------------------------
 *
 * space_plan.h
 *      How much WAL a member may retain, and when its volume counts as full.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_SPACE_PLAN_H
#define PATRONI_HA_SPACE_PLAN_H

#include <stdbool.h>
#include <stdint.h>

/* All sizes are in bytes. */
typedef struct SpaceFacts
{
	int64_t total_bytes; /* of the volume that has pg_wal */
	int64_t free_bytes;	 /* including the reserve */
	int64_t wal_bytes;	 /* the segments in pg_wal */
	int64_t spare_bytes; /* those among them that are recycled, and not written yet */
	int64_t keep_bytes;	 /* wal_keep_size */
	int64_t segment_bytes;
	int limit_percent; /* disk.wal_limit */
	bool has_reserve;  /* disk.reserve */
	bool is_standby;
	bool was_full;
} SpaceFacts;

typedef struct SpacePlan
{
	int64_t reserve_bytes;
	int64_t full_bytes;	 /* with less free space than this, the volume is full */
	int64_t limit_bytes; /* of retained WAL; INT64_MAX = none */
	bool is_full;
} SpacePlan;

/* For what WAL is retained. */
typedef enum WalHolder
{
	HOLDER_MEMBER,	/* the slot of another member */
	HOLDER_SPARE,	/* a standby's copy of what the primary retains */
	HOLDER_ARCHIVE, /* this server has to archive it */
	HOLDER_USER,	/* any other slot */
} WalHolder;

extern SpacePlan space_plan(const SpaceFacts *facts);
extern bool space_may_discard(WalHolder holder, bool prefers_writes);

#endif /* PATRONI_HA_SPACE_PLAN_H */
