/*-------------------------------------------------------------------------
 *
 * empty_lock.c
 *      Removes the empty lock files that a power loss can leave.
 *
 * The server creates postmaster.pid and the lock file of each socket before it writes and flushes
 * them, and refuses to start while one has no PID (CreateLockFile() in miscinit.c).  A file with a
 * PID is left to the server, which checks that process and its shared memory.
 *-------------------------------------------------------------------------
 */
#include "postgres/empty_lock.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "postgres/own_conf.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

/* A server that has just created its lock file writes it within this time. */
#define WRITE_MS 1000

/* The server's default depends on its build. */
#define DEFAULT_SOCKET_DIRECTORIES "/var/run/postgresql, /tmp"

/* Some file systems store the size before the data, which then reads as zeros. */
static bool
is_own_and_empty(const char *path, struct stat *status)
{
	char *text;
	bool is_empty;

	if (lstat(path, status) != 0 || !S_ISREG(status->st_mode) || status->st_uid != geteuid())
		return false;
	text = file_read(path, (size_t) 4 * PATH_MAX, NULL);
	is_empty = text != NULL && text[0] == '\0';
	free(text);
	return is_empty;
}

static void
remove_if_empty(const char *data_directory, const char *path, void (*removed)(const char *))
{
	struct stat before;
	struct stat after;

	if (!is_own_and_empty(path, &before))
		return;
	poll(NULL, 0, WRITE_MS);
	/* postmaster_find_orphan() finds any server process, unless a postmaster has a valid file */
	if (postmaster_find_orphan(data_directory, 0) == 0 && is_own_and_empty(path, &after) &&
		after.st_ino == before.st_ino && unlink(path) == 0)
		removed(path);
}

/* Cut the next element off a list of directories, as SplitDirectoriesString() does. */
static char *
next_directory(char **list)
{
	char *name = *list + strspn(*list, " \t");
	char *end;

	if (name[0] == '"' && (end = strchr(name + 1, '"')) != NULL)
	{
		*end = '\0';
		*list = end + 1;
		(void) strsep(list, ",");
		return name + 1;
	}
	(void) strsep(list, ",");
	for (end = name + strlen(name); end > name && (end[-1] == ' ' || end[-1] == '\t');)
		*--end = '\0';
	return name;
}

/*
 * Remove this user's empty postmaster.pid, and the empty lock files of the configured sockets,
 * unless a server process runs in the data directory.  "removed" is called with each path, which
 * it borrows.  Blocks for a second for each empty file.  Errors are left for the server to report.
 */
void
empty_locks_remove(const Settings *settings, void (*removed)(const char *path))
{
	char directories[4 * SETTINGS_PATH_MAX];
	char path[PATH_MAX];

	if (path_join(path, sizeof(path), settings->data_dir, "postmaster.pid"))
		remove_if_empty(settings->data_dir, path, removed);
	if (!own_conf_in_force(settings, "unix_socket_directories", directories, sizeof(directories)))
		snprintf(directories, sizeof(directories), DEFAULT_SOCKET_DIRECTORIES);
	for (char *list = directories; list != NULL;)
	{
		const char *directory = next_directory(&list);
		bool is_relative = directory[0] != '/';

		/* an abstract socket has no lock file */
		if (directory[0] != '\0' && directory[0] != '@' &&
			snprintf(path, sizeof(path), "%s%s%s/.s.PGSQL.%d.lock",
					 is_relative ? settings->data_dir : "", is_relative ? "/" : "", directory,
					 settings->port) < (int) sizeof(path))
			remove_if_empty(settings->data_dir, path, removed);
	}
}
