/*-------------------------------------------------------------------------
 *
 * finder.c
 *      A wire in front of another, which looks up where the store is.
 *
 * It answers WIRE_MEMBERS itself, from DNS SRV records (RFC 2782, with etcd's names of
 * services) or from Exhibitor, and passes all else on.  A lookup that fails is
 * WIRE_REFUSED: it says nothing against the servers that are known.
 *-------------------------------------------------------------------------
 */
#include <arpa/nameser.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <unistd.h>

/* those of Debian 12 are still there in later ones */
#define CARES_NO_DEPRECATED
#include <ares.h>

#include "base/clock.h"
#include "dcs/errand.h"
#include "dcs/etcd/etcd3_internal.h"
#include "dcs/link.h"

#define LOOKUP_MS 1000

/* In the order of patroni/dcs/etcd.py; servers tell at their peer ports where clients go. */
static const char *const services[] = { "etcd-client-ssl", "etcd-client", "etcd-ssl", "etcd",
										"etcd-server-ssl", "etcd-server", NULL };

typedef struct Finder
{
	Line line;
	const Wire *wire; /* of the store */
	void *store;	  /* its line */
	int epoll_fd;
	ares_channel resolver; /* of the lookup under way, so that each reads resolv.conf */
	Errand *lookup;		   /* NULL: none; its notes have "urls" */
} Finder;

typedef struct Letter
{
	WireRequest request; /* first: that is the letter of a lookup */
	const Wire *wire;	 /* NULL: it is one */
	void *inner;
} Letter;

static void ask_resolver(Errand *errand);
static void ask_server(Errand *errand);

static void
add_url(json_t *urls, const char *protocol, const char *host, int port)
{
	json_array_append_new(urls,
						  json_sprintf(strchr(host, ':') != NULL ? "%s://[%s]:%d" : "%s://%s:%d",
									   protocol, host, port));
}

static void
add_configured(json_t *urls, const DcsConfig *config)
{
	for (int i = 0; i < config->n_hosts; i++)
		json_array_append_new(urls, json_sprintf("%s://%s", config->protocol, config->hosts[i]));
}

static void
found(Errand *errand, const json_t *urls)
{
	for (size_t i = 0; i < json_array_size(urls) && i < WIRE_URLS_MAX; i++)
		errand->answer.urls[errand->answer.n_urls++] = json_string_value(json_array_get(urls, i));
	errand_end(errand);
}

/* ---------------------------------------------------------------- servers that know */

static void
server_answered(void *context, const HttpAnswer *http)
{
	Errand *errand = context;
	/* at its peer port etcd tells ids as numbers, half of which are beyond jansson's integers */
	json_t *json = json_loadb(http->body, http->length, JSON_DECODE_INT_AS_REAL, NULL);
	double port = json_real_value(json_object_get(json, "port"));
	json_t *urls = json_array();
	const json_t *server;
	size_t i;

	errand->exchange = NULL;
	json_array_foreach(json_object_get(json, "servers"), i, server)
	{
		if (json_is_string(server) && port >= 1 && port <= UINT16_MAX)
			add_url(urls, "http", json_string_value(server), (int) port);
	}
	etcd_members_read(json, &errand->answer);
	if (errand->answer.n_urls > 0 || json_array_size(urls) > 0)
		found(errand, urls);
	else if (json_array_remove(json_object_get(errand->notes, "urls"), 0) == 0 &&
			 json_array_size(json_object_get(errand->notes, "urls")) > 0)
		ask_server(errand);
	else
		errand_fail(errand, WIRE_REFUSED, "could not get the list of DCS servers: %s",
					http->outcome != HTTP_ANSWERED ? http->error->message
												   : "the response lists none");
	json_decref(urls);
	json_decref(json);
}

/* The first of its "urls": an Exhibitor, or an etcd at its peer port. */
static void
ask_server(Errand *errand)
{
	const char *server =
		json_string_value(json_array_get(json_object_get(errand->notes, "urls"), 0));
	HttpOptions options = errand_options(errand);
	char url[ERRAND_PATH_MAX] = "";

	path_add(url, "%s/%s", server != NULL ? server : "",
			 text_of(errand->line->options, "srv")[0] != '\0' ? "members"
															  : "exhibitor/v1/cluster/list");
	options.url = url;
	options.timeout_ms = 3 * LOOKUP_MS;
	options.done = server_answered;
	options.context = errand;
	errand->exchange = http_start(errand->line->http, &options);
	if (errand->exchange == NULL)
		errand_fail(errand, WIRE_REFUSED, "could not start a request to \"%s\"", url);
}

