/*-------------------------------------------------------------------------
 *
 * rewind_source.c
 *      Keeps a member's pg_rewind from copying WAL that it does not need.
 *
 * pg_rewind copies every file in the source's pg_wal.  It finds them with one query
 * (libpq_traverse_files() in libpq_source.c), whose first column is the path.  In a session
 * that was started with the option below, that query omits the segments that the target
 * has (supervisor/task/task_common_wal.c), and those that contain no WAL yet.
 *
 * The option is not in the reserved prefix "patroni", so a server without this code accepts
 * and ignores it.  Everything is then copied, as it is if the query is not recognized.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "access/xlog_internal.h"
#include "catalog/pg_type.h"
#include "executor/executor.h"
#include "utils/builtins.h"
#include "utils/guc.h"

#include "backend/rewind_source.h"

#define LISTING_QUERY "WITH RECURSIVE files (path, filename, size, isdir) AS"
#define WAL_PREFIX	  XLOGDIR "/"

/* "FIRST-LAST", the names of two segments; "none"; or "" in every other session */
static char *common_wal = "";

static ExecutorStart_hook_type previous_executor_hook;

/* The function of the listing's top plan node. */
static ExecProcNodeMtd next_file;

static bool
is_omitted(const char *path)
{
	const char *name;
	TimeLineID timeline;
	XLogSegNo number;

	if (strncmp(path, WAL_PREFIX, strlen(WAL_PREFIX)) != 0)
		return false;
	name = path + strlen(WAL_PREFIX);
	if (!IsXLogFileName(name))
		return false;
	if (strlen(common_wal) == 2 * XLOG_FNAME_LEN + 1 &&
		strncmp(name, common_wal, XLOG_FNAME_LEN) >= 0 &&
		strcmp(name, common_wal + XLOG_FNAME_LEN + 1) <= 0)
		return true;
	XLogFromFileName(name, &timeline, &number, wal_segment_size);
	return !RecoveryInProgress() && number > GetXLogInsertRecPtr() / wal_segment_size;
}

static TupleTableSlot *
next_needed_file(PlanState *node)
{
	for (;;)
	{
		TupleTableSlot *slot = next_file(node);
		bool is_null = true;
		Datum value = TupIsNull(slot) ? 0 : slot_getattr(slot, 1, &is_null);
		char *path;
		bool is_needed;

		if (is_null)
			return slot;
		path = TextDatumGetCString(value);
		is_needed = !is_omitted(path);
		pfree(path);
		if (is_needed)
			return slot;
	}
}

static void
start_executor(QueryDesc *query, int flags)
{
	if (previous_executor_hook != NULL)
		previous_executor_hook(query, flags);
	else
		standard_ExecutorStart(query, flags);

	/* only once in a session, so that next_file belongs to one plan */
	if (common_wal[0] == '\0' || next_file != NULL || query->sourceText == NULL ||
		strncmp(query->sourceText, LISTING_QUERY, strlen(LISTING_QUERY)) != 0)
		return;
	if (ExecGetResultType(query->planstate) == NULL ||
		ExecGetResultType(query->planstate)->natts < 1 ||
		TupleDescAttr(ExecGetResultType(query->planstate), 0)->atttypid != TEXTOID)
		return;
	next_file = query->planstate->ExecProcNodeReal;
	ExecSetExecProcNode(query->planstate, next_needed_file);
}

/* Only a session that has set the option gets the hook, so that other queries do not pay for it. */
static void
assign_common_wal(const char *value, void *extra)
{
	static bool is_installed;

	if (is_installed || value == NULL || value[0] == '\0')
		return;
	is_installed = true;
	previous_executor_hook = ExecutorStart_hook;
	ExecutorStart_hook = start_executor;
}

/* Define the option.  Called once, in the postmaster. */
void
rewind_source_init(void)
{
	DefineCustomStringVariable(
		"patroni_rewind.common_wal", "WAL segments that the target of pg_rewind has.", NULL,
		&common_wal, "", PGC_BACKEND, GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE,
		NULL, assign_common_wal, NULL);
}
