/*-------------------------------------------------------------------------
 *
 * tablespace_use.h
 *      Tablespaces without permanent relations, whose contents may be lost.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_TABLESPACE_USE_H
#define PATRONI_POSTGRES_TABLESPACE_USE_H

#include "base/error.h"
#include "postgres/tablespace/catalog_files.h"

#define TABLESPACE_USE_FILE	   "patroni.tablespaces"
#define TABLESPACE_ANSWERS_MAX 64 /* for further ones, the catalogs are read each time */

/* What the catalogs said as of one checkpoint.  All zero at first; it has no pointers. */
typedef struct TablespaceAnswers
{
	uint64_t checkpoint_lsn;
	int count;
	struct
	{
		uint32_t oid;
		TablespaceUse use;
	} items[TABLESPACE_ANSWERS_MAX];
} TablespaceAnswers;

/* All block while a volume does. */
extern void tablespace_use_record(const char *data_directory);
extern bool tablespace_is_unused(TablespaceAnswers *answers, const char *data_directory,
								 uint32_t oid);
extern void tablespace_create_unused(const char *data_directory,
									 void (*report)(bool is_created, const Error *message));

#endif /* PATRONI_POSTGRES_TABLESPACE_USE_H */
