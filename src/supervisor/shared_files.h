/*-------------------------------------------------------------------------
 *
 * shared_files.h
 *      Restores the lease page and the socket after they were removed from /dev/shm.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_SHARED_FILES_H
#define PATRONI_SUPERVISOR_SHARED_FILES_H

struct Supervisor;

extern void shared_files_restore(struct Supervisor *supervisor);
extern void shared_files_turn(struct Supervisor *supervisor);

#endif /* PATRONI_SUPERVISOR_SHARED_FILES_H */
