/*-------------------------------------------------------------------------
 *
 * check_features.c
 *      patroni_ctl check: the recommended settings that are off, and the slots without protection.
 *
 * None of these findings is a problem, and nothing is changed.
 *-------------------------------------------------------------------------
 */
#include "ctl/check/check_features.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/ascii.h"
#include "cluster/text.h"
#include "config/backup_settings.h"
#include "config/config_internal.h"
#include "config/recommended.h"
#include "ctl/backup/backup_overrides.h"
#include "ctl/check/check_delays.h"
#include "ctl/services.h"

#define ONE_COMMAND "one command turns on what is off; leave out what you do not want, "
#define BOTH_OR_NEITHER \
	"but without keep_logical_slots also leave out ignore_slots, or your logical slots will be " \
	"dropped; "
#define SEE_MANUAL "see docs/migrate-from-patroni.md#turning-on-the-new-features"

static bool
is_switch(const json_t *config, const char *dotted, bool wanted)
{
	bool value;

	return dotted != NULL && value_to_bool(document_get(config, dotted), &value) && value == wanted;
}

/* ---------------------------------------------------------------- slots */

static bool
is_logical(const json_t *slot)
{
	return strcmp(text_of(slot, "type"), "logical") == 0;
}

/*
 * "entry" is from ignore_slots, and "slot" from a member's overview.  As in slot_is_ignored(), a
 * database that the member does not know may be any.
 */
static bool
entry_matches(const json_t *entry, const json_t *slot)
{
	static const char *const keys[] = { "name", "type", "database", "plugin", NULL };

	for (const char *const *key = keys; *key != NULL; key++)
		if (text_of(entry, *key)[0] != '\0' &&
			strcmp(text_of(entry, *key), text_of(slot, *key)) != 0 &&
			!(is_logical(slot) && text_of(slot, *key)[0] == '\0'))
			return false;
	return json_is_object(entry) && strcmp(text_of(slot, "kind"), "ignored") == 0;
}

/* The kind "ignored" includes the short-lived slots of tools, which the configuration does not name. */
static void
warn_of_ignored_slot(Check *check, const json_t *slot)
{
	const json_t *entry;
	bool is_listed = false;
	size_t i;

	json_array_foreach(json_object_get(check->group->config, "ignore_slots"), i, entry)
	{
		if (!entry_matches(entry, slot))
			continue;
		is_listed = true;
		/* An empty entry also keeps physical slots from being dropped. */
		if (is_logical(slot) && json_object_size(entry) > 0 &&
			check->member == check->group->leader_member)
			json_array_append(check->ignoring, (json_t *) entry);
	}
	if (is_listed)
		check_found(check, CHECK_SLOT_NOT_KEPT,
					is_logical(slot) ? "To keep it, set keep_logical_slots and remove its entry "
									   "from ignore_slots: patroni_ctl edit-config"
									 : "If it is no longer used, remove its entry from "
									   "ignore_slots. To keep it, also run: "
									   "patroni_ctl edit-config --set slots.NAME.type=physical",
					"slot \"%s\" is in ignore_slots, so it is not copied, and a new primary will "
					"not have it",
					text_of(slot, "name"));
}

static void
warn_of_slots(Check *check)
{
	const json_t *slot;
	size_t i;

	if (is_switch(check->group->config, "postgresql.use_slots", false))
		return;
	json_array_foreach(json_object_get(check->overview, "slots"), i, slot)
	{
		warn_of_ignored_slot(check, slot);
		if (check->member == check->group->leader_member &&
			strcmp(text_of(slot, "kind"), "foreign") == 0)
			check_found(
				check, CHECK_SLOT_NOT_KEPT,
				is_logical(slot)
					? "To keep it: patroni_ctl edit-config --set keep_logical_slots=true"
					: "To keep it: patroni_ctl edit-config --set slots.NAME.type=physical",
				"slot \"%s\" is dropped when its consumer disconnects, and is lost in a failover",
				text_of(slot, "name"));
	}
}

/* ---------------------------------------------------------------- a server */

