/*-------------------------------------------------------------------------
 *
 * transfer_citus.c
 *      What "patroni_ctl copy restore" does for the tables that Citus manages.
 *
 * The copies run without Citus.  In the coordinator's, such a table has its definition, and at most
 * the stale rows from before it was distributed.  Its rows are in the shards, which are plain tables.
 *
 * Sources in Citus: AppendShardIdToName() in relay/relay_event_utility.c, and the values of
 * partmethod and repmodel in pg_dist_partition.h.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/transfer.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* clang-format off */
/* Is "c" the shard with this ID of a table with this name?  A long name is cut, and gets a hash. */
#define IS_SHARD(name, id) \
	"(c.relname::text = " name " || '_' || " id " OR octet_length(" name " || '_' || " id ") > 63 AND " \
	"c.relname ~ ('_[0-9a-f]{8}_' || " id " || '$') AND " \
	"starts_with(" name ", left(c.relname, -10 - length(" id "))))"

/* Begins a query.  "wanted" has the Citus tables among the tables $1, or in the schema $2. */
#define WANTED TRANSFER_TREE \
	", wanted AS (SELECT c.oid, c.oid::regclass::text AS name, relname, relnamespace, nspname, " \
	"relkind, relispartition, p.* FROM pg_dist_partition p JOIN pg_class c ON c.oid = logicalrelid " \
	"JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid IN (TABLE tree) OR nspname = $2::text) "

static const char exclusions_sql[] = WANTED
	"SELECT word, set_config('client_encoding', getdatabaseencoding(), true) FROM ("
	"SELECT '--exclude-table-data=' || " TRANSFER_PATTERN("nspname") " || '.' || "
	TRANSFER_PATTERN("relname") " FROM wanted UNION ALL "
	"SELECT '--exclude-table=' || " TRANSFER_PATTERN("nspname") " || '.' || "
	TRANSFER_PATTERN("c.relname") " FROM wanted w JOIN pg_dist_shard USING (logicalrelid) "
	"JOIN pg_dist_placement USING (shardid) JOIN pg_class c ON c.relnamespace = w.relnamespace AND "
	IS_SHARD("w.relname::text", "shardid::text") " WHERE groupid = 0 AND $2 <> '') s(word)";

static const char unsupported_sql[] = WANTED
	"SELECT format('%s is distributed by range or by append', name), "
	"'Create and distribute the table, then use --data-only. Or load it into a local table with --as.' "
	"FROM wanted WHERE partmethod NOT IN ('h', 'n')";

/* Since Citus 12.  The tables of such a schema need no statement of their own. */
static const char has_schemas_sql[] = "SELECT WHERE to_regclass('pg_dist_schema') IS NOT NULL";
static const char schema_sql[] =
	"SELECT format('SELECT citus_schema_distribute(%L);', schemaid::regnamespace) FROM pg_dist_schema "
	"WHERE schemaid = to_regnamespace(quote_ident(nullif($1, '')))";

/*
 * For each table, parents first: a statement that distributes it unless that has happened with its
 * parent or schema, its OID, its columns, and COPY FROM.  It is colocated with a table that the
 * primary has in its former group, or else with the first of that group which is restored.
 */
static const char tables_sql[] = WANTED
	"SELECT CASE WHEN autoconverted THEN '' ELSE format('SELECT %s WHERE NOT EXISTS "
	"(SELECT FROM pg_dist_partition WHERE logicalrelid = %L::regclass);', CASE "
	"WHEN repmodel = 't' THEN format('create_reference_table(%L)', name) "
	"WHEN colocationid = 0 THEN format('citus_add_local_table_to_metadata(%L)', name) "
	"ELSE format('create_distributed_table(%L, %L::text, colocate_with => coalesce(peer, ''none''), "
	"shard_count => CASE WHEN peer IS NULL THEN %L::int END) FROM (SELECT min(logicalrelid::text) "
	"FROM pg_dist_partition WHERE colocationid = %s OR logicalrelid = %L::regclass) p(peer)', name, "
	"(SELECT attname FROM pg_attribute WHERE attrelid = w.oid AND "
	"attnum = substring(partkey FROM ':varattno ([0-9]+)')::int), "
	"(SELECT count(*) FROM pg_dist_shard WHERE logicalrelid = w.oid HAVING w.partmethod = 'h'), "
	"colocationid, first_value(name) OVER (PARTITION BY colocationid ORDER BY relispartition, w.oid)) "
	"END, name) END, ARRAY[w.oid], list, CASE WHEN relkind = 'r' THEN "
	"concat('COPY ', name, ' (' || list || ')', ' FROM STDIN', " TRANSFER_ENCODING ", ';') END "
	"FROM wanted w, LATERAL (SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) AS list "
	"FROM pg_attribute WHERE attrelid = w.oid AND attnum > 0 AND NOT attisdropped AND "
	"attgenerated = '') a ORDER BY relispartition, w.oid";

