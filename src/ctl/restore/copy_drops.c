/*-------------------------------------------------------------------------
 *
 * copy_drops.c
 *      patroni_ctl copy drops: lists the recent commits that dropped or truncated something.
 *
 * It reads the archive, so whatever it lists can be recovered.  Names that are not in the WAL come
 * from the primary, and those of dropped databases from the newest backup's manifest.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/copy.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "cluster/fields.h"
#include "cluster/records/dropped.h"
#include "cluster/records/restore_plan.h"
#include "cluster/text.h"
#include "ctl/backup/backup.h"
#include "ctl/local_server.h"
#include "ctl/restore/archive_reader.h"
#include "ctl/restore/wal_drops.h"
#include "postgres/data_owner.h"
#include "postgres/drop_note.h"
#include "postgres/session.h"

#define RECORD_BYTES_MAX (16 << 20)
#define PROGRESS_MS		 5000
#define NAMES_WIDTH		 30 /* bytes after which the next name begins a new line */

/*
 * The columns of a row.  Until name_rows(), the database is an OID, and the tables can be an object
 * with the locked relations.
 */
#define COLUMN_TIME		0
#define COLUMN_DATABASE 1
#define COLUMN_TABLES	3
#define COLUMN_LSN		4
#define COLUMN_DETAIL	5

static const char *const changes[] = { [DROP_TRUNCATE] = "truncate",
									   [DROP_REWRITE] = "rewrite",
									   [DROP_RELATION] = "drop",
									   [DROP_DATABASE] = "drop database" };

/* The tables among the relations $1, and whether all of them exist and none is a table. */
static const char tables_sql[] =
	"SELECT names, names IS NULL AND known "
	"FROM (SELECT string_agg(c.oid::regclass::text, ', ' ORDER BY c.oid) "
	"FILTER (WHERE relkind IN ('r', 'p', 'm')) AS names, bool_and(c.oid IS NOT NULL) AS known "
	"FROM json_object_keys($1::json) key LEFT JOIN pg_class c ON c.oid = key::oid) s";

typedef struct Listing
{
	const Ctl *ctl;
	const ClusterView *view;
	Settings source; /* the member's, with a directory of its own for pgBackRest */
	Recovery recovery;
	ArchiveReader reader;
	WalDrops drops;
	PGconn *primary; /* NULL = none */
	int64_t since_us;
	int64_t first_us; /* of the commits that were read; 0 = none */
	int64_t last_us;
	bool is_probing; /* only the first commit of a segment is wanted */
	bool has_gap;
	int64_t progress_ms;
	json_t *rows;
} Listing;

/* Recovery.progress.  The standard output may be JSON. */
static bool
show_progress(void *context, const char *text)
{
	Listing *listing = context;

	if (clock_now_ms() >= listing->progress_ms)
	{
		fprintf(stderr, "  %s\n", text);
		listing->progress_ms = clock_now_ms() + PROGRESS_MS;
	}
	return true;
}

static int
compare_oids(const void *a, const void *b)
{
	unsigned long left = strtoul(*(const char *const *) a, NULL, 10);
	unsigned long right = strtoul(*(const char *const *) b, NULL, 10);

	return (left > right) - (left < right);
}

/* A partition is implied if the same has happened to its parent, and an index by its table. */
static bool
is_listed(const json_t *notes, const json_t *note, bool wants_indexes)
{
	int64_t kind = dropped_kind(note);
	int64_t parents_kind = number_of(json_object_get(notes, dropped_parent(note)), "kind");

	return kind != DROP_NOTE_INCIDENTAL && (kind == DROP_NOTE_INDEX) == wants_indexes &&
		   parents_kind != DROP_NOTE_DROPPED && parents_kind != kind;
}