/* ---------------------------------------------------------------- DNS */

/* What follows from an answer, outside of the resolver's frames. */
static void
resolver_answered(Errand *errand)
{
	json_t *urls = json_object_get(errand->notes, "urls");
	int status = (int) number_of(errand->notes, "status");

	if (json_array_size(urls) > 0 && strstr(services[errand->position], "server") != NULL)
	{
		ask_server(errand);
		return;
	}
	if (json_array_size(urls) == 0 && status != ARES_ETIMEOUT &&
		services[++errand->position] != NULL)
	{
		ask_resolver(errand);
		return;
	}
	if (json_array_size(urls) == 0)
		add_configured(urls, errand->line->config);
	if (json_array_size(urls) > 0)
		found(errand, urls);
	else
		errand_fail(errand, WIRE_REFUSED, "could not find an SRV record of etcd in \"%s\": %s",
					text_of(errand->line->options, "srv"), ares_strerror(status));
}

static void
records_came(void *context, int status, int n_timeouts, unsigned char *reply, int length)
{
	Errand *errand = ((Finder *) context)->lookup;
	struct ares_srv_reply *records = NULL;

	(void) n_timeouts;
	if (errand == NULL)
		return;
	if (status == ARES_SUCCESS)
		status = ares_parse_srv_reply(reply, length, &records);
	for (const struct ares_srv_reply *record = records; record != NULL; record = record->next)
		add_url(json_object_get(errand->notes, "urls"),
				strstr(services[errand->position], "ssl") != NULL ? "https" : "http", record->host,
				record->port);
	ares_free_data(records);
	json_object_set_new(errand->notes, "status", json_integer(status));
	errand_wait(errand, 0, resolver_answered);
}

static void
ask_resolver(Errand *errand)
{
	Finder *finder = (Finder *) errand->line;
	const char *suffix = text_of(errand->line->options, "srv_suffix");
	char name[ERRAND_PATH_MAX] = "";

	path_add(name, "_%s%s%s._tcp.%s", services[errand->position], suffix[0] != '\0' ? "-" : "",
			 suffix, text_of(errand->line->options, "srv"));
	ares_query(finder->resolver, name, ns_c_in, ns_t_srv, records_came, finder);
}

