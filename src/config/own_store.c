/*-------------------------------------------------------------------------
 *
 * own_store.c
 *      "members" and "raft": who runs the cluster's own store, and who this node is.
 *
 * No name is looked up: the worker reads this too, and never waits.
 *-------------------------------------------------------------------------
 */
#include "config/own_store.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/ascii.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/node_list.h"
#include "config/ports.h"

#define PASSWORD_MIN 12

static bool prefers_pending;

/* An IPv4 or IPv6 address in 16 bytes; returns its family, or AF_UNSPEC for a name. */
static int
read_address(const char *host, struct in6_addr *address)
{
	if (inet_pton(AF_INET, host, address) == 1)
		return AF_INET;
	return inet_pton(AF_INET6, host, address) == 1 ? AF_INET6 : AF_UNSPEC;
}

/* Is it an address of this machine, or its name with or without a domain? */
bool
own_store_is_this_host(const char *host)
{
	struct in6_addr address;
	int family = read_address(host, &address);
	struct ifaddrs *list;
	char name[256] = "";
	bool is_found = false;

	if (family == AF_UNSPEC)
	{
		size_t length = strcspn(host, ".");

		gethostname(name, sizeof(name) - 1);
		if (host[length] == '.' && strchr(name, '.') != NULL)
			return ascii_is_same(host, name);
		return length == strcspn(name, ".") && ascii_is_same_part(host, name, length);
	}
	if (getifaddrs(&list) != 0)
		return false;
	for (const struct ifaddrs *item = list; item != NULL && !is_found; item = item->ifa_next)
	{
		if (item->ifa_addr == NULL || item->ifa_addr->sa_family != family)
			continue;
		if (family == AF_INET)
			is_found =
				memcmp(&((struct sockaddr_in *) item->ifa_addr)->sin_addr, address.s6_addr, 4) == 0;
		else
			is_found = memcmp(((struct sockaddr_in6 *) item->ifa_addr)->sin6_addr.s6_addr,
							  address.s6_addr, 16) == 0;
	}
	freeifaddrs(list);
	return is_found;
}

/* Takes "value" over. */
static void
set_default(json_t *section, const char *key, json_t *value)
{
	if (!value_is_true(json_object_get(section, key)))
		json_object_set(section, key, value);
	json_decref(value);
}

/* A section that does not say how it is reached is at this host, and the port that it listens at. */
static void
default_address(json_t *section, const char *host, int port)
{
	const char *listen = json_string_value(json_object_get(section, "listen"));
	const char *word = listen != NULL ? strstr(listen, OWN_HOST_WORD) : NULL;
	char address[300];

	if (listen != NULL)
		(void) split_address(listen, address, sizeof(address), &port, port);
	if (word != NULL)
		json_object_set_new(section, "listen",
							json_sprintf(strchr(host, ':') != NULL ? "%.*s[%s]%s" : "%.*s%s%s",
										 (int) (word - listen), listen, host,
										 word + strlen(OWN_HOST_WORD)));
	join_address(address, sizeof(address), host, port);
	set_default(section, "connect_address", json_string(address));
	join_address(address, sizeof(address), strchr(host, ':') != NULL ? "::" : "0.0.0.0", port);
	set_default(section, "listen", json_string(address));
}

/* "node" is the entry for this host, or NULL. */
static void
complete_member(json_t *document, const json_t *node, const char *host)
{
	json_t *citus = json_object_get(document, "citus");

	if (node_has_group(node) && json_object_get(citus, "group") == NULL)
		json_object_set(citus, "group", json_object_get(node, "group"));
	set_default(document, "name", json_string(node != NULL ? text_of(node, "name") : host));
	set_default(document, "restapi", json_pack("{}"));
	default_address(json_object_get(document, "restapi"), host, DEFAULT_REST_PORT);
	default_address(json_object_get(document, "postgresql"), host, DEFAULT_POSTGRES_PORT);
}

/* False: that part of the list of nodes has no entry for this node. */
static bool
complete_from_list(json_t *document, const char *part)
{
	const char *name = text_of(document, "name");
	char peer[NODE_PEER_MAX];
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(json_object_get(document, NODE_LIST_KEY), part), i, node)
	{
		if ((name[0] != '\0' && strcmp(name, text_of(node, "name")) != 0) ||
			!own_store_is_this_host(text_of(node, "host")))
			continue;
		if (node_peer(node, peer))
			set_default(json_object_get(document, "raft"), "self_addr", json_string(peer));
		complete_member(document, node, text_of(node, "host"));
		return true;
	}
	return false;
}

