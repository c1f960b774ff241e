/*-------------------------------------------------------------------------
 *
 * executable.c
 *      Finds and executes a program by its name.
 *
 * execvp(3) fails with EACCES for a program that is not installed, if PATH has any directory that
 * the user may not search.  That is common after root has become the owner of the server.
 *-------------------------------------------------------------------------
 */
#include "base/executable.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Does a directory of PATH have a file of that name with the access(2) mode? */
static bool
is_in_path(const char *name, int mode)
{
	const char *at = getenv("PATH");
	char path[PATH_MAX];

	for (at = at != NULL ? at : "/bin:/usr/bin"; *at != '\0'; at += strspn(at, ":"))
	{
		size_t length = strcspn(at, ":");

		if (snprintf(path, sizeof(path), "%.*s/%s", (int) length, at, name) < (int) sizeof(path) &&
			access(path, mode) == 0)
			return true;
		at += length;
	}
	return false;
}

/* Would executable_run() find an executable file for this name or path? */
bool
executable_exists(const char *name)
{
	return strchr(name, '/') != NULL ? access(name, X_OK) == 0 : is_in_path(name, X_OK);
}

/*
 * Replace this process with the program words[0], as execvp() does; "words" ends with NULL.
 * Returns only on failure, with errno set.  That is ENOENT if the program is not installed.
 */
void
executable_run(const char *const *words)
{
	execvp(words[0], (char *const *) words);
	if (errno == EACCES && strchr(words[0], '/') == NULL)
		errno = is_in_path(words[0], F_OK) ? EACCES : ENOENT;
}
