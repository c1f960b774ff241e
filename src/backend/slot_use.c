/*-------------------------------------------------------------------------
 *
 * slot_use.c
 *      What a session may do with a slot, and what its use shows about the slot.
 *
 * slot_commands.c calls this for replication commands, and slot_functions.c for SQL functions.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/slot_use.h"

#include "access/xlog.h"
#include "replication/slot.h"
#include "utils/guc.h"

#include "backend/citus/citus_fence.h"
#include "backend/shared.h"
#include "backend/slot_mark.h"

/*
 * The session is about to decode from this slot, or to advance it.  Raises an ERROR if it is a
 * standby's copy: the primary's slot would go on retaining WAL, and its consumer would skip changes
 * after a failover.
 */
void
slot_use_check_copy(const char *slot)
{
	const ReplicationSlot *found;
	SlotOrigin origin;

	if (!RecoveryInProgress() || !patroni_is_attached())
		return;
	found = SearchNamedReplicationSlot(slot, true);
	if (found == NULL)
		return;
	origin = slot_mark_read(slot).origin;
	/* the original of a physical slot can be on the leader of a standby cluster */
	if (origin != SLOT_ORIGIN_COPY && (origin != SLOT_ORIGIN_PRIMARY || SlotIsPhysical(found)))
		return;
	ereport(ERROR,
			(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
			 errmsg("cannot use replication slot \"%s\" on a standby", slot),
			 errdetail("It is a copy of the primary's slot, kept for a failover."),
			 errhint("Connect to the primary, for example with target_session_attrs=read-write.")));
}

/* The session has created this slot.  Raises no error. */
void
slot_use_note_creator(const char *slot)
{
	if (citus_is_loaded && citus_is_client())
		slot_mark_set_flag(slot, SLOT_FLAG_CITUS);
}

static const char *
show_protection(void)
{
	return "on";
}

/*
 * Define the retired parameter; for _PG_init().  The server would reject a stored configuration that
 * sets an unknown one with our prefix, and MAINTAINS_MARKS_SQL in slot_leader.c looks for it.
 */
void
slot_use_define(void)
{
	static bool is_set;

	DefineCustomBoolVariable("patroni.protect_slot_copies", "Has no effect.",
							 "A standby always protects its copies of slots.", &is_set, false,
							 PGC_SIGHUP, 0, NULL, NULL, show_protection);
}
