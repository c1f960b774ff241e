/*-------------------------------------------------------------------------
 *
 * task_tool.c
 *      How the process of a task runs programs and reports.
 *
 * Secrets for tools are handed over in anonymous memory files of mode 0600,
 * which nobody can find by name.
 *
 *-------------------------------------------------------------------------
 */
#include "supervisor/task_work.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "cluster/ascii.h"
#include "supervisor/process.h"

/* What pg_rewind says with --progress before it changes anything (pg_rewind.c, main()). */
#define REWIND_BEGINS "need to copy"
/* What the server says of each file from the archive (xlogarchive.c). */
#define RESTORED "restored log file \""

static volatile sig_atomic_t is_cancelled = 0;
static pid_t tool_pid = 0;

static void
on_sigterm(int signal)
{
	(void) signal;
	is_cancelled = 1;
}

/* SIGTERM asks this process to clean up and go. */
void
task_catch_sigterm(void)
{
	struct sigaction action = { .sa_handler = on_sigterm };

	sigaction(SIGTERM, &action, NULL);
}

/* Was it asked to? */
bool
task_is_cancelled(void)
{
	return is_cancelled != 0;
}

void
task_report(const char *format, ...)
{
	char line[TASK_LINE_MAX - 8];
	va_list args;
	int length;

	va_start(args, format);
	length = vsnprintf(line, sizeof(line) - 1, format, args);
	va_end(args);
	if (length < 0)
		return;
	if ((size_t) length >= sizeof(line) - 1)
		length = (int) sizeof(line) - 2;
	for (int i = 0; i < length; i++)
		if (line[i] == '\n' || line[i] == '\r')
			line[i] = ' ';
	line[length++] = '\n';
	for (int done = 0; done < length;)
	{
		ssize_t put = write(TASK_REPORT_FD, line + done, (size_t) (length - done));

		if (put < 0 && errno == EINTR)
			continue;
		if (put <= 0)
			break;
		done += (int) put;
	}
}

void __attribute__((noreturn))
task_leave(TaskWork *work, HaTaskOutcome outcome, const char *message)
{
	task_report("R%d %d %llx %s",
				(int) (task_is_cancelled() && outcome != HA_TASK_OK ? HA_TASK_CANCELLED : outcome),
				(int) work->divergence, (unsigned long long) work->lsn,
				message != NULL ? message : "");
	_exit(outcome == HA_TASK_OK ? 0 : 1);
}

/* Hide every password we know, and what looks like one. */
void
task_redact(const Settings *settings, char *line)
{
	const char *secrets[] = { settings->superuser.password, settings->replication.password,
							  settings->rewind.password };
	char *at;

	for (size_t i = 0; i < sizeof(secrets) / sizeof(secrets[0]); i++)
	{
		size_t length = strlen(secrets[i]);

		if (length < 3)
			continue;
		for (at = line; (at = strstr(at, secrets[i])) != NULL; at += length)
			memset(at, '*', length);
	}
	for (at = line; (at = strcasestr(at, "password=")) != NULL;)
		for (at += 9; *at != '\0' && !ascii_is_space(*at); at++)
			*at = '*';
}

bool
tool_word(TaskWork *work, const char *format, ...)
{
	va_list args;
	char *text = NULL;

	if (work->n_words >= TASK_WORDS_MAX - 1)
		return false;
	va_start(args, format);
	if (vasprintf(&text, format, args) < 0)
		text = NULL;
	va_end(args);
	if (text == NULL)
		return false;
	work->words[work->n_words++] = text;
	work->words[work->n_words] = NULL;
	return true;
}

void
tool_no_words(TaskWork *work)
{
	words_free(work->words, work->n_words);
	work->n_words = 0;
	work->words[0] = NULL;
}

/* First word: the program, from bin_dir and bin_name. */
void
tool_begin(TaskWork *work, const char *name)
{
	const char *other = settings_text(work->settings, "postgresql", "bin_name", name);

	tool_no_words(work);
	name = other != NULL ? other : name;
	if (work->settings->bin_dir[0] != '\0' && strchr(name, '/') == NULL)
		tool_word(work, "%s/%s", work->settings->bin_dir, name);
	else
		tool_word(work, "%s", name);
}

/* A file that only we and our children can open, by /proc/self/fd/<n>; -1. */
int
tool_secret_file(const char *text)
{
	int fd = memfd_create("secret", 0);
	size_t length = strlen(text);

	if (fd < 0 || fchmod(fd, 0600) != 0 || write(fd, text, length) != (ssize_t) length)
	{
		if (fd >= 0)
			close(fd);
		return -1;
	}
	return fd;
}

