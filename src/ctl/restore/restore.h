/*-------------------------------------------------------------------------
 *
 * restore.h
 *      What the parts of patroni_ctl restore share.  See docs/internals/restore.md.
 *
 * The plan (cluster/records/restore_plan.h) is a part of the record of the operation (ctl/agent.h).
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_RESTORE_H
#define PATRONI_CTL_RESTORE_H

#include <libpq-fe.h>

#include "cluster/restored.h"
#include "ctl/ctl.h"
#include "ctl/phases.h"
#include "ctl/scratch_server.h"
#include "postgres/backup/pgbackrest.h"
#include "postgres/postgres_files.h"

#define RESTORE_OPERATION "restore"
#define RESTORE_NO_TARGET "Give one of '--time', '--lsn', '--name', '--latest' and '--backup'."

/* A file system needs this and a tenth of the backup besides, for WAL and what its replay adds. */
#define RESTORE_SPARE_BYTES (INT64_C(64) << 20)

/* The records of one restore point have times within this range in all Citus groups. */
#define RESTORE_SKEW_US INT64_C(10000000)

/* The reason in a timeline history file.  The time is in UTC. */
#define RESTORE_REASON_PRINT RESTORED_REASON "%u at %s from timeline %u"
#define RESTORE_REASON_SCAN	 RESTORED_REASON "%*u at %47s from timeline %u"

/* It follows the reason if the position is known. */
#define RESTORE_REASON_END ", which reached %X/%X"

typedef struct LeftTimeline
{
	Lsn end;				/* 0 = unknown */
	bool is_exact;			/* else the WAL may continue, and the next two are "" */
	const char *primary;	/* its name */
	const char *unarchived; /* its first such segment; "" = none */
} LeftTimeline;

typedef struct RestoreHistory
{
	TimelineHistory *entries; /* malloc'ed */
	int count;
} RestoreHistory;

typedef struct Recovery
{
	const Settings *settings;
	json_t *plan;
	const char *config_path;   /* of "settings" */
	uint32_t highest_timeline; /* the new one gets a higher ID */
	Lsn minimum_lsn;		   /* known to be in the WAL of the timeline; 0 = none */
	Lsn left_end;			   /* of the timeline that the cluster leaves; 0 = unknown */
	const char *stopped_at;	   /* when the cluster stopped accepting writes */
	bool (*progress)(void *context, const char *text); /* false cancels */
	void *context;
	const char *space_hint; /* for the error if a volume is too full; may be NULL */
	bool is_delta;			/* the backup is restored over the present files */

	char last_commit[64]; /* result: its time; "" = none was replayed */
	json_t *warnings;	  /* result: texts are appended to the caller's array */
	json_t *damage;		  /* result: the caller's object for backup_report_damage(), or NULL */
} Recovery;

/* cmd_restore.c */
extern const char *restore_read_timeline(const Ctl *ctl, json_t *request);
extern const char *restore_read_options(const Ctl *ctl, json_t *plan);
extern bool restore_choose_source(const Ctl *ctl, const CtlCluster *cluster, Settings *settings,
								  json_t *plan);
extern void restore_print_warnings(const json_t *warnings);

/* restore_steps.c */
extern const PhaseTable restore_table;

/* restore_plan.c */
extern bool restore_plan(json_t *plan, const Settings *settings, const ClusterView *view,
						 Error *error) MUST_CHECK;
extern bool restore_plan_with_history(json_t *plan, const Settings *settings,
									  const ClusterView *view, RestoreHistory *history,
									  Error *error) MUST_CHECK;
extern bool restore_plan_revise(json_t *plan, const Settings *settings, bool takes_earlier,
								RestoreHistory *history, Error *error) MUST_CHECK;
extern bool restore_plan_is_possible(json_t *plan, const Settings *settings,
									 const ClusterView *view, Error *error) MUST_CHECK;
extern bool restore_plan_has_no_gap(json_t *plan, const Settings *settings,
									Error *error) MUST_CHECK;
extern bool restore_plan_place_history(const json_t *plan, const char *data_directory,
									   Error *error) MUST_CHECK;
extern void restore_plan_hint_empty(const json_t *plan, const Settings *settings, Error *error);
extern int64_t restore_target_time(const json_t *request);
extern Lsn restore_target_lsn(const json_t *request);
extern bool restore_history_parse(const char *text, RestoreHistory *history,
								  Error *error) MUST_CHECK;

/* restore_files.c */
extern bool restore_files_can_keep(const Settings *settings, const json_t *plan,
								   Error *error) MUST_CHECK;
