/*-------------------------------------------------------------------------
 *
 * sent.h
 *      What became of the requests that change something.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SENT_H
#define PATRONI_CTL_SENT_H

#include <signal.h>

/* Set by client_call() once it has begun a request that changes something. */
extern volatile sig_atomic_t client_has_sent_change;

/* 401 or 403 if a member has refused such a request with that status; otherwise 0. */
extern int client_denial;

#endif /* PATRONI_CTL_SENT_H */
