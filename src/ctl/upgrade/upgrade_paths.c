/*-------------------------------------------------------------------------
 *
 * upgrade_paths.c
 *      Chooses the paths of the new version, and makes the configuration follow them.
 *
 * The plan's "moves" are pairs of an old and a new path.  They are applied to the copies of
 * PostgreSQL's configuration files here, and to the member's own file by config/upgraded.c.  A plan of
 * version 1.3.0 has neither "moves" nor "config_dir".
 *
 * Debian's pg_dropcluster removes the data directory that /etc/postgresql/VERSION/NAME names, and
 * the target of its pg_wal.  So the old config_dir must never name the new data directory.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/records/operation.h"
#include "cluster/records/upgrade_plan.h"
#include "cluster/text.h"
#include "config/upgraded.h"
#include "postgres/own_conf.h"
#include "postgres/postgres_dir.h"
#include "postgres/replace/removal_guard.h"

/* The directory that contains an absolute path, as by upgrade_text(). */
const char *
upgrade_parent(Upgrade *up, const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash == NULL || slash == path ? "/"
										  : upgrade_text(up, "%.*s", (int) (slash - path), path);
}

/* Replace the version where it is a component of the path or ends one after "-"; else NULL. */
static const char *
replace_version(Upgrade *up, const char *path, int from, int to)
{
	const char *number = upgrade_text(up, "%d", from);

	for (size_t i = strlen(path); i > 0; i--)
	{
		const char *rest = text_after(path + i, number);

		if (rest != NULL && (path[i - 1] == '/' || path[i - 1] == '-') &&
			(*rest == '/' || *rest == '\0'))
			return upgrade_text(up, "%.*s%d%s", (int) i, path, to, rest);
	}
	return NULL;
}

/* Can this user create "path" on the file system of "old"? */
static bool
is_on_volume(Upgrade *up, const char *path, const char *old)
{
	struct stat status;
	struct stat wanted;

	while (!upgrade_exists(up, path, ""))
		path = upgrade_parent(up, path);
	return stat(path, &status) == 0 && stat(old, &wanted) == 0 && status.st_dev == wanted.st_dev &&
		   access(path, W_OK) == 0;
}

/* A new directory outside the old one, but on its file system; NULL if there is none. */
static const char *
path_on_volume(Upgrade *up, const char *old, int from, int to)
{
	const char *path = replace_version(up, old, from, to);

	if (path == NULL || !is_on_volume(up, path, old))
		path = upgrade_text(up, "%s-%d", old, to);
	return is_on_volume(up, path, old) ? path : NULL;
}

static const char *
wal_inside(Upgrade *up, const char *directory, int major)
{
	return upgrade_text(up, "%s/pg_wal-%d", directory, major);
}

/* Is the new WAL directory inside the old one, as it is if that is a mount point? */
bool
upgrade_has_nested_wal(Upgrade *up)
{
	return strcmp(up->new.wal_dir, wal_inside(up, up->old.wal_dir, up->new.major)) == 0;
}

/* Where a clone into this side puts its WAL, as by upgrade_text(); "" = in the data directory. */
const char *
upgrade_clone_wal_dir(Upgrade *up, const UpgradeSide *side)
{
	return upgrade_has_nested_wal(up) ? wal_inside(up, up->old.wal_dir, side->major)
									  : side->wal_dir;
}

static void
add_move(json_t *moves, const char *from, const char *to)
{
	if (from[0] != '\0' && to[0] != '\0' && strcmp(from, to) != 0)
		json_array_append_new(moves, json_pack("[ss]", from, to));
}

/* A config_dir without a version in its path is used by both versions. */
static void
choose_config_dir(Upgrade *up, UpgradeSide *old, UpgradeSide *new, json_t *moves)
{
	const Settings *settings = &up->agent->settings;
	char path[PATH_MAX];
	char pid_file[PATH_MAX];
	const char *moved;
	const char *name;
	int from = old->major;
	Error ignored;

	if (!path_beside(path, settings->config_dir, "") ||
		removal_check(path, old->data_dir, &ignored) != REMOVAL_SAFE)
		return;
	/* after an upgrade by 1.3.0, Debian's directory is that of an even older version */
	if (fnmatch("*/postgresql/[1-9][0-9]", upgrade_parent(up, path), 0) == 0)
		from = (int) strtol(strrchr(path, '/') - 2, NULL, 10);
	moved = replace_version(up, path, from, new->major);
	if (moved == NULL || from == new->major)
		return;
	old->config_dir = upgrade_text(up, "%s", path);
	new->config_dir = moved;
	add_move(moves, path, moved);
	/* by this file, such as 15-main.pid, Debian's tools find the server of a cluster */
	if (own_conf_in_force(settings, "external_pid_file", pid_file, sizeof(pid_file)) &&
		pid_file[0] == '/' &&
		(name = text_after(strrchr(pid_file, '/'), upgrade_text(up, "/%d-", from))) != NULL)
		add_move(moves, pid_file,
				 upgrade_text(up, "%s/%d-%s", upgrade_parent(up, pid_file), new->major, name));
}

