/*-------------------------------------------------------------------------
 *
 * replay_pause.h
 *      Whether WAL replay is paused, and by whom.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_WORKER_REPLAY_PAUSE_H
#define PATRONI_WORKER_REPLAY_PAUSE_H

#include "ha/ha.h"

/*
 * Set is_replay_paused and is_replay_held of a server in recovery, and log when
 * a pause that is not ours to end begins or ends.  *now has the previous
 * values.  Allocates in the current memory context.
 */
extern void replay_pause_look(HaPostgres *now);

/*
 * Set now->preserved from the rest of *now, and record it beside the data
 * directory.  A failure to record it is logged once and retried at each call.
 */
extern void replay_pause_record(HaPostgres *now);

#endif /* PATRONI_WORKER_REPLAY_PAUSE_H */
