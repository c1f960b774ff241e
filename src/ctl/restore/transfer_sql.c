/*-------------------------------------------------------------------------
 *
 * transfer_sql.c
 *      Runs the statements of "patroni_ctl copy restore", most of which a query has generated.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/transfer.h"

#include "postgres/session.h"

/* Returns the result, or frees it and returns NULL with the server's message and detail. */
static PGresult *
check(const PGconn *conn, PGresult *result, Error *error)
{
	const char *message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);
	const char *detail = PQresultErrorField(result, PG_DIAG_MESSAGE_DETAIL);
	ExecStatusType status = PQresultStatus(result);

	if (status != PGRES_FATAL_ERROR && status != PGRES_BAD_RESPONSE)
		return result;
	if (message == NULL)
		(void) session_error(conn, error);
	else
		error_set(error, "%s", message);
	if (detail != NULL)
		error_detail(error, "%s", detail);
	PQclear(result);
	return NULL;
}

/*
 * Run one statement with parameters that end with NULL, or several without any.  If "sql" is NULL,
 * get the result of a COPY that has ended.  The caller frees the result.  NULL: see "error".
 */
PGresult *
transfer_query(PGconn *conn, const char *sql, const char *const *parameters, Error *error)
{
	int count = 0;

	if (sql == NULL)
	{
		PGresult *result = check(conn, PQgetResult(conn), error);

		PQclear(PQgetResult(conn));
		return result;
	}
	if (parameters == NULL)
		return check(conn, PQexec(conn, sql), error);
	while (parameters[count] != NULL)
		count++;
	return check(conn, PQexecParams(conn, sql, count, NULL, parameters, NULL, NULL, 0), error);
}

/* The same without parameters and result. */
bool
transfer_run(PGconn *conn, const char *sql, Error *error)
{
	PGresult *result = transfer_query(conn, sql, NULL, error);
	bool ok = result != NULL;

	PQclear(result);
	return ok;
}

/* Run the statements in a column of a result.  False: see "error", also if the result is NULL. */
bool
transfer_run_column(PGconn *conn, const PGresult *statements, int column, Error *error)
{
	bool ok = statements != NULL;

	for (int i = 0; ok && i < PQntuples(statements); i++)
		ok = transfer_run(conn, PQgetvalue(statements, i, column), error);
	return ok;
}

/* False, with "error", if the query fails or returns a row, which has a message and a hint. */
bool
transfer_refuse_if(PGconn *conn, const char *sql, const char *const *parameters, Error *error)
{
	PGresult *result = transfer_query(conn, sql, parameters, error);
	bool ok = result != NULL && PQntuples(result) == 0;

	if (PQntuples(result) > 0)
	{
		error_set(error, "%s", PQgetvalue(result, 0, 0));
		error_hint(error, "%s", PQgetvalue(result, 0, 1));
	}
	PQclear(result);
	return ok;
}

/* False: see "error", whose detail is TRANSFER_UNKNOWN if the answer was lost. */
bool
transfer_commit(PGconn *conn, Error *error)
{
	if (transfer_run(conn, "COMMIT", error))
		return true;
	if (PQstatus(conn) != CONNECTION_OK)
		error_detail(error, TRANSFER_UNKNOWN);
	return false;
}

/*
 * The default privileges of the primary's session would apply to what it creates, and pg_dump does
 * not revoke them.  Returns one row, which the caller frees: statements that suspend them within a
 * transaction, and those that put them back.  A restored schema is new, and has none of its own.
 * NULL: see "error".
 */
PGresult *
transfer_default_privileges(const Transfer *transfer, Error *error)
{
	static const char sql[] =
		"SELECT string_agg(format('%s REVOKE %s FROM %s;', head, what, who), ''), "
		"string_agg(format('%s GRANT %s TO %s%s;', head, what, who, "
		"CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END), '') "
		"FROM pg_default_acl, aclexplode(defaclacl), concat('ALTER DEFAULT PRIVILEGES', "
		"' IN SCHEMA ' || nullif(defaclnamespace, 0)::regnamespace) head, "
		"concat(privilege_type, ' ON ', CASE defaclobjtype WHEN 'r' THEN 'TABLES' "
		"WHEN 'S' THEN 'SEQUENCES' WHEN 'f' THEN 'FUNCTIONS' WHEN 'T' THEN 'TYPES' "
		"ELSE 'SCHEMAS' END) what, coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC') who "
		"WHERE pg_get_userbyid(defaclrole) = current_user AND grantee <> defaclrole AND "
		"defaclobjtype IN ('r', 'S', 'f', 'T', 'n') AND (defaclnamespace = 0 OR $1 = '') AND "
		"NOT (grantee = 0 AND defaclobjtype IN ('f', 'T'))";

	return transfer_query(transfer->to, sql, TRANSFER_PARAMETERS(transfer->schema), error);
}
