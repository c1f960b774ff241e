/*-------------------------------------------------------------------------
 *
 * callback.c
 *      Runs postgresql.callbacks: <command words> <action> <role> <scope>.
 *
 * As in Patroni, a call kills the script of the previous one.  After a demotion, Patroni waits two
 * seconds before it starts the standby (patroni/ha.py, demote()), and scripts release an address in
 * that time.  The standby starts at once here, so the next call waits instead.
 *
 *-------------------------------------------------------------------------
 */
#include "supervisor/callback.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "config/compat_version.h"
#include "postgres/postgres_files.h"

#define ON_STOP_GRACE_MS 3000 /* those two seconds, and the start */

/* Two slots: on_reload does not kill the others, nor they it. */
enum
{
	SLOT_EVENTS,
	SLOT_RELOAD,
	SLOT_COUNT,
};

typedef struct CallbackSlot
{
	struct CallbackRunner *runner;
	pid_t		pid;			/* of the script and its process group; 0 = none */
	char		action[32];
	int64_t started_ms;
} CallbackSlot;

typedef struct Call
{
	char *command; /* owned; NULL = there is no call */
	char action[32];
	char role[32];
	char scope[CLUSTER_NAME_MAX];
} Call;

struct CallbackRunner
{
	ProcessTable *processes;
	CallbackLog log;
	void	   *log_context;
	CallbackSlot slots[SLOT_COUNT];
	Call delayed; /* until the script of on_stop ends, or "timer" fires */
	struct event *timer;
};

static void start_script(CallbackRunner *runner, const Call *call);

static void
run_delayed(evutil_socket_t fd, short what, void *context)
{
	CallbackRunner *runner = context;

	(void) fd;
	(void) what;
	evtimer_del(runner->timer);
	if (runner->delayed.command != NULL)
		start_script(runner, &runner->delayed);
	free(runner->delayed.command);
	runner->delayed.command = NULL;
}

CallbackRunner *
callback_runner_create(struct event_base *base, ProcessTable *processes, CallbackLog log,
					   void *log_context)
{
	CallbackRunner *runner = calloc(1, sizeof(*runner));

	if (runner == NULL)
		return NULL;
	runner->timer = evtimer_new(base, run_delayed, runner);
	if (runner->timer == NULL)
	{
		free(runner);
		return NULL;
	}
	runner->processes = processes;
	runner->log = log;
	runner->log_context = log_context;
	for (int i = 0; i < SLOT_COUNT; i++)
		runner->slots[i].runner = runner;
	return runner;
}

void
callback_runner_free(CallbackRunner *runner)
{
	if (runner == NULL)
		return;
	run_delayed(-1, 0, runner);
	event_free(runner->timer);
	for (int i = 0; i < SLOT_COUNT; i++)
		if (runner->slots[i].pid > 0)
			process_unwatch(runner->processes, runner->slots[i].pid);
	free(runner);
}

static void
on_exit_of_script(void *context, pid_t pid, int wait_status)
{
	CallbackSlot *slot = context;
	char		status[100];
	char		message[200];

	(void) pid;
	process_status_text(wait_status, status, sizeof(status));
	snprintf(message, sizeof(message), "callback script for %s %s", slot->action, status);
	slot->runner->log(slot->runner->log_context, wait_status == 0 ? 0 : 2, message, NULL, NULL);
	slot->pid = 0;
	if (slot == &slot->runner->slots[SLOT_EVENTS] && slot->runner->delayed.command != NULL)
		event_active(slot->runner->timer, EV_TIMEOUT, 0);
}

/* Kills the script before it. */
static void
start_script(CallbackRunner *runner, const Call *call)
{
	const char *command = call->command;
	const char *action = call->action;
	const char *role = call->role;
	CallbackSlot *slot = &runner->slots[strcmp(action, "on_reload") == 0 ? SLOT_RELOAD : SLOT_EVENTS];
	char	   *words[OPTION_WORDS_MAX + 4];
	int			n_words = 0;
	Error		error;
	char		message[ERROR_TEXT_MAX + 100];
	pid_t		pid;

	error_clear(&error);
	if (!command_words(command, words, &n_words, &error) || n_words == 0)
	{
		snprintf(message, sizeof(message), "could not run callback for %s: %s", action, error.message);
		runner->log(runner->log_context, 2, message, NULL, NULL);
		words_free(words, n_words);
		return;
	}
	if (slot->pid > 0)
	{
		snprintf(message, sizeof(message), "killing the callback script for %s to run %s",
				 slot->action, action);
		runner->log(runner->log_context, 1, message, NULL, NULL);
		process_unwatch(runner->processes, slot->pid);
		kill(-slot->pid, SIGKILL);
		slot->pid = 0;
	}
	pid = process_fork();
	if (pid == 0)
	{
		setpgid(0, 0);
		process_child_init(-1);
		process_scrub_environment();
		words[n_words] = (char *) action;
		words[n_words + 1] = (char *) role;
		words[n_words + 2] = (char *) call->scope;
		words[n_words + 3] = NULL;
		execvp(words[0], words);
		_exit(127);
	}
	if (pid > 0)
	{
		setpgid(pid, pid);			/* both sides, so that kill() cannot come too early */
		if (process_watch(runner->processes, pid, on_exit_of_script, slot))
			slot->pid = pid;
		slot->started_ms = clock_now_ms();
		snprintf(slot->action, sizeof(slot->action), "%s", action);
		snprintf(message, sizeof(message), "running callback for %s as %s", action, role);
	}
	else
		snprintf(message, sizeof(message), "could not run callback for %s: %s", action, strerror(errno));
	runner->log(runner->log_context, pid > 0 ? 1 : 2, message, NULL, NULL);
	words_free(words, n_words);
}

/* Start the script of an action, if one is configured.  "role" is a result of member_role_name(). */
void
callback_run(CallbackRunner *runner, const Settings *settings, const char *action, const char *role)
{
	const char *command = settings_text(settings, "postgresql", "callbacks", action);
	const CallbackSlot *last = &runner->slots[SLOT_EVENTS];
	int64_t wait_ms = last->started_ms + ON_STOP_GRACE_MS - clock_now_ms();
	Call call = { .command = command != NULL ? strdup(command) : NULL };

	if (call.command == NULL)
		return;
	snprintf(call.action, sizeof(call.action), "%s", action);
	snprintf(call.role, sizeof(call.role), "%s", compat_role_name(settings->document, role));
	snprintf(call.scope, sizeof(call.scope), "%s", settings->scope);
	if (strcmp(action, "on_reload") == 0)
	{
		start_script(runner, &call);
		free(call.command);
		return;
	}
	free(runner->delayed.command);
	runner->delayed = call;
	if (last->pid == 0 || strcmp(last->action, "on_stop") != 0 || wait_ms <= 0 ||
		event_add(runner->timer, &(struct timeval){ wait_ms / 1000, wait_ms % 1000 * 1000 }) != 0)
		run_delayed(-1, 0, runner);
}
