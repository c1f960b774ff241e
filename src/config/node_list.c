/*-------------------------------------------------------------------------
 *
 * node_list.c
 *      Validates and searches the list of nodes.
 *
 * Hosts end up in pg_hba.conf and in etcd's command line, so a list with any invalid entry
 * is rejected as a whole.  All functions take NULL as a list without entries.
 *-------------------------------------------------------------------------
 */
#include "config/node_list.h"

#include <arpa/inet.h>
#include <string.h>

#include "cluster/cluster_internal.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/own_store.h"

#define HOST_MAX		253 /* RFC 1035 */
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

/* Is it one IP address or host name, and nothing that pg_hba.conf takes for many hosts? */
bool
node_host_is_valid(const char *host)
{
	static const char *const others[] = { "all", "samehost", "samenet", "0.0.0.0", "::" };
	size_t length = strlen(host);
	struct in6_addr address;

	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		if (strcmp(host, others[i]) == 0)
			return false;
	if (strchr(host, ':') != NULL)
		return inet_pton(AF_INET6, host, &address) == 1;
	if (strspn(host, "0123456789.") == length)
		return inet_pton(AF_INET, host, &address) == 1;
	return length <= HOST_MAX && strspn(host, HOST_CHARACTERS) == length && host[0] != '.' &&
		   host[0] != '-';
}

static bool
nodes_are_valid(const json_t *nodes)
{
	const json_t *node;
	size_t i;

	json_array_foreach(nodes, i, node)
	{
		int64_t port = number_of(node, "port");

		if (!cluster_name_is_valid(text_of(node, "name")) ||
			!node_host_is_valid(text_of(node, "host")) || port < (node_votes(node) ? 1 : 0) ||
			port > UINT16_MAX)
			return false;
	}
	return json_is_array(nodes);
}

/* Does it have the form shown in node_list.h?  Other fields are allowed. */
bool
node_list_is_valid(const json_t *list)
{
	const json_t *hosts = json_object_get(list, "first_hosts");

	for (size_t i = 0; i < json_array_size(hosts); i++)
		if (!json_is_string(json_array_get(hosts, i)))
			return false;
	return json_is_integer(json_object_get(list, "serial")) &&
		   nodes_are_valid(json_object_get(list, "nodes")) &&
		   nodes_are_valid(json_object_get(list, "removed")) &&
		   node_list_count_voters(list) <= OWN_STORE_VOTERS_MAX;
}

/* The list in a key's value, as a new reference.  NULL: "text" is NULL or invalid. */
json_t *
node_list_parse(const char *text)
{
	json_t *list = text != NULL ? json_loads(text, 0, NULL) : NULL;

	if (node_list_is_valid(list))
		return list;
	json_decref(list);
	return NULL;
}

/* Should a list from the DCS replace a node's copy?  A DCS that was restored has an older one. */
bool
node_list_supersedes(const json_t *list, const json_t *previous)
{
	return list != NULL && number_of(list, "serial") >= number_of(previous, "serial") &&
		   !json_equal(list, previous);
}

/*
 * This node's copy of the list that all groups of a Citus cluster with the built-in DCS share, and
 * that only the coordinator has among its keys.  Borrowed from the configuration, or NULL.
 */
const json_t *
node_list_shared(const json_t *document)
{
	if (json_object_get(document, "citus") == NULL || json_object_get(document, "raft") == NULL)
		return NULL;
	return json_object_get(document, NODE_LIST_KEY);
}

/* The node's address as in Voter.peer.  False, and "": it does not run patroni_store. */
bool
node_peer(const json_t *node, char peer[NODE_PEER_MAX])
{
	int port = (int) number_of(node, "port");

	peer[0] = '\0';
	if (port != 0)
		join_address(peer, NODE_PEER_MAX, text_of(node, "host"), port);
	return port != 0;
}

/* The entry with this name in "part", which is "nodes" or "removed"; borrowed, or NULL. */
json_t *
node_named(const json_t *list, const char *part, const char *name)
{
	json_t *node;
	size_t i;

	json_array_foreach(json_object_get(list, part), i, node)
	{
		if (strcmp(text_of(node, "name"), name) == 0)
			return node;
	}
	return NULL;
}

/* As node_named(), for a peer address. */
json_t *
node_with_peer(const json_t *list, const char *part, const char *peer)
{
	char other[NODE_PEER_MAX];
	json_t *node;
	size_t i;

	json_array_foreach(json_object_get(list, part), i, node)
	{
		if (node_peer(node, other) && strcmp(other, peer) == 0)
			return node;
	}
	return NULL;
}

/* The first of "nodes" on this host, in a list or a configuration; borrowed, or NULL. */
json_t *
node_on_host(const json_t *list, const char *host)
{
	json_t *node;
	size_t i;

	json_array_foreach(json_object_get(list, "nodes"), i, node)
	{
		if (strcmp(text_of(node, "host"), host) == 0)
			return node;
	}
	return NULL;
}

/* Does the entry name a Citus group? */
bool
node_has_group(const json_t *node)
{
	return json_is_integer(json_object_get(node, "group"));
}

/* Is the node meant to vote in the built-in DCS?  It may not have joined yet. */
bool
node_votes(const json_t *node)
{
	return json_is_true(json_object_get(node, "votes"));
}

/* 0 for a cluster with an external DCS. */
int
node_list_count_voters(const json_t *list)
{
	const json_t *nodes = json_object_get(list, "nodes");
	int count = 0;

	for (size_t i = 0; i < json_array_size(nodes); i++)
		count += node_votes(json_array_get(nodes, i));
	return count;
}
