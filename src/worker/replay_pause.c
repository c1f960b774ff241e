/*-------------------------------------------------------------------------
 *
 * replay_pause.c
 *      Whether WAL replay is paused, and by whom.
 *
 * Replay pauses on pg_wal_replay_pause(), at a recovery target, or when the
 * primary has raised one of five parameters above this server's value.  The
 * pause state does not tell these apart.  In the last case, however, the
 * startup process has written the primary's values to pg_control before it
 * pauses; see xlog_redo() and CheckRequiredParameterValues() in PostgreSQL's
 * xlog.c.  Only that pause may be ended, which shuts the server down so that
 * it restarts with larger values.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/replay_pause.h"

#include "access/twophase.h"
#include "access/xlogrecovery.h"
#include "common/controldata_utils.h"
#include "miscadmin.h"
#include "replication/walsender.h"
#include "storage/lock.h"

#include "ha/rejoin.h"
#include "postgres/marks/data_preserved.h"
#include "postgres/postgres_files.h"

/* Does pg_control demand a larger value of a parameter than this server has? */
static bool
is_parameter_too_small(const ControlFileData *control)
{
	return control->MaxConnections > MaxConnections ||
		   control->max_worker_processes > max_worker_processes ||
		   control->max_wal_senders > max_wal_senders ||
		   control->max_prepared_xacts > max_prepared_xacts ||
		   control->max_locks_per_xact > max_locks_per_xact;
}

void
replay_pause_look(HaPostgres *now)
{
	bool was_held = now->is_replay_held;
	bool is_paused = GetRecoveryPauseState() != RECOVERY_NOT_PAUSED;
	bool is_held = false;

	if (is_paused)
	{
		/* read without ControlFileLock, which is held across fsync() */
		bool is_valid;
		ControlFileData *control = get_controlfile(DataDir, &is_valid);

		is_held = !is_parameter_too_small(control);
		pfree(control);
		if (!is_valid)
			return; /* it is being written; the next call decides */
	}
	now->is_replay_held = is_held;
	now->is_replay_paused = is_paused;
	if (now->is_replay_held && !was_held)
		ereport(LOG, (errmsg("WAL replay on this member is paused and will not be resumed "
							 "automatically"),
					  errdetail("It was paused by pg_wal_replay_pause() or at a recovery target."),
					  errhint("Execute pg_wal_replay_resume() to continue.")));
	else if (was_held && !is_paused)
		ereport(LOG, (errmsg("WAL replay on this member is no longer paused")));
}

void
replay_pause_record(HaPostgres *now)
{
	static bool has_read = false;
	static bool has_failed = false;
	static HaPreserved recorded;
	static Lsn streamed_lsn = 0;
	uint32 timeline;
	Error error;

	if (!has_read)
	{
		now->preserved = recorded = data_preserved_get(DataDir);
		now->is_former_primary = data_former_primary_get(DataDir, &timeline);
		has_read = true;
	}
	now->preserved = ha_rejoin_preserved(now, recovery_min_apply_delay > 0, &streamed_lsn);
	if (now->preserved == recorded)
		return;
	error_clear(&error);
	if (data_preserved_set(DataDir, now->preserved, &error))
		recorded = now->preserved;
	else if (!has_failed)
		ereport(WARNING, (errmsg("could not record whether WAL replay is paused or delayed"),
						  errdetail("%s", error.message),
						  errhint("Set the tag norepair to protect this standby's data after a "
								  "restart.")));
	has_failed = recorded != now->preserved;
}
