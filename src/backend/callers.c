/*-------------------------------------------------------------------------
 *
 * callers.c
 *      Tells whose expression calls a function, among those that a statement is using.
 *
 * This matters only where a statement cannot run as one owner, because it combines the objects of
 * a superuser with those of other roles.  An object that the statement does not use has no effect.
 *
 * An owner can change its objects while they are being evaluated, so an empty result does not show
 * that a call is safe.
 *
 * Sources: eval_const_expressions() in clauses.c, ApplyRetrieveRule() in rewriteHandler.c, and
 * load_domaintype_info() in typcache.c.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/callers.h"

#include "backend/compat.h"

#include "access/genam.h"
#include "access/htup_details.h"
#include "access/relation.h"
#include "access/table.h"
#include "catalog/pg_aggregate.h"
#include "catalog/pg_constraint.h"
#include "catalog/pg_depend.h"
#include "catalog/pg_inherits.h"
#include "catalog/pg_operator.h"
#include "catalog/pg_proc.h"
#include "catalog/pg_type.h"
#include "miscadmin.h"
#include "nodes/execnodes.h"
#include "nodes/nodeFuncs.h"
#include "utils/builtins.h"
#include "utils/fmgroids.h"
#include "utils/guc.h"
#include "utils/inval.h"
#include "utils/lsyscache.h"
#include "utils/memutils.h"
#include "utils/rel.h"
#include "utils/snapmgr.h"
#include "utils/syscache.h"
#include "utils/typcache.h"

/* struct DomainConstraintCache, which is private to typcache.c, and the same in all versions. */
typedef struct LoadedDomain
{
	List *constraints; /* of DomainConstraintState, as planned, with those of the base domains */
	MemoryContext memory;
	long n_references; /* one is that of the cache; each prepared check has another */
} LoadedDomain;

typedef struct Walk
{
	Oid wanted; /* a function; InvalidOid = all */
	Caller at;
	List **found;
} Walk;

/* The results of callers_include_portal(), in the memory of their portal. */
typedef struct SearchedPortal
{
	Portal portal;
	List *called; /* OIDs of functions */
	List *not_called;
	MemoryContextCallback on_drop;
} SearchedPortal;

static SearchedPortal *searched;
static List *domains; /* the OIDs of all, in TopMemoryContext */
static bool are_domains_current;

static bool walk_node(Node *node, void *context);

/* The owner of a relation, type, function, operator or server; InvalidOid if it has been dropped. */
Oid
callers_owner_of(Oid class, Oid object)
{
	return GetSysCacheOid1(get_object_catcache_oid(class), get_object_attnum_owner(class),
						   ObjectIdGetDatum(object));
}

/* The view that the rewriter has replaced with this subquery, or InvalidOid. */
Oid
callers_view_of(const RangeTblEntry *entry)
{
	if (entry->rtekind != RTE_SUBQUERY)
		return InvalidOid;
	/* before PostgreSQL 16, only the subquery's entry OLD names it */
	if (entry->relkind != RELKIND_VIEW && entry->subquery->rtable != NIL)
	{
		entry = linitial(entry->subquery->rtable);
		if (entry->rtekind != RTE_RELATION)
			return InvalidOid;
	}
	return entry->relkind == RELKIND_VIEW ? entry->relid : InvalidOid;
}

/* The walk, continued in an object. */
static Walk
enter(const Walk *walk, const char *part, Oid class, Oid object)
{
	Walk inner = *walk;

	inner.at = (Caller){ .part = part, .owner = callers_owner_of(class, object) };
	ObjectAddressSet(inner.at.object, class, object);
	return inner;
}

/* Likewise for a part that a call implies.  It counts as the caller's, unless that is a superuser. */
static Walk
enter_implied(const Walk *walk, const char *part, Oid class, Oid object)
{
	Walk inner = *walk;

	if (superuser_arg(walk->at.owner))
		inner = enter(walk, part, class, object);
	inner.at.reads_public = false;
	return inner;
}

static void
add_call(const Walk *walk, Oid function)
{
	Caller *caller;

	if (!OidIsValid(function) || (OidIsValid(walk->wanted) && function != walk->wanted))
		return;
	caller = palloc(sizeof(Caller));
	*caller = walk->at;
	caller->function = function;
	*walk->found = lappend(*walk->found, caller);
}

/* "text" is as from nodeToString(), or NULL. */
static void
walk_text(Walk walk, const char *text)
{
	if (text != NULL)
		(void) walk_node(stringToNode(text), &walk);
}

