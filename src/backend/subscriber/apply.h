/*-------------------------------------------------------------------------
 *
 * apply.h
 *      Subscriptions confirm to their publisher only what the next primary
 *      has.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_APPLY_H
#define PATRONI_WORKER_APPLY_H

#include "postgres.h"

extern void apply_before_commit(void);
extern bool apply_is_protected(void);

#endif /* PATRONI_WORKER_APPLY_H */
