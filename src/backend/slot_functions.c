/*-------------------------------------------------------------------------
 *
 * slot_functions.c
 *      SQL functions that read or move logical slots give nothing that the
 *      next primary lacks.
 *
 * A consumer may poll with pg_logical_slot_get_changes() and its relatives
 * instead of streaming.  It must not be ahead of the next primary either (see
 * consumer_hold.c).  The functions have an argument for it: up to which
 * position changes are wanted.  So a function of ours stands in front of them
 * and lowers it to what the next primary has.  What is left comes with the
 * next call.
 *
 * The server's functions cannot be replaced for good.  But it says when an
 * expression is prepared that calls one (object_access_hook), and when the
 * executor has prepared the query we find the call in its state.  These are
 * functions that return sets, so there are two kinds of nodes that can call
 * them: FunctionScan and ProjectSet.
 *
 * pg_replication_slot_advance() returns no set.  It waits before it is called
 * until the next primary has everything.
 *
 * slot_use.c needs the name of a slot that is advanced or copied.  These calls
 * are found in the same way, in a FunctionScan or in a target list.
 *
 * Invariant: a call for changes that is not found in the state does not run as
 * it is: it waits as pg_replication_slot_advance() does.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/slot_functions.h"

#include "backend/compat.h"

#include "access/xlog.h"
#include "catalog/pg_proc.h"
#include "executor/execExpr.h"
#include "executor/executor.h"
#include "nodes/execnodes.h"
#include "nodes/nodeFuncs.h"
#include "replication/slot.h"
#include "storage/spin.h"
#include "utils/fmgroids.h"
#include "utils/fmgrprotos.h"
#include "utils/pg_lsn.h"

#include "backend/consumer_hold.h"
#include "backend/next_primary.h"
#include "backend/object_access.h"
#include "backend/record_boundary.h"
#include "backend/slot_gate.h"
#include "backend/slot_use.h"

/* Of the functions that return changes: name of the slot, up to which position, ... */
#define ARGUMENT_SLOT	   0
#define ARGUMENT_UPTO	   1
#define ARGUMENTS_AT_LEAST 2

static ExecutorStart_hook_type previous_executor_hook;
static ExecutorEnd_hook_type previous_end_hook;

/* Calls that are being prepared and were not found in a state yet. */
static int n_calls;

static bool has_scalar_calls; /* likewise, for scalar_wrapper() */

static bool changes_slots; /* this statement may have created or dropped a slot */

static PGFunction
function_of(Oid function)
{
	switch (function)
	{
		case F_PG_LOGICAL_SLOT_GET_CHANGES:
			return pg_logical_slot_get_changes;
		case F_PG_LOGICAL_SLOT_GET_BINARY_CHANGES:
			return pg_logical_slot_get_binary_changes;
		case F_PG_LOGICAL_SLOT_PEEK_CHANGES:
			return pg_logical_slot_peek_changes;
		case F_PG_LOGICAL_SLOT_PEEK_BINARY_CHANGES:
			return pg_logical_slot_peek_binary_changes;
		default:
			return NULL;
	}
}

/* What the consumer of a slot has confirmed; invalid: there is no such slot. */
static XLogRecPtr
confirmed_lsn(const char *name)
{
	ReplicationSlot *slot = SearchNamedReplicationSlot(name, true);
	XLogRecPtr lsn;

	if (slot == NULL)
		return InvalidXLogRecPtr;
	SpinLockAcquire(&slot->mutex);
	lsn = slot->data.confirmed_flush;
	SpinLockRelease(&slot->mutex);
	return lsn;
}

/*
 * Up to where changes may be given.  The server goes on to the end of the
 * record that reaches the limit, so it must be the end of one.
 */
static XLogRecPtr
limit_of(XLogRecPtr has, XLogRecPtr confirmed)
{
	/* the server rejects the call for such a slot; 0 would mean no limit */
	if (confirmed == InvalidXLogRecPtr)
		return 1;
	return record_boundary_before(has, confirmed);
}

/* In the place of the functions that return changes. */
static Datum
give_changes(FunctionCallInfo call)
{
	XLogRecPtr has = consumer_hold_is_enabled ? next_primary_lsn() : NEXT_PRIMARY_HAS_ALL;
	NullableDatum *upto = &call->args[ARGUMENT_UPTO];
	XLogRecPtr limit;

	if (!call->args[ARGUMENT_SLOT].isnull)
		slot_use_check_copy(NameStr(*DatumGetName(call->args[ARGUMENT_SLOT].value)));
	if (has != NEXT_PRIMARY_HAS_ALL && !call->args[ARGUMENT_SLOT].isnull)
	{
		limit =
			limit_of(has, confirmed_lsn(NameStr(*DatumGetName(call->args[ARGUMENT_SLOT].value))));
		if (upto->isnull || DatumGetLSN(upto->value) == InvalidXLogRecPtr ||
			DatumGetLSN(upto->value) > limit)
			*upto = (NullableDatum){ .value = LSNGetDatum(limit), .isnull = false };
	}
	return function_of(call->flinfo->fn_oid)(call);
}

/* This function and the next are strict, so no argument is null. */
static Datum
advance_slot(PG_FUNCTION_ARGS)
{
	slot_use_check_copy(NameStr(*PG_GETARG_NAME(0)));
	return pg_replication_slot_advance(fcinfo);
}

