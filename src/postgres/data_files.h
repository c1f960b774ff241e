/*-------------------------------------------------------------------------
 *
 * data_files.h
 *      Removing a data directory's content, or some of it, or moving it aside.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_DATA_FILES_H
#define PATRONI_POSTGRES_DATA_FILES_H

#include "base/error.h"
#include "postgres/tablespace/data_links.h"

#define DATA_FILES_DEPTH_MAX	64
#define DATA_FILES_PREFIX_MAX	32

/* All refuse while a server runs there.  They block: for task processes. */
extern bool data_files_remove(const char *data_directory, Error *error) MUST_CHECK;
extern bool data_files_give_up(const char *data_directory, Error *error) MUST_CHECK;
extern bool data_files_remove_logical_slots(const char *data_directory, Error *error) MUST_CHECK;
extern bool data_files_move_aside(const char *data_directory, const char *suffix,
								  Error *error) MUST_CHECK;

/* What is in any directory: names that begin with prefix, or all (NULL). */
extern bool data_files_empty(const char *path, const char *prefix, Error *error) MUST_CHECK;

extern void data_files_on_progress(void (*callback)(void));

/* For data_check.c: what data_files_remove() is going to do. */
extern void data_files_allow_owner(int parent, const char *name);
extern bool data_files_outside(const char *data_directory, DataLinks *outside, Error *error) MUST_CHECK;
extern bool data_files_prefix(const char *data_directory, const DataLink *link,
							  char prefix[DATA_FILES_PREFIX_MAX]);

#endif /* PATRONI_POSTGRES_DATA_FILES_H */
