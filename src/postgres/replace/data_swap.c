/*-------------------------------------------------------------------------
 *
 * data_swap.c
 *      A new copy beside the old data, and the exchange of the two.
 *
 * The data directory, the WAL directory and each tablespace may be mount points,
 * so each gets a work directory inside itself, DATA_SWAP_DIRECTORY, and their
 * entries are renamed one by one.  A work directory contains:
 *
 *      new         the new content, until it has been moved up
 *      leaving     the old content, while it is being moved down
 *      old         the same, once that is complete
 *
 * That of the data directory also has:
 *
 *      outside     a link to each other directory, named NUMBER_PREFIX; only
 *                  entries that begin with PREFIX belong to this server
 *      keep        the old content is to be renamed and not removed
 *      committed   the new copy is complete and durable
 *
 * Invariants:
 *  (1) Until "committed" exists, the old data is unchanged, and the work
 *      directories can be removed.
 *  (2) While it exists, nothing is deleted, the data directory counts as empty,
 *      and data_swap_install() can be repeated after a crash at any point.
 *  (3) After it has been removed, the work directories contain only old data
 *      that is not to be kept.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres/replace/data_swap.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "postgres/postgres_files.h"
#include "postgres/data_files.h"

#define LEAVING DATA_SWAP_DIRECTORY "/leaving"
#define OLD		DATA_SWAP_DIRECTORY "/old"
#define OUTSIDE DATA_SWAP_DIRECTORY "/outside"
#define KEEP	DATA_SWAP_DIRECTORY "/keep"

/* Work on one directory.  Only its entries that begin with "prefix" are the server's. */
typedef bool (*DirectoryStep)(const char *directory, const char *prefix, Error *error);

static bool
join(char path[PATH_MAX], const char *directory, const char *name, Error *error)
{
	return path_join(path, PATH_MAX, directory, name) ||
		   error_set(error, "name of directory \"%s\" is too long", directory);
}

/* False only if it certainly does not exist, so that an I/O error makes the next step fail. */
static bool
exists(const char *directory, const char *name)
{
	char path[PATH_MAX];
	struct stat st;

	return !join(path, directory, name, NULL) || lstat(path, &st) == 0 ||
		   (errno != ENOENT && errno != ENOTDIR);
}

static bool
sync_in(const char *directory, const char *name, Error *error)
{
	char path[PATH_MAX];

	return join(path, directory, name, error) && directory_sync(path, error);
}

static bool
make_in(const char *directory, const char *name, Error *error)
{
	char path[PATH_MAX];

	return join(path, directory, name, error) &&
		   (mkdir(path, 0700) == 0 || errno == EEXIST ||
			error_set(error, "could not create directory \"%s\": %s", path, strerror(errno)));
}

static bool
move(const char *from, const char *to, Error *error)
{
	return rename(from, to) == 0 ||
		   error_set(error, "could not rename \"%s\" to \"%s\": %s", from, to, strerror(errno));
}

static int
is_entry(const struct dirent *entry)
{
	return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
		   strcmp(entry->d_name, "lost+found") != 0 &&
		   strcmp(entry->d_name, DATA_SWAP_DIRECTORY) != 0;
}

/* Take a step in each directory outside, and then in the data directory. */
static bool
for_each_directory(const char *data_directory, DirectoryStep step, Error *error)
{
	struct dirent **links = NULL;
	char outside[PATH_MAX];
	int count;
	bool ok;

	if (!join(outside, data_directory, OUTSIDE, error))
		return false;
	count = scandir(outside, &links, is_entry, alphasort);
	ok = count >= 0 || errno == ENOENT ||
		 error_set(error, "could not read directory \"%s\": %s", outside, strerror(errno));
	for (int i = 0; i < count; i++)
	{
		const char *separator = strchr(links[i]->d_name, '_');
		char link[PATH_MAX];
		char target[PATH_MAX] = "";

		ok = ok && join(link, outside, links[i]->d_name, error) &&
			 (readlink(link, target, sizeof(target) - 1) > 0 ||
			  error_set(error, "could not read link \"%s\": %s", link, strerror(errno))) &&
			 step(target, separator != NULL ? separator + 1 : "", error);
		free(links[i]);
	}
	free(links);
	return ok && step(data_directory, "", error);
}

/* --- before the copy --- */

static bool
make_work_directory(const char *directory, Error *error)
{
	return make_in(directory, DATA_SWAP_DIRECTORY, error) &&
		   make_in(directory, DATA_SWAP_NEW, error);
}

/* Create an empty DATA_SWAP_NEW in the data directory, in place of any earlier one. */
bool
data_swap_begin(const char *data_directory, Error *error)
{
	return data_swap_clean(data_directory, error) && make_work_directory(data_directory, error) &&
		   make_in(data_directory, OUTSIDE, error);
}

/*
 * Add a directory outside, and create an empty DATA_SWAP_NEW in it.  Its entries that begin with
 * "prefix" will be replaced.  Adding it twice does no harm.
 */
