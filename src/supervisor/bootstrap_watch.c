/*-------------------------------------------------------------------------
 *
 * bootstrap_watch.c
 *      Removes an outdated note of an unfinished bootstrap.
 *
 * The note (postgres/marks/data_bootstrap.c) remains if an older version has taken the bootstrap for
 * complete.  It must not cause post_bootstrap to run if the DCS loses its keys later.
 *-------------------------------------------------------------------------
 */
#include "supervisor/bootstrap_watch.h"

#include <stdlib.h>

#include "daemon/log.h"
#include "postgres/marks/data_bootstrap.h"
#include "supervisor/supervisor_internal.h"

/* Call this after each event.  It tries once in the life of a process, and logs a failure. */
void
bootstrap_watch_turn(Supervisor *supervisor)
{
	static bool has_tried;
	const HaPostgres *postgres = host_last_postgres(supervisor->host);
	const ClusterView *view = host_view(supervisor->host);
	Error error;

	if (has_tried || postgres == NULL || !postgres->has_unfinished_bootstrap || view == NULL ||
		view->system_identifier[0] == '\0' ||
		strtoull(view->system_identifier, NULL, 10) != postgres->system_identifier)
		return;
	has_tried = true;
	if (!data_bootstrap_clear(host_settings(supervisor->host)->data_dir, &error))
		log_error(LOG_LEVEL_WARNING, &error);
}
