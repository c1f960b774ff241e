/*-------------------------------------------------------------------------
 *
 * data_bootstrap.c
 *      Records that the bootstrap of a data directory is not complete.
 *
 * The note "<data directory>.patroni-bootstrap" (data_note.c) has the line "SETUPS ID".  SETUPS
 * counts the attempts at the setup: the roles, post_bootstrap and the extensions.  ID is the
 * data_id_read() of the directory.
 *
 * Invariants:
 *  (1) The note is written before the mark of data_mark.c is cleared, and stays until the setup
 *      has committed.  Unlike that mark, it never allows the removal of data.
 *  (2) It does not apply to other contents of the directory, or after a start by hand.
 *-------------------------------------------------------------------------
 */
#include "postgres/marks/data_bootstrap.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "postgres/marks/data_note.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

#define SUFFIX		".patroni-bootstrap"
#define OPTIONS_MAX ((size_t) 1024 * 1024)

/* Write the note durably for the present contents.  False: it could not be stored. */
bool
data_bootstrap_set(const char *data_directory, int n_setups, Error *error)
{
	char id[CLUSTER_DATA_ID_MAX];
	char text[CLUSTER_DATA_ID_MAX + 16];

	data_id_read(data_directory, id);
	snprintf(text, sizeof(text), "%d %s\n", n_setups, id);
	return data_note_write(data_directory, SUFFIX, text, error);
}

/* Has a server been started since then, and not by a supervisor? */
static bool
was_started_by_hand(const char *data_directory, struct timespec since)
{
	char path[PATH_MAX];
	struct stat status;
	char *options;
	bool is_by_hand;

	if (!path_join(path, sizeof(path), data_directory, "postmaster.opts") ||
		stat(path, &status) != 0 || status.st_mtim.tv_sec < since.tv_sec ||
		(status.st_mtim.tv_sec == since.tv_sec && status.st_mtim.tv_nsec <= since.tv_nsec))
		return false;
	/* the server does not flush this file, so it may be empty after a power loss */
	options = file_read(path, OPTIONS_MAX, NULL);
	is_by_hand = options != NULL && strchr(options, '\n') != NULL &&
				 strstr(options, "patroni.lease_page=") == NULL;
	free(options);
	return is_by_hand;
}

/*
 * Is the bootstrap of what the directory contains unfinished?  *n_setups is set to the number of
 * attempts at the setup, or to 0 if the result is false.  An unreadable note counts as none.
 */
bool
data_bootstrap_get(const char *data_directory, int *n_setups)
{
	struct timespec written;
	char *text = data_note_read(data_directory, SUFFIX, &written);
	char id[CLUSTER_DATA_ID_MAX];
	char expected[CLUSTER_DATA_ID_MAX + 2];
	char *rest;
	long count;
	bool applies;

	*n_setups = 0;
	if (text == NULL)
		return false;
	data_id_read(data_directory, id);
	snprintf(expected, sizeof(expected), " %s\n", id);
	count = strtol(text, &rest, 10);
	applies = id[0] != '\0' && strcmp(rest, expected) == 0 &&
			  !was_started_by_hand(data_directory, written);
	if (applies)
		*n_setups = (int) count;
	free(text);
	return applies;
}

/* Remove the note durably.  True also if there is none.  "error" may be NULL. */
bool
data_bootstrap_clear(const char *data_directory, Error *error)
{
	return data_note_remove(data_directory, SUFFIX, error);
}
