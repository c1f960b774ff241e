/*-------------------------------------------------------------------------
 *
 * user_command.h
 *      Starts a command of the configuration file, without waiting for it.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_USER_COMMAND_H
#define PATRONI_SUPERVISOR_USER_COMMAND_H

#include "daemon/process.h"

/* As in the shell: the program cannot be executed, or was not found. */
#define EXIT_NOT_EXECUTABLE 126
#define EXIT_NOT_FOUND		127

extern pid_t user_command_start(ProcessTable *processes, const char *line, int input,
								ProcessExited exited, void *context);

#endif /* PATRONI_SUPERVISOR_USER_COMMAND_H */
