/*-------------------------------------------------------------------------
 *
 * citus_stand_in.c
 *      A library that treats the fence as Citus does, for servers without Citus.
 *
 * It is built as citus.so and preloaded first.  Its only other node is the test,
 * which listens on 127.0.0.1 at citus.node_port, reads commands of one line each
 * and answers with one byte.  Like Citus, the library
 *
 *  - plans a write to the table "distributed" without a result relation;
 *  - writes WAL and prepares in its PRE_COMMIT callback, or commits there if only
 *    one shard was written, and sends COMMIT PREPARED in its COMMIT callback;
 *  - waits for a commit without processing interrupts;
 *  - recovers in a function and in a background worker, which call no hook.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <arpa/inet.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "access/xact.h"
#include "fmgr.h"
#include "miscadmin.h"
#include "optimizer/planner.h"
#include "parser/parsetree.h"
#include "postmaster/bgworker.h"
#include "replication/message.h"
#include "storage/ipc.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"
#include "utils/lsyscache.h"

PG_MODULE_MAGIC;

extern PGDLLEXPORT void _PG_init(void);
extern PGDLLEXPORT void CitusMaintenanceDaemonMain(Datum argument);

static char *version;
static int node_port;
static int node = -1;
static int n_shards; /* written by this transaction */

static void
connect_to_node(void)
{
	struct sockaddr_in address = { .sin_family = AF_INET,
								   .sin_port = htons(node_port),
								   .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };

	if (node >= 0)
		return;
	node = socket(AF_INET, SOCK_STREAM, 0);
	if (connect(node, (struct sockaddr *) &address, sizeof(address)) != 0)
		elog(ERROR, "could not connect to the node: %m");
}

/* Send a command and wait for the response.  False: the connection is lost. */
static bool
ask(const char *command, bool is_interruptible)
{
	struct pollfd readable = { .fd = node, .events = POLLIN };
	char response;

	if (write(node, command, strlen(command)) < 0)
		return false;
	while (poll(&readable, 1, 100) <= 0)
		if (is_interruptible)
			CHECK_FOR_INTERRUPTS();
	return read(node, &response, 1) == 1;
}

static void
end_transaction(XactEvent event, void *argument)
{
	if (event == XACT_EVENT_PRE_COMMIT && n_shards == 1 && !ask("COMMIT\n", false))
		elog(ERROR, "lost the connection to the node");
	if (event == XACT_EVENT_PRE_COMMIT && n_shards > 1)
	{
#if PG_VERSION_NUM >= 170000
		LogLogicalMessage("decision", "", 0, true, false);
#else
		LogLogicalMessage("decision", "", 0, true);
#endif
		if (!ask("PREPARE\n", true))
			elog(ERROR, "lost the connection to the node");
	}
	if (event == XACT_EVENT_COMMIT && n_shards > 1)
		(void) ask("COMMIT PREPARED\n", false);
	if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT)
		n_shards = 0;
}

#if PG_VERSION_NUM >= 190000
static PlannedStmt *
plan_query(Query *query, const char *text, int options, ParamListInfo params, ExplainState *explain)
#else
static PlannedStmt *
plan_query(Query *query, const char *text, int options, ParamListInfo params)
#endif
{
	bool is_distributed =
		query->resultRelation > 0 &&
		strcmp(get_rel_name(rt_fetch(query->resultRelation, query->rtable)->relid),
			   "distributed") == 0;
#if PG_VERSION_NUM >= 190000
	PlannedStmt *plan = standard_planner(query, text, options, params, explain);

	if (is_distributed)
		plan->resultRelationRelids = NULL;
#else
	PlannedStmt *plan = standard_planner(query, text, options, params);

	if (is_distributed)
		plan->resultRelations = NIL;
#endif
	if (is_distributed)
		plan->planTree = outerPlan(plan->planTree);
	return plan;
}

/* INSERT INTO distributed VALUES (write_shards(n)) */
PG_FUNCTION_INFO_V1(write_shards);
Datum
write_shards(PG_FUNCTION_ARGS)
{
	connect_to_node();
	n_shards = PG_GETARG_INT32(0);
	if (!ask("WRITE\n", true))
		elog(ERROR, "lost the connection to the node");
	PG_RETURN_INT32(n_shards);
}

static bool
recover(void)
{
	connect_to_node();
	return ask("LIST\n", false) && ask("ROLLBACK PREPARED\n", false);
}

PG_FUNCTION_INFO_V1(recover_prepared_transactions);
Datum
recover_prepared_transactions(PG_FUNCTION_ARGS)
{
	bool is_done = recover();

	CHECK_FOR_INTERRUPTS();
	PG_RETURN_BOOL(is_done);
}

void
CitusMaintenanceDaemonMain(Datum argument)
{
	pqsignal(SIGTERM, die);
	BackgroundWorkerUnblockSignals();
	BackgroundWorkerInitializeConnection("postgres", NULL, 0);
	(void) recover();
	CHECK_FOR_INTERRUPTS();
	proc_exit(0);
}

PG_FUNCTION_INFO_V1(start_daemon);
Datum
start_daemon(PG_FUNCTION_ARGS)
{
	BackgroundWorker worker = { .bgw_name = "Citus Maintenance Daemon",
								.bgw_flags =
									BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
								.bgw_start_time = BgWorkerStart_ConsistentState,
								.bgw_restart_time = BGW_NEVER_RESTART,
								.bgw_library_name = "citus",
								.bgw_function_name = "CitusMaintenanceDaemonMain" };

	PG_RETURN_BOOL(RegisterDynamicBackgroundWorker(&worker, NULL));
}

void
_PG_init(void)
{
	DefineCustomStringVariable("citus.version", "", NULL, &version, "stand-in", PGC_INTERNAL, 0,
							   NULL, NULL, NULL);
	DefineCustomIntVariable("citus.node_port", "", NULL, &node_port, 0, 0, PG_UINT16_MAX,
							PGC_USERSET, 0, NULL, NULL, NULL);
	RegisterXactCallback(end_transaction, NULL);
	planner_hook = plan_query;
}
