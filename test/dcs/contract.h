/*-------------------------------------------------------------------------
 *
 * contract.h
 *      What dcs.h promises, whatever the store: for the tests of each.
 *
 * Include it once, in the test's only source file, which says how to reach behind
 * the back of dcs.h.  Prints TAP.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_TEST_CONTRACT_H
#define PATRONI_TEST_CONTRACT_H

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "cluster/sites.h"
#include "dcs/dcs.h"

/* A key of the store itself, named as in wire.h: write it, delete it, does it have this value? */
static bool store_put(const char *key, const char *value);
static bool store_delete(const char *key);
static bool store_holds(const char *key, const char *value);

#define NODES 2

/* Only a test that fails waits for so long. */
#define PATIENCE_MS 20000

typedef struct Node
{
	Dcs *dcs;
	DcsReply reply;
	bool has_reply;
	int n_views;
	int n_reachable;
	int n_unreachable;
} Node;

static Node nodes[NODES];
static int n_tests;
static int n_failed;
static uint64_t next_id;

static void
ok(bool condition, const char *name)
{
	n_tests++;
	if (!condition)
		n_failed++;
	printf("%sok %d - %s\n", condition ? "" : "not ", n_tests, name);
	fflush(stdout);
}

static void
on_view(void *context, const ClusterView *view)
{
	(void) view;
	((Node *) context)->n_views++;
}

static void
on_reply(void *context, const DcsReply *reply)
{
	Node *node = context;

	node->reply = *reply;
	node->has_reply = true;
}

static void
on_reachable(void *context, bool is_reachable, const Error *error)
{
	Node *node = context;

	printf("# %lld node %d is %s%s\n", (long long) clock_now_ms() % 100000, (int) (node - nodes),
		   is_reachable ? "reachable" : "unreachable: ", error != NULL ? error->message : "");
	if (is_reachable)
		node->n_reachable++;
	else
		node->n_unreachable++;
}

static void
on_log(void *context, int level, const Error *message)
{
	(void) context;
	printf("# log %d: %s\n", level, message->message);
}

static void
turn(int wait_ms)
{
	struct pollfd fds[NODES];
	int timeout_ms = wait_ms;
	int i;

	for (i = 0; i < NODES; i++)
	{
		fds[i].fd = nodes[i].dcs != NULL ? dcs_fd(nodes[i].dcs) : -1;
		fds[i].events = POLLIN;
		if (nodes[i].dcs != NULL)
		{
			int own_ms = dcs_timeout_ms(nodes[i].dcs, clock_now_ms());

			if (own_ms >= 0 && own_ms < timeout_ms)
				timeout_ms = own_ms;
		}
	}
	poll(fds, NODES, timeout_ms);
	for (i = 0; i < NODES; i++)
		if (nodes[i].dcs != NULL)
			dcs_process(nodes[i].dcs, clock_now_ms());
}

/* Turn until the condition holds or time is over. */
#define UNTIL(condition, limit_ms) \
	({ \
		int64_t until_ms = clock_now_ms() + (limit_ms); \
		while (!(condition) && clock_now_ms() < until_ms) \
			turn(20); \
		(condition); \
	})

static const ClusterView empty_view;

static const ClusterView *
view_of(Node *node)
{
	const ClusterView *view = dcs_view(node->dcs);

	return view != NULL ? view : &empty_view;
}

static DcsOutcome
send_request(Node *node, DcsRequest *wanted)
{
	Error error;

	error_clear(&error);
	wanted->id = ++next_id;
	node->has_reply = false;
	if (!dcs_submit(node->dcs, wanted, &error))
	{
		printf("# refused: %s\n", error.message);
		return (DcsOutcome) -1;
	}
	if (!UNTIL(node->has_reply, PATIENCE_MS) || node->reply.id != wanted->id)
		return (DcsOutcome) -2;
	if (node->reply.outcome != DCS_DONE)
		printf("# outcome %d: %s\n", node->reply.outcome, node->reply.error.message);
	return node->reply.outcome;
}

