/*-------------------------------------------------------------------------
 *
 * transfer_dump.c
 *      Brings back tables or a schema with pg_dump, pg_restore and psql.
 *
 * The dump is complete before the primary is touched.  psql takes the end of its input for the end
 * of a COPY, so the COMMIT is written only after pg_restore has succeeded.
 *
 * Sources: PostgreSQL's manual on these programs, and PrintTOCSummary() in pg_backup_archiver.c.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/transfer.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/text.h"

/* The text of a value of type money depends on it. */
#define SETTINGS "-c lc_monetary=C"

#define DATABASE_OPTION_MAX (COPY_CONNINFO_MAX + 16)
#define PSQL_SCRIPT_ERROR	3 /* its exit code; the transaction was rolled back */

/* In a line of "pg_restore --list".  These entries have no OID. */
#define TABLE_ATTACH "; 0 0 TABLE ATTACH "
#define INDEX_ATTACH "; 0 0 INDEX ATTACH "

/* clang-format off */
/*
 * Options of pg_dump for the tables $1, or the schema $2 and, if $3 is empty, its extensions.  It
 * reads them in the encoding of the dump, which is that of the database.
 */
static const char selection_sql[] = TRANSFER_TREE
	"SELECT word, set_config('client_encoding', getdatabaseencoding(), true) FROM ("
	"SELECT '--table=' || " TRANSFER_PATTERN("nspname") " || '.' || " TRANSFER_PATTERN("relname")
	" FROM tree JOIN pg_class USING (oid) JOIN pg_namespace n ON n.oid = relnamespace "
	"UNION ALL SELECT '--schema=' || " TRANSFER_PATTERN("$2::text") " WHERE $2 <> '' "
	"UNION ALL SELECT '--extension=' || " TRANSFER_PATTERN("extname") " FROM pg_extension "
	"JOIN pg_namespace n ON n.oid = extnamespace WHERE nspname = $2 AND $3 = '') s(word)";
/* clang-format on */

static const char obstacle_sql[] =
	"SELECT format('%s exists on the primary', name), "
	"'To add the rows to it, use --data-only. To load them into a new table, use --as.' "
	"FROM unnest($1::text[]) name WHERE to_regclass(name) IS NOT NULL "
	"UNION ALL SELECT format('schema \"%s\" exists on the primary', nspname), "
	"'Give another name with --as, or name single tables with --table.' FROM pg_namespace n "
	"WHERE nspname = $3::text OR (nspname = $2::text AND $3 = '' AND EXISTS (SELECT FROM pg_depend "
	"WHERE refclassid = n.tableoid AND refobjid = n.oid AND deptype = 'n'))";

/*
 * What precedes and what follows the dump of the schema $1.  An empty one is replaced.  To load it
 * as $2, the present one has another name during the transaction, which no other session sees.
 */
static const char frame_sql[] =
	"SELECT CASE WHEN n.oid IS NULL THEN '' WHEN $2 = '' THEN format('DROP SCHEMA %I;', nspname) "
	"ELSE format('ALTER SCHEMA %I RENAME TO %I;', nspname, aside) END, "
	"CASE WHEN $2 <> '' THEN concat(format('ALTER SCHEMA %I RENAME TO %I;', $1::text, $2), "
	"'ALTER SCHEMA ' || aside || ' RENAME TO ' || quote_ident(nspname) || ';') END "
	"FROM concat('patroni_restore_', pg_backend_pid()) aside "
	"LEFT JOIN pg_namespace n ON nspname = $1::text";

static const char single_partition_sql[] = TRANSFER_TREE
	"SELECT FROM pg_inherits JOIN pg_class c ON c.oid = inhrelid WHERE relkind IN ('r', 'p') AND "
	"relispartition AND (c.oid IN (TABLE tree) AND inhparent NOT IN (TABLE tree) OR "
	"relnamespace = to_regnamespace(quote_ident(nullif($2, ''))) AND "
	"relnamespace <> (SELECT relnamespace FROM pg_class WHERE oid = inhparent))";

/* A name with "=" would be taken for a connection string. */
static const char *
database_option(const char *name, char option[DATABASE_OPTION_MAX])
{
	char conninfo[COPY_CONNINFO_MAX];

	snprintf(option, DATABASE_OPTION_MAX, "--dbname=%s", copy_conninfo(name, conninfo));
	return option;
}

