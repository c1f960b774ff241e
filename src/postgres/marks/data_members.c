/*-------------------------------------------------------------------------
 *
 * data_members.c
 *      The file in which a data directory remembers the members of its cluster.
 *
 * It is inside the directory, so that it is moved and deleted with the data.
 * node/member_record.c defines its content.
 *-------------------------------------------------------------------------
 */
#include "postgres/marks/data_members.h"

#include <limits.h>
#include <string.h>

#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

#define FILE_MAX ((size_t) 1024 * 1024)

/* The content, which the caller frees, or NULL.  "data_id" receives the directory's present ID. */
char *
data_members_read(const char *data_directory, char data_id[CLUSTER_DATA_ID_MAX])
{
	char path[PATH_MAX];

	data_id_read(data_directory, data_id);
	if (!path_join(path, sizeof(path), data_directory, DATA_MEMBERS_FILE))
		return NULL;
	return file_read(path, FILE_MAX, NULL);
}

/* Replace the file durably.  After a failure it has its previous content. */
bool
data_members_write(const char *data_directory, const char *text, Error *error)
{
	char path[PATH_MAX];

	if (!path_join(path, sizeof(path), data_directory, DATA_MEMBERS_FILE))
		return error_set(error, "data directory name is too long");
	return file_replace(path, text, strlen(text), data_directory_file_mode(data_directory), error);
}
