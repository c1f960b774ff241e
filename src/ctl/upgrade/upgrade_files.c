/*-------------------------------------------------------------------------
 *
 * upgrade_files.c
 *      A member's old and new directories in a major upgrade.
 *
 * The plan, <data directory>.patroni-plan, names the directories of both versions.
 *
 * Invariants:
 *  (1) The plan is written only if none of the new directories exists, and before they are
 *      created.  Only directories that it names are removed, and never those in use.
 *  (2) The old pg_control is renamed before the plan is copied beside the new directory, and that
 *      happens before the member uses it.  From then on the old directory, which shares its files
 *      with the new one, is never enabled again.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file_system.h"
#include "cluster/records/operation.h"
#include "cluster/records/upgrade_plan.h"
#include "cluster/text.h"
#include "command/rolling.h"
#include "config/upgraded.h"
#include "postgres/backup/archive_backlog.h"
#include "postgres/marks/data_note.h"
#include "postgres/tablespace/data_links.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"
#include "postgres/replace/member_files.h"


/* pg_upgrade and pg_ctl pass paths through a shell. */
#define PATH_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+@:"

/* What describes the old server, and not the member. */
static const char *const server_files[] = {
	".",
	"..",
	"PG_VERSION",
	"postmaster.*",
	"backup_*",
	"tablespace_map*",
	"current_logfiles",
	"pgsql_tmp*",
	"lost+found",
	"core",
	"core.[0-9]*",
	"autoprewarm.blocks*",
	".s.PGSQL.*",
	"patroni.probe",
	"*.patroni-new",
	ARCHIVE_STATE_FILE,
	NULL,
};

/* Set the error from errno, and return false. */
bool
upgrade_file_error(Upgrade *up, const char *verb, const char *path)
{
	return error_set(up->error, "could not %s \"%s\": %s", verb, path, strerror(errno));
}

/* Does the concatenation of the two exist?  In case of doubt it does. */
bool
upgrade_exists(Upgrade *up, const char *directory, const char *suffix)
{
	return access(upgrade_text(up, "%s%s", directory, suffix), F_OK) == 0 || errno != ENOENT;
}

/* Write a private file durably. */
bool
upgrade_write(Upgrade *up, const char *path, const char *text)
{
	return file_replace(path, text, strlen(text), 0600, up->error);
}

static bool
write_json(Upgrade *up, const char *directory, const char *suffix, const json_t *value)
{
	char *text = json_dumps(value, JSON_INDENT(2));
	bool ok = text != NULL ? upgrade_write(up, upgrade_text(up, "%s%s", directory, suffix), text)
						   : error_set(up->error, "out of memory");

	free(text);
	return ok;
}

static bool
remove_file(Upgrade *up, const char *directory, const char *suffix)
{
	const char *path = upgrade_text(up, "%s%s", directory, suffix);

	if (unlink(path) != 0)
		return errno == ENOENT || upgrade_file_error(up, "remove", path);
	return directory_sync(upgrade_parent(up, path), up->error);
}

static const UpgradeSide *
other_side(const Upgrade *up, const UpgradeSide *side)
{
	return side == &up->old ? &up->new : &up->old;
}

/* --- the plan --- */

static UpgradeSide
read_side(const json_t *side)
{
	return (UpgradeSide){ (int) number_of(side, "major"), text_of(side, "data_dir"),
						  text_of(side, "bin_dir"), text_of(side, "wal_dir"),
						  text_of(side, "config_dir") };
}

/* Steals the reference, which may be NULL. */
static void
use_plan(Upgrade *up, json_t *plan)
{
	json_decref(up->plan);
	up->plan = plan;
	up->old = read_side(upgrade_plan_old(plan));
	up->new = read_side(upgrade_plan_new(plan));
	up->work_dir = upgrade_plan_work_dir(plan);
}

/* Is this the member's data directory at present? */
bool
upgrade_uses(const Upgrade *up, const UpgradeSide *side)
{
	char path[PATH_MAX];

	return path_beside(path, up->agent->settings.data_dir, "") && strcmp(path, side->data_dir) == 0;
}

/* Read the member's plan, if there is one. */
bool
upgrade_load_plan(Upgrade *up)
{
	char path[PATH_MAX];

	if (!path_beside(path, up->agent->settings.data_dir, ROLLING_PLAN_SUFFIX))
		return error_set(up->error, "data directory name is too long");
	use_plan(up, json_load_file(path, 0, NULL));
	return !upgrade_exists(up, path, "") || upgrade_uses(up, &up->old) ||
		   upgrade_uses(up, &up->new) || error_set(up->error, "file \"%s\" is invalid", path);
}