/* On the copy's volume, whose free space is watched.  Returns the descriptor, or -1. */
static int
create_file(const Transfer *transfer, char path[PATH_MAX], Error *error)
{
	int fd;

	snprintf(path, PATH_MAX, "%s/dump-XXXXXX", transfer->copy->files);
	if ((fd = mkostemp(path, O_CLOEXEC)) < 0)
		error_set(error, "could not create file \"%s\": %s", path, strerror(errno));
	return fd;
}

static bool
run_dump(const Transfer *transfer, int fd, Error *error)
{
	char path[PATH_MAX];
	char database[DATABASE_OPTION_MAX];
	char encoding[64];
	const char *const first[] = { program_path(transfer->programs, "pg_dump", path),
								  database_option(transfer->database, database),
								  "--no-password",
								  "--format=custom",
								  "--compress=1",
								  "--strict-names",
								  "--no-subscriptions",
								  "--encoding",
								  encoding };
	const size_t n_first = sizeof(first) / sizeof(first[0]);
	const char **words;
	PGresult *exclusions = NULL;
	PGresult *selection;
	size_t count = n_first;
	bool ok;

	snprintf(encoding, sizeof(encoding), "%s",
			 PQparameterStatus(transfer->from, "server_encoding"));
	selection = transfer_query(
		transfer->from, selection_sql,
		TRANSFER_PARAMETERS(transfer->tables, transfer->schema, transfer->new_name), error);
	if (selection == NULL || (transfer->groups != NULL &&
							  (exclusions = transfer_citus_exclusions(transfer, error)) == NULL))
	{
		PQclear(selection);
		return false;
	}
	words = calloc(n_first + (size_t) (PQntuples(selection) + PQntuples(exclusions)) + 1,
				   sizeof(*words));
	if (words == NULL)
		ok = error_set(error, "out of memory");
	else
	{
		memcpy(words, first, sizeof(first));
		for (int i = 0; i < PQntuples(selection); i++)
			words[count++] = PQgetvalue(selection, i, 0);
		for (int i = 0; i < PQntuples(exclusions); i++)
			words[count++] = PQgetvalue(exclusions, i, 0);
		ok = program_run(&(Program){ .words = words,
									 .output_fd = fd,
									 .directory = "/",
									 .death_signal = SIGTERM,
									 .session = transfer->from,
									 .settings = SETTINGS },
						 error) == 0;
	}
	free(words);
	PQclear(exclusions);
	PQclear(selection);
	return ok;
}

/*
 * Dump the tables, the schema or else the database into a file without a name.  Blocks.  Returns
 * its descriptor, which the caller closes, or -1 with "error".
 */
int
transfer_dump(const Transfer *transfer, Error *error)
{
	char path[PATH_MAX];
	int fd = create_file(transfer, path, error);

	if (fd < 0)
		return -1;
	(void) unlink(path);
	printf("Dumping from copy \"%s\".\n", transfer->copy->name);
	if (run_dump(transfer, fd, error))
	{
		printf("Loading %.1f MB of compressed data%s into the primary.\n",
			   (double) lseek(fd, 0, SEEK_END) / (1 << 20),
			   transfer->groups != NULL ? " and the rows of the shards" : "");
		return fd;
	}
	close(fd);
	return -1;
}

/* "second" may be NULL. */
static bool
run_restore(const Transfer *transfer, int dump_fd, int output_fd, const char *first,
			const char *second, Error *error)
{
	char path[PATH_MAX];

	if (lseek(dump_fd, 0, SEEK_SET) != 0)
		return error_set(error, "could not read the dump: %s", strerror(errno));
	return program_run(&(Program){ .words = PROGRAM_WORDS(
									   program_path(transfer->programs, "pg_restore", path),
									   "--no-password", "--exit-on-error", first, second),
								   .input_fd = dump_fd,
								   .output_fd = output_fd,
								   .directory = "/",
								   .death_signal = SIGTERM,
								   .session = transfer->to,
								   .settings = SETTINGS },
					   error) == 0;
}

/* The pass in which an entry of "pg_restore --list" is loaded.  "entry" follows its number. */
typedef enum Pass
{
	PASS_FIRST,
	PASS_LAST,
	PASS_NEVER,
} Pass;
typedef Pass (*ChoosePass)(const char *entry);

/*
 * A partition gets the indexes of an existing parent when it is attached, and then could not get
 * those of the dump.  So it is attached last, which also finds the indexes that belong together.
 */
static Pass
attach_last(const char *entry)
{
	return text_after(entry, INDEX_ATTACH) != NULL	 ? PASS_NEVER
		   : text_after(entry, TABLE_ATTACH) != NULL ? PASS_LAST
													 : PASS_FIRST;
}

