/*-------------------------------------------------------------------------
 *
 * setup_nodes.h
 *      The names, Citus groups and votes of the nodes of a new cluster.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SETUP_NODES_H
#define PATRONI_CTL_SETUP_NODES_H

#include <jansson.h>

#include "base/error.h"

#define SETUP_NO_GROUP (-1)

extern bool setup_nodes_add(json_t *nodes, const char *list, int group, Error *error) MUST_CHECK;
extern void setup_nodes_tidy(char *list);
extern bool setup_nodes_resolve(json_t *nodes, Error *error) MUST_CHECK;
extern char *setup_nodes_voters(const json_t *nodes);

#endif /* PATRONI_CTL_SETUP_NODES_H */
