/*-------------------------------------------------------------------------
 *
 * task_common_wal.h
 *      Keeps the WAL from before the divergence while pg_rewind runs.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_TASK_COMMON_WAL_H
#define PATRONI_SUPERVISOR_TASK_COMMON_WAL_H

#include "supervisor/task/task_work.h"

extern void common_wal_keep(TaskWork *work, const DivergenceFacts *facts);
extern bool common_wal_restore(const char *data_dir, Error *error) MUST_CHECK;
extern void common_wal_forget(const char *data_dir);

#endif /* PATRONI_SUPERVISOR_TASK_COMMON_WAL_H */
