/*-------------------------------------------------------------------------
 *
 * postmaster_file.c
 *      postmaster.pid, and processes of a data directory as /proc shows them.
 *
 * A server process is one whose executable is named postgres (or postmaster)
 * or is the one in postmaster.opts, and whose working directory is the data directory.
 *-------------------------------------------------------------------------
 */
#include "postgres/postgres_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "postgres/postgres_files.h"
#include "postgres/postmaster_file.h"

/* Line numbers of postmaster.pid, as in the server's utils/pidfile.h. */
enum
{
	LINE_PID = 1,
	LINE_START_TIME = 3,
	LINE_PORT = 4,
	LINE_SOCKET_DIRECTORY = 5,
	LINE_LISTEN_ADDRESS = 6,
	LINE_SHARED_MEMORY = 7,
	LINE_STATUS = 8,
};

/* False: there is no postmaster.pid, or it holds no pid. */
bool
postmaster_file_read(const char *data_directory, PostmasterFile *file)
{
	char		path[PATH_MAX];
	char	   *text;
	char	   *line;
	int			number = 0;

	memset(file, 0, sizeof(*file));
	file->shared_memory_id = -1;
	if (!path_join(path, sizeof(path), data_directory, "postmaster.pid"))
		return false;
	text = file_read(path, 64 * 1024, NULL);
	if (text == NULL)
		return false;
	for (line = text; line != NULL && *line != '\0';)
	{
		char	   *next = strchr(line, '\n');

		if (next != NULL)
			*next++ = '\0';
		number++;
		if (number == LINE_PID)
		{
			long		pid = strtol(line, NULL, 10);

			file->pid = (pid_t) labs(pid);
			file->is_single_user = pid < 0;
		}
		else if (number == LINE_START_TIME)
			file->start_time_s = strtoll(line, NULL, 10);
		else if (number == LINE_PORT)
			file->port = atoi(line);
		else if (number == LINE_SOCKET_DIRECTORY)
			snprintf(file->socket_directory, sizeof(file->socket_directory), "%s", line);
		else if (number == LINE_LISTEN_ADDRESS)
			snprintf(file->listen_address, sizeof(file->listen_address), "%s", line);
		else if (number == LINE_SHARED_MEMORY && strrchr(line, ' ') != NULL)
			file->shared_memory_id = (int) strtol(strrchr(line, ' '), NULL, 10);
		else if (number == LINE_STATUS)
		{
			size_t		length = strcspn(line, " ");

			if (length < sizeof(file->status))
			{
				memcpy(file->status, line, length);
				file->status[length] = '\0';
			}
		}
		line = next;
	}
	free(text);
	return file->pid > 0;
}

/*
 * Does the process run the server's program?  One with another name is known from postmaster.opts
 * in its working directory, which begins with the resolved path (CreateOptsFile() in postmaster.c).
 */
bool
postmaster_is_program_of(pid_t pid)
{
	static const char deleted[] = " (deleted)";
	char path[64];
	char exe[PATH_MAX] = "";
	char *options;
	char *name;
	char *suffix;
	bool is_same;

	snprintf(path, sizeof(path), "/proc/%d/exe", (int) pid);
	if (readlink(path, exe, sizeof(exe) - 1) <= 0 || (name = strrchr(exe, '/')) == NULL)
		return false;
	if ((suffix = strstr(name, deleted)) != NULL)
		*suffix = '\0';
	if (strcmp(name, "/postgres") == 0 || strcmp(name, "/postmaster") == 0)
		return true;
	snprintf(path, sizeof(path), "/proc/%d/cwd/postmaster.opts", (int) pid);
	options = file_read(path, (size_t) 1 << 20, NULL);
	is_same = options != NULL && strncmp(options, exe, strlen(exe)) == 0 &&
			  strspn(options + strlen(exe), " \n") > 0;
	free(options);
	return is_same;
}