/* A new string with the names of the tables or indexes in Drop.notes, by OID.  NULL: there are none. */
static json_t *
noted_names(const json_t *notes, bool wants_indexes)
{
	const char **oids = calloc(json_object_size(notes) + 1, sizeof(*oids));
	json_t *names = NULL;
	size_t count = 0;
	char *text = NULL;
	const char *oid;
	json_t *note;
	size_t size;
	FILE *list;

	json_object_foreach((json_t *) notes, oid, note)
	{
		if (oids != NULL && is_listed(notes, note, wants_indexes))
			oids[count++] = oid;
	}
	if (count > 0 && (list = open_memstream(&text, &size)) != NULL)
	{
		qsort(oids, count, sizeof(*oids), compare_oids);
		for (size_t i = 0; i < count; i++)
			fprintf(list, "%s%s", i > 0 ? ", " : "",
					text_of(json_object_get(notes, oids[i]), "name"));
		if (fclose(list) == 0)
			names = json_string(text);
	}
	free(text);
	free(oids);
	return names;
}

/* A new string that tells rows without names apart.  DROP locks the relation that it names first. */
static json_t *
detail_of(const Drop *drop)
{
	const char *first = json_object_iter_key(json_object_iter((json_t *) drop->locked));
	const char *unit = drop->n_files == 1 ? "file" : "files";
	json_t *indexes = noted_names(drop->notes, true);
	json_t *detail;

	if (drop->kind == DROP_DATABASE)
		detail = json_string("");
	else if (indexes != NULL)
		detail = json_sprintf("%u %s, index %s", drop->n_files, unit, json_string_value(indexes));
	else if (drop->kind == DROP_RELATION && drop->notes == NULL && first != NULL)
		detail = json_sprintf("%u %s, OID %s", drop->n_files, unit, first);
	else
		detail = json_sprintf("%u %s", drop->n_files, unit);
	json_decref(indexes);
	return detail;
}

/* WalDrops.visit */
static void
add_row(void *context, const Drop *drop)
{
	Listing *listing = context;
	json_t *tables;
	char time[48];
	char lsn[24];

	/* a shared catalog has no database, and gets new files only by REINDEX or VACUUM FULL */
	if (drop->wall_us < listing->since_us || (drop->database == 0 && drop->kind != DROP_RELATION))
		return;
	when_to_text(&(When){ .wall_us = drop->wall_us }, time);
	lsn_to_text(drop->before, lsn);
	tables = drop->kind != DROP_REWRITE ? noted_names(drop->notes, false) : NULL;
	if (tables == NULL && (drop->kind == DROP_TRUNCATE || drop->kind == DROP_REWRITE))
		tables = json_incref((json_t *) drop->locked);
	json_array_append_new(listing->rows,
						  json_pack("[s, o, s, o?, s, o]", time, json_sprintf("%u", drop->database),
									changes[drop->kind], tables, lsn, detail_of(drop)));
}

/* WalScan.visit */
static void
visit_record(void *context, const WalRecord *record)
{
	Listing *listing = context;

	if (record->start >= listing->reader.branch || listing->reader.is_done)
		return;
	if (record->kind == WAL_RECORD_END_OF_TRANSACTION)
	{
		if (listing->first_us == 0)
			listing->first_us = record->wall_us;
		listing->last_us = record->wall_us;
		listing->reader.is_done = listing->is_probing;
	}
	if (!listing->is_probing)
		wal_drops_read(&listing->drops, record);
}

static void
seek(Listing *listing, uint64_t segment)
{
	wal_scan_seek(&listing->reader.scan, segment * listing->reader.scan.segment_bytes);
	listing->reader.is_done = false;
}

/* Is the segment missing, as after its expiry, or does it begin before the period? */
static bool
is_too_early(Listing *listing, uint64_t segment)
{
	Error ignored;

	seek(listing, segment);
	listing->first_us = 0;
	return !archive_reader_next(&listing->reader, &ignored) ||
		   (listing->first_us != 0 && listing->first_us < listing->since_us);
}

/* The last segment that is too early, or 0.  The steps back double, and are then halved. */
static uint64_t
find_start(Listing *listing, uint64_t last)
{
	uint64_t late = last + 1;
	uint64_t early = last;

	listing->is_probing = true;
	for (uint64_t step = 1; early > 0 && !is_too_early(listing, early); step *= 2)
	{
		late = early;
		early = early > step ? early - step : 0;
	}
	while (late - early > 1)
	{
		uint64_t middle = early + (late - early) / 2;

		if (is_too_early(listing, middle))
			early = middle;
		else
			late = middle;
	}
	listing->is_probing = false;
	listing->first_us = listing->last_us = 0;
	return early;
}