static void
check_nodes(const json_t *document, const Reporter *reporter)
{
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(document, "nodes"), i, node)
	{
		if (text_of(node, "name")[0] == '\0' || !node_host_is_valid(text_of(node, "host")) ||
			json_object_size(node) != (node_has_group(node) ? 3 : 2))
			report(reporter, true, "nodes", false,
				   "item %zu must have a \"name\", a \"host\" and at most a number as \"group\"",
				   i + 1);
		else if (node_on_host(document, text_of(node, "host")) != node ||
				 node_named(document, "nodes", text_of(node, "name")) != node)
			report(reporter, true, "nodes", false, "item %zu repeats a name or a host", i + 1);
	}
}

/* A node of a Citus cluster need not vote. */
static void
complete_without_vote(json_t *document)
{
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(document, "nodes"), i, node)
	{
		if (node_has_group(node) && own_store_is_this_host(text_of(node, "host")))
			complete_member(document, node, text_of(node, "host"));
	}
}

/* From now on, configurations are read as they will be after a move to the built-in DCS. */
void
own_store_prefer_pending(void)
{
	prefers_pending = true;
}

/*
 * During a move to the built-in DCS, one file has the sections of both.  Remove those that this
 * process does not use.  "raft.pending" remains only while the move is not complete.
 */
void
own_store_choose(json_t *document)
{
	json_auto_t *raft = json_incref(json_object_get(document, "raft"));
	bool is_pending;

	if (!value_to_bool(json_object_get(raft, "pending"), &is_pending) || !is_pending)
		return;
	json_object_del(document, "raft");
	if (store_section(document) == NULL)
		json_object_del(raft, "pending");
	else if (!prefers_pending)
		return;
	while (store_section(document) != NULL)
		json_object_del(document, store_section(document));
	json_object_set(document, "raft", raft);
}

/*
 * Has own_store_complete() not found this host among "members"?  It sets all of these keys.  A file
 * that the nodes share can have restapi.listen, to choose the port.
 */
bool
own_store_lacks_entry(const json_t *document)
{
	return json_array_size(json_object_get(document, "members")) > 0 &&
		   (document_get(document, "restapi.listen") == NULL ||
			(document_get(document, "restapi.connect_address") == NULL &&
			 json_object_get(document, "name") == NULL));
}

/*
 * With "members" all nodes can have the same file: put in what differs, where it is not
 * given.  A machine that is none of them, as that of an operator, gets nothing.
 */
void
own_store_complete(json_t *document, const Reporter *reporter)
{
	json_t *members = json_object_get(document, "members");
	const json_t *self = document_get(document, "raft.self_addr");
	bool is_told = self != NULL;
	char host[256];
	int port;

	if (!json_is_array(members))
		return;
	check_nodes(document, reporter);
	if (store_section(document) == NULL)
		set_default(document, "raft", json_pack("{}"));
	set_default(json_object_get(document, "raft"), "partner_addrs", json_deep_copy(members));
	/* A list from the time of an external DCS has no votes, so "members" still decides those. */
	if (!is_told &&
		(complete_from_list(document, "nodes") || complete_from_list(document, "removed")) &&
		(json_object_get(document, "raft") == NULL ||
		 node_list_count_voters(json_object_get(document, NODE_LIST_KEY)) > 0))
		return;
	for (size_t i = 0; i < json_array_size(members); i++)
	{
		const json_t *member = json_array_get(members, i);

		if (!json_is_string(member) ||
			!split_address(json_string_value(member), host, sizeof(host), &port, DEFAULT_PEER_PORT))
			report(reporter, true, "members", false,
				   "item %zu is not the address or name of a node", i + 1);
		else if (is_told || !own_store_is_this_host(host))
			continue;
		else if (self != NULL)
			report(reporter, true, "members", false,
				   "\"%s\" and \"%s\" are both this node; choose one with \"raft.self_addr\"",
				   json_string_value(self), json_string_value(member));
		else
			self = member;
	}
	if (self == NULL)
		complete_without_vote(document);
	if (!json_is_string(self) ||
		!split_address(json_string_value(self), host, sizeof(host), &port, DEFAULT_PEER_PORT))
		return;
	set_default(json_object_get(document, "raft"), "self_addr", json_deep_copy(self));
	complete_member(document, node_on_host(document, host), host);
}

