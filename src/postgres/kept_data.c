/*-------------------------------------------------------------------------
 *
 * kept_data.c
 *      What repairs and failed bootstraps have kept beside a data directory.
 *
 * Only the names that the supervisor gives are listed, so an operator keeps a
 * directory for longer by renaming it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres/kept_data.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/remove_tree.h"
#include "cluster/text.h"
#include "postgres/data_links.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

/* Is a complete new copy being exchanged for the old data?  Neither can be started meanwhile. */
bool
data_swap_is_committed(const char *data_directory)
{
	char path[PATH_MAX];

	return path_join(path, sizeof(path), data_directory, DATA_SWAP_COMMITTED) &&
		   access(path, F_OK) == 0;
}

static void
add(json_t *list, const char *kind, const char *path)
{
	struct stat st;

	if (lstat(path, &st) == 0 && S_ISDIR(st.st_mode))
		json_array_append_new(list, json_pack("{s:s, s:s}", "kind", kind, "path", path));
}

static bool
ends_with(const char *text, const char *suffix)
{
	size_t length = strlen(text);

	return length > strlen(suffix) && strcmp(text + length - strlen(suffix), suffix) == 0;
}

/* The data directory comes last, because only its links lead to the other parts. */
static void
add_data(json_t *list, const char *kind, const char *data_directory, const char *suffix)
{
	DataLinks links = { 0 };
	char path[PATH_MAX];

	if (!path_beside(path, data_directory, suffix))
		return;
	if (data_links_look(path, &links, NULL))
		for (int i = 0; i < links.count; i++)
			if (ends_with(links.items[i].target, suffix))
				add(list, kind, links.items[i].target);
	data_links_free(&links);
	add(list, kind, path);
}

/* These are beside the real directory.  A restore that is in progress still needs them. */
static void
add_before_restore(json_t *list, const char *data_directory)
{
	struct dirent **entries = NULL;
	char real[PATH_MAX];
	char path[PATH_MAX];
	int count = 0;

	if (path_beside(path, data_directory, RESTORE_NOTE_SUFFIX) && access(path, F_OK) != 0 &&
		realpath(data_directory, real) != NULL && path_join(path, sizeof(path), real, ".."))
		count = scandir(path, &entries, NULL, alphasort);
	for (int i = 0; i < count; i++)
	{
		const char *suffix = text_after(entries[i]->d_name, strrchr(real, '/') + 1);

		if (suffix != NULL && fnmatch(KEPT_RESTORE_PATTERN, suffix, 0) == 0)
			add_data(list, "before_restore", real, suffix);
		free(entries[i]);
	}
	free(entries);
}

static int
is_wal_copy(const struct dirent *entry)
{
	return fnmatch(KEPT_WAL_PATTERN, entry->d_name, 0) == 0;
}

/*
 * An array of {"kind", "path"}, in the order in which they can be removed.  The kinds are
 * "diverged_data", "failed_bootstrap", "before_restore" and "diverged_wal".  A new reference; NULL
 * without memory.  Reads only a few small directories.
 */
json_t *
kept_data_list(const char *data_directory)
{
	json_t *list = json_array();
	struct dirent **copies = NULL;
	char base[PATH_MAX];
	char path[PATH_MAX];
	int n_copies = 0;

	add_data(list, "diverged_data", data_directory, KEPT_DATA_SUFFIX);
	add_data(list, "failed_bootstrap", data_directory, KEPT_FAILED_SUFFIX);
	add_before_restore(list, data_directory);
	if (path_beside(base, data_directory, KEPT_WAL_SUFFIX))
		n_copies = scandir(base, &copies, is_wal_copy, alphasort);
	for (int i = 0; i < n_copies; i++)
	{
		if (path_join(path, sizeof(path), base, copies[i]->d_name))
			add(list, "diverged_wal", path);
		free(copies[i]);
	}
	free(copies);
	return list;
}

/*
 * Remove a directory of kept_data_list().  Follows no link and enters no other file system.
 * Refuses a directory that a running server uses.  Blocks.
 */
bool
kept_data_remove(const char *path, Error *error)
{
	PostmasterFile file;

	if (postmaster_file_read(path, &file) && postmaster_is_alive(path, file.pid))
		return error_set(error, "a server is running in directory \"%s\"", path);
	if (!data_link_is_free(path, "", error))
		return false;
	return remove_tree(path, error);
}