static void
read_period(Listing *listing, Lsn end)
{
	ArchiveReader *reader = &listing->reader;
	uint32_t bytes = reader->scan.segment_bytes;
	uint64_t first = find_start(listing, end / bytes);

	reader->range = (WalExtent){ .segment_bytes = bytes, .first = first * bytes, .last = end };
	seek(listing, first);
	for (uint64_t segment = first; segment <= end / bytes; segment++)
	{
		Error why;

		if (archive_reader_next(reader, &why))
			continue;
		if (segment > first && !listing->has_gap)
			ctl_warn("the list may be incomplete: %s", why.message);
		listing->has_gap |= segment > first;
		seek(listing, segment + 1);
	}
}

/* {OID: name} of the databases in the plan's backup; its section [db] has lines NAME={JSON}. */
static json_t *
databases_of_backup(const Listing *listing)
{
	json_t *names = json_pack("{}");
	char stanza[BACKUP_STANZA_MAX];
	char path[PATH_MAX];
	char *text;
	char *rest;
	Error ignored;

	snprintf(path, sizeof(path), "backup/%s/%s/backup.manifest",
			 pgbackrest_stanza(&listing->source, stanza), plan_label(listing->recovery.plan));
	text = pgbackrest_output(&listing->source, PROGRAM_WORDS("repo-get", path), &ignored);
	rest = text != NULL ? strstr(text, "\n[db]\n") : NULL;
	if (rest != NULL)
		rest += strlen("\n[db]\n");
	for (char *line; (line = strsep(&rest, "\n")) != NULL && line[0] != '\0';)
	{
		char *value = strstr(line, "={\"db-id\":");
		char oid[16];

		if (value != NULL && sscanf(value, "={\"db-id\":%15[0-9]", oid) == 1)
			json_object_set_new(names, oid, json_stringn(line, (size_t) (value - line)));
	}
	free(text);
	return names;
}

/* Replace the locked relations of a row with names.  False: only indexes or sequences got new files. */
static bool
name_tables(json_t *row, PGconn *conn)
{
	char *locked = json_dumps(json_array_get(row, COLUMN_TABLES), JSON_COMPACT);
	PGresult *result =
		locked != NULL && conn != NULL ? local_server_query(conn, tables_sql, locked, NULL) : NULL;
	bool is_harmless = result != NULL && PQgetvalue(result, 0, 1)[0] == 't';

	json_array_set_new(row, COLUMN_TABLES,
					   cluster_json_text(result != NULL ? PQgetvalue(result, 0, 0) : ""));
	PQclear(result);
	free(locked);
	return !is_harmless;
}

/* Returns the name of the last row's database, which the caller frees; NULL = unknown. */
static json_t *
name_rows(const Listing *listing)
{
	PGresult *current = PQexec(listing->primary, "SELECT oid, datname FROM pg_database");
	json_t *names = databases_of_backup(listing);
	json_t *last = NULL;
	PGconn *conn = NULL;

	for (int i = 0; i < PQntuples(current); i++)
		json_object_set_new(names, PQgetvalue(current, i, 0),
							cluster_json_text(PQgetvalue(current, i, 1)));
	for (size_t i = 0; i < json_array_size(listing->rows);)
	{
		json_t *row = json_array_get(listing->rows, i);
		const char *oid = json_string_value(json_array_get(row, COLUMN_DATABASE));
		json_t *name = json_object_get(names, oid);
		bool has_tables = name != NULL && json_is_object(json_array_get(row, COLUMN_TABLES));

		if (has_tables && listing->primary != NULL &&
			(conn == NULL || strcmp(PQdb(conn), json_string_value(name)) != 0))
		{
			PQfinish(conn);
			conn = session_open_database(listing->primary, json_string_value(name), NULL);
		}
		if (!json_is_string(json_array_get(row, COLUMN_TABLES)) &&
			!name_tables(row, has_tables ? conn : NULL))
		{
			json_array_remove(listing->rows, i);
			continue;
		}
		json_array_set_new(row, COLUMN_DATABASE,
						   name != NULL ? json_incref(name) : json_sprintf("OID %s", oid));
		last = name;
		i++;
	}
	json_incref(last);
	PQfinish(conn);
	PQclear(current);
	json_decref(names);
	return last;
}

