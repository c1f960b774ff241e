/*-------------------------------------------------------------------------
 *
 * participants.h
 *      The parts of the supervisor that act before a stop or after a promotion.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_PARTICIPANTS_H
#define PATRONI_SUPERVISOR_PARTICIPANTS_H

#include <event2/dns.h>
#include <event2/event.h>
#include <jansson.h>

#include "base/error.h"
#include "ha/ha.h"

/* A stop of PostgreSQL that waits for the participants. */
typedef struct DelayedStop
{
	HaAction action;
	int next; /* the participant to ask next; the one before it is waited for, if this is > 0 */
} DelayedStop;

struct Supervisor;

extern bool participants_create(struct Supervisor *supervisor);
extern void participants_configure(struct Supervisor *supervisor);
extern void participants_free(struct Supervisor *supervisor);
extern void participants_start_task(struct Supervisor *supervisor, const HaAction *action);
extern void participants_continue(struct Supervisor *supervisor);
extern bool participants_cancel(struct Supervisor *supervisor);
extern void participants_turn(struct Supervisor *supervisor);
extern json_t *participants_problems(const struct Supervisor *supervisor);

/* For the participants themselves. */
extern bool participants_accepts_writes(const struct Supervisor *supervisor);
extern void participants_add_problem(json_t *problems, const char *type, const char *host,
									 const Error *problem);
extern void participants_add_failed(json_t *proxies, const char *type, const char *host,
									const Error *problem);
extern struct evdns_base *participants_create_resolver(struct Supervisor *supervisor);
extern void participants_reload_resolver(struct Supervisor *supervisor, struct evdns_base **names);
extern struct event *participants_create_timer(struct Supervisor *supervisor);
extern void participants_wake_at(struct event *timer, int64_t when_ms);

#endif /* PATRONI_SUPERVISOR_PARTICIPANTS_H */
