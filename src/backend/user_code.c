/*-------------------------------------------------------------------------
 *
 * user_code.c
 *      Keeps the code of other roles from running as a superuser in our sessions.
 *
 * PostgreSQL evaluates the expressions of a table as the user who loads it, and their constant
 * parts even in CREATE TABLE and while it plans a SELECT.  SET ROLE is no protection, because the
 * code can undo it.  So postgres/session.c sets TRUST_SETTING, which has these effects in the
 * session of a superuser:
 *
 *  (1) COPY FROM runs as the owner of the table.  ALTER TABLE and ALTER DOMAIN switch to the
 *      owner where (4) would otherwise refuse a call.
 *  (2) A function of another role runs as that role, and a trigger as the owner of its table,
 *      unless (1) or PostgreSQL has already switched to a role that is not a superuser.
 *  (3) That function is a security-restricted operation, and the parameters that it sets are
 *      reverted.  So it leaves nothing in the session that would run later.
 *  (4) A superuser's statement can use the domain, view or partition of another role (callers.c).
 *      A call in that object runs as its owner if it is privileged: not harmless, or not open to
 *      all roles.  If several roles make the call, or it is not known to be a superuser's, it runs
 *      with the privileges of PUBLIC.  No hook can switch the user for one call of a built-in
 *      function, so that is refused.
 *  (5) No query opens the foreign table of another role as a superuser (foreign_tables.c).
 *  (6) A dump revokes privileges only after it has created all objects.  Until then, a new function
 *      that would lend rights to its caller is not open to other roles, unless TRUST_OPEN_SETTING
 *      says that it will stay open.
 *
 * Most hooks are installed when a session first sets the parameter, so others do not call them.
 *
 * Sources: fmgr_security_definer() in fmgr.c, DoCopy() in copy.c, and the comment on
 * GetUserIdAndSecContext() in miscinit.c.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/user_code.h"

#include "backend/callers.h"
#include "backend/compat.h"
#include "backend/foreign_tables.h"
#include "backend/upgrade_statistics.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/objectaccess.h"
#include "catalog/pg_language.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "commands/extension.h"
#include "commands/tablecmds.h"
#include "commands/trigger.h"
#include "executor/executor.h"
#include "nodes/makefuncs.h"
#include "optimizer/planner.h"
#include "parser/parse_type.h"
#include "tcop/pquery.h"
#include "utils/acl.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/regproc.h"
#include "utils/rel.h"
#include "utils/syscache.h"

#include "postgres/trust.h"

/* No role has this OID, so it has only the privileges of PUBLIC, like a role that was dropped. */
#define PUBLIC_ONLY ((Oid) 1)

/* What is known about the innermost statement or function. */
typedef struct Statement
{
	Oid owner;	  /* for (1), until the switch */
	int security; /* the context in which it began */
	bool is_copy;
	bool is_client_set;
	bool is_inner;	/* a utility statement, a function or the planner, not the portal's query */
	bool is_exempt; /* a superuser has written the calls, except those of domains */
	bool is_refresh;
	bool allows_nextval;
	CallerScope scope;
	const Query *query; /* that is being planned, unless it is that of the scope; or NULL */
} Statement;

/* By rule (4), the function runs as another role until the client's next statement. */
typedef struct Demotion
{
	Oid function;
	Oid user;
} Demotion;

static bool is_enabled;
static char *open_functions;
static Statement current;
static List *demotions;				/* in TopMemoryContext */
static List *new_functions;			/* for (6); likewise */
static PGFunction wrapped_function; /* from before_function() to call_function() */

static needs_fmgr_hook_type previous_needs_hook;
static fmgr_hook_type previous_function_hook;
static ProcessUtility_hook_type previous_utility_hook;
static ExecutorCheckPerms_hook_type previous_permissions_hook;
static object_access_hook_type previous_access_hook;
static planner_hook_type previous_planner_hook;
static ExecutorStart_hook_type previous_start_hook;