/* A worker whose clock is behind has committed its part "before" the coordinator. */
static void
print_citus_target(const json_t *row)
{
	char time[48];
	When when;

	if (!when_parse(json_string_value(json_array_get(row, COLUMN_TIME)), 0, &when))
		return;
	when_to_text(&(When){ .wall_us = when.wall_us - 1000000 }, time);
	copy_print_option(stdout, "--time", time);
}

/* Break a long list of names into lines.  A comma between double quotes is a part of a name. */
static void
wrap_names(json_t *cell)
{
	char *text = json_is_string(cell) ? strdup(json_string_value(cell)) : NULL;
	const char *line = text;
	bool is_quoted = false;

	for (char *next = text; next != NULL && *next != '\0'; next++)
	{
		is_quoted ^= *next == '"';
		if (!is_quoted && next[0] == ',' && next[1] == ' ' && next - line > NAMES_WIDTH)
		{
			next[1] = '\n';
			line = next + 2;
		}
	}
	json_string_set(cell, text);
	free(text);
}

/* Scripts read the LSN as the last column of "tsv", so that format has no detail. */
static void
print_rows(const char *format, json_t *rows)
{
	json_t *columns =
		json_pack("[s, s, s, s, s, s]", "Time", "Database", "Change", "Tables", "LSN", "Detail");
	bool has_detail = strcmp(format, "tsv") != 0;

	if (!has_detail)
		json_array_remove(columns, COLUMN_DETAIL);
	for (size_t i = 0; i < json_array_size(rows); i++)
	{
		json_t *row = json_array_get(rows, i);

		if (!has_detail)
			json_array_remove(row, COLUMN_DETAIL);
		if (strcmp(format, "pretty") == 0)
		{
			wrap_names(json_array_get(row, COLUMN_TABLES));
			wrap_names(json_array_get(row, COLUMN_DETAIL));
		}
	}
	ctl_print_rows(format, NULL, columns, "llllll", rows, "\t");
	json_decref(columns);
}

static void
print_list(const Ctl *ctl, const Listing *listing, const char *database)
{
	const char *format = ctl->values[OPTION_FORMAT] != NULL ? ctl->values[OPTION_FORMAT] : "pretty";
	const json_t *last = json_array_get(listing->rows, json_array_size(listing->rows) - 1);
	int64_t first_us =
		listing->first_us > listing->since_us ? listing->first_us : listing->since_us;
	char first[48];
	char end[48];

	print_rows(format, listing->rows);
	if (strcmp(format, "pretty") != 0)
		return;
	when_to_text(&(When){ .wall_us = first_us }, first);
	when_to_text(&(When){ .wall_us = listing->last_us }, end);
	if (listing->last_us >= first_us)
		printf("This covers the commits from %s to %s.\n", first, end);
	puts("To look further back, add an option such as --since '1 day ago'.");
	if (last == NULL)
		return;
	puts(ctl->is_citus
			 ? "To open a copy of the state one second before the last row, as clocks differ:"
			 : "To open a copy of the state just before the last row, or with its LSN before "
			   "another:");
	copy_print_command(stdout, ctl, "create");
	copy_print_option(stdout, "--database", database != NULL ? database : "");
	if (ctl->is_citus)
		print_citus_target(last);
	else
		copy_print_option(stdout, "--lsn", json_string_value(json_array_get(last, COLUMN_LSN)));
	copy_print_option(stdout, "--repository",
					  ctl->values[OPTION_REPOSITORY] != NULL ? ctl->values[OPTION_REPOSITORY] : "");
	copy_print_option(
		stdout, "--timeline",
		ctl->values[OPTION_TARGET_TIMELINE] != NULL ? ctl->values[OPTION_TARGET_TIMELINE] : "");
	puts(plan_source_options(listing->recovery.plan));
}

