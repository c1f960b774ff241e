/*-------------------------------------------------------------------------
 *
 * restore.h
 *      What the parts of patroni_ctl restore share.  See docs/internals/restore.md.
 *
 * The plan is a JSON object in the record of the operation (ctl/agent.h).  It does not change.
 *
 *      request         the options: "kind" (time, lsn, name or latest), "target", "timeline"
 *                      and "backup"
 *      member          the member that restores the backup and becomes the primary
 *      may_discard     old data that cannot be kept may be removed
 *      is_primary_down the operator has confirmed that
 *      accepts_gap     "latest" may end before WAL that is known to exist
 *      timeout         how long to wait for a member, in seconds
 *      suffix          of the directories with the old data
 *      section         "backup" of the dynamic configuration
 *      label, backup_time, major, identifier, bytes, tablespaces {OID: {path, bytes}}
 *                      of the backup; "bytes" excludes the tablespaces
 *      is_other_system the backup has another system identifier than the cluster
 *      timeline        the one that recovery follows
 *      left_timeline   the one that the cluster is on
 *      highest_timeline    in the archive
 *      last_segment    in the archive
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_RESTORE_H
#define PATRONI_CTL_RESTORE_H

#include "cluster/restored.h"
#include "ctl/ctl.h"
#include "postgres/pgbackrest.h"
#include "postgres/postgres_files.h"

#define RESTORE_OPERATION "restore"

/* The reason in a timeline history file.  The time is in UTC. */
#define RESTORE_REASON_PRINT RESTORED_REASON "%u at %s from timeline %u"
#define RESTORE_REASON_SCAN	 RESTORED_REASON "%*u at %47s from timeline %u"

typedef struct RestoreHistory
{
	TimelineHistory *entries; /* malloc'ed */
	int count;
} RestoreHistory;

typedef struct Recovery
{
	const Settings *settings;
	const json_t *plan;
	const char *config_path;   /* of "settings" */
	uint32_t highest_timeline; /* the new one gets a higher ID */
	Lsn minimum_lsn;		   /* known to be in the WAL of the timeline; 0 = none */
	const char *stopped_at;	   /* when the cluster stopped accepting writes */
	bool (*progress)(void *context, const char *text); /* false cancels */
	void *context;

	char last_commit[64]; /* result: its time; "" = none was replayed */
} Recovery;

/* restore_plan.c */
extern bool restore_plan(json_t *plan, const Settings *settings, const ClusterView *view,
						 Error *error) MUST_CHECK;
extern bool restore_history_parse(const char *text, RestoreHistory *history,
								  Error *error) MUST_CHECK;

/* restore_files.c */
extern bool restore_files_can_keep(const Settings *settings, const json_t *plan,
								   Error *error) MUST_CHECK;
extern bool restore_files_clear(const Settings *settings, const json_t *plan, bool keeps,
								Error *error) MUST_CHECK;
extern json_t *restore_files_places(const Settings *settings);
extern bool restore_files_return(const Settings *settings, Error *error) MUST_CHECK;
extern bool restore_files_commit(const Settings *settings, Error *error) MUST_CHECK;

/* restore_recover.c */
extern bool restore_fetch(Recovery *recovery, Error *error) MUST_CHECK;
extern bool restore_recover(Recovery *recovery, Error *error) MUST_CHECK;
extern bool restore_history_load(const char *data_directory, uint32_t *timeline,
								 RestoreHistory *history, Error *error) MUST_CHECK;

/* restore_roles.c */
extern bool restore_roles(const Recovery *recovery, pid_t postmaster, Error *error) MUST_CHECK;

/* restore_keys.c */
struct Agent;
extern json_t *restore_config(const struct Agent *agent, const json_t *plan);
extern bool restore_keys_write(struct Agent *agent, const json_t *plan, Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_RESTORE_H */
