/*-------------------------------------------------------------------------
 *
 * data_files.c
 *      Removing a data directory's content, or moving it aside.
 *
 * Symbolic links are never followed, but for pg_wal and the tablespaces in
 * pg_tblspc: what belongs to this cluster there goes as well.
 *-------------------------------------------------------------------------
 */
#include "postgres/data_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "postgres/tablespace/data_links.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

static bool remove_content(int fd, const char *prefix, int depth, Error *error);

static void (*on_progress)(void);

/* Have a function called for each entry that is removed from now on; NULL = none. */
void
data_files_on_progress(void (*callback)(void))
{
	on_progress = callback;
}

/* Give this user full access to a directory of its own.  Any other is left as it is. */
void
data_files_allow_owner(int parent, const char *name)
{
	struct stat st;

	if (fstatat(parent, name, &st, 0) == 0 && S_ISDIR(st.st_mode) && st.st_uid == geteuid() &&
		(st.st_mode & S_IRWXU) != S_IRWXU)
		(void) !fchmodat(parent, name, (st.st_mode & 07777) | S_IRWXU, 0);
}

/* Remove one entry of the directory "parent", whatever it is. */
static bool
remove_entry(int parent, const char *name, int depth, Error *error)
{
	int			fd;
	bool		ok;

	if (on_progress != NULL)
		on_progress();
	if (unlinkat(parent, name, 0) == 0 || errno == ENOENT)
		return true;
	if (errno != EISDIR && errno != EPERM)
		return error_set(error, "could not remove \"%s\": %s", name, strerror(errno));
	data_files_allow_owner(parent, name);
	fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return error_set(error, "could not open directory \"%s\": %s", name, strerror(errno));
	ok = depth < DATA_FILES_DEPTH_MAX ? remove_content(fd, NULL, depth + 1, error) :
		error_set(error, "directory \"%s\" is nested too deeply", name);
	close(fd);
	if (ok && unlinkat(parent, name, AT_REMOVEDIR) != 0 && errno != ENOENT)
		ok = error_set(error, "could not remove directory \"%s\": %s", name, strerror(errno));
	return ok;
}

/* Remove what is in a directory (names that begin with prefix, or all). */
static bool
remove_content(int fd, const char *prefix, int depth, Error *error)
{
	int			copy = dup(fd);
	DIR		   *dir = copy < 0 ? NULL : fdopendir(copy);
	struct dirent *entry;
	bool		ok = true;

	if (dir == NULL)
	{
		if (copy >= 0)
			close(copy);
		return error_set(error, "could not read directory: %s", strerror(errno));
	}
	rewinddir(dir);
	while (ok && (entry = readdir(dir)) != NULL)
	{
		if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
			(depth == 0 && strcmp(entry->d_name, "lost+found") == 0) ||
			(prefix != NULL && strncmp(entry->d_name, prefix, strlen(prefix)) != 0))
			continue;
		ok = remove_entry(fd, entry->d_name, depth, error);
	}
	closedir(dir);
	return ok;
}

/* Remove what is in a directory, which stays; one that is not there is empty. */
bool
data_files_empty(const char *path, const char *prefix, Error *error)
{
	int			fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool		ok;

	if (fd < 0)
		return errno == ENOENT ? true :
			error_set(error, "could not open directory \"%s\": %s", path, strerror(errno));
	ok = remove_content(fd, prefix, 0, error);
	close(fd);
	return ok ? true : error_wrap(error, "in \"%s\"", path);
}

/* What must hold before anything is taken away. */
static bool
check_directory(const char *data_directory, Error *error)
{
	PostmasterFile file;
	char		real[PATH_MAX];

	if (data_directory[0] != '/' || strlen(data_directory) >= PATH_MAX - 64)
		return error_set(error, "data directory \"%s\" is not an absolute path", data_directory);
	if (realpath(data_directory, real) == NULL)
		return error_set(error, "could not resolve data directory \"%s\": %s",
						 data_directory, strerror(errno));
	if (strcmp(real, "/") == 0)
		return error_set(error, "data directory \"%s\" is the root directory", data_directory);
	if ((postmaster_file_read(data_directory, &file) &&
		 postmaster_is_alive(data_directory, file.pid)) ||
		postmaster_find_orphan(data_directory, 0) > 0)
		return error_set(error, "a server is running in data directory \"%s\"", data_directory);
	return true;
}

/*
 * The directories outside to be emptied with a data directory: where its links
 * lead, and those that a copy of ours was filling.  "known" gets these and all
 * that is remembered.  False: one of them is somebody else's.
 */
