/*-------------------------------------------------------------------------
 *
 * log_forward.h
 *      Copies what the worker writes to the server's log to the supervisor's log.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_LOG_FORWARD_H
#define PATRONI_WORKER_LOG_FORWARD_H

#include "worker/worker.h"

/* From now on, queue every message that this process logs.  Call it once. */
extern void log_forward_start(void);

/*
 * Send queued messages for as long as the supervisor's socket takes them.  The
 * others stay queued.  Never blocks and raises no ERROR.
 */
extern void log_forward_send(Worker *worker);

#endif /* PATRONI_WORKER_LOG_FORWARD_H */
