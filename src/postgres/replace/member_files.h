/*-------------------------------------------------------------------------
 *
 * member_files.h
 *      Keeps the member's own files in the data directory across a rewind or a new copy.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_MEMBER_FILES_H
#define PATRONI_POSTGRES_MEMBER_FILES_H

#include <limits.h>

#include "config/settings.h"

/* These block, and are for task processes.  No server may run in the directory. */
extern bool member_files_save(const Settings *settings, Error *error) MUST_CHECK;
extern bool member_files_restore(const Settings *settings, const char *directory,
								 Error *error) MUST_CHECK;
extern void member_files_forget(const Settings *settings);
extern bool member_files_omitted_log(const Settings *settings, char path[PATH_MAX]);

#endif /* PATRONI_POSTGRES_MEMBER_FILES_H */
