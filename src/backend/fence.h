/*-------------------------------------------------------------------------
 *
 * fence.h
 *      Refuses to acknowledge writes once the leader lease may be over.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_FENCE_H
#define PATRONI_WORKER_FENCE_H

#include "postgres.h"

/* GUC patroni.fence. */
extern bool fence_is_enabled;

extern void fence_init(void);
extern bool fence_is_closed(void);

/* For what shall be refused, or not be told, beside commits: refuse.c. */
extern void fence_refuse(const char *what);
extern void fence_promise(void);
extern void fence_let_commit(void);
extern void fence_before_remote_commit(void);
extern void fence_after_remote_commit(void);

#endif							/* PATRONI_WORKER_FENCE_H */
