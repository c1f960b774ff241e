/*-------------------------------------------------------------------------
 *
 * cmd_forget.c
 *      patroni_ctl forget: remove dead members from the list of expected members.
 *-------------------------------------------------------------------------
 */
#include "ctl/cluster_health.h"

#include "cluster/roster.h"
#include "ctl/store_update.h"

/* Add the named members to a patch of the roster; false, with a message, if one must stay. */
static bool
remove_names(const Ctl *ctl, const CtlCluster *cluster, json_t *patch)
{
	ClusterKey key;
	json_auto_t *roster =
		roster_read(cluster_find_key(cluster, ROSTER_KEY, &key) ? key.value : NULL);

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
		json_object_set_new(patch, name, json_null());
	}
	return true;
}

/* forget CLUSTER_NAME MEMBER_NAME...; returns the exit code. */
int
command_forget_members(Ctl *ctl)
{
	CtlCluster *cluster = cluster_load(ctl, ctl->scope);
	json_auto_t *patch = json_pack("{}");
	Error error;
	bool ok = cluster != NULL && remove_names(ctl, cluster, patch) &&
			  (store_patch(cluster->store, ROSTER_KEY, patch, &error) == DCS_DONE ||
			   ctl_refuse("Could not write to the DCS: %s", error.message));

	cluster_unload(cluster);
	if (!ok)
		return CTL_EXIT_ERROR;
	for (int i = 1; i < ctl->n_words; i++)
		printf("Member \"%s\" is no longer expected\n", ctl->words[i]);
	return CTL_EXIT_OK;
}
