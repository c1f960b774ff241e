/*-------------------------------------------------------------------------
 *
 * order.h
 *      The messages between the supervisor and its Citus processes.
 *
 *  supervisor -> process
 *    order      a CitusOrder, whenever it changes
 *  process -> supervisor
 *    log        {level, message, detail, hint}
 *    held       {id}       that hold has its locks, or cannot get them
 *    routed     {}         pg_dist_poolinfo is current, for the first time
 *    lost       {text}     why a group's data is unavailable; "" = none is (identity.c)
 *    databases  {names}    those that have the extension (discovery.c)
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_CITUS_ORDER_H
#define PATRONI_SUPERVISOR_CITUS_ORDER_H

#include <jansson.h>

#include "daemon/log.h"
#include "ha/citus_plan.h"
#include "node/channel.h"

/* A request to make the writers of a group wait. */
typedef struct CitusHold
{
	int64_t id;		  /* 0 = none */
	int64_t until_ms; /* CLOCK_BOOTTIME */
	int64_t cooldown_ms;
} CitusHold;

/* What the DCS says about all groups. */
typedef struct CitusOrder
{
	bool is_current;	 /* the DCS can be read */
	bool is_coordinator; /* this member is the leader of group 0 */
	int64_t cooldown_ms; /* sessions that block an update are terminated after this */
	int n_groups;
	CitusWanted *groups; /* owned */
	CitusHold *holds;	 /* owned; one for each group */
} CitusOrder;

extern bool citus_order_init(CitusOrder *order, int n_groups) MUST_CHECK;
extern void citus_order_free(CitusOrder *order);
extern json_t *citus_order_to_json(const CitusOrder *order);
extern bool citus_order_from_json(CitusOrder *order, const json_t *json) MUST_CHECK;

extern void citus_send_log(Channel *channel, LogLevel level, const Error *text);

#endif /* PATRONI_SUPERVISOR_CITUS_ORDER_H */
