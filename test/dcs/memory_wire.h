/*-------------------------------------------------------------------------
 *
 * memory_wire.h
 *      A store in the memory of a test, and the wire to it: the least that a store
 *      has to be able to do.
 *
 * Any number of handles share it.  It has no transactions, and no session ends by
 * itself.  Answers come with the next turn.  Include it once, in the test's only
 * source file; it stands in the place of the wire to etcd.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_TEST_MEMORY_WIRE_H
#define PATRONI_TEST_MEMORY_WIRE_H

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dcs/dcs_internal.h"
#include "dcs/wire.h"

#define MEMORY_KEYS	   256
#define MEMORY_CHANGES 32768

typedef struct MemoryKey
{
	const DcsKey *last; /* its last change */
	uint64_t created;
} MemoryKey;

static struct
{
	MemoryKey keys[MEMORY_KEYS];
	int n_keys;
	DcsKey changes[MEMORY_CHANGES]; /* the first has version 1 */
	uint64_t revision;
	int n_sessions;
} memory;

/* An attempt that is under way. */
typedef struct MemoryTrip
{
	struct MemoryTrip *next;
	WireAttempt *attempt;
	bool is_new;   /* nothing was said to it yet */
	uint64_t told; /* of a watch: the changes up to here */
} MemoryTrip;

typedef struct MemoryLine
{
	MemoryTrip *trips; /* oldest first */
} MemoryLine;

/* ---------------------------------------------------------------- the store */

static MemoryKey *
memory_find(const char *name)
{
	for (int i = 0; i < memory.n_keys; i++)
		if (strcmp(memory.keys[i].last->name, name) == 0)
			return &memory.keys[i];
	return NULL;
}

static char *
memory_copy(const char *text)
{
	char *copy = text != NULL ? strdup(text) : NULL;

	if (text != NULL && copy == NULL)
		abort();
	return copy;
}

/* Put a key, or delete it with NULL.  Returns its new version. */
static uint64_t
memory_write(const char *name, const char *value, const char *session)
{
	MemoryKey *key = memory_find(name);
	DcsKey *change = &memory.changes[memory.revision];

	if (key == NULL && value == NULL)
		return memory.revision;
	if (memory.revision == MEMORY_CHANGES || memory.n_keys == MEMORY_KEYS)
		abort();
	change->name = memory_copy(name);
	change->value = memory_copy(value);
	change->version = ++memory.revision;
	snprintf(change->session, sizeof(change->session), "%s", session != NULL ? session : "");
	if (value == NULL)
		*key = memory.keys[--memory.n_keys];
	else if (key != NULL)
		key->last = change;
	else
		memory.keys[memory.n_keys++] = (MemoryKey){ change, change->version };
	return change->version;
}

static void
memory_reset(void)
{
	for (uint64_t i = 0; i < memory.revision; i++)
	{
		free(memory.changes[i].name);
		free(memory.changes[i].value);
	}
	memset(&memory, 0, sizeof(memory));
}

static bool
memory_holds(const WireCheck *check)
{
	const MemoryKey *key = memory_find(check->key);

	switch (check->test)
	{
		case WIRE_IS_ABSENT:
			return key == NULL;
		case WIRE_HAS_VERSION:
			return (key != NULL ? key->last->version : 0) == check->version;
		case WIRE_HAS_VALUE:
			return key != NULL && strcmp(key->last->value, check->text) == 0;
		case WIRE_IS_UNDER:
			return strcmp(key != NULL ? key->last->session : "", check->text) == 0;
		case WIRE_IS_NO_NEWER:
			return key != NULL && key->created <= check->version;
	}
	return false;
}

/* ---------------------------------------------------------------- answers */

static void
memory_show(WireAnswer *answer, const MemoryKey *key)
{
	DcsKey *shown = &answer->keys[answer->n_keys];

	if (key == NULL)
		return;
	answer->n_keys++;
	*shown = *key->last;
	shown->name = memory_copy(shown->name);
	shown->value = memory_copy(shown->value);
}

static void
memory_change(const WireRequest *request, WireAnswer *answer)
{
	const WireWrite *write = &request->writes[0];

	if (request->n_writes != 1)
		abort();
	answer->has_succeeded = true;
	for (int i = 0; i < request->n_checks; i++)
	{
		if (strcmp(request->checks[i].key, write->key) != 0)
			abort();
		answer->has_succeeded = answer->has_succeeded && memory_holds(&request->checks[i]);
	}
	if (answer->has_succeeded)
		answer->versions[0] = memory_write(write->key, write->value, write->session);
}

/* Write the key that a session is.  "ttl_ms" is 0 to extend it, if it is there. */
static void
memory_extend(const char *session, int64_t ttl_ms, WireAnswer *answer)
{
	char name[sizeof(WIRE_SESSIONS) + CLUSTER_SESSION_MAX];
	char value[32];
	const MemoryKey *key;

	snprintf(name, sizeof(name), "%s%s", WIRE_SESSIONS, session);
	key = memory_find(name);
	if (ttl_ms == 0 && key != NULL)
		ttl_ms = strtoll(key->last->value, NULL, 10);
	snprintf(answer->session, sizeof(answer->session), "%s", session);
	answer->ttl_ms = ttl_ms;
	answer->lease_ms = ttl_ms;
	snprintf(value, sizeof(value), "%lld", (long long) answer->lease_ms);
	if (ttl_ms != 0)
		(void) memory_write(name, value, NULL);
}

