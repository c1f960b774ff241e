/*-------------------------------------------------------------------------
 *
 * slot_role.h
 *      Decides whose a replication slot is.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_SLOT_ROLE_H
#define PATRONI_HA_SLOT_ROLE_H

#include "ha/slot_plan.h"

/* What the decisions depend on.  All pointers are borrowed. */
typedef struct SlotFacts
{
	const HaSettings *settings;
	const SlotConfigs *configs;
	const ClusterView *view; /* NULL if it may be outdated */
	const HaPostgres *postgres;
	NameIndex listed; /* zeroed at first; the caller ends with name_index_clear() */
} SlotFacts;

extern SlotOrigin slot_origin(SlotFacts *facts, const HaSlot *slot);
extern SlotMark slot_next_mark(SlotFacts *facts, const HaSlot *slot, int64_t wall_ms);
extern SlotRole slot_role(SlotFacts *facts, const HaSlot *slot, const WantedSlot *wanted);
extern const char *slot_mismatch(const HaSlot *slot, int64_t generation);
extern bool slot_list_exists(const ClusterStatus *status);
extern bool slot_list_is_own(const ClusterStatus *status, const HaPostgres *postgres);
extern bool slot_is_transient(const HaSlot *slot);

#endif /* PATRONI_HA_SLOT_ROLE_H */
