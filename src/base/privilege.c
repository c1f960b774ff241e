/*-------------------------------------------------------------------------
 *
 * privilege.c
 *      Dropping the privileges of root, and the files for which they are used.
 *
 * Only the saved user ID stays 0 (credentials(7)).  The real ID changes too, because it decides
 * whom kill() can signal.  execve() overwrites the saved ID, so no child program can become root.
 *
 * Invariant: root opens the path that is derived here, never one that the configuration contains.
 *-------------------------------------------------------------------------
 */
#include "base/privilege.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NO_GROUP 65534

/* What may follow the stem of the configuration file. */
static const char *const own_suffixes[] = { ".ca.crt", ".ca.key", "-node.pem", ".crt",
											".key",	   ".backup", ".nodes" };

typedef struct Identity
{
	uid_t user;
	gid_t group;
	char home[PATH_MAX];
} Identity;

static bool has_root;
static Identity root;
static Identity owner;			   /* user 0: nothing was dropped */
static int depth;				   /* of privilege_raise() */
static char config_file[PATH_MAX]; /* as from resolve_directory() */

/* libpq fails if it cannot search $HOME.  A new variable would move "environ", which is in use. */
static bool
become(const Identity *who)
{
	return seteuid(0) == 0 && setresgid(who->group, who->group, who->group) == 0 &&
		   setresuid(who->user, who->user, 0) == 0 &&
		   (getenv("HOME") == NULL || setenv("HOME", who->home, 1) == 0);
}

/* Keeps errno.  It cannot fail after privilege_drop() has succeeded, except for lack of memory. */
static void
switch_to(const Identity *who)
{
	int cause = errno;

	if (privilege_is_dropped() && !become(who))
		abort();
	errno = cause;
}

/* Call this first in main(). */
void
privilege_init(void)
{
	const char *home = getenv("HOME");

	has_root = geteuid() == 0;
	root.group = getegid();
	snprintf(root.home, sizeof(root.home), "%s", home != NULL ? home : "");
	/* the leak checker and the profiler need the original IDs */
	(void) atexit(privilege_reset);
}

/* Did root start this program? */
bool
privilege_has_root(void)
{
	return has_root;
}

/* Does it act as another user, outside the steps? */
bool
privilege_is_dropped(void)
{
	return owner.user != 0;
}

/* Like realpath(), but the last part need not exist and is not followed. */
static bool
resolve_directory(const char *path, char resolved[PATH_MAX])
{
	const char *slash = strrchr(path, '/');
	char directory[PATH_MAX];
	char copy[PATH_MAX];

	return snprintf(copy, sizeof(copy), "%s", path) < PATH_MAX &&
		   realpath(dirname(copy), directory) != NULL &&
		   snprintf(resolved, PATH_MAX, "%s/%s", directory, slash != NULL ? slash + 1 : path) <
			   PATH_MAX;
}

/* Has this user become root with sudo (sudo(8), "Environment")? */
static bool
has_run_sudo(uid_t user)
{
	const char *caller = getenv("SUDO_UID");
	char number[24];

	snprintf(number, sizeof(number), "%lu", (unsigned long) user);
	return caller != NULL && strcmp(caller, number) == 0;
}

/*
 * The owner.  A file of root, or of the operator who has run sudo, counts as root's, unless postgres
 * can write to it.
 */
static uid_t
editor_of(const struct stat *status)
{
	const struct passwd *postgres = getpwnam("postgres");

	if (status->st_uid != 0 && !has_run_sudo(status->st_uid))
		return status->st_uid;
	if (postgres != NULL &&
		(status->st_uid == postgres->pw_uid ||
		 (status->st_mode & (status->st_gid == postgres->pw_gid ? S_IWGRP : S_IWOTH)) != 0))
		return postgres->pw_uid;
	return 0;
}

/*
 * Become the user who can edit a configuration file; "status" is that of the open file.  The first
 * such file decides which files are the node's own.  False: see "error"; the file must not be used.
 */
