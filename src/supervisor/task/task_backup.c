/*-------------------------------------------------------------------------
 *
 * task_backup.c
 *      Can the backup that a replica method has restored follow the leader?
 *
 * After a point-in-time recovery the latest backup is usually from after the
 * point where the leader left that timeline.  A standby started from it never
 * becomes consistent, and pg_rewind refuses it.  Only what is certain counts
 * here; the rest is found when the standby is compared with the leader.
 *
 * Source: read_backup_label() in PostgreSQL's xlogrecovery.c.
 *
 *-------------------------------------------------------------------------
 */
#include "supervisor/task/task_work.h"

#include <stdlib.h>
#include <string.h>

#define LABEL_MAX 65536

/* The checkpoint at which the backup begins, and its timeline; false: there is no label. */
static bool
read_label(const char *data_dir, uint32_t *timeline, Lsn *checkpoint)
{
	static const char location[] = "\nCHECKPOINT LOCATION: ";
	static const char start[] = "\nSTART TIMELINE: ";
	char path[PATH_MAX];
	char *text = path_join(path, sizeof(path), data_dir, "backup_label")
					 ? file_read(path, LABEL_MAX, NULL)
					 : NULL;
	char *at = text != NULL ? strstr(text, location) : NULL;

	*timeline = 0;
	if (at != NULL)
	{
		*checkpoint = strtoull(at + strlen(location), &at, 16) << 32;
		if (*at == '/')
			*checkpoint |= strtoull(at + 1, &at, 16);
		if ((at = strstr(at, start)) != NULL)
			*timeline = (uint32_t) strtoul(at + strlen(start), NULL, 10);
	}
	free(text);
	return *timeline != 0;
}

/* False if the leader does not have the checkpoint record at this position, and never will. */
static bool
is_in_history(const DivergenceFacts *leader, uint32_t timeline, Lsn checkpoint, Error *error)
{
	if (timeline < leader->leader_timeline)
	{
		for (int i = 0; i < leader->n_leader_history; i++)
			if (leader->leader_history[i].timeline == timeline)
				return checkpoint < leader->leader_history[i].switch_lsn ||
					   error_set(error,
								 "the backup has a checkpoint at %X/%X on timeline %u, but the "
								 "leader left that timeline at %X/%X",
								 LSN_ARGS(checkpoint), timeline,
								 LSN_ARGS(leader->leader_history[i].switch_lsn));
	}
	else if (leader->leader_is_in_recovery)
		return true; /* it may only lag behind the backup */
	else if (timeline == leader->leader_timeline)
		return checkpoint < leader->leader_lsn ||
			   error_set(error,
						 "the backup has a checkpoint at %X/%X on timeline %u, but the leader's "
						 "WAL ends at %X/%X",
						 LSN_ARGS(checkpoint), timeline, LSN_ARGS(leader->leader_lsn));
	return error_set(error,
					 "the backup is from timeline %u, which is not in the history of the leader's "
					 "timeline %u",
					 timeline, leader->leader_timeline);
}

/*
 * False, with a hint, if the restored data directory can never follow the
 * member that the request names.  True also if that member cannot be asked.
 */
bool
task_backup_can_follow(TaskWork *work, Error *error)
{
	const char *data_dir = work->settings->data_dir;
	DivergenceFacts leader = { 0 };
	ControlFile control;
	uint32_t timeline;
	Lsn checkpoint;
	Error why;

	if (work->request->conn_url[0] == '\0')
		return true;
	error_clear(&why);
	if (!control_file_load(data_dir, &control, &why) || !task_ask_leader(work, &leader, &why))
	{
		task_redact(work->settings, why.message);
		task_report("L1 the restored data was not compared with the leader: %s", why.message);
		return true;
	}
	/* pg_control is copied last, so it may know of a later checkpoint than the label */
	if (control.system_identifier != leader.leader_system_identifier)
		error_set(error, "the backup has system identifier %llu, but the leader has %llu",
				  (unsigned long long) control.system_identifier,
				  (unsigned long long) leader.leader_system_identifier);
	else if (!read_label(data_dir, &timeline, &checkpoint) ||
			 (is_in_history(&leader, timeline, checkpoint, error) &&
			  is_in_history(&leader, control.checkpoint_timeline, control.checkpoint_lsn, error)))
		return true;
	error_hint(error, "Take a new backup of the leader, or add \"basebackup\" to "
					  "postgresql.create_replica_methods.");
	return false;
}
