/*-------------------------------------------------------------------------
 *
 * restore_plan.c
 *      Chooses the timeline and the backup for a recovery target.  Changes nothing.
 *
 * Sources: the output of pgBackRest's "info --output=json", the layout of its repository, and the
 * sections [backup:target], [db] and [target:file] of backup.manifest (repository format 5).
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "postgres/history_load.h"
#include "postgres/repository_owner.h"

#define FIRST_USER_OID 16384

typedef struct Planner
{
	json_t *plan;
	const json_t *request;
	const Settings *settings;
	json_t *info;
	uint64_t system_id;
	const char *label; /* of the backup that must be used; "" = any */
	int64_t target_us; /* INT64_MAX unless the target is a time */
	Lsn target_lsn;	   /* UINT64_MAX unless it is a position */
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

/* The target in microseconds since 1970; INT64_MAX if it is not a time. */
int64_t
restore_target_time(const json_t *request)
{
	When when;

	if (strcmp(text_of(request, "kind"), "time") == 0 &&
		when_parse(text_of(request, "target"), 0, &when))
		return when.wall_us;
	return INT64_MAX;
}

/* UINT64_MAX if the target is not a position. */
Lsn
restore_target_lsn(const json_t *request)
{
	return strcmp(text_of(request, "kind"), "lsn") == 0 ? lsn_of(text_of(request, "target"))
														: UINT64_MAX;
}

/* For a backup or an archive.  After "upgrade back", a system has two archives. */
static bool
is_of_system(const Planner *planner, const json_t *item)
{
	return pgbackrest_system_id(planner->info, item) == planner->system_id;
}

/* pgBackRest cuts off the fraction of the second. */
static int64_t
usable_from_us(const json_t *backup)
{
	return (number_of(json_object_get(backup, "timestamp"), "stop") + 1) * 1000000;
}

/* The backup with the label if one is given, else the last one before the target time; or NULL. */
static const json_t *
last_backup(const Planner *planner)
{
	const json_t *found = NULL;
	const json_t *backup;
	size_t i;

	json_array_foreach(json_object_get(planner->info, "backup"), i, backup)
	{
		if (planner->label[0] != '\0' ? strcmp(planner->label, text_of(backup, "label")) == 0
									  : usable_from_us(backup) <= planner->target_us)
			found = backup;
	}
	return found;
}

static bool
report_no_backup(const Planner *planner, Error *error)
{
	const json_t *first = json_array_get(json_object_get(planner->info, "backup"), 0);
	char time[48];

	if (first == NULL || planner->label[0] != '\0')
		error_set(error, "the repository has no backup %s",
				  first == NULL ? "of this cluster" : planner->label);
	else
	{
		char target[48] = "position";

		if (planner->target_us != INT64_MAX)
			when_to_text(&(When){ .wall_us = planner->target_us }, target);
		error_set(error, "no backup ended before the target %s", target);
		when_to_text(&(When){ .wall_us = usable_from_us(first) }, time);
		error_detail(error, "The earliest possible target is %s.", time);
	}
	error_hint(error, "\"patroni_ctl backup list\" shows the backups.");
	return false;
}

/* A stanza has a system for each major upgrade.  Take the target's, the cluster's, or the newest. */
static bool
choose_system(Planner *planner, const ClusterView *view, Error *error)
{
	uint64_t own = strtoull(view->system_identifier, NULL, 10);
	const json_t *backup = last_backup(planner);
	const json_t *database;
	size_t i;

	if (backup == NULL)
		return report_no_backup(planner, error);
	planner->system_id = pgbackrest_system_id(planner->info, backup);
	json_array_foreach(json_object_get(planner->info, "db"), i, database)
	{
		if ((uint64_t) number_of(database, "system-id") == own && planner->label[0] == '\0' &&
			planner->target_us == INT64_MAX)
			planner->system_id = own;
	}
	json_array_foreach(json_object_get(planner->info, "db"), i, database)
	{
		if ((uint64_t) number_of(database, "system-id") == planner->system_id)
			json_object_set_new(planner->plan, "major",
								json_integer(strtol(text_of(database, "version"), NULL, 10)));
	}
	json_object_update_new(planner->plan, json_pack("{s:o, s:b}", "identifier",
													json_sprintf("%" PRIu64, planner->system_id),
													"is_other_system", planner->system_id != own));
	if (planner->system_id != own)
		json_object_set_new(planner->plan, "is_detached", json_true());
	return true;
}