/* A column of type pg_node_tree in the catalog row of an object; NULL if it has none. */
static char *
stored_tree(int cache, AttrNumber column, Oid object)
{
	HeapTuple row = SearchSysCache1(cache, ObjectIdGetDatum(object));
	bool is_null = true;
	Datum value = row != NULL ? SysCacheGetAttr(cache, row, column, &is_null) : (Datum) 0;
	char *tree = is_null ? NULL : TextDatumGetCString(value);

	if (row != NULL)
		ReleaseSysCache(row);
	return tree;
}

/* A check_function_callback.  The planner adds defaults, and inlines built-in SQL functions. */
static bool
walk_function(Oid function, void *context)
{
	static const AttrNumber steps[] = {
		Anum_pg_aggregate_aggtransfn,	  Anum_pg_aggregate_aggfinalfn,
		Anum_pg_aggregate_aggcombinefn,	  Anum_pg_aggregate_aggserialfn,
		Anum_pg_aggregate_aggdeserialfn,  Anum_pg_aggregate_aggmtransfn,
		Anum_pg_aggregate_aggminvtransfn, Anum_pg_aggregate_aggmfinalfn,
	};
	const Walk *walk = context;
	const Walk definition = enter_implied(walk, "the definition", ProcedureRelationId, function);

	add_call(walk, function);
	walk_text(enter_implied(walk, "a default", ProcedureRelationId, function),
			  stored_tree(PROCOID, Anum_pg_proc_proargdefaults, function));
	if (function < FirstNormalObjectId)
		walk_text(definition, stored_tree(PROCOID, Anum_pg_proc_prosqlbody, function));
	for (size_t i = 0; i < lengthof(steps); i++)
		add_call(&definition, GetSysCacheOid1(AGGFNOID, steps[i], ObjectIdGetDatum(function)));
	return false;
}

/* The planner can replace an operator with its negator or its commutator. */
static void
walk_operator(const Walk *walk, Oid operator)
{
	const Oid negator = get_negator(operator);
	const Oid others[] = { negator, get_commutator(operator), get_commutator(negator) };
	Walk inner = *walk;

	inner.at.is_operator = true;
	add_call(&inner, get_opcode(operator));
	for (size_t i = 0; i < lengthof(others); i++)
	{
		if (!OidIsValid(others[i]))
			continue;
		inner = enter_implied(walk, "the definition", OperatorRelationId, others[i]);
		inner.at.is_operator = true;
		add_call(&inner, get_opcode(others[i]));
	}
}

static bool
reads_public_setting(const Node *node)
{
	const FuncExpr *call = (const FuncExpr *) node;
	const Const *name;

	if (!IsA(node, FuncExpr) ||
		(call->funcid != F_CURRENT_SETTING_TEXT && call->funcid != F_CURRENT_SETTING_TEXT_BOOL))
		return false;
	name = linitial(call->args);
	return IsA(name, Const) && !name->constisnull &&
		   (GetConfigOptionFlags(TextDatumGetCString(name->constvalue), true) &
			GUC_SUPERUSER_ONLY) == 0;
}

static bool
walk_node(Node *node, void *context)
{
	const Walk *walk = context;
	Walk inner = *walk;

	if (node == NULL)
		return false;
	check_stack_depth();
	if (IsA(node, Query))
		return query_tree_walker((Query *) node, walk_node, context,
								 QTW_EXAMINE_RTES_BEFORE | QTW_IGNORE_RT_SUBQUERIES |
									 QTW_EXAMINE_SORTGROUP);
	if (IsA(node, RangeTblEntry))
	{
		const RangeTblEntry *entry = (RangeTblEntry *) node;

		if (OidIsValid(callers_view_of(entry)))
			inner = enter(walk, "the query", RelationRelationId, callers_view_of(entry));
		return entry->rtekind == RTE_SUBQUERY && walk_node((Node *) entry->subquery, &inner);
	}
	if (IsA(node, OpExpr) || IsA(node, DistinctExpr))
		walk_operator(walk, ((OpExpr *) node)->opno);
	else if (IsA(node, ScalarArrayOpExpr))
		walk_operator(walk, ((ScalarArrayOpExpr *) node)->opno);
	else if (IsA(node, SortGroupClause))
		walk_operator(walk, ((SortGroupClause *) node)->eqop);
	inner.at.reads_public = reads_public_setting(node);
	(void) check_functions_in_node(node, walk_function, &inner);
	return expression_tree_walker(node, walk_node, context);
}

