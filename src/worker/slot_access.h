/*-------------------------------------------------------------------------
 *
 * slot_access.h
 *      What the worker and the slot copier need to change replication slots.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_SLOT_ACCESS_H
#define PATRONI_WORKER_SLOT_ACCESS_H

#include "postgres.h"

#include "access/xlogdefs.h"

extern void slot_access_init(void);
extern bool slot_access_reserve_wal(XLogRecPtr lsn);
extern XLogRecPtr slot_access_removed_lsn(void);
extern void slot_access_hold_rows(const char *name);
extern bool slot_access_has_wal(XLogRecPtr lsn);
extern bool slot_access_lock_database(Oid database);
extern void slot_access_unlock_databases(void);
extern bool slot_access_blocks_replay(void);

#endif /* PATRONI_WORKER_SLOT_ACCESS_H */
