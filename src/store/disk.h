/*-------------------------------------------------------------------------
 *
 * disk.h
 *      Checks of the file system that holds etcd's data, and the reserve file on it.
 *
 * All functions work on the current directory, which is "raft.data_dir".
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_STORE_DISK_H
#define PATRONI_STORE_DISK_H

#include "base/error.h"

#define DISK_ROOM_MB 80 /* for a new member: a log file and a small database */

extern bool disk_has_data(void);
extern bool disk_takes_writes(Error *error) MUST_CHECK;
extern bool disk_has_room(Error *error) MUST_CHECK;
extern bool disk_can_read(const char *directory, Error *error) MUST_CHECK;
extern void disk_fill_reserve(void);
extern bool disk_release_reserve(void);

#endif /* PATRONI_STORE_DISK_H */
