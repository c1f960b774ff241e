/*-------------------------------------------------------------------------
 *
 * site_request.c
 *      Checks a request for a site switchover or failover, and tells its outcome.
 *
 * These checks give the operator an early answer.  The leaders of the sites
 * decide again, by what they observe themselves.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "cluster/sites.h"

#define REFUSE(...) (snprintf(why, CLUSTER_REASON_MAX, __VA_ARGS__), false)

static bool
can_switch_over(const SiteLease *lease, const SiteReport *target, char why[CLUSTER_REASON_MAX])
{
	if (lease->is_paused || target->is_paused)
		return REFUSE("site \"%s\" is paused", lease->is_paused ? lease->site : target->site);
	if (target->mode == SITE_MODE_OBSERVE)
		return REFUSE("site \"%s\" has multisite.mode \"observe\"", target->site);
	if (lease->unfenced[0] != '\0')
		return REFUSE(
			"member \"%.64s\" of site \"%s\" has no multisite section, or its mode is \"observe\"",
			lease->unfenced, lease->site);
	if (!target->can_be_promoted)
		return REFUSE("site \"%.40s\" cannot be promoted: %.180s", target->site, target->because);
	return true;
}

/* See sites.h. */
bool
site_lease_is_contested(const SitesView *sites)
{
	const SiteLease *lease = &sites->lease;
	const SiteReport *other = sites_other_report(sites, lease->site);

	return other != NULL && other->term == lease->term &&
		   strcmp(other->primary_site, lease->site) != 0;
}

/* See sites.h. */
bool
site_request_is_voided_by_renewal(const SiteRequest *request, const SitesView *sites)
{
	if (request->is_choice && strcmp(request->target, sites->lease.site) == 0 &&
		site_lease_is_contested(sites))
		return false;
	return request->is_failover && request->number != sites->lease.number;
}

/* See sites.h. */
bool
site_request_make(SiteRequest *request, const SitesView *sites, char why[CLUSTER_REASON_MAX])
{
	const SiteLease *lease = &sites->lease;
	const SiteReport *target = request->target[0] != '\0' ? sites_report_of(sites, request->target)
														  : sites_other_report(sites, lease->site);
	bool is_forced = request->is_failover && request->is_forced;

	why[0] = '\0';
	if (!sites->is_loaded)
		return REFUSE("the witness DCS is unreachable");
	if (!lease->exists && (!is_forced || request->target[0] == '\0'))
		return REFUSE("the witness DCS has no site lease; only a forced failover to a named site "
					  "is possible");
	if (target == NULL && request->target[0] == '\0')
		return REFUSE("the witness DCS knows no standby site");
	/* a site that has no data yet has no leader to write a report */
	if (target == NULL && !(is_forced && lease->exists && lease->system_identifier == 0))
		return REFUSE("the witness DCS knows no site \"%s\"", request->target);
	if (target != NULL)
		memcpy(request->target, target->site, sizeof(request->target));
	request->exists = true;
	request->is_forced = is_forced;
	request->is_choice =
		is_forced && strcmp(request->target, lease->site) == 0 && site_lease_is_contested(sites);
	request->term = lease->term;
	request->number = lease->number;
	if (is_forced)
		return true;
	if (strcmp(request->target, lease->site) == 0)
		return REFUSE("site \"%s\" is already the primary site", lease->site);
	/* a site that has stopped for this reason has no leader to update its report */
	if (site_lease_is_after(lease, target->system_identifier, target->timeline))
		return REFUSE("site \"%s\" still has the data from before the last restore or upgrade",
					  target->site);
	if (!request->is_failover)
		return can_switch_over(lease, target, why);
	if (target->mode == SITE_MODE_OBSERVE)
		return REFUSE(
			"site \"%s\" has multisite.mode \"observe\"; only a forced failover is possible",
			target->site);
	if (lease->is_paused || lease->unfenced[0] != '\0')
		return REFUSE("site \"%s\" %s, so it may accept writes without the site lease; only a "
					  "forced failover is possible",
					  lease->site,
					  lease->is_paused
						  ? "is paused"
						  : "has a member that only observes or has no multisite section");
	if (request->is_failover && request->accepts_loss
			? !target->can_be_promoted || target->is_paused
			: !target->can_take_over)
		return REFUSE("site \"%.40s\" cannot take over: %.180s", target->site, target->because);
	return true;
}

/* See sites.h. */
SiteOutcome
site_request_outcome(const SiteRequest *request, const SitesView *sites,
					 char why[CLUSTER_REASON_MAX])
{
	const SiteLease *lease = &sites->lease;
	const SiteReport *target = sites_report_of(sites, request->target);

	why[0] = '\0';
	if (!sites->is_loaded)
		snprintf(why, CLUSTER_REASON_MAX, "waiting for the witness DCS");
	else if (lease->term > request->term && strcmp(lease->site, request->target) == 0)
	{
		if (lease->is_promoted)
			return SITE_REQUEST_DONE;
		snprintf(why, CLUSTER_REASON_MAX, "waiting for the promotion in site \"%s\"", lease->site);
	}
	else if (strcmp(lease->refused_id, request->id) == 0)
	{
		snprintf(why, CLUSTER_REASON_MAX, "%s", lease->refusal);
		return SITE_REQUEST_REFUSED;
	}
	else if (lease->term != request->term)
	{
		snprintf(why, CLUSTER_REASON_MAX, "the site lease has changed since the request");
		return SITE_REQUEST_REFUSED;
	}
	else if (site_request_is_voided_by_renewal(request, sites))
	{
		snprintf(why, CLUSTER_REASON_MAX, "site \"%s\" %s", lease->site,
				 strcmp(request->target, lease->site) == 0
					 ? "is already the primary site"
					 : "still renews the site lease; use a site switchover, or stop that site");
		return SITE_REQUEST_REFUSED;
	}
	else if (request->is_failover && target != NULL)
		snprintf(why, CLUSTER_REASON_MAX, "%s", target->because);
	else
		snprintf(why, CLUSTER_REASON_MAX, "waiting for site \"%s\"",
				 request->is_failover || lease->offered_to[0] != '\0' ? request->target
																	  : lease->site);
	return SITE_REQUEST_PENDING;
}