/* The expressions of indexes and partition keys are immutable, and do not matter here. */
static void
walk_table(const Walk *walk, Oid oid)
{
	Relation table = try_relation_open(oid, AccessShareLock);
	const TupleConstr *parts = table != NULL ? RelationGetDescr(table)->constr : NULL;

	if (table == NULL)
		return;
	for (int i = 0; parts != NULL && i < parts->num_check; i++)
		walk_text(enter(walk, "a constraint", RelationRelationId, oid), parts->check[i].ccbin);
	for (int i = 0; parts != NULL && i < parts->num_defval; i++)
		walk_text(enter(walk, "a default", RelationRelationId, oid), parts->defval[i].adbin);
	for (int i = 0; table->trigdesc != NULL && i < table->trigdesc->numtriggers; i++)
		walk_text(enter(walk, "a trigger", RelationRelationId, oid),
				  table->trigdesc->triggers[i].tgqual);
	for (int i = 0; i < RelationGetNumberOfAttributes(table); i++)
	{
		Oid type = TupleDescAttr(RelationGetDescr(table), i)->atttypid;

		walk_text(enter(walk, "the default", TypeRelationId, type),
				  stored_tree(TYPEOID, Anum_pg_type_typdefaultbin, type));
	}
	relation_close(table, AccessShareLock);
}

