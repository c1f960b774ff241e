/*-------------------------------------------------------------------------
 *
 * records.h
 *      What a host wants done, until its home comes to it.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_RECORDS_H
#define PATRONI_NODE_RECORDS_H

#include "node/host.h"

/* One callback of the host: an action, an answer or a message. */
typedef struct Record
{
	struct Record *next;
	HaAction *action; /* own copy, .text too */
	Answer *answer;	  /* own copy, .result too */
	Recipient recipient;
	int level;
	char *message;
	char *detail; /* or NULL */
	char *hint;	  /* or NULL */
} Record;

/* All zero at first. */
typedef struct Records
{
	Record *first;
	Record *last;
	int count;
	int n_lost; /* too many waited, or there was no memory */
} Records;

/* What a home does with them. */
typedef struct RecordOps
{
	void (*act)(void *context, const HaAction *action);
	void (*answer)(void *context, const Record *answer);
	void (*say)(void *context, const Record *message);
} RecordOps;

extern void records_add(Records *records, const HaAction *action);
extern void records_answer(Records *records, const Recipient *recipient, const Answer *answer);
extern void records_say(Records *records, int level, const char *message, const char *detail,
						const char *hint);
extern bool records_run(Records *records, const Host *host, const RecordOps *ops, void *context);
extern void records_free(Records *records);

#endif /* PATRONI_NODE_RECORDS_H */
