/*-------------------------------------------------------------------------
 *
 * table_sync.c
 *      A publisher's slot for the copy of a table lives until the next
 *      primary knows that the copy is complete.
 *
 * A subscription copies each table by a worker of its own, with a slot of its
 * own on the publisher.  When the table has caught up the worker drops the
 * slot, and then commits that the table is done (tablesync.c,
 * process_syncing_tables_for_sync()).  A primary that is promoted without that
 * commit begins where the copy ended, asks for the slot, and never gets on.
 *
 * So the slot is dropped when the next primary has the commit: the worker
 * commits once more before it ends, and there is time for it then.
 *
 * A worker that is ended meanwhile leaves the slot behind, which would keep
 * the publisher's WAL for ever.  The worker that applies the subscription's
 * changes drops such slots when it begins.
 *
 * Invariant: no slot is dropped whose table is not done on the next primary.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/subscriber/table_sync.h"

#include <string.h>

#include "backend/compat.h"

#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_subscription_rel.h"
#include "catalog/pg_type.h"
#include "executor/tuptable.h"
#include "replication/worker_internal.h"
#include "utils/builtins.h"
#include "utils/memutils.h"
#include "utils/tuplestore.h"

#include "backend/next_primary.h"

#define DROP_SLOT "DROP_REPLICATION_SLOT "

/* The names are those of ReplicationSlotNameForTablesync(). */
#define SLOT_NAME_FORMAT "pg_%u_sync_%u_" UINT64_FORMAT
#define FIND_SLOTS \
	"SELECT slot_name::pg_catalog.text FROM pg_catalog.pg_replication_slots" \
	" WHERE NOT active AND slot_name ~ '^pg_%u_sync_[0-9]+_" UINT64_FORMAT "$'"

static const WalReceiverFunctionsType *server;

/* The command to drop a slot that waits; NULL: there is none. */
static char *drop_command;
static WalReceiverConn *drop_connection;
static bool is_done_committed; /* that the table is done */

static WalRcvExecResult *
execute(WalReceiverConn *connection, const char *query, const int n_columns, const Oid *types)
{
	WalRcvExecResult *result;

	/* before the copy there is no transaction, and what is left of the last one goes at once */
	if (!am_tablesync_worker() || !IsTransactionState() || drop_command != NULL ||
		strncmp(query, DROP_SLOT, strlen(DROP_SLOT)) != 0)
		return (server->walrcv_exec)(connection, query, n_columns, types);
	drop_command = MemoryContextStrdup(TopMemoryContext, query);
	drop_connection = connection;
	result = palloc0(sizeof(WalRcvExecResult));
	result->status = WALRCV_OK_COMMAND;
	return result;
}

/* Drop a slot; it stays for the next time if that fails. */
static void
drop(WalReceiverConn *connection, const char *command)
{
	WalRcvExecResult *result = (server->walrcv_exec)(connection, command, 0, NULL);

	if (result->status != WALRCV_OK_COMMAND)
		ereport(WARNING,
				(errmsg("could not drop a replication slot on the publisher: %s", result->err),
				 errdetail("The command was: %s", command),
				 errhint("It is retried when a worker of the subscription starts.")));
	walrcv_clear_result(result);
}

/*
 * A worker is about to commit.  With the first commit after the command the
 * table is done, the second one waits for the next primary to know it.
 */
void
table_sync_before_commit(void)
{
	char *command = drop_command;

	if (command == NULL)
		return;
	if (!is_done_committed)
	{
		is_done_committed = true;
		return;
	}
	drop_command = NULL;
	XLogFlush(XactLastCommitEnd);
	if (next_primary_wait(XactLastCommitEnd))
		drop(drop_connection, command);
	pfree(command);
}

/* Is the table of this slot done? */
static bool
is_done(const char *slot_name)
{
	Oid subscription;
	Oid table;
	uint64 system;
	XLogRecPtr lsn;
	char state;

	if (sscanf(slot_name, SLOT_NAME_FORMAT, &subscription, &table, &system) != 3)
		return false;
	state = GetSubscriptionRelState(subscription, table, &lsn);
	return state == SUBREL_STATE_SYNCDONE || state == SUBREL_STATE_READY;
}

/*
 * Drop the slots on the publisher that workers of this subscription have left
 * behind.  Before streaming begins, outside of a transaction.
 */
void
table_sync_clean_up(WalReceiverConn *connection)
{
	const Oid types[] = { TEXTOID };
	WalRcvExecResult *result;
	TupleTableSlot *row;

	if (am_tablesync_worker())
		return;
	StartTransactionCommand();
	result = (server->walrcv_exec)(
		connection, psprintf(FIND_SLOTS, MyLogicalRepWorker->subid, GetSystemIdentifier()),
		lengthof(types), types);
	if (result->status == WALRCV_OK_TUPLES)
	{
		row = MakeSingleTupleTableSlot(result->tupledesc, &TTSOpsMinimalTuple);
		while (tuplestore_gettupleslot(result->tuplestore, true, false, row))
		{
			bool is_null;
			char *name = TextDatumGetCString(slot_getattr(row, 1, &is_null));

			if (is_done(name) && next_primary_wait(GetFlushRecPtr(NULL)))
				drop(connection, psprintf(DROP_SLOT "%s", quote_identifier(name)));
		}
		ExecDropSingleTupleTableSlot(row);
	}
	walrcv_clear_result(result);
	CommitTransactionCommand();
}

/* A worker of a subscription begins: replace what it gives commands with. */
void
table_sync_begin(const WalReceiverFunctionsType *functions, WalReceiverFunctionsType *own)
{
	server = functions;
	own->walrcv_exec = execute;
}
