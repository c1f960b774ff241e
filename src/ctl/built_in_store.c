/*-------------------------------------------------------------------------
 *
 * built_in_store.c
 *      The settings of the built-in DCS, for the commands that work with its servers.
 *-------------------------------------------------------------------------
 */
#include "ctl/built_in_store.h"

#include <stdlib.h>

/* The settings of the built-in DCS in a local configuration.  False: the reason was reported. */
bool
store_read_built_in(const json_t *document, OwnStore *store)
{
	char *text = json_dumps(document, JSON_COMPACT);
	LocalConfig *local = text != NULL ? local_config_from_json(text) : NULL;
	ConfigProblems problems;
	bool ok;

	config_problems_init(&problems);
	ok = local != NULL && own_store_settings(store, local, &problems);
	if (!ok)
		ctl_fail_with_problems(&problems);
	config_problems_free(&problems);
	local_config_free(local);
	free(text);
	return ok;
}
