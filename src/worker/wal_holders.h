/*-------------------------------------------------------------------------
 *
 * wal_holders.h
 *      Finds what retains WAL, and releases what exceeds the limit.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_WAL_HOLDERS_H
#define PATRONI_WORKER_WAL_HOLDERS_H

#include "worker/worker.h"

#include "access/xlogdefs.h"

#include "ha/space_plan.h"

typedef struct WalHolders
{
	/* given */
	XLogRecPtr end;		/* of this server's WAL */
	XLogRecPtr on_disk; /* the start of its oldest segment */
	int64 limit_bytes;
	bool reads_status; /* read archive_status too, which takes time */

	/* the result */
	XLogRecPtr oldest;		   /* the WAL from here on is still retained; at most "end" */
	char name[LEASE_TEXT_MAX]; /* for what, in words; "" = for nothing */
	bool keeps_wal;			   /* something exceeds the limit, and may not be discarded */
} WalHolders;

extern void wal_holders_limit(Worker *worker, WalHolders *holders, int64 now_ms);

#endif /* PATRONI_WORKER_WAL_HOLDERS_H */
