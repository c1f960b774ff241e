/*-------------------------------------------------------------------------
 *
 * backup_isolation.c
 *      Ends the isolation of a restored cluster once it has replaced the original.
 *
 * The evidence is that it owns the original's repository.  A repository of its own proves nothing.
 *-------------------------------------------------------------------------
 */
#include "ctl/backup/backup_isolation.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "config/isolated.h"
#include "ctl/store_update.h"

/* Call this whenever the leader finds that it owns the repository.  False: see "error". */
bool
backup_end_isolation(BackupSession *session, const char *repository, Error *error)
{
	json_auto_t *config = NULL;

	if (strcmp(text_of(session->config, ISOLATION_KEY), repository) != 0)
		return true;
	config = json_deep_copy(session->config);
	json_object_del(config, ISOLATION_KEY);
	if (store_swap_json(session->cluster->store, "config", config, session->facts.view->config_seen,
						error) != DCS_DONE)
		return error_wrap(error, "could not write to the DCS");
	puts("this cluster has replaced the original, and is no longer isolated");
	return true;
}