static bool
choose_wal_dir(Upgrade *up, UpgradeSide *old, UpgradeSide *new)
{
	const char *link = upgrade_text(up, "%s/pg_wal", old->data_dir);
	char target[PATH_MAX];
	struct stat status;

	if (lstat(link, &status) != 0 || realpath(link, target) == NULL)
		return upgrade_file_error(up, "resolve", link);
	if (!S_ISLNK(status.st_mode))
		return is_on_volume(up, link, old->data_dir) ||
			   error_set(up->error,
						 "\"%s\" is a mount point; mount the volume elsewhere, and make pg_wal a "
						 "symbolic link to it",
						 link);
	old->wal_dir = upgrade_text(up, "%s", target);
	new->wal_dir = path_on_volume(up, target, old->major, new->major);
	if (new->wal_dir == NULL)
		new->wal_dir = wal_inside(up, target, new->major);
	return true;
}

static json_t *
describe_side(const UpgradeSide *side)
{
	return json_pack("{s:i, s:s, s:s, s:s, s:s}", "major", side->major, "data_dir", side->data_dir,
					 "bin_dir", side->bin_dir, "wal_dir", side->wal_dir, "config_dir",
					 side->config_dir);
}

/* The plan for a running member with these directories.  The caller frees it. */
json_t *
upgrade_describe_plan(Upgrade *up, const char *data_dir, const char *bin_dir, const char *user)
{
	UpgradeSide old = { PQserverVersion(up->conn) / 10000, data_dir, bin_dir, "", "" };
	UpgradeSide new = { operation_to(up->record), NULL, operation_bin_dir(up->record), "", "" };
	json_t *moves;
	json_t *plan;

	if (new.bin_dir[0] == '\0')
		new.bin_dir = replace_version(up, bin_dir, old.major, new.major);
	if (new.bin_dir == NULL)
		new.bin_dir = upgrade_text(up, "%s-%d", bin_dir, new.major);
	new.data_dir = path_on_volume(up, data_dir, old.major, new.major);
	if (new.data_dir == NULL)
		error_set(up->error,
				  "cannot create a directory beside \"%s\" on the same file system; move the data "
				  "into a subdirectory of it",
				  data_dir);
	if (new.data_dir == NULL || !choose_wal_dir(up, &old, &new))
		return NULL;
	moves = json_array();
	add_move(moves, old.data_dir, new.data_dir);
	choose_config_dir(up, &old, &new, moves);
	plan = json_pack("{s:s, s:s, s:s, s:s+, s:o, s:o, s:o}", KEY_OF(upgrade_plan, id),
					 operation_id(up->record), KEY_OF(upgrade_plan, old_identifier),
					 operation_old_identifier(up->record), KEY_OF(upgrade_plan, user), user,
					 KEY_OF(upgrade_plan, work_dir), data_dir, ".patroni-work",
					 KEY_OF(upgrade_plan, old), describe_side(&old), KEY_OF(upgrade_plan, new),
					 describe_side(&new), KEY_OF(upgrade_plan, moves), moves);
	if (plan == NULL)
		error_set(up->error, "the name of a directory is not valid UTF-8");
	return plan;
}

/*
 * The contents of UPGRADED_PATHS_SUFFIX for a member that changes to this side: the moves that led
 * to the other side, and then these.  The caller frees it.
 */
json_t *
upgrade_describe_moves(Upgrade *up, const UpgradeSide *to)
{
	bool is_back = to == &up->old;
	const UpgradeSide *from = is_back ? &up->new : &up->old;
	json_t *earlier =
		json_load_file(upgrade_text(up, "%s" UPGRADED_PATHS_SUFFIX, from->data_dir), 0, NULL);
	json_t *paths = json_array();
	json_t *wal = json_array();
	json_t *move;
	size_t i;

	json_array_extend(paths, json_object_get(earlier, "paths"));
	json_array_extend(wal, json_object_get(earlier, "waldir"));
	json_decref(earlier);
	json_array_foreach(upgrade_plan_moves(up->plan), i, move)
	{
		json_array_append_new(paths, json_pack("[OO]", json_array_get(move, is_back),
											   json_array_get(move, !is_back)));
	}
	add_move(wal, upgraded_waldir(up->agent->settings.document), upgrade_clone_wal_dir(up, to));
	add_move(wal, from->wal_dir, upgrade_clone_wal_dir(up, to));
	return json_pack("{s:o, s:o}", "paths", paths, "waldir", wal);
}

