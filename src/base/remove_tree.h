/*-------------------------------------------------------------------------
 *
 * remove_tree.h
 *      Removes a directory with everything in it.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BASE_REMOVE_TREE_H
#define PATRONI_BASE_REMOVE_TREE_H

#include "base/error.h"

extern bool remove_tree(const char *path, Error *error);

#endif /* PATRONI_BASE_REMOVE_TREE_H */
