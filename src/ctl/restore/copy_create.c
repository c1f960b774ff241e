/*-------------------------------------------------------------------------
 *
 * copy_create.c
 *      patroni_ctl copy create: recovers a private copy, and passes it to its agent.
 *
 * The only effect on the cluster is an empty transaction and a WAL switch on the primary.  For Citus,
 * that is done for the coordinator and then for each worker that its copy knows (copy_groups.c).
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pwd.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/privilege.h"
#include "base/remove_tree.h"
#include "cluster/citus_groups.h"
#include "cluster/fields.h"
#include "cluster/records/copy_note.h"
#include "cluster/records/restore_plan.h"
#include "cluster/text.h"
#include "ctl/backup/backup.h"
#include "ctl/local_server.h"
#include "ctl/restore/restore_timeline.h"
#include "ctl/services.h"
#include "postgres/data_files.h"
#include "postgres/data_owner.h"
#include "postgres/postgres_dir.h"
#include "postgres/replace/removal_guard.h"
#include "postgres/session.h"

#define POLL_US 20000

typedef struct Creation
{
	const Ctl *ctl;
	const CtlGroup *group;
	Settings settings; /* the member's, with the repository to read */
	Settings source;   /* the same with the copy's paths; it owns nothing */
	Recovery recovery;
	char parent[PATH_MAX];
	Copy copy;
	int log_fd;
	int64_t progress_ms;
	bool needs_all; /* the wanted database has files that were left out */
} Creation;

static const char *
requested(const Creation *run, const char *key)
{
	return text_of(plan_request(run->recovery.plan), key);
}

/* Returns the primary's position; 0 = unknown. */
static Lsn
archive_recent_wal(const Creation *run)
{
	PGconn *conn;
	Error error;
	Lsn lsn;

	if (run->group->leader_member == NULL || group_is_standby_cluster(run->group) ||
		strcmp(requested(run, "kind"), "backup") == 0 || plan_is_detached(run->recovery.plan))
		return 0;
	conn = copy_connect_primary(&run->settings, run->group, &error);
	lsn = copy_archive_recent_wal(conn, &error);
	PQfinish(conn);
	return lsn;
}

/* The member's directory for pgBackRest may be in /tmp. */
static bool
make_directory(const char *path, Error *error)
{
	struct stat status;

	if ((mkdir(path, 0700) != 0 && errno != EEXIST) || lstat(path, &status) != 0)
		return error_set(error, "could not create directory \"%s\": %s", path, strerror(errno));
	return status.st_uid == geteuid() || error_set(error, "\"%s\" belongs to another user", path);
}

/* Lock the name.  A copy of that name that does not run is replaced. */
static bool
claim(Creation *run, const char *name, Error *error)
{
	const char *outside = run->ctl->values[OPTION_DIRECTORY];
	char path[2 * PATH_MAX];

	if (outside != NULL &&
		removal_check_path(run->settings.data_dir, outside, error) == REMOVAL_IN_USE)
		return error_set(error, "directory \"%s\" is inside the data directory", outside);
	copy_parent(&run->settings, run->parent);
	snprintf(path, sizeof(path), "%.*s", (int) (strrchr(run->parent, '/') - run->parent),
			 run->parent);
	if (!make_directory(path, error) || !make_directory(run->parent, error))
		return false;
	snprintf(path, sizeof(path), "%s/%s", run->parent, name);
	if (!make_directory(path, error) || !copy_open(&run->copy, run->parent, name, error))
		return false;
	if (copy_lock(&run->copy, false))
		return copy_is_unused(&run->copy, &run->settings, error) &&
			   copy_remove_workers(&run->settings, name, "", error);
	error_set(error, "copy \"%s\" exists already", name);
	error_hint(error, "Give another name, or run: patroni_ctl copy remove %s", name);
	return false;
}

static bool
create_files(Creation *run, Error *error)
{
	Copy *copy = &run->copy;
	const char *target = requested(run, "target");
	char now[48];

	if (target[0] == '\0')
		target =
			strcmp(requested(run, "kind"), "backup") == 0 ? requested(run, "backup") : "latest";
	when_to_text(&(When){ .wall_us = clock_wall_ms() / 1000 * 1000000 }, now);
	json_decref(copy->note);
	copy->note = json_pack("{s:s, s:s}", KEY_OF(copy_note, target), target,
						   KEY_OF(copy_note, database), requested(run, "database"));
	run->source = run->settings;
	snprintf(run->source.data_dir, sizeof(run->source.data_dir), "%s", copy->data);
	snprintf(run->source.pgpass, sizeof(run->source.pgpass), "%s/pgpass", copy->files);
	run->log_fd = open(copy->log, O_RDWR | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0600);
	if (run->log_fd < 0)
		return error_set(error, "could not create file \"%s\": %s", copy->log, strerror(errno));
	return copy_remove_files(copy, error) &&
		   copy_note(copy, KEY_OF(copy_note, created_at), now, error) &&
		   copy_create_files(copy, run->ctl->values[OPTION_DIRECTORY], error);
}