/* Any role may set the parameter, and must not gain another role's privileges by that. */
static bool
is_active(void)
{
	return is_enabled && IsNormalProcessingMode() && IsTransactionState() &&
		   OidIsValid(MyDatabaseId) && MyProc != NULL && superuser_arg(MyProc->roleId);
}

/* The SET clause of a function takes effect before our hook is called. */
static bool
check_setting(bool *value, void **extra, GucSource source)
{
	if (*value || !is_enabled || source != PGC_S_SESSION || current.is_client_set)
		return true;
	GUC_check_errdetail("A function cannot turn this parameter off.");
	return false;
}

/* A column of type oid in the catalog row of an object. */
static Oid
property_of(int cache, AttrNumber column, Oid object)
{
	return GetSysCacheOid1(cache, column, ObjectIdGetDatum(object));
}

static Oid
function_owner(Oid function)
{
	return callers_owner_of(ProcedureRelationId, function);
}

static bool
is_compiled(Oid function)
{
	Oid language = property_of(PROCOID, Anum_pg_proc_prolang, function);

	return language == ClanguageId || language == INTERNALlanguageId;
}

static bool
is_definer(Oid function)
{
	HeapTuple row = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	bool result = row != NULL && ((Form_pg_proc) GETSTRUCT(row))->prosecdef;

	if (row != NULL)
		ReleaseSysCache(row);
	return result;
}

static Demotion *
find_demotion(Oid function)
{
	ListCell *cell;

	foreach (cell, demotions)
		if (((Demotion *) lfirst(cell))->function == function)
			return lfirst(cell);
	return NULL;
}

static void
forget_demotions(void)
{
	list_free_deep(demotions);
	demotions = NIL;
}

/* All but most compiled functions of a superuser.  This also keeps the planner from inlining them. */
static bool
is_wrapped(Oid function)
{
	return function >= FirstNormalObjectId && is_active() &&
		   (!is_compiled(function) || !superuser_arg(function_owner(function)) ||
			get_func_rettype(function) == TRIGGEROID || find_demotion(function) != NULL);
}

static bool
needs_hook(Oid function)
{
	return (previous_needs_hook != NULL && previous_needs_hook(function)) || is_wrapped(function);
}

/* The role for a call that would otherwise be made as a superuser.  Not inlined, for -Wclobbered. */
static pg_noinline Oid
function_user(FunctionCallInfo fcinfo)
{
	const Oid function = fcinfo->flinfo->fn_oid;
	const Demotion *demotion = find_demotion(function);

	if (demotion != NULL)
		return demotion->user;
	/* before PostgreSQL 18, a deferred trigger runs as the user who commits */
	if (CALLED_AS_TRIGGER(fcinfo) && !is_definer(function))
	{
		Oid owner = ((TriggerData *) fcinfo->context)->tg_relation->rd_rel->relowner;

		if (!superuser_arg(owner))
			return owner;
	}
	return function_owner(function);
}

/* An ErrorContextCallback, to explain "permission denied" and "invalid role OID". */
static void
explain_public_only(void *argument)
{
	errcontext("a function that is run without a role, because no single owner's object calls it");
}

/* Rules (2) and (3).  After an error, the abort restores the user and the parameters. */
static Datum
call_function(PG_FUNCTION_ARGS)
{
	const Statement outer = current;
	ErrorContextCallback explanation = { error_context_stack, explain_public_only, NULL };
	Oid caller;
	Oid user;
	int context;
	volatile int level = 0;
	Datum result;

	fcinfo->flinfo->fn_addr = wrapped_function;
	GetUserIdAndSecContext(&caller, &context);
	user = (InLocalUserIdChange() || InSecurityRestrictedOperation()) && !superuser()
			   ? caller
			   : function_user(fcinfo);
	if (!superuser_arg(user))
	{
		SetUserIdAndSecContext(user, context | SECURITY_RESTRICTED_OPERATION);
		level = NewGUCNestLevel();
		/* ROLLBACK in a procedure would restore the superuser: see AbortTransaction() */
		if (fcinfo->context != NULL && IsA(fcinfo->context, CallContext))
			((CallContext *) fcinfo->context)->atomic = true;
	}
	current = (Statement){ .is_inner = true, .is_exempt = superuser_arg(user) };
	PG_TRY();
	{
		/* the end of this block restores the stack */
		if (user == PUBLIC_ONLY && caller != user)
			error_context_stack = &explanation;
		result = FunctionCallInvoke(fcinfo);
	}
	PG_FINALLY();
	{
		current = outer;
	}
	PG_END_TRY();
	if (level != 0)
	{
		AtEOXact_GUC(false, level);
		SetUserIdAndSecContext(caller, context);
	}
	return result;
}