/* "parameters" are those in effect, so it does not matter where they are set. */
static void
check_backups(Check *check, const json_t *parameters)
{
	json_auto_t *document =
		json_pack("{s:{s:o}}", "postgresql", "parameters", json_deep_copy(parameters));
	bool has_source = group_is_standby_cluster(check->group) ||
					  json_object_get(check->ctl->document, "multisite") != NULL;
	json_auto_t *overrides = backup_overrides_remove(document, has_source);
	const json_t *found;
	size_t i;

	if (!value_is_true(document_get(check->group->config, "backup.repository")))
	{
		if (check->member == check->group->leader_member && backup_overrides_archiver(overrides) &&
			strcmp(text_of(parameters, "archive_mode"), "off") != 0)
			check_remark(check, CHECK_OWN_BACKUPS, NULL,
						 "the built-in backups are off, and your own are not monitored");
		return;
	}
	json_array_foreach(overrides, i, found)
	{
		check_found(check, CHECK_BACKUP_OVERRIDDEN, NULL,
					"%s overrides the built-in backups, so %s", text_of(found, "name"),
					text_of(found, "effect"));
	}
}

/*
 * Report what leaves the slots and backups of check->member unprotected.  If it is the leader, also
 * keep what check_features() needs from its server, to which "conn" leads.
 */
void
check_features_of_server(Check *check, PGconn *conn)
{
	/* For keepalives, the column "setting" shows the operating system's value instead of 0. */
	PGresult *result =
		PQexec(conn, "SELECT json_object_agg(name, reset_val) FROM pg_settings "
					 "WHERE vartype <> 'string' OR name ~ '^(archive|restore|recovery_end)_'");
	json_auto_t *parameters =
		PQntuples(result) == 1 ? json_loads(PQgetvalue(result, 0, 0), 0, NULL) : NULL;

	PQclear(result);
	warn_of_slots(check);
	check_backups(check, parameters);
	check_delays_of_server(check, parameters);
	if (check->member == check->group->leader_member)
		check->parameters = json_incref(parameters);
}

/* ---------------------------------------------------------------- settings */

static bool
is_parameter(const Recommended *row)
{
	return strcmp(row->section, RECOMMENDED_PARAMETERS) == 0;
}

/* Its name for the option --set or --pg of edit-config. */
static const char *
key_of(const Recommended *row, char key[CONFIG_PATH_MAX])
{
	if (is_parameter(row) || row->section[0] == '\0')
		return row->name;
	snprintf(key, CONFIG_PATH_MAX, "%s.%s", row->section, row->name);
	return key;
}

static bool
satisfies(const Recommended *row, const json_t *value)
{
	char text[64];
	bool truth;

	if (value == NULL || !value_to_text(value, text, sizeof(text)))
		return false;
	if (row->is_tunable)
		return strtod(text, NULL) > 0;
	if (value_to_bool(value, &truth) && truth)
		return strcmp(row->value, "true") == 0 || strcmp(row->value, "on") == 0;
	return ascii_is_same(text, row->value);
}

/* A parameter may be set in the server's own files, or wait for a restart. */
static bool
is_off(const Check *check, const Recommended *row)
{
	const json_t *config = check->group->config;
	const json_t *section = row->section[0] != '\0' ? document_get(config, row->section) : config;

	return !satisfies(row, json_object_get(section, row->name)) &&
		   !(is_parameter(row) && satisfies(row, json_object_get(check->parameters, row->name)));
}

static bool
would_help(const Check *check, const Recommended *row)
{
	const char *restore_command = text_of(check->parameters, "restore_command");
	bool has_pods = json_object_get(check->ctl->document, "kubernetes") != NULL;

	/* Pods that all crash return at new addresses, and heartbeats then need a manual failover. */
	if (strcmp(row->name, "heartbeat_timeout") == 0)
		return !has_pods;
	/* A server that has not been restarted since an upgrade may not know it. */
	if (strcmp(row->name, "patroni.consistent_failover") == 0)
		return json_object_get(check->parameters, row->name) != NULL;
	if (strcmp(row->name, "archive_window") == 0)
		return backup_allows_window(json_object_get(check->group->config, "backup"));
	if (strcmp(row->name, "prefer_streaming") == 0)
		return restore_command[0] != '\0' && !backup_command_is_own(restore_command);
	return true;
}

