/*-------------------------------------------------------------------------
 *
 * walsender_stop.h
 *      Keeps walsenders from delaying the shutdown checkpoint of a primary.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_WALSENDER_STOP_H
#define PATRONI_WORKER_WALSENDER_STOP_H

#include "worker/worker.h"

extern void walsender_stop_prepare(void);
extern void walsender_stop_consumers(Worker *worker, void *argument);

#endif /* PATRONI_WORKER_WALSENDER_STOP_H */
