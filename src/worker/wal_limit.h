/*-------------------------------------------------------------------------
 *
 * wal_limit.h
 *      Keeps the retained WAL within its limit, and notices a full volume.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_WAL_LIMIT_H
#define PATRONI_WORKER_WAL_LIMIT_H

#include "worker/worker.h"

extern void wal_limit_turn(Worker *worker, void *argument);

#endif /* PATRONI_WORKER_WAL_LIMIT_H */
