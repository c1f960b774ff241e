/*-------------------------------------------------------------------------
 *
 * recovery.c
 *      Runs the recovery of prepared transactions after each change of a
 *      primary, and once a minute.
 *
 * recover_prepared_transactions() commits or rolls back this group's prepared
 * transactions on all primaries.  It also deletes each commit record in
 * pg_dist_transaction for which it finds no prepared transaction
 * (transaction/transaction_recovery.c in the source of Citus).  That is wrong
 * if the server that it asked is a former primary: the successor may still
 * have the prepared transaction, and the next recovery would roll it back.  So
 * the deletions are committed only if pg_dist_node agreed with the DCS from
 * the start to the end.  The rest of the work is not transactional.
 *
 * Recovery skips the transactions of sessions that are still running, and the
 * PREPARE of a former primary can arrive late.  So it is repeated after a
 * change, at intervals that grow with the time since.
 *-------------------------------------------------------------------------
 */
#include "supervisor/citus/process.h"

#include <string.h>

#include "base/clock.h"

#define INTERVAL_MIN_MS 1000
#define INTERVAL_MAX_MS 60000
#define CONNECT_MS		5000 /* a primary that takes longer is skipped */
#define LIMIT_MS		300000

#define DOING "recover prepared transactions"

/* A primary has changed: abandon a running recovery, which may wait for the old one, and start. */
void
citus_recovery_restart(CitusDatabase *database)
{
	citus_session_close(&database->recovery);
	database->recovery.retry_ms = 0;
	database->recover_ms = 0;
	database->changed_ms = clock_now_ms();
}

static void
finish(CitusDatabase *database)
{
	int64_t now_ms = clock_now_ms();
	int64_t interval_ms = INTERVAL_MIN_MS + (now_ms - database->changed_ms) / 4;

	citus_session_close(&database->recovery);
	database->recover_ms = now_ms + (interval_ms < INTERVAL_MAX_MS ? interval_ms : INTERVAL_MAX_MS);
}

static void
query_done(CitusDatabase *database)
{
	CitusSession *session = &database->recovery;
	const char *count = session->rows != NULL ? PQgetvalue(session->rows, 0, 0) : "0";

	if (strcmp(count, "0") != 0)
		citus_database_log(database, "recovered prepared transactions: %s", count);
	if (PQtransactionStatus(session->conn) == PQTRANS_INTRANS && database->may_forget &&
		lease_page_is_open(database->process.page))
		citus_session_send(session, CITUS_STATEMENT_MS, "COMMIT");
	else
		finish(database);
}

/* Start recovery if it is due, and continue it.  Does not wait for it. */
void
citus_recovery_turn(CitusDatabase *database)
{
	CitusSession *session = &database->recovery;
	CitusState state = citus_database_state(database);

	if (citus_database_poll(database, session, DOING) == CITUS_DONE)
		query_done(database);
	if (clock_now_ms() < database->recover_ms || !database->has_nodes ||
		!citus_database_open(database, session, DOING))
		return;
	database->may_forget = !database->process.is_listed ||
						   (database->order.is_current && citus_primaries_match(&state));
	citus_session_send(session, LIMIT_MS,
					   "SET citus.node_connection_timeout = %d; "
					   "SET idle_in_transaction_session_timeout = %d; "
					   "BEGIN; SELECT recover_prepared_transactions()",
					   CONNECT_MS, CITUS_STATEMENT_MS);
}