bool
privilege_drop(const char *config_path, const struct stat *status, Error *error)
{
	uid_t user = has_root ? editor_of(status) : 0;
	const struct passwd *entry;

	if (user == 0 || user == owner.user)
		return true;
	if (privilege_is_dropped())
		return error_set(
			error,
			"the configuration files belong to different users; give them one owner with chown");
	if (!resolve_directory(config_path, config_file))
		return error_set(error, "could not resolve the file's directory: %s", strerror(errno));
	entry = getpwuid(user);
	owner = (Identity){ .user = user, .group = entry != NULL ? entry->pw_gid : NO_GROUP };
	snprintf(owner.home, sizeof(owner.home), "%s", entry != NULL ? entry->pw_dir : "/");
	if (seteuid(0) == 0 &&
		(entry != NULL ? initgroups(entry->pw_name, owner.group) : setgroups(0, NULL)) == 0 &&
		become(&owner))
		return true;
	owner.user = 0;
	return error_set(error,
					 "could not become the file's owner: %s; run the command as that user, or with "
					 "CAP_SETUID and CAP_SETGID",
					 strerror(errno));
}

/* Be root again.  Until the next privilege_drop(), nothing that was read so far may be used. */
void
privilege_reset(void)
{
	switch_to(&root);
	owner.user = 0;
}

/* Be root until privilege_lower().  "step" only documents the call.  Calls may be nested. */
void
privilege_raise(RootStep step)
{
	(void) step;
	if (depth++ == 0)
		switch_to(&root);
}

/* End the step.  Keeps errno. */
void
privilege_lower(void)
{
	if (--depth == 0)
		switch_to(&owner);
}

/* Open a file that the command line names, or standard input for "-".  NULL: see errno. */
FILE *
privilege_open_argument(const char *path)
{
	FILE *file;

	privilege_raise(ROOT_ARGUMENT);
	file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
	privilege_lower();
	return file;
}

/* ---------------------------------------------------------------- the node's own files */

/*
 * Are the privileges dropped, and is "path" the configuration file or one that is named after it?
 * Then "own" is the path that root may use for it.
 */
bool
privilege_own_path(const char *path, char own[PATH_MAX])
{
	const char *dot = strrchr(config_file, '.');
	size_t stem = dot != NULL && strchr(dot, '/') == NULL ? (size_t) (dot - config_file)
														  : strlen(config_file);
	bool is_resolved;

	privilege_raise(ROOT_OWN_FILE);
	is_resolved = privilege_is_dropped() && resolve_directory(path, own);
	privilege_lower();
	if (!is_resolved || strncmp(own, config_file, stem) != 0)
		return false;
	for (size_t i = 0; i < sizeof(own_suffixes) / sizeof(own_suffixes[0]); i++)
		if (strcmp(own + stem, own_suffixes[i]) == 0)
			return true;
	return strcmp(own, config_file) == 0;
}

static bool
only_root_can_link(void)
{
	char copy[PATH_MAX];
	struct stat status;

	memcpy(copy, config_file, sizeof(copy));
	return stat(dirname(copy), &status) == 0 && status.st_uid == 0 &&
		   (status.st_mode & (S_IWGRP | S_IWOTH)) == 0;
}

/* Open a file for reading; as root if it is an own one and no link of another user.  -1: see errno. */
int
privilege_open(const char *path)
{
	char own[PATH_MAX];
	int fd = -1;

	if (privilege_own_path(path, own))
	{
		privilege_raise(ROOT_OWN_FILE);
		fd = open(own, O_RDONLY | O_CLOEXEC | (only_root_can_link() ? 0 : O_NOFOLLOW));
		privilege_lower();
	}
	return fd >= 0 ? fd : open(path, O_RDONLY | O_CLOEXEC);
}

/* file_read() with privilege_open().  malloc'ed; NULL: see errno. */
char *
privilege_read(const char *path, size_t size_max)
{
	int fd = privilege_open(path);
	char *text = fd >= 0 ? file_read_fd(fd, size_max, NULL) : NULL;
	int cause = errno;

	if (fd >= 0)
		close(fd);
	errno = cause;
	return text;
}

/* file_write(); root writes an own file, and gives it to the owner of the configuration. */
bool
privilege_write(const NewFile *file, Error *error)
{
	const struct passwd user = { .pw_uid = owner.user, .pw_gid = owner.group };
	NewFile as_root = *file;
	char own[PATH_MAX];
	bool ok;

	if (!privilege_own_path(file->path, own))
		return file_write(file, error);
	as_root.path = own;
	as_root.owner = &user;
	privilege_raise(ROOT_OWN_FILE);
	ok = file_write(&as_root, error);
	privilege_lower();
	return ok;
}
