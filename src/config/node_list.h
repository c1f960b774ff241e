/*-------------------------------------------------------------------------
 *
 * node_list.h
 *      The DCS key "node_list": the nodes of the cluster, and which of them vote.
 *
 * "patroni_ctl node" writes the key.  From then on it replaces the setting "members".
 * Each node keeps a copy in a file, which becomes the key NODE_LIST_KEY of its local
 * configuration, so that it finds the DCS after a restart.
 *
 *   {"serial": 2,
 *    "nodes": [{"name": "db1", "host": "10.0.0.1", "port": 2390, "votes": true},
 *              {"name": "db4", "host": "10.0.0.4", "port": 2390, "witness": true}],
 *    "removed": [{"name": "db3", "host": "10.0.0.3", "port": 2390}],
 *    "first_hosts": ["10.0.0.1", "10.0.0.2", "10.0.0.3"]}
 *
 * "serial" grows with each change.  "port" is the peer port of patroni_store; a node without
 * it cannot vote.  "first_hosts" are the hosts that the cluster had before the first change.
 *
 * The groups of a Citus cluster with the built-in DCS share the coordinator's key, and each entry
 * has its "group".  The setting "nodes" has entries of the same form, without ports and votes.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_NODE_LIST_H
#define PATRONI_CONFIG_NODE_LIST_H

#include "config/settings.h"

#define NODE_LIST_KEY		"node_list"
#define NODE_LIST_CITUS_KEY "0/" NODE_LIST_KEY /* below the scope */
#define NODE_LIST_SUFFIX	".nodes"
#define NODE_PEER_MAX		300

extern json_t *node_list_parse(const char *text);
extern bool node_list_is_valid(const json_t *list);
extern bool node_list_supersedes(const json_t *list, const json_t *previous);
extern const json_t *node_list_shared(const json_t *document);
extern bool node_host_is_valid(const char *host);
extern bool node_peer(const json_t *node, char peer[NODE_PEER_MAX]);
extern json_t *node_named(const json_t *list, const char *part, const char *name);
extern json_t *node_with_peer(const json_t *list, const char *part, const char *peer);
extern json_t *node_on_host(const json_t *list, const char *host);
extern bool node_has_group(const json_t *node);
extern bool node_votes(const json_t *node);
extern int node_list_count_voters(const json_t *list);

/* node_list_file.c */
extern void node_list_load(json_t *document, const char *config_path, ConfigProblems *problems);
extern bool node_list_save(const json_t *list, const json_t *document, const char *config_path,
						   Error *error) MUST_CHECK;
extern void node_list_remove_copies(const char *config_path);

#endif /* PATRONI_CONFIG_NODE_LIST_H */