/* Bytes read and written so far; does the tool get on? */
static unsigned long long
io_bytes(pid_t pid)
{
	char path[64];
	char *text;
	const char *r;
	const char *w;
	unsigned long long sum = 0;

	snprintf(path, sizeof(path), "/proc/%d/io", (int) pid);
	text = file_read(path, 4096, NULL);
	if (text != NULL && (r = strstr(text, "rchar: ")) != NULL)
		sum += strtoull(r + 7, NULL, 10);
	if (text != NULL && (w = strstr(text, "wchar: ")) != NULL)
		sum += strtoull(w + 7, NULL, 10);
	free(text);
	return sum;
}

/* Its status stays to be fetched. */
static bool
has_ended(pid_t pid)
{
	siginfo_t info = { 0 };

	return waitid(P_PID, (id_t) pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid != 0;
}

/* "123/456 kB (26%)" is how pg_basebackup and pg_rewind tell of it: progress_report() in both. */
static bool
take_progress(const TaskWork *work, const char *line)
{
	char *rest;
	double done = strtod(line, &rest);
	double total = *rest == '/' ? strtod(rest + 1, &rest) : 0;
	double left_s;

	if (strncmp(rest, " kB (", 5) != 0)
		return false;
	if (done <= 0 || total < done)
		return true;
	left_s = (double) (clock_now_ms() - work->began_ms) / 1000 * (total - done) / done;
	task_report("P%s %.0f of %.0f MB (%d%%), about %.0f %s left",
				work->request->task == HA_TASK_REWIND ? "rewound" : "copied", done / 1024,
				total / 1024, (int) (100 * done / total), left_s < 120 ? left_s : left_s / 60,
				left_s < 120 ? "s" : "min");
	return true;
}

static void
take_output(TaskWork *work, char *line, int level)
{
	size_t kept = strlen(work->output);
	size_t length;

	line[strcspn(line, "\r\n")] = '\0';
	if (level == TOOL_VALUE)
	{
		length = strlen(work->value);
		snprintf(work->value + length, sizeof(work->value) - length, "%s%s", length > 0 ? "\n" : "",
				 line);
		return;
	}
	if (line[0] == '\0' || take_progress(work, line))
		return;
	if (strstr(line, RESTORED) != NULL)
		task_report("Precovering, at WAL file %.24s", strstr(line, RESTORED) + strlen(RESTORED));
	task_redact(work->settings, line);
	length = strlen(line) + 1;
	if (length + 1 < sizeof(work->output))
	{
		if (kept + length + 1 > sizeof(work->output))
		{
			size_t drop = kept + length + 1 - sizeof(work->output);

			memmove(work->output, work->output + drop, kept - drop + 1);
			kept -= drop;
		}
		snprintf(work->output + kept, sizeof(work->output) - kept, "%s\n", line);
	}
	if (strstr(line, "error:") != NULL || strstr(line, "fatal:") != NULL ||
		strstr(line, "FATAL:") != NULL || strstr(line, "ERROR:") != NULL ||
		strstr(line, "PANIC:") != NULL || strstr(line, "could not") != NULL)
		snprintf(work->last_error, sizeof(work->last_error), "%.511s", line);
	if (strstr(line, REWIND_BEGINS) != NULL)
		work->has_changed_files = true;
	task_report("L%d %s", level, line);
}

/*
 * Messages are to be read by us, so they are in English; for initdb all else
 * is as the system has it: that becomes the locale of the user's databases.
 */
static void
set_locale(const TaskWork *work)
{
	static const char *const categories[] = { "LC_COLLATE", "LC_CTYPE", "LC_MONETARY", "LC_NUMERIC",
											  "LC_TIME" };
	char all[128];

	if (!work->keeps_locale)
	{
		setenv("LC_ALL", "C", 1);
		setenv("LANG", "C", 1);
		return;
	}
	snprintf(all, sizeof(all), "%s", getenv("LC_ALL") != NULL ? getenv("LC_ALL") : "");
	for (size_t i = 0; all[0] != '\0' && i < sizeof(categories) / sizeof(categories[0]); i++)
		setenv(categories[i], all, 1);
	unsetenv("LC_ALL");
	unsetenv("LANGUAGE");
	setenv("LC_MESSAGES", "C", 1);
}

/*
 * Run work->words, its output to the log; true: exit code 0.  *pgpass and
 * *pgoptions go to its environment when not NULL.
 */
bool
tool_run_with(TaskWork *work, const char *pgpass, const char *pgoptions, bool as_tool, int level,
			  Error *error)
{
	int fds[2];
	char buffer[8192];
	size_t used = 0;
	unsigned long long last_io = 0;
	int status;
	bool told = false;
	bool is_late = false;
	time_t touched = 0;
	char text[100];
	const char *name;

	work->output[0] = work->last_error[0] = work->value[0] = '\0';
	work->began_ms = clock_now_ms();
	work->has_changed_files = false;
	if (task_is_cancelled())
		return error_set(error, "cancelled");
	if (pipe2(fds, O_CLOEXEC) != 0)
		return error_set(error, "could not create pipe: %s", strerror(errno));
	tool_pid = fork();
	if (tool_pid == 0)
	{
		signal(SIGTERM, SIG_DFL);
		prctl(PR_SET_PDEATHSIG, SIGTERM);
		dup2(fds[1], 1);
		dup2(fds[1], 2);
		if (as_tool)
			set_locale(work);
		if (pgpass != NULL)
			setenv("PGPASSFILE", pgpass, 1);
		if (pgoptions != NULL)
			setenv("PGOPTIONS", pgoptions, 1);
		execvp(work->words[0], work->words);
		fprintf(stderr, "could not execute \"%s\": %s\n", work->words[0], strerror(errno));
		_exit(127);
	}
	close(fds[1]);
	if (tool_pid < 0)
	{
		close(fds[0]);
		return error_set(error, "could not fork: %s", strerror(errno));
	}
	for (;;)
	{
		struct pollfd wait_for = { .fd = fds[0], .events = POLLIN };
		int ready = poll(&wait_for, 1, 1000);
		unsigned long long io = io_bytes(tool_pid);

		if (work->is_filling && time(NULL) != touched)
		{
			data_mark_touch(work->settings->data_dir);
			touched = time(NULL);
		}
		if (task_is_cancelled() && !told)
		{
			kill(tool_pid, SIGTERM);
			told = true;
		}
		/* what a script has left running may keep the pipe open */
		if (work->limit_ms != 0 && ready == 0 && has_ended(tool_pid))
			break;
		is_late = work->limit_ms != 0 && clock_now_ms() - work->began_ms > work->limit_ms;
		if (is_late)
		{
			kill(tool_pid, SIGKILL);
			break;
		}
		if (io != last_io || work->limit_ms != 0)
			task_report("H");
		last_io = io;
		if (ready > 0)
		{
			ssize_t got = read(fds[0], buffer + used, sizeof(buffer) - 1 - used);
			char *newline;

			if (got < 0 && errno == EINTR)
				continue;
			if (got <= 0)
				break;
			used += (size_t) got;
			buffer[used] = '\0';
			while ((newline = strpbrk(buffer, "\r\n")) != NULL)
			{
				size_t length = (size_t) (newline - buffer) + 1;

				*newline = '\0';
				take_output(work, buffer, level);
				used -= length;
				memmove(buffer, buffer + length, used + 1);
			}
			if (used >= sizeof(buffer) - 1)
			{
				take_output(work, buffer, level);
				used = 0;
			}
		}
	}
	if (used > 0)
		take_output(work, buffer, level);
	close(fds[0]);
	while (waitpid(tool_pid, &status, 0) < 0 && errno == EINTR)
		;
	tool_pid = 0;
	if (task_is_cancelled())
		return error_set(error, "cancelled");
	if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
		return true;
	process_status_text(status, text, sizeof(text));
	if (is_late)
		snprintf(text, sizeof(text), "was killed after %d s (pg_ctl_timeout)",
				 (int) (work->limit_ms / 1000));
	name = strrchr(work->words[0], '/') != NULL ? strrchr(work->words[0], '/') + 1 : work->words[0];
	if (work->last_error[0] != '\0')
		return error_set(error, "%s %s: %s", name, text, work->last_error);
	return error_set(error, "%s %s", name, text);
}

/* A program of the operator's that others wait for: it has pg_ctl_timeout. */
bool
tool_run_in_time(TaskWork *work, Error *error)
{
	bool ok;

	work->limit_ms =
		work->settings->pg_ctl_timeout_ms > 0 ? work->settings->pg_ctl_timeout_ms : 60000;
	ok = tool_run_with(work, NULL, NULL, false, 1, error);
	work->limit_ms = 0;
	return ok;
}

#define TOOL_OPTIONS "-c statement_timeout=0"

/* A server's tool. */
bool
tool_run(TaskWork *work, Error *error)
{
	return tool_run_with(work, NULL, TOOL_OPTIONS, true, 1, error);
}

/* One that connects to the member that the request names, as this user. */
bool
tool_run_as(TaskWork *work, const Credentials *user, Error *error)
{
	char *lines = pgpass_lines(user, work->request->conn_url);
	int fd = lines != NULL ? tool_secret_file(lines) : -1;
	char pgpass[64] = "/dev/null";
	bool ok;

	free(lines);
	if (fd >= 0)
		snprintf(pgpass, sizeof(pgpass), "/proc/self/fd/%d", fd);
	ok = tool_run_with(work, pgpass, TOOL_OPTIONS, true, 1, error);
	if (fd >= 0)
		close(fd);
	return ok;
}
