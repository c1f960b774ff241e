/*-------------------------------------------------------------------------
 *
 * remove_tree.c
 *      Removes a directory with everything in it.
 *-------------------------------------------------------------------------
 */
#include "base/remove_tree.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>

static int
remove_entry(const char *path, const struct stat *status, int type, struct FTW *position)
{
	(void) status;
	(void) type;
	(void) position;
	return remove(path) != 0 && errno != ENOENT;
}

/*
 * Remove a directory, if it exists, without following links or entering other file systems.
 * Blocks.  False: a part is left; see *error, which may be NULL.
 */
bool
remove_tree(const char *path, Error *error)
{
	return nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) == 0 || errno == ENOENT ||
		   error_set(error, "could not remove directory \"%s\": %s", path, strerror(errno));
}
