/*-------------------------------------------------------------------------
 *
 * idle_sessions.h
 *      Closes idle sessions before a switchover stops the primary.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_IDLE_SESSIONS_H
#define PATRONI_WORKER_IDLE_SESSIONS_H

#include "worker/worker.h"

extern bool idle_sessions_close(const Worker *worker);
extern void idle_sessions_turn(Worker *worker, void *argument);
extern int idle_sessions_timeout_ms(void);

#endif /* PATRONI_WORKER_IDLE_SESSIONS_H */
