/*-------------------------------------------------------------------------
 *
 * witness.c
 *      Makes a node without a member the third voter of a cluster's quorum lease.
 *
 * The node announces itself in the cluster's key "witness", and the primary then sends it
 * heartbeats as it does to a member:
 *
 *      {"name": "witness/3fa2", "api_url": "https://10.0.0.3:2391"}
 *
 * A witness on a member's host would give that host two votes.  So the key is created only if the
 * cluster's roster has two members, and they are on the hosts of two other nodes.
 *
 * After the key is withdrawn, the responder refuses heartbeats, so that the primary removes it from
 * the voters.  It still reports its silence, which a failover may need until then.
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/hash.h"
#include "cluster/roster.h"
#include "cluster/text.h"
#include "dcs/base64.h"
#include "store/https.h"
#include "store/keeper.h"
#include "store/responder.h"

#define WITNESS_KEY "witness"
#define ADDRESS_MAX 320
#define N_MEMBERS	2 /* of a cluster that needs a witness */

/* What a cluster's keys say about its members. */
typedef struct Members
{
	int n_known;	  /* in the roster */
	int n_hosts;	  /* other nodes on which these run */
	int n_running;	  /* with a member key */
	int n_heartbeats; /* of these, with heartbeat_timeout */
	bool has_one_here;
} Members;

static long
port_of(const char *address)
{
	return strtol(strrchr(address, ':') + 1, NULL, 10);
}

/* Where a node answers heartbeats: on the first port after its peer port that etcd does not use. */
static void
heartbeat_address(const Voter *voter, char address[ADDRESS_MAX])
{
	long port = port_of(voter->peer) + 1;

	snprintf(address, ADDRESS_MAX, "%.*s:%d", (int) (strrchr(voter->peer, ':') - voter->peer),
			 voter->peer, (int) (port == port_of(voter->client) ? port + 1 : port));
}

/* Does the text of a key name that node as a voter? */
static bool
names_node(const char *text, const Voter *voter)
{
	char address[ADDRESS_MAX];
	char url[ADDRESS_MAX + 16];

	heartbeat_address(voter, address);
	snprintf(url, sizeof(url), "\"https://%s\"", address);
	return strstr(text, url) != NULL;
}

/* ---------------------------------------------------------------- the responder */

/* Stop the responder, if there is one. */
void
witness_stop(Keeper *keeper)
{
	Witness *witness = &keeper->witness;

	if (witness->responder == 0)
		return;
	kill(witness->responder, SIGKILL);
	(void) waitpid(witness->responder, NULL, 0);
	close(witness->news_fd);
	json_decref(witness->sent);
	*witness = (Witness){ 0 };
}

