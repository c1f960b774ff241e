/*-------------------------------------------------------------------------
 *
 * replay.h
 *      What the worker needs to know about replay on a candidate; see replay.c.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_REPLAY_H
#define PATRONI_HA_REPLAY_H

#include "ha/ha.h"

extern bool ha_must_replay(const HaNode *node);
extern bool ha_reads_archive(const HaNode *node);
extern bool ha_awaits_archive(const HaNode *node);

#endif /* PATRONI_HA_REPLAY_H */