/*
 * FHET_END would be too late to revert parameters: a function with a SET clause has committed them
 * by then.  So the call itself, which follows at once, is redirected.
 */
static void
before_function(FmgrHookEventType event, FmgrInfo *function, Datum *private)
{
	if (previous_function_hook != NULL)
		previous_function_hook(event, function, private);
	if (event == FHET_START && is_wrapped(function->fn_oid))
	{
		wrapped_function = function->fn_addr;
		function->fn_addr = call_function;
	}
}

/* Citus would log in to the workers as the owner.  There, (1) applies to the shards. */
static bool
is_citus_table(Oid table)
{
	Oid catalog = get_relname_relid("pg_dist_partition", PG_CATALOG_NAMESPACE);
	Relation relation;
	SysScanDesc scan;
	ScanKeyData key;
	bool is_found;

	if (!OidIsValid(catalog))
		return false;
	relation = table_open(catalog, AccessShareLock);
	ScanKeyInit(&key, get_attnum(catalog, "logicalrelid"), BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(table));
	scan = systable_beginscan(relation, InvalidOid, false, NULL, 1, &key);
	is_found = HeapTupleIsValid(systable_getnext(scan));
	systable_endscan(scan);
	table_close(relation, AccessShareLock);
	return is_found;
}

/* A statement on this table or domain, which may not exist. */
static Statement
plan_for(Oid class, Oid object)
{
	Statement plan = { 0 };

	if (!OidIsValid(object))
		return plan;
	if (!superuser_arg(callers_owner_of(class, object)))
		plan.owner = callers_owner_of(class, object);
	if (class == TypeRelationId)
		plan.scope.domain = object;
	else
		plan.scope.tables = list_make1_oid(object);
	return plan;
}

static Statement
plan_copy(const CopyStmt *copy)
{
	Oid table = RangeVarGetRelid(copy->relation, RowExclusiveLock, true);
	Statement plan = plan_for(RelationRelationId, table);

	plan.is_copy = true;
	if (OidIsValid(plan.owner) && is_citus_table(table))
	{
		plan.owner = InvalidOid;
		plan.allows_nextval = true;
	}
	if (!OidIsValid(plan.owner))
		foreign_tables_check(table, get_rel_relkind(table) == RELKIND_PARTITIONED_TABLE);
	return plan;
}

static Statement
plan_statement(Node *statement, ProcessUtilityContext context)
{
	AlterTableStmt *alter = (AlterTableStmt *) statement;

	if (IsA(statement, VariableSetStmt))
		return (Statement){ .is_client_set = context == PROCESS_UTILITY_TOPLEVEL };
	if (IsA(statement, TransactionStmt) || !is_active() || !superuser())
		return (Statement){ 0 };
	if (IsA(statement, CopyStmt) && ((CopyStmt *) statement)->is_from)
		return plan_copy((CopyStmt *) statement);
	/* DETACH CONCURRENTLY commits, which would end the level of parameters in run_utility() */
	if (IsA(statement, AlterTableStmt) && alter->cmds != NIL &&
		linitial_node(AlterTableCmd, alter->cmds)->subtype != AT_DetachPartition)
		return plan_for(RelationRelationId,
						AlterTableLookupRelation(alter, AlterTableGetLockLevel(alter->cmds)));
	if (IsA(statement, AlterDomainStmt))
		return plan_for(TypeRelationId,
						typenameTypeId(NULL, makeTypeNameFromNameList(
												 ((AlterDomainStmt *) statement)->typeName)));
	return (Statement){ .is_exempt = IsA(statement, DoStmt) || IsA(statement, CallStmt),
						.is_refresh = IsA(statement, RefreshMatViewStmt) };
}

