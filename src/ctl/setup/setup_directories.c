/*-------------------------------------------------------------------------
 *
 * setup_directories.c
 *      The directories of a new node: data, WAL and the built-in DCS.
 *
 * The owner of a directory that has contents is never changed.
 *-------------------------------------------------------------------------
 */
#include "ctl/setup/setup_directories.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/text.h"
#include "ctl/services.h"
#include "postgres/kept_data.h"
#include "postgres/postgres_files.h"

/* Leaves room for the names of PostgreSQL's files within its MAXPGPATH. */
#define DIRECTORY_MAX 800

static bool
is_mount_point(const char *path)
{
	char parent[SETTINGS_PATH_MAX + 4];
	struct stat own;
	struct stat above;

	snprintf(parent, sizeof(parent), "%s/..", path);
	return stat(path, &own) == 0 && stat(parent, &above) == 0 && own.st_dev != above.st_dev;
}

/*
 * Put the directory for an option's value into "path".  For a mount point that is its subdirectory
 * "purpose" (the PostgreSQL manual, "Use of Secondary File Systems").  False: see "error".
 */
bool
setup_directory_choose(const char *given, const char *purpose, char path[SETTINGS_PATH_MAX],
					   Error *error)
{
	size_t length = 0;

	if (strlen(given) > DIRECTORY_MAX)
		return error_set(error, "the name of the %s directory is longer than %d bytes", purpose,
						 DIRECTORY_MAX);
	for (const char *c = given; *c != '\0'; c++)
		if (*c != '/' || (c[1] != '/' && c[1] != '\0'))
			path[length++] = *c;
	memcpy(path + length, "/", 2);
	/* the name goes into YAML and into a systemd unit */
	if (given[0] != '/' || length == 0 || path[strspn(path, NAME_CHARACTERS "/.+@ ")] != '\0' ||
		strstr(path, "/./") != NULL || strstr(path, "/../") != NULL)
	{
		error_set(error, "\"%s\" cannot be the %s directory", given, purpose);
		error_hint(
			error,
			"Use an absolute path of letters, digits, spaces and \"-_.+@\", without \"..\".");
		return false;
	}
	path[length] = '\0';
	if (is_mount_point(path))
		snprintf(path + length, SETTINGS_PATH_MAX - length, "/%s", purpose);
	return true;
}

/* A clone empties the data and WAL directories, so none may contain another.  "" is apart from all. */
bool
setup_directories_are_apart(const char *one, const char *other, Error *error)
{
	const char *rest =
		strlen(one) > strlen(other) ? text_after(one, other) : text_after(other, one);

	if (one[0] == '\0' || other[0] == '\0' || rest == NULL || (rest[0] != '\0' && rest[0] != '/'))
		return true;
	error_set(error, "the directories \"%s\" and \"%s\" overlap", one, other);
	error_hint(error, "Data, WAL, DCS and backups each need a directory of their own.");
	return false;
}

/* Does it have an entry other than lost+found?  Also true if it exists and cannot be listed. */
bool
setup_directory_has_contents(const char *path)
{
	DIR *directory = opendir(path);
	bool is_found = false;

	if (directory == NULL)
		return errno != ENOENT;
	for (const struct dirent *entry; !is_found && (entry = readdir(directory)) != NULL;)
		is_found = strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
				   strcmp(entry->d_name, "lost+found") != 0;
	closedir(directory);
	return is_found;
}

/* "owner" is NULL for this user.  A symbolic link is not followed. */
static bool
give_directory(const char *path, const struct passwd *owner, mode_t mode, Error *error)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	bool ok = fd >= 0 && (owner == NULL || fchown(fd, owner->pw_uid, owner->pw_gid) == 0) &&
			  fchmod(fd, mode) == 0;

	if (!ok)
		error_set(error, "could not set the permissions of directory \"%s\": %s", path,
				  strerror(errno));
	if (fd >= 0)
		close(fd);
	return ok;
}

static bool
is_unclaimed(const char *path)
{
	struct stat status;

	return stat(path, &status) == 0 && status.st_uid == 0 && (status.st_mode & S_IWOTH) == 0 &&
		   !setup_directory_has_contents(path);
}

/*
 * Create a directory and its missing parents; as root, for the user postgres.  That user also gets
 * the directory if it is empty, and its parent if that is an empty mount point, because a member
 * keeps files beside its data.  "" and relative paths are skipped.  False: see "error".
 */
bool
setup_directory_prepare(const char *path, Error *error)
{
	const struct passwd *owner = geteuid() == 0 ? getpwnam("postgres") : NULL;
	char part[SETTINGS_PATH_MAX];
	const char *parent;

	if (path[0] != '/')
		return true;
	snprintf(part, sizeof(part), "%s", path);
	parent = dirname(part);
	if ((is_mount_point(parent) && is_unclaimed(parent) &&
		 !give_directory(parent, owner, 0755, error)) ||
		(is_unclaimed(path) && !give_directory(path, owner, 0700, error)))
		return false;
	for (const char *end = path; *end != '\0';)
	{
		end = strchrnul(end + 1, '/');
		snprintf(part, sizeof(part), "%.*s", (int) (end - path), path);
		if (access(part, F_OK) == 0)
			continue;
		if (mkdir(part, 0700) != 0)
			return error_set(error, "could not create directory \"%s\": %s", part, strerror(errno));
		if (!give_directory(part, owner, *end == '\0' ? 0700 : 0755, error))
			return false;
	}
	return true;
}

/* Do the permissions let the directory's owner create files beside it?  True if it does not exist. */
bool
setup_directory_has_writable_parent(const char *path)
{
	char parent[SETTINGS_PATH_MAX + 4];
	struct stat own;
	struct stat above;

	snprintf(parent, sizeof(parent), "%s/..", path);
	return stat(path, &own) != 0 || stat(parent, &above) != 0 || own.st_uid == above.st_uid ||
		   (above.st_mode & (own.st_gid == above.st_gid ? S_IWGRP : S_IWOTH)) != 0;
}

/*
 * Create the directories for diverged WAL and server logs, if the member could not do so.  After a
 * failure it uses another kept_data_place().
 */
void
setup_directory_prepare_kept(const char *data_directory)
{
	static const char *const suffixes[] = { KEPT_WAL_SUFFIX, KEPT_LOG_SUFFIX };
	char path[PATH_MAX];
	bool ok = !setup_directory_has_writable_parent(data_directory);

	for (size_t i = 0; ok && i < sizeof(suffixes) / sizeof(suffixes[0]); i++)
		ok = path_beside(path, data_directory, suffixes[i]) && setup_directory_prepare(path, NULL);
}
