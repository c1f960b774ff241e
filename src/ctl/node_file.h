/*-------------------------------------------------------------------------
 *
 * node_file.h
 *      The configuration file of this node, for patroni_ctl without -c.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_NODE_FILE_H
#define PATRONI_CTL_NODE_FILE_H

#include <stddef.h>

#include "base/error.h"

#define NODE_FILE_DIRECTORY	   "/etc/patroni_bgw"
#define PATRONI_FILE_DIRECTORY "/etc/patroni"

#define SETUP_WITNESS_FILE "witness.yml"

extern bool node_file_find(const char *directory, char *path, size_t size, Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_NODE_FILE_H */