/*
 * With the programs of another version, the backups of that version are meant.  Then give "former"
 * the identifier of its newest system, which restore_plan() prefers, and return true.
 */
static bool
find_former_system(const Creation *run, ClusterView *former)
{
	const Settings *source = &run->source;
	int major = run->ctl->values[OPTION_BIN_DIR] != NULL ? restore_installed_major(source) : 0;
	Error ignored; /* restore_plan() reports it */
	json_t *info = major != 0 && pgbackrest_configure(source, &ignored)
					   ? pgbackrest_info(source, &ignored)
					   : NULL;
	const json_t *backup;
	size_t i;

	json_array_foreach(json_object_get(info, "backup"), i, backup)
	{
		if (strtol(text_of(pgbackrest_database(info, backup), "version"), NULL, 10) == major)
			snprintf(former->system_identifier, sizeof(former->system_identifier), "%" PRIu64,
					 pgbackrest_system_id(info, backup));
	}
	json_decref(info);
	return former->system_identifier[0] != '\0' &&
		   strcmp(former->system_identifier, run->group->view.system_identifier) != 0;
}

/* Add to the hint for a target that was not found.  Returns false. */
static bool
mention_other_site(const Creation *run, Error *error)
{
	const Error cause = *error;

	if (run->group->view.site_json != NULL && run->ctl->values[OPTION_REPOSITORY] == NULL)
		error_hint(error,
				   "%s%sIf each site has its own repository, a time at which the other site was "
				   "the primary is only in that one: run this command there.%s",
				   cause.hint, cause.hint[0] != '\0' ? " " : "",
				   group_is_standby_cluster(run->group)
					   ? " The last minute may not be archived yet; only a copy in the primary "
						 "site waits for it."
					   : "");
	return false;
}

/* The repository of a standby cluster or site need not have the timeline that it follows now. */
static bool
plan_for_repository(Creation *run, const ClusterView *view, Error *error)
{
	json_t *plan = run->recovery.plan;
	Error second;

	if (restore_plan(plan, &run->source, view, error))
		return true;
	if (!group_is_standby_cluster(run->group) || plan_is_detached(plan))
		return false;
	plan_set_is_detached(plan, true);
	if (!restore_plan(plan, &run->source, view, &second))
		return false;
	ctl_warn("using timeline %lld, the last one in the repository: %s",
			 (long long) plan_timeline(plan), error->message);
	error_clear(error);
	return true;
}

static bool
make_plan(Creation *run, Error *error)
{
	static ClusterView former;
	json_t *plan = run->recovery.plan;
	bool is_former = find_former_system(run, &former);

	if (is_former)
		plan_set_is_detached(plan, true);
	if (!plan_for_repository(run, is_former ? &former : &run->group->view, error))
	{
		error_wrap(error, "cannot restore from \"%s\"", backup_repository(&run->source));
		return mention_other_site(run, error);
	}
	if (plan_is_detached(plan) || plan_timeline(plan) != plan_left_timeline(plan))
		run->recovery.minimum_lsn = 0;
	if (restore_check_version(&run->source, plan, error))
		return true;
	error_hint(error, "Install that version and patroni_bgw for it, and add --bin-dir.");
	return false;
}

static bool
fetch(Creation *run, Error *error)
{
	char tablespaces[PATH_MAX];

	snprintf(tablespaces, sizeof(tablespaces), "%s/tablespaces", run->copy.files);
	printf("Restoring backup %s from %s.\n", plan_label(run->recovery.plan),
		   backup_repository(&run->source));
	return remove_tree(tablespaces, error) && data_files_empty(run->copy.data, NULL, error) &&
		   restore_scratch_fetch(&run->recovery, &run->source, tablespaces, error);
}

