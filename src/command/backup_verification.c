/*-------------------------------------------------------------------------
 *
 * backup_verification.c
 *      When a backup is verified, and by which standby.  No I/O.
 *
 * All members derive the same choice from the key "backup".  A standby that cannot check the
 * backup, for example for lack of space, records why, and the next one tries.
 *-------------------------------------------------------------------------
 */
#include "command/backup_state.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"

#define FIRST_DELAY_S		86400 /* the first backup is usually of an empty cluster */
#define RETRY_MIN_S			60
#define RETRY_MAX_S			21600
#define INTERRUPTED_RETRY_S 900

static int64_t
at_most_interval(const BackupFacts *facts, int64_t seconds)
{
	int64_t interval = backup_seconds(facts->section, "verify_interval");

	return seconds < interval ? seconds : interval;
}

/* When the last verification had a result, in Unix seconds; 0 if none has. */
int64_t
backup_last_verification(const BackupFacts *facts)
{
	return number_of(backup_state_get(facts, "verification"), "at");
}

/* When the next verification is due, in Unix seconds; 0 if none is scheduled. */
int64_t
backup_verification_at(const BackupFacts *facts)
{
	int64_t interval = backup_seconds(facts->section, "verify_interval");
	int64_t first_at = json_integer_value(backup_state_get(facts, "first_at"));
	const json_t *last = backup_state_get(facts, "verification");
	const json_t *newest = backup_newest(facts);
	int64_t at;

	if (interval == 0 || newest == NULL || facts->is_standby_cluster ||
		backup_role(facts) != BACKUP_ROLE_OWNER ||
		strcmp(text_of(facts->state, "system_id"), facts->view->system_identifier) != 0)
		return 0;
	/* the next full backup ends backup_unusable, but has the same damage if the primary has it */
	if (json_is_true(json_object_get(last, "is_damaged")) &&
		strcmp(text_of(last, "label"), text_of(newest, "label")) != 0)
		return number_of(newest, "finished_at");
	if (last != NULL)
		at = number_of(last, "at") + interval;
	else
		at = (first_at != 0 ? first_at : number_of(newest, "finished_at")) +
			 at_most_interval(facts, FIRST_DELAY_S);
	/* a clock that was far ahead must not suspend the schedule */
	return at > facts->now + 2 * interval ? facts->now : at;
}

/* A member's attempt since the last result, borrowed; NULL if there is none. */
json_t *
backup_verification_of(const BackupFacts *facts, const char *member)
{
	return json_object_get(json_object_get(facts->state, "verifiers"), member);
}

/* Has the member begun an attempt whose files it has not removed yet? */
bool
backup_verification_is_claimed(const BackupFacts *facts, const char *member)
{
	return json_is_true(json_object_get(backup_verification_of(facts, member), "is_running"));
}

/* The name of the running member that is verifying, borrowed; NULL if there is none. */
const char *
backup_verifying_member(const BackupFacts *facts)
{
	for (int i = 0; i < facts->view->n_members; i++)
		if (backup_verification_is_claimed(facts, facts->view->members[i].name))
			return facts->view->members[i].name;
	return NULL;
}

static bool
is_time(const BackupFacts *facts)
{
	int64_t at = backup_verification_at(facts);

	return at != 0 && facts->now >= at;
}

/*
 * After a failure, the pause is as long as the verification was overdue by then.  So it doubles
 * each time, and is longer after an attempt that took long.  An interruption also delays the next
 * attempt, because the verification may have caused it.
 */
static int64_t
retry_seconds(const BackupFacts *facts, const json_t *attempt)
{
	int64_t overdue = number_of(attempt, "at") - backup_verification_at(facts);

	if (text_of(attempt, "message")[0] == '\0')
		return INTERRUPTED_RETRY_S;
	return overdue < RETRY_MIN_S ? RETRY_MIN_S : overdue > RETRY_MAX_S ? RETRY_MAX_S : overdue;
}

static bool
awaits_retry(const BackupFacts *facts, const json_t *attempt)
{
	return strcmp(text_of(attempt, "directory"), text_of(facts->section, "verify_directory")) ==
			   0 &&
		   llabs(facts->now - number_of(attempt, "at")) <
			   at_most_interval(facts, retry_seconds(facts, attempt));
}

/* Should this member begin now?  The standby with the oldest attempt does, then the first by name. */
bool
backup_verification_is_due(const BackupFacts *facts, const char *member)
{
	const char *chosen = NULL;
	int64_t chosen_at = 0;

	if (!is_time(facts) || !facts->view->has_leader || backup_verifying_member(facts) != NULL)
		return false;
	for (int i = 0; i < facts->view->n_members; i++)
	{
		const Member *standby = &facts->view->members[i];
		const json_t *attempt = backup_verification_of(facts, standby->name);
		int64_t at = number_of(attempt, "at");

		if (backup_standby_is_ready(facts, standby) && !awaits_retry(facts, attempt) &&
			(chosen == NULL || at < chosen_at ||
			 (at == chosen_at && strcmp(standby->name, chosen) < 0)))
		{
			chosen = standby->name;
			chosen_at = at;
		}
	}
	return chosen != NULL && strcmp(chosen, member) == 0;
}

/* If every standby has tried in vain, the name of one, borrowed; otherwise NULL. */
const char *
backup_verification_obstacle(const BackupFacts *facts)
{
	const char *name = NULL;

	for (int i = 0; i < facts->view->n_members; i++)
	{
		if (!backup_standby_is_ready(facts, &facts->view->members[i]))
			continue;
		name = facts->view->members[i].name;
		if (text_of(backup_verification_of(facts, name), "message")[0] == '\0')
			return NULL;
	}
	return is_time(facts) ? name : NULL;
}