/*
 * With Citus, a table is created as a local one with its indexes, then distributed and loaded.  These
 * entries would prevent that, or need the rows.
 */
static Pass
after_shards(const char *entry)
{
	const char *type = entry + strspn(entry, "; 0123456789");
	bool is_comment = text_after(type, "COMMENT ") != NULL;

	return text_after(type, "FK CONSTRAINT ") != NULL || text_after(type, "TRIGGER ") != NULL ||
				   text_after(type, "MATERIALIZED VIEW DATA ") != NULL ||
				   (is_comment &&
					(strstr(type, " CONSTRAINT ") != NULL || strstr(type, " TRIGGER ") != NULL))
			   ? PASS_FIRST
			   : PASS_NEVER;
}

static Pass
before_shards(const char *entry)
{
	return after_shards(entry) == PASS_NEVER ? PASS_FIRST : PASS_NEVER;
}

static Pass
before_shards_attach_last(const char *entry)
{
	return after_shards(entry) == PASS_NEVER ? attach_last(entry) : PASS_NEVER;
}

/* The entries of pg_cron that are in no schema.  They have two OIDs before their type. */
static Pass
without_cron(const char *entry)
{
	const char *type = entry + strspn(entry, "; 0123456789");

	return text_after(type, "EXTENSION - pg_cron ") != NULL ||
				   text_after(type, "COMMENT - EXTENSION pg_cron ") != NULL ||
				   text_after(type, "ACL - SCHEMA cron ") != NULL
			   ? PASS_NEVER
			   : PASS_FIRST;
}

static bool
rewrite_list(const char *path, ChoosePass choose, Error *error)
{
	char *list = file_read(path, (size_t) 1 << 30, NULL);
	FILE *file = list != NULL ? fopen(path, "we") : NULL;
	size_t length = list != NULL ? strlen(list) : 0;
	bool ok = file != NULL;

	for (size_t i = 0; i < length; i++)
		if (list[i] == '\n')
			list[i] = '\0';
	for (Pass pass = PASS_FIRST; file != NULL && pass < PASS_NEVER; pass++)
		for (const char *line = list; line < list + length; line += strlen(line) + 1)
			if (choose(line + strspn(line, "0123456789")) == pass)
				ok &= fprintf(file, "%s\n", line) > 0;
	free(list);
	return (file != NULL && fclose(file) == 0 && ok) ||
		   error_set(error, "could not write file \"%s\": %s", path, strerror(errno));
}

/* Like run_restore(), with the entries that "choose" and the option "filter", or NULL, leave. */
static bool
run_with_list(const Transfer *transfer, int dump_fd, int output_fd, const char *target,
			  const char *filter, ChoosePass choose, Error *error)
{
	char path[PATH_MAX];
	char option[PATH_MAX + 16];
	int fd = create_file(transfer, path, error);
	bool ok;

	if (fd < 0)
		return false;
	snprintf(option, sizeof(option), "--use-list=%s", path);
	ok = run_restore(transfer, dump_fd, fd, "--list", filter, error) &&
		 rewrite_list(path, choose, error) &&
		 run_restore(transfer, dump_fd, output_fd, target, option, error);
	close(fd);
	(void) unlink(path);
	return ok;
}

/* The number of rows that a query returns in the copy, or -1 with "error". */
static int
count_rows(const Transfer *transfer, const char *sql, const char *const *parameters, Error *error)
{
	PGresult *result = transfer_query(transfer->from, sql, parameters, error);
	int count = result != NULL ? PQntuples(result) : -1;

	PQclear(result);
	return count;
}

/*
 * Load a dump into a database of the primary, in many transactions.  pg_cron is left out, because
 * it can be created only in the database that cron.database_name names.  False: see "error".
 */
bool
transfer_load_database(const Transfer *transfer, int dump_fd, const char *database, Error *error)
{
	char option[DATABASE_OPTION_MAX];
	int count =
		count_rows(transfer, "SELECT FROM pg_extension WHERE extname = 'pg_cron'", NULL, error);

	(void) database_option(database, option);
	if (count <= 0)
		return count == 0 && run_restore(transfer, dump_fd, 0, option, NULL, error);
	return run_with_list(transfer, dump_fd, 0, option, "--exclude-schema=cron", without_cron,
						 error);
}

