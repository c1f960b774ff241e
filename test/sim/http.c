/*-------------------------------------------------------------------------
 *
 * http.c
 *      HTTP between members: the functions of src/dcs/http.h, a network between,
 *      and whoever listens at the other end.
 *
 * What is simplified: there are three requests: GET of an address, POST to it, and a heartbeat.
 * One that the network loses is a silence until its time is over, as is its
 * answer, and a host without power; a supervisor that is dead on a living host
 * refuses.
 *-------------------------------------------------------------------------
 */
#include "sim/home.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "dcs/http.h"
#include "node/heartbeat_link.h"

#define REQUESTS_MAX (12 * SIM_NODES_MAX)
#define HTTP_FD		 0x7ffffff0 /* never opened, never read */

struct HttpRequest
{
	uint64_t number; /* 0 = free */
	int64_t deadline_ms;
	SimLetter *answer; /* NULL: none has come */
	void (*done)(void *context, const HttpAnswer *answer);
	void *context;
	bool is_traced; /* heartbeats are too many */
	int target;		/* -1: nobody has that address */
};

struct Http
{
	Http *next;
	int node;
	int home;
	int n_used; /* requests from there on have never been used */
	HttpRequest requests[REQUESTS_MAX];
};

static Http *clients;

/* For the home whose code runs. */
bool
http_open(Http **result, Error *error)
{
	Http *http = calloc(1, sizeof(Http));

	*result = http;
	if (http == NULL)
		return error_set(error, "out of memory");
	http->node = sim.current_node;
	http->home = sim.current_home;
	http->next = clients;
	clients = http;
	return true;
}

/* No callbacks are called; NULL is fine. */
void
http_close(Http *http)
{
	Http **at = &clients;

	if (http == NULL)
		return;
	while (*at != http)
		at = &(*at)->next;
	*at = http->next;
	for (int i = 0; i < http->n_used; i++)
		free(http->requests[i].answer);
	free(http);
}

/* No descriptor: answers wake the home's loop. */
int
http_fd(const Http *http)
{
	(void) http;
	return HTTP_FD;
}

/* When http_process() has something to do; -1 = never. */
int
http_timeout_ms(const Http *http, int64_t now_ms)
{
	int64_t wait_ms = -1;

	for (int i = 0; i < http->n_used; i++)
	{
		const HttpRequest *request = &http->requests[i];
		int64_t left_ms = request->answer != NULL ? 0 : request->deadline_ms - now_ms;

		if (request->number == 0)
			continue;
		if (left_ms < 0)
			left_ms = 0;
		if (wait_ms < 0 || left_ms < wait_ms)
			wait_ms = left_ms;
	}
	return (int) wait_ms;
}

/* Simulated answers have no headers. */
const char *
http_header(const HttpAnswer *answer, const char *name)
{
	(void) answer;
	(void) name;
	return "";
}

/* Ends it without a callback. */
void
http_cancel(HttpRequest *request)
{
	free(request->answer);
	request->answer = NULL;
	request->number = 0;
}

/* Deliver what has arrived, and silence as what it is. */
void
http_process(Http *http, int64_t now_ms)
{
	for (int i = 0; i < http->n_used; i++)
	{
		HttpRequest request;
		HttpAnswer answer = { .outcome = HTTP_UNKNOWN };

		if (http->requests[i].number == 0 ||
			(http->requests[i].answer == NULL && http->requests[i].deadline_ms > now_ms))
			continue;
		request = http->requests[i];
		http->requests[i].answer = NULL;
		http->requests[i].number = 0;
		if (request.answer != NULL && request.answer->status == 0)
			answer.outcome = HTTP_NOT_SENT;
		else if (request.answer != NULL)
			answer = (HttpAnswer){ .outcome = HTTP_ANSWERED,
								   .status = request.answer->status,
								   .body = request.answer->text,
								   .length = strlen(request.answer->text) };
		if (request.is_traced)
			sim_trace(http->node, "%s: %s %s", home_name((HaHome) http->home),
					  request.target < 0 ? "nobody" : sim.node[request.target].name,
					  answer.outcome == HTTP_ANSWERED	? "answers"
					  : answer.outcome == HTTP_NOT_SENT ? "refuses"
														: "is silent");
		request.done(request.context, &answer);
		free(request.answer);
	}
}

/* ------------------------------------------------------------------------
 * On the way
 * ------------------------------------------------------------------------
 */

