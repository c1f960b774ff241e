/*-------------------------------------------------------------------------
 *
 * preferred_driver.h
 *      Requests the switchover to the preferred primary.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_PREFERRED_DRIVER_H
#define PATRONI_SUPERVISOR_PREFERRED_DRIVER_H

struct Supervisor;

extern void preferred_driver_turn(struct Supervisor *supervisor);

#endif /* PATRONI_SUPERVISOR_PREFERRED_DRIVER_H */