/* "copy restore" restores the privileges before the rows (transfer_dump.c), and pg_upgrade last. */
static void
begin_client_statement(void)
{
	forget_demotions();
	if ((current.is_copy || current.is_refresh) && !IsBinaryUpgrade)
	{
		list_free(new_functions);
		new_functions = NIL;
	}
}

/* For explain_owner().  The text is written beforehand, because an error must not read the catalogs. */
typedef struct OwnerNote
{
	Oid owner;
	char *text;
} OwnerNote;

static OwnerNote
note_owner(const Statement *statement)
{
	ObjectAddress object = { TypeRelationId, statement->scope.domain, 0 };
	const char *description;
	const char *role;

	if (!OidIsValid(statement->owner))
		return (OwnerNote){ 0 };
	if (statement->scope.tables != NIL)
		ObjectAddressSet(object, RelationRelationId, linitial_oid(statement->scope.tables));
	description = getObjectDescription(&object, true);
	role = GetUserNameFromId(statement->owner, true);
	if (description == NULL || role == NULL)
		return (OwnerNote){ 0 };
	return (OwnerNote){ statement->owner,
						psprintf("role \"%s\", the owner of %s", role, description) };
}

/* An ErrorContextCallback, to say whose privilege is missing under rule (1). */
static void
explain_owner(void *argument)
{
	const OwnerNote *note = argument;
	int security;
	Oid user;

	GetUserIdAndSecContext(&user, &security);
	if (note->text != NULL && user == note->owner && geterrcode() == ERRCODE_INSUFFICIENT_PRIVILEGE)
		errcontext("a statement that is run as %s", note->text);
}

static void
run_utility(PlannedStmt *statement, const char *query, bool read_only_tree,
			ProcessUtilityContext context, ParamListInfo params, QueryEnvironment *environment,
			DestReceiver *dest, QueryCompletion *completion)
{
	const Statement outer = current;
	OwnerNote note;
	ErrorContextCallback explanation = { error_context_stack, explain_owner, &note };
	volatile int level = 0;
	int security;
	Oid user;

	if (!is_enabled)
	{
		previous_utility_hook(statement, query, read_only_tree, context, params, environment, dest,
							  completion);
		return;
	}
	GetUserIdAndSecContext(&user, &security);
	current = plan_statement(statement->utilityStmt, context);
	current.is_inner = true;
	current.security = security;
	if (context == PROCESS_UTILITY_TOPLEVEL)
		begin_client_statement();
	if (OidIsValid(current.owner))
		level = NewGUCNestLevel();
	note = note_owner(&current);
	PG_TRY();
	{
		/* the end of this block restores the stack */
		error_context_stack = &explanation;
		previous_utility_hook(statement, query, read_only_tree, context, params, environment, dest,
							  completion);
	}
	PG_FINALLY();
	{
		current = outer;
	}
	PG_END_TRY();
	if (level != 0)
	{
		/* parameters are kept only if the superuser has set them */
		AtEOXact_GUC(GetUserId() == user, level);
		SetUserIdAndSecContext(user, security);
	}
}

/*
 * Rule (1), for the rest of the statement.  False if it has no such owner, or if PostgreSQL has
 * switched the user meanwhile, and would switch back before the statement ends.
 *
 * A security-restricted operation could not defer the check of a foreign key.
 */
static bool
switch_to_owner(void)
{
	int security;
	Oid user;

	GetUserIdAndSecContext(&user, &security);
	if (!OidIsValid(current.owner) || security != current.security)
		return false;
	SetUserIdAndSecContext(current.owner,
						   security | SECURITY_LOCAL_USERID_CHANGE | SECURITY_NOFORCE_RLS);
	current.owner = InvalidOid;
	return true;
}

