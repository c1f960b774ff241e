/*-------------------------------------------------------------------------
 *
 * foreign_conf.c
 *      A configuration file that came with a copy of another server's data.
 *
 * Packages keep the configuration outside the data directory, and name that
 * in it: data_directory wins over the command line, so a new standby would be
 * started in the directory of its primary.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres/foreign_conf.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/ascii.h"
#include "postgres/own_conf.h"
#include "postgres/postgres_files.h"

/* Where one server keeps its files says nothing about another one. */
static bool
is_place(const char *name)
{
	static const char *const places[] = { "data_directory", "hba_file", "ident_file",
										  "external_pid_file" };

	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++)
		if (ascii_is_same(places[i], name))
			return true;
	return false;
}

/* A server does not start when what it includes is missing. */
static bool
is_missing_include(const char *name, const char *value, const char *directory)
{
	char path[PATH_MAX];

	if (!ascii_is_same(name, "include") && !ascii_is_same(name, "include_dir"))
		return false;
	if (value[0] == '/')
		return access(value, F_OK) != 0;
	return !path_join(path, sizeof(path), directory, value) || access(path, F_OK) != 0;
}

/*
 * The text of a file that is about to be put into "directory", with the lines
 * commented out that name places of the server it is from, or include what is
 * not here.
 */
char *
foreign_conf_clean(const char *text, const char *directory)
{
	char name[64];
	char value[PATH_MAX];
	char *clean = NULL;
	size_t length = 0;
	FILE *file = open_memstream(&clean, &length);

	if (file == NULL)
		return NULL;
	while (*text != '\0')
	{
		const char *at = text;
		const char *line = text;
		const char *end;

		/* one line alone, so that what follows is not read over */
		while (*at != '\0' && *at != '\n')
			at++;
		end = *at == '\n' ? at + 1 : at;
		if (conf_line(&line, name, sizeof(name), value, sizeof(value)) && line == end &&
			(is_place(name) || is_missing_include(name, value, directory)))
			fputs(FOREIGN_CONF_MARK, file);
		fwrite(text, 1, (size_t) (end - text), file);
		text = end;
	}
	if (fclose(file) != 0)
	{
		free(clean);
		return NULL;
	}
	return clean;
}
