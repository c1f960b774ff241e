/*-------------------------------------------------------------------------
 *
 * restore_plan.c
 *      Chooses the timeline and the backup for a recovery target.  Changes nothing.
 *
 * Sources: the output of pgBackRest's "info --output=json", the layout of its repository, and the
 * sections [backup:target] and [target:file] of backup.manifest (repository format 5).
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "postgres/history_load.h"

typedef struct Planner
{
	json_t *plan;
	const json_t *request;
	const Settings *settings;
	json_t *info;
	const json_t *database; /* of info.db */
	const json_t *archive;	/* of info.archive */
	int64_t target_us;		/* INT64_MAX unless the target is a time */
	Lsn target_lsn;			/* UINT64_MAX unless it is a position */
	uint32_t timeline;
	RestoreHistory history; /* of that timeline */
} Planner;

/* Replace "history", which must be initialized, with the entries of a timeline history file. */
bool
restore_history_parse(const char *text, RestoreHistory *history, Error *error)
{
	int n_lines = history_count_lines(text);

	free(history->entries);
	history->entries = calloc((size_t) n_lines + 1, sizeof(TimelineHistory));
	history->count = history->entries != NULL ? history_parse(text, history->entries, n_lines) : 0;
	return history->count > 0 || error_set(error, "could not parse a timeline history file");
}

static Lsn
lsn_of(const char *text)
{
	unsigned high;
	unsigned low;

	return sscanf(text, "%X/%X", &high, &low) == 2 ? (Lsn) high << 32 | low : 0;
}

/* Of a WAL segment or a history file; 0 for any other name. */
static uint32_t
timeline_of(const char *file_name)
{
	unsigned timeline;

	return sscanf(file_name, "%8X", &timeline) == 1 ? timeline : 0;
}

static bool
belongs_to(const json_t *item, const json_t *database)
{
	return number_of(json_object_get(item, "database"), "id") == number_of(database, "id");
}

static const json_t *
find_item(const json_t *info, const char *list, const json_t *database)
{
	const json_t *item;
	size_t i;

	json_array_foreach(json_object_get(info, list), i, item)
	{
		if (belongs_to(item, database))
			return item;
	}
	return NULL;
}

/* A stanza has a "database" for each major upgrade.  Take the cluster's, or else the newest. */
static bool
choose_database(Planner *planner, const ClusterView *view, Error *error)
{
	const json_t *database;
	bool has_own = false;
	size_t i;

	json_array_foreach(json_object_get(planner->info, "db"), i, database)
	{
		char identifier[32];
		bool is_own;

		snprintf(identifier, sizeof(identifier), "%" PRId64, number_of(database, "system-id"));
		is_own = strcmp(identifier, view->system_identifier) == 0;
		if (is_own && !has_own)
			planner->database = NULL;
		has_own |= is_own;
		if (is_own != has_own || find_item(planner->info, "backup", database) == NULL)
			continue;
		planner->database = database;
		json_object_update_new(planner->plan,
							   json_pack("{s:s, s:b, s:i}", "identifier", identifier,
										 "is_other_system", !is_own, "major",
										 (int) strtol(text_of(database, "version"), NULL, 10)));
	}
	if (planner->database == NULL)
		return error_set(error, "the repository has no backup of this cluster");
	planner->archive = find_item(planner->info, "archive", planner->database);
	return planner->archive != NULL ||
		   error_set(error, "the repository has no WAL of this cluster");
}

static bool
load_history(Planner *planner, uint32_t timeline, Error *error)
{
	char path[PATH_MAX];
	char *text;
	bool ok;

	planner->timeline = timeline;
	planner->history.count = 0;
	if (timeline == 1)
		return true;
	snprintf(path, sizeof(path), "archive/%s/%s/%08X.history", text_of(planner->info, "name"),
			 text_of(planner->archive, "id"), timeline);
	text = pgbackrest_output(planner->settings, (const char *[]){ "repo-get", path, NULL }, error);
	ok = text != NULL && restore_history_parse(text, &planner->history, error);
	free(text);
	if (ok)
		return true;
	error_hint(error, "Check that archiving works, or choose another timeline with --timeline.");
	return error_wrap(error, "could not read the history of timeline %u from the repository",
					  timeline);
}

/* 0 after an error. */
static uint32_t
highest_timeline(const Planner *planner, Error *error)
{
	char path[PATH_MAX];
	uint32_t highest = 1;
	char *text;
	char *rest;

	snprintf(path, sizeof(path), "archive/%s/%s", text_of(planner->info, "name"),
			 text_of(planner->archive, "id"));
	text = pgbackrest_output(planner->settings, (const char *[]){ "repo-ls", path, NULL }, error);
	if (text == NULL)
		return 0;
	for (char *name = strtok_r(text, "\n", &rest); name != NULL; name = strtok_r(NULL, "\n", &rest))
		if (timeline_of(name) > highest)
			highest = timeline_of(name);
	free(text);
	return highest;
}

/* The timeline that the first restore after the target time has left; 0 = there was none. */
static uint32_t
timeline_at_target(const Planner *planner)
{
	for (int i = 0; i < planner->history.count; i++)
	{
		char time[48];
		unsigned left;
		When when;

		if (sscanf(planner->history.entries[i].reason, RESTORE_REASON_SCAN, time, &left) == 2 &&
			when_parse(time, 0, &when) && when.wall_us > planner->target_us &&
			left < planner->timeline)
			return left;
	}
	return 0;
}

