/*-------------------------------------------------------------------------
 *
 * lease_wait.c
 *      A process without a client waits while the fence is closed.
 *
 * A client that gets an error can try another server.  A background worker exits, and many are not
 * restarted (BGW_NEVER_RESTART), although this server may remain the primary.  So it waits instead.
 * If the fence opens again, no other primary has existed in between.  Otherwise the demotion stops
 * the server.
 *
 * Invariants:
 *  (1) A wait returns true only just after it has seen the fence open.
 *  (2) No wait delays a shutdown.  Many workers handle SIGTERM with a flag of their own, which
 *      cannot be seen here, so the postmaster's status is read, and a sleep looks for the signal.
 *  (3) A wakeup that was meant for the worker's main loop is not lost.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/lease_wait.h"

#include <signal.h>

#include "access/parallel.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "replication/logicalworker.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "utils/wait_event.h"

#include "backend/fence.h"
#include "backend/synchronous.h"

#define CHECK_EVERY_US 20000

/*
 * Does this process wait instead of getting an error?  A parallel worker serves its leader's
 * client.  An apply worker exits, to release the publisher's slot for the next primary (apply.c).
 * The workers of Citus must not outlast the lease (citus_fence.c), and Citus restarts them.
 */
bool
lease_wait_applies(void)
{
	return MyBackendType == B_AUTOVAC_WORKER ||
		   (MyBackendType == B_BG_WORKER && !IsParallelWorker() && !IsLogicalWorker() &&
			strcmp(MyBgworkerEntry->bgw_library_name, "citus") != 0);
}

static bool
must_exit(void)
{
	return ProcDiePending || proc_exit_inprogress || !PostmasterIsAlive() ||
		   synchronous_server_is_stopping();
}

/*
 * One step of a wait.  Returns false if the process has to exit.  Raises no error, and leaves the
 * latch alone (invariant 3).  The worker's handler of SIGTERM runs after the sleep.
 */
bool
lease_wait_sleep(void)
{
	sigset_t signals;
	sigset_t before;

	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigprocmask(SIG_BLOCK, &signals, &before);
	if (!must_exit())
	{
		pgstat_report_wait_start(PG_WAIT_EXTENSION);
		pg_usleep(CHECK_EVERY_US);
		pgstat_report_wait_end();
		sigpending(&signals);
	}
	sigprocmask(SIG_SETMASK, &before, NULL);
	return !sigismember(&signals, SIGTERM);
}

static void
log_wait(const char *what)
{
	ereport(LOG, (errmsg("%s waits for the leader lease to %s",
						 MyBgworkerEntry != NULL ? MyBgworkerEntry->bgw_name : "autovacuum", what),
				  errhidestmt(true), errhidecontext(true)));
}

/*
 * Wait until the fence is open, before doing "what" ("commit").  Can be canceled.  Raises FATAL when
 * the server stops, because a worker may catch an ERROR.  Returns false in a process that exits.
 */
bool
lease_wait_before(const char *what)
{
	if (proc_exit_inprogress)
		return false;
	log_wait(what);
	while (fence_is_closed())
	{
		CHECK_FOR_INTERRUPTS();
		if (!lease_wait_sleep())
			ereport(FATAL,
					(errcode(ERRCODE_ADMIN_SHUTDOWN),
					 errmsg("terminating a process that waits for the leader lease to %s", what)));
	}
	return true;
}

/*
 * Keep a process from acting on its commit until the fence is open.  Returns false if it does not
 * wait, or has to exit.  Raises no error, so it may be called after the commit record.
 */
bool
lease_wait_after_commit(void)
{
	if (!lease_wait_applies())
		return false;
	log_wait("continue after a commit");
	while (fence_is_closed())
		if (!lease_wait_sleep())
			return false;
	return true;
}
