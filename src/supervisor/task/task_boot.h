/*-------------------------------------------------------------------------
 *
 * task_boot.h
 *      Compares the data directory with the backup repository before a supervisor's first start.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_TASK_BOOT_H
#define PATRONI_SUPERVISOR_TASK_BOOT_H

#include "supervisor/task/task_work.h"

extern uint32_t task_boot_compare(const TaskWork *work);

#endif /* PATRONI_SUPERVISOR_TASK_BOOT_H */
