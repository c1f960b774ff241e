/*-------------------------------------------------------------------------
 *
 * transfer_report.c
 *      Says what "patroni_ctl copy restore" has not brought back.
 *
 * Both servers are asked what depends on the restored objects, so the answer does not rest on what
 * a version of pg_dump includes.  Source: "pg_depend" in PostgreSQL's manual.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/transfer.h"

/*
 * What DROP CASCADE of the tables $1 or the schema $2 would remove, except for parts of other
 * objects and what matches $3, and for a foreign key its statement.  A view depends on a table
 * through its rule.
 */
static const char dependents_sql[] =
	"WITH RECURSIVE found(class, object, part) AS ("
	"SELECT 'pg_class'::regclass::oid, to_regclass(unnest($1::text[]))::oid, 0 "
	"UNION SELECT tableoid, oid, 0 FROM pg_namespace WHERE nspname = $2::text "
	"UNION SELECT CASE WHEN r.oid IS NULL THEN classid ELSE 'pg_class'::regclass END, "
	"coalesce(ev_class, objid), objsubid FROM found "
	"JOIN pg_depend ON refclassid = class AND refobjid = object AND part = 0 LEFT JOIN pg_rewrite "
	"r "
	"ON classid = 'pg_rewrite'::regclass AND r.oid = objid AND rulename = '_RETURN') "
	"SELECT type || ' ' || identity, (SELECT format('ALTER TABLE %s ADD CONSTRAINT %I %s;', "
	"conrelid::regclass, conname, pg_get_constraintdef(oid)) FROM pg_constraint "
	"WHERE tableoid = class AND oid = object AND contype = 'f') "
	"FROM found, pg_identify_object(class, object, part) "
	"WHERE schema IS DISTINCT FROM 'pg_toast' AND identity IS NOT NULL AND NOT EXISTS (SELECT FROM "
	"pg_depend WHERE classid = class AND objid = object AND objsubid = part AND "
	"deptype IN ('i', 'P', 'e')) AND ($3::text = '' OR identity !~ $3) ORDER BY 1";

static const char empty_sql[] = TRANSFER_TREE
	"SELECT format('the rows of %s are not restored: an unlogged table is empty in a backup', "
	"c.oid::regclass) FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE "
	"relpersistence = 'u' AND relkind = 'r' AND (c.oid IN (TABLE tree) OR nspname = $2::text OR "
	"$1 = '{}' AND $2 = '') UNION ALL SELECT format('subscription %I is not restored', subname) "
	"FROM pg_subscription JOIN pg_database d ON d.oid = subdbid "
	"WHERE datname = current_database() AND $1 = '{}' AND $2 = '' "
	"UNION ALL SELECT 'pg_cron is not restored. To run its jobs again, use CREATE EXTENSION "
	"pg_cron, and repeat this command with --table cron.job --data-only' FROM pg_extension "
	"WHERE extname = 'pg_cron' AND $1 = '{}' AND $2 = ''";

/* Warn of unlogged tables, and of the subscriptions and jobs of a whole database. */
void
transfer_report_empty(const Transfer *transfer)
{
	Error error;
	PGresult *result = transfer_query(
		transfer->from, empty_sql, TRANSFER_PARAMETERS(transfer->tables, transfer->schema), &error);

	if (result == NULL)
		ctl_warn("could not look for unlogged tables: %s", error.message);
	for (int i = 0; i < PQntuples(result); i++)
		ctl_warn("%s", PQgetvalue(result, i, 0));
	PQclear(result);
}

/* Print the objects that depend on the tables or the schema in the copy, but not on the primary. */
void
transfer_report_missing(const Transfer *transfer)
{
	Error error;
	PGresult *internals =
		transfer->groups != NULL ? transfer_citus_internals(transfer, &error) : NULL;
	const char *const *parameters = TRANSFER_PARAMETERS(
		transfer->tables, transfer->schema, internals != NULL ? PQgetvalue(internals, 0, 0) : "");
	PGresult *before = transfer_query(transfer->from, dependents_sql, parameters, &error);
	PGresult *now =
		before != NULL ? transfer_query(transfer->to, dependents_sql, parameters, &error) : NULL;
	json_t *present = json_pack("{}");
	int n_missing = 0;

	if (now == NULL)
		ctl_warn("could not check which dependent objects are missing: %s", error.message);
	for (int i = 0; i < PQntuples(now); i++)
		json_object_set_new_nocheck(present, PQgetvalue(now, i, 0), json_true());
	for (int i = 0; now != NULL && i < PQntuples(before); i++)
	{
		if (json_object_get(present, PQgetvalue(before, i, 0)) != NULL)
			continue;
		if (n_missing++ == 0)
			puts("NOT restored, although the copy has them (--table also takes a view):");
		printf("  %s\n", PQgetvalue(before, i, 0));
		if (!PQgetisnull(before, i, 1))
			printf("      %s\n", PQgetvalue(before, i, 1));
	}
	json_decref(present);
	PQclear(now);
	PQclear(before);
	PQclear(internals);
}
