/*-------------------------------------------------------------------------
 *
 * request.c
 *      A request to the simulated store as one block of memory, which events can
 *      own and free.
 *
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include "sim/store.h"

#define TEXTS_MAX (2 * WIRE_CHECKS_MAX + 3 * WIRE_WRITES_MAX + WIRE_READS_MAX + 1)

/* Where the texts of a request are; returns how many there may be. */
static int
texts_of(WireRequest *wire, const char **texts[TEXTS_MAX])
{
	int n = 0;

	for (int i = 0; i < wire->n_checks; i++)
	{
		texts[n++] = &wire->checks[i].key;
		texts[n++] = &wire->checks[i].text;
	}
	for (int i = 0; i < wire->n_writes; i++)
	{
		texts[n++] = &wire->writes[i].key;
		texts[n++] = &wire->writes[i].value;
		texts[n++] = &wire->writes[i].session;
	}
	for (int i = 0; i < wire->n_reads; i++)
		texts[n++] = &wire->reads[i];
	texts[n++] = &wire->session;
	return n;
}

/* Like "wire", with texts of its own. */
SimRequest *
sim_request_new(const WireRequest *wire)
{
	WireRequest given = *wire;
	const char **texts[TEXTS_MAX];
	int n_texts = texts_of(&given, texts);
	size_t size = sizeof(SimRequest);
	SimRequest *request;
	char *at;

	for (int i = 0; i < n_texts; i++)
		size += *texts[i] != NULL ? strlen(*texts[i]) + 1 : 0;
	request = calloc(1, size);
	if (request == NULL)
		abort();
	request->size = size;
	request->wire = given;
	at = request->texts;
	(void) texts_of(&request->wire, texts);
	for (int i = 0; i < n_texts; i++)
		if (*texts[i] != NULL)
		{
			size_t length = strlen(*texts[i]) + 1;

			memcpy(at, *texts[i], length);
			*texts[i] = at;
			at += length;
		}
	return request;
}

/* The same in another block. */
SimRequest *
sim_request_copy(const SimRequest *request)
{
	const char **texts[TEXTS_MAX];
	SimRequest *copy = malloc(request->size);
	int n_texts;

	if (copy == NULL)
		abort();
	memcpy(copy, request, request->size);
	n_texts = texts_of(&copy->wire, texts);
	for (int i = 0; i < n_texts; i++)
		if (*texts[i] != NULL)
			*texts[i] = copy->texts + (*texts[i] - request->texts);
	return copy;
}
