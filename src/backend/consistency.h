/*-------------------------------------------------------------------------
 *
 * consistency.h
 *      patroni.consistent_failover, and the statements that it refuses on a fenced primary.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_CONSISTENCY_H
#define PATRONI_BACKEND_CONSISTENCY_H

#include "postgres.h"

#include "executor/execdesc.h"
#include "tcop/utility.h"

/* GUC patroni.consistent_failover.  Call the other functions only while it is on. */
extern bool consistency_is_enabled;

extern void consistency_define(void);
extern void consistency_start_query(const QueryDesc *query);
extern void consistency_start_utility(Node *statement, ProcessUtilityContext context);
extern void consistency_start_function_call(void);
extern void consistency_admit_login(void);
extern void consistency_end_transaction(void);

#endif /* PATRONI_BACKEND_CONSISTENCY_H */