static bool
is_plain_path(Upgrade *up, const char *path)
{
	return (path[0] == '/' && path[strspn(path, PATH_CHARACTERS)] == '\0') ||
		   error_set(up->error,
					 "path \"%s\" must be absolute, and consist of letters, digits and \"/._-+@:\"",
					 path);
}

static bool
is_unused(Upgrade *up, const char *pattern)
{
	glob_t found = { 0 };
	bool ok = pattern[0] == '\0' || glob(pattern, 0, NULL, &found) != 0 ||
			  error_set(up->error, "\"%s\" already exists; move it away", found.gl_pathv[0]);

	globfree(&found);
	return ok;
}

static bool
make_work_directory(Upgrade *up)
{
	char conf[PATH_MAX] = "";

	return (conf_path(&up->agent->settings, conf, sizeof(conf)) ||
			error_set(up->error, "config_dir is too long")) &&
		   is_plain_path(up, conf) &&
		   (mkdir(up->work_dir, 0700) == 0 || upgrade_file_error(up, "create", up->work_dir)) &&
		   upgrade_write(up, upgrade_text(up, "%s/hba.conf", up->work_dir),
						 "local all all trust\n") &&
		   upgrade_write(up, upgrade_text(up, "%s/server.conf", up->work_dir),
						 upgrade_text(up,
									  "include '%s'\ninclude_if_exists '%s/postgresql.auto.conf'\n",
									  conf, up->old.data_dir));
}

static bool
is_plan_possible(Upgrade *up)
{
	if (up->plan == NULL)
		return false;
	if (up->new.major <= up->old.major)
		return error_set(up->error, "it already runs PostgreSQL %d", up->old.major);
	if (!upgrade_exists(up, up->new.bin_dir, "/pg_upgrade"))
		return error_set(up->error,
						 "\"%s/pg_upgrade\" does not exist; install postgresql-%d and "
						 "postgresql-%d-patroni-bgw, or pass --bin-dir",
						 up->new.bin_dir, up->new.major, up->new.major);
	return is_plain_path(up, up->old.data_dir) && is_plain_path(up, up->new.bin_dir) &&
		   (up->new.wal_dir[0] == '\0' || is_plain_path(up, up->new.wal_dir)) &&
		   is_unused(up, up->new.data_dir) && is_unused(up, up->new.wal_dir) &&
		   is_unused(up, up->work_dir) &&
		   (up->new.config_dir[0] == '\0' ||
			(is_plain_path(up, up->new.config_dir) &&
			 is_unused(up, upgrade_text(up, "%s/*", up->new.config_dir)) &&
			 is_unused(up, upgrade_text(up, "%s/.[!.]*", up->new.config_dir)))) &&
		   is_unused(up, upgrade_text(up, "%s" ROLLING_PLAN_SUFFIX, up->new.data_dir)) &&
		   is_unused(up,
					 upgrade_text(up, "%s/pg_tblspc/*/PG_%d_*", up->old.data_dir, up->new.major));
}

/* Choose the new directories and write the plan, replacing that of an interrupted check. */
bool
upgrade_make_plan(Upgrade *up)
{
	const char *user =
		upgrade_query(up, upgrade_connect(up), "SELECT rolname FROM pg_roles WHERE oid = 10", NULL);
	const char *bin_dir =
		upgrade_query(up, up->conn, "SELECT setting FROM pg_config WHERE name = 'BINDIR'", NULL);
	char data_dir[PATH_MAX];

	if (upgrade_is_converted(up))
		return error_set(up->error,
						 "the last upgrade is not finished; run \"patroni_ctl upgrade finish\"");
	if (user == NULL || bin_dir == NULL || !upgrade_clean_up(up) ||
		!path_beside(data_dir, up->agent->settings.data_dir, ""))
		return false;
	if (up->agent->settings.bin_dir[0] == '/')
		bin_dir = up->agent->settings.bin_dir;
	use_plan(up, upgrade_describe_plan(up, data_dir, bin_dir, user));
	if (is_plan_possible(up) && write_json(up, data_dir, ROLLING_PLAN_SUFFIX, up->plan))
		return make_work_directory(up);
	use_plan(up, NULL);
	return false;
}

/* May the new data directory have been used?  See invariant (2). */
bool
upgrade_is_converted(Upgrade *up)
{
	return up->plan != NULL && upgrade_exists(up, up->new.data_dir, ROLLING_PLAN_SUFFIX);
}

/* --- the directories --- */