static DcsOutcome
request(Node *node, DcsOperation operation, const char *key, const char *value, uint64_t version,
		int timeout_ms)
{
	DcsRequest wanted = { .operation = operation,
						  .key = key,
						  .value = value,
						  .version = version,
						  .timeout_ms = timeout_ms };

	return send_request(node, &wanted);
}

/* Write the history as the leader whose key has this version. */
static DcsOutcome
create_as_leader(Node *node, uint64_t leader_version)
{
	DcsRequest wanted = {
		.operation = DCS_CREATE, .key = "history", .value = "[]", .leader_version = leader_version
	};

	return send_request(node, &wanted);
}

/* By what the view says, or by what a view said that knew only these versions. */
static DcsOutcome
acquire_by(Node *node, const char *name, uint64_t promotions, uint64_t history, const char *claim)
{
	DcsRequest wanted = { .operation = DCS_ACQUIRE_LEADER,
						  .value = name,
						  .promotions = claim,
						  .version = promotions,
						  .history_version = history,
						  .failsafe_version =
							  view_of(node) == NULL ? 0 : view_of(node)->failsafe_seen };

	return send_request(node, &wanted);
}

/* Who leads has its member key already. */
static DcsOutcome
acquire(Node *node, const char *name)
{
	(void) request(node, DCS_PUT_MEMBER, name, "{}", 0, 0);
	return acquire_by(node, name, view_of(node)->promotions_seen, view_of(node)->history_seen,
					  NULL);
}

/* The session that a key is under, as the node sees it. */
static const char *
session_of(const Node *node, const char *name)
{
	ClusterKey key;

	for (int i = 0; dcs_key(node->dcs, i, &key); i++)
		if (strcmp(key.name, name) == 0)
			return key.session;
	return "?";
}

static void
open_node(int i, DcsConfig *config)
{
	DcsCallbacks callbacks = { .context = &nodes[i],
							   .view = on_view,
							   .reply = on_reply,
							   .reachable = on_reachable,
							   .log = on_log };
	Error error;
	char *name = strstr(config->options, "\"name\":\"");

	if (name != NULL)
		name[strlen("\"name\":\"")] = (char) ('a' + i);
	memset(&nodes[i], 0, sizeof(nodes[i]));
	if (!dcs_open(&nodes[i].dcs, config, &callbacks, &error))
	{
		printf("Bail out! %s\n", error.message);
		exit(1);
	}
}

static void
close_nodes(void)
{
	int i;

	for (i = 0; i < NODES; i++)
	{
		dcs_close(nodes[i].dcs);
		nodes[i].dcs = NULL;
	}
}

static void
configure(DcsConfig *config, const char *const *hosts, int n_hosts)
{
	memset(config, 0, sizeof(*config));
	strcpy(config->driver, "etcd3");
	strcpy(config->base, "/service/batman");
	strcpy(config->protocol, "http");
	for (int i = 0; i < n_hosts; i++)
		snprintf(config->hosts[i], sizeof(config->hosts[i]), "%s", hosts[i]);
	config->n_hosts = n_hosts;
	config->ttl_ms = 4000;
	config->loop_wait_ms = 1000;
	config->retry_timeout_ms = 2000;
}

/* A key as the node sees it; the version is 0 if it is absent. */
static ClusterKey
key_of(const Node *node, const char *name)
{
	ClusterKey key;

	for (int i = 0; dcs_key(node->dcs, i, &key); i++)
		if (strcmp(key.name, name) == 0 && key.value != NULL)
			return key;
	return (ClusterKey){ .name = name, .value = "" };
}

static void
key_ok(bool condition, const char *key, const char *what)
{
	char name[256];

	snprintf(name, sizeof(name), "key \"%s\" %s", key, what);
	ok(condition, name);
}

