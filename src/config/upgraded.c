/*-------------------------------------------------------------------------
 *
 * upgraded.c
 *      The file that replaces data_dir and bin_dir after a major upgrade.
 *-------------------------------------------------------------------------
 */
#include "config/upgraded.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "cluster/text.h"
#include "config/config_internal.h"

#define WARNING_PLACE "major upgrade"
#define UPGRADES_MAX  32

static bool
find_file(const char *directory, char path[PATH_MAX])
{
	size_t length = strlen(directory);

	while (length > 0 && directory[length - 1] == '/')
		length--;
	return length > 0 &&
		   snprintf(path, PATH_MAX, "%.*s" UPGRADED_SUFFIX, (int) length, directory) < PATH_MAX &&
		   access(path, R_OK) == 0;
}

/* Follow these files from the configured data_dir, and change the local document accordingly. */
void
upgraded_apply(json_t *document, ConfigProblems *problems)
{
	json_t *server = json_object_get(document, "postgresql");
	char path[PATH_MAX];
	int count = 0;

	for (; find_file(text_of(server, "data_dir"), path); count++)
	{
		json_t *next = json_load_file(path, 0, NULL);

		if (count == UPGRADES_MAX || text_of(next, "data_dir")[0] != '/')
		{
			json_decref(next);
			problem_at(problems, true, path, "", "the file does not lead to a data directory");
			return;
		}
		if (strcmp(text_of(server, "config_dir"), text_of(server, "data_dir")) == 0)
			json_object_del(server, "config_dir");
		json_object_set(server, "data_dir", json_object_get(next, "data_dir"));
		json_object_set(server, "bin_dir", json_object_get(next, "bin_dir"));
		json_decref(next);
	}
	if (count > 0)
		problem_at(problems, false, WARNING_PLACE, "postgresql.data_dir",
				   "the configuration is out of date: set data_dir to \"%s\" and bin_dir to "
				   "\"%s\", which are in use",
				   text_of(server, "data_dir"), text_of(server, "bin_dir"));
}

/* Does this configuration file name the directories that are in use?  If not, see "error". */
bool
upgraded_file_is_current(const char *path, Error *error)
{
	ConfigProblems problems;
	LocalConfig *local = NULL;
	bool ok = true;

	config_problems_init(&problems);
	if (local_config_read(&local, path, environ, &problems))
		for (int i = 0; i < problems.count; i++)
			if (strcmp(problems.items[i].place, WARNING_PLACE) == 0)
				ok = error_set(error, "%s: %s", path, problems.items[i].message);
	local_config_free(local);
	config_problems_free(&problems);
	return ok;
}
