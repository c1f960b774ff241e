/*-------------------------------------------------------------------------
 *
 * local_slots.c
 *      Reports the loss of a slot that existed only on this standby.
 *
 * The leader does not list these slots, so the member keeps two lists of names itself.  One is a
 * note beside the data directory.  The other is a file in pg_replslot, which the server ignores
 * (StartupReplicationSlots() in slot.c).  Whatever removes the slots without dropping them, such as
 * a rewind, a clone or a restore, removes that file too.
 *
 * An absent slot that is in both lists was therefore dropped.  One that is only in the note is lost.
 * It stays there until this member has a slot of that name again, or "ignore_slots" names it.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "worker/local_slots.h"

#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "utils/memutils.h"

#include "base/file.h"
#include "cluster/concerns.h"
#include "ha/slots.h"
#include "postgres/marks/data_note.h"

#define PRESENT_FILE "pg_replslot/patroni.local"
#define RETRY_MS	 10000

/* The lists have a space after each name.  They are in TopMemoryContext, and NULL until read. */
static char *remembered;
static char *present;

static bool is_unsaved;

/* Copy the name at *list, and advance *list.  Returns false at the end. */
static bool
next_name(const char **list, char name[NAMEDATALEN])
{
	const char *end = strchr(*list, ' ');

	if (end == NULL)
		return false;
	snprintf(name, NAMEDATALEN, "%.*s", (int) (end - *list), *list);
	*list = end + 1;
	return true;
}

static bool
has_name(const char *list, const char *wanted)
{
	char name[NAMEDATALEN];

	while (next_name(&list, name))
		if (strcmp(name, wanted) == 0)
			return true;
	return false;
}

static void
set_list(char **list, const char *text)
{
	char *before = *list;

	if (before != NULL && strcmp(before, text) == 0)
		return;
	*list = MemoryContextStrdup(TopMemoryContext, text);
	if (before == NULL)
		return;
	pfree(before);
	is_unsaved = true;
}

static void
read_lists(void)
{
	char *file = file_read(PRESENT_FILE, MaxAllocSize - 1, NULL);
	char *note = data_note_read(DataDir, DATA_NOTE_SLOTS, NULL);

	set_list(&present, file != NULL ? file : "");
	set_list(&remembered, note != NULL ? note : "");
	free(file);
	free(note);
}

/* The note comes first, so that a crash in between does not turn a dropped slot into a lost one. */
static void
save_lists(int64 now_ms)
{
	static int64 failed_ms;
	Error error;

	if (!is_unsaved || (failed_ms != 0 && now_ms < failed_ms + RETRY_MS))
		return;
	error_clear(&error);
	is_unsaved =
		!(remembered[0] != '\0' ? data_note_write(DataDir, DATA_NOTE_SLOTS, remembered, &error)
								: data_note_remove(DataDir, DATA_NOTE_SLOTS, &error)) ||
		!file_replace(PRESENT_FILE, present, strlen(present), 0600, &error);
	if (is_unsaved && failed_ms == 0)
		ereport(LOG, (errmsg("could not record the replication slots of this standby: %s",
							 error.message)));
	failed_ms = is_unsaved ? now_ms : 0;
}

/* The note does not record the type of a slot, so an entry of "ignore_slots" may have either. */
static bool
is_lost(HaSlot *slot, const HaPostgres *postgres, const SlotConfigs *configs)
{
	for (int i = 0; i < postgres->n_slots; i++)
		if (strcmp(postgres->slots[i].name, slot->name) == 0)
			return false;
	slot->is_logical = false;
	if (has_name(present, slot->name) || slot_is_ignored(configs, slot))
		return false;
	slot->is_logical = true;
	return !slot_is_ignored(configs, slot);
}

/* Update the lists, and add to postgres->concerns, after self_check().  May raise an ERROR. */
void
local_slots_report(const Worker *worker, HaPostgres *postgres, int64 now_ms)
{
	static char logged[NAMEDATALEN];
	SlotFacts facts = ha_slots_facts(host_node(worker->host));
	HaSlot absent = { 0 };
	char first_lost[NAMEDATALEN] = "";
	StringInfoData names;
	int present_length;

	if (!facts.settings->use_slots)
		return;
	if (remembered == NULL)
		read_lists();
	initStringInfo(&names);
	for (int i = 0; i < postgres->n_slots; i++)
		if (postgres->slots[i].mark.origin == SLOT_ORIGIN_LOCAL &&
			!slot_is_ignored(facts.configs, &postgres->slots[i]))
			appendStringInfo(&names, "%s ", postgres->slots[i].name);
	present_length = names.len;
	for (const char *at = remembered; next_name(&at, absent.name);)
	{
		if (!is_lost(&absent, postgres, facts.configs))
			continue;
		appendStringInfo(&names, "%s ", absent.name);
		if (first_lost[0] == '\0')
			strlcpy(first_lost, absent.name, sizeof(first_lost));
	}
	set_list(&remembered, names.data);
	names.data[present_length] = '\0';
	set_list(&present, names.data);
	pfree(names.data);
	save_lists(now_ms);
	if (first_lost[0] != '\0')
	{
		char text[CONCERN_TEXT_MAX];

		snprintf(text, sizeof(text),
				 "has lost replication slot \"%s\": it existed only on this member, whose data was "
				 "rewound or replaced; to give it up, name it in ignore_slots",
				 first_lost);
		concerns_add(postgres->concerns, CONCERN_SLOT_LOST, text);
		if (strcmp(logged, first_lost) != 0)
			ereport(WARNING, (errmsg("this member %s", text)));
	}
	strlcpy(logged, first_lost, sizeof(logged));
}
