/*-------------------------------------------------------------------------
 *
 * records.c
 *      What a host wants done, until its home comes to it.
 *
 * In the server the host calls back from inside frames of libcurl and jansson,
 * where nothing of the server may be called: so its callbacks only append to a
 * bounded queue.  The worker's turn then carries it out.
 *
 * Invariants:
 *  (1) Nothing but an answer, a callback and a message is carried out once the
 *      baton is gone: the lease page is asked before each action.
 *  (2) A record leaves the queue before it is tried: an ERROR in one of them
 *      ends that one only.  Actions are safe to repeat: the engine asks again for
 *      what it does not see happen.
 *  (3) Who waits for an answer gets it before the baton is handed over.
 *-------------------------------------------------------------------------
 */
#include "node/records.h"

#include <stdlib.h>
#include <string.h>

#include "node/baton.h"

#define RECORDS_MAX 512

static void
record_free(Record *record)
{
	if (record->action != NULL)
		free(record->action->text);
	free(record->action);
	if (record->answer != NULL)
		free((char *) record->answer->result);
	free(record->answer);
	free(record->message);
	free(record->detail);
	free(record->hint);
	free(record);
}

/* Append it if it is whole; counts it as lost if not. */
static void
append(Records *records, Record *record, bool is_whole)
{
	if (!is_whole)
	{
		records->n_lost++;
		if (record != NULL)
			record_free(record);
		return;
	}
	if (records->last != NULL)
		records->last->next = record;
	else
		records->first = record;
	records->last = record;
	records->count++;
}

/* The first record leaves the queue. */
static Record *
take(Records *records)
{
	Record *record = records->first;

	records->first = record->next;
	if (records->first == NULL)
		records->last = NULL;
	records->count--;
	return record;
}

/* HostOps.act: remember the action for the turn. */
void
records_add(Records *records, const HaAction *action)
{
	Record *record = records->count < RECORDS_MAX ? calloc(1, sizeof(Record)) : NULL;

	if (record != NULL)
		record->action = malloc(sizeof(HaAction));
	if (record != NULL && record->action != NULL)
	{
		*record->action = *action;
		record->action->text = action->text == NULL ? NULL : strdup(action->text);
	}
	append(records, record,
		   record != NULL && record->action != NULL &&
			   (record->action->text != NULL || action->text == NULL));
}

static char *
copy(const char *text)
{
	return text == NULL || text[0] == '\0' ? NULL : strdup(text);
}

/* HostOps.defer: remember the answer for the turn. */
void
records_answer(Records *records, const Recipient *recipient, const Answer *answer)
{
	Record *record = records->count < RECORDS_MAX ? calloc(1, sizeof(Record)) : NULL;

	if (record != NULL)
		record->answer = malloc(sizeof(Answer));
	if (record != NULL && record->answer != NULL)
	{
		*record->answer = *answer;
		record->answer->result = copy(answer->result);
		record->recipient = *recipient;
	}
	append(records, record, record != NULL && record->answer != NULL);
}

/* HostOps.log: remember the message for the turn. */
void
records_say(Records *records, int level, const char *message, const char *detail, const char *hint)
{
	/* leave room for actions */
	Record *record = records->count < RECORDS_MAX / 2 ? calloc(1, sizeof(Record)) : NULL;

	if (record != NULL)
	{
		record->level = level;
		record->message = strdup(message != NULL ? message : "");
		record->detail = copy(detail);
		record->hint = copy(hint);
	}
	append(records, record, record != NULL && record->message != NULL);
}

/*
 * Carry out the answers that wait.  Whoever gets the baton may end the server at
 * once, and with it this process: what was not sent by then never is.
 */
static void
run_answers(Records *records, const RecordOps *ops, void *context)
{
	Records all = *records;
	Records answers = { 0 };

	records->first = records->last = NULL;
	records->count = 0;
	while (all.first != NULL)
	{
		Record *record = take(&all);

		record->next = NULL;
		append(record->answer != NULL ? &answers : records, record, true);
	}
	while (answers.first != NULL)
	{
		Record *record = take(&answers);

		ops->answer(context, record);
		record_free(record);
	}
}

/*
 * Carry out all that was recorded so far.  Returns whether there was anything
 * but messages: the engine may then have more to say at once.
 */
bool
records_run(Records *records, const Host *host, const RecordOps *ops, void *context)
{
	bool did_act = false;

	while (records->first != NULL)
	{
		Record *record = take(records);
		const HaAction *action = record->action;

		if (record->answer != NULL)
		{
			did_act = true;
			ops->answer(context, record);
		}
		else if (action == NULL)
			ops->say(context, record);
		else if (action->kind == HA_CALLBACK || baton_is_held(host))
		{
			did_act = true;
			if (action->kind == HA_YIELD)
				run_answers(records, ops, context);
			ops->act(context, action);
		}
		record_free(record);
	}
	return did_act;
}

/* The process ends with them. */
void
records_free(Records *records)
{
	while (records->first != NULL)
		record_free(take(records));
}
