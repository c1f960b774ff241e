/*-------------------------------------------------------------------------
 *
 * citus_internal.h
 *      The state that citus.c, holds.c and calls.c share.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_CITUS_CITUS_INTERNAL_H
#define PATRONI_SUPERVISOR_CITUS_CITUS_INTERNAL_H

#include "node/peers.h"
#include "supervisor/citus/citus.h"
#include "supervisor/citus/order.h"
#include "supervisor/supervisor_internal.h"

/* The process of one database, or the one that discovers them. */
typedef struct CitusChild
{
	struct CitusChild *next;
	char database[128];
	bool is_listed;
	Channel *channel; /* NULL: it does not run */
	struct event *event;
	int64_t start_ms; /* it is not started before this time */
	bool is_routed;
	char lost[LEASE_TEXT_MAX]; /* its last message of that type */
} CitusChild;

/* A worker's leader has announced that the primary of its group changes. */
typedef struct CitusAnnouncement
{
	struct CitusAnnouncement *next;
	int group;
	char leader[CLUSTER_NAME_MAX];
	CitusHold hold;
	bool may_resume;   /* when that leader is a running primary, too */
	int n_awaited;	   /* processes that have not reported on the hold */
	RestCallDone done; /* NULL: the request was answered */
	void *arg;
	int64_t answer_ms; /* at the latest */
} CitusAnnouncement;

typedef enum CitusCall
{
	CITUS_NO_CALL,
	CITUS_BEFORE_DEMOTE,
	CITUS_BEFORE_PROMOTE,
	CITUS_AFTER_PROMOTE,
} CitusCall;

typedef struct CitusCaller
{
	Peers *peers; /* NULL until the first call */
	struct event *event;
	CitusCall running;
	CitusCall last;	  /* the last one that needs no repetition */
	int64_t retry_ms; /* of after_promote */
	bool has_warned;
	bool delays_stop;
	bool is_stop_announced; /* the running call is for the stop that is delayed */
} CitusCaller;

/* What an order was made from. */
typedef struct CitusOrderBasis
{
	uint64_t generation; /* of the groups */
	bool is_current;
	bool is_leader;
} CitusOrderBasis;

struct Citus
{
	Supervisor *supervisor;
	struct event *timer;
	int64_t wake_ms; /* the earliest time that this turn has asked for; 0 = none */

	pid_t postmaster; /* that "is_loaded" is about */
	bool is_loaded;	  /* the server has the Citus library */

	CitusChild discovery;
	CitusChild *children;
	json_t *databases; /* the last result of the discovery; owned, or NULL */
	json_t *inherited; /* the settings that the processes were started with; has secrets */
	json_t *order;	   /* as it was sent; owned, or NULL */
	CitusOrderBasis basis;
	bool is_order_stale; /* a hold has begun or ended since */
	char *checked_tags;	 /* in which the pooler was last validated; owned, or NULL */

	CitusAnnouncement *announcements;
	int64_t last_hold_id;

	CitusCaller caller;
};

/* citus.c */
extern void citus_wake_at(Citus *citus, int64_t when_ms);
extern void citus_wake_up(evutil_socket_t fd, short what, void *arg);
extern bool citus_is_leader(const Supervisor *supervisor);
extern bool citus_is_primary(const Supervisor *supervisor);

/* holds.c */
extern CitusHold citus_hold_of(const Citus *citus, int group);
extern void citus_hold_reported(Citus *citus, int64_t id);
extern void citus_holds_turn(Citus *citus);
extern void citus_holds_end(Citus *citus);

/* calls.c */
extern void citus_calls_turn(Citus *citus);
extern void citus_calls_close(Citus *citus);

#endif /* PATRONI_SUPERVISOR_CITUS_CITUS_INTERNAL_H */