static bool
write_citus_script(const Transfer *transfer, int dump_fd, int output_fd, ChoosePass first,
				   Error *error)
{
	int fd = fcntl(output_fd, F_DUPFD_CLOEXEC, 0);
	FILE *script = fd >= 0 ? fdopen(fd, "w") : NULL;
	bool ok;

	if (script == NULL)
	{
		if (fd >= 0)
			close(fd);
		return error_set(error, "could not write to psql: %s", strerror(errno));
	}
	ok = dprintf(output_fd, TRANSFER_CITUS_SETTINGS "\n") > 0 &&
		 run_with_list(transfer, dump_fd, output_fd, "--file=-", NULL, first, error) &&
		 transfer_citus_script(transfer, script, error);
	if (fclose(script) != 0 && ok)
		ok = error_set(error, "could not write to psql: %s", strerror(errno));
	return ok && run_with_list(transfer, dump_fd, output_fd, "--file=-", NULL, after_shards, error);
}

/* Write the dump as SQL. */
static bool
write_script(const Transfer *transfer, int dump_fd, int output_fd, Error *error)
{
	int count = count_rows(transfer, single_partition_sql,
						   TRANSFER_PARAMETERS(transfer->tables, transfer->schema), error);

	if (count >= 0 && transfer->groups != NULL)
		return write_citus_script(transfer, dump_fd, output_fd,
								  count > 0 ? before_shards_attach_last : before_shards, error);
	if (count <= 0)
		return count == 0 && run_restore(transfer, dump_fd, output_fd, "--file=-", NULL, error);
	return run_with_list(transfer, dump_fd, output_fd, "--file=-", NULL, attach_last, error);
}

/* "frame" is the result of frame_sql, "privileges" that of transfer_default_privileges(). */
static bool
load(const Transfer *transfer, int dump_fd, const PGresult *frame, const PGresult *privileges,
	 Error *error)
{
	char path[PATH_MAX];
	char database[DATABASE_OPTION_MAX];
	bool is_sent;
	int ends[2];
	pid_t psql;
	int code;

	if (pipe2(ends, O_CLOEXEC) != 0)
		return error_set(error, "could not create pipe: %s", strerror(errno));
	psql = program_start(
		&(Program){ .words = PROGRAM_WORDS(program_path(transfer->programs, "psql", path),
										   database_option(transfer->database, database), "-Xqw",
										   "--set=ON_ERROR_STOP=1"),
					.input_fd = ends[0],
					.output_fd = PROGRAM_NO_FILE,
					.directory = "/",
					.death_signal = SIGTERM,
					.session = transfer->to,
					.settings = SETTINGS " -c client_min_messages=warning" },
		error);
	close(ends[0]);
	(void) signal(SIGPIPE, SIG_IGN);
	is_sent = psql > 0 &&
			  dprintf(ends[1], "SET client_encoding = UTF8;\nBEGIN;\n%s%s\n",
					  PQgetvalue(privileges, 0, 0), PQgetvalue(frame, 0, 0)) > 0 &&
			  write_script(transfer, dump_fd, ends[1], error) &&
			  dprintf(ends[1], "SET client_encoding = UTF8;\n%s%s\nCOMMIT;\n",
					  PQgetvalue(frame, 0, 1), PQgetvalue(privileges, 0, 1)) > 0;
	close(ends[1]);
	code = program_wait(psql);
	if (psql > 0 && code != 0)
		error_set(error, "\"%s\" failed with exit code %d", path, code);
	if (is_sent && code != 0 && code != PSQL_SCRIPT_ERROR)
		error_detail(error, TRANSFER_UNKNOWN);
	return is_sent && code == 0;
}

/* Create the tables or the schema on the primary, in one transaction.  Blocks.  False: see "error". */
bool
transfer_objects(const Transfer *transfer, Error *error)
{
	PGresult *frame = NULL;
	PGresult *privileges = NULL;
	int fd = -1;
	bool ok =
		transfer_refuse_if(
			transfer->to, obstacle_sql,
			TRANSFER_PARAMETERS(transfer->tables, transfer->schema, transfer->new_name), error) &&
		(fd = transfer_dump(transfer, error)) >= 0 &&
		(frame = transfer_query(transfer->to, frame_sql,
								TRANSFER_PARAMETERS(transfer->schema, transfer->new_name),
								error)) != NULL &&
		(privileges = transfer_default_privileges(transfer, error)) != NULL &&
		load(transfer, fd, frame, privileges, error);

	PQclear(privileges);
	PQclear(frame);
	if (fd >= 0)
		close(fd);
	return ok;
}
