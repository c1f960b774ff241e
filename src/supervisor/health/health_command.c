/*-------------------------------------------------------------------------
 *
 * health_command.c
 *      Runs postgresql.health_command, and records its outcome in the lease page.
 *
 * Its output goes to the supervisor's log only.  node/self_check.c judges the failures.
 *-------------------------------------------------------------------------
 */
#include "supervisor/health/health_command.h"

#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "daemon/log.h"
#include "node/self_check.h"
#include "supervisor/user_command.h"

/* One run may take this part of health.command_timeout, and begins after this part. */
#define RUN_SHARE	3
#define PAUSE_SHARE 6

static void
record_failure(HealthCommand *command, const char *text, bool cannot_run)
{
	if (atomic_load(&command->health->command.count) == 0)
		log_format(LOG_LEVEL_WARNING, "postgresql.health_command failed: %s", text);
	atomic_store(&command->health->command_cannot_run, cannot_run);
	lease_failures_add(&command->health->command, clock_now_ms(), text);
}

static void
on_exit_of_command(void *context, pid_t pid, int wait_status)
{
	HealthCommand *command = context;
	int code = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : -1;
	char status[100];
	char text[LEASE_TEXT_MAX];

	(void) pid;
	command->pid = 0;
	if (command->is_killed)
		return;
	if (code == 0)
	{
		if (atomic_load(&command->health->command.count) > 0)
			log_format(LOG_LEVEL_LOG, "postgresql.health_command succeeds again");
		lease_failures_clear(&command->health->command);
		return;
	}
	process_status_text(wait_status, status, sizeof(status));
	snprintf(text, sizeof(text), "it %s", status);
	if (code == EXIT_NOT_EXECUTABLE || code == EXIT_NOT_FOUND)
		record_failure(command, "it cannot be executed, which causes no failover", true);
	else
		record_failure(command, text, false);
}

/* Kill the command if it runs.  Its outcome is not recorded. */
void
health_command_stop(HealthCommand *command)
{
	if (command->pid == 0)
		return;
	kill(-command->pid, SIGKILL);
	command->is_killed = true;
}

/*
 * Start the command when it is due, and kill one that takes too long.  One that cannot be killed,
 * as on a dead disk, keeps counting as failed.  "is_running": the server accepts connections.
 */
void
health_command_turn(HealthCommand *command, ProcessTable *processes, LeaseHealth *health,
					const Settings *settings, bool is_running)
{
	int64_t timeout_ms = settings->health_command_timeout_ms;
	int64_t age_ms = clock_now_ms() - command->started_ms;

	command->health = health;
	if (!is_running || settings->health_command[0] == '\0')
	{
		health_command_stop(command);
		lease_failures_clear(&health->command);
	}
	else if (command->pid != 0 && age_ms >= timeout_ms / RUN_SHARE)
	{
		health_command_stop(command);
		record_failure(command, "it does not finish in time", false);
		command->started_ms = clock_now_ms();
	}
	else if (command->pid == 0 &&
			 (age_ms >= timeout_ms / PAUSE_SHARE || age_ms >= HEALTH_COMMAND_PAUSE_MS))
	{
		command->started_ms = clock_now_ms();
		command->is_killed = false;
		command->pid = user_command_start(processes, settings->health_command, -1,
										  on_exit_of_command, command);
	}
}
