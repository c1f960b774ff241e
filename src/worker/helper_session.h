/*-------------------------------------------------------------------------
 *
 * helper_session.h
 *      The session of a background process of ours that has connected to a database.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_HELPER_SESSION_H
#define PATRONI_WORKER_HELPER_SESSION_H

#include "postgres.h"

#include "utils/guc.h"

#include "postgres/session_timeouts.h"

/* Override the defaults of the database, as session.c does.  Call this before the first transaction. */
static inline void
helper_session_prepare(void)
{
	SetConfigOption("role", "none", PGC_SUSET, PGC_S_OVERRIDE);
	SetConfigOption("search_path", "pg_catalog", PGC_SUSET, PGC_S_OVERRIDE);
	for (const char *name = session_timeouts_names(PG_VERSION_NUM); *name != '\0';
		 name += strlen(name) + 1)
		SetConfigOption(name, "0", PGC_SUSET, PGC_S_OVERRIDE);
}

#endif /* PATRONI_WORKER_HELPER_SESSION_H */
