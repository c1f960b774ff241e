/*-------------------------------------------------------------------------
 *
 * task_discard.h
 *      The steps of a task that discard data, or that must come before.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_TASK_DISCARD_H
#define PATRONI_SUPERVISOR_TASK_DISCARD_H

#include "supervisor/task/task_work.h"

#define TASK_METHOD_MAX 256

/* task_source.c */
extern bool task_choose_method(TaskWork *work, char chosen[TASK_METHOD_MAX], HaTaskOutcome *outcome,
							   Error *error) MUST_CHECK;

/* task_remove.c */
extern void task_remove_data(TaskWork *work) __attribute__((noreturn));

/* task_save_wal.c */
extern void task_save_wal(TaskWork *work, const DivergenceFacts *known, bool is_fork_unknown);

#endif /* PATRONI_SUPERVISOR_TASK_DISCARD_H */
