/*-------------------------------------------------------------------------
 *
 * copy_restore.c
 *      patroni_ctl copy restore: finds what is wanted in a copy, and chooses how to transfer it.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/transfer.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/text.h"
#include "ctl/backup/backup.h"
#include "postgres/data_owner.h"
#include "postgres/session.h"

#define LIST_HINT "Names are not quoted, and their case matters. To list them, connect to the copy."

/* The relations named $1, in the schema $2 unless that is empty, and each added to the array $3. */
static const char table_sql[] =
	"SELECT $3::text[] || c.oid::regclass::text, c.oid::regclass FROM pg_class c "
	"JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') "
	"AND nspname !~ '^(pg_|information_schema$)' AND CASE $2::text WHEN '' THEN "
	"$1::text IN (relname::text, nspname || '.' || relname) ELSE nspname = $2 AND relname = $1 END";

static const char no_schema_sql[] =
	"SELECT format('the copy has no schema \"%s\"', $1::text), '" LIST_HINT "' "
	"WHERE NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = $1)";

static const char *
option(const Ctl *ctl, OptionId id)
{
	return ctl->values[id] != NULL ? ctl->values[id] : "";
}

/* Set transfer->tables, which is valid until the caller frees *found. */
static bool
find_tables(const Ctl *ctl, Transfer *transfer, PGresult **found, Error *error)
{
	for (int i = 0; i < ctl->n_pairs; i++)
	{
		PGresult *next = transfer_query(
			transfer->from, table_sql,
			TRANSFER_PARAMETERS(ctl->pairs[i], option(ctl, OPTION_SCHEMA), transfer->tables),
			error);

		PQclear(*found);
		if ((*found = next) == NULL)
			return false;
		if (PQntuples(next) == 0)
		{
			error_set(error, "the copy has no table \"%s\"", ctl->pairs[i]);
			error_hint(error, "%s If it was dropped earlier, create another copy.", LIST_HINT);
			return false;
		}
		if (PQntuples(next) > 1)
		{
			error_set(error, "\"%s\" can mean %s or %s", ctl->pairs[i], PQgetvalue(next, 0, 1),
					  PQgetvalue(next, 1, 1));
			error_hint(error, "Add --schema.");
			return false;
		}
		transfer->tables = PQgetvalue(next, 0, 0);
	}
	return transfer->schema[0] == '\0' ||
		   transfer_refuse_if(transfer->from, no_schema_sql, TRANSFER_PARAMETERS(transfer->schema),
							  error);
}

/* pg_dump reads no newer server, and writes for none that is older than itself. */
static void
choose_programs(const Transfer *transfer, pid_t postmaster, Settings *programs)
{
	char path[sizeof(programs->bin_dir)];
	char link[64];
	char *slash;

	if (PQserverVersion(transfer->to) / 10000 > PQserverVersion(transfer->from) / 10000)
		return;
	snprintf(path, sizeof(path), "%s", text_of(transfer->copy->note, "program"));
	if (strchr(path, '/') == NULL)
	{
		snprintf(link, sizeof(link), "/proc/%d/exe", (int) postmaster);
		memset(path, 0, sizeof(path));
		if (readlink(link, path, sizeof(path) - 1) < 0)
			return;
	}
	if ((slash = strrchr(path, '/')) == NULL)
		return;
	*slash = '\0';
	memcpy(programs->bin_dir, path, sizeof(path));
}

static bool
transfer_wanted(const Ctl *ctl, const Transfer *transfer, Error *error)
{
	bool is_table = ctl->n_pairs > 0;
	bool is_renamed = transfer->new_name[0] != '\0';
	bool is_rows = is_table && (is_renamed || ctl->flags[OPTION_DATA_ONLY]);
	bool is_database = !is_table && transfer->schema[0] == '\0';

	/* a failover must not undo what is reported as restored */
	if (!transfer_run(transfer->to, "SET synchronous_commit = on; SET client_min_messages = error",
					  error) ||
		!(is_rows		? transfer_rows(transfer, error)
		  : is_database ? transfer_database(transfer, error)
						: transfer_objects(transfer, error)))
		return false;
	if (is_table && is_renamed)
		printf("Success: the rows are in the new table \"%s\", which has no indexes, constraints "
			   "or grants\n",
			   transfer->new_name);
	else if (is_table)
		printf("Success: the %s restored\n", is_rows			? "rows are"
											 : ctl->n_pairs > 1 ? "tables are"
																: "table is");
	else
		printf("Success: %s \"%s\" is restored\n", is_database ? "database" : "schema",
			   is_renamed	 ? transfer->new_name
			   : is_database ? transfer->database
							 : transfer->schema);
	fflush(stdout);
	if (transfer->groups != NULL && !is_renamed)
		transfer_citus_sequences(transfer);
	transfer_report_empty(transfer);
	if (!is_rows && !is_database && !is_renamed)
		transfer_report_missing(transfer);
	printf("Run ANALYZE on what was restored. To remove the copy: patroni_ctl copy remove %s\n",
		   transfer->copy->name);
	return true;
}

