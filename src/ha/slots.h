/*-------------------------------------------------------------------------
 *
 * slots.h
 *      What the engine remembers about replication slots (slots.c).
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_SLOTS_H
#define PATRONI_HA_SLOTS_H

#include "ha/slot_role.h"
#include "ha/user_slots.h"

#define HA_CREATE_LOGICAL_MS 10000 /* between two attempts for the same slot */
#define HA_SLOT_MISSING_MS	 15000 /* of failed attempts, until the member key reports them */

/* After a clone, a connected consumer needs up to two of the bgwriter's snapshots to advance. */
#define HA_SLOT_ENDANGERED_MS 30000

/*
 * The most that one step asks for, besides the slots of current members.
 * Creating a physical slot and dropping any slot take several fsync() calls
 * in the worker; all other actions are cheap, but HA_ACTIONS_MAX bounds them.
 */
#define HA_SLOT_DISK_ACTIONS_MAX  16
#define HA_SLOT_CHEAP_ACTIONS_MAX 192

/* A slot that was wanted, or is here. */
typedef struct HaSeenSlot
{
	char slot[64];
	int64_t seen_ms;		  /* last wanted, or used, or first seen here */
	bool is_member;			  /* it was a member's */
	bool was_here;			  /* on this server, since this member leads */
	bool has_problem;		  /* which has been logged, on the leader */
	int64_t asked_ms;		  /* when it was last asked for; 0 = never */
	int n_asked;			  /* failed attempts to create a physical one */
	int64_t missing_since_ms; /* the first attempt to create it; 0 = none, or it exists */
	bool is_lost;			  /* on the leader: its consumer cannot continue */
	Lsn first_lsn;			  /* its position when this leader first saw it valid */
	Lsn rewound_lsn;		  /* to which a standby has last tried to move it back */
} HaSeenSlot;

/* Changed in slots.c only. */
typedef struct HaSlots
{
	SlotConfigs configs;
	SlotPlan plan;	  /* of the last step that looked */
	HaSeenSlot *seen; /* owned */
	int n_seen;
	int n_seen_allocated;
	NameIndex seen_index;
	NameIndex here_index; /* of the observed slots; valid within one call of slots.c */

	int n_disk_actions; /* in this step */
	int n_cheap_actions;
	int n_postponed; /* actions that did not fit into this step */
	int resume_at;	 /* the entry of the plan at which the next step begins */

	int64_t asked_ms;		  /* when slots were last created or dropped */
	bool is_leading;		  /* the list of retained slots was taken over */
	char said[HA_REASON_MAX]; /* the last complaint */
	int n_missing; /* slots that cannot be created, according to the last step that looked */
	char first_missing[64];

	UserSlots list;				 /* that a leader would publish now; zeroed on a standby */
	char lost[CONCERN_TEXT_MAX]; /* the texts of the concerns; "" = they do not apply */
	char endangered[CONCERN_TEXT_MAX];
	int64_t lacks_since_ms; /* a standby has lacked a listed slot since then; 0 = it has all */
	char lacked[HA_MISSING_SLOT_MAX]; /* that slot, as in SlotShortfall */
	uint64_t sent_fingerprint;		  /* of the list in the last write of the key "status" */

	uint64_t copy_hash; /* of the logical slots that the worker was told to copy; 0 = none */
	char copy_url[CLUSTER_URL_MAX];
	int64_t copy_ms;
} HaSlots;

extern void ha_slots_add_concern(const HaNode *node, char concerns[CONCERNS_MAX]);
extern SlotFacts ha_slots_facts(const HaNode *node);
extern bool ha_slots_await_switchover(const HaNode *node);
extern void ha_slots_describe_site(const HaNode *node, SiteLease *lease);
extern void ha_slots_update_list(HaNode *node);
extern bool ha_slots_have_news(const HaNode *node);
extern bool ha_slots_would_be_lost(const HaNode *node, const HaPeer *peer,
								   char text[HA_REASON_MAX]);

/* A member has reported its WAL position while the DCS is unavailable. */
extern void ha_slots_member_position(HaNode *node, const char *member, Lsn lsn);

#endif /* PATRONI_HA_SLOTS_H */