bool
data_swap_add(const char *data_directory, const char *directory, const char *prefix, Error *error)
{
	char link[PATH_MAX];
	char work[PATH_MAX];

	if (!join(work, directory, DATA_SWAP_DIRECTORY, error) || !data_files_empty(work, NULL, error))
		return false;
	for (int number = 0;; number++)
	{
		if (snprintf(link, sizeof(link), "%s/" OUTSIDE "/%d_%s", data_directory, number, prefix) >=
			(int) sizeof(link))
			return error_set(error, "data directory name is too long");
		if (symlink(directory, link) == 0)
			return sync_in(data_directory, OUTSIDE, error) && make_work_directory(directory, error);
		if (errno != EEXIST)
			return error_set(error, "could not create link \"%s\": %s", link, strerror(errno));
	}
}

static bool
kept_name(char kept[PATH_MAX], const char *directory, Error *error)
{
	return path_beside(kept, directory, KEPT_DATA_SUFFIX) ||
		   error_set(error, "name of directory \"%s\" is too long", directory);
}

/* Try the rename with an empty directory: it fails above a mount point, for example. */
static bool
try_keeping(const char *directory, const char *prefix, Error *error)
{
	char old[PATH_MAX];
	char kept[PATH_MAX];
	struct stat st;
	bool ok;

	(void) prefix;
	if (!join(old, directory, OLD, error) || !kept_name(kept, directory, error))
		return false;
	if (lstat(kept, &st) == 0)
		return error_set(error, "directory \"%s\" exists already", kept);
	if (!make_in(directory, OLD, error))
		return false;
	ok = move(old, kept, error);
	return (rmdir(ok ? kept : old) == 0 || error_set(error, "could not remove directory \"%s\": %s",
													 ok ? kept : old, strerror(errno))) &&
		   ok;
}

/* Can the old content of each directory get that directory's name with KEPT_DATA_SUFFIX? */
bool
data_swap_can_keep(const char *data_directory, Error *error)
{
	return for_each_directory(data_directory, try_keeping, error);
}

/* --- the exchange --- */

/* Point a link of a data directory elsewhere, atomically and durably. */
bool
data_swap_relink(const char *data_directory, const char *name, const char *target, Error *error)
{
	char path[PATH_MAX];
	char temporary[PATH_MAX];

	if (!join(path, data_directory, name, error) ||
		!join(temporary, data_directory, "pgsql_tmp.link", error))
		return false;
	(void) unlink(temporary);
	if (symlink(target, temporary) != 0)
		return error_set(error, "could not create link \"%s\": %s", temporary, strerror(errno));
	return move(temporary, path, error) && directory_sync(data_directory, error) &&
		   (strcmp(name, DATA_LINK_WAL) == 0 || sync_in(data_directory, "pg_tblspc", error));
}

static bool
sync_work_directory(const char *directory, const char *prefix, Error *error)
{
	(void) prefix;
	return sync_in(directory, DATA_SWAP_DIRECTORY, error) && directory_sync(directory, error);
}

static bool
create_flag(const char *data_directory, const char *name, Error *error)
{
	char path[PATH_MAX];

	return join(path, data_directory, name, error) && file_replace(path, "\n", 1, 0600, error) &&
		   sync_in(data_directory, DATA_SWAP_DIRECTORY, error);
}

/* Point the links of the copy to "links"; false also if it has any other link. */
static bool
link_copy(const char *copy, const DataLinks *links, Error *error)
{
	DataLinks found = { 0 };
	bool ok = data_links_look(copy, &found, error);

	for (int i = 0; ok && i < found.count; i++)
	{
		const DataLink *link = data_links_find(links, found.items[i].name);

		if (link == NULL)
			ok = error_set(error, "tablespace \"%s\" was created while the base backup began",
						   found.items[i].target);
		else
			ok = data_swap_relink(copy, link->name, link->target, error);
	}
	data_links_free(&found);
	return ok;
}

/*
 * Declare the new copy complete; its files must be durable.  "links" says where its WAL and its
 * tablespaces will be after the exchange.  data_swap_install() must follow.
 */
bool
data_swap_commit(const char *data_directory, const DataLinks *links, bool keeps_old, Error *error)
{
	char copy[PATH_MAX];

	return join(copy, data_directory, DATA_SWAP_NEW, error) && link_copy(copy, links, error) &&
		   for_each_directory(data_directory, sync_work_directory, error) &&
		   (!keeps_old || create_flag(data_directory, KEEP, error)) &&
		   create_flag(data_directory, DATA_SWAP_COMMITTED, error);
}

static bool
move_entry(const char *from, const char *to, const char *name, Error *error)
{
	char source[PATH_MAX];
	char target[PATH_MAX];

	return join(source, from, name, error) && join(target, to, name, error) &&
		   move(source, target, error);
}

