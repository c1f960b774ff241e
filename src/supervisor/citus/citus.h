/*-------------------------------------------------------------------------
 *
 * citus.h
 *      What the supervisor does for a Citus cluster.
 *
 *  citus.c      starts a process for each database, and tells it about the DCS
 *  holds.c      POST /citus, received by the coordinator
 *  calls.c      POST /citus, sent by a worker
 *  process.h    lists the files that run in the processes
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_CITUS_CITUS_H
#define PATRONI_SUPERVISOR_CITUS_CITUS_H

#include "rest/rest.h"

struct Supervisor;
typedef struct Citus Citus;

/* The functions of a Participant (participants.c). */
extern bool citus_before_stop(struct Supervisor *supervisor);
extern void citus_cancel_stop(struct Supervisor *supervisor);
extern void citus_turn(struct Supervisor *supervisor);
extern void citus_free(struct Supervisor *supervisor);

extern void citus_call_received(struct Supervisor *supervisor, const json_t *body,
								RestCallDone done, void *arg);
extern bool citus_is_routed(const struct Supervisor *supervisor);

#endif /* PATRONI_SUPERVISOR_CITUS_CITUS_H */