/* Remove the version that the member does not use, the seed and finally the plan. */
bool
upgrade_clean_up(Upgrade *up)
{
	const UpgradeSide *unused = upgrade_uses(up, &up->old) ? &up->new : &up->old;
	const char *const *suffix =
		UPGRADE_WORDS(ROLLING_HOLD_SUFFIX, ".patroni-node", ".patroni-config", ".patroni-links",
					  DATA_NOTE_SLOTS, UPGRADED_PATHS_SUFFIX, ROLLING_PLAN_SUFFIX);

	if (up->plan == NULL)
		return true;
	if ((unused == &up->old && !upgrade_retire_config_dir(up)) ||
		!upgrade_remove_side(up, unused) ||
		!upgrade_remove(up, up->work_dir, other_side(up, unused)) ||
		!remove_file(up, up->new.data_dir, "/" UPGRADE_SEED))
		return false;
	for (; *suffix != NULL; suffix++)
		if (!remove_file(up, unused->data_dir, *suffix))
			return false;
	if (!remove_file(up, other_side(up, unused)->data_dir, ROLLING_PLAN_SUFFIX))
		return false;
	use_plan(up, NULL);
	return true;
}

/* Allow or prevent a start of the old server, by renaming pg_control as pg_upgrade does. */
bool
upgrade_enable_old(Upgrade *up, bool is_enabled)
{
	const char *enabled = upgrade_text(up, "%s/global/pg_control", up->old.data_dir);
	const char *disabled = upgrade_text(up, "%s.old", enabled);

	if (is_enabled && upgrade_is_converted(up))
		return error_set(up->error, "it has already been converted to PostgreSQL %d",
						 up->new.major);
	if (upgrade_exists(up, enabled, "") != is_enabled &&
		(is_enabled ? rename(disabled, enabled) : rename(enabled, disabled)) != 0)
		return upgrade_file_error(up, "rename", is_enabled ? disabled : enabled);
	return directory_sync(upgrade_parent(up, enabled), up->error);
}

static int
is_own_file(const struct dirent *entry)
{
	for (const char *const *pattern = server_files; *pattern != NULL; pattern++)
		if (fnmatch(*pattern, entry->d_name, 0) == 0)
			return 0;
	return 1;
}

/* Directories, such as that of the log, can be large and are linked. */
static bool
copy_own_file(Upgrade *up, const UpgradeSide *side, const char *name)
{
	const char *from = upgrade_text(up, "%s/%s", up->old.data_dir, name);
	const char *to = upgrade_text(up, "%s/%s", side->data_dir, name);
	struct stat status;

	if ((stat(to, &status) == 0 && S_ISDIR(status.st_mode)) || lstat(from, &status) != 0)
		return true;
	if (side == &up->new &&S_ISREG(status.st_mode) && fnmatch("*.conf", name, 0) == 0)
		return upgrade_copy_config_file(up, from, to);
	/* the server accepts a key with mode 0640 only if root owns it */
	return upgrade_run(up, NULL,
					   UPGRADE_WORDS("cp", S_ISDIR(status.st_mode) ? "-al" : "-a",
									 "--remove-destination", from, to)) &&
		   (!S_ISREG(status.st_mode) || status.st_uid == geteuid() || chmod(to, 0600) == 0 ||
			upgrade_file_error(up, "change the mode of", to));
}

/* The bytes that upgrade_copy_own_files() will write.  cp keeps the holes of a sparse file. */
int64_t
upgrade_own_files_size(Upgrade *up)
{
	struct dirent **entries = NULL;
	int count = scandir(up->old.data_dir, &entries, is_own_file, NULL);
	int64_t bytes = 0;

	for (int i = 0; i < count; i++)
	{
		struct stat status;

		if (lstat(upgrade_text(up, "%s/%s", up->old.data_dir, entries[i]->d_name), &status) == 0 &&
			S_ISREG(status.st_mode))
			bytes += (int64_t) status.st_blocks * S_BLKSIZE;
		free(entries[i]);
	}
	free(entries);
	return bytes;
}

/* Copy the configuration and the operator's files of the old version to this side. */
bool
upgrade_copy_own_files(Upgrade *up, const UpgradeSide *side)
{
	struct dirent **entries;
	int count = scandir(up->old.data_dir, &entries, is_own_file, NULL);
	bool ok = true;

	if (count < 0)
		return upgrade_file_error(up, "read", up->old.data_dir);
	for (int i = 0; i < count; i++)
	{
		ok = ok && copy_own_file(up, side, entries[i]->d_name);
		free(entries[i]);
	}
	free(entries);
	return ok && (side != &up->new || upgrade_copy_config_dir(up));
}

