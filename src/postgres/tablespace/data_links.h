/*-------------------------------------------------------------------------
 *
 * data_links.h
 *      The directories outside a data directory that belong to it: pg_wal by
 *      link, and tablespaces.
 *
 * The links are gone with the data directory, and pg_basebackup removes them
 * when it fails.  So where they led is remembered in a file beside it,
 * <data directory>.patroni-links, one line each: inode of the target, whether
 * a copy into it is under way, name, target.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_DATA_LINKS_H
#define PATRONI_POSTGRES_DATA_LINKS_H

#include <limits.h>
#include <stdint.h>

#include "base/error.h"

#define DATA_LINK_NAME_MAX 32
#define DATA_LINK_WAL	   "pg_wal"
#define DATA_LINK_TABLE	   "pg_tblspc/"

typedef struct DataLink
{
	char name[DATA_LINK_NAME_MAX]; /* "pg_wal", or "pg_tblspc/" and the tablespace's oid */
	char target[PATH_MAX];		   /* absolute */
	uint64_t inode;				   /* of the target; 0 = it was not there */
	bool is_filling;			   /* it was empty when a copy of ours into it began */
} DataLink;

typedef struct DataLinks
{
	DataLink *items; /* owned */
	int count;
} DataLinks;

extern void data_links_free(DataLinks *links);
extern const DataLink *data_links_find(const DataLinks *links, const char *name);
extern bool data_links_set(DataLinks *links, const char *name, const char *target, bool is_filling,
						   Error *error) MUST_CHECK;
extern bool data_links_look(const char *data_directory, DataLinks *links, Error *error) MUST_CHECK;
extern bool data_links_recall(const char *data_directory, DataLinks *links,
							  Error *error) MUST_CHECK;
extern bool data_links_remember(const char *data_directory, const DataLinks *links,
								Error *error) MUST_CHECK;

extern bool data_link_is_free(const char *target, const char *data_directory,
							  Error *error) MUST_CHECK;
extern uint64_t wal_system_identifier(const char *directory);

#endif /* PATRONI_POSTGRES_DATA_LINKS_H */
