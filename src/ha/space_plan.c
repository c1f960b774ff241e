/*-------------------------------------------------------------------------
 *
 * space_plan.c
 *      When a volume is short of space, and the table of remedies.
 *
 * space_plan() turns the measurements of one volume into facts, and takes the first row that they
 * match.  worker/wal_limit.c measures, and applies the remedy.  Warnings are independent of the
 * table and come much earlier (node/self_check.c).
 *
 * Invariants:
 *  (1) Nothing is ended or discarded before the volume is about to fill, unless the operator has
 *      set a limit.  No statement is canceled before it is full.
 *  (2) Nothing is discarded, and there is no failover, while an earlier remedy would help.
 *  (3) Unarchived WAL and the users' slots are discarded only if the operator has chosen that, and
 *      for lack of space only if they are its cause.
 *  (4) Nothing is discarded that is too small to make a difference.
 *  (5) On equal volumes a standby, which cannot reject its WAL, acts before the primary does.
 *-------------------------------------------------------------------------
 */
#include "ha/space_plan.h"

#include <stddef.h>

#define RESERVE_SHARE	  32 /* one part in so many of the volume */
#define RESERVE_MAX_BYTES (INT64_C(256) << 20)

/* Each half of the reserve holds a new segment and the files of a checkpoint. */
#define RESERVE_MIN_SEGMENTS 3
#define LIMIT_MIN_SEGMENTS	 4

/* A volume is about to fill if WAL would fill it this soon, but not while 1/8 of it is free. */
#define NEAR_SECONDS 30
#define NEAR_SHARE	 8

/*
 * A primary learns within 2 s that a standby is nearly full, and replay writes about as much data as
 * WAL.  The margin for that takes at most 1/16 of the volume.
 */
#define STANDBY_WAL_SECONDS 4
#define STANDBY_SHARE		16

/* A bulk load writes about as much data as WAL, and more if the WAL is compressed. */
#define CAUSE_SHARE 4

#define F(fact) SPACE_##fact

static const SpaceRule rules[] = {
	{ F(FULL) | F(TEMP), 0, REMEDY_CANCEL, "temporary files have filled the volume" },
	{ F(OWN_OVER), 0, REMEDY_RELEASE, "that exceeds the configured limit" },
	{ F(USER_OVER) | F(PREFERS_WRITES), 0, REMEDY_DISCARD, "that exceeds the configured limit" },
	{ 0, F(NEAR), REMEDY_NONE, "there is enough space" },

	/* they are removed only once rejecting writes has not helped, because WAL needs them again */
	{ F(LASTS) | F(RECYCLED), 0, REMEDY_REMOVE_RECYCLED, "the volume is full" },
	{ F(PASSES), 0, REMEDY_WAIT, "space is about to be freed" },
	{ F(SCRATCH) | F(FULL), 0, REMEDY_REMOVE_SCRATCH, "the volume is full" },
	{ 0, F(TREND), REMEDY_WAIT, "the shortage may pass" },
	{ F(SCRATCH) | F(OWN_WAL), 0, REMEDY_REMOVE_SCRATCH, "the volume is about to fill" },
	{ F(SCRATCH) | F(USER_WAL), 0, REMEDY_REMOVE_SCRATCH, "the volume is about to fill" },
	{ F(OWN_WAL), F(NO_DISCARD), REMEDY_RELEASE, "the volume is about to fill" },
	{ F(USER_WAL) | F(WAL_CAUSE) | F(PREFERS_WRITES), F(NO_DISCARD), REMEDY_DISCARD,
	  "the volume is about to fill" },
	{ F(USER_WAL) | F(WAL_CAUSE), 0, REMEDY_WAIT, "the retained WAL would fill any primary" },
	{ F(OWN_WAL) | F(WAL_CAUSE), 0, REMEDY_WAIT, "the retained WAL would fill any primary" },
	{ F(UNLOGGED), 0, REMEDY_WAIT, "a failover would empty the unlogged tables" },

	/* node/self_check.c adds: only once, and only if a standby with the same data has room */
	{ F(LASTS), F(STANDBY), REMEDY_FAIL_OVER, "nothing on this server can free enough space" },
	{ 0, 0, REMEDY_WAIT, "nothing on this server can free enough space" },
};

/* The first row that the facts, a set of SpaceFact, match.  It is static, and never NULL. */
const SpaceRule *
space_match(uint32_t facts)
{
	const SpaceRule *rule = rules;

	while ((facts & rule->when) != rule->when || (facts & rule->unless) != 0)
		rule++;
	return rule;
}

