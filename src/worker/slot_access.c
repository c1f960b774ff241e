/*-------------------------------------------------------------------------
 *
 * slot_access.c
 *      What the worker and the slot copier need to change replication slots.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/slot_access.h"

#include <unistd.h>

#include "access/twophase.h"
#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "access/xlogrecovery.h"
#include "miscadmin.h"
#include "storage/proc.h"

#include "backend/shared.h"

/*
 * Call this at the start of a process that uses slots and never connects to a database.
 *
 * Such a process is not in the proc array, so its pgxactoff is that of another process.  But
 * ReplicationSlotRelease() (slot.c) writes ProcGlobal->statusFlags[MyProc->pgxactoff], which would
 * clear the flags of a VACUUM or a walsender.  That array also has entries for the auxiliary
 * processes (InitProcGlobal() in proc.c), which the proc array never reaches (PROCARRAY_MAXPROCS in
 * procarray.c).  Use the first of those.  ProcArrayAdd() sets the field for the PGPROC's next user.
 */
void
slot_access_init(void)
{
	MyProc->pgxactoff = MaxBackends + max_prepared_xacts;
}

/*
 * Does this standby have the WAL at this position, and may it retain that?  The answer remains
 * true only if a slot already retains it.
 */
bool
slot_access_has_wal(XLogRecPtr lsn)
{
	XLogSegNo segment;
	TimeLineID timeline;

	XLByteToSeg(lsn, segment, wal_segment_size);
	if (segment <= XLogGetLastRemovedSegno() ||
		lsn < atomic_load(&patroni_lease_page()->health.floor_lsn))
		return false;
	(void) GetXLogReplayRecPtr(&timeline);
	for (TimeLineID id = timeline; id > 0; id--)
	{
		char path[MAXPGPATH];
		char name[MAXFNAMELEN];

		XLogFileName(name, id, segment, wal_segment_size);
		snprintf(path, sizeof(path), XLOGDIR "/%s", name);
		if (access(path, F_OK) == 0)
			return true;
	}
	return false;
}
