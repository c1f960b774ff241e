/*-------------------------------------------------------------------------
 *
 * restore_agent.h
 *      The record of a restore, and what the steps of its phases share.
 *
 * A step leaves the reason for STEP_FAILED and STEP_WAITS in Restore.error, as does a function that
 * takes a Restore and returns false.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_RESTORE_AGENT_H
#define PATRONI_CTL_RESTORE_AGENT_H

#include "ctl/phase_loop.h"
#include "ctl/restore/restore.h"

/* The fields beyond those of PhaseRecord.  Everything is borrowed; absent texts are "". */
typedef struct RestoreRecord
{
	const char *restoring;
	const char *primary;	/* "leader": that of the old data */
	const char *stopped_at; /* set when all members have stopped */
	const char *late;		/* a member that has not joined the restored cluster in time */
	Lsn known_lsn;			/* the primary has reached it during the current check; 0 = none */
	json_t *keeps;			/* by member, in the current check: can it keep its old data? */
	json_t *reuses;			/* likewise: does it overwrite its files in place? */
	json_t *stopped;		/* by member: true */
	json_t *returned;		/* likewise */
	json_t *undo_proof;		/* see cluster/records/undo_proof.h; NULL = none yet */

	/* The plan, and those of its fields that decide a step; see cluster/records/restore_plan.h. */
	json_t *plan;
	uint32_t timeline;
	uint32_t left_timeline;
	int64_t point_us;
	bool is_latest;
	bool may_discard;
	bool is_delta;
	bool is_delta_on_all;
	bool is_primary_down;
	bool accepts_gap;
	bool is_detached;
	bool is_other_system;
	bool had_primary;
	bool is_prepared;
	bool is_staged;
	bool stays_paused;
} RestoreRecord;

/* A standby that replays the archive after its clone. */
typedef struct RestoreReplay
{
	char member[CLUSTER_NAME_MAX];
	int64_t began_ms;
	Lsn first;
	Lsn last; /* as last seen */
	Lsn goal; /* the primary's position at "began_ms" */
} RestoreReplay;

/* The furthest that the awaited standby has got with one way of getting its files. */
typedef struct RestoreCopy
{
	char work[CLUSTER_NAME_MAX + CLUSTER_PROGRESS_MAX]; /* its name, and the verb of its progress */
	int64_t done_mb;
} RestoreCopy;

typedef struct Restore
{
	Agent agent;
	PhaseLoop loop;
	RestoreRecord record; /* as it was when the round began */
	const char *name;	  /* of this member */
	bool is_restoring;
	int64_t began_ms;		/* when this process first saw the phase; loop.phase_ms may be later */
	int64_t progress_ms;	/* when it last showed its progress */
	bool has_examined_undo; /* in the current phase */
	RestoreCopy copy;
	RestoreReplay replay;
	Error error;
} Restore;

/* restore_record.c */
extern RestoreRecord restore_record(json_t *json);
extern json_t *restore_record_complete(json_t *json);
extern const char *restore_record_awaited(const PhaseRecord *record, const json_t *list);
extern void restore_record_conclude(const PhaseRecord *record, const Phase *last, PhaseEnd *end);

/* restore_agent.c */
extern const ClusterView *restore_view(const Restore *restore);
extern bool restore_is_primary(const Restore *restore, const char *name);
extern bool restore_reuses_files(const Restore *restore);
extern StepResult restore_fail(Restore *restore);
extern StepResult restore_wait(Restore *restore, const char *format, ...) PRINTF_LIKE(2, 3);
extern StepResult restore_update(Restore *restore, json_t *patch, StepResult result);
extern bool restore_show_progress(void *context, const char *text);
extern bool restore_stop_now(Restore *restore);
extern bool restore_clear_directories(Restore *restore);
extern bool restore_remove_stage(Restore *restore, Error *error);
extern StepResult restore_release_with_old_data(Restore *restore);
extern StepResult restore_release_for_clone(Restore *restore);

/* restore_groups.c; without Citus, there is nothing to wait for */
extern const char *restore_groups_stopped_at(const Restore *restore, const char *now);
extern bool restore_groups_allow_start(Restore *restore);
extern StepResult restore_step_compare(void *context);
extern StepResult restore_step_resolve(void *context);

/* restore_members.c */
extern StepResult restore_step_check(void *context);

/* restore_sites.c: the steps of the phases for two sites */
extern StepResult site_restore_check(void *context);
extern StepResult site_restore_pause(void *context);
extern StepResult site_restore_claim(void *context);
extern StepResult site_restore_confirm(void *context);
extern StepResult site_restore_withdraw(void *context);

#endif /* PATRONI_CTL_RESTORE_AGENT_H */
