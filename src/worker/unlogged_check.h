/*-------------------------------------------------------------------------
 *
 * unlogged_check.h
 *      Finds out whether an unlogged table has rows, before a planned change of the primary.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_UNLOGGED_CHECK_H
#define PATRONI_WORKER_UNLOGGED_CHECK_H

#include "postgres.h"

#include "worker/worker.h"

extern void unlogged_check_look(Worker *worker, HaPostgres *now, int64 now_ms);
extern bool unlogged_check_is_pending(const Worker *worker);

extern PGDLLEXPORT void patroni_unlogged_check_main(Datum argument);

#endif /* PATRONI_WORKER_UNLOGGED_CHECK_H */
