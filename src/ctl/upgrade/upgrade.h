/*-------------------------------------------------------------------------
 *
 * upgrade.h
 *      What the files of the major upgrade share.  See docs/internals/major-upgrade.md.
 *
 * Functions that take an Upgrade and return false or NULL leave the reason in its "error".
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_UPGRADE_H
#define PATRONI_CTL_UPGRADE_H

#include <libpq-fe.h>

#include "ctl/phase_loop.h"

/* The record as of the commit point.  It exists until "upgrade finish". */
#define UPGRADE_KEY "upgraded"

/* In the new data directory, unless it is a clone.  Base backups and pg_rewind skip this prefix. */
#define UPGRADE_SEED "pgsql_tmp.patroni_seed"

#define UPGRADE_PORT "50432" /* of temporary servers, which have only a private socket */

#define UPGRADE_SCRATCH	 "/scratch"	 /* in work_dir: a data directory of the old version */
#define UPGRADE_BEGUN	 "/begun"	 /* in work_dir: pg_upgrade has begun on this member */
#define UPGRADE_ROLE_ALL "/role_all" /* in work_dir: the settings of ALTER ROLE ALL */
#define UPGRADE_STOP_MS	 30000

#define UPGRADE_DATABASES_SQL "SELECT json_agg(datname) FROM pg_database WHERE datallowconn"

#define UPGRADE_WORDS(...) ((const char *const[]){ __VA_ARGS__, NULL })

/* A member's directories for one of the two versions. */
typedef struct UpgradeSide
{
	int major;
	const char *data_dir;
	const char *bin_dir;
	const char *wal_dir;	/* "" = inside data_dir */
	const char *config_dir; /* "" = data_dir, or the same for both versions */
} UpgradeSide;

/* What replaces the phase loop on a member that follows the upgrade of the other site. */
typedef struct UpgradeFollower
{
	bool (*tick)(void *context);
	bool (*remark)(void *context, const char *list, const char *text);
	void *context;
	char source[CLUSTER_URL_MAX]; /* the conn_url to use instead of this site's leader; "" = none */
} UpgradeFollower;

typedef struct Upgrade
{
	Agent *agent; /* borrowed, as is the next */
	Error *error;
	PhaseLoop loop;
	json_t *record;			 /* that of "loop" */
	bool has_upgraded;		 /* this process has run pg_upgrade */
	bool has_paused_clients; /* and has sent PAUSE in this phase */
	json_t *plan;			 /* this member's file of that name; NULL = none */
	UpgradeSide old;		 /* these point into the plan */
	UpgradeSide new;
	const char *work_dir;
	json_t *texts;			  /* of upgrade_text() */
	PGconn *conn;			  /* of upgrade_connect() */
	UpgradeFollower follower; /* used instead of "loop" if it has a context */
	PGconn **blockers; /* malloc'ed; the sessions that block the two-phase commits of Citus */
	int n_blockers;
} Upgrade;

/* upgrade_agent.c */
extern const PhaseTable upgrade_table;
extern bool upgrade_update(Upgrade *up, json_t *patch);
extern bool upgrade_tick(Upgrade *up);
extern bool upgrade_remark(Upgrade *up, const char *list, const char *text);
extern bool upgrade_is_named(const Upgrade *up, const json_t *object, const char *key);
extern bool upgrade_is_overdue(const Upgrade *up);

/* upgrade_report.c */
extern const OperationWords upgrade_words;

/* upgrade_steps.c */
extern const Phase upgrade_phases[];
extern bool upgrade_follow_leader(Upgrade *up);
extern bool upgrade_patch_config(Upgrade *up, const json_t *change);
extern StepResult upgrade_catch_up(Upgrade *up);

/* upgrade_sites.c: the steps of the phases for two sites */
extern StepResult site_upgrade_check(void *context);
extern StepResult site_upgrade_pause(void *context);
extern StepResult site_upgrade_claim(void *context);
extern StepResult site_upgrade_back(void *context);
extern StepResult site_upgrade_finish(void *context);

/* upgrade_check.c */
extern bool upgrade_check(Upgrade *up);
extern bool upgrade_list_extensions(Upgrade *up);
extern json_t *upgrade_query_databases(Upgrade *up, const char *sql);
extern const char *upgrade_consumers_before(Upgrade *up, const char *lsn);

/* upgrade_omitted.c */
extern bool upgrade_save_role_settings(Upgrade *up);
extern bool upgrade_restore_role_settings(Upgrade *up, PGconn *conn);
extern bool upgrade_analyze_parents(Upgrade *up);