static bool
load_history(Planner *planner, uint32_t timeline, Error *error)
{
	const json_t *archive;
	bool ok = timeline == 1;
	size_t i;

	planner->timeline = timeline;
	planner->history.count = 0;
	json_array_foreach(json_object_get(planner->info, "archive"), i, archive)
	{
		char path[PATH_MAX];
		char *text;

		if (ok || !is_of_system(planner, archive))
			continue;
		snprintf(path, sizeof(path), "archive/%s/%s/%08X.history", text_of(planner->info, "name"),
				 text_of(archive, "id"), timeline);
		text =
			pgbackrest_output(planner->settings, (const char *[]){ "repo-get", path, NULL }, error);
		ok = text != NULL && restore_history_parse(text, &planner->history, error);
		free(text);
	}
	if (ok)
		return true;
	error_hint(error, "Check that archiving works, or choose another timeline with --timeline.");
	return error_wrap(error, "could not read the history of timeline %u from the repository",
					  timeline);
}

/* The output of a command, which the caller frees.  NULL: see "error". */
static json_t *
read_json(const Planner *planner, const char *const *words, Error *error)
{
	char *text = pgbackrest_output(planner->settings, words, error);
	json_t *json = text != NULL ? json_loads(text, 0, NULL) : NULL;

	if (text != NULL && json == NULL)
		error_set(error, "could not parse the output of pgBackRest");
	free(text);
	return json;
}

/* {NAME: {time}} for a directory of the archive; of "below", the first 16 characters count. */
static json_t *
list_archive(const Planner *planner, const json_t *archive, const char *below, Error *error)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "archive/%s/%s%s%.16s", text_of(planner->info, "name"),
			 text_of(archive, "id"), below[0] != '\0' ? "/" : "", below);
	return read_json(planner, (const char *[]){ "--output=json", "repo-ls", path, NULL }, error);
}

/* "last" is a directory of the archive, or a segment in it.  A file is named SEGMENT-CHECKSUM. */
static bool
note_last_segment(const Planner *planner, const json_t *archive, const char *last, Error *error)
{
	const char *newest = "";
	const char *name;
	json_t *files;
	json_t *file;

	if (last[0] == '\0')
		return true;
	if ((files = list_archive(planner, archive, last, error)) == NULL)
		return false;
	json_object_foreach(files, name, file)
	{
		if (strcspn(name, "-") != 24 || strcmp(name, newest) < 0)
			continue;
		newest = name;
		json_object_set_new(planner->plan, "last_segment", json_stringn(name, 24));
		json_object_set(planner->plan, "last_wal_time", json_object_get(file, "time"));
	}
	json_decref(files);
	return true;
}

/* Has the owner of the repository found that another cluster wrote this timeline? */
static bool
is_foreign(const json_t *owner, uint32_t timeline)
{
	const json_t *item;
	size_t i;

	json_array_foreach(json_object_get(owner, "foreign_timelines"), i, item)
	{
		if (json_integer_value(item) == timeline)
			return true;
	}
	return false;
}

/* Add what the system's archives contain to the plan.  *newest is the owner's highest timeline. */
static bool
survey_archives(const Planner *planner, uint32_t *newest, Error *error)
{
	uint32_t highest = 0;
	const json_t *archive;
	json_t *owner;
	bool ok = repository_owner_read(planner->settings, &owner, error);
	size_t i;

	*newest = 1;
	json_array_foreach(json_object_get(planner->info, "archive"), i, archive)
	{
		const char *name;
		json_t *files;
		json_t *file;

		if (!ok || !is_of_system(planner, archive))
			continue;
		files = list_archive(planner, archive, "", error);
		ok = files != NULL && note_last_segment(planner, archive, text_of(archive, "max"), error);
		json_object_foreach(files, name, file)
		{
			if (timeline_of(name) > highest)
				highest = timeline_of(name);
			if (timeline_of(name) > *newest && !is_foreign(owner, timeline_of(name)))
				*newest = timeline_of(name);
		}
		json_decref(files);
	}
	json_decref(owner);
	json_object_set_new(planner->plan, "highest_timeline", json_integer(highest));
	return ok && (highest > 0 || error_set(error, "the repository has no WAL of this cluster"));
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
	uint32_t current;
	uint32_t left;

	if (!survey_archives(planner, &current, error))
		return false;
	left = current;
	if (leader != NULL && leader->timeline != 0 &&
		!json_is_true(json_object_get(planner->plan, "is_other_system")))
		left = leader->timeline;
	if (!json_is_true(json_object_get(planner->plan, "is_detached")))
		current = left;
	if (wanted == 0 && strcmp(text_of(planner->request, "kind"), "backup") == 0)
		wanted = timeline_of(text_of(json_object_get(last_backup(planner), "archive"), "stop"));
	if (!load_history(planner, wanted != 0 ? wanted : current, error))
		return false;
	while (wanted == 0 && timeline_at_target(planner) != 0)
		if (!load_history(planner, timeline_at_target(planner), error))
			return false;
	json_object_update_new(planner->plan,
						   json_pack("{s:I, s:I}", "timeline", (json_int_t) planner->timeline,
									 "left_timeline", (json_int_t) left));
	return true;
}