/* In one piece, as the queue frees it. */
static SimLetter *
letter_copy(const SimLetter *letter, const char *text)
{
	size_t size = strlen(text) + 1;
	SimLetter *copy = malloc(sizeof(SimLetter) + size);

	if (copy == NULL)
		abort();
	*copy = *letter;
	memcpy(copy->text, text, size);
	return copy;
}

static void
answer_read(int node, int64_t home, void *owned)
{
	const SimLetter *answer = owned;

	for (Http *http = clients; http != NULL; http = http->next)
	{
		HttpRequest *request = &http->requests[answer->slot];

		if (http->node != node || http->home != home || request->number != answer->number ||
			request->answer != NULL)
			continue;
		request->answer = letter_copy(answer, answer->text);
		sim_host_wake(node, (HaHome) home);
	}
}

static void
answer_arrives(int node, int64_t home, void *owned)
{
	const SimLetter *answer = owned;
	SimProcessKind kind = sim_home_process((HaHome) home);
	const SimProcess *process = &sim.node[node].process[kind];

	if (process->is_alive && process->incarnation == answer->incarnation)
		sim_later_in(node, kind, 0, answer_read, home, letter_copy(answer, answer->text));
}

/* Send the answer to a request on its way; status 0: nobody listens. */
void
sim_http_answer(const SimLetter *request, int status, const char *text)
{
	int64_t delay_us = sim_send_delay(request->target, request->asker);
	SimLetter *answer;

	if (delay_us < 0)
		return;
	answer = letter_copy(request, text);
	answer->status = status;
	sim_later(delay_us, answer_arrives, request->asker, request->home, answer);
}

static void
request_read(int node, int64_t number, void *owned)
{
	const SimLetter *request = owned;
	SimHome *supervisor = sim_home(node, HA_HOME_SUPERVISOR);
	SimContext before;

	(void) number;
	if (sim.node[node].kind == SIM_PATRONI)
		sim_patroni_asked(node, request);
	else if (supervisor == NULL || supervisor->must_close)
		sim_http_answer(request, 0, "");
	else
	{
		before = home_enter(supervisor);
		supervisor_asked(supervisor, letter_copy(request, request->text));
		home_leave(supervisor, before);
	}
}

static void
request_arrives(int node, int64_t number, void *owned)
{
	const SimLetter *request = owned;

	(void) number;
	if (!sim.node[node].host_is_up || !sim.node[node].is_member)
		return;
	if (sim.node[node].process[SIM_SUPERVISOR].is_alive)
		sim_later_in(node, SIM_SUPERVISOR, sim_between(50, 500) + sim.node[node].rest_delay_us,
					 request_read, 0, letter_copy(request, request->text));
	else
		sim_http_answer(request, 0, "");
}

/* Starts a request; NULL if there are too many. */
HttpRequest *
http_start(Http *http, const HttpOptions *options)
{
	static uint64_t next_number;
	const char *host = strstr(options->url, "://");
	const char *query = strstr(options->url, HEARTBEAT_ROUTE "?");
	const char *text = query != NULL ? query : options->body != NULL ? options->body : "";
	SimLetter letter = { .asker = http->node,
						 .home = http->home,
						 .is_post = options->body != NULL,
						 .is_heartbeat = query != NULL };
	const SimLink *link;
	HttpRequest *request;
	int64_t delay_us;

	while (letter.slot < REQUESTS_MAX && http->requests[letter.slot].number != 0)
		letter.slot++;
	if (letter.slot == REQUESTS_MAX)
		return NULL;
	if (letter.slot == http->n_used)
		http->n_used++;
	request = &http->requests[letter.slot];
	request->is_traced = query == NULL;
	request->number = letter.number = ++next_number;
	request->deadline_ms = clock_now_ms() + options->timeout_ms;
	request->done = options->done;
	request->context = options->context;
	letter.incarnation =
		sim.node[http->node].process[sim_home_process((HaHome) http->home)].incarnation;
	letter.target = request->target = host == NULL ? -1 : sim_node_at(host + strlen("://"));
	if (letter.target < 0)
		return request; /* silence */
	delay_us = sim_send_delay(http->node, letter.target);
	link = &sim.link[http->node][letter.target];
	if (delay_us >= 0)
		sim_later(delay_us, request_arrives, letter.target, 0, letter_copy(&letter, text));
	else if (link->is_cut && link->is_refusing)
		request->answer = letter_copy(&letter, "");
	return request;
}
