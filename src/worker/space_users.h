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
	int64 abandoned_bytes; /* among them, the spilled changes of slots that are not in use */
	pid_t owner;		   /* of the most; 0 = there are none */
	int64 owner_bytes;
	NameData owner_slot; /* for which it has spilled changes, or "" */
} TempFiles;

extern TempFiles space_users_temp_files(const Worker *worker, dev_t device);
extern void space_users_cancel_owner(Worker *worker, const TempFiles *files, int64 now_ms);
extern void space_users_remove_abandoned(void);
extern bool space_users_cancel_writers(Worker *worker, TransactionId horizon, int64 now_ms);
extern bool space_users_find_scratch(const Worker *worker, dev_t device, bool evicts);

#endif /* PATRONI_WORKER_SPACE_USERS_H */
