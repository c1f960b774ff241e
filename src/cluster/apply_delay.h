/*-------------------------------------------------------------------------
 *
 * apply_delay.h
 *      How a delayed standby reports that it does not stream for the moment.
 *
 * PostgreSQL starts a walreceiver only when it has replayed the WAL that it has
 * (WaitForWALToBecomeAvailable() in xlogrecovery.c).  After a restart or a change of
 * primary_conninfo, that takes as long as recovery_min_apply_delay.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_APPLY_DELAY_H
#define PATRONI_CLUSTER_APPLY_DELAY_H

/* The value of "progress" in the member key and in GET /patroni; other versions compare it. */
#define PROGRESS_APPLY_DELAY "streams again after recovery_min_apply_delay"

#endif /* PATRONI_CLUSTER_APPLY_DELAY_H */