static bool
find_outside(const char *data_directory, DataLinks *outside, DataLinks *known, Error *error)
{
	ControlFile control;
	bool		has_control = control_file_load(data_directory, &control, NULL);

	if (!data_links_recall(data_directory, known, error) ||
		!data_links_look(data_directory, outside, error))
		return false;
	for (int i = 0; i < known->count; i++)
	{
		const DataLink *link = &known->items[i];

		if (link->is_filling && !data_links_set(outside, link->name, link->target, true, error))
			return false;
	}
	for (int i = 0; i < outside->count; i++)
	{
		const DataLink *link = &outside->items[i];
		uint64_t	found = strcmp(link->name, DATA_LINK_WAL) == 0 && has_control ?
			wal_system_identifier(link->target) : 0;

		if (!data_link_is_free(link->target, data_directory, error))
			return false;
		if (link->is_filling && !data_mark_covers(data_directory, link->target))
			return error_set(error, "directory \"%s\" was modified after the clone had finished",
							 link->target);
		if (found != 0 && found != control.system_identifier)
			return error_set(error, "directory \"%s\" contains WAL of another cluster (system identifier %llu, here %llu)",
							 link->target, (unsigned long long) found,
							 (unsigned long long) control.system_identifier);
		if (!data_links_set(known, link->name, link->target, link->is_filling, error))
			return false;
	}
	return true;
}

/*
 * The directories outside that data_files_remove() empties, added to the list.
 * False: one is somebody else's, or their places could not be remembered for
 * the next copy.
 */
bool
data_files_outside(const char *data_directory, DataLinks *outside, Error *error)
{
	DataLinks	known = {0};
	bool		ok = find_outside(data_directory, outside, &known, error) &&
		(outside->count == 0 || data_links_remember(data_directory, &known, error));

	data_links_free(&known);
	return ok;
}

/*
 * The beginning of the names that are removed behind a link: of a tablespace
 * only what this server's version has there, or all if a copy of ours made it.
 * False: nothing is removed, as the version is not known.
 */
bool
data_files_prefix(const char *data_directory, const DataLink *link, char prefix[DATA_FILES_PREFIX_MAX])
{
	int			major;

	snprintf(prefix, DATA_FILES_PREFIX_MAX, "%s", strcmp(link->name, DATA_LINK_WAL) == 0 ? "" : "PG_");
	if (prefix[0] == '\0' || link->is_filling)
		return true;
	if (!data_directory_version(data_directory, &major, NULL))
		return false;
	snprintf(prefix, DATA_FILES_PREFIX_MAX, "PG_%d_", major);
	return true;
}

static bool
remove_outside(const char *data_directory, const DataLinks *outside, Error *error)
{
	for (int i = 0; i < outside->count; i++)
	{
		char		prefix[DATA_FILES_PREFIX_MAX];

		if (data_files_prefix(data_directory, &outside->items[i], prefix) &&
			!data_files_empty(outside->items[i].target, prefix, error))
			return false;
	}
	return true;
}

/* So that a removal that is interrupted goes on next time, with the same directories. */
static void
begin_removal(const char *data_directory, DataLinks *known, const DataLinks *outside)
{
	char		path[PATH_MAX];

	for (int i = 0; i < outside->count; i++)
		if (!data_links_set(known, outside->items[i].name, outside->items[i].target, true, NULL))
			return;
	(void) !data_links_remember(data_directory, known, NULL);	/* best effort, as the mark */
	if (path_join(path, sizeof(path), data_directory, "postmaster.opts"))
		unlink(path);
	data_mark_set(data_directory, DATA_MARK_CLONE, 0);
}

static void
end_removal(const char *data_directory, DataLinks *known)
{
	for (int i = 0; i < known->count; i++)
		known->items[i].is_filling = false;
	(void) !data_links_remember(data_directory, known, NULL);
	data_mark_clear(data_directory);
	data_former_primary_clear(data_directory);
}

/*
 * The directory itself stays: it may be a mount point.  So do the directories
 * outside that pg_wal and tablespaces led to; where they are is remembered for
 * the next copy (data_links.h).
 */
bool
data_files_remove(const char *data_directory, Error *error)
{
	DataLinks	outside = {0};
	DataLinks	known = {0};
	struct stat st;
	bool		exists = stat(data_directory, &st) == 0 || errno != ENOENT;
	bool		ok = !exists || check_directory(data_directory, error);

	ok = ok && find_outside(data_directory, &outside, &known, error);
	if (ok)
	{
		begin_removal(data_directory, &known, &outside);
		ok = remove_outside(data_directory, &outside, error) &&
			(!exists || data_files_empty(data_directory, NULL, error));
	}
	if (ok)
		end_removal(data_directory, &known);
	data_links_free(&outside);
	data_links_free(&known);
	return ok ? true : error_wrap(error, "could not empty data directory \"%s\"", data_directory);
}

/*
 * Leave everything where it is for a method that makes a copy out of it
 * (keep_data), but from now on take it for the rest of an unfinished copy.
 */
