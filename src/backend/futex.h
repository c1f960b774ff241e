/*-------------------------------------------------------------------------
 *
 * futex.h
 *      A wait in shared memory that is cheap enough for every commit.
 *
 * Unlike a ConditionVariable it does not use the process's latch, so only a timeout
 * or a signal handler ends it early, and no interrupt is processed.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_FUTEX_H
#define PATRONI_BACKEND_FUTEX_H

#include "postgres.h"

#include "port/atomics.h"

typedef struct Futex
{
	pg_atomic_uint32 word; /* odd: a process sleeps, or is about to */
} Futex;

extern void futex_init(Futex *futex);
extern uint32 futex_prepare(Futex *futex);
extern void futex_sleep(Futex *futex, uint32 ticket, int64 timeout_us);
extern void futex_wake_all(Futex *futex);

#endif /* PATRONI_BACKEND_FUTEX_H */
