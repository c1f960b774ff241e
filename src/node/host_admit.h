/*-------------------------------------------------------------------------
 *
 * host_admit.h
 *      Admits the commands of SQL and REST by the table of operations.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_HOST_ADMIT_H
#define PATRONI_NODE_HOST_ADMIT_H

#include "cluster/operations.h"
#include "node/host.h"

extern OperationKeys host_operation_keys(const Host *host);
extern uint64_t host_admit(Host *host, const Command *command);

#endif /* PATRONI_NODE_HOST_ADMIT_H */
