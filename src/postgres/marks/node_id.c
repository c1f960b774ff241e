/*-------------------------------------------------------------------------
 *
 * node_id.c
 *      Who this node is, whatever name it was given: a random text that is
 *      made with its data directory and kept beside it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres/marks/node_id.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "postgres/postgres_files.h"

#define NODE_ID_SUFFIX ".patroni-node"
#define NODE_ID_LENGTH 32

static bool
is_node_id(const char *text)
{
	return strlen(text) == NODE_ID_LENGTH && strspn(text, "0123456789abcdef") == NODE_ID_LENGTH;
}

/*
 * Read it, or make it if there is none that can be used.  False: it could not be
 * kept, and "id" is empty.
 */
bool
node_id_get(const char *data_directory, char id[NODE_ID_MAX], Error *error)
{
	char path[PATH_MAX];
	unsigned char bytes[NODE_ID_LENGTH / 2];
	char *text;

	id[0] = '\0';
	if (!path_beside(path, data_directory, NODE_ID_SUFFIX))
		return error_set(error, "data directory name is too long");
	text = file_read(path, 1024, NULL);
	if (text != NULL)
	{
		text[strcspn(text, "\r\n")] = '\0';
		if (is_node_id(text))
			snprintf(id, NODE_ID_MAX, "%s", text);
		free(text);
	}
	if (id[0] != '\0')
		return true;
	if (getrandom(bytes, sizeof(bytes), 0) != (ssize_t) sizeof(bytes))
		return error_set(error, "could not get random bytes");
	for (size_t i = 0; i < sizeof(bytes); i++)
		snprintf(id + 2 * i, 3, "%02x", bytes[i]);
	id[NODE_ID_LENGTH] = '\n';
	if (!file_replace(path, id, NODE_ID_LENGTH + 1, 0600, error))
	{
		id[0] = '\0';
		return false;
	}
	id[NODE_ID_LENGTH] = '\0';
	return true;
}