/* Is it a server process with this working directory (dev, ino)? */
static bool
is_server_process(pid_t pid, const struct stat *directory)
{
	char		path[64];
	struct stat cwd;

	snprintf(path, sizeof(path), "/proc/%d/cwd", (int) pid);
	if (stat(path, &cwd) != 0 || cwd.st_dev != directory->st_dev || cwd.st_ino != directory->st_ino)
		return false;
	return postmaster_is_program_of(pid);
}

/*
 * Is that pid a postmaster of this directory?  A backend is none: its parent
 * is a server process as well.
 */
bool
postmaster_is_alive(const char *data_directory, pid_t pid)
{
	struct stat directory;
	pid_t		parent;

	if (pid <= 0 || stat(data_directory, &directory) != 0 || !is_server_process(pid, &directory))
		return false;
	(void) process_look(pid, &parent);
	return !is_server_process(parent, &directory);
}

/* Ask for promotion; it goes on in the server. */
bool
postmaster_promote(const char *data_directory, pid_t postmaster, Error *error)
{
	char		path[PATH_MAX];
	int			fd;

	if (!path_join(path, sizeof(path), data_directory, "promote"))
		return error_set(error, "data directory name is too long");
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, data_directory_file_mode(data_directory));
	if (fd < 0)
		return error_set(error, "could not create file \"%s\": %s", path, strerror(errno));
	close(fd);
	if (postmaster <= 0 || kill(postmaster, SIGUSR1) != 0)
	{
		error_set(error, "could not signal the server for promotion: %s",
				  postmaster <= 0 ? "it is not running" : strerror(errno));
		unlink(path);
		return false;
	}
	return true;
}

/* Have the server read its configuration files again. */
bool
postmaster_reload(pid_t postmaster, Error *error)
{
	if (postmaster <= 0 || kill(postmaster, SIGHUP) != 0)
		return error_set(error, "could not signal the server for reload: %s",
						 postmaster <= 0 ? "it is not running" : strerror(errno));
	return true;
}

/* Identify the data directory.  False if it is missing, or if its postmaster is running. */
static bool
may_have_orphans(const char *data_directory, struct stat *directory)
{
	PostmasterFile file;

	if (postmaster_file_read(data_directory, &file) &&
		postmaster_is_alive(data_directory, file.pid))
		return false;
	return stat(data_directory, directory) == 0;
}

/* The next server process of that directory in a listing of /proc, or 0 at its end. */
static pid_t
next_server_process(DIR *proc, const struct stat *directory)
{
	pid_t self = getpid();
	struct dirent *entry;

	while ((entry = readdir(proc)) != NULL)
	{
		pid_t pid = (pid_t) atoi(entry->d_name);

		if (pid > 0 && pid != self && is_server_process(pid, directory))
			return pid;
	}
	return 0;
}

/*
 * A server process of this directory that has no postmaster, or 0 if there is none.
 *
 * A caller that polls passes the previous result as "known", and otherwise 0.  While that process
 * remains, /proc is not listed again, which would take CPU time from hundreds of exiting backends.
 */
pid_t
postmaster_find_orphan(const char *data_directory, pid_t known)
{
	struct stat directory;
	DIR *proc;
	pid_t found;

	if (!may_have_orphans(data_directory, &directory))
		return 0;
	if (known > 0 && is_server_process(known, &directory))
		return known;
	if ((proc = opendir("/proc")) == NULL)
		return 0;
	found = next_server_process(proc, &directory);
	closedir(proc);
	return found;
}

/*
 * Send a signal to all such processes, and return their number.  A postmaster that a stale
 * postmaster.pid does not name would get it too, so the caller must know that none is running.
 */
int
postmaster_signal_orphans(const char *data_directory, int signal)
{
	struct stat directory;
	DIR *proc;
	int count = 0;

	if (!may_have_orphans(data_directory, &directory) || (proc = opendir("/proc")) == NULL)
		return 0;
	for (pid_t pid; (pid = next_server_process(proc, &directory)) != 0; count++)
		kill(pid, signal);
	closedir(proc);
	return count;
}