/* As in restore_prepare(), the target is found first if the member's pg_control allows that. */
static bool
find_and_fetch(Creation *run, Error *error)
{
	const json_t *plan = run->recovery.plan;
	Lsn first_choice = plan_backup_end(plan);
	Settings member = run->source;
	ControlFile control;

	if (strcmp(requested(run, "kind"), "latest") == 0)
		return fetch(run, error) && control_file_load(run->source.data_dir, &control, error) &&
			   restore_timeline_confirm(&run->recovery, &run->source, &control, UINT64_MAX, error);
	memcpy(member.data_dir, run->settings.data_dir, sizeof(member.data_dir));
	if (restore_is_same_system(member.data_dir, plan))
		return restore_find_target(&run->recovery, &member, true, error)
				   ? fetch(run, error)
				   : mention_other_site(run, error);
	if (!fetch(run, error))
		return false;
	if (restore_find_target(&run->recovery, &run->source, true, error))
		return plan_backup_end(plan) == first_choice || fetch(run, error);
	if (run->ctl->values[OPTION_BIN_DIR] != NULL)
		error_hint(error,
				   "Check the target. For the last state of PostgreSQL %d, use --latest with this "
				   "--bin-dir.",
				   plan_major(plan));
	return mention_other_site(run, error);
}

/*
 * pgBackRest fills the files of the other databases with zeros, which would look like corruption.
 * DROP DATABASE refuses those that have subscriptions or prepared transactions.
 */
static bool
select_database(Creation *run, PGconn *conn, Error *error)
{
	const char *name = run->ctl->values[OPTION_DATABASE];
	json_int_t fetched = plan_database_oid(run->recovery.plan);
	PGresult *result;
	PGconn *session;

	if (name == NULL)
		return true;
	result =
		local_server_query(conn, "SELECT oid FROM pg_database WHERE datname = $1", name, error);
	if (result == NULL)
		return false;
	/* the name was given to another database after the backup */
	run->needs_all = fetched != 0 && PQntuples(result) == 1 &&
					 strtoll(PQgetvalue(result, 0, 0), NULL, 10) != fetched;
	PQclear(result);
	if ((session = session_open_database(conn, name, error)) == NULL)
	{
		error_hint(error,
				   "Check the name, choose a time before it was dropped, or omit --database.");
		return error_wrap(error, "database \"%s\" is not usable at the target", name);
	}
	PQfinish(session);
	run->needs_all = false;
	return local_server_run(conn,
							"DELETE FROM pg_database "
							"WHERE datname NOT IN ($1, 'postgres', 'template0', 'template1')",
							name, error);
}

static bool
recover(Creation *run, Error *error)
{
	ScratchServer server = { .log_fd = run->log_fd };
	Recovery recovery = run->recovery;
	PGconn *conn;
	bool ok;

	printf("Replaying the archived WAL; the log is %s.\n", run->copy.log);
	/* this leaves out the member's libraries, of which Citus would connect to the live nodes */
	if (run->ctl->is_citus)
		recovery.settings = NULL;
	conn = restore_scratch_open(&recovery, &run->source, false, &server, error);
	/* connections are often forbidden just before DROP DATABASE */
	ok = conn != NULL &&
		 local_server_run(conn,
						  "UPDATE pg_database SET datallowconn = true WHERE NOT datallowconn AND "
						  "datname <> 'template0'",
						  NULL, error) &&
		 select_database(run, conn, error) &&
		 restore_check_databases(&run->recovery, conn, error) &&
		 (run->ctl->is_citus || scratch_roll_back_prepared(conn, error)) &&
		 local_server_run(conn, "ALTER SYSTEM SET default_transaction_read_only = on", NULL, error);
	PQfinish(conn);
	scratch_stop(&server, ok ? SIGINT : SIGQUIT);
	json_object_set_new(run->recovery.plan, KEY_OF(plan, last_commit),
						cluster_json_text(server.last_commit));
	return ok;
}

static bool
build(Creation *run, Error *error)
{
	if (make_plan(run, error) && find_and_fetch(run, error) && recover(run, error))
		return true;
	if (!run->needs_all)
		return false;
	printf("That name belongs to another database in the backup, so all are needed.\n");
	json_object_del(plan_request(run->recovery.plan), "database");
	return make_plan(run, error) && find_and_fetch(run, error) && recover(run, error);
}

