/*-------------------------------------------------------------------------
 *
 * responder.c
 *      The process in which a witness answers heartbeats.
 *
 * The requests are those of node/heartbeat_link.c.  The process uses no file and never queries
 * etcd.  For each cluster, patroni_store sends it a message whenever the content changes:
 *
 *      {"name": "witness/3fa2", "is_voter": true, "keys": {"leader": "node1", ...}}
 *
 * Invariant: the time of a cluster's last heartbeat is never earlier than one that this witness
 * has accepted.  The first message sets it, because an earlier process may have accepted one.
 *-------------------------------------------------------------------------
 */
#include "store/responder.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <event2/buffer.h>

#include "base/clock.h"
#include "base/hash.h"
#include "cluster/text.h"
#include "cluster/voters.h"
#include "store/https.h"

#define IDLE_SECONDS  60 /* longer than the time between two heartbeats */
#define HTTP_CONFLICT 409

typedef struct WitnessedCluster
{
	struct WitnessedCluster *next;
	uint64_t name_hash; /* of the name that the witness has in this cluster */
	int64_t heard_ms;
	bool is_voter;
	bool has_seen_voters;
	ClusterView view;
} WitnessedCluster;

static WitnessedCluster *clusters;

static WitnessedCluster *
find_cluster(uint64_t name_hash)
{
	WitnessedCluster *cluster = clusters;

	while (cluster != NULL && cluster->name_hash != name_hash)
		cluster = cluster->next;
	return cluster;
}

/* False: out of memory. */
static bool
apply_news(json_t *news)
{
	uint64_t name_hash = hash_text(text_of(news, "name"));
	WitnessedCluster *cluster = find_cluster(name_hash);
	const char *name;
	json_t *value;

	if (cluster != NULL)
		cluster_view_free(&cluster->view);
	else
	{
		cluster = calloc(1, sizeof(*cluster));
		if (cluster == NULL)
			return false;
		cluster->name_hash = name_hash;
		cluster->heard_ms = clock_now_ms();
		cluster->next = clusters;
		clusters = cluster;
	}
	cluster_view_init(&cluster->view);
	json_object_foreach(json_object_get(news, "keys"), name, value)
	{
		cluster_view_apply(&cluster->view, &(ClusterKey){ name, json_string_value(value), "", 1 });
	}
	cluster->view.is_loaded = true;
	cluster->is_voter = json_is_true(json_object_get(news, "is_voter"));
	cluster->has_seen_voters |= cluster->view.voters_json != NULL;
	return true;
}

/* A message is sent only once, so the process exits rather than miss one. */
static void
news_arrived(evutil_socket_t fd, short what, void *base)
{
	static char text[RESPONDER_NEWS_MAX];
	ssize_t length = read(fd, text, sizeof(text));
	json_t *news = length > 0 ? json_loadb(text, (size_t) length, 0, NULL) : NULL;

	(void) what;
	if (length < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (news == NULL || !apply_news(news))
		event_base_loopbreak(base);
	json_decref(news);
}

/* The value of "name=" in a request, a hexadecimal number; 0 if it is absent. */
static uint64_t
parameter(const char *uri, const char *name)
{
	const char *at = strstr(uri, name);

	return at != NULL ? strtoull(at + strlen(name), NULL, 16) : 0;
}

static bool
accepts(const WitnessedCluster *cluster, const char *uri)
{
	/* the view is polled, so it may lack a key "voters" that has just been created */
	int64_t number = cluster->has_seen_voters ? (int64_t) parameter(uri, "number=") : 0;

	return cluster->is_voter && voters_accept(&cluster->view, parameter(uri, "leader="), number);
}

static void
refuse(struct evhttp_request *request, int status, const char *reason)
{
	evbuffer_add_printf(evhttp_request_get_output_buffer(request), "{\"error\":\"%s\"}", reason);
	evhttp_send_reply(request, status, NULL, NULL);
}

static void
answer(struct evhttp_request *request, void *context)
{
	const char *uri = evhttp_request_get_uri(request);
	WitnessedCluster *cluster = find_cluster(parameter(uri, "member="));
	bool is_heartbeat = strstr(uri, "leader=") != NULL;
	int64_t now_ms = clock_now_ms();

	(void) context;
	if (text_after(uri, "/heartbeat?") == NULL)
		refuse(request, HTTP_NOTFOUND, "a witness answers only heartbeats");
	else if (cluster == NULL)
		refuse(request, HTTP_BADREQUEST, "the request is for another member");
	else if (is_heartbeat && !accepts(cluster, uri))
		refuse(request, HTTP_CONFLICT, "the sender is not a leader that this witness votes for");
	else
	{
		evbuffer_add_printf(evhttp_request_get_output_buffer(request),
							"{\"silent_ms\":%" PRId64 "}", now_ms - cluster->heard_ms);
		if (is_heartbeat)
			cluster->heard_ms = now_ms;
		evhttp_send_reply(request, HTTP_OK, NULL, NULL);
	}
}

/* Answer requests at "listen_fd", and read messages from "news_fd".  Returns only on a failure. */
void
responder_run(const OwnKeys *keys, int listen_fd, int news_fd)
{
	struct event_base *base = event_base_new();
	struct event *news =
		base != NULL ? event_new(base, news_fd, EV_READ | EV_PERSIST, news_arrived, base) : NULL;

	if (news != NULL && event_add(news, NULL) == 0)
		https_serve(base, keys, listen_fd, IDLE_SECONDS, answer, NULL);
}
