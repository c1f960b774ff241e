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
#include "postgres/replace/kept_data.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/remove_tree.h"
#include "cluster/text.h"
#include "postgres/tablespace/data_links.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"
#include "postgres/replace/removal_guard.h"

#define N_PLACES 4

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

/* Looked up once, because a name service may be slow.  "" if there is none. */
static const char *
home_directory(void)
{
	static char home[PATH_MAX];
	static bool is_known;
	const struct passwd *user = is_known ? NULL : getpwuid(geteuid());

	if (user != NULL)
		snprintf(home, sizeof(home), "%s", user->pw_dir);
	is_known = true;
	return home;
}

/* The places for copies, in the order of preference.  Members on one host share all but the first. */
static bool
place_path(const char *data_directory, const char *suffix, int index, char path[PATH_MAX])
{
	const char *const parents[N_PLACES] = { NULL, getenv("STATE_DIRECTORY"), "/var/lib/patroni_bgw",
											home_directory() };
	const char *parent = parents[index];

	if (index == 0)
		return path_beside(path, data_directory, suffix);
	for (int i = 1; parent != NULL && i < index; i++)
		if (parents[i] != NULL && strcmp(parents[i], parent) == 0)
			return false;
	return parent != NULL && parent[0] == '/' &&
		   snprintf(path, PATH_MAX, "%.*s/patroni-%016" PRIx64 "%s", (int) strcspn(parent, ":"),
					parent, hash_text(data_directory), suffix) < PATH_MAX;
}

/*
 * Set "path" to the directory for the copies with KEPT_WAL_SUFFIX or KEPT_LOG_SUFFIX: the first
 * that this user can write to or create.  False if there is none; "path" is then the preferred one.
 */
bool
kept_data_place(const char *data_directory, const char *suffix, char path[PATH_MAX])
{
	for (int i = 0; i < N_PLACES; i++)
	{
		char copy[PATH_MAX];

		if (!place_path(data_directory, suffix, i, path))
			continue;
		snprintf(copy, sizeof(copy), "%s", path);
		if (access(path, W_OK | X_OK) == 0 ||
			(errno == ENOENT && access(dirname(copy), W_OK | X_OK) == 0))
			return true;
	}
	(void) place_path(data_directory, suffix, 0, path);
	return false;
}

/* The same, and create the directory durably.  False: see "error". */
bool
kept_data_make_place(const char *data_directory, const char *suffix, char path[PATH_MAX],
					 Error *error)
{
	char copy[PATH_MAX];

	if (!kept_data_place(data_directory, suffix, path))
		return error_set(error, "neither \"%s\" nor the state or home directory is writable", path);
	snprintf(copy, sizeof(copy), "%s", path);
	if (mkdir(path, 0700) == 0)
		return directory_sync(dirname(copy), error);
	return errno == EEXIST ||
		   error_set(error, "could not create directory \"%s\": %s", path, strerror(errno));
}

static void
add_copies(json_t *list, const char *kind, const char *base, const char *pattern)
{
	struct dirent **copies = NULL;
	int count = scandir(base, &copies, NULL, alphasort);
	char path[PATH_MAX];

	for (int i = 0; i < count; i++)
	{
		if (fnmatch(pattern, copies[i]->d_name, 0) == 0 &&
			path_join(path, sizeof(path), base, copies[i]->d_name))
			add(list, kind, path);
		free(copies[i]);
	}
	free(copies);
}

/*
 * An array of {"kind", "path"}, in the order in which they can be removed.  The kinds are
 * "diverged_data", "failed_bootstrap", "before_restore", "diverged_wal" and "server_log".  A new
 * reference; NULL without memory.  Reads only a few small directories.
 */
json_t *
kept_data_list(const char *data_directory)
{
	json_t *list = json_array();
	char base[PATH_MAX];

	add_data(list, "diverged_data", data_directory, KEPT_DATA_SUFFIX);
	add_data(list, "failed_bootstrap", data_directory, KEPT_FAILED_SUFFIX);
	add_before_restore(list, data_directory);
	for (int i = 0; i < N_PLACES; i++)
	{
		if (place_path(data_directory, KEPT_WAL_SUFFIX, i, base))
			add_copies(list, "diverged_wal", base, KEPT_WAL_PATTERN);
		if (place_path(data_directory, KEPT_LOG_SUFFIX, i, base))
			add_copies(list, "server_log", base, KEPT_LOG_PATTERN);
	}
	return list;
}

/*
 * Remove a directory of kept_data_list().  Follows no link and enters no other file system.
 * Refuses a directory that a running server or the member's data directory uses.  Blocks.
 */
bool
kept_data_remove(const char *path, const char *data_directory, Error *error)
{
	PostmasterFile file;

	if (postmaster_file_read(path, &file) && postmaster_is_alive(path, file.pid))
		return error_set(error, "a server is running in directory \"%s\"", path);
	if (removal_check(path, data_directory, error) != REMOVAL_SAFE ||
		!data_link_is_free(path, "", error))
		return false;
	return remove_tree(path, error);
}