/* Move entries durably.  "global" comes last, so that a server cannot start on a part of them. */
bool
data_swap_move_entries(const char *from, const char *to, const char *prefix, Error *error)
{
	struct dirent **entries = NULL;
	int count = scandir(from, &entries, is_entry, alphasort);
	bool has_global = false;
	bool ok = count >= 0 ||
			  error_set(error, "could not read directory \"%s\": %s", from, strerror(errno));

	for (int i = 0; i < count; i++)
	{
		const char *name = entries[i]->d_name;

		if (ok && strncmp(name, prefix, strlen(prefix)) == 0)
		{
			if (strcmp(name, "global") == 0)
				has_global = true;
			else
				ok = move_entry(from, to, name, error);
		}
		free(entries[i]);
	}
	free(entries);
	return ok && (!has_global || move_entry(from, to, "global", error)) &&
		   directory_sync(to, error) && directory_sync(from, error);
}

static bool
move_old_down(const char *directory, const char *prefix, Error *error)
{
	char leaving[PATH_MAX];
	char old[PATH_MAX];

	if (!exists(directory, DATA_SWAP_DIRECTORY))
		return error_set(error, "directory \"%s\" lacks its part of the new copy: mount its volume",
						 directory);
	if (!exists(directory, DATA_SWAP_NEW) || exists(directory, OLD))
		return true;
	return join(leaving, directory, LEAVING, error) && join(old, directory, OLD, error) &&
		   make_in(directory, LEAVING, error) && sync_in(directory, DATA_SWAP_DIRECTORY, error) &&
		   (prefix[0] != '\0' || !exists(directory, "global") ||
			move_entry(directory, leaving, "global", error)) &&
		   data_swap_move_entries(directory, leaving, prefix, error) && move(leaving, old, error) &&
		   sync_in(directory, DATA_SWAP_DIRECTORY, error);
}

static bool
move_new_up(const char *directory, const char *prefix, Error *error)
{
	char copy[PATH_MAX];
	char work[PATH_MAX];

	(void) prefix;
	if (!exists(directory, DATA_SWAP_NEW))
		return true;
	if (!join(copy, directory, DATA_SWAP_NEW, error) ||
		!data_swap_move_entries(copy, directory, "", error))
		return false;

	/* it still contains the source's lost+found, if that has one */
	return join(work, directory, DATA_SWAP_DIRECTORY, error) &&
		   data_files_empty(work, "new", error) && directory_sync(work, error);
}

static bool
keep_old(const char *directory, const char *prefix, Error *error)
{
	char old[PATH_MAX];
	char kept[PATH_MAX];

	(void) prefix;
	if (!exists(directory, OLD))
		return true;
	return join(old, directory, OLD, error) && kept_name(kept, directory, error) &&
		   move(old, kept, error) && sync_in(kept, "..", error) &&
		   sync_in(directory, DATA_SWAP_DIRECTORY, error);
}

/* A server that is started in the kept directory must not write into the member's. */
static bool
link_kept(const char *data_directory, Error *error)
{
	DataLinks links = { 0 };
	char kept[PATH_MAX];
	bool ok = kept_name(kept, data_directory, error) && data_links_look(kept, &links, error);

	for (int i = 0; ok && i < links.count; i++)
	{
		char target[PATH_MAX];

		if (exists(links.items[i].target, DATA_SWAP_DIRECTORY))
			ok = kept_name(target, links.items[i].target, error) &&
				 data_swap_relink(kept, links.items[i].name, target, error);
	}
	data_links_free(&links);
	return ok;
}

/* Exchange the old content for the committed copy, or continue to: invariant (2). */
bool
data_swap_install(const char *data_directory, Error *error)
{
	bool ok = for_each_directory(data_directory, move_old_down, error) &&
			  for_each_directory(data_directory, move_new_up, error);

	if (ok && exists(data_directory, KEEP))
		ok =
			for_each_directory(data_directory, keep_old, error) && link_kept(data_directory, error);
	return ok || error_wrap(error, "could not put the new copy in place");
}

/* Declare the installed copy ready to be started.  data_swap_clean() should follow. */
bool
data_swap_end(const char *data_directory, Error *error)
{
	char path[PATH_MAX];

	return join(path, data_directory, DATA_SWAP_COMMITTED, error) &&
		   (unlink(path) == 0 ||
			error_set(error, "could not remove file \"%s\": %s", path, strerror(errno))) &&
		   sync_in(data_directory, DATA_SWAP_DIRECTORY, error);
}

/* --- afterwards --- */

static bool
remove_work_directory(const char *directory, const char *prefix, Error *error)
{
	(void) prefix;
	return data_files_empty(directory, DATA_SWAP_DIRECTORY, error);
}

/*
 * Remove the work directories, if there are any, with an unfinished copy or the replaced data.
 * Fails while an exchange is committed.
 */
bool
data_swap_clean(const char *data_directory, Error *error)
{
	if (!exists(data_directory, DATA_SWAP_DIRECTORY))
		return true;
	if (exists(data_directory, DATA_SWAP_COMMITTED))
		return error_set(error,
						 "data directory \"%s\" contains a new copy that is not in place yet",
						 data_directory);
	return for_each_directory(data_directory, remove_work_directory, error);
}
