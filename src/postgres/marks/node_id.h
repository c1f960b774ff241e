/*-------------------------------------------------------------------------
 *
 * node_id.h
 *      Who this node is, whatever name it was given.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_POSTGRES_NODE_ID_H
#define PATRONI_POSTGRES_NODE_ID_H

#include "base/error.h"

#define NODE_ID_MAX 40

extern bool node_id_get(const char *data_directory, char id[NODE_ID_MAX], Error *error) MUST_CHECK;

#endif /* PATRONI_POSTGRES_NODE_ID_H */
