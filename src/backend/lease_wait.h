/*-------------------------------------------------------------------------
 *
 * lease_wait.h
 *      A process without a client waits while the fence is closed.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_LEASE_WAIT_H
#define PATRONI_BACKEND_LEASE_WAIT_H

#include "postgres.h"

extern bool lease_wait_applies(void);
extern bool lease_wait_sleep(void);
extern bool lease_wait_before(const char *what);
extern bool lease_wait_after_commit(void);

#endif /* PATRONI_BACKEND_LEASE_WAIT_H */
