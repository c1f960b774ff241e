/*-------------------------------------------------------------------------
 *
 * task_flush.h
 *      Flushes what another program has written to the data directory.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_TASK_FLUSH_H
#define PATRONI_SUPERVISOR_TASK_FLUSH_H

#include "supervisor/task/task_work.h"

extern bool task_flush(TaskWork *work, Error *error) MUST_CHECK;

#endif /* PATRONI_SUPERVISOR_TASK_FLUSH_H */
