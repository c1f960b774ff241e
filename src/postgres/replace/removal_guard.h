/*-------------------------------------------------------------------------
 *
 * removal_guard.h
 *      Checks that a directory can be removed without harm to a data directory.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_REMOVAL_GUARD_H
#define PATRONI_POSTGRES_REMOVAL_GUARD_H

#include "base/error.h"

typedef enum RemovalVerdict
{
	REMOVAL_SAFE,
	REMOVAL_IN_USE,
	REMOVAL_UNKNOWN, /* a path could not be examined */
} RemovalVerdict;

extern RemovalVerdict removal_check_path(const char *path, const char *used,
										 Error *error) MUST_CHECK;
extern RemovalVerdict removal_check(const char *path, const char *data_directory,
									Error *error) MUST_CHECK;

#endif /* PATRONI_POSTGRES_REMOVAL_GUARD_H */
