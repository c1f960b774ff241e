/*-------------------------------------------------------------------------
 *
 * cmd_adopt.c
 *      The command adopt: the cluster goes on with a data directory that has
 *      another system identifier, as pg_upgrade has made one, or as the way
 *      back from that has.
 *
 * Invariants:
 *  (1) The key "initialize" always names one data directory and its copies, so
 *      members with others are refused; it is written last.
 *  (2) No member runs: who leads is not taken its cluster away.
 *  (3) Interrupted anywhere, the command is simply given again.
 *
 * What the store knows of the old cluster's WAL goes: positions and timelines
 * would forbid the new one to lead.  The configuration stays.
 *-------------------------------------------------------------------------
 */
#include "ctl/ctl.h"

#include <glob.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "ctl/agent.h"
#include "ctl/setup/adopt_citus.h"
#include "ctl/store_update.h"
#include "postgres/postgres_files.h"

#define CONTROL_FILE_MAX 65536
#define ANSWER_MS		 2000
#define TTL_DEFAULT_S	 30
#define FORGET_MS		 5000 /* more than a ttl: the store need not be quick */

/* pg_control, also where pg_upgrade --link has put it aside. */
static bool
load_control(const char *directory, ControlFile *control)
{
	char path[PATH_MAX];
	char *content;
	size_t length = 0;
	Error error;
	bool ok;

	if (control_file_load(directory, control, &error))
		return true;
	if (!path_join(path, sizeof(path), directory, "global/pg_control.old") ||
		(content = file_read(path, CONTROL_FILE_MAX, &length)) == NULL)
		return ctl_refuse("%s", error.message);
	ok = control_file_parse((const unsigned char *) content, length, control, &error);
	free(content);
	return ok || ctl_refuse("%s", error.message);
}

/* A run that ends well takes its dumps away; one with --check makes none. */
static bool
is_half_upgraded(const char *directory)
{
	char pattern[PATH_MAX];
	glob_t found = { 0 };
	bool is_found;

	if (!path_join(pattern, sizeof(pattern), directory, "pg_upgrade_output.d/*/dump/*.sql"))
		return false;
	is_found = glob(pattern, GLOB_NOSORT, NULL, &found) == 0;
	globfree(&found);
	return is_found;
}

/* pg_control of the directory that the cluster shall go on with. */
static bool
load_new_control(const char *directory, ControlFile *control)
{
	char path[PATH_MAX];
	Error error;

	if (control_file_load(directory, control, &error))
		return true;
	if (!path_join(path, sizeof(path), directory, "global/pg_control.old") ||
		access(path, F_OK) != 0)
		return ctl_refuse("%s", error.message);
	return ctl_refuse(
		"\"%s\" was upgraded by pg_upgrade --link, which has renamed its pg_control. "
		"If the new cluster was never started, rename %s to pg_control; otherwise use the old "
		"data directory of another member",
		directory, path);
}

/* Was it stopped in order, and has pg_upgrade finished it or left it alone? */
static bool
is_usable(const char *directory, const ControlFile *control)
{
	if (control->state != HA_CONTROL_SHUTDOWNED &&
		control->state != HA_CONTROL_SHUTDOWNED_IN_RECOVERY)
		return ctl_refuse(
			"the server in \"%s\" is running or was not shut down cleanly: stop it first",
			directory);
	if (is_half_upgraded(directory))
		return ctl_refuse(
			"pg_upgrade has not finished \"%s\": see its logs in "
			"%s/pg_upgrade_output.d. Create the data directory again and repeat the upgrade; if a "
			"later run succeeded, remove those logs",
			directory, directory);
	return true;
}

/* The old data directory has to be the last leader's: others lack writes. */
static bool
was_last_leader(const CtlGroup *group, const char *directory)
{
	ControlFile control;
	char identifier[32];
	const json_t *entry;
	size_t i;

	if (!load_control(directory, &control))
		return false;
	snprintf(identifier, sizeof(identifier), "%" PRIu64, control.system_identifier);
	if (strcmp(identifier, group->initialize) != 0)
		return ctl_refuse(
			"\"%s\" is not a data directory of this cluster: its system identifier is "
			"%s, the cluster's %s",
			directory, identifier, group->initialize);
	json_array_foreach(group->history, i, entry)
	{
		json_int_t ended = json_integer_value(json_array_get(entry, 0));
		const char *next = json_string_value(json_array_get(entry, 4));

		if (ended >= control.checkpoint_timeline)
			return ctl_refuse(
				"\"%s\" is not the last leader's: it ends on timeline %u, and %s was the leader "
				"after timeline %" JSON_INTEGER_FORMAT
				". Upgrade the data directory of the last leader",
				directory, control.checkpoint_timeline, next != NULL ? next : "another member",
				ended);
	}
	return true;
}