static bool
read_voter(const Merge *merge, const json_t *document, const char *dotted, const char *text,
		   Voter *voter)
{
	const json_t *given = document_get(document, "raft.client_port_offset");
	int64_t offset = -1;
	int port;

	if (text == NULL || strpbrk(text, "/@,= \"\\") != NULL ||
		!split_address(text, voter->host, sizeof(voter->host), &port, DEFAULT_PEER_PORT))
		return report(&merge->reporter, true, dotted, false,
					  "the value is not an address like \"10.0.0.1:%d\"", DEFAULT_PEER_PORT);
	if ((given != NULL && !value_to_int(given, NULL, &offset)) || offset < 1 - port ||
		offset > 65535 - port)
		return report(&merge->reporter, true, "raft.client_port_offset", false,
					  "adding it to %d does not give a valid port", port);
	join_address(voter->peer, sizeof(voter->peer), voter->host, port);
	join_address(voter->client, sizeof(voter->client), voter->host, port + (int) offset);
	return true;
}

static int
find_voter(const OwnStore *store, const char *peer)
{
	for (int i = 0; i < store->n_voters; i++)
		if (strcmp(store->voters[i].peer, peer) == 0)
			return i;
	return -1;
}

static int
compare_voters(const void *a, const void *b)
{
	return strcmp(((const Voter *) a)->peer, ((const Voter *) b)->peer);
}

/* The addresses of the voters in the list of nodes, or else in the file; a new reference. */
static json_t *
voter_addresses(const json_t *document)
{
	const json_t *list = json_object_get(document, NODE_LIST_KEY);
	const json_t *self = document_get(document, "raft.self_addr");
	json_t *addresses = json_pack("[]");
	char peer[NODE_PEER_MAX];
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(list, "nodes"), i, node)
	{
		if (node_votes(node) && node_peer(node, peer))
			json_array_append_new(addresses, json_string(peer));
	}
	if (json_array_size(addresses) > 0)
		return addresses;
	if (value_is_true(self))
		json_array_append(addresses, (json_t *) self);
	json_array_extend(addresses, (json_t *) document_get(document, "raft.partner_addrs"));
	return addresses;
}

static bool
add_voter(const Merge *merge, const json_t *document, const char *list, const json_t *address,
		  OwnStore *store)
{
	Voter voter = { .peer = "" };

	if (!read_voter(merge, document, list, json_string_value(address), &voter))
		return false;
	if (find_voter(store, voter.peer) >= 0)
		return true;
	if (store->n_voters == OWN_STORE_VOTERS_MAX)
		return report(&merge->reporter, true, list, false,
					  "the built-in DCS can have at most %d members", OWN_STORE_VOTERS_MAX);
	store->voters[store->n_voters++] = voter;
	return true;
}

static bool
take_voters(const Merge *merge, const json_t *document, OwnStore *store)
{
	const char *list =
		json_object_get(document, "members") != NULL ? "members" : "raft.partner_addrs";
	const json_t *self = document_get(document, "raft.self_addr");
	Voter own = { .peer = "" };
	json_t *addresses;
	bool ok = true;

	if (value_is_true(self) &&
		!read_voter(merge, document, "raft.self_addr", json_string_value(self), &own))
		return false;
	addresses = voter_addresses(document);
	for (size_t i = 0; ok && i < json_array_size(addresses); i++)
		ok = add_voter(merge, document, list, json_array_get(addresses, i), store);
	json_decref(addresses);
	if (!ok)
		return false;
	qsort(store->voters, (size_t) store->n_voters, sizeof(Voter), compare_voters);
	store->self = find_voter(store, own.peer);
	if (store->self < 0 && own.peer[0] != '\0')
	{
		store->self = store->n_voters;
		store->voters[store->self] = own;
	}
	if (store->n_voters == 2 && store->self >= 0)
		return report(
			&merge->reporter, true, list, false,
			"two nodes cannot keep a quorum, so the loss of either would stop all writes; "
			"add a third node, which needs to run only patroni_store");
	for (int i = 0; i < store->n_voters; i++)
		if (find_voter(store, store->voters[i].client) >= 0)
			return report(
				&merge->reporter, true, list, false,
				"\"%s\" is needed for the clients of \"%s\"; set \"raft.client_port_offset\"",
				store->voters[i].client, store->voters[i].peer);
	return true;
}

