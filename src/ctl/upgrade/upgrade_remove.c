/*-------------------------------------------------------------------------
 *
 * upgrade_remove.c
 *      Removes the directories of one version in a major upgrade.
 *
 * The plan may be days old.  So each directory that it names is compared with what the other version
 * uses now, and is left in place if that needs it.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <glob.h>
#include <signal.h>
#include <unistd.h>

#include "cluster/records/operation.h"
#include "postgres/replace/removal_guard.h"

#define HEX_8		"[0-9A-F][0-9A-F][0-9A-F][0-9A-F][0-9A-F][0-9A-F][0-9A-F][0-9A-F]"
#define WAL_ENTRIES "{" HEX_8 HEX_8 HEX_8 "*," HEX_8 ".history,xlogtemp.*,archive_status,summaries}"

static RemovalVerdict
check_use(Upgrade *up, const char *path, const UpgradeSide *kept)
{
	RemovalVerdict verdict = removal_check(path, kept->data_dir, up->error);

	return verdict == REMOVAL_SAFE && upgrade_uses(up, kept)
			   ? removal_check_path(path, up->agent->settings.config_dir, up->error)
			   : verdict;
}

/*
 * Remove a directory or file, or add a note if the side "kept" uses it.  A mount point, or the
 * target of a symbolic link, is only emptied.
 */
bool
upgrade_remove(Upgrade *up, const char *path, const UpgradeSide *kept)
{
	RemovalVerdict verdict;

	if (path[0] == '\0' || !upgrade_exists(up, path, ""))
		return true;
	verdict = check_use(up, path, kept);
	if (verdict == REMOVAL_IN_USE)
		(void) upgrade_remark(up, KEY_OF(operation, notes), up->error->message);
	if (verdict != REMOVAL_SAFE)
		return verdict == REMOVAL_IN_USE;
	if (access(upgrade_text(up, "%s/", path), F_OK) != 0)
		return unlink(path) == 0 || upgrade_file_error(up, "remove", path);
	if (!upgrade_run(up, NULL,
					 UPGRADE_WORDS("find", "-H", path, "-xdev", "-mindepth", "1", "-delete")))
		return false;
	(void) rmdir(path);
	return true;
}

static bool
remove_matches(Upgrade *up, const char *pattern, const UpgradeSide *kept)
{
	glob_t found = { 0 };
	bool ok = true;

	(void) glob(pattern, GLOB_BRACE, NULL, &found);
	for (size_t i = 0; ok && i < found.gl_pathc; i++)
		ok = upgrade_tick(up) && upgrade_remove(up, found.gl_pathv[i], kept);
	globfree(&found);
	return ok;
}

/* If the old WAL directory contains the new one, only the old server's own entries are removed. */
static bool
remove_wal(Upgrade *up, const UpgradeSide *side, const UpgradeSide *kept)
{
	if (side == &up->old && upgrade_has_nested_wal(up) &&
		removal_check_path(upgrade_text(up, "%s/pg_wal", kept->data_dir), side->wal_dir,
						   up->error) == REMOVAL_SAFE)
		return remove_matches(up, upgrade_text(up, "%s/" WAL_ENTRIES, side->wal_dir), kept);
	return upgrade_remove(up, side->wal_dir, kept);
}

/* Stop and remove the scratch server of "upgrade back", if there is one. */
bool
upgrade_remove_scratch(Upgrade *up)
{
	const char *path = upgrade_text(up, "%s" UPGRADE_SCRATCH, up->work_dir);

	return !upgrade_exists(up, path, "") ||
		   (agent_stop_server(path, SIGQUIT, UPGRADE_STOP_MS, up->error) &&
			upgrade_remove(up, path, &up->old));
}

/* Remove the data of one version with its WAL and its part of each tablespace, and a new config_dir. */
bool
upgrade_remove_side(Upgrade *up, const UpgradeSide *side)
{
	const UpgradeSide *kept = side == &up->old ? &up->new : &up->old;

	/* the directory may have become a link to that of the running server */
	if (removal_check_path(side->data_dir, kept->data_dir, up->error) == REMOVAL_SAFE &&
		!agent_stop_server(side->data_dir, SIGQUIT, UPGRADE_STOP_MS, up->error))
		return false;
	return upgrade_remove_scratch(up) &&
		   remove_matches(up,
						  upgrade_text(up, "{%s,%s}/pg_tblspc/*/PG_%d_*", up->old.data_dir,
									   up->new.data_dir, side->major),
						  kept) &&
		   remove_wal(up, side, kept) && upgrade_remove(up, side->data_dir, kept) &&
		   (side == &up->old || upgrade_remove(up, side->config_dir, kept));
}