/* The name of a member that answers; NULL = none. */
static const char *
find_running(Ctl *ctl, const CtlGroup *group)
{
	for (int i = 0; i < group->n_members; i++)
	{
		RestAnswer answer;
		Error error;

		if (!client_call(ctl, &group->members[i], "GET", "patroni", NULL, ANSWER_MS, &answer,
						 &error))
			continue;
		client_answer_free(&answer);
		return group->members[i].known.name;
	}
	return NULL;
}

/* What the store has now; false: it has been said why not. */
static bool
read_again(Ctl *ctl, CtlCluster **cluster)
{
	cluster_unload(*cluster);
	*cluster = cluster_load(ctl, ctl->scope);
	return *cluster != NULL;
}

/*
 * Does nobody run?  The store forgets a member a ttl after it was stopped; until
 * then the cluster is read again.  False: somebody does, or it cannot be read.
 */
static bool
wait_until_stopped(Ctl *ctl, CtlCluster **cluster)
{
	const json_t *ttl = json_object_get((*cluster)->groups[0].config, "ttl");
	int64_t until_ms = clock_now_ms() + FORGET_MS +
					   (json_is_integer(ttl) ? json_integer_value(ttl) : TTL_DEFAULT_S) * 1000;
	bool is_told = false;

	while (read_again(ctl, cluster))
	{
		const CtlGroup *group = &(*cluster)->groups[0];
		const char *name =
			group->members != NULL ? group->members[0].known.name : group->view.leader;
		const char *running = find_running(ctl, group);

		if (running != NULL)
			return ctl_refuse("member %s is running: stop the supervisors of all members first",
							  running);
		if (name[0] == '\0')
			return true;
		if (clock_now_ms() >= until_ms)
			return ctl_refuse("member %s does not respond, but its DCS key is still being renewed: "
							  "stop PostgreSQL there",
							  name);
		if (!is_told)
			printf("Waiting for the DCS key of member %s to expire\n", name);
		is_told = true;
		ctl_sleep(1);
	}
	return false;
}

static bool
has_citus_metadata(const Ctl *ctl)
{
	Settings settings;
	Error error;
	bool ok;

	settings_init(&settings);
	ok = ctl_member_settings(ctl, &settings) &&
		 (adopt_citus_metadata(&settings, &error) || ctl_report(&error));
	settings_free(&settings);
	return ok;
}

static int
adopt(Ctl *ctl, CtlCluster **cluster, const char *directory)
{
	const char *upgraded_from = ctl->values[OPTION_UPGRADED_FROM];
	const CtlGroup *group = &(*cluster)->groups[0];
	ControlFile control;
	char identifier[32];

	if (!load_new_control(directory, &control))
		return CTL_EXIT_ERROR;
	snprintf(identifier, sizeof(identifier), "%" PRIu64, control.system_identifier);
	if (group->view.has_initialize && strcmp(group->initialize, identifier) == 0)
	{
		printf("\"%s\" already belongs to the cluster: start its member\n", directory);
		return CTL_EXIT_OK;
	}
	if (!is_usable(directory, &control))
		return CTL_EXIT_ERROR;
	printf("Cluster %s will use \"%s\", system identifier %s, instead of %s.\n", ctl->scope,
		   directory, identifier, group->view.has_initialize ? group->initialize : "none");
	if (upgraded_from == NULL)
		printf("Transactions that are not in this data directory will be lost.\n");
	if (!ctl->flags[OPTION_FORCE] && !ctl_confirm("Are you sure?"))
		return ctl_fail("Aborted, nothing was changed");
	/* an answer may take long, so what matters is looked at after it */
	if (!wait_until_stopped(ctl, cluster))
		return CTL_EXIT_ERROR;
	group = &(*cluster)->groups[0];
	if (group->view.has_initialize && upgraded_from != NULL &&
		!was_last_leader(group, upgraded_from))
		return CTL_EXIT_ERROR;
	if (ctl->is_citus && !has_citus_metadata(ctl))
		return CTL_EXIT_ERROR;
	if (!adopt_identifier((*cluster)->store, identifier))
		return CTL_EXIT_ERROR;
	printf("Done. Start this member first; members with other data are refused from now on, and "
		   "those without data clone it\n");
	return CTL_EXIT_OK;
}

int
command_adopt(Ctl *ctl)
{
	const char *directory = json_string_value(
		json_object_get(json_object_get(ctl->document, "postgresql"), "data_dir"));
	CtlCluster *cluster;
	int status;

	if (directory == NULL)
		return ctl_fail("give the member's configuration file with -c: it determines the data "
						"directory");
	cluster = cluster_load(ctl, ctl->scope);
	if (cluster == NULL)
		return CTL_EXIT_ERROR;
	status = adopt(ctl, &cluster, directory);
	cluster_unload(cluster);
	return status;
}
