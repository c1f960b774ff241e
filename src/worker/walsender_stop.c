/*-------------------------------------------------------------------------
 *
 * walsender_stop.c
 *      Keeps walsenders from delaying the shutdown checkpoint of a primary.
 *
 * PostgreSQL writes that checkpoint only after each logical consumer has received and confirmed
 * all changes (WalSndWaitStopping() and WalSndDone() in walsender.c).  No member accepts writes
 * meanwhile.  So a consumer that is not done within GRACE_MS is disconnected.  Its slot keeps the
 * confirmed position, from which it continues on the next primary.
 *
 * A shutdown in maintenance mode waits as usual unless it is part of a switchover, because
 * pg_upgrade requires that all changes have been consumed.
 *
 * backend/stop_patience.c deals with physical walsenders.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/walsender_stop.h"

#include "access/xlog.h"
#include "storage/procarray.h"
#include "storage/spin.h"

#include "backend/compat.h"
#include "backend/disconnect.h"
#include "base/clock.h"

#define GRACE_MS	   100
#define CHECK_EVERY_US 1000

static bool is_switchover;

/*
 * The supervisor is about to stop this primary for a switchover.  The shutdown checks only every
 * 10 ms whether the walsenders know of it, so they are told now.  They continue to stream.
 */
void
walsender_stop_prepare(void)
{
	is_switchover = true;
	WalSndInitStopping();
}

/* The PID of that walsender if it is connected to a database, else 0. */
static pid_t
consumer_pid(int index)
{
	WalSnd *sender = &WalSndCtl->walsnds[index];
	const PGPROC *process;
	pid_t pid;

	SpinLockAcquire(&sender->mutex);
	pid = sender->pid;
	SpinLockRelease(&sender->mutex);
	process = BackendPidGetProc(pid);
	return process != NULL && OidIsValid(process->databaseId) ? pid : 0;
}

static bool
has_consumers(void)
{
	for (int i = 0; i < max_wal_senders; i++)
		if (consumer_pid(i) != 0)
			return true;
	return false;
}

/*
 * A WorkerStep for a worker that exits because the server shuts down, and no longer runs the HA
 * loop.  Waits for up to GRACE_MS.
 */
void
walsender_stop_consumers(Worker *worker, void *argument)
{
	const Settings *settings = host_settings(worker->host);
	int64 until_ms = clock_now_ms() + GRACE_MS;

	if (RecoveryInProgress() || settings == NULL || (settings->is_paused && !is_switchover) ||
		!has_consumers())
		return;
	WalSndInitStopping();
	while (has_consumers() && clock_now_ms() < until_ms)
		pg_usleep(CHECK_EVERY_US);
	for (int i = 0; i < max_wal_senders; i++)
	{
		pid_t pid = consumer_pid(i);

		if (pid == 0 || kill(pid, DISCONNECT_SIGNAL) != 0)
			continue;
		(void) kill(pid, SIGTERM);
		ereport(LOG, (errmsg("terminating the connection of a logical consumer: the server is "
							 "shutting down"),
					  errdetail("The client of process %d has not confirmed all changes within "
								"%d ms.",
								(int) pid, GRACE_MS),
					  errhint("With a permanent slot, the consumer continues on the next primary "
							  "without missing changes.")));
	}
}
