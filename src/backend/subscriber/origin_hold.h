/*-------------------------------------------------------------------------
 *
 * origin_hold.h
 *      Apply workers of extensions confirm to their publisher only what the
 *      next primary has.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_ORIGIN_HOLD_H
#define PATRONI_WORKER_ORIGIN_HOLD_H

extern void origin_hold_define(void);
extern void origin_hold_init(void);

#endif /* PATRONI_WORKER_ORIGIN_HOLD_H */
