/*-------------------------------------------------------------------------
 *
 * callers.h
 *      Tells whose expression calls a function, among those that a statement is using.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_CALLERS_H
#define PATRONI_BACKEND_CALLERS_H

#include "postgres.h"

#include "catalog/objectaddress.h"
#include "nodes/parsenodes.h"
#include "utils/portal.h"

typedef struct Caller
{
	const char *part;	  /* such as "a constraint"; static */
	ObjectAddress object; /* that has the expression; invalid for the statement's own query */
	Oid owner;			  /* of that object */
	Oid function;		  /* that it calls */
	bool is_operator;	  /* it calls the function through an operator */
	bool reads_public;	  /* it calls current_setting() for a parameter that any role may read */
} Caller;

/* What a statement evaluates, apart from domains.  Each part can be absent. */
typedef struct CallerScope
{
	const List *tables; /* OIDs of those that get rows or are altered; partitions are implied */
	Oid domain;			/* that is altered */
	const Query *query; /* as rewritten, of a materialized view of a superuser */
} CallerScope;

extern List *callers_find(Oid function, const CallerScope *scope);
extern List *callers_in_query(const Query *query);
extern bool callers_include_tree(Oid function, const void *tree);
extern bool callers_include_portal(Oid function, Portal portal);
extern Oid callers_view_of(const RangeTblEntry *entry);
extern Oid callers_owner_of(Oid class, Oid object);

#endif /* PATRONI_BACKEND_CALLERS_H */
