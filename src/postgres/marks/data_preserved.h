/*-------------------------------------------------------------------------
 *
 * data_preserved.h
 *      Records that a standby is behind on purpose.
 *
 * PostgreSQL forgets a replay pause when it stops, and only a running server
 * knows a delay that is set in its own files.  The record is a note
 * (data_note.h) that names the directory's id, so no copy inherits it.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_DATA_PRESERVED_H
#define PATRONI_POSTGRES_DATA_PRESERVED_H

#include "base/error.h"
#include "ha/ha.h"

extern HaPreserved data_preserved_get(const char *data_directory);
extern bool data_preserved_set(const char *data_directory, HaPreserved preserved,
							   Error *error) MUST_CHECK;

#endif /* PATRONI_POSTGRES_DATA_PRESERVED_H */
