/*-------------------------------------------------------------------------
 *
 * host_witness.h
 *      What a host knows of the witness.  All of it works without one, too.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_HOST_WITNESS_H
#define PATRONI_NODE_HOST_WITNESS_H

#include "node/host.h"

extern const ClusterView *host_witness_view(const Host *host);
extern bool host_witness_is_reachable(const Host *host);
extern const char *host_witness_problem(const Host *host);
extern bool host_witness_was_tried(const Host *host);
extern int64_t host_witness_last_seen_ms(const Host *host);
extern void host_ask_witness(Host *host);
extern int64_t host_witness_answered_ms(const Host *host);

#endif /* PATRONI_NODE_HOST_WITNESS_H */
