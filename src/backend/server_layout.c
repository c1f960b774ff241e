/*-------------------------------------------------------------------------
 *
 * server_layout.c
 *      Built with the headers of one minor release, run by another.
 *
 * PostgreSQL checks that a library was built for its major release, no more:
 * minor releases keep the layout of what extensions use, so that an update of
 * the server needs no new libraries.  We look into its shared memory, and rely
 * on more than that:
 *
 * (1) Arrays there have elements of the size that we know.  The server is
 *     asked, and a library that was built for another size is not loaded.
 * (2) A byte of WalSndCtlData says whether synchronous standbys are named.  It
 *     changed its meaning in minor releases (commit 2e57790836), so the release
 *     that runs says how to read it, not the one of the headers.
 *
 * Part of patroni_bgw.so and of patroni_worker.so, which may have been built
 * at different times.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/server_layout.h"

#include "miscadmin.h"
#include "replication/slot.h"
#include "replication/walreceiver.h"
#include "replication/walsender.h"
#include "storage/proc.h"
#include "utils/guc.h"

#include "backend/compat.h"

/* The second bit since then; the first one says that the checkpointer has looked. */
#define STANDBYS_DEFINED 0x02

/* The first minor release of each major one that has bits there; all of 18 have. */
static const int first_with_bits[] = { 130021, 140018, 150013, 160009, 170005 };

/* The release that runs, as PG_VERSION_NUM. */
static int
running_release(void)
{
	static int release;

	if (release == 0)
		release = atoi(GetConfigOption("server_version_num", false, false));
	return release;
}

/* Does the byte have bits, or is it a truth value? */
static bool
has_bits(int release)
{
	for (int i = 0; i < (int) lengthof(first_with_bits); i++)
		if (release / 10000 == first_with_bits[i] / 10000)
			return release >= first_with_bits[i];
	return release >= 180000;
}

/*
 * Has the checkpointer seen names in synchronous_standby_names?  For any
 * process; takes no lock, SyncRepLock makes the answer exact.
 */
bool
server_has_standby_names(void)
{
	static uint8 mask; /* this is asked at the end of every transaction */
	const volatile uint8 *state = (uint8 *) WalSndCtl + COMPAT_STANDBYS_DEFINED_AT;

	if (mask == 0)
		mask = has_bits(running_release()) ? STANDBYS_DEFINED : PG_UINT8_MAX;
	return (*state & mask) != 0;
}

/* The server keeps where the last part of this array begins; NULL: there is no array yet. */
static bool
has_known_processes(void)
{
	return PreparedXactProcs == NULL ||
		   PreparedXactProcs == &ProcGlobal->allProcs[MaxBackends + NUM_AUXILIARY_PROCS];
}

/* Is what the server allocates for its other arrays what our headers say? */
static bool
has_known_replication(void)
{
#if PG_VERSION_NUM < 190000
	Size slots = 0;

	if (max_replication_slots > 0)
		slots = offsetof(ReplicationSlotCtlData, replication_slots) +
				max_replication_slots * sizeof(ReplicationSlot);
	return ReplicationSlotsShmemSize() == slots &&
		   WalSndShmemSize() ==
			   offsetof(WalSndCtlData, walsnds) + max_wal_senders * sizeof(WalSnd) &&
		   WalRcvShmemSize() == sizeof(WalRcvData);
#else
	return true;
#endif
}

/*
 * End this process, when it is the postmaster the start of the server, if
 * "library", the caller, was built for a server that is laid out otherwise.
 * Sees more when there is shared memory.
 */
void
server_layout_check(const char *library)
{
	char directory[MAXPGPATH];

	if (has_known_replication() && has_known_processes())
		return;
	strlcpy(directory, my_exec_path, sizeof(directory));
	get_parent_directory(directory);
	ereport(
		FATAL,
		(errcode(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE),
		 errmsg("library \"%s\" was built for a server with a different memory layout", library),
		 errdetail("It was built for PostgreSQL %s; this is %s.", PG_VERSION,
				   GetConfigOption("server_version", false, false)),
		 PG_VERSION_NUM > running_release() && IsUnderPostmaster
			 ? errhint("Restart the server with the installed version.")
			 : errhint("Install the package postgresql-%d-patroni-bgw for this version, or "
					   "rebuild it: make clean && make install PG_CONFIG=%s/pg_config",
					   PG_VERSION_NUM / 10000, directory)));
}