/* BackupProbe for a Listing.  The member's pgbackrest.conf may name another repository. */
static bool
search(const Settings *source, void *context, Error *error)
{
	Listing *listing = context;
	json_t *plan = listing->recovery.plan;
	ArchiveReader *reader = &listing->reader;
	ControlFile control;
	json_t *database;
	Lsn end;

	if (!restore_plan(plan, source, listing->view, error) ||
		!restore_plan_revise(plan, source, false, &reader->history, error))
		return error_wrap(error, "cannot read \"%s\"", backup_repository(source));
	if (!restore_is_same_system(source->data_dir, plan) ||
		!control_file_load(source->data_dir, &control, error))
	{
		error_set(error, "this member has no data of the cluster whose WAL is in the repository");
		error_hint(error, "Run the command on a member of that cluster.");
		return false;
	}
	reader->scan = (WalScan){ .page_bytes = control.wal_block_size,
							  .segment_bytes = control.wal_segment_size,
							  .visit = visit_record,
							  .context = listing,
							  .buffer = malloc(RECORD_BYTES_MAX),
							  .buffer_bytes = RECORD_BYTES_MAX };
	if (reader->scan.buffer == NULL)
		return error_set(error, "out of memory");
	listing->drops = (WalDrops){ .major = plan_major(plan), .visit = add_row, .context = listing };
	end = wal_segment_start(plan_last_segment(plan), control.wal_segment_size);
	if (listing->recovery.minimum_lsn > end + control.wal_segment_size)
		ctl_warn("the list may be incomplete: the primary's last WAL is not archived yet");
	read_period(listing, end);
	if (reader->obstacle.message[0] != '\0' && listing->last_us == 0)
	{
		*error = reader->obstacle;
		return false;
	}
	/* the search for the beginning may have taken it for an expired segment */
	if (reader->obstacle.message[0] != '\0' && !listing->has_gap)
		ctl_warn("the list may be incomplete: %s", reader->obstacle.message);
	if (listing->last_us == 0)
		return error_set(error, "could not read any commit from the archived WAL");
	database = name_rows(listing);
	print_list(listing->ctl, listing, json_string_value(database));
	json_decref(database);
	return true;
}

static bool
list(const CtlGroup *group, Listing *listing)
{
	Error error;
	bool ok;

	error_clear(&error);
	if (!plan_is_detached(listing->recovery.plan))
	{
		listing->primary = copy_connect_primary(&listing->source, group, &error);
		listing->recovery.minimum_lsn = copy_archive_recent_wal(listing->primary, &error);
	}
	if (!data_owner_enter(&listing->source, &error))
		return ctl_report(&error);
	ok = backup_with_private_config(&listing->source, search, listing, &error);
	data_owner_leave();
	return ok || ctl_report(&error);
}

/*
 * Print the drops since a time, in microseconds since 1970.  "request" is borrowed, and may name a
 * timeline.  Blocks.  Prints its errors.
 */
bool
copy_drops(Ctl *ctl, int64_t since_us, json_t *request)
{
	CtlCluster *cluster = cluster_load(ctl, ctl->scope);
	Listing listing = { .since_us = since_us, .progress_ms = clock_now_ms() + PROGRESS_MS };
	bool ok;

	if (cluster == NULL)
		return false;
	listing.ctl = ctl;
	listing.view = &cluster->groups[0].view;
	listing.rows = json_array();
	listing.recovery =
		(Recovery){ .plan = json_pack("{s:{s:s}}", KEY_OF(plan, request), "kind", "latest"),
					.progress = show_progress,
					.context = &listing,
					.damage = json_object() };
	json_object_update_missing(plan_request(listing.recovery.plan), request);
	listing.reader = (ArchiveReader){ .recovery = &listing.recovery, .source = &listing.source };
	ok = backup_load_settings(ctl, cluster->groups[0].config, &listing.source) &&
		 restore_choose_source(ctl, cluster, &listing.source, listing.recovery.plan) &&
		 list(&cluster->groups[0], &listing);
	backup_report_damage(cluster->store, listing.recovery.damage);
	PQfinish(listing.primary);
	wal_drops_free(&listing.drops);
	free(listing.reader.scan.buffer);
	free(listing.reader.history.entries);
	json_decref(listing.recovery.plan);
	json_decref(listing.rows);
	settings_free(&listing.source);
	cluster_unload(cluster);
	return ok;
}