/* CreateReplicationSlots() in Citus uses this for all slots of a shard move but the first. */
static Datum
copy_slot(PG_FUNCTION_ARGS)
{
	Datum result = pg_copy_logical_replication_slot_c(fcinfo);

	slot_use_note_creator(NameStr(*PG_GETARG_NAME(1)));
	return result;
}

/* What to call instead of a function that returns no set, or NULL. */
static PGFunction
scalar_wrapper(Oid function)
{
	if (function == F_PG_REPLICATION_SLOT_ADVANCE)
		return advance_slot;
	return function == F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME ? copy_slot : NULL;
}

/* --- finding the calls --- */

/* ExecInitFunc() in execExpr.c has made these steps. */
static void
replace_steps(ExprState *state)
{
	for (ExprEvalStep *step = state->steps; step < state->steps + state->steps_len; step++)
	{
		ExprEvalOp op = ExecEvalStepOp(state, step);

		if (op >= EEOP_FUNCEXPR && op <= EEOP_FUNCEXPR_STRICT_FUSAGE &&
			scalar_wrapper(step->d.func.finfo->fn_oid) != NULL)
			step->d.func.fn_addr = scalar_wrapper(step->d.func.finfo->fn_oid);
	}
}

static void
replace_call(Node *node)
{
	SetExprState *state = (SetExprState *) node;

	if (node == NULL || !IsA(node, SetExprState) || state->elidedFuncState != NULL)
		return;
	if (scalar_wrapper(state->func.fn_oid) != NULL)
		state->func.fn_addr = scalar_wrapper(state->func.fn_oid);
	if (function_of(state->func.fn_oid) == NULL || list_length(state->args) < ARGUMENTS_AT_LEAST ||
		state->func.fn_addr == give_changes)
		return;
	state->func.fn_addr = give_changes;
	n_calls--;
}

static bool
replace_calls(PlanState *state, void *context)
{
	if (has_scalar_calls && state->ps_ProjInfo != NULL)
		replace_steps(&state->ps_ProjInfo->pi_state);
	if (IsA(state, FunctionScanState) && ((FunctionScanState *) state)->nfuncs == 1)
		replace_call(COMPAT_FUNCTION_SCAN_CALL((FunctionScanState *) state));
	else if (IsA(state, ProjectSetState))
	{
		for (int i = 0; i < ((ProjectSetState *) state)->nelems; i++)
			replace_call(((ProjectSetState *) state)->elems[i]);
	}
	return planstate_tree_walker(state, replace_calls, context);
}

static void
wait_for_next_primary(void)
{
	if (consumer_hold_is_enabled && !RecoveryInProgress() &&
		!next_primary_wait(GetFlushRecPtr(NULL)))
		ereport(
			ERROR,
			(errcode(ERRCODE_READ_ONLY_SQL_TRANSACTION),
			 errmsg("cannot use a replication slot: the leader lease of this server has expired"),
			 errhint("Connect to the current primary of the cluster.")));
}

static void
start_executor(QueryDesc *query, int flags)
{
	int n_calls_outside = n_calls; /* preparing a query can run another one */
	bool had_scalar_calls = has_scalar_calls;

	n_calls = 0;
	has_scalar_calls = false;
	if (previous_executor_hook)
		previous_executor_hook(query, flags);
	else
		standard_ExecutorStart(query, flags);
	if ((n_calls > 0 || has_scalar_calls) && !(flags & EXEC_FLAG_EXPLAIN_ONLY))
	{
		(void) replace_calls(query->planstate, NULL);
		if (n_calls > 0)
			wait_for_next_primary();
	}
	n_calls = n_calls_outside;
	has_scalar_calls = had_scalar_calls;
}

static void
access_object(ObjectAccessType access, Oid class, Oid object, int part, void *argument)
{
	if (scalar_wrapper(object) != NULL)
		has_scalar_calls = true;
	if (object == F_PG_REPLICATION_SLOT_ADVANCE)
		wait_for_next_primary();
	else if (function_of(object) != NULL)
		n_calls++;
	else if (object == F_PG_CREATE_LOGICAL_REPLICATION_SLOT ||
			 object == F_PG_CREATE_PHYSICAL_REPLICATION_SLOT ||
			 object == F_PG_DROP_REPLICATION_SLOT ||
			 object == F_PG_COPY_PHYSICAL_REPLICATION_SLOT_NAME_NAME ||
			 object == F_PG_COPY_PHYSICAL_REPLICATION_SLOT_NAME_NAME_BOOL ||
			 object == F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME ||
			 object == F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME_BOOL ||
			 object == F_PG_COPY_LOGICAL_REPLICATION_SLOT_NAME_NAME_BOOL_NAME)
		changes_slots = true;
}

/* Slots are not transactional, so the wait of slot_gate.c belongs to the statement. */
static void
end_executor(QueryDesc *query)
{
	if (previous_end_hook)
		previous_end_hook(query);
	else
		standard_ExecutorEnd(query);
	if (!changes_slots)
		return;
	changes_slots = false;
	slot_gate_pass();
}

/* Watch for the functions; for walsender_init() in the postmaster. */
void
slot_functions_init(void)
{
	object_access_listen(OAT_FUNCTION_EXECUTE, access_object);
	previous_executor_hook = ExecutorStart_hook;
	ExecutorStart_hook = start_executor;
	previous_end_hook = ExecutorEnd_hook;
	ExecutorEnd_hook = end_executor;
}