/* The permanent keys of docs/internals/formats.md, and some that no driver can know. */
static void
test_any_key(DcsConfig *config)
{
	static const char *const keys[] = {
		"backup",
		"backup_owner",
		"config",
		"failover",
		"failsafe",
		"history",
		"initialize",
		"leader_changes",
		"node_list",
		"operation",
		"optime/leader",
		"pgbouncer",
		"promotions",
		"removed",
		"requests/a",
		"requests/b",
		"rolling",
		"roster",
		"secrets",
		"secrets_held.3fa2",
		"site",
		"sites",
		"status",
		"sync",
		"upgraded",
		"upgraded_config",
		"voters",
		"witness",
		"unknown",
		"un/known/key",
		"un%2Fknown%2Fkey",
		"ttl",
		"requests/A name that is too long for an annotation of Kubernetes, and has other "
		"characters",
		NULL,
	};
	const char *first = "{\"n\":1}";
	const char *second = "{\"n\":2}";
	Node *a = &nodes[0];
	Node *b = &nodes[1];
	uint64_t version;

	open_node(0, config);
	open_node(1, config);
	(void) UNTIL(dcs_view(a->dcs) != NULL && dcs_view(b->dcs) != NULL, PATIENCE_MS);
	for (const char *const *key = keys; *key != NULL; key++)
	{
		key_ok(request(a, DCS_CREATE, *key, first, 0, 0) == DCS_DONE &&
				   request(b, DCS_CREATE, *key, second, 0, 0) == DCS_LOST_RACE &&
				   UNTIL(strcmp(key_of(b, *key).value, first) == 0, PATIENCE_MS),
			   *key, "is created once, and watched");
		version = key_of(b, *key).version;
		key_ok(request(a, DCS_PUT, *key, second, a->reply.version, 0) == DCS_DONE &&
				   request(b, DCS_PUT, *key, first, version, 0) == DCS_LOST_RACE,
			   *key, "is compared and swapped");
	}
	version = key_of(a, "rolling").version;
	ok(request(b, DCS_PUT, "requests/a", second, 0, 0) == DCS_DONE &&
		   request(a, DCS_PUT, "rolling", second, version, 0) == DCS_DONE &&
		   request(a, DCS_PUT, "rolling", second, version, 0) == DCS_LOST_RACE,
	   "a version changes with each write of its key, and not with that of another");
	dcs_close(b->dcs);
	open_node(1, config);
	ok(UNTIL(dcs_view(b->dcs) != NULL, PATIENCE_MS), "a new client loads the keys");
	for (const char *const *key = keys; *key != NULL; key++)
		key_ok(strcmp(key_of(b, *key).value, second) == 0 &&
				   request(b, DCS_DELETE, *key, NULL, 0, 0) == DCS_DONE &&
				   UNTIL(key_of(a, *key).version == 0, PATIENCE_MS),
			   *key, "is listed and deleted");
	close_nodes();
}

/* The keys of a witness, and "site": each has a version of its own, and none needs a session. */
static void
test_site_keys(Node *a, Node *b)
{
	uint64_t version;
	int64_t start_ms;

	ok(request(b, DCS_READ, "sites", NULL, 0, 0) == DCS_DONE && b->reply.version == 0,
	   "read of an absent key");
	ok(request(a, DCS_CREATE, "sites", "{\"number\":1}", 0, 0) == DCS_DONE, "create a site lease");
	version = a->reply.version;
	for (int i = SITE_KEY_LEASE + 1; i < SITE_KEY_COUNT; i++)
		ok(request(b, DCS_CREATE, site_key_names[i], "{}", 0, 0) == DCS_DONE &&
			   UNTIL(view_of(a)->sites_json[i] != NULL, PATIENCE_MS),
		   "watch delivers another key of a witness");
	ok(request(b, DCS_CREATE, SITE_MIRROR_KEY, "{}", 0, 0) == DCS_DONE &&
		   UNTIL(view_of(a)->site_json != NULL, PATIENCE_MS),
	   "watch delivers the role of the site");
	ok(request(a, DCS_PUT, "sites", "{\"number\":2}", version, 0) == DCS_DONE,
	   "the other keys leave the version of the site lease alone");
	start_ms = clock_now_ms();
	ok(request(b, DCS_READ, "sites", NULL, 0, 0) == DCS_DONE && b->reply.sent_at_ms >= start_ms &&
		   b->reply.version == view_of(b)->sites_seen[SITE_KEY_LEASE] &&
		   strchr(view_of(b)->sites_json[SITE_KEY_LEASE], '2') != NULL,
	   "a read shows the newest value");
	version = b->reply.version;
	ok(request(a, DCS_PUT, "sites", "{\"number\":3}", a->reply.version, 0) == DCS_DONE &&
		   request(b, DCS_PUT, "sites", "{\"number\":4}", version, 0) == DCS_LOST_RACE,
	   "a takeover loses against a renewal");
}

