/*-------------------------------------------------------------------------
 *
 * supervisor_end.h
 *      The supervisor's end of a node: what it knows of the server, when it takes
 *      and gives the baton, and what it does with each message of its worker.
 *
 * The program outside the server and that of the simulator run this; what they
 * bring are eyes, a channel, and those who ask how the node is.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_SUPERVISOR_END_H
#define PATRONI_NODE_SUPERVISOR_END_H

#include <jansson.h>

#include "node/baton.h"
#include "node/host.h"
#include "node/name_claim.h"

#define SUPERVISOR_ASKS_MAX 256

/* Who asks how the node is; the home knows what these are. */
typedef struct Asker
{
	void (*done)(void);
	void *arg;
} Asker;

typedef struct SupervisorOps
{
	/* What processes and files say of the server, and whether it hangs. */
	void (*see)(void *context, HaPostgres *postgres);
	void (*add_hang)(void *context, HaPostgres *postgres);
	/* Which postmaster there is: its pid; 0 = none. */
	int64_t (*server)(void *context);
	bool (*accepts)(void *context); /* connections */
	/* A task runs, or something else keeps the baton here. */
	bool (*is_busy)(void *context);

	/* Send to the worker; the reference is stolen.  False: the connection was closed. */
	bool (*send)(void *context, json_t *message);
	/* The message "config"; NULL: there is none yet. */
	json_t *(*config)(void *context);
	/* A message that is about the home alone. */
	void (*got)(void *context, const char *type, const json_t *message);
	/* Tell who asked how the node is.  "is_fresh": the server has been looked at since. */
	void (*answer)(void *context, const Asker *asker, bool is_fresh);
} SupervisorOps;

/* Somebody who waits until the worker has looked. */
typedef struct SupervisorAsk
{
	Asker asker;
	uint64_t id;		 /* of the message that asks for it; 0 = not sent yet */
	int64_t deadline_ms; /* 0 = free */
} SupervisorAsk;

/* May this node take part under its name?  Asked when it starts. */
typedef struct NameQuestion
{
	bool is_in_doubt;
	bool is_asking;
	bool has_told;	   /* that it waits */
	NameAnswer answer; /* who answered last at the address in the store */
	int64_t asked_ms;
	int64_t since_ms; /* the cluster has been seen without an outage since; 0 = not yet */
} NameQuestion;

/* All zero at first, but for the first lines. */
typedef struct SupervisorEnd
{
	const SupervisorOps *ops;
	void *context;
	Host *host;
	int look_every_ms; /* the engine is told at least that often */

	BatonWatch watch;
	NameQuestion name;
	bool is_connected; /* to a worker that said hello */

	/* what the worker saw of the server, and of which one */
	HaPostgres seen;
	bool has_seen;
	int64_t seen_server;

	SupervisorAsk asks[SUPERVISOR_ASKS_MAX];
	int n_asks; /* those after so many have never been used */
	uint64_t next_ask_id;
	int64_t asked_ms;		/* when the message under way was sent; 0 = none is */
	uint64_t answer_number; /* grows with each look at the server that is answered from */
} SupervisorEnd;

/* The server as it is now, as far as it can be known here. */
extern void supervisor_end_look(SupervisorEnd *end, HaPostgres *postgres);
extern void supervisor_end_look_and_tell(SupervisorEnd *end);
extern void supervisor_end_saw(SupervisorEnd *end, const HaPostgres *postgres);

extern bool supervisor_end_start(SupervisorEnd *end);
extern void supervisor_end_turn(SupervisorEnd *end, bool must_stop);
extern bool supervisor_end_check(SupervisorEnd *end);
extern int64_t supervisor_end_check_interval_ms(SupervisorEnd *end, bool is_calm);

extern void supervisor_end_got(SupervisorEnd *end, const json_t *message,
							   const HaPostgres *postgres);
extern void supervisor_end_disconnected(SupervisorEnd *end);
extern bool supervisor_end_send(SupervisorEnd *end, json_t *message);
extern void supervisor_end_send_config(SupervisorEnd *end);
extern bool supervisor_end_forward(SupervisorEnd *end, const HaCommand *command);

/* May it take part under its name?  "is_local": is that address one of this host?  NULL = no. */
extern void supervisor_end_doubt_name(SupervisorEnd *end);
extern NameVerdict supervisor_end_check_name(SupervisorEnd *end, bool (*is_local)(const char *url),
											 const Member **member);

/* Questions how the node is. */
extern MemberRole supervisor_end_role(const SupervisorEnd *end, const HaPostgres *postgres);
extern void supervisor_end_state(const SupervisorEnd *end, MemberRole *role, MemberState *state);
extern void supervisor_end_ask(SupervisorEnd *end, const Asker *asker);
extern void supervisor_end_give_up(SupervisorEnd *end, bool all);
extern int64_t supervisor_end_ask_due_ms(const SupervisorEnd *end);

#endif /* PATRONI_NODE_SUPERVISOR_END_H */
