/*-------------------------------------------------------------------------
 *
 * cmd_site_leave.c
 *      site-leave: make one of two sites an ordinary cluster again.
 *
 * Members obey the key "site" of their own DCS even without a section "multisite", so that a
 * mistake in one file cannot create a second primary.  This command deletes that key.  It does
 * not use the witness, and so is also the way out when the witness is lost for good.
 *-------------------------------------------------------------------------
 */
#include "ctl/store_update.h"
#include "ctl/witness.h"

#define SEE_MANUAL "See \"Returning to one site\" in docs/multisite.md."

static bool
refuse(const char *message)
{
	Error error;

	error_clear(&error);
	error_set(&error, "%s", message);
	error_hint(&error, SEE_MANUAL);
	return ctl_report(&error);
}

static bool
may_leave(const Ctl *ctl, const CtlGroup *group)
{
	bool has_source =
		group->view.config_json != NULL && dynamic_has_standby_cluster(group->view.config_json);
	bool is_obeyed = witness_is_configured(ctl);
	SiteMirror mirror;

	site_mirror_read(&mirror, &group->view);
	for (int i = 0; i < group->n_members; i++)
		is_obeyed |= group->members[i].known.obeys_site_lease;
	if (is_obeyed)
		return refuse(
			"the section \"multisite\" must first be removed on all members of this site");
	if (mirror.is_primary && has_source)
		return refuse("the section \"standby_cluster\" would demote the primary; first run: "
					  "patroni_ctl edit-config --set standby_cluster=null");
	if (!ctl->flags[OPTION_OTHER_SITE_IS_OFF] && mirror.is_primary && !mirror.is_unfenced)
		return refuse("the other site could still take over, and both sites would accept writes");
	if (!ctl->flags[OPTION_OTHER_SITE_IS_OFF] && !mirror.is_primary && !has_source)
		return refuse("without \"standby_cluster\" this site would be promoted, and both sites "
					  "would accept writes");
	return ctl->flags[OPTION_FORCE] ||
		   ctl_confirm("Make this site %s?", has_source
												 ? "a standby cluster"
												 : "an independent cluster that accepts writes") ||
		   ctl_refuse("Aborted");
}

/* Returns the exit code. */
int
command_site_leave(Ctl *ctl)
{
	CtlCluster *cluster = cluster_load(ctl, ctl->scope);
	bool ok = cluster != NULL;
	Error error;

	if (ok && cluster->groups[0].view.site_json != NULL)
		ok = may_leave(ctl, &cluster->groups[0]) &&
			 (store_swap(cluster->store, SITE_MIRROR_KEY, NULL, cluster->groups[0].view.site_seen,
						 &error) == DCS_DONE ||
			  ctl_refuse("could not delete the key \"" SITE_MIRROR_KEY
						 "\" (%s); run the command again",
						 error.message));
	if (ok)
		printf("Cluster %s is not one of two sites any more\n", cluster->name);
	cluster_unload(cluster);
	return ok ? CTL_EXIT_OK : CTL_EXIT_ERROR;
}
