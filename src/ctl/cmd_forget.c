/*-------------------------------------------------------------------------
 *
 * cmd_forget.c
 *      patroni_ctl forget: remove dead members from the list of expected members.
 *-------------------------------------------------------------------------
 */
#include "ctl/cluster_health.h"

#include <stdlib.h>

#include "cluster/roster.h"

/* The leader writes the same key when a member joins or leaves. */
#define ATTEMPTS 3

/* Remove the named members from "roster"; false, with a message, if one cannot be. */
static bool
remove_names(const Ctl *ctl, const CtlCluster *cluster, json_t *roster)
{
	for (int i = 1; i < ctl->n_words; i++)
	{
		const char *name = ctl->words[i];

		if (group_find_member(&cluster->groups[0], name) != NULL)
			return ctl_refuse("Member \"%s\" is still registered in the DCS. Stop its supervisor; "
							  "if it has just died, wait for ttl seconds",
							  name);
		if (json_object_get(roster, name) == NULL)
			return ctl_refuse("Cluster \"%s\" does not expect a member \"%s\"", cluster->name,
							  name);
	}
	for (int i = 1; i < ctl->n_words; i++)
		json_object_del(roster, ctl->words[i]);
	return true;
}

/* Every outcome but DCS_DONE and DCS_LOST_RACE has been reported. */
static DcsOutcome
try_to_forget(const Ctl *ctl, const CtlCluster *cluster)
{
	DcsOutcome outcome = DCS_NOT_SENT;
	ClusterKey key;
	json_t *roster = roster_read(cluster_find_key(cluster, ROSTER_KEY, &key) ? key.value : NULL);
	char *text = NULL;
	Error error;

	if (remove_names(ctl, cluster, roster))
	{
		text = json_dumps(roster, JSON_COMPACT | JSON_SORT_KEYS);
		error_set(&error, "out of memory");
		if (text != NULL)
			outcome = store_write(cluster->store, DCS_PUT, ROSTER_KEY, text, key.version, &error);
		if (outcome != DCS_DONE && outcome != DCS_LOST_RACE)
			ctl_fail("Could not write to the DCS: %s", error.message);
	}
	free(text);
	json_decref(roster);
	return outcome;
}

/* forget CLUSTER_NAME MEMBER_NAME...; returns the exit code. */
int
command_forget_members(Ctl *ctl)
{
	DcsOutcome outcome = DCS_LOST_RACE;

	for (int i = 0; i < ATTEMPTS && outcome == DCS_LOST_RACE; i++)
	{
		CtlCluster *cluster = cluster_load(ctl, ctl->scope);

		if (cluster == NULL)
			return CTL_EXIT_ERROR;
		outcome = try_to_forget(ctl, cluster);
		cluster_unload(cluster);
	}
	if (outcome == DCS_LOST_RACE)
		return ctl_fail("The list of members is changing. Try again");
	if (outcome != DCS_DONE)
		return CTL_EXIT_ERROR;
	for (int i = 1; i < ctl->n_words; i++)
		printf("Member \"%s\" is no longer expected\n", ctl->words[i]);
	return CTL_EXIT_OK;
}
