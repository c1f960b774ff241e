/*-------------------------------------------------------------------------
 *
 * kept_data.h
 *      What repairs and failed bootstraps have kept beside a data directory.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_KEPT_DATA_H
#define PATRONI_POSTGRES_KEPT_DATA_H

#include <limits.h>

#include <jansson.h>

#include "base/error.h"

/* Appended to the names of the data directory, the WAL directory and the tablespaces. */
#define KEPT_DATA_SUFFIX   ".diverged-data"
#define KEPT_FAILED_SUFFIX ".failed"

/* Likewise by patroni_ctl restore, with a time; and its note while it may return to that data. */
#define KEPT_RESTORE_SUFFIX	 ".before-restore-"
#define KEPT_RESTORE_PATTERN KEPT_RESTORE_SUFFIX "2???????T??????Z"
#define RESTORE_NOTE_SUFFIX	 ".patroni-restore"

/* The directory of the copies of diverged WAL, and the names of those in it. */
/* An empty file in a copy of diverged WAL that is known to have no commits. */
#define KEPT_WAL_NO_COMMITS "no_commits"

#define KEPT_WAL_SUFFIX	 ".diverged-wal"
#define KEPT_WAL_PATTERN "2???????T??????Z_timeline*_*-*[0-9A-F]"

/* Likewise for the copies of the server log. */
#define KEPT_LOG_SUFFIX	 ".server-log"
#define KEPT_LOG_PATTERN "2???????T??????Z"

/*
 * Where a new copy is made inside each directory that it replaces (postgres/replace/data_swap.c), and
 * the file that says that the exchange has begun.  Base backups and pg_rewind do not copy names
 * that begin with "pgsql_tmp" (sendDir() in basebackup.c, check_file_excluded() in filemap.c).
 */
#define DATA_SWAP_DIRECTORY "pgsql_tmp.patroni"
#define DATA_SWAP_COMMITTED DATA_SWAP_DIRECTORY "/committed"

extern bool kept_data_place(const char *data_directory, const char *suffix, char path[PATH_MAX]);
extern bool kept_data_make_place(const char *data_directory, const char *suffix,
								 char path[PATH_MAX], Error *error) MUST_CHECK;
extern json_t *kept_data_list(const char *data_directory);
extern bool kept_data_remove(const char *path, const char *data_directory, Error *error) MUST_CHECK;
extern bool data_swap_is_committed(const char *data_directory);

#endif /* PATRONI_POSTGRES_KEPT_DATA_H */