extern bool restore_files_can_clear(const Settings *settings, const json_t *plan, bool keeps,
									Error *error) MUST_CHECK;
extern bool restore_files_clear(const Settings *settings, const json_t *plan, bool keeps,
								Error *error) MUST_CHECK;
extern bool restore_files_reuse(const Settings *settings, const json_t *plan,
								Error *error) MUST_CHECK;
extern json_t *restore_files_places(const Settings *settings);
extern json_t *restore_files_current_places(const Settings *settings, const json_t *plan,
											Error *error);
extern const char *restore_tablespace_path(const json_t *places, const json_t *plan,
										   const char *oid);
extern bool restore_files_return(const Settings *settings, Error *error) MUST_CHECK;
extern bool restore_files_commit(const Settings *settings, Error *error) MUST_CHECK;

/* restore_left.c */
extern json_t *restore_left_inspect(const char *data_directory, uint32_t timeline);
extern LeftTimeline restore_left_timeline(const json_t *record);
extern void restore_left_hint(const Settings *settings, Error *error);

/* restore_time.c */
extern bool restore_time_parse(const char *text, int64_t now_ms, When *when) MUST_CHECK;

/* restore_target.c */
extern bool restore_find_target(const Recovery *recovery, const Settings *source, bool may_choose,
								Error *error) MUST_CHECK;
extern WalExtent restore_wal_range(const json_t *plan, uint32_t segment_bytes, Lsn stop);
extern WalExtent restore_replay_range(const json_t *plan, const char *data_directory, Lsn stop);
extern bool restore_is_same_system(const char *data_directory, const json_t *plan);
extern Lsn restore_switch_wal(PGconn *conn, bool waits, Error *error);
extern Lsn restore_minimum_end(const Recovery *recovery, uint32_t segment_bytes);
extern bool restore_check_end(const Recovery *recovery, const Settings *source, Lsn end,
							  Error *error) MUST_CHECK;

/* restore_fetch.c */
extern bool restore_prepare(const Recovery *recovery, Error *error) MUST_CHECK;
extern bool restore_enter_stage(Settings *settings);
extern bool restore_unstage(const Settings *settings, void (*tick)(void *context), void *context,
							Error *error) MUST_CHECK;
extern bool restore_fetch(const Recovery *recovery, Error *error) MUST_CHECK;
extern bool restore_read_backup(const Settings *source, const char *const *words,
								const PgBackRestWatch *watch, const char *label,
								Error *error) MUST_CHECK;
extern bool restore_link_wal(const char *directory, const char *target, Error *error) MUST_CHECK;

/* restore_scratch.c */
extern bool restore_scratch_replay(const Recovery *recovery, const Settings *source,
								   Error *error) MUST_CHECK;
extern bool restore_scratch_fetch(const Recovery *recovery, const Settings *source,
								  const char *tablespaces, Error *error) MUST_CHECK;
extern PGconn *restore_scratch_open(const Recovery *recovery, const Settings *source,
									bool uses_locations, ScratchServer *server, Error *error);
extern bool restore_print_progress(void *next_ms, const char *text);

/* restore_checks.c */
extern int restore_installed_major(const Settings *settings);
extern bool restore_check_version(const Settings *settings, const json_t *plan,
								  Error *error) MUST_CHECK;
extern bool restore_check_databases(Recovery *recovery, PGconn *conn, Error *error) MUST_CHECK;
extern bool restore_check_space(Recovery *recovery, PGconn *conn, Error *error) MUST_CHECK;

/* restore_recover.c */
extern bool restore_recover(Recovery *recovery, Error *error) MUST_CHECK;
extern bool restore_history_load(const char *data_directory, uint32_t *timeline,
								 RestoreHistory *history, Error *error) MUST_CHECK;

/* restore_isolation.c */
extern bool restore_isolates(const json_t *plan);
extern bool restore_subscriptions(const Recovery *recovery, PGconn *conn, Error *error) MUST_CHECK;

/* restore_citus.c */
extern char *restore_citus_server_option(const Settings *settings, int major);
extern bool restore_citus(const Recovery *recovery, PGconn *conn, Error *error) MUST_CHECK;

/* restore_roles.c */
extern bool restore_roles(const Recovery *recovery, PGconn *conn, Error *error) MUST_CHECK;

/* restore_keys.c */
struct Agent;
extern json_t *restore_initial_config(const Ctl *ctl);
extern json_t *restore_config(const struct Agent *agent, const json_t *plan);
extern bool restore_keys_write(struct Agent *agent, const json_t *plan, Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_RESTORE_H */
