/*-------------------------------------------------------------------------
 *
 * bootstrap_watch.h
 *      Removes an outdated note of an unfinished bootstrap.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_BOOTSTRAP_WATCH_H
#define PATRONI_SUPERVISOR_BOOTSTRAP_WATCH_H

struct Supervisor;

extern void bootstrap_watch_turn(struct Supervisor *supervisor);

#endif /* PATRONI_SUPERVISOR_BOOTSTRAP_WATCH_H */