static void
note_timeline_end(const Planner *planner, const TimelineHistory *entries, int count)
{
	for (int i = 0; i < count; i++)
	{
		char time[48];
		unsigned left;
		unsigned high;
		unsigned low;

		if (sscanf(entries[i].reason, RESTORE_REASON_SCAN RESTORE_REASON_END, time, &left, &high,
				   &low) == 4 &&
			left == planner->timeline)
			json_object_set_new(planner->plan, "timeline_end",
								json_integer((json_int_t) ((Lsn) high << 32 | low)));
	}
}

/* The restore that left the timeline need not be in the current history, so read all later ones. */
static bool
survey_timeline_in(const Planner *planner, const json_t *archive, Error *error)
{
	json_t *files = list_archive(planner, archive, "", error);
	Planner later = *planner;
	const char *last = "";
	bool ok = files != NULL;
	const char *name;
	json_t *file;

	later.history = (RestoreHistory){ 0 };
	json_object_foreach(files, name, file)
	{
		const char *dot = strchr(name, '.');

		if (dot == NULL && timeline_of(name) == planner->timeline && strcmp(name, last) > 0)
			last = name;
		if (ok && dot != NULL && strcmp(dot, ".history") == 0 &&
			timeline_of(name) > planner->timeline && number_of(planner->plan, "timeline_end") == 0)
		{
			ok = load_history(&later, timeline_of(name), error) ||
				 json_is_true(json_object_get(planner->plan, "accepts_gap"));
			if (!ok)
				error_hint(error, "To restore without that file, add --accept-data-loss.");
			note_timeline_end(planner, later.history.entries, later.history.count);
		}
	}
	ok = ok && note_last_segment(planner, archive, last, error);
	free(later.history.entries);
	json_decref(files);
	return ok;
}

/* Where do the chosen timeline and its archived WAL end?  The DCS has the unarchived history too. */
static bool
survey_timeline(const Planner *planner, const ClusterView *view, Error *error)
{
	const json_t *archive;
	size_t i;

	if (!json_is_true(json_object_get(planner->plan, "is_detached")))
		note_timeline_end(planner, view->history, view->n_history);
	if (planner->timeline >= number_of(planner->plan, "highest_timeline"))
		return true;
	json_object_del(planner->plan, "last_segment");
	json_object_del(planner->plan, "last_wal_time");
	json_array_foreach(json_object_get(planner->info, "archive"), i, archive)
	{
		if (is_of_system(planner, archive) && !survey_timeline_in(planner, archive, error))
			return false;
	}
	return true;
}

/* Did the backup end before the target, and in the history of the timeline? */
static bool
leads_to_target(const Planner *planner, const json_t *backup)
{
	uint32_t timeline = timeline_of(text_of(json_object_get(backup, "archive"), "stop"));
	Lsn end = lsn_of(text_of(json_object_get(backup, "lsn"), "stop"));

	if (usable_from_us(backup) > planner->target_us || end > planner->target_lsn ||
		!is_of_system(planner, backup))
		return false;
	for (int i = 0; i < planner->history.count; i++)
		if (planner->history.entries[i].timeline == timeline)
			return end <= planner->history.entries[i].switch_lsn;
	return timeline == planner->timeline;
}

static bool
choose_backup(Planner *planner, Error *error)
{
	const char *wanted = planner->label;
	int n_usable = 0;
	const json_t *chosen = NULL;
	const json_t *backup;
	size_t i;

	json_array_foreach(json_object_get(planner->info, "backup"), i, backup)
	{
		if (leads_to_target(planner, backup) &&
			(wanted[0] == '\0' || strcmp(wanted, text_of(backup, "label")) == 0))
		{
			chosen = backup;
			n_usable++;
		}
	}
	if (chosen == NULL)
	{
		error_set(error, "no backup%s%s ended before the target in the history of timeline %u",
				  wanted[0] != '\0' ? " " : "", wanted, planner->timeline);
		error_hint(error, "\"patroni_ctl backup list\" shows the backups.");
		return false;
	}
	json_object_update_new(
		planner->plan,
		json_pack("{s:I, s:I, s:b}", "backup_start",
				  (json_int_t) lsn_of(text_of(json_object_get(chosen, "lsn"), "start")),
				  "backup_end",
				  (json_int_t) lsn_of(text_of(json_object_get(chosen, "lsn"), "stop")),
				  "has_earlier", n_usable > 1));
	json_object_set(planner->plan, "label", json_object_get(chosen, "label"));
	json_object_set(planner->plan, "backup_time",
					json_object_get(json_object_get(chosen, "timestamp"), "stop"));
	return true;
}