/* Add a note for the feature that begins with "row", and write its options of edit-config. */
static void
offer(Check *check, const Recommended *row, FILE *command)
{
	const Feature *feature = row->feature;
	bool replaces = is_switch(check->group->config, feature->replaces, true);
	json_auto_t *hint = NULL;
	char key[CONFIG_PATH_MAX];

	if (!is_off(check, row) || !would_help(check, row) ||
		(feature->needs_standby && check->group->n_members < 2) ||
		is_switch(check->group->config, feature->needs, false))
		return;
	hint = json_sprintf("With %s=%s%s%s: %s Cost: %s", key_of(row, key), row->value,
						replaces ? " instead of " : "", replaces ? feature->replaces : "",
						feature->gives, feature->costs);
	check_remark(check, CHECK_FEATURE_OFF, hint != NULL ? json_string_value(hint) : feature->gives,
				 feature->is_off);
	for (; row->feature == feature; row++)
		if (is_off(check, row))
			fprintf(command, " --%s %s=%s", is_parameter(row) ? "pg" : "set", key_of(row, key),
					row->value);
	if (replaces)
		fprintf(command, " --set %s=false", feature->replaces);
}

/* Write the option that removes logical slots from ignore_slots.  False: there is none. */
static bool
offer_to_copy_slots(const Check *check, FILE *command)
{
	json_auto_t *rest = json_array();
	json_t *entry;
	char *text;
	size_t i;

	json_array_foreach(json_object_get(check->group->config, "ignore_slots"), i, entry)
	{
		if (!has_item(check->ignoring, entry) && json_array_append(rest, entry) != 0)
			return false;
	}
	text = json_array_size(check->ignoring) > 0 ? json_dumps(rest, 0) : NULL;
	if (text == NULL)
		return false;
	check_write_word(command, " --set ignore_slots=", text);
	free(text);
	return true;
}

/*
 * Patroni ignores most of these settings, and before 4.0 treats "quorum" as off.  A member that does
 * not respond may run Patroni.  A standby cluster has no commits, and its source decides wal_level.
 */
static bool
can_use_features(const Check *check)
{
	return check->group->leader_member != NULL && check->group->config != NULL &&
		   check->n_capable == check->group->n_members &&
		   check->n_capable >= number_of(check->health, "members_expected") &&
		   !check->is_in_operation && !group_is_standby_cluster(check->group);
}

/* Add a note for each feature that is off, and one with the command.  Call this after the members. */
void
check_features(Check *check)
{
	const Ctl *ctl = check->ctl;
	const Feature *previous = NULL;
	char *text = NULL;
	size_t length;
	FILE *command = can_use_features(check) ? open_memstream(&text, &length) : NULL;
	long bare_length;
	bool needs_kept_slots;

	if (command == NULL)
		return;
	fputs("patroni_ctl", command);
	if (ctl->values[OPTION_CONFIG_FILE] != NULL && ctl->path[0] != '\0')
		check_write_word(command, " -c ", ctl->path);
	check_write_word(command, " edit-config ", ctl->scope);
	if (ctl->is_citus)
		fprintf(command, " --group %d", check->group->number);
	bare_length = ftell(command);
	for (const Recommended *row = recommended_settings; row->name != NULL;
		 previous = row++->feature)
		if (row->feature != NULL && row->feature != previous)
			offer(check, row, command);
	needs_kept_slots = offer_to_copy_slots(check, command) &&
					   !is_switch(check->group->config, "keep_logical_slots", true);
	if (fclose(command) == 0 && (long) length > bare_length)
		check_remark(check, CHECK_ENABLE_FEATURES, text,
					 needs_kept_slots ? ONE_COMMAND BOTH_OR_NEITHER SEE_MANUAL
									  : ONE_COMMAND "and " SEE_MANUAL);
	free(text);
}
