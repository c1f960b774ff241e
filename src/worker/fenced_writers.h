/*-------------------------------------------------------------------------
 *
 * fenced_writers.h
 *      Disconnects the writers of a primary that remains fenced.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_FENCED_WRITERS_H
#define PATRONI_WORKER_FENCED_WRITERS_H

#include "worker/worker.h"

extern void fenced_writers_turn(Worker *worker, void *argument);
extern int fenced_writers_timeout_ms(void);

#endif /* PATRONI_WORKER_FENCED_WRITERS_H */