static bool
start_agent(Creation *run, Error *error)
{
	Copy *copy = &run->copy;
	char self[PATH_MAX] = "";
	char server[PATH_MAX];
	const Program agent = { .words = PROGRAM_WORDS(self, "copy-agent", run->parent, copy->name),
							.input_fd = copy->lock_fd,
							.output_fd = run->log_fd,
							.error_fd = run->log_fd,
							.directory = "/" };
	pid_t pid;

	if (readlink("/proc/self/exe", self, sizeof(self) - 1) < 0)
		return error_set(error, "could not find this program: %s", strerror(errno));
	if (!copy_note(copy, KEY_OF(copy_note, program), program_path(&run->source, "postgres", server),
				   error) ||
		(pid = program_start(&agent, error)) < 0)
		return false;
	for (; copy_postmaster(copy) == 0; usleep(POLL_US))
		if (waitpid(pid, NULL, WNOHANG) != 0)
			return error_set(error, "the server of the copy did not start: see \"%s\"", copy->log);
	return true;
}

static bool
create_as_owner(Creation *run, const char *name, Error *error)
{
	if (!claim(run, name, error))
		return false;
	session_clear_environment();
	if (create_files(run, error) && build(run, error) && start_agent(run, error))
	{
		restore_print_warnings(run->recovery.warnings);
		return true;
	}
	copy_fail(&run->copy, error);
	return false;
}

static bool
create(Creation *run, const char *name)
{
	const char *bin_dir = run->ctl->values[OPTION_BIN_DIR];
	Error error;
	bool ok;

	if (bin_dir != NULL &&
		(bin_dir[0] != '/' || snprintf(run->settings.bin_dir, sizeof(run->settings.bin_dir), "%s",
									   bin_dir) >= (int) sizeof(run->settings.bin_dir)))
		return ctl_refuse("--bin-dir must be the absolute path of a directory");
	run->recovery.minimum_lsn = archive_recent_wal(run);
	error_clear(&error);
	if (!data_owner_enter(&run->settings, &error))
		return ctl_report(&error);
	ok = create_as_owner(run, name, &error);
	data_owner_leave();
	return ok || ctl_report(&error);
}

/* The copy of the cluster, or of the Citus group that "ctl" names.  Prints its errors. */
static bool
create_one(Ctl *ctl, const char *name, json_t *plan)
{
	Creation run = { .ctl = ctl, .copy.lock_fd = -1, .log_fd = -1 };
	CtlCluster *cluster;
	bool ok;

	if ((cluster = cluster_load(ctl, ctl->scope)) == NULL)
		return false;
	run.group = &cluster->groups[0];
	run.recovery =
		(Recovery){ .settings = &run.settings,
					.plan = plan,
					.progress = restore_print_progress,
					.context = &run.progress_ms,
					.space_hint =
						"Choose another disk with --directory, or one database with --database.",
					.warnings = json_array(),
					.damage = json_object() };
	ok = backup_load_settings(ctl, run.group->config, &run.settings) &&
		 restore_choose_source(ctl, cluster, &run.settings, plan) && create(&run, name);
	if (run.log_fd >= 0)
		close(run.log_fd);
	copy_close(&run.copy);
	backup_report_damage(cluster->store, run.recovery.damage);
	json_decref(run.recovery.warnings);
	settings_free(&run.settings);
	cluster_unload(cluster);
	return ok;
}

/* psql takes a name with "=", or one that looks like a URI, for a connection string. */
static void
print_psql(const Copy *copy, const Settings *member, const char *database)
{
	const struct passwd *owner = privilege_has_root() ? getpwuid(geteuid()) : NULL;
	char conninfo[COPY_CONNINFO_MAX];
	char host[PATH_MAX];

	fputs("    ", stdout);
	if (owner != NULL)
		printf("runuser -u %s -- ", owner->pw_name);
	fputs("psql", stdout);
	copy_print_option(stdout, "-h", copy_host(copy, host));
	printf(" -p %d", SCRATCH_PORT);
	copy_print_option(stdout, "-U", scratch_superuser(member));
	copy_print_option(stdout, "-d",
					  strpbrk(database, "=:") != NULL ? copy_conninfo(database, conninfo)
													  : database);
	putchar('\n');
}

static void
print_restore(const Ctl *ctl, const Copy *copy, const char *database, const char *table)
{
	copy_print_command(stdout, ctl, "restore");
	printf(" %s", copy->name);
	copy_print_option(stdout, "-d", database);
	copy_print_option(stdout, "-t", table);
	putchar('\n');
}

/* What follows the creation of the only copy, or of the coordinator's. */
typedef struct Sequel
{
	Ctl *ctl;
	const char *name;
	const json_t *plan;
	Settings member;
	json_t *workers;				  /* owned; their numbers */
	char failed[COPY_GROUP_NAME_MAX]; /* the copy that could not be created */
} Sequel;

