/*-------------------------------------------------------------------------
 *
 * participants.h
 *      The parts of the supervisor that act before a stop or after a promotion.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_PARTICIPANTS_H
#define PATRONI_SUPERVISOR_PARTICIPANTS_H

#include "ha/ha.h"

/* A stop of PostgreSQL that waits for the participants. */
typedef struct DelayedStop
{
	HaAction action;
	int next; /* the participant to ask next; the one before it is waited for, if this is > 0 */
} DelayedStop;

struct Supervisor;

extern void participants_start_task(struct Supervisor *supervisor, const HaAction *action);
extern void participants_continue(struct Supervisor *supervisor);
extern bool participants_cancel(struct Supervisor *supervisor);
extern void participants_turn(struct Supervisor *supervisor);

#endif /* PATRONI_SUPERVISOR_PARTICIPANTS_H */
