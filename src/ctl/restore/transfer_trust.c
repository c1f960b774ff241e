/*-------------------------------------------------------------------------
 *
 * transfer_trust.c
 *      Makes sure that "patroni_ctl copy restore" runs no code of other roles as a superuser.
 *
 * The servers enforce that (backend/user_code.c).  One that still runs an older library cannot,
 * and is used only for tables without such code.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/transfer.h"

#include "postgres/trust.h"

/* clang-format off */
/*
 * The code of other roles that the relations use, directly or through their types and parts.
 * pg_depend does not record the built-in functions that a constraint calls.
 */
static const char code_sql[] = TRANSFER_SCOPE
	", used(class, object) AS (SELECT 'pg_class'::regclass::oid, oid FROM scope "
	"UNION SELECT e.* FROM used, LATERAL ("
	"SELECT refclassid, refobjid FROM pg_depend WHERE classid = class AND objid = object "
	"UNION ALL SELECT classid, objid FROM pg_depend WHERE refclassid = class AND refobjid = object "
	"AND deptype IN ('a', 'i') AND classid <> ALL ('{pg_trigger, pg_policy, pg_rewrite}'::regclass[])"
	") e) SELECT format('%s of role \"%s\" would run as a superuser, because %s has not loaded "
	"patroni_bgw 1.6 or later', pg_describe_object(class, object, 0), rolname, $3::text), "
	"$4::text || ' If you trust the code of all roles, add --trust-owners instead.' FROM used JOIN ("
	"SELECT tableoid, oid, proowner FROM pg_proc "
	"UNION ALL SELECT k.tableoid, k.oid, coalesce(relowner, typowner) FROM pg_constraint k "
	"LEFT JOIN pg_class c ON c.oid = conrelid LEFT JOIN pg_type t ON t.oid = contypid WHERE EXISTS ("
	"SELECT FROM regexp_matches(conbin, 'funcid ([0-9]+)', 'g') m JOIN pg_proc p ON p.oid = m[1]::oid "
	"WHERE provolatile = 'v' OR provolatile = 's' AND proparallel <> 's')"
	") code(class, object, owner) USING (class, object) JOIN pg_roles r ON r.oid = owner "
	"WHERE NOT rolsuper LIMIT 1";
/* clang-format on */

/* A parameter that no library defines is not in pg_settings. */
static bool
can_restrict(PGconn *conn)
{
	PGresult *result = PQexec(conn, "SELECT FROM pg_settings WHERE name = '" TRUST_SETTING "'");
	bool is_defined = PQntuples(result) == 1;

	PQclear(result);
	return is_defined;
}

/* The copies of Citus have no preloaded libraries.  can_restrict() notices if LOAD has failed. */
static bool
check_copy(const Transfer *transfer, PGconn *conn, Error *error)
{
	PQclear(PQexec(conn, "LOAD 'patroni_bgw'"));
	return can_restrict(conn) ||
		   transfer_refuse_if(
			   transfer->from, code_sql,
			   TRANSFER_PARAMETERS(transfer->tables, transfer->schema, "the copy",
								   "Update the package for its version, and create it again."),
			   error);
}

/* Prepare all sessions, before they touch a user's table.  False: see "error". */
bool
transfer_restrict_code(const Transfer *transfer, Error *error)
{
	const char *const *parameters =
		TRANSFER_PARAMETERS(transfer->tables, transfer->schema, "the primary",
							"Update its package, and run \"patroni_ctl restart --rolling\".");
	bool ok;

	if (transfer->trusts_owners)
		return transfer_run(transfer->from, "SET " TRUST_SETTING " = off", error) &&
			   transfer_run(transfer->to, "SET " TRUST_SETTING " = off", error);
	ok = check_copy(transfer, transfer->from, error);
	for (int i = 0; ok && transfer->groups != NULL && i < transfer->groups->count; i++)
		ok = check_copy(transfer, transfer->groups->items[i].conn, error);
	return ok && (can_restrict(transfer->to) ||
				  (transfer_refuse_if(transfer->from, code_sql, parameters, error) &&
				   (transfer->mode != TRANSFER_ROWS ||
					transfer_refuse_if(transfer->to, code_sql, parameters, error))));
}

/*
 * A static statement that extends the restriction to the workers of Citus, or "".  It must be sent
 * alone, in a transaction, after TRANSFER_CITUS_SETTINGS: Citus forwards the whole query string.
 */
const char *
transfer_restrict_workers(const Transfer *transfer)
{
	return transfer->groups != NULL && !transfer->trusts_owners ? "SET LOCAL " TRUST_SETTING
																  " = on;"
																: "";
}
