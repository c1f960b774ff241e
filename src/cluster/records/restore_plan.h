/*-------------------------------------------------------------------------
 *
 * restore_plan.h
 *      The fields of the plan of a restore.  See cluster/record.h.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_RECORDS_RESTORE_PLAN_H
#define PATRONI_CLUSTER_RECORDS_RESTORE_PLAN_H

#include "cluster/record.h"

/* clang-format off */
RECORD(plan,
	"The plan of a restore",
	"`plan` in the record of a restore. A private copy and a verification make such a plan too, "
	"and each Citus group has its own.")

RECORD_OBJECT(plan, request,
	"The options: `kind` (`time`, `lsn`, `name`, `latest` or `backup`), `target`, `timeline`, "
	"`timelines` (by Citus group), `backup` and, for a private copy, `database`.")
RECORD_TEXT(plan, member, "The member that restores the backup and becomes the primary.")
RECORD_FLAG(plan, may_discard, "Old data that cannot be kept may be removed.")
RECORD_FLAG(plan, is_delta, "The restoring member overwrites its files in place.")
RECORD_FLAG(plan, is_delta_on_all, "The other members of this site overwrite theirs too.")
RECORD_FLAG(plan, is_primary_down, "The operator has confirmed that the primary is down.")
RECORD_FLAG(plan, accepts_gap,
	"`latest` may end before WAL that is known to exist, or a database may be unusable.")
RECORD_FLAG(plan, is_copy, "The restored cluster must not write to the repository.")
RECORD_BIGINT(plan, timeout, "How long to wait for a member, in seconds.")
RECORD_TEXT(plan, suffix, "Of the directories with the old data.")
RECORD_OBJECT(plan, section,
	"`backup` of the dynamic configuration for the repository that is read, or the user's own "
	"repository (`config/user_repository.h`).")
RECORD_TEXT(plan, source_options,
	"The options that have selected the user's repository, quoted for the shell.")
RECORD_TEXT(plan, clone_label,
	"The newest backup in the user's repository, if every replica method restores from it.")
RECORD_FLAG(plan, is_other_repository, "The cluster has backups in another repository.")
RECORD_FLAG(plan, is_detached, "The cluster's WAL does not go to the archive that is read.")
RECORD_OBJECT(plan, notes, "By label, the [results of verifications](#a-note-about-a-backup).")
RECORD_TEXT(plan, label, "The backup.")
RECORD_BIGINT(plan, backup_time, "When the backup was taken, in seconds since 1970.")
RECORD_LSN(plan, backup_start, "Where the backup begins.")
RECORD_LSN(plan, backup_end, "Where the backup ends.")
RECORD_INT(plan, major, "The backup's major version of PostgreSQL.")
RECORD_TEXT(plan, identifier, "The backup's system identifier.")
RECORD_BIGINT(plan, bytes, "The backup's size, without tablespaces.")
RECORD_OBJECT(plan, tablespaces,
	"By OID, the `path` and `bytes` of each tablespace in the backup, or null.")
RECORD_BIGINT(plan, database_oid,
	"The OID of `request.database`, if the backup has it. `bytes` then omits the other databases.")
RECORD_FLAG(plan, is_other_system, "The backup has another system identifier than the cluster.")
RECORD_FLAG(plan, has_earlier, "An earlier backup could be used too.")
RECORD_BIGINT(plan, timeline, "The timeline that recovery follows.")
RECORD_LSN(plan, timeline_end, "Where an earlier restore left that timeline, if one did.")
RECORD_TEXT(plan, timeline_left_at, "When it did.")
RECORD_BIGINT(plan, left_timeline, "The timeline that the cluster is on.")
RECORD_BIGINT(plan, highest_timeline, "The highest timeline in the archive.")
RECORD_TEXT(plan, last_segment, "The last segment in the archive that is not of a later timeline.")
RECORD_BIGINT(plan, last_wal_time, "When that segment was archived, in seconds since 1970.")
RECORD_LSN(plan, ancestor_end, "If that segment is of an ancestor, where the history leaves it.")
RECORD_TEXT(plan, member_directory,
	"The data directory of the member that plans, unless it is in a standby cluster.")
RECORD_OBJECT(plan, own_history,
	"The `timeline` and `text` of the leader's history file there, if the repository lacks it.")
RECORD_FLAG(plan, may_ask,
	"A later step reads the WAL of the `rival`, so the question for the timeline can wait.")
RECORD_OBJECT(plan, rival,
	"Two timelines of which either may be the cluster's (`ctl/restore/restore_timeline.c`).")
RECORD_LSN(plan, branch, "Where those two diverge, while one of them is read.")
RECORD_OBJECT(plan, command,
	"Citus: the operator's request, from which that of the group is derived.")
RECORD_OBJECT(plan, primaries,
	"Citus: by group, the `host` and `port` of the restoring members, without emptied groups.")
RECORD_BIGINT(plan, timeline_us,
	"Citus: recovery follows the timeline of this time instead of the target's.")
RECORD_FLAG(plan, is_emptied,
	"Citus: the group did not exist at the target, and gets empty Citus databases.")
RECORD_FLAG(plan, stays_paused,
	"Citus: an abandoned restore has left the group paused, and a failure does so too.")
RECORD_FLAG(plan, had_primary,
	"A primary was running during a check. This and the following fields are added by the phases "
	"`check` and `prepare`, which may also change the timelines and the backup.")
RECORD_OBJECT(plan, invalid, "By OID, the invalid databases of the running primary.")
RECORD_FLAG(plan, is_prepared, "The work that needs no stop is done.")
RECORD_FLAG(plan, is_reachable, "The target was found in the archive.")
RECORD_FLAG(plan, is_staged, "The backup was fetched beside the data directory.")
RECORD_LSN(plan, stop_lsn, "Recovery ends before this position. It is absent for `latest`.")
RECORD_LSN(plan, replay_lsn,
	"The WAL before this position can be replayed beside the running member.")
RECORD_LIST(plan, locations, "The directories in which the WAL before the target creates tablespaces.")
RECORD_BIGINT(plan, point_us, "When the restore point was created.")
RECORD_TEXT(plan, last_commit, "The time of the last commit of that replay.")
RECORD_LIST(plan, warnings, "The warnings of that replay.")
/* clang-format on */

#endif /* PATRONI_CLUSTER_RECORDS_RESTORE_PLAN_H */