static bool
has_exited(pid_t pid)
{
	siginfo_t info = { 0 };

	return waitid(P_PID, (id_t) pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid != 0;
}

/* The new process must not keep the lock on the data directory or a connection to etcd open. */
static void
run_responder(const Keeper *keeper, int listen_fd, int news_fd)
{
	if (dup2(listen_fd, STDIN_FILENO) < 0 || dup2(news_fd, STDOUT_FILENO) < 0)
		return;
	closefrom(STDERR_FILENO + 1);
	responder_run(&keeper->admin.keys, STDIN_FILENO, STDOUT_FILENO);
}

static bool
fork_responder(Keeper *keeper, int listen_fd, Error *error)
{
	int ends[2];
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
		return error_set(error, "could not create socket: %s", strerror(errno));
	pid = child_fork(error);
	if (pid == 0)
	{
		run_responder(keeper, listen_fd, ends[0]);
		_exit(1);
	}
	close(ends[0]);
	if (pid < 0)
	{
		close(ends[1]);
		return false;
	}
	keeper->witness = (Witness){ pid, ends[1], json_object() };
	return true;
}

/* Start the responder unless it runs.  False: the reason was logged. */
static bool
start_responder(Keeper *keeper)
{
	const Voter *bound = &keeper->admin.store.bound;
	char address[ADDRESS_MAX];
	Error error;
	bool ok;
	int fd;

	if (keeper->witness.responder != 0)
		return true;
	heartbeat_address(bound, address);
	fd = https_listen(bound->host, address, &error);
	ok = fd >= 0 && fork_responder(keeper, fd, &error);
	if (fd >= 0)
		close(fd);
	if (ok)
		log_format(LOG_LEVEL_LOG, "answering heartbeats as a witness on \"%s\"", address);
	else
		keeper_say(keeper, LOG_LEVEL_WARNING, NULL, error.hint,
				   "this witness cannot answer heartbeats: %s", error.message);
	return ok;
}

/* Send the responder what it needs of a cluster, if that has changed.  False: not now. */
static bool
inform_responder(Witness *witness, json_t *keys, const char *base, const char *name, bool is_voter)
{
	static const char *const needed[] = { "leader", "voters", "failover" };
	json_t *news = json_pack("{s:s, s:b, s:{}}", "name", name, "is_voter", is_voter, "keys");
	char *text = NULL;
	bool ok = news != NULL;

	for (size_t i = 0; ok && i < sizeof(needed) / sizeof(needed[0]); i++)
	{
		const char *value = keys_text(keys, base, needed[i]);

		ok = value[0] == '\0' ||
			 json_object_set_new(json_object_get(news, "keys"), needed[i], json_string(value)) == 0;
	}
	if (ok && !json_equal(news, json_object_get(witness->sent, base)))
	{
		text = json_dumps(news, JSON_COMPACT);
		ok = text != NULL && strlen(text) <= RESPONDER_NEWS_MAX &&
			 send(witness->news_fd, text, strlen(text), 0) > 0 &&
			 json_object_set(witness->sent, base, news) == 0;
	}
	free(text);
	json_decref(news);
	return ok;
}

/* ---------------------------------------------------------------- the key */

static void
count_known(const OwnStore *store, const char *roster_text, Members *members)
{
	json_t *roster = roster_read(roster_text);
	uint32_t hosts = 0;
	const char *name;
	json_t *entry;

	json_object_foreach(roster, name, entry)
	{
		int i = 0;

		while (i < store->n_voters && strcmp(store->voters[i].host, text_of(entry, "host")) != 0)
			i++;
		if (strcmp(store->voters[store->self].host, text_of(entry, "host")) == 0)
			members->has_one_here = true;
		else if (i < store->n_voters)
			hosts |= UINT32_C(1) << i;
		members->n_known++;
	}
	members->n_hosts = __builtin_popcount(hosts);
	json_decref(roster);
}

static void
count_running(const OwnStore *store, json_t *keys, const char *base, Members *members)
{
	const char *name;
	json_t *value;

	json_object_foreach(keys, name, value)
	{
		const char *rest = text_after(name, base);
		json_t *member;

		if (rest == NULL || text_after(rest, "/members/") == NULL)
			continue;
		member = json_loads(json_string_value(value), 0, NULL);
		members->n_running++;
		members->n_heartbeats += json_is_true(json_object_get(member, "heartbeats"));
		members->has_one_here |=
			keys_member_is_on(json_string_value(value), &store->voters[store->self]);
		json_decref(member);
	}
}

/*
 * Should this node be the cluster's witness?  One that is remains so while members are down, but
 * not once a member runs without heartbeats: that one could be promoted while the fence is open.
 */
static bool
is_wanted(const OwnStore *store, json_t *keys, const char *base, bool is_witness)
{
	Members members = { 0 };

	count_known(store, keys_text(keys, base, ROSTER_KEY), &members);
	if (members.has_one_here || members.n_known > N_MEMBERS || !own_store_votes(store))
		return false;
	count_running(store, keys, base, &members);
	if (members.has_one_here || members.n_running > N_MEMBERS)
		return false;
	if (is_witness)
		return members.n_heartbeats == members.n_running;
	return members.n_hosts == N_MEMBERS && members.n_heartbeats == N_MEMBERS;
}

/*
 * Create the key with "text", or with "is_deletion" delete it if it has that text.  A failure is
 * ignored, because the next check repeats the change if it is still needed.
 */
static void
change_key(StoreAdmin *admin, const char *base, const char *text, bool is_deletion)
{
	char name[KEY_NAME_MAX + sizeof("/" WITNESS_KEY)];
	char *value = base64_encode(text, strlen(text));
	json_t *request;
	char *key;

	snprintf(name, sizeof(name), "%s/" WITNESS_KEY, base);
	key = base64_encode(name, strlen(name));
	if (is_deletion)
		request = json_pack("{s:[{s:s, s:s, s:s}], s:[{s:{s:s}}]}", "compare", "key", key, "target",
							"VALUE", "value", value, "success", "request_delete_range", "key", key);
	else
		request = json_pack("{s:[{s:s, s:s, s:i}], s:[{s:{s:s, s:s}}]}", "compare", "key", key,
							"target", "CREATE", "create_revision", 0, "success", "request_put",
							"key", key, "value", value);
	if (request != NULL)
		(void) admin_ask(admin, admin->store.self, "kv/txn", request);
	free(key);
	free(value);
}

static void
announce(StoreAdmin *admin, const char *base, const char *name)
{
	char address[ADDRESS_MAX];
	char text[2 * ADDRESS_MAX];

	/* no address has a character that JSON escapes */
	heartbeat_address(&admin->store.voters[admin->store.self], address);
	snprintf(text, sizeof(text), "{\"name\":\"%s\",\"api_url\":\"https://%s\"}", name, address);
	change_key(admin, base, text, false);
}

static bool
names_any_node(const char *text, const OwnStore *store)
{
	for (int i = 0; i < store->n_voters; i++)
		if (names_node(text, &store->voters[i]))
			return true;
	return false;
}

static void
update_cluster(Keeper *keeper, json_t *keys, const char *base)
{
	const OwnStore *store = &keeper->admin.store;
	const Voter *self = &store->voters[store->self];
	const char *key = keys_text(keys, base, WITNESS_KEY);
	bool is_witness = names_node(key, self);
	bool is_voter = (is_witness || key[0] == '\0') && is_wanted(store, keys, base, is_witness);
	char name[32];

	/* a request names the voter that it is for, and thereby the cluster */
	snprintf(name, sizeof(name), "witness/%" PRIx64, hash_text(base));
	if (is_voter || json_object_get(keeper->witness.sent, base) != NULL ||
		names_node(keys_text(keys, base, "voters"), self))
	{
		bool is_ready = start_responder(keeper) &&
						inform_responder(&keeper->witness, keys, base, name, is_voter);

		if (is_ready && is_voter && !is_witness)
			announce(&keeper->admin, base, name);
	}
	if (is_witness ? !is_voter : key[0] != '\0' && !names_any_node(key, store))
		change_key(&keeper->admin, base, key, true);
}

/* Announce or withdraw this node, and keep the responder informed.  "keys": of keys_read(). */
void
witness_update(Keeper *keeper, json_t *keys)
{
	const char *name;
	json_t *value;
	json_t *bases;

	if (keeper->witness.responder != 0 && has_exited(keeper->witness.responder))
		witness_stop(keeper);
	/* the responder must also learn that a cluster's keys are gone */
	bases = keeper->witness.sent != NULL ? json_copy(keeper->witness.sent) : json_object();
	json_object_foreach(keys, name, value)
	{
		const char *last = strrchr(name, '/');

		/* a primary with heartbeat_timeout has written this key */
		if (last != NULL && strcmp(last, "/voters") == 0 && strlen(name) < KEY_NAME_MAX)
			(void) json_object_setn(bases, name, (size_t) (last - name), json_null());
	}
	json_object_foreach(bases, name, value)
	{
		update_cluster(keeper, keys, name);
	}
	json_decref(bases);
}
