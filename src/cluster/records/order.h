/*-------------------------------------------------------------------------
 *
 * order.h
 *      The fields of an order to the other site.  See cluster/record.h.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_RECORDS_ORDER_H
#define PATRONI_CLUSTER_RECORDS_ORDER_H

#include "cluster/record.h"

/* clang-format off */
RECORD(order,
	"An order to the other site",
	"The key `sites_operation` of the witness DCS (`cluster/site_order.h`).")

RECORD_TEXT(order, id, "Of the operation.")
RECORD_TEXT(order, operation, "`restore` or `upgrade`.")
RECORD_TEXT(order, site, "The site in which the operation runs.")
RECORD_TEXT(order, stage, "`check`, `follow` or `finish`. A new stage empties `reports`.")
RECORD_BIGINT(order, number, "Of the site lease with the operation's claim, or 0.")
RECORD_BIGINT(order, timeout_ms, "How long to wait for a member that gives no sign of life.")
RECORD_LIST(order, members, "The members of the other site that the operation waits for.")
RECORD_OBJECT(order, check, "For that stage, fields of the operation or of a restore's plan.")
RECORD_OBJECT(order, former,
	"In that stage, the order that returns if the operation goes no further.")
RECORD_OBJECT(order, restore,
	"For the other stages, fields of the plan. They stay for members that are down.")
RECORD_OBJECT(order, upgrade, "For the other stages, fields of the operation. They stay too.")
RECORD_TEXT(order, first, "The member that gets the new data from the primary site.")
RECORD_OBJECT(order, reports,
	"By `SITE/MEMBER`: its `state` (`busy`, `ready` for the commit point, `done` or `refused`), "
	"`message`, `beat`, `problems`, `notes` and `unseals`.")
RECORD_BIGINT(order, serial, "Prevents the replay of an order (`ctl/order/order_seal.h`).")
RECORD_LIST(order, sealed,
	"The order, encrypted with each key of the site. Nothing that is not sealed may be executed.")
/* clang-format on */

#endif /* PATRONI_CLUSTER_RECORDS_ORDER_H */
