/*-------------------------------------------------------------------------
 *
 * sent.h
 *      Whether an interrupted command may have had an effect.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SENT_H
#define PATRONI_CTL_SENT_H

#include <signal.h>

/* Set by client_call() once it has begun a request that changes something. */
extern volatile sig_atomic_t client_has_sent_change;

#endif /* PATRONI_CTL_SENT_H */