/* Flush the new data directory, its WAL and its tablespaces. */
bool
upgrade_sync(Upgrade *up)
{
	DataLinks links = { 0 };
	bool ok;

	if (!file_system_can_sync(up->new.data_dir))
		return upgrade_run(up, up->new.bin_dir,
						   UPGRADE_WORDS("initdb", "--sync-only", "-D", up->new.data_dir));
	ok = data_links_look(up->new.data_dir, &links, up->error);
	for (int i = 0; ok && i <= links.count; i++)
		ok = upgrade_run(up, NULL,
						 UPGRADE_WORDS("sync", "-f",
									   i < links.count ? links.items[i].target : up->new.data_dir));
	data_links_free(&links);
	return ok;
}

/*
 * Empty one side, so that the HA loop clones the leader into it.  A clone needs empty tablespace
 * directories, and the other version is kept, so each tablespace moves into a subdirectory.
 */
bool
upgrade_prepare_clone(Upgrade *up, const UpgradeSide *side)
{
	DataLinks links = { 0 };
	DataLinks moved = { 0 };
	bool ok = upgrade_remove_side(up, side) && (side == &up->old || upgrade_copy_config_dir(up)) &&
			  data_links_look(other_side(up, side)->data_dir, &links, up->error);

	for (int i = 0; ok && i < links.count; i++)
	{
		const DataLink *link = &links.items[i];
		const char *target = strcmp(link->name, "pg_wal") == 0
								 ? upgrade_clone_wal_dir(up, side)
								 : upgrade_text(up, "%s/%d", link->target, side->major);

		ok = target[0] == '\0' || ((mkdir(target, 0700) == 0 || errno == EEXIST ||
									upgrade_file_error(up, "create", target)) &&
								   data_links_set(&moved, link->name, target, false, up->error));
	}
	ok = ok && data_links_remember(side->data_dir, &moved, up->error);
	/* the other side keeps these files, so a failure loses nothing */
	if (ok && !member_files_save_for(&up->agent->settings, side->data_dir, up->error))
		(void) upgrade_remark(up, KEY_OF(operation, notes), up->error->message);
	data_links_free(&links);
	data_links_free(&moved);
	return ok;
}

/* Copy a file from beside the old data directory, if it exists. */
static bool
copy_beside(Upgrade *up, const char *suffix)
{
	char *text = file_read(upgrade_text(up, "%s%s", up->old.data_dir, suffix), INT_MAX, NULL);
	bool ok =
		text == NULL || upgrade_write(up, upgrade_text(up, "%s%s", up->new.data_dir, suffix), text);

	free(text);
	return ok;
}

/* pg_dropcluster removes the target of the old pg_wal, which must not contain the new WAL. */
static bool
detach_old_wal(Upgrade *up)
{
	return !upgrade_has_nested_wal(up) || remove_file(up, up->old.data_dir, "/pg_wal");
}

static bool
write_moves(Upgrade *up, const UpgradeSide *to)
{
	json_t *moves = upgrade_describe_moves(up, to);
	bool ok = write_json(up, to->data_dir, UPGRADED_PATHS_SUFFIX, moves);

	json_decref(moves);
	return ok;
}

/* Does the member's configuration lead to this side now? */
static bool
is_configured(const Upgrade *up, const UpgradeSide *side)
{
	ConfigProblems ignored;
	LocalConfig *local = NULL;
	bool result;

	config_problems_init(&ignored);
	result =
		local_config_read(&local, up->agent->ctl->path, environ, &ignored) &&
		strcmp(text_of(json_object_get(local_config_document(local), "postgresql"), "data_dir"),
			   side->data_dir) == 0;
	local_config_free(local);
	config_problems_free(&ignored);
	return result;
}

/*
 * Release the held member with the directories of this side: STEP_SWITCHED or STEP_FAILED.
 * Its configuration may name either side, so one of the last two changes takes effect.
 */
StepResult
upgrade_switch(Upgrade *up, const UpgradeSide *to)
{
	if (to == &up->new &&
		!(upgrade_enable_old(up, false) && copy_beside(up, ".patroni-node") &&
		  copy_beside(up, DATA_NOTE_SLOTS) &&
		  write_json(up, to->data_dir, ROLLING_PLAN_SUFFIX, up->plan) && detach_old_wal(up)))
		return STEP_FAILED;
	if (write_moves(up, to) && remove_file(up, to->data_dir, ROLLING_HOLD_SUFFIX) &&
		remove_file(up, to->data_dir, UPGRADED_SUFFIX) &&
		(is_configured(up, to) ||
		 write_json(up, other_side(up, to)->data_dir, UPGRADED_SUFFIX,
					json_object_get(up->plan, to == &up->new ? "new" : "old"))))
		return STEP_SWITCHED;
	return STEP_FAILED;
}
