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
 *  (1) COPY FROM runs as the owner of the table.
 *  (2) A function of another role runs as that role, unless (1) or PostgreSQL has already switched
 *      to a role that is not a superuser.
 *  (3) That function is a security-restricted operation, and the parameters that it sets are
 *      reverted.  So it leaves nothing in the session that would run later.
 *  (4) A check constraint or a default of another role can also call a superuser's function with
 *      arguments of its choice, such as lo_export().  A DDL statement, or a COPY for which (1) is
 *      impossible, fails instead of running such a function as a superuser.
 *
 * Most hooks are installed when a session first sets the parameter, so others do not call them.
 *
 * Sources: fmgr_security_definer() in fmgr.c, DoCopy() in copy.c, and the comment on
 * GetUserIdAndSecContext() in miscinit.c.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/user_code.h"

#include "backend/compat.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/table.h"
#include "access/xact.h"
#include "catalog/namespace.h"
#include "catalog/objectaccess.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_language.h"
#include "catalog/pg_namespace.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "commands/extension.h"
#include "executor/executor.h"
#include "rewrite/rewriteHandler.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/lsyscache.h"
#include "utils/regproc.h"
#include "utils/rel.h"
#include "utils/syscache.h"

#include "postgres/trust.h"

/* What the innermost utility statement needs.  Each function begins with an empty one. */
typedef struct Statement
{
	Oid copy_owner;	 /* for (1), until the switch */
	bool is_guarded; /* (4) applies */
	bool is_client_set;
	bool has_own_checks;  /* all tables are a superuser's, so (4) concerns only domains */
	const char *defaults; /* for (4), the text of the defaults that COPY evaluates, or NULL */
} Statement;

static bool is_enabled;
static Statement current;
static PGFunction wrapped_function; /* from before_function() to call_function() */

static needs_fmgr_hook_type previous_needs_hook;
static fmgr_hook_type previous_function_hook;
static ProcessUtility_hook_type previous_utility_hook;
static ExecutorCheckPerms_hook_type previous_permissions_hook;
static object_access_hook_type previous_access_hook;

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
table_owner(Oid table)
{
	return property_of(RELOID, Anum_pg_class_relowner, table);
}

/* All but compiled functions of a superuser.  This also keeps the planner from inlining them. */
static bool
is_wrapped(Oid function)
{
	Oid language;

	if (function < FirstNormalObjectId || !is_active())
		return false;
	language = property_of(PROCOID, Anum_pg_proc_prolang, function);
	return (language != ClanguageId && language != INTERNALlanguageId) ||
		   !superuser_arg(property_of(PROCOID, Anum_pg_proc_proowner, function));
}

static bool
needs_hook(Oid function)
{
	return (previous_needs_hook != NULL && previous_needs_hook(function)) || is_wrapped(function);
}