/* DoCopy() has opened the table and checked the superuser's privileges, so the owner needs none. */
static bool
after_permissions(COMPAT_PERMISSIONS_PARAMETERS)
{
	if (previous_permissions_hook != NULL &&
		!previous_permissions_hook(COMPAT_PERMISSIONS_ARGUMENTS))
		return false;
	if (current.is_copy)
		(void) switch_to_owner();
	return true;
}

/* NULL if no query is running, or only one within a utility statement. */
static const PlannedStmt *
running_plan(void)
{
	const PlannedStmt *plan = ActivePortal != NULL ? PortalGetPrimaryStmt(ActivePortal) : NULL;

	return current.is_inner || plan == NULL || plan->commandType == CMD_UTILITY ? NULL : plan;
}

/* A plan prepares some calls only while it runs: see ValuesNext() and EvalPlanQualStart(). */
static bool
is_in_query(Oid function)
{
	/* the fast-path interface, with which libpq reads and writes large objects */
	if (!current.is_inner && ActivePortal == NULL && debug_query_string == NULL)
		return true;
	return callers_include_tree(function, current.query) ||
		   (running_plan() != NULL && callers_include_portal(function, ActivePortal));
}

/*
 * Does the function do no more for a superuser than for any role that may call it?  A stable
 * function that runs queries, such as table_to_xml(), is not parallel safe.  A function such as
 * gen_random_uuid() leaves its caller no choice, and cannot write.
 */
static bool
is_harmless(Oid function)
{
	char volatility = func_volatile(function);

	/* some parameters are secret */
	if (function == F_CURRENT_SETTING_TEXT || function == F_CURRENT_SETTING_TEXT_BOOL ||
		function == F_PG_SHOW_ALL_SETTINGS)
		return false;
	return volatility == PROVOLATILE_IMMUTABLE || is_definer(function) ||
		   (volatility == PROVOLATILE_STABLE && func_parallel(function) == PROPARALLEL_SAFE) ||
		   (get_func_nargs(function) == 0 && func_parallel(function) != PROPARALLEL_UNSAFE);
}

static bool
stays_open(Oid function)
{
	const char *name = get_func_name(function);

	return name != NULL && strchr(name, ',') == NULL && open_functions != NULL &&
		   strstr(open_functions, psprintf(",%s,", name)) != NULL;
}

/* Rule (6).  Any other function does only what its caller could do without it. */
static bool
awaits_privileges(Oid function, Oid role)
{
	return new_functions != NIL && function >= FirstNormalObjectId &&
		   function_owner(function) != role &&
		   (is_definer(function) || (is_compiled(function) && !is_harmless(function))) &&
		   list_member_oid(new_functions, function) && !stays_open(function);
}

static bool
may_call(Oid role, Oid function)
{
	return COMPAT_FUNCTION_ACLCHECK(function, role, ACL_EXECUTE) == ACLCHECK_OK &&
		   !awaits_privileges(function, role);
}

static bool
is_privileged(Oid function)
{
	return !is_harmless(function) || !may_call(ACL_ID_PUBLIC, function);
}

/* Rule (4).  False: the function is built in, and fmgr_info() calls no hook for it. */
static bool
demote(Oid function, Oid user)
{
	Demotion *demotion = find_demotion(function);
	MemoryContext outer;

	if (function < FirstNormalObjectId)
		return false;
	if (demotion != NULL)
	{
		if (demotion->user != user)
			demotion->user = PUBLIC_ONLY;
		return true;
	}
	outer = MemoryContextSwitchTo(TopMemoryContext);
	demotion = palloc(sizeof(Demotion));
	*demotion = (Demotion){ .function = function, .user = OidIsValid(user) ? user : PUBLIC_ONLY };
	demotions = lappend(demotions, demotion);
	MemoryContextSwitchTo(outer);
	return true;
}

/* "caller" is NULL if it is unknown. */
static void
refuse_call(const Caller *caller, Oid function)
{
	const char *name = caller == NULL || !OidIsValid(caller->owner)
						   ? "an expression of an unknown role"
						   : psprintf("%s of %s of role \"%s\"", caller->part,
									  getObjectDescription(&caller->object, false),
									  GetUserNameFromId(caller->owner, false));

	ereport(ERROR, (errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
					errmsg("%s would call %s as a superuser", name, format_procedure(function)),
					errhint(TRUST_REMEDY)));
}

