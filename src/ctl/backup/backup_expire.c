/*-------------------------------------------------------------------------
 *
 * backup_expire.c
 *      Removes the backups and WAL that are older than the retention.
 *
 * pgBackRest expires the oldest backups first.  While that would remove one that this cluster found
 * in the repository, nothing is expired.
 *
 * Source of the log lines that are read here: command/expire/expire.c of pgBackRest.
 *-------------------------------------------------------------------------
 */
#include "ctl/backup/backup_agent.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/fields.h"
#include "cluster/text.h"

static void
add_found(json_t *found, const BackupFacts *facts, json_t *label)
{
	if (json_is_string(label) && !has_item(found, label) &&
		!has_item(backup_consent(facts, "expire"), label))
		json_array_append(found, label);
}

/*
 * The labels of the full backups that may not be expired, as a new array.  "record" is the owner's
 * file, or NULL.  "info" is NULL unless the cluster is about to become the owner.
 */
json_t *
backup_found(const BackupFacts *facts, const json_t *record, const json_t *info)
{
	const json_t *lists[] = { json_object_get(record, "found"), backup_state_get(facts, "found") };
	json_t *found = json_array();
	const json_t *backup;
	size_t i;

	for (size_t list = 0; list < sizeof(lists) / sizeof(lists[0]); list++)
		for (i = 0; i < json_array_size(lists[list]); i++)
			add_found(found, facts, json_array_get(lists[list], i));
	/* version 1.3 wrote no file, and has applied this cluster's retention already */
	if (record == NULL && backup_state_get(facts, "system_id") != NULL)
		return found;
	json_array_foreach(json_object_get(info, "backup"), i, backup)
	{
		const json_t *note =
			json_object_get(backup_state_get(facts, "notes"), text_of(backup, "label"));

		if (strcmp(text_of(backup, "type"), "full") == 0 && text_of(note, "member")[0] == '\0')
			add_found(found, facts, json_object_get(backup, "label"));
	}
	return found;
}

/* Other lines name backups that are kept.  A dependent backup's label begins with that of its full one. */
static bool
expires(const char *line, const char *label)
{
	return strstr(line, "INFO: ") != NULL && strstr(line, "expire") != NULL &&
		   strstr(line, label) != NULL;
}

/* Append the found backups that expiry would remove to "held". */
static bool
rehearse(BackupAgent *agent, json_t *held, Error *error)
{
	const PgBackRestWatch watch = { backup_owner_keep, agent };
	char *log;

	if (json_array_size(backup_state_get(&agent->session->facts, "found")) == 0)
		return true;
	log = pgbackrest_capture(&agent->settings, (const char *[]){ "--dry-run", "expire", NULL },
							 &watch, true, error);
	if (log == NULL)
		return false;
	for (char *rest = log, *line; (line = strsep(&rest, "\n")) != NULL;)
	{
		json_t *label;
		size_t i;

		json_array_foreach(backup_state_get(&agent->session->facts, "found"), i, label)
		{
			if (json_is_string(label) && expires(line, json_string_value(label)) &&
				!has_item(held, label))
				json_array_append(held, label);
		}
	}
	free(log);
	return true;
}

static bool
expire(BackupAgent *agent, Error *error)
{
	static const char removal[] = "remove expired backup ";
	const PgBackRestWatch watch = { backup_owner_keep, agent };
	char *log = pgbackrest_capture(&agent->settings, (const char *[]){ "expire", NULL }, &watch,
								   true, error);
	const char *oldest = NULL;
	const char *newest = NULL;
	int count = 0;

	if (log == NULL)
		return false;
	/* it removes the newest first */
	for (char *rest = log, *line; (line = strsep(&rest, "\n")) != NULL;)
	{
		const char *found = strstr(line, removal);

		if (found == NULL || strstr(found, "history") != NULL)
			continue;
		oldest = found + strlen(removal);
		if (count++ == 0)
			newest = oldest;
	}
	if (count == 1)
		printf("expired backup %s and its WAL\n", oldest);
	else if (count > 1)
		printf("expired %d backups and their WAL, from %s to %s\n", count, oldest, newest);
	free(log);
	return true;
}

/* Expire, and print what was done.  Returns "expiry" of the key "backup", a new reference. */
json_t *
backup_expire(BackupAgent *agent)
{
	const json_t *options = json_object_get(backup_section(&agent->settings), "options");
	json_t *result = json_null();
	json_t *held;
	Error error;

	if (json_is_false(json_object_get(options, "expire-auto")) ||
		strcmp(text_of(options, "expire-auto"), "n") == 0)
		return result;
	/* the retention may have been raised during the backup */
	backup_wait(agent->session, 0);
	if (backup_retention_days(agent->session->facts.section) >
		backup_retention_days(backup_section(&agent->settings)))
		return result;
	held = json_array();
	if (!backup_owner_check(agent, &error) ||
		(agent->is_owner && (!rehearse(agent, held, &error) ||
							 (json_array_size(held) == 0 && !expire(agent, &error)))))
	{
		ctl_fail("could not expire backups: %s", error.message);
		result = json_pack("{s:n, s:o}", "held", "message", cluster_json_text(error.message));
	}
	else if (json_array_size(held) > 0)
	{
		ctl_fail("not expiring backups: that would remove %s, which this cluster found in the "
				 "repository",
				 json_string_value(json_array_get(held, 0)));
		result = json_pack("{s:O, s:n}", "held", held, "message");
	}
	json_decref(held);
	return result;
}