typedef bool (*SequelStep)(Sequel *sequel, Copy *copy, Error *error);

static bool
print_result(Sequel *sequel, Copy *copy, Error *error)
{
	const Ctl *ctl = sequel->ctl;
	const char *database =
		ctl->values[OPTION_DATABASE] != NULL ? ctl->values[OPTION_DATABASE] : "DATABASE";

	(void) error;
	printf("Success: copy \"%s\" is running\n", copy->name);
	if (plan_last_commit(sequel->plan)[0] != '\0')
		printf("Its last transaction ended at %s.\n", plan_last_commit(sequel->plan));
	if (ctl->is_citus)
		printf("It runs without Citus, so a distributed table does not show its rows. They are in "
			   "the shards\nof the copies \"%s.GROUP\"; \"copy restore --as\" collects them.\n",
			   copy->name);
	puts("To connect:");
	print_psql(copy, &sequel->member, database);
	puts("To bring back a dropped table (for a truncated one, add --data-only):");
	print_restore(ctl, copy, database, "TABLE");
	if (!ctl->is_citus)
	{
		puts("To bring back a dropped database (for a schema, add --schema):");
		print_restore(ctl, copy, database, "");
	}
	puts("To remove the copy:");
	copy_print_command(stdout, ctl, "remove");
	printf(" %s\n", copy->name);
	return true;
}

static bool
find_workers(Sequel *sequel, Copy *copy, Error *error)
{
	return copy_find_workers(copy, &sequel->member, sequel->workers, error);
}

static bool
join_groups(Sequel *sequel, Copy *copy, Error *error)
{
	return copy_join_groups(copy, &sequel->member, sequel->workers, error);
}

/* The other copies are of no use.  The coordinator's remains as failed, for "copy remove". */
static bool
give_up(Sequel *sequel, Copy *copy, Error *error)
{
	Error cause;

	error_set(&cause, "not all groups could be copied");
	if (copy_stop_and_lock(copy))
		copy_fail(copy, &cause);
	return copy_remove_workers(&sequel->member, sequel->name, sequel->failed, error);
}

/* Prints its errors. */
static bool
run_step(Sequel *sequel, SequelStep step)
{
	char parent[PATH_MAX];
	Error error;
	Copy copy;
	bool ok;

	error_clear(&error);
	if (!data_owner_enter(&sequel->member, &error))
		return ctl_report(&error);
	ok = copy_open(&copy, copy_parent(&sequel->member, parent), sequel->name, &error) &&
		 step(sequel, &copy, &error);
	copy_close(&copy);
	data_owner_leave();
	return ok || ctl_report(&error);
}

/* "wanted" is the plan before the coordinator's copy has added to it. */
static bool
create_workers(Sequel *sequel, const json_t *wanted)
{
	bool ok = run_step(sequel, find_workers);

	for (size_t i = 0; ok && i < json_array_size(sequel->workers); i++)
	{
		json_t *plan = json_deep_copy(wanted);
		char name[COPY_GROUP_NAME_MAX];

		sequel->ctl->group = (int) json_integer_value(json_array_get(sequel->workers, i));
		printf("Group %d:\n", sequel->ctl->group);
		ok = create_one(sequel->ctl, copy_group_name(sequel->name, sequel->ctl->group, name), plan);
		if (!ok)
			memcpy(sequel->failed, name, sizeof(name));
		json_decref(plan);
	}
	if (ok && run_step(sequel, join_groups))
		return true;
	(void) run_step(sequel, give_up);
	return false;
}

/* Create and start the copy for a plan with a valid "request".  Blocks.  Prints the outcome. */
bool
copy_create(Ctl *ctl, const char *name, json_t *plan)
{
	Sequel sequel = { .ctl = ctl, .name = name, .plan = plan, .workers = json_array() };
	json_t *wanted = json_deep_copy(plan);
	json_t *dynamic = json_pack("{}");
	bool ok = backup_load_settings(ctl, dynamic, &sequel.member);

	if (ok)
	{
		if (ctl->is_citus)
			printf("Group %d:\n", CITUS_COORDINATOR);
		ok = create_one(ctl, name, plan) && (!ctl->is_citus || create_workers(&sequel, wanted)) &&
			 run_step(&sequel, print_result);
		settings_free(&sequel.member);
	}
	json_decref(dynamic);
	json_decref(wanted);
	json_decref(sequel.workers);
	return ok;
}
