/*-------------------------------------------------------------------------
 *
 * process_sleep.h
 *      Whether another process has been waiting for input, without interruption.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_PROCESS_SLEEP_H
#define PATRONI_SUPERVISOR_PROCESS_SLEEP_H

#include <stdint.h>
#include <sys/types.h>

extern uint64_t process_sleep_id(pid_t pid);

#endif /* PATRONI_SUPERVISOR_PROCESS_SLEEP_H */
