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
