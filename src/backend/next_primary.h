/*-------------------------------------------------------------------------
 *
 * next_primary.h
 *      Up to where the next primary has the WAL of this one.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_NEXT_PRIMARY_H
#define PATRONI_WORKER_NEXT_PRIMARY_H

#include "postgres.h"

#include "access/xlogdefs.h"

/* Nothing can be lost to another primary: there is none that could come. */
#define NEXT_PRIMARY_HAS_ALL ((XLogRecPtr) PG_UINT64_MAX)

extern XLogRecPtr next_primary_lsn(void);
extern bool next_primary_wait(XLogRecPtr lsn);

#endif /* PATRONI_WORKER_NEXT_PRIMARY_H */
