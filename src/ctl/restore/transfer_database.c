/*-------------------------------------------------------------------------
 *
 * transfer_database.c
 *      Brings back a whole database.
 *
 * CREATE DATABASE cannot be part of a transaction.  So the dump is loaded under a temporary name,
 * without connections, and one transaction gives the database its name and its properties.
 *
 * Source: dumpDatabase() in pg_dump.c, which can use only the original name.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/transfer.h"

#include <unistd.h>

/* The same for each attempt, so that the next one removes what an interrupted one has left. */
static const char temporary_sql[] =
	"SELECT name, format('DROP DATABASE IF EXISTS %I WITH (FORCE)', name) FROM concat("
	"'patroni_restore_', left(encode(sha256(convert_to($1, 'UTF8')), 'hex'), 16)) name";

static const char obstacle_sql[] =
	"SELECT format('database \"%s\" exists on the primary', datname), "
	"'Give another name with --as, or choose a part of it with --table or --schema.' "
	"FROM pg_database WHERE datname = $1::text "
	"UNION ALL SELECT 'another command is restoring this database', 'Wait for it.' "
	"WHERE NOT pg_try_advisory_lock(hashtextextended($2, 0))";

/* The columns for the locale differ between versions. */
static const char create_sql[] =
	"SELECT concat(format('CREATE DATABASE %I TEMPLATE template0 CONNECTION LIMIT 0 OWNER %I "
	"ENCODING %L LC_COLLATE %L LC_CTYPE %L TABLESPACE %I LOCALE_PROVIDER ', $1::text, "
	"pg_get_userbyid(datdba), pg_encoding_to_char(encoding), datcollate, datctype, spcname), "
	"CASE datlocprovider WHEN 'i' THEN 'icu ICU_LOCALE ' WHEN 'b' THEN 'builtin BUILTIN_LOCALE ' "
	"ELSE 'libc' END, quote_literal(coalesce(j->>'datlocale', j->>'daticulocale')), "
	"' ICU_RULES ' || quote_literal(j->>'daticurules')) "
	"FROM pg_database d JOIN pg_tablespace t ON t.oid = dattablespace, to_jsonb(d) j "
	"WHERE datname = current_database()";

/* A list of names is stored with its quotes, so it cannot be given as one literal. */
static const char finish_sql[] =
	"WITH d AS (SELECT *, quote_ident($1) AS name FROM pg_database "
	"WHERE datname = current_database()) SELECT sql FROM ("
	"SELECT 1, format('ALTER DATABASE %s CONNECTION LIMIT %s IS_TEMPLATE %s; "
	"COMMENT ON DATABASE %1$s IS %4$L', name, datconnlimit, datistemplate::text, "
	"shobj_description(oid, 'pg_database')) FROM d "
	"UNION ALL SELECT 2, format('REVOKE ALL ON DATABASE %s FROM PUBLIC, %s', name, "
	"datdba::regrole) FROM d WHERE datacl IS NOT NULL "
	"UNION ALL SELECT 3, format('GRANT %s ON DATABASE %s TO %s%s', privilege_type, name, "
	"coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'), "
	"CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END) FROM d, aclexplode(datacl) "
	"UNION ALL SELECT 4, format(CASE WHEN key ~ '^(search_path|temp_tablespaces|\\w+_libraries)$' "
	"THEN 'SELECT set_config(%3$L, %4$L, true); ALTER %1$s DATABASE %2$s SET %3$I FROM CURRENT; "
	"RESET %3$I' ELSE 'ALTER %s DATABASE %s SET %I TO %L' END, "
	"'ROLE ' || nullif(setrole, 0)::regrole || ' IN', name, key, substr(item, length(key) + 2)) "
	"FROM d JOIN pg_db_role_setting ON setdatabase = d.oid, unnest(setconfig) item, "
	"split_part(item, '=', 1) key "
	"UNION ALL SELECT 5, format('SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
	"WHERE datname = %L; ALTER DATABASE %1$I RENAME TO %2$I', $1, $2::text)"
	") s(step, sql) ORDER BY step";

static bool
create_and_load(const Transfer *transfer, const char *name, const PGresult *temporary, int dump_fd,
				Error *error)
{
	const char *aside = PQgetvalue(temporary, 0, 0);
	PGconn *to = transfer->to;
	PGresult *create =
		transfer_query(transfer->from, create_sql, TRANSFER_PARAMETERS(aside), error);
	PGresult *finish = create != NULL ? transfer_query(transfer->from, finish_sql,
													   TRANSFER_PARAMETERS(aside, name), error)
									  : NULL;
	bool ok = finish != NULL && transfer_run_column(to, temporary, 1, error) &&
			  transfer_run_column(to, create, 0, error) &&
			  transfer_load_database(transfer, dump_fd, aside, error) &&
			  transfer_run(to, "BEGIN", error) && transfer_run_column(to, finish, 0, error) &&
			  transfer_commit(to, error);
	Error cleanup;

	if (!ok && !(transfer_run(to, "ROLLBACK", &cleanup) &&
				 transfer_run_column(to, temporary, 1, &cleanup)))
		ctl_warn("database \"%s\" may remain on the primary; the next attempt removes it", aside);
	PQclear(create);
	PQclear(finish);
	return ok;
}

/* Create the database on the primary.  Blocks.  False: see "error". */
bool
transfer_database(const Transfer *transfer, Error *error)
{
	const char *name = transfer->new_name[0] != '\0' ? transfer->new_name : transfer->database;
	PGresult *temporary =
		transfer_query(transfer->to, temporary_sql, TRANSFER_PARAMETERS(name), error);
	int fd = -1;
	bool ok = temporary != NULL &&
			  transfer_refuse_if(transfer->to, obstacle_sql,
								 TRANSFER_PARAMETERS(name, PQgetvalue(temporary, 0, 0)), error) &&
			  (fd = transfer_dump(transfer, error)) >= 0 &&
			  create_and_load(transfer, name, temporary, fd, error);

	if (fd >= 0)
		close(fd);
	PQclear(temporary);
	return ok;
}