/* ALTER DOMAIN validates a constraint in the command that has stored it. */
static void
walk_altered_domain(const Walk *walk, Oid domain)
{
	Relation catalog = table_open(ConstraintRelationId, AccessShareLock);
	SysScanDesc scan;
	ScanKeyData key;
	HeapTuple row;

	ScanKeyInit(&key, Anum_pg_constraint_contypid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(domain));
	scan = systable_beginscan(catalog, ConstraintTypidIndexId, true, SnapshotSelf, 1, &key);
	while (HeapTupleIsValid(row = systable_getnext(scan)))
	{
		bool is_null;
		/* the inline heap_getattr() of 15.20 calls a function that earlier minor releases lack */
		Datum tree =
			fastgetattr(row, Anum_pg_constraint_conbin, RelationGetDescr(catalog), &is_null);

		if (!is_null)
			walk_text(enter(walk, "a constraint", TypeRelationId, domain),
					  TextDatumGetCString(tree));
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
}

static void
forget_domains(Datum argument, COMPAT_SYSCACHE_ID cache, uint32 hash)
{
	are_domains_current = false;
}

/* The type cache cannot be enumerated.  Returns a new list of OIDs. */
static List *
list_domains(void)
{
	static bool is_registered;
	Relation catalog;
	SysScanDesc scan;
	HeapTuple row;

	if (!is_registered)
		CacheRegisterSyscacheCallback(TYPEOID, forget_domains, (Datum) 0);
	is_registered = true;
	if (are_domains_current)
		return list_copy(domains);
	catalog = table_open(TypeRelationId, AccessShareLock);
	list_free(domains);
	domains = NIL;
	are_domains_current = true;
	scan = systable_beginscan(catalog, InvalidOid, false, NULL, 0, NULL);
	while (HeapTupleIsValid(row = systable_getnext(scan)))
	{
		const FormData_pg_type *type = (Form_pg_type) GETSTRUCT(row);
		MemoryContext outer = MemoryContextSwitchTo(TopMemoryContext);

		if (type->typtype == TYPTYPE_DOMAIN && type->oid >= FirstNormalObjectId)
			domains = lappend_oid(domains, type->oid);
		MemoryContextSwitchTo(outer);
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
	return list_copy(domains);
}

/* The constraints as the executor prepares them, if a check of this domain is prepared now. */
static void
walk_domain_in_use(const Walk *walk, Oid domain)
{
	const LoadedDomain *loaded = NULL;
	ListCell *cell;

	if (SearchSysCacheExists1(TYPEOID, ObjectIdGetDatum(domain)))
		loaded = (const LoadedDomain *) lookup_type_cache(domain, 0)->domainData;
	if (loaded == NULL || loaded->n_references < 2)
		return;
	foreach (cell, loaded->constraints)
	{
		const DomainConstraintState *constraint = lfirst_node(DomainConstraintState, cell);

		/* a name is unique only within a domain, so it can match at several levels */
		for (Oid level = domain; get_typtype(level) == TYPTYPE_DOMAIN;
			 level = GetSysCacheOid1(TYPEOID, Anum_pg_type_typbasetype, ObjectIdGetDatum(level)))
		{
			Walk inner = enter(walk, "a constraint", TypeRelationId, level);

			if (constraint->check_expr != NULL &&
				OidIsValid(get_domain_constraint_oid(level, constraint->name, true)))
				(void) walk_node((Node *) constraint->check_expr, &inner);
		}
	}
}

/*
 * An immutable function can be called while a domain is loaded or a default is expanded, before
 * anything shows that these are in use.  So all that depend on it count.
 */
static void
walk_dependents(const Walk *walk)
{
	Relation catalog = table_open(DependRelationId, AccessShareLock);
	ScanKeyData keys[2];
	SysScanDesc scan;
	HeapTuple row;

	ScanKeyInit(&keys[0], Anum_pg_depend_refclassid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(ProcedureRelationId));
	ScanKeyInit(&keys[1], Anum_pg_depend_refobjid, BTEqualStrategyNumber, F_OIDEQ,
				ObjectIdGetDatum(walk->wanted));
	scan = systable_beginscan(catalog, DependReferenceIndexId, true, NULL, 2, keys);
	while (HeapTupleIsValid(row = systable_getnext(scan)))
	{
		const FormData_pg_depend *link = (Form_pg_depend) GETSTRUCT(row);
		Oid domain = link->classid != ConstraintRelationId
						 ? InvalidOid
						 : GetSysCacheOid1(CONSTROID, Anum_pg_constraint_contypid,
										   ObjectIdGetDatum(link->objid));

		if (OidIsValid(domain))
			walk_text(enter(walk, "a constraint", TypeRelationId, domain),
					  stored_tree(CONSTROID, Anum_pg_constraint_conbin, link->objid));
		else if (link->classid == ProcedureRelationId)
			walk_text(enter(walk, "a default", ProcedureRelationId, link->objid),
					  stored_tree(PROCOID, Anum_pg_proc_proargdefaults, link->objid));
	}
	systable_endscan(scan);
	table_close(catalog, AccessShareLock);
}

/*
 * The calls of a function in the scope, and in the domains whose checks are prepared now.  Returns
 * a list of Caller in the current memory context.
 */
List *
callers_find(Oid function, const CallerScope *scope)
{
	List *found = NIL;
	Walk walk = { .wanted = function, .at = { .owner = GetUserId() }, .found = &found };
	ListCell *cell;
	ListCell *part;

	foreach (cell, list_domains())
		walk_domain_in_use(&walk, lfirst_oid(cell));
	foreach (cell, scope->tables)
	{
		if (get_rel_relkind(lfirst_oid(cell)) != RELKIND_PARTITIONED_TABLE)
			walk_table(&walk, lfirst_oid(cell));
		else
			foreach (part, find_all_inheritors(lfirst_oid(cell), NoLock, NULL))
				walk_table(&walk, lfirst_oid(part));
	}
	if (OidIsValid(scope->domain))
		walk_altered_domain(&walk, scope->domain);
	(void) walk_node((Node *) scope->query, &walk);
	if (func_volatile(function) == PROVOLATILE_IMMUTABLE)
		walk_dependents(&walk);
	return found;
}

/* Likewise for all calls in a rewritten query of the current user. */
List *
callers_in_query(const Query *query)
{
	List *found = NIL;
	Walk walk = { .at = { .owner = GetUserId() }, .found = &found };

	(void) walk_node((Node *) query, &walk);
	return found;
}

/* Does this query or plan, which may be NULL, call the function? */
bool
callers_include_tree(Oid function, const void *tree)
{
	char *text = nodeToString(tree);
	char call[32];
	char aggregate[32];
	bool result;

	/* outfuncs.c writes :funcid, :opfuncid, :aggfnoid or :winfnoid, and escapes spaces in names */
	snprintf(call, sizeof(call), "funcid %u ", function);
	snprintf(aggregate, sizeof(aggregate), "fnoid %u ", function);
	result = strstr(text, call) != NULL || strstr(text, aggregate) != NULL;
	pfree(text);
	return result;
}

static void
forget_portal(void *argument)
{
	if (searched == argument)
		searched = NULL;
}

/*
 * Likewise for the portal's primary statement.  The result is kept, because the search takes as
 * long as printing all constants of the plan, and ValuesNext() prepares its calls for each row.
 */
bool
callers_include_portal(Oid function, Portal portal)
{
	MemoryContext outer;
	bool is_called;
	List **results;

	if (searched == NULL || searched->portal != portal)
	{
		searched = MemoryContextAlloc(portal->portalContext, sizeof(SearchedPortal));
		*searched = (SearchedPortal){ .portal = portal,
									  .on_drop = { .func = forget_portal, .arg = searched } };
		MemoryContextRegisterResetCallback(portal->portalContext, &searched->on_drop);
	}
	is_called = list_member_oid(searched->called, function);
	if (is_called || list_member_oid(searched->not_called, function))
		return is_called;
	is_called = callers_include_tree(function, PortalGetPrimaryStmt(portal));
	results = is_called ? &searched->called : &searched->not_called;
	outer = MemoryContextSwitchTo(portal->portalContext);
	*results = lappend_oid(*results, function);
	MemoryContextSwitchTo(outer);
	return is_called;
}
