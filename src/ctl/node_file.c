/*-------------------------------------------------------------------------
 *
 * node_file.c
 *      The configuration file of this node, for patroni_ctl without -c.
 *
 * Each file is a cluster of its own, so one of several is never guessed.
 *-------------------------------------------------------------------------
 */
#include "ctl/node_file.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAMES_SHOWN 8

static int
is_node_file(const struct dirent *entry)
{
	return fnmatch("*.yml", entry->d_name, FNM_PERIOD) == 0;
}

/* Returns the number of entries that are left. */
static int
drop_entry(struct dirent **entries, int n, const char *name)
{
	for (int i = 0; i < n; i++)
		if (strcmp(entries[i]->d_name, name) == 0)
		{
			free(entries[i]);
			memmove(&entries[i], &entries[i + 1], (size_t) (n - i - 1) * sizeof(struct dirent *));
			return n - 1;
		}
	return n;
}

static bool
cannot_read(const char *path, Error *error)
{
	return error_set(error, "could not read \"%s\": %s; %sname another file with -c", path,
					 strerror(errno), errno == EACCES ? "run the command with sudo, or " : "");
}

static bool
is_ambiguous(const char *directory, struct dirent **entries, int n, Error *error)
{
	char names[NAMES_SHOWN * (sizeof(entries[0]->d_name) + 2) + 32];
	size_t used = 0;

	for (int i = 0; i < n && i < NAMES_SHOWN; i++)
		used += (size_t) snprintf(names + used, sizeof(names) - used, "%s%s", i > 0 ? ", " : "",
								  entries[i]->d_name);
	if (n > NAMES_SHOWN)
		snprintf(names + used, sizeof(names) - used, " and %d more", n - NAMES_SHOWN);
	return error_set(error,
					 "\"%s\" has several configuration files, choose one with -c or "
					 "PATRONICTL_CONFIG_FILE: %s",
					 directory, names);
}

/*
 * Put the only *.yml file of "directory" into "path", or "" if there is none.
 * False if there are several, or the file or the directory cannot be read.
 */
bool
node_file_find(const char *directory, char *path, size_t size, Error *error)
{
	struct dirent **entries;
	int n = scandir(directory, &entries, is_node_file, alphasort);
	bool ok = true;

	/* Debian's template for pg_createconfig_patroni */
	if (n > 0 && strcmp(directory, PATRONI_FILE_DIRECTORY) == 0)
		n = drop_entry(entries, n, "dcs.yml");
	/* the witness of two sites may run beside a member, which is then the one that is meant */
	if (n > 1)
		n = drop_entry(entries, n, SETUP_WITNESS_FILE);
	path[0] = '\0';
	if (n < 0)
		return errno == ENOENT || cannot_read(directory, error);
	if (n > 1)
		ok = is_ambiguous(directory, entries, n, error);
	else if (n == 1 && snprintf(path, size, "%s/%s", directory, entries[0]->d_name) >= (int) size)
		ok = error_set(error, "the path of the file in \"%s\" is too long", directory);
	else if (n == 1 && access(path, R_OK) != 0)
		ok = cannot_read(path, error);
	for (int i = 0; i < n; i++)
		free(entries[i]);
	free(entries);
	return ok;
}