/* What precedes a command (node/host_admit.c): the view is current, or is known not to be. */
static bool
view_catches_up(Node *node, uint64_t version)
{
	static const char *const keys[DCS_COMPARED_MAX] = { "config", "rolling", "operation",
														"failover", "leader" };
	DcsRequest wanted = { .operation = DCS_COMPARE, .compared = keys };
	DcsOutcome outcome = send_request(node, &wanted);

	if (outcome == DCS_LOST_RACE &&
		UNTIL(key_of(node, "operation").version == version, PATIENCE_MS))
		outcome = send_request(node, &wanted);
	return outcome == DCS_DONE && key_of(node, "operation").version == version;
}

static void
test_comparison(Node *a, Node *b)
{
	ok(request(a, DCS_CREATE, "operation", "{}", 0, 0) == DCS_DONE &&
		   view_catches_up(b, a->reply.version),
	   "a comparison succeeds once the view has a new key");
	ok(request(a, DCS_DELETE, "operation", NULL, 0, 0) == DCS_DONE && view_catches_up(b, 0),
	   "and once it has its deletion");
}

/* Without transactions what is written with the leader key has a version of its own. */
static void
test_contract(DcsConfig *config, bool has_transactions)
{
	Node *a = &nodes[0];
	Node *b = &nodes[1];
	char session[64];
	int64_t start_ms;
	int64_t lease_end_ms;
	uint64_t version;
	Error error;
	DcsRequest bad = { .id = 1, .operation = DCS_PUT, .key = "leader", .value = "x" };
	uint64_t seen;

	test_any_key(config);
	open_node(0, config);
	open_node(1, config);
	ok(UNTIL(dcs_view(a->dcs) && dcs_view(b->dcs) && dcs_is_reachable(a->dcs) &&
				 dcs_is_reachable(b->dcs),
			 PATIENCE_MS),
	   "first load by itself");
	ok(!dcs_submit(a->dcs, &bad, &error), "an unconditional put of the leader key is refused");
	ok(request(a, DCS_PUT_MEMBER, "a", "{\"state\":\"running\"}", 0, 0) == DCS_DONE, "member put");
	ok(UNTIL(view_of(b)->n_members == 1, PATIENCE_MS) &&
		   strcmp(view_of(b)->members[0].session, dcs_session(a->dcs)) == 0,
	   "watch delivers the member");
	ok(acquire(a, "a") == DCS_DONE && a->reply.version > 0 && a->reply.sent_at_ms > 0, "acquire");
	ok(a->reply.must_move_member == !has_transactions,
	   "after a claim, the member key has to move to its session");
	ok(cluster_is_leader(view_of(a), "a"), "own write shows at once");
	ok(UNTIL(cluster_is_leader(view_of(b), "a"), PATIENCE_MS), "watch delivers the leader");
	ok(acquire(b, "b") == DCS_LOST_RACE, "second acquire loses");
	ok(acquire(a, "a") == DCS_DONE, "acquire finds its own write");
	version = view_of(a)->leader_version;
	start_ms = clock_now_ms();
	ok(request(a, DCS_RENEW, "leader", "a", 0, 0) == DCS_DONE && !a->reply.session_lost &&
		   a->reply.sent_at_ms >= start_ms && a->reply.sent_at_ms <= clock_now_ms(),
	   "renew");
	ok(a->reply.version == version && view_of(a)->leader_version == version,
	   "renewing did not write");
	ok(a->reply.lease_ms == config->ttl_ms / (strcmp(config->driver, "consul") == 0 ? 2 : 1),
	   "the lease is the ttl, or Consul's lock delay");
	ok(request(b, DCS_RENEW, "leader", "b", 0, 0) == DCS_LOST_RACE && !b->reply.session_lost,
	   "renew by another loses");

	/* another node of the same name: what is under the session of the first is not its own */
	ok(request(b, DCS_PUT_MEMBER, "a", "{\"state\":\"stopped\"}", 0, 0) == DCS_LOST_RACE &&
		   !b->reply.session_lost,
	   "a member key of another node is not written");
	ok(request(b, DCS_RENEW, "leader", "a", 0, 0) == DCS_LOST_RACE && !b->reply.session_lost &&
		   request(b, DCS_RELEASE_LEADER, NULL, "a", 0, 0) == DCS_LOST_RACE &&
		   request(b, DCS_DELETE_MEMBER, "a", NULL, 0, 0) == DCS_LOST_RACE &&
		   request(a, DCS_RENEW, "leader", "a", 0, 0) == DCS_DONE && a->reply.version == version,
	   "nor is its leader key moved or deleted");
	ok(request(a, DCS_RELEASE_LEADER, NULL, "a", 0, 0) == DCS_DONE &&
		   acquire(b, "a") == DCS_LOST_RACE && UNTIL(!view_of(b)->has_leader, PATIENCE_MS),
	   "nor is a free leader key acquired under its name");
	ok(acquire(a, "a") == DCS_DONE, "which the first one may");
	version = view_of(a)->leader_version;

	ok(request(a, DCS_CREATE, "initialize", "", 0, 0) == DCS_DONE, "create");
	ok(request(b, DCS_CREATE, "initialize", "", 0, 0) == DCS_LOST_RACE, "create twice");
	ok(create_as_leader(b, version + 1) == DCS_LOST_RACE &&
		   create_as_leader(b, version - 1) == DCS_LOST_RACE,
	   "create as a leader that another one has followed");
	ok(create_as_leader(a, version) == DCS_DONE, "create as the leader");
	ok(create_as_leader(a, version) == DCS_LOST_RACE, "once");
	ok(request(a, DCS_PUT, "config", "{\"ttl\":30}", 0, 0) == DCS_DONE, "put");
	version = a->reply.version;
	ok(request(a, DCS_PUT, "config", "{\"ttl\":31}", version, 0) == DCS_DONE, "put of a version");
	ok(request(b, DCS_PUT, "config", "{\"ttl\":32}", version, 0) == DCS_LOST_RACE,
	   "put of an old version loses");
	ok(request(b, DCS_DELETE, "config", NULL, version, 0) == DCS_LOST_RACE,
	   "delete of an old version loses");
	ok(UNTIL(view_of(b)->config_json && strstr(view_of(b)->config_json, "31"), PATIENCE_MS),
	   "watch delivers the config");
	ok(request(b, DCS_DELETE, "config", NULL, 0, 0) == DCS_DONE &&
		   UNTIL(view_of(a)->config_json == NULL, PATIENCE_MS),
	   "delete");
	ok(request(b, DCS_RELEASE_LEADER, NULL, "b", 0, 0) == DCS_LOST_RACE,
	   "release by another loses");
	ok(request(a, DCS_RELEASE_LEADER, NULL, "a", 0, 0) == DCS_DONE &&
		   UNTIL(!view_of(b)->has_leader, PATIENCE_MS),
	   "release is seen by the watcher");
	ok(request(a, DCS_RENEW, "leader", "a", 0, 0) == DCS_LOST_RACE && !a->reply.session_lost &&
		   !store_holds("leader", "a"),
	   "a renewal does not make a released key anew");

	/* a person deletes the key, of which the cache has not heard when the renewal is sent */
	ok(acquire(a, "a") == DCS_DONE && UNTIL(cluster_is_leader(view_of(b), "a"), PATIENCE_MS) &&
		   store_delete("leader") && cluster_is_leader(view_of(a), "a") &&
		   request(a, DCS_RENEW, "leader", "a", 0, 0) == DCS_LOST_RACE && !a->reply.session_lost &&
		   !view_of(a)->has_leader && !store_holds("leader", "a"),
	   "nor a deleted one, and the cache knows that it is gone");

	/* a request that was decided by an older view than the cache when it is carried out */
	ok(store_put("promotions", "{\"2\":{\"name\":\"b\",\"from\":1,\"lsn\":1}}") &&
		   UNTIL(view_of(a)->n_taken == 1, PATIENCE_MS) && view_of(a)->promotions_seen != 0 &&
		   acquire_by(a, "a", 0, 0, "{}") == DCS_LOST_RACE &&
		   UNTIL(!view_of(b)->has_leader, PATIENCE_MS),
	   "no acquisition decided before a promotion was claimed");
	ok(!store_holds("promotions", "{}") && UNTIL(view_of(b)->n_taken == 1, PATIENCE_MS),
	   "nor is anything claimed then");
	ok(acquire_by(a, "a", view_of(a)->promotions_seen, view_of(a)->history_seen,
				  "{\"3\":{\"name\":\"a\",\"from\":1,\"lsn\":2}}") == DCS_DONE &&
		   cluster_is_leader(view_of(a), "a") && view_of(a)->n_taken == 1 &&
		   view_of(a)->taken[0].timeline == 3 &&
		   (view_of(a)->promotions_seen == a->reply.version) == has_transactions,
	   "the leader key and a claim in one request, and both show at once");
	ok(UNTIL(cluster_is_leader(view_of(b), "a") && view_of(b)->taken[0].timeline == 3 &&
				 view_of(b)->promotions_seen == view_of(a)->promotions_seen,
			 PATIENCE_MS),
	   "the watch delivers both");
	ok(request(a, DCS_RELEASE_LEADER, NULL, "a", 0, 0) == DCS_DONE &&
		   session_of(b, "promotions")[0] == '\0',
	   "the claim belongs to no lease");
	ok(store_put("history", "[[1,1,\"\"]]") && UNTIL(view_of(a)->history_seen != 0, PATIENCE_MS) &&
		   acquire_by(a, "a", view_of(a)->promotions_seen, 0, "{}") == DCS_LOST_RACE,
	   "nor before one got into the history");
	seen = view_of(a)->history_seen;
	ok(store_put("history", "nonsense") && UNTIL(view_of(a)->history_seen > seen, PATIENCE_MS) &&
		   acquire(a, "a") == DCS_DONE &&
		   request(a, DCS_RELEASE_LEADER, NULL, "a", 0, 0) == DCS_DONE && store_delete("history") &&
		   UNTIL(view_of(a)->history_seen == 0, PATIENCE_MS),
	   "a key that cannot be read keeps nobody from leading");

	/* hand-over of the session, and another ttl */
	ok(acquire(a, "a") == DCS_DONE, "acquire again");

	/* a new leader opens when the store has been read up to its acquisition */
	start_ms = clock_now_ms();
	ok(UNTIL(view_of(a)->complete_revision >= a->reply.version, PATIENCE_MS),
	   "watch delivers the own acquisition");
	printf("# %lld ms after the reply\n", (long long) (clock_now_ms() - start_ms));

	/* a release that arrives late finds another key of the same value: who sends it knows the old one */
	{
		Dcs *late = b->dcs;

		ok(UNTIL(cluster_is_leader(view_of(b), "a"), PATIENCE_MS), "both know the key");
		b->dcs = NULL;
		ok(request(a, DCS_RELEASE_LEADER, NULL, "a", 0, 0) == DCS_DONE &&
			   acquire(a, "a") == DCS_DONE,
		   "released and acquired");
		b->dcs = late;
		ok(request(b, DCS_RELEASE_LEADER, NULL, "a", 0, 0) == DCS_LOST_RACE &&
			   store_holds("leader", "a"),
		   "late release does not delete a key acquired anew");
	}
	(void) request(a, DCS_PUT_MEMBER, "a", "{}", 0, 0);
	snprintf(session, sizeof(session), "%s", dcs_session(a->dcs));
	dcs_close(a->dcs);
	open_node(0, config);
	dcs_set_session(a->dcs, session);
	ok(request(a, DCS_RENEW, "leader", "a", 0, 4000) == DCS_DONE &&
		   strcmp(session, dcs_session(a->dcs)) == 0,
	   "session goes on after a hand-over");
	(void) UNTIL(dcs_view(a->dcs) != NULL, PATIENCE_MS);
	config->ttl_ms = 3000;
	ok(dcs_reconfigure(a->dcs, config, &error) && strcmp(session, dcs_session(a->dcs)) == 0,
	   "new ttl keeps the session at first");
	ok(request(a, DCS_RENEW, "leader", "a", 0, 0) == DCS_DONE &&
		   strcmp(session, dcs_session(a->dcs)) != 0 &&
		   strcmp(view_of(a)->leader_session, dcs_session(a->dcs)) == 0,
	   "renewal moves the leader key to a new session");
	ok(a->reply.must_move_member, "and says that the member key is under the old one");
	(void) request(a, DCS_PUT_MEMBER, "a", "{}", 0, 0);
	ok(request(a, DCS_RENEW, "leader", "a", 0, 0) == DCS_DONE && !a->reply.must_move_member,
	   "until it is written");
	lease_end_ms = a->reply.sent_at_ms + a->reply.lease_ms;

	/* several requests without a session share one */
	dcs_set_session(b->dcs, "");
	{
		DcsRequest first = {
			.id = ++next_id, .operation = DCS_PUT_MEMBER, .key = "b", .value = "{}"
		};

		(void) !dcs_submit(b->dcs, &first, &error);
		ok(request(b, DCS_RENEW, NULL, NULL, 0, 0) == DCS_DONE &&
			   UNTIL(cluster_find_member(view_of(b), "b") &&
						 strcmp(cluster_find_member(view_of(b), "b")->session,
								dcs_session(b->dcs)) == 0,
					 PATIENCE_MS),
		   "requests without a session share the new one");
	}

	/* an idle handle sleeps */
	{
		int n_turns = 0;

		start_ms = clock_now_ms();
		while (clock_now_ms() - start_ms < 500)
		{
			turn(500);
			n_turns++;
		}
		printf("# %d turns in 500 ms\n", n_turns);
		ok(n_turns < 30, "an idle handle sleeps");
	}

	/* dead leader: the lease ends, the watcher sees it */
	snprintf(session, sizeof(session), "%s", dcs_session(a->dcs));
	ok(UNTIL(!view_of(b)->has_leader, PATIENCE_MS) && clock_now_ms() >= lease_end_ms,
	   "end of the lease is seen by the watcher");
	ok(request(a, DCS_RENEW, "leader", "a", 0, 0) == DCS_LOST_RACE && a->reply.session_lost,
	   "renewal of a lost session says so");
	/* an older session may still have the member key, and this handle does not know it */
	(void) UNTIL(!cluster_find_member(view_of(a), "a"), PATIENCE_MS);
	dcs_set_session(a->dcs, session);
	ok(request(a, DCS_PUT_MEMBER, "a", "{}", 0, 0) == DCS_DONE &&
		   strcmp(session, dcs_session(a->dcs)) != 0,
	   "member put gets a new session");
	test_site_keys(a, b);
	test_comparison(a, b);
}

#endif /* PATRONI_TEST_CONTRACT_H */
