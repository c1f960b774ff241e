/*-------------------------------------------------------------------------
 *
 * state_files.h
 *      The places where a node keeps a file that belongs to its configuration.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_STATE_FILES_H
#define PATRONI_CONFIG_STATE_FILES_H

#include <limits.h>

#define COPIES_MAX 3

/* In the order in which they are tried for writing. */
typedef struct Copies
{
	const char *suffix; /* follows the stem of the configuration file */
	char paths[COPIES_MAX][PATH_MAX];
	int count;
} Copies;

/* node_list_file.c */
extern void state_files_find(Copies *copies, const char *config_path, const char *suffix);

#endif /* PATRONI_CONFIG_STATE_FILES_H */
