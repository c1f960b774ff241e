/*-------------------------------------------------------------------------
 *
 * table_sync.h
 *      A publisher's slot for the copy of a table lives until the next
 *      primary knows that the copy is complete.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_TABLE_SYNC_H
#define PATRONI_WORKER_TABLE_SYNC_H

#include "postgres.h"

#include "replication/walreceiver.h"

extern void table_sync_begin(const WalReceiverFunctionsType *functions,
							 WalReceiverFunctionsType *own);
extern void table_sync_before_commit(void);
extern void table_sync_clean_up(WalReceiverConn *connection);

#endif /* PATRONI_WORKER_TABLE_SYNC_H */
