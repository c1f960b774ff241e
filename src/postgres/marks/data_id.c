/*-------------------------------------------------------------------------
 *
 * data_id.c
 *      Tells a data directory from its copies.
 *
 * What is written into a directory is copied with it, so the id is the time at which
 * the file system made pg_control (statx(2), stx_btime), which no program can set.
 * The server, pg_resetwal and pg_rewind write that file in place
 * (common/controldata_utils.c, update_controlfile(); pg_rewind/file_ops.c,
 * open_target_file()); a copy or a restored backup has a new one.  A disk that goes
 * to another host keeps its id, and so does a snapshot of the disk.
 *-------------------------------------------------------------------------
 */
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

/* The id of this directory; "" if it has no pg_control.  Without that time it is the inode's. */
void
data_id_read(const char *data_directory, char id[CLUSTER_DATA_ID_MAX])
{
	char path[PATH_MAX];
	struct statx status;
	uint64_t number;

	id[0] = '\0';
	if (!path_join(path, sizeof(path), data_directory, "global/pg_control") ||
		statx(AT_FDCWD, path, 0, STATX_BTIME | STATX_INO, &status) != 0)
		return;
	if ((status.stx_mask & STATX_BTIME) != 0 && status.stx_btime.tv_sec > 0)
		number = (uint64_t) status.stx_btime.tv_sec << 32 | status.stx_btime.tv_nsec;
	else
		number = status.stx_ino;
	snprintf(id, CLUSTER_DATA_ID_MAX, "%" PRIx64, number);
}
