/*-------------------------------------------------------------------------
 *
 * worker_end.h
 *      The worker's end of a node: the order of its turn, and what it does with
 *      each message of its supervisor.
 *
 * The worker inside the server and that of the simulator run this; what they
 * bring are eyes, hands and a channel.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_WORKER_END_H
#define PATRONI_NODE_WORKER_END_H

#include <jansson.h>

#include "node/host.h"
#include "node/look.h"

/* No ERROR of the server may leave any of these. */
typedef struct WorkerOps
{
	/* See what the server, or its files, look like, into "look.now".  False: could not. */
	bool (*see)(void *context, bool in_files, int64_t now_ms);
	/* What else is so, for LookFacts. */
	void (*add_facts)(void *context, LookFacts *facts);
	/* Carry out what the host wants.  True: there was more than words. */
	bool (*act)(void *context);

	/* To the supervisor.  False: nobody is there. */
	bool (*connect)(void *context);
	void (*disconnect)(void *context);
	/* Send it, the reference is stolen, and with it the state of the server if there is one. */
	bool (*send)(void *context, json_t *message, const HaPostgres *postgres);
	/* The next message as a new reference; NULL: none, or the supervisor is gone. */
	json_t *(*receive)(void *context, bool *is_closed);
	/* A message that is about the home alone. */
	void (*got)(void *context, const char *type, const json_t *message);
} WorkerOps;

/* All zero at first, but for the first lines. */
typedef struct WorkerEnd
{
	const WorkerOps *ops;
	void *context;
	Host *host;
	Look look;

	bool is_connected;
	int64_t connect_at_ms;	  /* when to try next */
	int64_t connect_delay_ms; /* and how long after that, if it is in vain */
	bool misses_supervisor;	  /* it hangs; the home sees that */
	bool has_said_so;		  /* that it could not get the baton */
} WorkerEnd;

/* A turn: look and listen, then decide and carry out. */
extern void worker_end_listen(WorkerEnd *end);
extern void worker_end_decide(WorkerEnd *end);
extern int worker_end_timeout_ms(const WorkerEnd *end, int64_t now_ms);

extern LookFacts worker_end_facts(const WorkerEnd *end, int64_t now_ms);
extern bool worker_end_look(WorkerEnd *end);
extern void worker_end_send(WorkerEnd *end, json_t *message, const HaPostgres *postgres);
extern bool worker_end_yield(WorkerEnd *end, const char *why);
extern void worker_end_leave(WorkerEnd *end);
extern void worker_end_disconnect(WorkerEnd *end);

#endif /* PATRONI_NODE_WORKER_END_H */