/* Is the file in a database that "pgbackrest restore --db-include" leaves out? */
static bool
is_left_out(const json_t *plan, const char *file)
{
	unsigned oid;

	return number_of(plan, "database_oid") != 0 &&
		   (sscanf(file, "pg_data/base/%u/", &oid) == 1 ||
			sscanf(file, "pg_tblspc/%*u/%*[^/]/%u/", &oid) == 1) &&
		   oid >= FIRST_USER_OID && oid != number_of(plan, "database_oid");
}

/* A line of the manifest is NAME={JSON}, and NAME begins with "pg_data" or "pg_tblspc/OID". */
static void
read_manifest_line(json_t *plan, const char *section, const char *line)
{
	json_t *tablespaces = json_object_get(plan, "tablespaces");
	const char *equals = strstr(line, "={");
	json_t *value = equals != NULL ? json_loads(equals + 1, 0, NULL) : NULL;
	const char *database = text_of(json_object_get(plan, "request"), "database");
	char oid[16];
	bool is_tablespace = sscanf(line, "pg_tblspc/%15[0-9]", oid) == 1;
	json_t *owner = is_tablespace ? json_object_get(tablespaces, oid) : plan;

	if (strcmp(section, "[backup:target]") == 0 && is_tablespace && owner == NULL)
		json_object_set_new(tablespaces, oid, json_pack("{s:s}", "path", text_of(value, "path")));
	else if (strcmp(section, "[db]") == 0 && database[0] != '\0' &&
			 text_after(line, database) == equals && number_of(value, "db-id") >= FIRST_USER_OID)
		json_object_set(plan, "database_oid", json_object_get(value, "db-id"));
	else if (strcmp(section, "[target:file]") == 0 && !is_left_out(plan, line))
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
	json_object_del(planner->plan, "bytes");
	json_object_del(planner->plan, "database_oid");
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

static bool
open_planner(Planner *planner, json_t *plan, const Settings *settings, Error *error)
{
	const json_t *request = json_object_get(plan, "request");

	*planner = (Planner){ .plan = plan,
						  .request = request,
						  .settings = settings,
						  .system_id = strtoull(text_of(plan, "identifier"), NULL, 10),
						  .label = text_of(request, "backup"),
						  .target_us = restore_target_time(request),
						  .target_lsn = restore_target_lsn(request) };
	return pgbackrest_configure(settings, error) &&
		   (planner->info = pgbackrest_info(settings, error)) != NULL;
}

/*
 * Add to a plan, which has a valid "request", what the repository determines.  Blocks.  This writes
 * the pgbackrest.conf of "settings".
 */
bool
restore_plan(json_t *plan, const Settings *settings, const ClusterView *view, Error *error)
{
	Planner planner;
	bool ok = open_planner(&planner, plan, settings, error) &&
			  choose_system(&planner, view, error) && choose_timeline(&planner, view, error) &&
			  survey_timeline(&planner, view, error) && choose_backup(&planner, error) &&
			  read_manifest(&planner, error);

	json_decref(planner.info);
	free(planner.history.entries);
	return ok;
}

static bool
complete_backup(Planner *planner, Error *error)
{
	json_t *label = json_string(text_of(planner->plan, "label"));
	Planner fixed = *planner;
	bool ok;

	fixed.label = json_string_value(label);
	ok = label != NULL ? choose_backup(&fixed, error) : error_set(error, "out of memory");
	json_decref(label);
	return ok;
}

/*
 * Replace "history", which must be initialized, with that of the plan's timeline.  With
 * "takes_earlier", also replace the plan's backup with the preceding one.  Blocks.
 */
bool
restore_plan_revise(json_t *plan, const Settings *settings, bool takes_earlier,
					RestoreHistory *history, Error *error)
{
	Planner planner;
	bool ok = open_planner(&planner, plan, settings, error) &&
			  load_history(&planner, (uint32_t) number_of(plan, "timeline"), error);

	/* a plan of version 1.3 lacks the backup's positions */
	if (ok && number_of(plan, "backup_end") == 0)
		ok = complete_backup(&planner, error);
	planner.target_lsn = (Lsn) number_of(plan, "backup_end") - 1;
	if (ok && takes_earlier)
		ok = choose_backup(&planner, error) && read_manifest(&planner, error);
	json_decref(planner.info);
	free(history->entries);
	*history = planner.history;
	return ok;
}