/* One placement of each shard of the table $1. */
static const char shards_sql[] =
	"SELECT min(groupid), shardid, relnamespace::regnamespace, relname FROM pg_dist_shard "
	"JOIN pg_class c ON c.oid = logicalrelid LEFT JOIN (SELECT * FROM pg_dist_placement "
	"WHERE shardstate = 1) p USING (shardid) WHERE c.oid = $1::oid GROUP BY 2, 3, 4 ORDER BY 2";

/* COPY TO for the columns $4 of the shard $1 of the table $3 in the schema $2. */
static const char shard_sql[] =
	"SELECT format('COPY (SELECT %s FROM ONLY %s) TO STDOUT', $4::text, c.oid::regclass) || "
	TRANSFER_ENCODING " FROM pg_class c WHERE relnamespace = to_regnamespace($2) AND relkind = 'r' AND "
	IS_SHARD("$3::text", "$1::text");

/* On a worker.  Each has its own range of a sequence, so the statement changes only that worker's. */
static const char sequences_sql[] = TRANSFER_TREE
	"SELECT format('SELECT setval(seqrelid, %s) FROM %s, pg_sequence WHERE seqrelid = %2$L::regclass "
	"AND %1$s BETWEEN seqmin AND seqmax AND last_value <= %1$s', value, seqrelid::regclass) "
	"FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid, pg_sequence_last_value(seqrelid) value "
	"WHERE value IS NOT NULL AND seqincrement > 0 AND (relnamespace = "
	"to_regnamespace(quote_ident(nullif($2, ''))) OR seqrelid IN (" TRANSFER_SEQUENCES "))";

static const char on_workers_sql[] =
	"SELECT format('could not advance a sequence on %s: %s', nodename, result), '' "
	"FROM run_command_on_workers($1) WHERE NOT success";

/* Matches the names of the coordinator's shards and their parts, and of Citus's triggers. */
static const char internal_sql[] =
	"SELECT concat('^truncate_trigger_[0-9]+ on ', '|_(' || string_agg(shardid::text, '|') || ')\\M') "
	"FROM pg_dist_placement WHERE groupid = 0";
/* clang-format on */

/* Options of pg_dump in column 0, which the caller frees.  NULL: see "error". */
PGresult *
transfer_citus_exclusions(const Transfer *transfer, Error *error)
{
	const char *const *parameters = TRANSFER_PARAMETERS(transfer->tables, transfer->schema);

	return transfer_refuse_if(transfer->from, unsupported_sql, parameters, error)
			   ? transfer_query(transfer->from, exclusions_sql, parameters, error)
			   : NULL;
}

static bool
read_shard(const Transfer *transfer, const PGresult *shards, int row, const char *columns,
		   const RowSink *sink, Error *error)
{
	const char *group = PQgetvalue(shards, row, 0);
	const char *id = PQgetvalue(shards, row, 1);
	const char *table = PQgetvalue(shards, row, 3);
	PGconn *conn = copy_groups_find(transfer->groups, group);
	PGresult *found = NULL;
	bool ok;

	if (conn != NULL &&
		(found = transfer_query(conn, shard_sql,
								TRANSFER_PARAMETERS(id, PQgetvalue(shards, row, 2), table, columns),
								error)) == NULL)
		return false;
	if (PQntuples(found) == 1)
		ok = transfer_pass_rows(conn, PQgetvalue(found, 0, 0), sink, error);
	else
	{
		ok = error_set(error, "shard %s of table \"%s\" is not in the copy of group %s", id, table,
					   group[0] != '\0' ? group : "?");
		error_hint(error, "The clocks of the groups may differ. Create a copy of an earlier time, "
						  "or of a restore point.");
	}
	PQclear(found);
	return ok;
}

