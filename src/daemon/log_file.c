/*-------------------------------------------------------------------------
 *
 * log_file.c
 *      Writes and rotates the log file, in a process of its own.
 *
 * Old files are patroni.log.1, the newest, to patroni.log.N, as Patroni has
 * them (Python's RotatingFileHandler).  Who moves or removes the file, as
 * logrotate does, or another node with the same directory, needs to tell
 * nobody: it is looked for again before each write.
 *-------------------------------------------------------------------------
 */
#include "daemon/log_file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/process.h"

#define FILE_NAME "patroni.log"

/* The process's own; one file each. */
typedef struct Writer
{
	LogFile file;
	char path[PATH_MAX + 32];
	int fd;
	uint64_t n_lost; /* lines that could not be written */
} Writer;

static int
open_file(const Writer *writer)
{
	int mode = writer->file.mode >= 0 ? writer->file.mode : 0666;
	int fd = open(writer->path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY, mode);

	if (fd >= 0 && writer->file.mode >= 0)
		(void) !fchmod(fd, (mode_t) mode); /* of somebody else's it stays what it is */
	return fd;
}

/* patroni.log.1 becomes .2 and so on, and the file itself .1. */
static void
rotate(const Writer *writer)
{
	char from[sizeof(writer->path) + 16];
	char to[sizeof(from)];

	for (int i = writer->file.n_old; i > 0; i--)
	{
		snprintf(to, sizeof(to), "%s.%d", writer->path, i);
		snprintf(from, sizeof(from), i > 1 ? "%s.%d" : "%s", writer->path, i - 1);
		(void) rename(from, to);
	}
}

/* Have the file open that is there now, with room for "length" more bytes. */
static bool
prepare(Writer *writer, size_t length)
{
	struct stat ours;
	struct stat there;
	bool is_there = writer->fd >= 0 && fstat(writer->fd, &ours) == 0 &&
					stat(writer->path, &there) == 0 && ours.st_ino == there.st_ino &&
					ours.st_dev == there.st_dev;
	bool is_full = is_there && writer->file.size > 0 && writer->file.n_old > 0 &&
				   ours.st_size > 0 && ours.st_size + (int64_t) length > writer->file.size;

	if (is_there && !is_full)
		return true;
	if (writer->fd >= 0)
		close(writer->fd);
	if (is_full)
		rotate(writer);
	writer->fd = open_file(writer);
	return writer->fd >= 0;
}

static void
write_lines(Writer *writer, const char *text, size_t length)
{
	char note[120];

	if (!prepare(writer, length))
	{
		writer->n_lost++;
		return;
	}
	if (writer->n_lost > 0)
	{
		int n = snprintf(note, sizeof(note), "(the log could not be written %llu times)\n",
						 (unsigned long long) writer->n_lost);

		if (write(writer->fd, note, (size_t) n) == n)
			writer->n_lost = 0;
	}
	if (write(writer->fd, text, length) != (ssize_t) length)
		writer->n_lost++;
}

/* The process: until nobody can write to it any more. */
static void
work(Writer *writer, int source)
{
	char text[PIPE_BUF * 4];

	prctl(PR_SET_NAME, "patroni_log");
	for (;;)
	{
		ssize_t length = read(source, text, sizeof(text));

		if (length > 0)
			write_lines(writer, text, (size_t) length);
		else if (length == 0 || errno != EINTR)
			break;
	}
	_exit(0);
}

int
log_file_start(const LogFile *file, Error *error)
{
	Writer writer = { .file = *file };
	int fds[2];
	pid_t pid;

	snprintf(writer.path, sizeof(writer.path), "%s/" FILE_NAME, file->directory);
	writer.fd = open_file(&writer);
	if (writer.fd < 0)
	{
		error_set(error, "could not open log file \"%s\": %s", writer.path, strerror(errno));
		return -1;
	}
	close(writer.fd);
	writer.fd = -1;
	if (pipe2(fds, O_CLOEXEC) != 0)
	{
		error_set(error, "could not create pipe: %s", strerror(errno));
		return -1;
	}
	pid = process_fork();
	if (pid == 0)
	{
		/* it ends after us, with our last lines, whatever signal our group gets */
		setsid();
		process_child_init(fds[0]);
		signal(SIGTERM, SIG_IGN);
		signal(SIGINT, SIG_IGN);
		signal(SIGHUP, SIG_IGN);
		work(&writer, 3);
	}
	close(fds[0]);
	if (pid < 0)
	{
		close(fds[1]);
		error_set(error, "could not fork: %s", strerror(errno));
		return -1;
	}
	return fds[1];
}