/* May this call be made as a superuser?  pg_upgrade adds constraints to tables without rows. */
static bool
is_accepted(const Caller *caller)
{
	return superuser_arg(caller->owner) ||
		   ((is_harmless(caller->function) || caller->reads_public) &&
			may_call(caller->owner, caller->function)) ||
		   (IsBinaryUpgrade && caller->object.classId == RelationRelationId) ||
		   (current.allows_nextval && caller->function == F_NEXTVAL);
}

/*
 * Have the call made as this role, or else as the statement's owner, or raise an error.  The first
 * is preferred, because event triggers would run as that owner too.
 */
static void
restrict_call(const Caller *caller, Oid function, Oid role)
{
	if (may_call(role, function) && demote(function, role))
		return;
	if (!OidIsValid(current.owner) || !may_call(current.owner, function) || !switch_to_owner())
		refuse_call(caller, function);
}

/* The expressions that can be evaluated now, apart from the query's own and those of domains. */
static CallerScope
scope_in_use(void)
{
	const PlannedStmt *plan = running_plan();

	return plan != NULL ? (CallerScope){ .tables = plan->relationOids } : current.scope;
}

/* Rule (4), for a privileged function that is about to be called as a superuser. */
static void
check_call(Oid function)
{
	const bool is_written_by_superuser = current.is_exempt || is_in_query(function);
	const CallerScope scope = is_written_by_superuser ? (CallerScope){ 0 } : scope_in_use();
	List *callers = callers_find(function, &scope);
	ListCell *cell;

	foreach (cell, callers)
	{
		const Caller *caller = lfirst(cell);

		if (superuser() && !is_accepted(caller))
			restrict_call(caller, function, caller->owner);
	}
	/* statements evaluate immutable functions before they store the expression */
	if (callers == NIL && !is_written_by_superuser && superuser_arg(function_owner(function)) &&
		func_volatile(function) != PROVOLATILE_IMMUTABLE)
		restrict_call(NULL, function, PUBLIC_ONLY);
}

static void
remember_function(Oid function)
{
	MemoryContext outer = MemoryContextSwitchTo(TopMemoryContext);

	new_functions = lappend_oid(new_functions, function);
	MemoryContextSwitchTo(outer);
}

/* The executor reports each call when it prepares an expression: see ExecInitFunc(). */
static void
access_object(ObjectAccessType access, Oid class, Oid object, int part, void *argument)
{
	if (previous_access_hook != NULL)
		previous_access_hook(access, class, object, part, argument);
	if (class != ProcedureRelationId || creating_extension || !is_active())
		return;
	if (access == OAT_POST_CREATE && superuser())
		remember_function(object);
	if (access != OAT_FUNCTION_EXECUTE)
		return;
	if (!superuser() && awaits_privileges(object, GetUserId()))
		ereport(ERROR, (errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
						errmsg("permission denied for function %s", format_procedure(object)),
						errdetail("Its privileges have not been restored yet.")));
	/* the client's own query is being started */
	if (current.is_exempt && !current.is_inner)
		return;
	if (superuser() && is_privileged(object))
		check_call(object);
}

/*
 * Prepare for the query of a superuser's materialized view.  Returns true if it has code of other
 * roles, because a parallel worker would not know of rule (4).
 */
static bool
check_stored_query(const Query *query)
{
	bool has_others = false;
	ListCell *cell;

	current.scope.query = copyObjectImpl(query);
	foreach (cell, callers_in_query(query))
	{
		const Caller *caller = lfirst(cell);

		has_others |=
			!superuser_arg(caller->owner) || !superuser_arg(function_owner(caller->function));
		/* selfuncs.c calls an operator's function without a hook */
		if (caller->is_operator && !is_accepted(caller))
			restrict_call(caller, caller->function, caller->owner);
	}
	return has_others;
}

