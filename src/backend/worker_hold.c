/*-------------------------------------------------------------------------
 *
 * worker_hold.c
 *      Delays the background workers of a restored server; see patroni.hold_workers.
 *
 * Subscriptions and schedulers begin with a worker that is registered when the server starts.  Each
 * gets another entry point, which waits and then calls the original one.  So no extension has to be
 * known, and a reload ends the delay.  A worker that waits has no transaction, lock or database.
 *
 * Sources: PostmasterMain() in postmaster.c, and BackgroundWorkerMain() in bgworker.c.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/worker_hold.h"

#include "fmgr.h"
#include "miscadmin.h"
#include "postmaster/bgworker_internals.h"
#include "postmaster/interrupt.h"
#include "replication/logicallauncher.h"
#include "storage/latch.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/wait_event.h"

#include "backend/compat.h"

#define OWN_PREFIX "patroni_"

PGDLLEXPORT void patroni_held_worker_main(Datum argument);

static bool holds_workers;
static shmem_request_hook_type previous_hook;

static void
wait_for_release(void)
{
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	BackgroundWorkerUnblockSignals();
	/* a reload since the fork has been ignored */
	ProcessConfigFile(PGC_SIGHUP);
	if (holds_workers)
		ereport(LOG, (errmsg("background worker \"%s\" waits until \"patroni.hold_workers\" is off",
							 MyBgworkerEntry->bgw_name)));
	while (holds_workers)
	{
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_EXIT_ON_PM_DEATH, -1, PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
		if (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			ProcessConfigFile(PGC_SIGHUP);
		}
	}
	BackgroundWorkerBlockSignals();
	pqsignal(SIGHUP, PG_SIG_IGN);
}

/* The entry point.  The argument points to the original registration, in the postmaster's memory. */
void
patroni_held_worker_main(Datum argument)
{
	const BackgroundWorker *original = (const BackgroundWorker *) DatumGetPointer(argument);
	bgworker_main_type start = ApplyLauncherMain;

	if (holds_workers)
		wait_for_release();
	*MyBgworkerEntry = *original;
	if (strcmp(original->bgw_library_name, "postgres") != 0)
		start = (bgworker_main_type) load_external_function(
			original->bgw_library_name, original->bgw_function_name, true, NULL);
	start(original->bgw_main_arg);
}

static void
redirect(BackgroundWorker *worker)
{
	BackgroundWorker *original;

	if (strncmp(worker->bgw_library_name, OWN_PREFIX, strlen(OWN_PREFIX)) == 0 ||
		(strcmp(worker->bgw_library_name, "postgres") == 0 &&
		 strcmp(worker->bgw_function_name, "ApplyLauncherMain") != 0))
		return;
	original = MemoryContextAlloc(TopMemoryContext, sizeof(*original));
	*original = *worker;
	strlcpy(worker->bgw_library_name, "patroni_bgw", sizeof(worker->bgw_library_name));
	strlcpy(worker->bgw_function_name, "patroni_held_worker_main",
			sizeof(worker->bgw_function_name));
	worker->bgw_main_arg = PointerGetDatum(original);
}

/* shmem_request_hook: all libraries are loaded, and the list is not in shared memory yet. */
static void
redirect_all(void)
{
#if PG_VERSION_NUM >= 180000
	dlist_iter next;

	dlist_foreach(next, &BackgroundWorkerList)
	{
		redirect(&dlist_container(RegisteredBgWorker, rw_lnode, next.cur)->rw_worker);
	}
#else
	slist_iter next;

	slist_foreach(next, &BackgroundWorkerList)
	{
		redirect(&slist_container(RegisteredBgWorker, rw_lnode, next.cur)->rw_worker);
	}
#endif
	if (previous_hook != NULL)
		previous_hook();
}

/* Call this from _PG_init().  If the parameter is off now, no worker is ever delayed. */
void
worker_hold_init(void)
{
	DefineCustomBoolVariable(
		"patroni.hold_workers",
		"Keeps subscriptions and the background workers of extensions from starting.",
		"Turning it on takes effect at the next start of the server.", &holds_workers, false,
		PGC_SIGHUP, 0, NULL, NULL, NULL);
	if (!holds_workers)
		return;
	previous_hook = shmem_request_hook;
	shmem_request_hook = redirect_all;
}