static bool
watch_fd(const Finder *finder, int fd, uint32_t events)
{
	struct epoll_event event = { .events = events, .data.fd = fd };

	(void) epoll_ctl(finder->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
	return events == 0 || epoll_ctl(finder->epoll_fd, EPOLL_CTL_ADD, fd, &event) == 0;
}

static void
socket_changed(void *context, ares_socket_t fd, int reads, int writes)
{
	/* else the lookup runs out of time */
	(void) watch_fd(context, fd, (reads ? EPOLLIN : 0) | (writes ? EPOLLOUT : 0));
}

static void
begin(Errand *errand)
{
	Finder *finder = (Finder *) errand->line;
	struct ares_options options = { .timeout = LOOKUP_MS,
									.tries = 1,
									.sock_state_cb = socket_changed,
									.sock_state_cb_data = finder };

	errand->deadline_ms = 0; /* each step has its own */
	json_object_set_new(errand->notes, "urls", json_array());
	if (text_of(errand->line->options, "srv")[0] == '\0')
	{
		add_configured(json_object_get(errand->notes, "urls"), errand->line->config);
		ask_server(errand);
	}
	else if (finder->lookup != NULL ||
			 ares_init_options(&finder->resolver, &options,
							   ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_SOCK_STATE_CB) !=
				 ARES_SUCCESS)
		errand_fail(errand, WIRE_REFUSED, "could not start a DNS lookup");
	else
	{
		finder->lookup = errand;
		ask_resolver(errand);
	}
}

static void
end(Errand *errand)
{
	Finder *finder = (Finder *) errand->line;

	if (finder->lookup != errand)
		return;
	finder->lookup = NULL;
	ares_destroy(finder->resolver);
}

/* ---------------------------------------------------------------- the line */

static int
finder_fd(const void *line)
{
	return ((const Finder *) line)->epoll_fd;
}

static int64_t
finder_timer_at_ms(const void *line, int64_t now_ms)
{
	const Finder *finder = line;
	int64_t at_ms = finder->wire->timer_at_ms(finder->store, now_ms);
	struct timeval wait;

	link_earlier(&at_ms, line_timer_at_ms(line, now_ms));
	if (finder->lookup != NULL && ares_timeout(finder->resolver, NULL, &wait) != NULL)
		link_earlier(&at_ms, now_ms + wait.tv_sec * 1000 + wait.tv_usec / 1000 + 1);
	return at_ms;
}

static void
finder_process(void *line, int64_t now_ms)
{
	Finder *finder = line;

	if (finder->lookup != NULL)
	{
		struct epoll_event events[8];
		int n = epoll_wait(finder->epoll_fd, events, 8, 0);

		/* it leaves descriptors alone that are not its own */
		for (int i = 0; i < n; i++)
			ares_process_fd(finder->resolver, events[i].data.fd,
							(events[i].events & EPOLLOUT) != 0 ? events[i].data.fd
															   : ARES_SOCKET_BAD);
		ares_process_fd(finder->resolver, ARES_SOCKET_BAD, ARES_SOCKET_BAD);
	}
	line_process(line, now_ms);
	finder->wire->process(finder->store, now_ms);
}

static void *
finder_compose(void *line, const WireRequest *request)
{
	Finder *finder = line;
	Letter *letter = calloc(1, sizeof(*letter));

	if (letter == NULL || (letter->request.kind = request->kind) == WIRE_MEMBERS)
		return letter;
	letter->wire = finder->wire;
	letter->inner = finder->wire->compose(finder->store, request);
	if (letter->inner != NULL)
		return letter;
	free(letter);
	return NULL;
}

static void
finder_discard(void *letter)
{
	Letter *own = letter;

	if (own != NULL && own->wire != NULL)
		own->wire->discard(own->inner);
	free(own);
}

/* The letter of an attempt is set anew each time that it is sent. */
static bool
finder_send(void *line, WireAttempt *attempt)
{
	const Letter *letter = attempt->letter;

	if (letter->wire == NULL)
		return line_send(line, attempt);
	attempt->letter = letter->inner;
	return letter->wire->send(((Finder *) line)->store, attempt);
}

static void
finder_cancel(void *line, WireAttempt *attempt)
{
	Finder *finder = line;

	if (attempt->line == line)
		line_cancel(line, attempt);
	else
		finder->wire->cancel(finder->store, attempt);
}

static bool
finder_names_session(const void *line, const char *session)
{
	const Finder *finder = line;

	return finder->wire->names_session == NULL ||
		   finder->wire->names_session(finder->store, session);
}

static void
finder_close(void *line)
{
	Finder *finder = line;

	finder->wire->close(finder->store);
	if (finder->epoll_fd >= 0)
		close(finder->epoll_fd);
	line_close(line);
}

static bool
finder_open(void **line, const DcsConfig *config, unsigned *features, Error *error)
{
	Finder *finder = *line = line_open(sizeof(Finder), config, finder_wire.title, begin, error);

	if (finder == NULL)
		return false;
	finder->line.end = end;
	finder->wire = wire_of_section(config->driver);
	if (!finder->wire->open(&finder->store, config, features, error))
	{
		line_close(finder);
		return false;
	}
	finder->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (watch_fd(finder, line_fd(finder), EPOLLIN) &&
		watch_fd(finder, finder->wire->fd(finder->store), EPOLLIN))
		return true;
	error_set(error, "could not create epoll descriptor: %s", strerror(errno));
	finder_close(finder);
	return false;
}

const Wire finder_wire = {
	.title = "store",
	.names_session = finder_names_session,
	.open = finder_open,
	.close = finder_close,
	.fd = finder_fd,
	.timer_at_ms = finder_timer_at_ms,
	.process = finder_process,
	.compose = finder_compose,
	.discard = finder_discard,
	.send = finder_send,
	.cancel = finder_cancel,
};
