/*-------------------------------------------------------------------------
 *
 * remove_tree.c
 *      Removes a directory with everything in it.
 *-------------------------------------------------------------------------
 */
#include "base/remove_tree.h"

#include <errno.h>
#include <fts.h>
#include <stdio.h>
#include <string.h>

/*
 * Remove a directory, if it exists, without following links or entering other file systems.
 * Blocks.  False: a part is left; see *error, which may be NULL.
 *
 * FTS_XDEV compares only the devices of directories.  FTW_MOUNT of nftw(3) would skip files on
 * overlayfs, where they can have another st_dev (Documentation/filesystems/overlayfs.rst in Linux).
 */
bool
remove_tree(const char *path, Error *error)
{
	char *const roots[] = { (char *) path, NULL };
	FTS *tree = fts_open(roots, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
	int failure = tree == NULL ? errno : 0;

	while (tree != NULL && failure == 0)
	{
		const FTSENT *entry = fts_read(tree);

		if (entry == NULL)
		{
			failure = errno; /* 0 at the end */
			break;
		}
		/* a directory is returned again after its entries */
		if (entry->fts_info != FTS_D && remove(entry->fts_path) != 0 && errno != ENOENT)
			failure = errno;
	}
	if (tree != NULL)
		(void) fts_close(tree);
	return failure == 0 ||
		   error_set(error, "could not remove directory \"%s\": %s", path, strerror(failure));
}
