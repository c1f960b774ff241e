/*-------------------------------------------------------------------------
 *
 * check_features.c
 *      patroni_ctl check: the slots and backups that are not protected.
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
#include "ctl/backup/backup_overrides.h"
#include "ctl/check/check_delays.h"
#include "ctl/services.h"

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
		is_listed |= entry_matches(entry, slot);
	}
	if (is_listed)
		check_found(
			check, CHECK_SLOT_NOT_KEPT,
			"To have it copied, remove its entry from ignore_slots: patroni_ctl edit-config",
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
 * Report what leaves the slots and backups of check->member unprotected.  "conn" leads to it.
 */
void
check_features_of_server(Check *check, PGconn *conn)
{
	PGresult *result =
		PQexec(conn, "SELECT json_object_agg(name, reset_val) FROM pg_settings "
					 "WHERE vartype <> 'string' OR name ~ '^(archive|restore|recovery_end)_'");
	json_auto_t *parameters =
		PQntuples(result) == 1 ? json_loads(PQgetvalue(result, 0, 0), 0, NULL) : NULL;

	PQclear(result);
	warn_of_slots(check);
	check_backups(check, parameters);
	check_delays_of_server(check, parameters);
}