/* Rules (2) and (3).  After an error, the abort restores the user and the parameters. */
static Datum
call_function(PG_FUNCTION_ARGS)
{
	const Statement outer = current;
	Oid caller;
	Oid user;
	int context;
	volatile int level = 0;
	Datum result;

	fcinfo->flinfo->fn_addr = wrapped_function;
	GetUserIdAndSecContext(&caller, &context);
	user = (InLocalUserIdChange() || InSecurityRestrictedOperation()) && !superuser()
			   ? caller
			   : property_of(PROCOID, Anum_pg_proc_proowner, fcinfo->flinfo->fn_oid);
	if (!superuser_arg(user))
	{
		SetUserIdAndSecContext(user, context | SECURITY_RESTRICTED_OPERATION);
		level = NewGUCNestLevel();
		/* ROLLBACK in a procedure would restore the superuser: see AbortTransaction() */
		if (fcinfo->context != NULL && IsA(fcinfo->context, CallContext))
			((CallContext *) fcinfo->context)->atomic = true;
	}
	current = (Statement){ 0 };
	PG_TRY();
	{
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

/* The defaults of the columns that are not in the list, as text.  The table is locked. */
static const char *
omitted_defaults(Oid table, const List *columns)
{
	Relation relation = table_open(table, NoLock);
	List *defaults = NIL;

	for (int i = 0; i < RelationGetNumberOfAttributes(relation); i++)
	{
		Form_pg_attribute column = TupleDescAttr(RelationGetDescr(relation), i);

		if (!column->attisdropped && !column->attidentity &&
			!list_member(columns, makeString(NameStr(column->attname))))
			defaults = lappend(defaults, build_column_default(relation, i + 1));
	}
	table_close(relation, NoLock);
	return nodeToString(defaults);
}

static Statement
plan_copy(const CopyStmt *copy)
{
	Oid table = RangeVarGetRelid(copy->relation, RowExclusiveLock, true);
	Statement plan = { .is_guarded = true, .has_own_checks = true };
	List *tables;
	ListCell *cell;

	if (!OidIsValid(table))
		return plan;
	if (!superuser_arg(table_owner(table)))
	{
		if (is_citus_table(table))
			plan.defaults = omitted_defaults(table, copy->attlist);
		else
			plan.copy_owner = table_owner(table);
	}
	tables = get_rel_relkind(table) == RELKIND_PARTITIONED_TABLE
				 ? find_all_inheritors(table, NoLock, NULL)
				 : list_make1_oid(table);
	foreach (cell, tables)
		plan.has_own_checks &= superuser_arg(table_owner(lfirst_oid(cell)));
	return plan;
}

static Statement
plan_statement(Node *statement, ProcessUtilityContext context)
{
	if (IsA(statement, VariableSetStmt))
		return (Statement){ .is_client_set = context == PROCESS_UTILITY_TOPLEVEL };
	if (IsA(statement, TransactionStmt) || !is_active() || !superuser())
		return (Statement){ 0 };
	if (IsA(statement, CopyStmt) && ((CopyStmt *) statement)->is_from)
		return plan_copy((CopyStmt *) statement);
	/* a deferred exclusion constraint evaluates its expressions: see unique_key_recheck() */
	if (IsA(statement, ConstraintsSetStmt))
		return (Statement){ .is_guarded = true };
	/* PostgreSQL refreshes a materialized view as its owner */
	return (Statement){ .is_guarded = !creating_extension && !IsA(statement, RefreshMatViewStmt) &&
									  GetCommandLogLevel(statement) == LOGSTMT_DDL };
}

static void
run_utility(PlannedStmt *statement, const char *query, bool read_only_tree,
			ProcessUtilityContext context, ParamListInfo params, QueryEnvironment *environment,
			DestReceiver *dest, QueryCompletion *completion)
{
	const Statement outer = current;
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
	if (OidIsValid(current.copy_owner))
		level = NewGUCNestLevel();
	PG_TRY();
	{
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
		AtEOXact_GUC(false, level);
		SetUserIdAndSecContext(user, security);
	}
}

/*
 * Rule (1).  DoCopy() has opened the table and checked the superuser's privileges, so the owner
 * needs none.  A security-restricted operation could not defer the check of a foreign key.
 */
static bool
after_permissions(COMPAT_PERMISSIONS_PARAMETERS)
{
	int context;
	Oid user;

	if (previous_permissions_hook != NULL &&
		!previous_permissions_hook(COMPAT_PERMISSIONS_ARGUMENTS))
		return false;
	if (OidIsValid(current.copy_owner))
	{
		GetUserIdAndSecContext(&user, &context);
		SetUserIdAndSecContext(current.copy_owner,
							   context | SECURITY_LOCAL_USERID_CHANGE | SECURITY_NOFORCE_RLS);
		current.copy_owner = InvalidOid;
	}
	return true;
}

/*
 * A stable function that runs queries, such as table_to_xml(), is not parallel safe.  A function
 * such as gen_random_uuid() leaves its caller no choice, cannot write, and is open to all roles.
 */
static bool
is_harmless(Oid function)
{
	HeapTuple row = SearchSysCache1(PROCOID, ObjectIdGetDatum(function));
	Form_pg_proc form;
	bool result;

	if (!HeapTupleIsValid(row))
		return false;
	form = (Form_pg_proc) GETSTRUCT(row);
	result = form->provolatile == PROVOLATILE_IMMUTABLE ||
			 (form->provolatile == PROVOLATILE_STABLE && form->proparallel == PROPARALLEL_SAFE) ||
			 (form->pronargs == 0 && form->proparallel != PROPARALLEL_UNSAFE &&
			  heap_attisnull(row, Anum_pg_proc_proacl, NULL)) ||
			 !superuser_arg(form->proowner);
	ReleaseSysCache(row);
	return result;
}

/* The text of an expression has ":funcid OID " or ":opfuncid OID " for each call. */
static bool
calls(const char *expression, Oid function)
{
	char call[32];

	snprintf(call, sizeof(call), "funcid %u ", function);
	return strstr(expression, call) != NULL;
}

/* Rule (4). */
static void
refuse_call(const char *caller, Oid function)
{
	ereport(ERROR, (errcode(ERRCODE_INSUFFICIENT_PRIVILEGE),
					errmsg("%s would call %s as a superuser", caller, format_procedure(function)),
					errhint("If you trust it, make a superuser the owner of its table or domain, "
							"or add --trust-owners to \"patroni_ctl copy restore\".")));
}

static void
refuse_in_constraint(Oid function)
{
	Relation catalog = table_open(ConstraintRelationId, AccessShareLock);
	/* pg_upgrade adds constraints to tables that have no rows yet */
	bool only_domains = IsBinaryUpgrade || current.has_own_checks;
	SysScanDesc scan;
	ScanKeyData key;
	HeapTuple row;

	ScanKeyInit(&key, Anum_pg_constraint_conrelid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(InvalidOid));
	scan = systable_beginscan(catalog, ConstraintRelidTypidNameIndexId, only_domains, NULL,
							  only_domains ? 1 : 0, &key);
	while (HeapTupleIsValid(row = systable_getnext(scan)))
	{
		Form_pg_constraint constraint = (Form_pg_constraint) GETSTRUCT(row);
		bool is_null;
		/* The inline heap_getattr() of 15.20 calls a function that earlier minor releases lack. */
		Datum expression =
			fastgetattr(row, Anum_pg_constraint_conbin, RelationGetDescr(catalog), &is_null);
		Oid owner;

		if (is_null)
			continue;
		owner = OidIsValid(constraint->conrelid)
					? table_owner(constraint->conrelid)
					: property_of(TYPEOID, Anum_pg_type_typowner, constraint->contypid);
		if (!superuser_arg(owner) && calls(TextDatumGetCString(expression), function))
			refuse_call(psprintf("constraint \"%s\" of role \"%s\"", NameStr(constraint->conname),
								 GetUserNameFromId(owner, false)),
						function);
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
}

/*
 * pg_upgrade also checks domains in a SELECT, when it restores a column's missing value or, since
 * PostgreSQL 18, its statistics.  It has no --trust-owners, and a function that a superuser has
 * written to validate values is volatile by default.  So only compiled functions count there.
 */
static bool
is_guarded(Oid function)
{
	return current.is_guarded || (IsBinaryUpgrade && is_active() && !is_wrapped(function));
}

static void
access_object(ObjectAccessType access, Oid class, Oid object, int part, void *argument)
{
	if (previous_access_hook != NULL)
		previous_access_hook(access, class, object, part, argument);
	if (access != OAT_FUNCTION_EXECUTE || !is_guarded(object) || creating_extension ||
		!superuser() || is_harmless(object))
		return;
	if (current.defaults != NULL && object != F_NEXTVAL && calls(current.defaults, object))
		refuse_call("the default of a column", object);
	refuse_in_constraint(object);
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
	/* before our other hooks, which look up the table after a COPY, and must do so as the caller */
	previous_utility_hook =
		ProcessUtility_hook != NULL ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = run_utility;
}
