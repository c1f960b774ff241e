/*-------------------------------------------------------------------------
 *
 * order_seal.h
 *      Authenticates the orders between sites (cluster/site_order.h), and prevents their replay.
 *
 * The field "sealed" has the order, encrypted with each key of the issuing site.  The keys come
 * from the data (postgres/data_secret.h), so the witness DCS has none, and none depends on a
 * password.  The fields beside it are a copy without commands, for supervisors.
 * "reports" and "first" are not sealed; they only decide who waits for whom.
 *
 * Each site has a ledger in the key "site_orders" of its own DCS:
 *
 *      keys    of the data that its members have had, because an operation replaces that
 *      serial  of the newest order that it has issued or accepted
 *      done    by member, the problems and notes with which it has completed that order
 *
 * Invariants:
 *  (1) An order is executed only if one of the site's keys opens it, and the ledger has its serial.
 *  (2) The serial of the ledger never decreases.
 *  (3) A member reports that it is done only after the ledger says so.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_ORDER_SEAL_H
#define PATRONI_CTL_ORDER_SEAL_H

#include "config/seal.h"
#include "ctl/store_update.h"

#define ORDER_LEDGER_KEY "site_orders"

/* A member that issues or receives orders.  The stores are borrowed. */
typedef struct OrderParty
{
	Store *local;
	Store *witness;
	char key[SECRET_TEXT_SIZE]; /* of its data; "" = it has none */
} OrderParty;

typedef enum OrderStatus
{
	ORDER_ABSENT,
	ORDER_AUTHENTIC,
	ORDER_REFUSED,
	ORDER_NEEDS_DATA, /* this member cannot tell until it has data */
	ORDER_NEEDS_DCS,  /* a DCS has failed; try again */
} OrderStatus;

extern OrderParty order_party(const Settings *settings, Store *local, Store *witness);
extern bool order_can_issue(const OrderParty *party);
extern bool order_issue(const OrderParty *party, const json_t *order, Error *error) MUST_CHECK;
extern OrderStatus order_accept(const OrderParty *party, json_t **order, Error *error);
extern json_t *order_completion(const OrderParty *party, const json_t *order, const char *member);
extern DcsOutcome order_complete(const OrderParty *party, const json_t *order, const char *member,
								 json_t *remarks, Error *error);
extern DcsOutcome order_add_report(Store *witness, const json_t *order, const char *reporter,
								   json_t *report, Error *error);

#endif /* PATRONI_CTL_ORDER_SEAL_H */
