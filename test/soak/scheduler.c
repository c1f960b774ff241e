/*-------------------------------------------------------------------------
 *
 * scheduler.c
 *      The background worker of the soak test's application.
 *
 * It runs on the primary and commits a row into the table "job" of the database "postgres" each
 * second, once that table exists.  The test notices each exit, which would end TimescaleDB's
 * scheduler permanently.  This worker is restartable, because at a crash the postmaster forgets
 * those that are not.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xact.h"
#include "executor/spi.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "storage/latch.h"
#include "tcop/tcopprot.h"
#include "utils/snapmgr.h"
#include "utils/wait_event.h"

PG_MODULE_MAGIC;

PGDLLEXPORT void _PG_init(void);
PGDLLEXPORT void scheduler_main(Datum argument);

/* The entry point of the worker, which runs until SIGTERM. */
void
scheduler_main(Datum argument)
{
	(void) argument;
	/* the default handler exits at once, which is a PANIC within a commit */
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection("postgres", NULL, 0);
	for (;;)
	{
		SetCurrentStatementStartTimestamp();
		StartTransactionCommand();
		SPI_connect();
		PushActiveSnapshot(GetTransactionSnapshot());
		if (SPI_execute("SELECT FROM pg_class WHERE relname = 'job'", true, 0) == SPI_OK_SELECT &&
			SPI_processed > 0)
			SPI_execute("INSERT INTO public.job DEFAULT VALUES", false, 0);
		SPI_finish();
		PopActiveSnapshot();
		CommitTransactionCommand();
		(void) WaitLatch(MyLatch, WL_LATCH_SET | WL_TIMEOUT | WL_EXIT_ON_PM_DEATH, 1000,
						 PG_WAIT_EXTENSION);
		ResetLatch(MyLatch);
		CHECK_FOR_INTERRUPTS();
	}
}

/* Register the worker, when the library is preloaded. */
void
_PG_init(void)
{
	BackgroundWorker worker = {
		.bgw_name = "scheduler",
		.bgw_type = "scheduler",
		.bgw_library_name = "soak_scheduler",
		.bgw_function_name = "scheduler_main",
		.bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
		.bgw_start_time = BgWorkerStart_RecoveryFinished,
		.bgw_restart_time = 1,
	};

	RegisterBackgroundWorker(&worker);
}