static bool
take_password(const Merge *merge, const json_t *document, char *to, size_t size)
{
	if (!take_text(merge, document, "raft.password", to, size, ""))
		return false;
	if (to[0] == '\0')
		return report(&merge->reporter, true, "raft.password", true,
					  "it is required and must be the same on all nodes, because it controls "
					  "access to the DCS; "
					  "create one with \"openssl rand -hex 16\"");
	if (strlen(to) < PASSWORD_MIN)
		report(
			&merge->reporter, false, "raft.password", false,
			"a password of fewer than %d characters can be guessed by anyone who reaches the DCS",
			PASSWORD_MIN);
	return true;
}

/* What a client of the store needs: the own server first.  False: reported. */
bool
merge_own_store(Merge *merge, const json_t *document)
{
	Settings *to = merge->to;
	OwnStore store = { .n_voters = 0 };

	if (!take_voters(merge, document, &store))
		return false;
	for (int i = 0; i < store.n_voters; i++)
		snprintf(to->dcs_hosts[to->n_dcs_hosts++], sizeof(to->dcs_hosts[0]), "%s",
				 store.voters[(i + store.n_voters + store.self) % store.n_voters].client);
	snprintf(to->dcs_protocol, sizeof(to->dcs_protocol), "https");
	return take_password(merge, document, to->dcs_password, sizeof(to->dcs_password));
}

static int
time_ms(const json_t *document, const char *dotted, int otherwise)
{
	double seconds = json_number_value(document_get(document, dotted));

	return seconds > 0 && seconds < 1e6 ? (int) (seconds * 1000) : otherwise;
}

/* All that the section "raft" says; a witness has no more than that.  False: see "problems". */
bool
own_store_settings(OwnStore *store, const LocalConfig *local, ConfigProblems *problems)
{
	Merge merge = { .local = local,
					.reporter = { problems, &local->places, local->source, false } };
	const json_t *document = local->document;
	const char *bound = json_string_value(document_get(document, "raft.bind_addr"));
	struct in6_addr address;
	const Voter *self;
	char text[300];

	memset(store, 0, sizeof(*store));
	if (json_object_get(document, "raft") == NULL)
		return report(&merge.reporter, true, "raft", true,
					  "this configuration does not use the built-in DCS");
	if (!local_config_has_secrets(local, "raft.", problems) ||
		!take_voters(&merge, document, store) ||
		!take_password(&merge, document, store->password, sizeof(store->password)))
		return false;
	store->heartbeat_ms = time_ms(document, "raft.append_entries_period", 100);
	store->election_ms = time_ms(document, "raft.min_timeout", 1000);
	/* etcd's limits: Validate() in its embed/config.go */
	if (store->heartbeat_ms < 1 || store->election_ms / 5 < store->heartbeat_ms ||
		store->election_ms > 50000)
		return report(&merge.reporter, true, "raft.min_timeout", false,
					  "it must be between five times \"append_entries_period\" and 50 seconds");
	if (store->self < 0)
		return true;
	self = &store->voters[store->self];
	snprintf(text, sizeof(text), "/var/lib/postgresql/patroni_store.%s",
			 strrchr(self->peer, ':') + 1);
	if (!take_path(&merge, document, "raft.data_dir", store->data_dir, text) ||
		!read_voter(&merge, document, "raft.bind_addr", bound != NULL ? bound : self->peer,
					&store->bound))
		return false;
	if (read_address(store->bound.host, &address) != AF_UNSPEC)
		return true;
	/* etcd listens at no name */
	snprintf(text, sizeof(text), "%s%s",
			 strcmp(store->bound.host, "localhost") == 0 ? "127.0.0.1" : "0.0.0.0",
			 strrchr(store->bound.peer, ':'));
	return read_voter(&merge, document, "raft.bind_addr", text, &store->bound);
}
