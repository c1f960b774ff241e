/*-------------------------------------------------------------------------
 *
 * space_users.h
 *      Finds and stops the sessions and the scratch data that use a full volume.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_SPACE_USERS_H
#define PATRONI_WORKER_SPACE_USERS_H

#include "worker/worker.h"

#include <sys/types.h>

/* The temporary files of the sessions. */
typedef struct TempFiles
{
	int64 bytes;
	pid_t owner; /* of the most; 0 = there are none */
	int64 owner_bytes;
} TempFiles;

extern TempFiles space_users_temp_files(const Worker *worker, dev_t device);
extern void space_users_cancel_owner(Worker *worker, const TempFiles *files, int64 now_ms);
extern bool space_users_cancel_writers(Worker *worker, int64 now_ms);
extern bool space_users_find_scratch(const Worker *worker, dev_t device, bool evicts);

#endif /* PATRONI_WORKER_SPACE_USERS_H */
