/*-------------------------------------------------------------------------
 *
 * archive_replay.h
 *      Makes a candidate replay the archive of the built-in backups to its end.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_ARCHIVE_REPLAY_H
#define PATRONI_WORKER_ARCHIVE_REPLAY_H

#include "worker/worker.h"

extern void archive_replay_look(const Worker *worker, HaPostgres *now, int64 now_ms);

#endif /* PATRONI_WORKER_ARCHIVE_REPLAY_H */
