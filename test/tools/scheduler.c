/*-------------------------------------------------------------------------
 *
 * scheduler.c
 *      A background worker like the job schedulers of extensions.
 *
 * It runs job() at each SIGHUP, and logs that after the commit.  It is not restarted,
 * and it handles SIGTERM with a flag that only its main loop reads.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/interrupt.h"
#include "storage/latch.h"
#include "utils/snapmgr.h"
#include "utils/wait_event.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);
extern PGDLLEXPORT void scheduler_main(Datum argument);

static void
run_job(void)
{
	StartTransactionCommand();
	SPI_connect();
	PushActiveSnapshot(GetTransactionSnapshot());
	SPI_execute("SELECT public.job()", false, 0);
	SPI_finish();
	PopActiveSnapshot();
	CommitTransactionCommand();
	elog(LOG, "the job is done");
}

void
scheduler_main(Datum argument)
{
	pqsignal(SIGTERM, SignalHandlerForShutdownRequest);
	pqsignal(SIGHUP, SignalHandlerForConfigReload);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection("postgres", NULL, 0);
	elog(LOG, "the scheduler is ready");
	while (!ShutdownRequestPending)
	{
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_EXIT_ON_PM_DEATH, -1, PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		while (ConfigReloadPending)
		{
			ConfigReloadPending = false;
			run_job();
		}
	}
}

void
_PG_init(void)
{
	BackgroundWorker worker = {
		.bgw_name = "scheduler",
		.bgw_type = "scheduler",
		.bgw_library_name = "scheduler",
		.bgw_function_name = "scheduler_main",
		.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
		.bgw_start_time = BgWorkerStart_RecoveryFinished,
		.bgw_restart_time = BGW_NEVER_RESTART,
	};

	RegisterBackgroundWorker(&worker);
}