/* upgrade_citus.c */
extern bool upgrade_has_citus(const Upgrade *up);
extern bool upgrade_citus_check(Upgrade *up);
extern bool upgrade_citus_check_version(Upgrade *up, PGconn *scratch);
extern bool upgrade_citus_follow_estimate(Upgrade *up);
extern StepResult upgrade_citus_block(void *context);
extern StepResult upgrade_citus_verify_idle(void *context);
extern void upgrade_citus_end_sessions(Upgrade *up);
extern void upgrade_citus_unblock(Upgrade *up);
extern bool upgrade_citus_convert(Upgrade *up, const UpgradeSide *from);
extern void upgrade_citus_revert(Upgrade *up);

/* upgrade_files.c */
extern bool upgrade_file_error(Upgrade *up, const char *verb, const char *path);
extern bool upgrade_exists(Upgrade *up, const char *directory, const char *suffix);
extern bool upgrade_write(Upgrade *up, const char *path, const char *text);
extern bool upgrade_load_plan(Upgrade *up);
extern bool upgrade_make_plan(Upgrade *up);
extern bool upgrade_uses(const Upgrade *up, const UpgradeSide *side);
extern bool upgrade_is_converted(Upgrade *up);
extern bool upgrade_clean_up(Upgrade *up);
extern bool upgrade_enable_old(Upgrade *up, bool is_enabled);
extern int64_t upgrade_own_files_size(Upgrade *up);
extern bool upgrade_copy_own_files(Upgrade *up, const UpgradeSide *side);
extern bool upgrade_sync(Upgrade *up);
extern bool upgrade_prepare_clone(Upgrade *up, const UpgradeSide *side);
extern StepResult upgrade_switch(Upgrade *up, const UpgradeSide *to);

/* upgrade_paths.c */
extern const char *upgrade_parent(Upgrade *up, const char *path);
extern bool upgrade_has_nested_wal(Upgrade *up);
extern const char *upgrade_clone_wal_dir(Upgrade *up, const UpgradeSide *side);
extern json_t *upgrade_describe_plan(Upgrade *up, const char *data_dir, const char *bin_dir,
									 const char *user);
extern json_t *upgrade_describe_moves(Upgrade *up, const UpgradeSide *to);
extern const char *upgrade_moved_text(Upgrade *up, const char *text);
extern bool upgrade_copy_config_file(Upgrade *up, const char *from, const char *to);
extern bool upgrade_copy_config_dir(Upgrade *up);
extern bool upgrade_retire_config_dir(Upgrade *up);

/* upgrade_remove.c */
extern bool upgrade_remove(Upgrade *up, const char *path, const UpgradeSide *kept);
extern bool upgrade_remove_scratch(Upgrade *up);
extern bool upgrade_remove_side(Upgrade *up, const UpgradeSide *side);

/* upgrade_verify.c */
extern PGconn *upgrade_open_server(Upgrade *up, const UpgradeSide *side, const char *options,
								   const char *settings);
extern PGconn *upgrade_open_binary(Upgrade *up, const UpgradeSide *side, const char *options);
extern UpgradeSide upgrade_scratch_side(Upgrade *up);
extern bool upgrade_rehearse_new(Upgrade *up);
extern bool upgrade_rehearse_old(Upgrade *up);
extern bool upgrade_verify_databases(Upgrade *up, PGconn *server, bool reads_pages);
extern bool upgrade_verify_primary(Upgrade *up);
extern bool upgrade_verify_standby(Upgrade *up);

/* upgrade_seed.c */
extern bool upgrade_save_seed(Upgrade *up, const char **digest);
extern bool upgrade_apply_seed(Upgrade *up, PGconn *source, const char *digest);

/* upgrade_tools.c */
extern const char *upgrade_text(Upgrade *up, const char *format, ...) PRINTF_LIKE(2, 3);
extern bool upgrade_run(Upgrade *up, const char *directory, const char *const *words);
extern bool upgrade_start_server(Upgrade *up, const UpgradeSide *side, const char *options);
extern bool upgrade_initdb(Upgrade *up, const UpgradeSide *side);
extern const char *upgrade_isolation_options(Upgrade *up, const UpgradeSide *side);
extern const char *upgrade_server_options(Upgrade *up, const UpgradeSide *side);
extern bool upgrade_pg_upgrade(Upgrade *up, const UpgradeSide *from, bool only_checks);
extern PGconn *upgrade_connect(Upgrade *up);
extern PGconn *upgrade_connect_leader(Upgrade *up);
extern const char *upgrade_query(Upgrade *up, PGconn *conn, const char *sql, const char *parameter);

/* upgrade_pgbouncer.c */
extern bool upgrade_check_pgbouncer(Upgrade *up);
extern bool upgrade_pause_pgbouncer(Upgrade *up);
extern bool upgrade_resume_pgbouncer(Upgrade *up);

#endif /* PATRONI_CTL_UPGRADE_H */