/* Plan the query, and then return to the outer statement. */
static PlannedStmt *
plan_within(const Statement *outer, COMPAT_PLANNER_PARAMETERS)
{
	PlannedStmt *plan;

	PG_TRY();
	{
		if (IsBinaryUpgrade)
			upgrade_statistics_restore(query);
		plan = previous_planner_hook(COMPAT_PLANNER_ARGUMENTS);
	}
	PG_FINALLY();
	{
		current = *outer;
	}
	PG_END_TRY();
	return plan;
}

/* The planner evaluates parts of the query, but also of the tables' indexes and constraints. */
static PlannedStmt *
plan_query(COMPAT_PLANNER_PARAMETERS)
{
	Statement outer;
	bool is_stored;

	if (!is_active() || !superuser())
		return previous_planner_hook(COMPAT_PLANNER_ARGUMENTS);
	if (!current.is_inner && ActivePortal == NULL)
		forget_demotions();
	foreign_tables_check_query(query);
	is_stored = current.is_refresh && current.scope.query == NULL;
	if (is_stored && check_stored_query(query))
		options &= ~CURSOR_OPT_PARALLEL_OK;
	outer = current;
	if (!is_stored)
		current = (Statement){ .is_inner = true, .query = copyObjectImpl(query) };
	return plan_within(&outer, COMPAT_PLANNER_ARGUMENTS);
}

/* This prepares the query's own calls.  Those of constraints and input functions come later. */
static void
start_query(QueryDesc *query, int flags)
{
	const bool was_exempt = current.is_exempt;

	/* REFRESH runs a query that the client has not written: see refresh_matview_datafill() */
	current.is_exempt = query->dest->mydest != DestTransientRel;
	PG_TRY();
	{
		previous_start_hook(query, flags);
	}
	PG_FINALLY();
	{
		current.is_exempt = was_exempt;
	}
	PG_END_TRY();
}

/* The hooks stay, because another library may have chained its own to them. */
static void
assign_setting(bool value, void *extra)
{
	static bool is_installed;

	if (!value || is_installed)
		return;
	is_installed = true;
	previous_needs_hook = needs_fmgr_hook;
	needs_fmgr_hook = needs_hook;
	previous_function_hook = fmgr_hook;
	fmgr_hook = before_function;
	previous_permissions_hook = ExecutorCheckPerms_hook;
	ExecutorCheckPerms_hook = after_permissions;
	previous_access_hook = object_access_hook;
	object_access_hook = access_object;
	previous_planner_hook = planner_hook != NULL ? planner_hook : standard_planner;
	planner_hook = plan_query;
	previous_start_hook = ExecutorStart_hook != NULL ? ExecutorStart_hook : standard_ExecutorStart;
	ExecutorStart_hook = start_query;
}

/*
 * Define the parameter.  Called by _PG_init(), also after LOAD, and also in a server that has
 * preloaded an older version of this library (ctl/restore/transfer_trust.c).
 */
void
user_code_init(void)
{
	DefineCustomBoolVariable(
		TRUST_SETTING, "Keeps the code of other roles from running as a superuser.",
		"Set by the programs of patroni_bgw for their own sessions.", &is_enabled, false,
		PGC_USERSET,
		GUC_NO_RESET_ALL | GUC_NOT_WHILE_SEC_REST | GUC_NOT_IN_SAMPLE | GUC_DISALLOW_IN_FILE,
		check_setting, assign_setting, NULL);
	DefineCustomStringVariable(
		TRUST_OPEN_SETTING, "Names the functions of a dump that all roles may call.",
		"Set by the programs of patroni_bgw for their own sessions.", &open_functions, "",
		PGC_SUSET, GUC_NO_RESET_ALL | GUC_NO_SHOW_ALL | GUC_NOT_IN_SAMPLE, NULL, NULL, NULL);
	/* before our other hooks, which look up the table after a COPY, and must do so as the caller */
	previous_utility_hook =
		ProcessUtility_hook != NULL ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = run_utility;
}
