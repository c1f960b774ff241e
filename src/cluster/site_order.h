/*-------------------------------------------------------------------------
 *
 * site_order.h
 *      The key "sites_operation" of the witness: what a restore or a major upgrade in one site
 *      asks of the members of the other.  Only agents write it.
 *
 * The site lease says which data is valid.  This key has what is needed to replace other data:
 *
 *      id, operation   of the record (command/rolling.h)
 *      site            in which that runs
 *      stage           "check", "follow" or "finish"; a new one empties "reports"
 *      number          of the lease with the operation's claim; 0 = none
 *      timeout_ms      for a member that gives no sign of life
 *      members         of the other site, which the operation waits for
 *      check           the fields of the record, or of a restore's plan, for that stage
 *      former          in that stage, the order that returns if the operation goes no further
 *      restore, upgrade    likewise for the other stages; they stay for members that are down
 *      first           the member that gets the new data from the primary site
 *      reports         by "SITE/MEMBER": {state, message, beat, problems, notes, unseals}; "state" is
 *                      "busy", "ready" (for the commit point), "done" or "refused"
 *      serial, sealed  see ctl/site/order_seal.h; nothing that is not sealed may be executed
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_SITE_ORDER_H
#define PATRONI_CLUSTER_SITE_ORDER_H

#include <jansson.h>

#include "cluster/sites.h"

/* The supervisor runs "patroni_ctl site-agent" for it; also the name in the hold file. */
#define SITE_OPERATION "site"

#define SITE_REPORTER_MAX (CLUSTER_SITE_MAX + CLUSTER_NAME_MAX)

extern const char *site_order_reporter(char key[SITE_REPORTER_MAX], const char *site,
									   const char *member);
extern json_t *site_order_report(const json_t *order, const char *site, const char *member);
extern bool site_order_awaits(const json_t *order, const SiteMirror *role, const char *member);

#endif /* PATRONI_CLUSTER_SITE_ORDER_H */