/* --- configuration files --- */

/* A text with the paths of the new version, as by upgrade_text(). */
const char *
upgrade_moved_text(Upgrade *up, const char *text)
{
	char *moved = upgraded_move_text(text, upgrade_plan_moves(up->plan));

	if (moved == NULL)
		exit(ctl_fail("out of memory"));
	text = upgrade_text(up, "%s", moved);
	free(moved);
	return text;
}

/* Copy a small file durably.  One named *.conf gets the paths of the new version. */
bool
upgrade_copy_config_file(Upgrade *up, const char *from, const char *to)
{
	struct stat status;
	size_t length = 0;
	char *text = stat(from, &status) == 0 ? file_read(from, OWN_CONF_MAX, &length) : NULL;
	const char *content = text;
	bool ok;

	if (text == NULL)
		return upgrade_file_error(up, "read", from);
	if (fnmatch("*.conf", from, 0) == 0 && strlen(text) == length)
	{
		content = upgrade_moved_text(up, text);
		length = strlen(content);
	}
	/* the server accepts a key with mode 0640 only if root owns it */
	if (status.st_uid != geteuid() && (status.st_mode & S_IROTH) == 0)
		status.st_mode &= S_IRWXU;
	ok = file_replace(to, content, length, status.st_mode & 0777, up->error);
	free(text);
	return ok;
}

/* Create a directory and its parents regardless of the umask: Debian's psql reads them as any user. */
static bool
make_directory(Upgrade *up, const char *path, mode_t mode)
{
	const char *parent = upgrade_parent(up, path);

	return upgrade_exists(up, path, "") || (make_directory(up, parent, 0755) &&
											((mkdir(path, mode) == 0 && chmod(path, mode) == 0) ||
											 upgrade_file_error(up, "create", path)) &&
											directory_sync(parent, up->error));
}

static bool copy_directory(Upgrade *up, const char *from, const char *to);

static bool
copy_entry(Upgrade *up, const char *from, const char *to)
{
	char target[PATH_MAX] = "";
	struct stat status;

	if (lstat(from, &status) != 0)
		return errno == ENOENT || upgrade_file_error(up, "access", from);
	if (S_ISDIR(status.st_mode))
		return copy_directory(up, from, to);
	if (S_ISLNK(status.st_mode))
		return (readlink(from, target, sizeof(target) - 1) > 0 &&
				symlink(upgrade_moved_text(up, target), to) == 0) ||
			   upgrade_file_error(up, "copy", from);
	return !S_ISREG(status.st_mode) || upgrade_copy_config_file(up, from, to);
}

static bool
copy_directory(Upgrade *up, const char *from, const char *to)
{
	struct dirent **entries;
	struct stat status;
	int count = stat(from, &status) == 0 ? scandir(from, &entries, NULL, NULL) : -1;
	bool ok;

	if (count < 0)
		return upgrade_file_error(up, "read", from);
	ok = make_directory(up, to, (status.st_mode & 0777) | S_IRWXU);
	for (int i = 0; i < count; i++)
	{
		const char *name = entries[i]->d_name;

		ok = ok && (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 ||
					copy_entry(up, upgrade_text(up, "%s/%s", from, name),
							   upgrade_text(up, "%s/%s", to, name)));
		free(entries[i]);
	}
	free(entries);
	return ok && directory_sync(to, up->error);
}

/* Create the new version's config_dir, if it has its own. */
bool
upgrade_copy_config_dir(Upgrade *up)
{
	return up->new.config_dir[0] == '\0' ||
		   copy_directory(up, up->old.config_dir, up->new.config_dir);
}

/* Without postgresql.conf, the old config_dir is no cluster for Debian.  Its other files stay. */
bool
upgrade_retire_config_dir(Upgrade *up)
{
	const char *path = upgrade_text(up, "%s/postgresql.conf", up->old.config_dir);

	if (up->old.config_dir[0] == '\0' || !upgrade_exists(up, path, ""))
		return true;
	if (removal_check_path(up->old.config_dir, up->agent->settings.config_dir, up->error) !=
		REMOVAL_SAFE)
		return error_wrap(up->error, "set config_dir to \"%s\"", up->new.config_dir);
	return (rename(path, upgrade_text(up, "%s.retired", path)) == 0 ||
			upgrade_file_error(up, "rename", path)) &&
		   directory_sync(up->old.config_dir, up->error);
}