/* Pass on the columns of all shards of the table with this OID.  Blocks.  False: see "error". */
bool
transfer_citus_rows(const Transfer *transfer, const char *oid, const char *columns,
					const RowSink *sink, Error *error)
{
	PGresult *shards = transfer_query(transfer->from, shards_sql, TRANSFER_PARAMETERS(oid), error);
	bool ok = shards != NULL;

	for (int i = 0; ok && i < PQntuples(shards); i++)
		ok = read_shard(transfer, shards, i, columns, sink, error);
	PQclear(shards);
	return ok;
}

static bool
check_script(FILE *script, Error *error)
{
	return !ferror(script) || error_set(error, "could not write to psql: %s", strerror(errno));
}

/* RowSink.put */
static bool
put_in_script(void *script, const char *row, int length, Error *error)
{
	(void) fwrite(row, 1, (size_t) length, script);
	return check_script(script, error);
}

static bool
write_schema(const Transfer *transfer, FILE *script, Error *error)
{
	PGresult *result = transfer_query(transfer->from, has_schemas_sql, NULL, error);

	if (PQntuples(result) > 0)
	{
		PQclear(result);
		result = transfer_query(transfer->from, schema_sql, TRANSFER_PARAMETERS(transfer->schema),
								error);
	}
	if (result == NULL)
		return false;
	if (PQntuples(result) > 0)
		fprintf(script, "%s\n", PQgetvalue(result, 0, 0));
	PQclear(result);
	return true;
}

/*
 * Write the part of psql's script that distributes the new, empty tables and loads their rows.  The
 * caller checks that the stream is flushed.  Blocks.  False: see "error".
 */
bool
transfer_citus_script(const Transfer *transfer, FILE *script, Error *error)
{
	const RowSink sink = { put_in_script, script };
	PGresult *tables = transfer_query(
		transfer->from, tables_sql, TRANSFER_PARAMETERS(transfer->tables, transfer->schema), error);
	bool ok;

	fputs("SET client_encoding = UTF8; " TRANSFER_FORMATS ";\n", script);
	ok = tables != NULL && write_schema(transfer, script, error);
	for (int i = 0; ok && i < PQntuples(tables); i++)
		fprintf(script, "%s\n", PQgetvalue(tables, i, 0));
	for (int i = 0; ok && i < PQntuples(tables); i++)
	{
		if (PQgetisnull(tables, i, 3))
			continue;
		fprintf(script, "%s\n", PQgetvalue(tables, i, 3));
		ok = transfer_read_rows(transfer, PQgetvalue(tables, i, 1), PQgetvalue(tables, i, 2), &sink,
								error);
		if (ok)
			fputs("\\.\n", script);
	}
	PQclear(tables);
	return ok && check_script(script, error);
}

/* After the commit: keep the workers from using again what they took from sequences.  Warns. */
void
transfer_citus_sequences(const Transfer *transfer)
{
	for (int i = 1; i < transfer->groups->count; i++)
	{
		Error error;
		PGresult *statements =
			transfer_query(transfer->groups->items[i].conn, sequences_sql,
						   TRANSFER_PARAMETERS(transfer->tables, transfer->schema), &error);
		bool ok = statements != NULL;

		for (int j = 0; ok && j < PQntuples(statements); j++)
			ok = transfer_refuse_if(transfer->to, on_workers_sql,
									TRANSFER_PARAMETERS(PQgetvalue(statements, j, 0)), &error);
		if (!ok)
			ctl_warn("%s", error.message);
		PQclear(statements);
	}
}

/* One value, which the caller frees: a pattern for the objects of Citus.  NULL: see "error". */
PGresult *
transfer_citus_internals(const Transfer *transfer, Error *error)
{
	return transfer_query(transfer->from, internal_sql, NULL, error);
}