bool
data_files_give_up(const char *data_directory, Error *error)
{
	DataLinks	outside = {0};
	DataLinks	known = {0};
	char		path[PATH_MAX];
	bool		ok = check_directory(data_directory, error) &&
		find_outside(data_directory, &outside, &known, error) &&
		data_links_remember(data_directory, &known, error);

	data_links_free(&outside);
	data_links_free(&known);
	if (!ok)
		return false;
	if (!path_join(path, sizeof(path), data_directory, "postmaster.opts"))
		return error_set(error, "data directory name is too long");
	if (unlink(path) != 0 && errno != ENOENT)
		return error_set(error, "could not remove file \"%s\": %s", path, strerror(errno));
	data_mark_set(data_directory, DATA_MARK_CLONE, 0);
	data_former_primary_clear(data_directory);
	return data_mark_get(data_directory) == DATA_MARK_CLONE ||
		error_set(error, "could not write a file next to data directory \"%s\"", data_directory);
}

/*
 * Is this the directory of a logical slot?  Its file "state" begins with four
 * numbers, the name of the slot, and the id of its database.
 */
static bool
is_logical_slot(int parent, const char *name)
{
	char		path[PATH_MAX];
	char		head[84];
	uint32_t	database = 0;
	int			fd;

	snprintf(path, sizeof(path), "%s/state", name);
	fd = openat(parent, path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	if (read(fd, head, sizeof(head)) == (ssize_t) sizeof(head))
		memcpy(&database, head + 80, sizeof(database));
	close(fd);
	return database != 0;
}

/*
 * What a logical slot says of a timeline that this server has left (pg_rewind)
 * is worth nothing: its consumer would skip what is there now.  It is copied
 * again from the leader.
 */
bool
data_files_remove_logical_slots(const char *data_directory, Error *error)
{
	char		path[PATH_MAX];
	DIR		   *dir;
	struct dirent *entry;
	bool		ok = true;

	if (!check_directory(data_directory, error))
		return false;
	snprintf(path, sizeof(path), "%s/pg_replslot", data_directory);
	dir = opendir(path);
	if (dir == NULL)
		return errno == ENOENT ? true :
			error_set(error, "could not open directory \"%s\": %s", path, strerror(errno));
	while (ok && (entry = readdir(dir)) != NULL)
	{
		if (entry->d_name[0] != '.' && is_logical_slot(dirfd(dir), entry->d_name))
			ok = remove_entry(dirfd(dir), entry->d_name, 0, error);
	}
	closedir(dir);
	return ok;
}

/* Append a suffix to its name.  What has that name already is removed. */
static bool
rename_failed(const char *path, const char *suffix, char target[PATH_MAX], Error *error)
{
	if (!path_beside(target, path, suffix))
		return error_set(error, "name of \"%s\" is too long", path);
	if (!remove_entry(AT_FDCWD, target, 0, error))
		return false;
	if (rename(path, target) != 0)
		return error_set(error, "could not rename \"%s\" to \"%s\": %s", path, target, strerror(errno));
	return true;
}

/*
 * A directory outside goes the same way, and the link with it; an empty one
 * takes its place for the next data directory.
 */
static bool
move_outside(const char *data_directory, const DataLink *link, const char *suffix, Error *error)
{
	char		path[PATH_MAX];
	char		target[PATH_MAX];

	if (!path_join(path, sizeof(path), data_directory, link->name))
		return error_set(error, "data directory name is too long");
	if (!data_link_is_free(link->target, data_directory, error) ||
		!rename_failed(link->target, suffix, target, error))
		return false;
	if (unlink(path) != 0 || symlink(target, path) != 0)
		return error_set(error, "could not change link \"%s\": %s", path, strerror(errno));
	if (mkdir(link->target, 0700) != 0)
		return error_set(error, "could not create directory \"%s\": %s", link->target, strerror(errno));
	return true;
}

/*
 * Append "suffix" to the names of the data directory and of the targets of pg_wal and its
 * tablespaces.  Directories with the new names are removed.  After false it can be repeated.
 */
bool
data_files_move_aside(const char *data_directory, const char *suffix, Error *error)
{
	DataLinks	links = {0};
	char		target[PATH_MAX];
	struct stat st;
	bool		ok;

	if (stat(data_directory, &st) != 0 && errno == ENOENT)
		return true;
	ok = check_directory(data_directory, error) && data_links_look(data_directory, &links, error);
	for (int i = 0; ok && i < links.count; i++)
	{
		size_t		length = strlen(links.items[i].target);

		/* done before, when this was interrupted */
		if (length < strlen(suffix) ||
			strcmp(links.items[i].target + length - strlen(suffix), suffix) != 0)
			ok = move_outside(data_directory, &links.items[i], suffix, error);
	}
	data_links_free(&links);
	ok = ok && rename_failed(data_directory, suffix, target, error);
	if (ok)
	{
		data_mark_clear(data_directory);
		data_former_primary_clear(data_directory);
	}
	return ok;
}
