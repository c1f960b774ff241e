/*-------------------------------------------------------------------------
 *
 * citus_signal.h
 *      Interrupts processes while they run code of Citus.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_CITUS_SIGNAL_H
#define PATRONI_BACKEND_CITUS_SIGNAL_H

#include "postgres.h"

#include "backend/outgoing.h"

/* What ends a process, in ascending order of strictness. */
typedef enum CitusGuard
{
	CITUS_GUARD_NONE,
	CITUS_GUARD_LEASE,	  /* the expiry of the leader lease */
	CITUS_GUARD_RECOVERY, /* that, or a commit decision that the standbys may lack */
} CitusGuard;

extern void citus_signal_init(void);
extern void citus_signal_register(void);
extern void citus_signal_guard(CitusGuard wanted);
extern void citus_signal_end_guard(void);
extern void citus_signal_unconfirmed_decision(void);
extern void citus_signal_disconnect(const OutgoingPeer *peer);

#endif /* PATRONI_BACKEND_CITUS_SIGNAL_H */
