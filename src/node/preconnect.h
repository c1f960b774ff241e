/*-------------------------------------------------------------------------
 *
 * preconnect.h
 *      Opens a standby's TLS connections to the other members before an election.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_PRECONNECT_H
#define PATRONI_NODE_PRECONNECT_H

#include "node/host.h"

/* All zero at first.  It must live as long as the host. */
typedef struct Preconnect
{
	int64_t next_ms; /* no request is sent before */
	int n_pending;
	bool was_streaming; /* in the previous turn */
} Preconnect;

extern void preconnect_turn(Preconnect *state, Host *host, int64_t now_ms);

#endif /* PATRONI_NODE_PRECONNECT_H */
