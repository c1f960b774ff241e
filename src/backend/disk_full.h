/*-------------------------------------------------------------------------
 *
 * disk_full.h
 *      Rejects writes while the WAL volume is full.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_DISK_FULL_H
#define PATRONI_BACKEND_DISK_FULL_H

#include "postgres.h"

#include "executor/execdesc.h"

extern void disk_full_refuse_plan(const QueryDesc *query, int flags);
extern void disk_full_refuse_statement(Node *node);

#endif /* PATRONI_BACKEND_DISK_FULL_H */
