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

/* Gets a line for the member's log. */
typedef void (*MemberFilesReport)(bool is_warning, const char *text);

/* These block.  Except for the first, no server may run in the directory. */
extern bool member_files_rehearse(const Settings *settings, Error *error) MUST_CHECK;
extern bool member_files_check(const Settings *settings, bool keeps_old, Error *error) MUST_CHECK;
extern bool member_files_save(const Settings *settings, MemberFilesReport report,
							  Error *error) MUST_CHECK;
extern bool member_files_save_for(const Settings *settings, const char *directory,
								  Error *error) MUST_CHECK;
extern bool member_files_restore(const Settings *settings, const char *directory,
								 Error *error) MUST_CHECK;
extern void member_files_forget(const Settings *settings);

#endif /* PATRONI_POSTGRES_MEMBER_FILES_H */
