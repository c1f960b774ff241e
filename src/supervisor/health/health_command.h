/*-------------------------------------------------------------------------
 *
 * health_command.h
 *      Runs postgresql.health_command, and records its outcome in the lease page.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_HEALTH_COMMAND_H
#define PATRONI_SUPERVISOR_HEALTH_COMMAND_H

#include "base/lease_health.h"
#include "config/settings.h"
#include "daemon/process.h"

/* All zero at first. */
typedef struct HealthCommand
{
	LeaseHealth *health;
	pid_t pid; /* of the command and its process group; 0 = none */
	bool is_killed;
	int64_t started_ms;
} HealthCommand;

extern void health_command_turn(HealthCommand *command, ProcessTable *processes,
								LeaseHealth *health, const Settings *settings, bool is_running);
extern void health_command_stop(HealthCommand *command);

#endif /* PATRONI_SUPERVISOR_HEALTH_COMMAND_H */