/* Are statements that need space rejected?  Canceling one query gets time to work first. */
bool
space_rejects(uint32_t facts)
{
	if ((facts & F(QUOTA)) != 0 && (facts & F(PREFERS_WRITES)) == 0)
		return true;
	return (facts & F(FULL)) != 0 && ((facts & F(TEMP)) == 0 || (facts & F(LASTS)) != 0);
}

static int64_t
larger(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

static int64_t
smaller(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/*
 * The margin leaves time for the checkpoint that removes the WAL.  A standby can remove WAL only
 * after the primary's next checkpoint, which may be max_wal_size away.
 */
static int64_t
near_level(const SpaceUse *use, const SpaceSettings *settings, int64_t full)
{
	int factor = settings->is_standby ? 2 : 1;
	int64_t margin = factor * larger(full, use->wal_per_second * NEAR_SECONDS);

	if (settings->is_standby)
		margin = larger(margin, settings->max_wal_bytes);
	return larger(smaller(full + margin, use->total_bytes / NEAR_SHARE * factor),
				  full + (1 + factor) * settings->segment_bytes);
}

/* Invariant (4), unless the WAL beyond wal_keep_size would not fit then. */
static int64_t
worthwhile_bytes(const SpaceSettings *settings, int64_t reserve, int64_t wal_room)
{
	int64_t worthwhile = larger(reserve, LIMIT_MIN_SEGMENTS * settings->segment_bytes);
	int64_t fitting = (wal_room - settings->keep_bytes) / 2;

	return fitting >= settings->segment_bytes && fitting < worthwhile ? fitting : worthwhile;
}

/* The facts about the operator's limits.  Lowers plan->limit_bytes to them. */
static uint32_t
limit_facts(const SpaceUse *use, const SpaceSettings *settings, int64_t wal_room, int64_t lowest,
			SpacePlan *plan)
{
	int64_t share = INT64_MAX;
	int64_t quota = INT64_MAX;
	int64_t limit;
	uint32_t facts = 0;

	if (settings->limit_percent > 0)
		share = larger(wal_room / 100 * settings->limit_percent, lowest);

	/* a standby's copies lag a little, and must outlast the originals */
	if (settings->quota_bytes > 0)
		quota = larger(settings->quota_bytes, lowest) / 8 * (settings->is_standby ? 9 : 8);
	if (share == lowest || (settings->quota_bytes > 0 && settings->quota_bytes < lowest))
		plan->raised_bytes = lowest;
	limit = smaller(share, quota);
	plan->limit_bytes = smaller(plan->limit_bytes, limit);
	if (use->retained_bytes > use->user_bytes &&
		use->retained_bytes > (settings->is_standby ? quota : limit))
		facts |= F(OWN_OVER);
	if (use->user_bytes > limit)
		facts |= F(USER_OVER);
	if (use->user_bytes > quota && !settings->is_standby)
		facts |= F(QUOTA);
	return facts;
}

/*
 * Retained WAL is the cause if it has taken a good part of the space that was lost since the volume
 * was calm, or if it occupies most of the volume.  If it grew, that is a trend as well.
 */
static uint32_t
cause_facts(const SpaceUse *use, const SpaceSettings *settings, const SpacePlan *plan)
{
	int64_t grown = use->retained_bytes - use->calm_retained_bytes;
	int64_t lost = use->calm_room_bytes - plan->room_bytes;
	bool explains = grown * CAUSE_SHARE + settings->segment_bytes >= lost;
	uint32_t facts = 0;

	if (explains || use->retained_bytes >= use->total_bytes / 2)
		facts |= F(WAL_CAUSE);
	if ((explains && grown >= settings->segment_bytes) ||
		(settings->is_standby ? use->near_ms : use->short_ms) >= SPACE_LASTING_MS)
		facts |= F(TREND);
	return facts;
}

/* Would removing the recycled segments make room?  Otherwise they are as good as free space. */
bool
space_recycled_is_waste(const SpaceUse *use)
{
	return use->has_data || use->copies_on_write;
}

/*
 * Invariant (5).  A standby trims its WAL before it asks the primary to stop.  Temporary files count
 * as free, because their statement is canceled.
 */
static void
plan_standby(const SpaceUse *use, const SpaceSettings *settings, SpacePlan *plan)
{
	int64_t arriving = use->wal_per_second * STANDBY_WAL_SECONDS + use->unreplayed_bytes;
	int64_t level = plan->full_bytes +
					smaller(plan->full_bytes + arriving,
							larger(use->total_bytes / STANDBY_SHARE, settings->segment_bytes));
	int64_t room = use->free_bytes + use->temp_bytes + use->spare_bytes;

	plan->trims_wal =
		(space_recycled_is_waste(use) ? use->free_bytes : room) < level + plan->full_bytes;
	plan->is_nearly_full = settings->has_reserve &&
						   room < level + (use->was_nearly_full ? settings->segment_bytes : 0);
}

/* The facts about the level of free space.  Sets the levels of "plan". */
static uint32_t
level_facts(const SpaceUse *use, const SpaceSettings *settings, SpacePlan *plan)
{
	int64_t segment = settings->segment_bytes;

	/* A recycled segment holds only WAL, and only if it is overwritten in place. */
	int64_t for_wal = use->free_bytes + (use->copies_on_write ? 0 : use->spare_bytes);
	int64_t usable = use->has_data ? use->free_bytes : for_wal;

	/* A full volume stays so until one more segment fits. */
	int64_t needed = plan->full_bytes + (use->was_full ? segment : 0);
	uint32_t facts = 0;

	plan->near_bytes = near_level(use, settings, plan->full_bytes);
	plan->is_short = usable < needed;
	plan->is_near = plan->is_short || for_wal < plan->near_bytes;

	/* a standby that is short has removed the recycled segments that it can */
	plan->room_bytes = use->temp_bytes + use->removable_bytes +
					   (!settings->is_standby ? use->free_bytes + use->spare_bytes
						: plan->is_short	  ? usable
											  : for_wal);
	if (plan->is_near)
		facts |= F(NEAR);
	if (plan->room_bytes >= plan->near_bytes || use->is_receding)
		facts |= F(PASSES);

	/* the files of a canceled statement lose their names before their space is free */
	if (plan->is_short && usable + use->canceled_bytes >= needed &&
		use->short_ms < SPACE_LASTING_MS)
		facts |= F(PASSES);
	else if (plan->is_short && settings->has_reserve)
		facts |= F(FULL) | (use->short_ms >= SPACE_LASTING_MS ? F(LASTS) : 0);
	if (use->temp_bytes > 0 && usable + use->temp_bytes >= needed)
		facts |= F(TEMP);
	if (use->spare_bytes > segment && !settings->is_standby && space_recycled_is_waste(use))
		facts |= F(RECYCLED);
	return facts;
}

/* Compute the levels of one volume, and choose the remedy. */
SpacePlan
space_plan(const SpaceUse *use, const SpaceSettings *settings)
{
	int64_t reserve = larger(smaller(use->total_bytes / RESERVE_SHARE, RESERVE_MAX_BYTES),
							 RESERVE_MIN_SEGMENTS * settings->segment_bytes);
	SpacePlan plan = { .reserve_bytes = settings->has_reserve ? reserve : 0,
					   .full_bytes = reserve + settings->segment_bytes };
	uint32_t facts = level_facts(use, settings, &plan);
	int64_t wal_room =
		plan.room_bytes + larger(use->retained_bytes, settings->keep_bytes) - plan.full_bytes;
	int64_t worthwhile = worthwhile_bytes(settings, reserve, wal_room);
	int64_t lowest = settings->keep_bytes + worthwhile;

	plan.limit_bytes = settings->limit_percent == 0
						   ? INT64_MAX
						   : larger(wal_room + plan.full_bytes - plan.near_bytes, lowest);
	plan.is_calm = use->retained_bytes <= lowest ||
				   plan.room_bytes >= 2 * larger(plan.near_bytes, use->total_bytes / NEAR_SHARE);
	facts |= limit_facts(use, settings, wal_room, lowest, &plan);
	facts |= cause_facts(use, settings, &plan);
	if (use->retained_bytes > larger(use->user_bytes, settings->keep_bytes) + worthwhile)
		facts |= F(OWN_WAL);

	/* a member's slot that is only a little older goes next, once it is the only holder */
	if (use->user_bytes > lowest)
		facts |= F(USER_WAL);
	if (use->unlogged_bytes < 0 || use->unlogged_bytes >= settings->segment_bytes + reserve / 2)
		facts |= F(UNLOGGED);
	facts |= use->has_scratch ? F(SCRATCH) : 0;
	facts |= settings->prefers_writes ? F(PREFERS_WRITES) : 0;
	facts |= settings->limit_percent == 0 ? F(NO_DISCARD) : 0;
	facts |= settings->is_standby ? F(STANDBY) : 0;

	if (settings->is_standby)
		plan_standby(use, settings, &plan);
	plan.facts = facts;
	plan.rule = space_match(facts);
	plan.rejects = space_rejects(facts);
	plan.keeps_wal =
		!settings->is_standby && !settings->prefers_writes &&
		((facts & F(QUOTA)) != 0 || ((facts & F(USER_WAL)) != 0 && (facts & F(WAL_CAUSE)) != 0));
	return plan;
}
