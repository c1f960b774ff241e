/*-------------------------------------------------------------------------
 *
 * slot_plan.h
 *      Which replication slots a member shall have, and why.
 *
 * Plain functions of the configuration and the view; Patroni 4.x,
 * patroni/dcs/__init__.py, get_replication_slots().
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_SLOT_PLAN_H
#define PATRONI_HA_SLOT_PLAN_H

#include "cluster/name_index.h"
#include "ha/ha.h"

/* An entry of "slots". */
typedef struct SlotConfig
{
	char		name[64];
	bool		is_logical;
	bool		is_for_primary;	/* cluster_type: for a cluster with a primary, for a standby cluster */
	bool		is_for_standby;
	char		database[64];	/* of logical ones */
	char		plugin[64];
} SlotConfig;

/* An entry of "ignore_slots"; "" = whatever it is. */
typedef struct SlotMatcher
{
	char		name[64];
	char		type[16];
	char		database[64];
	char		plugin[64];
} SlotMatcher;

/* Zeroed once, then filled by slot_configs_read() and freed by slot_configs_free(). */
typedef struct SlotConfigs
{
	int			n_slots;
	int			n_matchers;
	SlotConfig *slots;			/* owned */
	SlotMatcher *matchers;		/* owned; sorted by name */
	bool		is_incomplete;	/* the lists could not be read: no slot may be dropped */
	char		problem[HA_REASON_MAX];	/* an entry that cannot be used; "" = none */
} SlotConfigs;

typedef enum SlotReason
{
	SLOT_FOR_MEMBER,			/* a member that is there */
	SLOT_RETAINED,				/* a member that was there lately */
	SLOT_PERMANENT,				/* an entry of "slots" */
	SLOT_KEPT,					/* not declared: the leader has or had it */
	SLOT_FAILOVER,				/* likewise, but PostgreSQL synchronizes it */
} SlotReason;

typedef struct WantedSlot
{
	char		name[64];
	SlotReason	reason;
	bool		is_logical;
	char		database[64];
	char plugin[64];						/* like "database", "" if it is not declared */
	char		member[CLUSTER_NAME_MAX];	/* SLOT_FOR_MEMBER */
	bool		is_used_here;	/* by who streams from this member: it moves by itself */
	Lsn			lsn;			/* where the one of the leader stands; 0 = unknown */
	bool		is_published;	/* the key "status" names it */
	bool is_listed;				/* as a user's slot */
	bool is_lost;				/* and as lost */
	int64_t generation;			/* of the listed slot */
} WantedSlot;

/* Zeroed once, then filled by slot_plan_make() and freed by slot_plan_free(). */
typedef struct SlotPlan
{
	int			n;
	int			n_allocated;
	WantedSlot *items;			/* owned; those of current members come first */
	int			n_members;		/* how many these are */
	NameIndex	index;
	bool		is_incomplete;	/* out of memory: no slot may be dropped */
	char		nostream_upstream[CLUSTER_NAME_MAX];	/* why logical slots are left out; "" = not so */
	char		conflict[HA_REASON_MAX];	/* what cannot be had, and why; "" = nothing */
} SlotPlan;

extern void slot_configs_read(SlotConfigs *configs, const char *slots_json, const char *ignore_json);
extern void slot_plan_make(SlotPlan *plan, const HaSettings *settings, const SlotConfigs *configs,
						   const ClusterView *view, bool is_primary);
extern void slot_plan_add_undeclared(SlotPlan *plan, const HaSettings *settings,
									 const SlotConfigs *configs, const ClusterView *view,
									 const HaPostgres *postgres, bool is_primary);
extern const SlotConfig *slot_configs_find(const SlotConfigs *configs, const char *name);
extern void slot_configs_free(SlotConfigs *configs);
extern void slot_plan_free(SlotPlan *plan);
extern const WantedSlot *slot_plan_find(SlotPlan *plan, const char *name);
extern bool slot_is_for_member(const WantedSlot *wanted);
extern bool slot_is_ignored(const SlotConfigs *configs, const HaSlot *slot);
extern bool slot_differs(const WantedSlot *wanted, const HaSlot *slot);

#endif							/* PATRONI_HA_SLOT_PLAN_H */