static void
memory_execute(const WireRequest *request, WireAnswer *answer)
{
	char session[CLUSTER_SESSION_MAX];

	switch (request->kind)
	{
		case WIRE_LOAD:
			for (int i = 0; i < memory.n_keys; i++)
				memory_show(answer, &memory.keys[i]);
			break;
		case WIRE_LOOK:
			answer->newest = memory.revision;
			memory_show(answer, memory_find("leader"));
			break;
		case WIRE_GRANT:
			snprintf(session, sizeof(session), "m%d", ++memory.n_sessions);
			memory_extend(session, request->ttl_ms, answer);
			break;
		case WIRE_EXTEND:
			memory_extend(request->session, 0, answer);
			break;
		case WIRE_WRITE:
			memory_change(request, answer);
			break;
		default:
			break;
	}
	/* WIRE_READ, or what a write is to answer with if it is refused */
	for (int i = 0; i < request->n_reads && !answer->has_succeeded; i++)
		memory_show(answer, memory_find(request->reads[i]));
	answer->revision = memory.revision;
}

/* ---------------------------------------------------------------- the line */

/* Each text of a request becomes what "change" makes of it. */
static void
memory_texts(WireRequest *request, char *(*change)(const char *text))
{
	for (int i = 0; i < request->n_checks; i++)
	{
		request->checks[i].key = change(request->checks[i].key);
		request->checks[i].text = change(request->checks[i].text);
	}
	for (int i = 0; i < request->n_writes; i++)
	{
		request->writes[i].key = change(request->writes[i].key);
		request->writes[i].value = change(request->writes[i].value);
		request->writes[i].session = change(request->writes[i].session);
	}
	for (int i = 0; i < request->n_reads; i++)
		request->reads[i] = change(request->reads[i]);
	request->session = change(request->session);
}

static char *
memory_drop(const char *text)
{
	free((char *) text);
	return NULL;
}

static void *
memory_compose(void *line, const WireRequest *request)
{
	WireRequest *letter = malloc(sizeof(*letter));

	(void) line;
	if (letter == NULL)
		abort();
	*letter = *request;
	memory_texts(letter, memory_copy);
	return letter;
}

static void
memory_discard(void *letter)
{
	if (letter != NULL)
		memory_texts(letter, memory_drop);
	free(letter);
}

static bool
memory_send(void *opened, WireAttempt *attempt)
{
	MemoryLine *line = opened;
	const WireRequest *request = attempt->letter;
	MemoryTrip **end = &line->trips;
	MemoryTrip *trip = calloc(1, sizeof(*trip));

	if (trip == NULL)
		abort();
	while (*end != NULL)
		end = &(*end)->next;
	*end = trip;
	*trip = (MemoryTrip){ .attempt = attempt, .is_new = true, .told = request->revision - 1 };
	attempt->line = line;
	attempt->under_way = trip;
	return true;
}

static void
memory_cancel(void *opened, WireAttempt *attempt)
{
	MemoryTrip **next = &((MemoryLine *) opened)->trips;
	MemoryTrip *trip = attempt->under_way;

	attempt->under_way = NULL;
	while (trip != NULL && *next != trip)
		next = &(*next)->next;
	if (trip != NULL)
		*next = trip->next;
	free(trip);
}

/* The first one that there is something to say to; NULL: none. */
static MemoryTrip *
memory_due(const void *opened)
{
	MemoryTrip *trip = ((const MemoryLine *) opened)->trips;

	while (trip != NULL && !trip->is_new && trip->told == memory.revision)
		trip = trip->next;
	return trip;
}

static void
memory_answer(MemoryLine *line, MemoryTrip *trip)
{
	WireAttempt *attempt = trip->attempt;
	const WireRequest *request = attempt->letter;
	WireAnswer answer = { .outcome = WIRE_ANSWERED, .is_agreed = request->kind != WIRE_HELLO };

	if (request->kind == WIRE_WATCH)
	{
		answer.keys = &memory.changes[trip->told];
		answer.n_keys = (int) (memory.revision - trip->told);
		trip->told = memory.revision;
		trip->is_new = false;
		if (attempt->news(attempt, &answer))
			return;
		answer = (WireAnswer){ .outcome = WIRE_UNKNOWN };
	}
	else
	{
		answer.keys = calloc(MEMORY_KEYS, sizeof(DcsKey));
		if (answer.keys == NULL)
			abort();
		memory_execute(request, &answer);
	}
	memory_cancel(line, attempt);
	attempt->done(attempt, &answer);
	dcs_keys_free(answer.keys, answer.n_keys);
}

static int64_t
memory_timer_at_ms(const void *line, int64_t now_ms)
{
	return memory_due(line) != NULL ? now_ms : -1;
}

static void
memory_process(void *line, int64_t now_ms)
{
	MemoryTrip *trip = memory_due(line);

	(void) now_ms;
	if (trip != NULL)
		memory_answer(line, trip);
}

static int
memory_fd(const void *line)
{
	(void) line;
	return -1;
}

static void
memory_close(void *opened)
{
	MemoryLine *line = opened;

	while (line->trips != NULL)
		memory_cancel(line, line->trips->attempt);
	free(line);
}

static bool
memory_open(void **line, const DcsConfig *config, unsigned *features, Error *error)
{
	(void) config;
	*features = 0;
	*line = calloc(1, sizeof(MemoryLine));
	return *line != NULL || error_set(error, "out of memory");
}

static const Wire memory_wire = {
	.title = "the test's memory",
	.open = memory_open,
	.close = memory_close,
	.fd = memory_fd,
	.timer_at_ms = memory_timer_at_ms,
	.process = memory_process,
	.compose = memory_compose,
	.discard = memory_discard,
	.send = memory_send,
	.cancel = memory_cancel,
};

/* In the place of wires.c. */
const Wire *
wire_of(const DcsConfig *config)
{
	(void) config;
	return &memory_wire;
}

#endif /* PATRONI_TEST_MEMORY_WIRE_H */
