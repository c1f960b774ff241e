/*-------------------------------------------------------------------------
 *
 * data_watch.h
 *      Keeps HaPostgres.incomplete and its copy in the lease page up to date.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_DATA_WATCH_H
#define PATRONI_SUPERVISOR_DATA_WATCH_H

#include "base/lease_page.h"
#include "daemon/process.h"
#include "ha/ha.h"

typedef struct DataWatch DataWatch;

extern DataWatch *data_watch_create(ProcessTable *processes, LeasePage *page);
extern void data_watch_free(DataWatch *watch);
extern void data_watch_turn(DataWatch *watch, const char *data_directory, pid_t postmaster);
extern void data_watch_look(DataWatch *watch, const char *data_directory, HaPostgres *postgres);

#endif /* PATRONI_SUPERVISOR_DATA_WATCH_H */
