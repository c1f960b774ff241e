/*-------------------------------------------------------------------------
 *
 * user_command.c
 *      Starts a command of the configuration file, without waiting for it.
 *-------------------------------------------------------------------------
 */
#include "supervisor/user_command.h"

#include <signal.h>
#include <unistd.h>

#include "postgres/postgres_files.h"

/* Where process_child_init() puts the descriptor that it keeps. */
#define KEPT_DESCRIPTOR 3

static void
execute(const char *line, int input)
{
	char *words[OPTION_WORDS_MAX + 1];
	int n_words = 0;

	setpgid(0, 0);
	process_child_init(input);
	process_scrub_environment();
	if (input >= 0)
	{
		dup2(KEPT_DESCRIPTOR, STDIN_FILENO);
		close(KEPT_DESCRIPTOR);
	}
	if (command_words(line, words, &n_words, NULL) && n_words > 0)
	{
		words[n_words] = NULL;
		execvp(words[0], words);
	}
	_exit(EXIT_NOT_FOUND);
}

/*
 * Run "line" without a shell, in a process group of its own.  "input" becomes its standard input, or
 * is -1; the caller closes it.  Returns the PID of the process and its group, or 0 on failure.
 */
pid_t
user_command_start(ProcessTable *processes, const char *line, int input, ProcessExited exited,
				   void *context)
{
	pid_t pid = process_fork();

	if (pid == 0)
		execute(line, input);
	if (pid < 0)
		return 0;
	setpgid(pid, pid);
	if (process_watch(processes, pid, exited, context))
		return pid;
	kill(-pid, SIGKILL);
	return 0;
}
