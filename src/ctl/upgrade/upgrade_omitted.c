/*-------------------------------------------------------------------------
 *
 * upgrade_omitted.c
 *      Completes what PostgreSQL's programs omit in a major upgrade.
 *
 * pg_dumpall dumps the settings of each role, and pg_dump those of each database, but neither dumps
 * those of ALTER ROLE ALL (dumpUserConfig() and dumpDatabaseConfig()).  Neither vacuumdb nor
 * autovacuum analyzes a partitioned table.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "base/file.h"
#include "cluster/records/operation.h"
#include "cluster/text.h"
#include "postgres/session.h"

#define ROLE_ALL_SQL \
	"SELECT setconfig FROM pg_db_role_setting WHERE setdatabase = 0 AND setrole = 0"

/* From PostgreSQL 18 on, the partitions need not be analyzed again. */
static const char parents_sql[] =
	"SELECT json_agg(json_build_object('database', current_database(), 'sql', format('ANALYZE "
	"%s%s', CASE WHEN has_only THEN 'ONLY ' END, oid::regclass))) FROM pg_class, (SELECT "
	"current_setting('server_version_num')::int >= 180000) AS server (has_only) WHERE relkind = "
	"'p' "
	"AND relpersistence <> 't' AND (has_only OR NOT relispartition) AND NOT EXISTS (SELECT FROM "
	"pg_statistic WHERE starelid = pg_class.oid)";

/* Save the settings of ALTER ROLE ALL in the work directory, while the old primary runs. */
bool
upgrade_save_role_settings(Upgrade *up)
{
	const char *array = upgrade_query(up, upgrade_connect(up), ROLE_ALL_SQL, NULL);

	return array != NULL &&
		   upgrade_write(up, upgrade_text(up, "%s" UPGRADE_ROLE_ALL, up->work_dir), array);
}

/*
 * Give the saved settings, if any, to the new server before its catalogs go to the standbys.  The
 * row is copied, because ALTER ROLE would quote a list such as search_path again.
 */
bool
upgrade_restore_role_settings(Upgrade *up, PGconn *conn)
{
	const char *path = upgrade_text(up, "%s" UPGRADE_ROLE_ALL, up->work_dir);
	size_t length;
	char *array = file_read(path, INT_MAX, &length);
	bool ok;

	if (array == NULL)
		return errno == ENOENT || upgrade_file_error(up, "read", path);
	ok =
		length == 0 ||
		upgrade_query(
			up, conn,
			"INSERT INTO pg_db_role_setting SELECT 0, 0, $1::text[] WHERE NOT EXISTS (" ROLE_ALL_SQL
			")",
			array) != NULL;
	free(array);
	return ok;
}

/* Analyze the partitioned tables that have no statistics.  Each failure becomes a note. */
bool
upgrade_analyze_parents(Upgrade *up)
{
	json_t *tables = upgrade_query_databases(up, parents_sql);
	bool ok = tables != NULL;

	for (size_t i = 0; ok && i < json_array_size(tables); i++)
	{
		const char *database = text_of(json_array_get(tables, i), "database");
		const char *sql = text_of(json_array_get(tables, i), "sql");
		PGconn *conn = session_open_database(up->conn, database, up->error);

		ok = upgrade_tick(up) &&
			 (upgrade_query(up, conn, sql, NULL) != NULL ||
			  upgrade_remark(up, KEY_OF(operation, notes),
							 upgrade_text(up, "in database \"%s\", repeat %s, which failed: %s",
										  database, sql, up->error->message)));
		PQfinish(conn);
	}
	json_decref(tables);
	return ok;
}
