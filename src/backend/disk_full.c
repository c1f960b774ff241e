/*-------------------------------------------------------------------------
 *
 * disk_full.c
 *      Rejects writes while the WAL volume is full.
 *
 * A server that cannot write WAL crashes, and cannot start again.  So the last free space is kept
 * for archiving, checkpoints and the statements that free space.  A statement is rejected before it
 * begins, because it writes WAL whether or not it commits.  worker/wal_limit.c sets the flag.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/disk_full.h"

#include "access/xlog.h"
#include "executor/executor.h"

#include "backend/shared.h"
#include "backend/synchronous.h"

static bool
is_full(void)
{
	const LeasePage *page = patroni_lease_page();

	return atomic_load_explicit(&page->health.is_full, memory_order_relaxed) != 0 &&
		   !lease_page_is_standalone(page) && !RecoveryInProgress();
}

static void
refuse(void)
{
	ereport(ERROR,
			(errcode(ERRCODE_DISK_FULL),
			 errmsg("cannot write: the WAL volume of this server is full"),
			 errdetail("The remaining space is reserved for archiving and removing WAL. DROP and "
					   "TRUNCATE are still accepted."),
			 errhint("Show what uses the space: patroni_ctl list")));
}

/* Raise an ERROR if the volume is full and this query writes. */
void
disk_full_refuse_plan(const QueryDesc *query, int flags)
{
	if (is_full() && (flags & EXEC_FLAG_EXPLAIN_ONLY) == 0 && plan_writes(query->plannedstmt))
		refuse();
}

/* Likewise for a utility statement, unless it frees space. */
void
disk_full_refuse_statement(Node *node)
{
	if (is_full() && statement_writes(node) && !IsA(node, DropStmt) && !IsA(node, DropdbStmt) &&
		!IsA(node, DropSubscriptionStmt) && !IsA(node, TruncateStmt))
		refuse();
}