/* In a copy of a Citus cluster: set transfer->groups if the database has the extension. */
static bool
open_groups(Transfer *transfer, const Settings *settings, bool is_part, CopyGroups *groups,
			Error *error)
{
	const Copy *copy = transfer->copy;
	json_t *workers = json_loads(text_of(copy->note, "workers"), 0, NULL);
	bool ok = false;

	if (workers == NULL)
	{
		error_set(error, "copy \"%s\" does not have all groups", copy->name);
		error_hint(error, "Unless it is being created, remove it and create it again.");
	}
	else if (!copy_has_citus(transfer->from))
		ok = true;
	else if (!is_part)
	{
		error_set(error, "cannot restore a whole database that has Citus");
		error_hint(error, "Have it created again by listing it in citus.databases, then restore "
						  "each of its schemas with --schema.");
	}
	else
	{
		transfer->groups = groups;
		ok = copy_groups_open(groups, copy, workers, settings, transfer->database, "UTF8", error);
	}
	json_decref(workers);
	return ok;
}

static bool
restore_from(const Ctl *ctl, const Settings *settings, const Copy *copy, PGconn *primary,
			 Error *error)
{
	const ScratchServer server = { .pid = copy_postmaster(copy) };
	Settings programs = *settings;
	Transfer transfer = { .copy = copy,
						  .programs = &programs,
						  .database = ctl->values[OPTION_DATABASE] != NULL
										  ? ctl->values[OPTION_DATABASE]
										  : text_of(copy->note, "database"),
						  .schema = ctl->n_pairs == 0 ? option(ctl, OPTION_SCHEMA) : "",
						  .tables = "{}",
						  .new_name = option(ctl, OPTION_NEW_NAME),
						  .is_forced = ctl->flags[OPTION_FORCE] };
	bool is_part = ctl->n_pairs > 0 || transfer.schema[0] != '\0';
	CopyGroups groups = { 0 };
	PGresult *found = NULL;
	bool ok;

	if (server.pid == 0 || transfer.database[0] == '\0')
	{
		error_set(error, "copy \"%s\" %s", copy->name,
				  server.pid == 0 ? "is not running" : "has all databases");
		error_hint(error, server.pid == 0 ? "See \"patroni_ctl copy list\"." : "Add --database.");
		return false;
	}
	ok = (transfer.from = scratch_connect(&server, settings, transfer.database, "UTF8", error)) !=
			 NULL &&
		 (!ctl->is_citus || open_groups(&transfer, settings, is_part, &groups, error)) &&
		 find_tables(ctl, &transfer, &found, error) &&
		 (transfer.to =
			  is_part ? session_open_database(primary, transfer.database, error) : primary) != NULL;
	if (ok)
		choose_programs(&transfer, server.pid, &programs);
	ok = ok && transfer_wanted(ctl, &transfer, error);
	PQclear(found);
	copy_groups_close(&groups);
	PQfinish(transfer.from);
	if (is_part)
		PQfinish(transfer.to);
	return ok;
}

static bool
restore_as_owner(const Ctl *ctl, const Settings *settings, const char *name, PGconn *primary,
				 Error *error)
{
	char parent[PATH_MAX];
	Copy copy;
	bool ok;

	if (!data_owner_enter(settings, error))
		return false;
	session_clear_environment();
	ok = copy_open(&copy, copy_parent(settings, parent), name, error) &&
		 restore_from(ctl, settings, &copy, primary, error);
	copy_close(&copy);
	data_owner_leave();
	return ok;
}

/* Bring what the valid options name from the copy to the primary.  Blocks.  Prints the outcome. */
bool
copy_restore(Ctl *ctl, const char *name)
{
	CtlCluster *cluster = cluster_load(ctl, ctl->scope);
	PGconn *primary;
	Settings settings;
	Error error;
	bool ok;

	if (cluster == NULL || !backup_load_settings(ctl, cluster->groups[0].config, &settings))
	{
		cluster_unload(cluster);
		return false;
	}
	error_clear(&error);
	primary = copy_connect_primary(&settings, &cluster->groups[0], &error);
	ok = primary != NULL && restore_as_owner(ctl, &settings, name, primary, &error);
	if (!ok && strcmp(error.detail, TRANSFER_UNKNOWN) != 0)
	{
		const Error cause = error;

		error_detail(&error, "%s%s" TRANSFER_UNCHANGED, cause.detail,
					 cause.detail[0] != '\0' ? " " : "");
	}
	PQfinish(primary);
	settings_free(&settings);
	cluster_unload(cluster);
	return ok || ctl_report(&error);
}