static bool
choose_timeline(Planner *planner, const ClusterView *view, Error *error)
{
	const Member *leader = cluster_find_member(view, view->leader);
	uint32_t wanted = (uint32_t) number_of(planner->request, "timeline");
	uint32_t highest = highest_timeline(planner, error);
	uint32_t current = highest;

	if (highest == 0)
		return false;
	if (leader != NULL && leader->timeline != 0 &&
		!json_is_true(json_object_get(planner->plan, "is_other_system")))
		current = leader->timeline;
	if (!load_history(planner, wanted != 0 ? wanted : current, error))
		return false;
	while (wanted == 0 && timeline_at_target(planner) != 0)
		if (!load_history(planner, timeline_at_target(planner), error))
			return false;
	json_object_update_new(planner->plan,
						   json_pack("{s:I, s:I, s:I, s:s}", "timeline",
									 (json_int_t) planner->timeline, "left_timeline",
									 (json_int_t) current, "highest_timeline", (json_int_t) highest,
									 "last_segment", text_of(planner->archive, "max")));
	return true;
}

/* Did the backup end before the target, and in the history of the timeline? */
static bool
leads_to_target(const Planner *planner, const json_t *backup)
{
	uint32_t timeline = timeline_of(text_of(json_object_get(backup, "archive"), "stop"));
	Lsn end = lsn_of(text_of(json_object_get(backup, "lsn"), "stop"));

	/* pgBackRest cuts off the fraction of the second */
	if (number_of(json_object_get(backup, "timestamp"), "stop") >= planner->target_us / 1000000 ||
		end > planner->target_lsn || !belongs_to(backup, planner->database))
		return false;
	for (int i = 0; i < planner->history.count; i++)
		if (planner->history.entries[i].timeline == timeline)
			return end <= planner->history.entries[i].switch_lsn;
	return timeline == planner->timeline;
}

static bool
choose_backup(Planner *planner, Error *error)
{
	const char *wanted = text_of(planner->request, "backup");
	const json_t *chosen = NULL;
	const json_t *backup;
	size_t i;

	json_array_foreach(json_object_get(planner->info, "backup"), i, backup)
	{
		if (leads_to_target(planner, backup) &&
			(wanted[0] == '\0' || strcmp(wanted, text_of(backup, "label")) == 0))
			chosen = backup;
	}
	if (chosen == NULL)
	{
		error_set(error, "no backup%s%s ended before the target in the history of timeline %u",
				  wanted[0] != '\0' ? " " : "", wanted, planner->timeline);
		error_hint(error, "\"patroni_ctl backup list\" shows the backups.");
		return false;
	}
	json_object_set(planner->plan, "label", json_object_get(chosen, "label"));
	json_object_set(planner->plan, "backup_time",
					json_object_get(json_object_get(chosen, "timestamp"), "stop"));
	return true;
}

/* A line of the manifest is NAME={JSON}, and NAME begins with "pg_data" or "pg_tblspc/OID". */
static void
read_manifest_line(json_t *plan, const char *section, const char *line)
{
	json_t *tablespaces = json_object_get(plan, "tablespaces");
	const char *equals = strstr(line, "={");
	json_t *value = equals != NULL ? json_loads(equals + 1, 0, NULL) : NULL;
	char oid[16];
	bool is_tablespace = sscanf(line, "pg_tblspc/%15[0-9]", oid) == 1;
	json_t *owner = is_tablespace ? json_object_get(tablespaces, oid) : plan;

	if (strcmp(section, "[backup:target]") == 0 && is_tablespace && owner == NULL)
		json_object_set_new(tablespaces, oid, json_pack("{s:s}", "path", text_of(value, "path")));
	else if (strcmp(section, "[target:file]") == 0)
		json_object_set_new(owner, "bytes",
							json_integer(number_of(owner, "bytes") + number_of(value, "size")));
	json_decref(value);
}

static bool
read_manifest(Planner *planner, Error *error)
{
	const char *section = "";
	char path[PATH_MAX];
	char *text;
	char *rest;

	snprintf(path, sizeof(path), "backup/%s/%s/backup.manifest", text_of(planner->info, "name"),
			 text_of(planner->plan, "label"));
	text = pgbackrest_output(planner->settings, (const char *[]){ "repo-get", path, NULL }, error);
	if (text == NULL)
		return false;
	json_object_set_new(planner->plan, "tablespaces", json_pack("{}"));
	for (char *line = strtok_r(text, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest))
	{
		if (line[0] == '[')
			section = line;
		else
			read_manifest_line(planner->plan, section, line);
	}
	free(text);
	return number_of(planner->plan, "bytes") > 0 ||
		   error_set(error, "file \"%s\" in the repository lists no data", path);
}

/* Add to a plan, which has a valid "request", what the repository determines.  Blocks. */
bool
restore_plan(json_t *plan, const Settings *settings, const ClusterView *view, Error *error)
{
	const json_t *request = json_object_get(plan, "request");
	Planner planner = { .plan = plan,
						.request = request,
						.settings = settings,
						.target_us = INT64_MAX,
						.target_lsn = UINT64_MAX };
	When when;
	bool ok;

	if (strcmp(text_of(request, "kind"), "lsn") == 0)
		planner.target_lsn = lsn_of(text_of(request, "target"));
	if (strcmp(text_of(request, "kind"), "time") == 0 &&
		when_parse(text_of(request, "target"), 0, &when))
		planner.target_us = when.wall_us;
	ok = pgbackrest_configure(settings, error) &&
		 (planner.info = pgbackrest_info(settings, error)) != NULL &&
		 choose_database(&planner, view, error) && choose_timeline(&planner, view, error) &&
		 choose_backup(&planner, error) && read_manifest(&planner, error);
	json_decref(planner.info);
	free(planner.history.entries);
	return ok;
}
