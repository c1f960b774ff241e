/*-------------------------------------------------------------------------
 *
 * wal_limit.h
 *      Measures the volumes of the WAL and the data, and applies the remedy for a lack of space.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_WAL_LIMIT_H
#define PATRONI_WORKER_WAL_LIMIT_H

#include "worker/worker.h"

extern void wal_limit_turn(Worker *worker, void *argument);
extern int wal_limit_timeout_ms(void);
extern void wal_limit_report(HaPostgres *postgres);

#endif /* PATRONI_WORKER_WAL_LIMIT_H */
