/*-------------------------------------------------------------------------
 *
 * archive_fetch.h
 *      Fetches the segments that a new primary has to archive, but does not have.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_ARCHIVE_FETCH_H
#define PATRONI_SUPERVISOR_ARCHIVE_FETCH_H

#include "config/settings.h"
#include "daemon/process.h"
#include "ha/ha.h"

/* All zero at first. */
typedef struct ArchiveFetch
{
	pid_t child; /* 0 = none */
	int64_t not_before_ms;
} ArchiveFetch;

extern void archive_fetch_turn(ArchiveFetch *fetch, ProcessTable *processes,
							   const Settings *settings, const HaPostgres *postgres,
							   const ClusterView *view);

#endif /* PATRONI_SUPERVISOR_ARCHIVE_FETCH_H */
