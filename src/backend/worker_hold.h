/*-------------------------------------------------------------------------
 *
 * worker_hold.h
 *      Delays the background workers of a restored server; see patroni.hold_workers.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_WORKER_HOLD_H
#define PATRONI_BACKEND_WORKER_HOLD_H

extern void worker_hold_init(void);

#endif /* PATRONI_BACKEND_WORKER_HOLD_H */
