/*-------------------------------------------------------------------------
 *
 * disk_full.h
 *      Rejects statements that need space while a volume is full.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_DISK_FULL_H
#define PATRONI_BACKEND_DISK_FULL_H

#include "postgres.h"

#include "executor/execdesc.h"

extern void disk_full_define(void);
extern void disk_full_init(void);
extern void disk_full_refuse_plan(const QueryDesc *query, int flags);
extern void disk_full_refuse_statement(Node *node);

#endif /* PATRONI_BACKEND_DISK_FULL_H */
