/*-------------------------------------------------------------------------
 *
 * show_settings.c
 *      patroni_supervisor --print: the settings in force, as YAML.
 *
 * It asks neither the store nor a running supervisor.  The dynamic part is that
 * of the copy beside the data, which a member keeps up to date; without one it is
 * what a new cluster would begin with.
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/redact.h"
#include "daemon/log.h"
#include "supervisor/supervisor.h"
#include "supervisor/supervisor_internal.h"

static void
print_origin(const Settings *settings, const char *cache_path, bool is_cached, int error_number)
{
	printf("# Settings of member \"%s\" of cluster \"%s\"; \"***\" stands for a secret.\n",
		   settings->name, settings->scope);
	if (is_cached)
		printf("# Dynamic configuration: as last read from the DCS, in \"%s\".\n", cache_path);
	else if (error_number == ENOENT)
		printf("# Dynamic configuration: that of a new cluster, because there is no cached copy "
			   "in \"%s\".\n",
			   settings->data_dir);
	else
		printf("# Dynamic configuration: that of a new cluster, because \"%s\" could not be read: "
			   "%s.\n",
			   cache_path, strerror(error_number));
}

/* Print the settings; problems go to standard error.  Returns an exit code. */
int
supervisor_print(const char *config_path)
{
	ConfigProblems problems;
	LocalConfig *local = NULL;
	Settings settings;
	char cache_path[SETTINGS_PATH_MAX + 64];
	char *dynamic = NULL;
	bool is_cached = false;
	int error_number = 0;
	bool ok;

	config_problems_init(&problems);
	settings_init(&settings);
	ok = local_config_read(&local, config_path, environ, &problems) &&
		 settings_merge(&settings, local, NULL, &problems);
	if (ok)
	{
		dynamic = cache_read(local, settings.data_dir, cache_path, sizeof(cache_path));
		error_number = errno;
		is_cached = dynamic != NULL;
		if (!is_cached)
			dynamic = settings_initial_dynamic(local);
		ok = dynamic != NULL && settings_merge(&settings, local, dynamic, &problems);
	}
	supervisor_print_problems(&problems);
	if (ok)
	{
		const SettingsPrint what = {
			.local = local,
			.dynamic_json = dynamic,
			.is_dynamic_from_store = is_cached,
			.redact = redact_text,
		};

		print_origin(&settings, cache_path, is_cached, error_number);
		settings_print(&settings, &what, stdout);
	}
	free(dynamic);
	settings_free(&settings);
	local_config_free(local);
	config_problems_free(&problems);
	return ok ? SUPERVISOR_EXIT_OK : SUPERVISOR_EXIT_TROUBLE;
}
