/*-------------------------------------------------------------------------
 *
 * site_takeover.c
 *      Decides when a site that does not hold the site lease writes it.
 *
 * That happens at the first start, after the witness has lost the lease, when
 * the primary site offers it, and when it has expired.  An operator can waive
 * every condition of a failover but the expiry.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "cluster/history_list.h"
#include "ha/internal.h"

#define OFFER_LOOK_MS 10 /* while no site accepts writes, for the last WAL */

/* Can this standby leader not be promoted, whatever its position?  If so, *verdict says why. */
bool
ha_site_is_unfit(const HaNode *node, SiteVerdict *verdict)
{
	const char *why = NULL;

	if (!ha_is_running(node) || ha_own_timeline(node) == 0)
		why = "is not running";
	else if (ha_is_primary(node) || (node->goal != HA_GOAL_NONE && node->goal != HA_GOAL_REPAIR))
		why = "is about to be stopped";
	else if (site_lease_is_after(&node->site.witness.lease, ha_site_system_identifier(node),
								 ha_own_timeline(node)))
		why = "has the data from before the last restore or upgrade";
	else if (node->origin.is_diverged)
		why = "has diverged from the primary site";
	else if (node->settings.tags.nofailover)
		why = HA_IS_TAGGED;
	else if (node->postgres.hang[0] != '\0')
		why = HA_HANGS;
	else if (ha_unready(node)[0] != '\0')
		why = HA_IS_UNREADY;
	return why != NULL && ha_site_say(verdict, true, "site-unfit",
									  "the standby leader \"%.64s\" %s", node->settings.name, why);
}

/* The bytes of the primary site's published WAL that this member lacks. */
static Lsn
bytes_behind(const HaNode *node)
{
	Lsn published = node->site.witness.lease.lsn;

	return published > ha_own_position(node) ? published - ha_own_position(node) : 0;
}

/* The bytes of WAL that a site failover may lose. */
static Lsn
lag_limit(const HaNode *node)
{
	return (Lsn) ha_max(node->settings.multisite.maximum_lag, 0);
}

static bool
may_lose_too_much(const HaNode *node, SiteVerdict *verdict)
{
	const SiteLease *lease = &node->site.witness.lease;
	uint32_t own = ha_own_timeline(node);
	bool is_ahead = own > lease->timeline && own == lease->claimed_timeline;
	int64_t limit = node->settings.multisite.maximum_lag;

#define ACCEPT "; to accept the loss, run: patroni_ctl site-failover --accept-data-loss"
	if (lease->is_lsn_stale)
		return ha_site_say(
			verdict, true, "site-position-unknown",
			"the WAL position of site \"%s\" is not known, because its worker does not run" ACCEPT,
			lease->site);
	if (own != lease->timeline && !is_ahead)
		return ha_site_say(verdict, true, "site-other-timeline",
						   "this site is on timeline %u, and site \"%s\" on timeline %u" ACCEPT,
						   own, lease->site, lease->timeline);
	if (bytes_behind(node) > lag_limit(node))
		return ha_site_say(verdict, true, "site-lagging",
						   "this site is %llu bytes behind site \"%.40s\", more than "
						   "multisite.maximum_lag_on_failover (%lld)" ACCEPT,
						   (unsigned long long) bytes_behind(node), lease->site, (long long) limit);
	return false;
}

/* Would this site leave an expired lease alone, whatever its mode?  If so, *verdict says why. */
bool
ha_site_cannot_take_over(const HaNode *node, bool accepts_loss, SiteVerdict *verdict)
{
	const SiteLease *lease = &node->site.witness.lease;

#define FORCE "; if that site is off, run: patroni_ctl site-failover --other-site-is-off"
	if (lease->system_identifier == 0)
		return ha_site_say(verdict, true, "site-uninitialized",
						   "waiting for site \"%s\" to create the cluster" FORCE, lease->site);
	if (ha_site_is_unfit(node, verdict))
		return true;
	if (lease->is_paused)
		return ha_site_say(verdict, true, "site-paused",
						   "site \"%s\" is paused, and accepts writes without the site lease" FORCE,
						   lease->site);
	if (node->settings.is_paused)
		return ha_site_say(verdict, true, "site-paused",
						   "there is no site failover while this site is paused");
	/* a restored lease may lack a later pause or unfenced member */
	if (node->site.watch.is_rolled_back)
		return ha_site_say(
			verdict, true, "site-restored",
			"the state of site \"%s\" is not known, because the witness DCS was restored" FORCE,
			lease->site);
	if (!accepts_loss && may_lose_too_much(node, verdict))
		return true;
	if (lease->unfenced[0] != '\0')
		return ha_site_say(verdict, ha_site_obeys(node), "site-unfenced",
						   "member \"%.40s\" of site \"%.40s\" only observes or has no multisite "
						   "section, so it accepts writes without the site lease" FORCE,
						   lease->unfenced, lease->site);
	return false;
}

static bool
may_take_over_alone(const HaNode *node)
{
	SiteVerdict verdict;

	return node->site.standing == SITE_OTHER &&
		   node->settings.multisite.mode == SITE_MODE_AUTOMATIC &&
		   !ha_site_cannot_take_over(node, false, &verdict);
}

/*
 * Will this standby cluster stop following its source?  It has taken the lease,
 * or the primary site has missed a renewal and will be replaced if that lasts.
 */
bool
ha_site_expects_takeover(const HaNode *node)
{
	if (!node->settings.is_standby_cluster)
		return false;
	if (node->site.standing == SITE_OURS || node->now_ms < node->site.hold.deadline_ms)
		return true;
	return node->site.standing == SITE_OTHER && !node->site.is_silent && ha_site_leads(node) &&
		   node->now_ms >= node->site.watch.since_ms + 2 * ha_site_interval_ms(node) &&
		   may_take_over_alone(node);
}

/* The operator's request for a failover to this site, if it is still valid; else NULL. */
static const SiteRequest *
failover_request(const HaNode *node)
{
	const SiteRequest *request = &node->site.witness.request;
	const SiteLease *lease = &node->site.witness.lease;

	if (!request->exists || !request->is_failover || !ha_site_is_own(node, request->target) ||
		request->term != lease->term ||
		site_request_is_voided_by_renewal(request, &node->site.witness) ||
		!ha_site_request_is_fresh(node))
		return NULL;
	return request;
}

/* Has an operator confirmed that the other site is off, and requested a failover to this one? */
bool
ha_site_is_forced(const HaNode *node)
{
	const SiteRequest *request = failover_request(node);

	return request != NULL && request->is_forced;
}

/* Is this a member of an empty site that could run initdb? */
static bool
may_create_cluster(const HaNode *node)
{
	return node->postgres.data == HA_DATA_EMPTY && !node->view.has_leader && !node->dcs.is_silent &&
		   node->view.system_identifier[0] == '\0' && node->settings.may_bootstrap &&
		   !node->settings.is_standby_cluster && !node->settings.tags.nofailover &&
		   !node->settings.is_paused;
}

/* Has the lease expired?  If not, a tick is requested for that time. */
static bool
has_expired(HaNode *node)
{
	ha_wake(node, ha_site_expiry_ms(node));
	return node->now_ms >= ha_site_expiry_ms(node);
}

static void
add_change(const HaNode *node, SiteLease *next, SiteChangeKind kind)
{
	const HaSite *site = &node->site;
	SiteChange *change;

	if (next->n_changes == SITE_CHANGES_MAX)
		memmove(&next->changes[0], &next->changes[1], --next->n_changes * sizeof(*change));
	change = &next->changes[next->n_changes++];
	*change = (SiteChange){ .kind = kind,
							.timeline = ha_own_timeline(node),
							.lsn = ha_own_position(node),
							.behind = bytes_behind(node),
							.at_ms = node->wall_ms };
	ha_name_copy(change->from, sizeof(change->from),
				 site->standing == SITE_MISSING ? site->known_site : site->witness.lease.site);
	ha_name_copy(change->to, sizeof(change->to), next->site);
}

/* Begin a new term.  Any member of this site that has "needed_lsn" may then be promoted. */
static void
take(HaNode *node, SiteChangeKind kind, Lsn needed_lsn)
{
	const SiteLease *shown = &node->site.witness.lease;
	SiteLease next;

	ha_site_begin_lease(node, &next);
	next.term = (shown->term > node->site.known_term ? shown->term : node->site.known_term) + 1;
	next.is_promoted = ha_is_primary(node);
	next.needed_lsn = needed_lsn;
	if (kind == SITE_CHANGE_FORCED)
	{
		next.timeline = ha_own_timeline(node);
		next.lsn = ha_own_position(node);
		next.is_lsn_stale = false;
	}
	add_change(node, &next, kind);
	ha_log(node, kind == SITE_CHANGE_SWITCHOVER ? 1 : 2, "site-takeover",
		   "acquiring the site lease for a%s %s: this site is at %X/%X on timeline %u, %llu bytes "
		   "behind the last published position",
		   kind == SITE_CHANGE_AUTOMATIC ? "n" : "", site_change_name(kind),
		   LSN_ARGS(ha_own_position(node)), ha_own_timeline(node),
		   (unsigned long long) bytes_behind(node))
		->pace = node->pending[FOR_SITE_LEASE].failures > 0 ? HA_LOG_ONCE_A_MINUTE : HA_LOG_ALWAYS;
	ha_site_write_lease(node, &next, "site-takeover", "acquiring the site lease");
}

/*
 * Does an outdated lease of the other site show more WAL than a failover may lose, which
 * this site lacks?  That site then resumed while the witness had lost the takeover of
 * this one.  Either site may have the writes that matter, so an operator has to choose.
 */
bool
ha_site_lacks_resumed_wal(const HaNode *node)
{
	const SiteLease *lease = &node->site.witness.lease;
	const TimelineHistory *ended =
		history_list_find(node->postgres.history, node->postgres.n_history, lease->timeline);
	Lsn limit = lag_limit(node);

	if (!lease->exists || !lease->is_promoted || ha_site_is_own(node, lease->site) ||
		node->now_ms < node->site.hold.deadline_ms)
		return false;
	if (lease->is_lsn_stale || (ended == NULL && lease->timeline != ha_own_timeline(node)))
		return true;
	/* both sites were promoted to this ID, so their positions cannot be compared */
	if (ha_other_claimant(&node->view, "", lease->timeline) != NULL)
		return true;
	return lease->lsn > (ended != NULL ? ended->switch_lsn : ha_own_position(node)) + limit;
}

/*
 * Does a lost lease have to wait for the other site?  Unless that site reports to this witness,
 * it may use another one, or have taken over before this one lost its data.
 */
bool
ha_site_awaits_other(const HaNode *node)
{
	const HaSite *site = &node->site;

	if (!site->mirror.exists || ha_site_system_identifier(node) == 0 ||
		(site->witness.lease.exists && !sites_lease_is_former(&site->witness, &site->mirror)))
		return false;
	return site->other_seen_ms == 0 ||
		   node->now_ms > site->other_seen_ms + node->settings.multisite.ttl_ms;
}

/* Write the first lease, or one that the witness has lost. */
static void
create(HaNode *node)
{
	const HaSite *site = &node->site;
	bool is_first = site->known_term == 0;
	SiteVerdict verdict;
	SiteLease next;

	if (ha_site_leads(node) ? ha_site_cannot_renew(node, &verdict) : !may_create_cluster(node))
		return;
	if (is_first ? node->settings.is_standby_cluster || node->settings.has_bad_source
				 : !ha_site_is_own(node, site->known_site) || ha_site_lacks_resumed_wal(node))
		return;
	if (ha_site_awaits_other(node))
		return;
	/* the other site may have taken over unseen, and hold a deadline */
	if ((!is_first || site->watch.highest_number != 0) && node->now_ms >= site->hold.deadline_ms &&
		!has_expired(node))
		return;
	/* an empty site must not replace a cluster that the other site still has */
	if (ha_site_system_identifier(node) == 0 && (site->witness.lease.system_identifier != 0 ||
												 site->witness.reports[0].system_identifier != 0 ||
												 site->witness.reports[1].system_identifier != 0))
		return;
	ha_site_begin_lease(node, &next);
	next.term = is_first ? 1 : site->known_term;
	/* a restored position is of an earlier term */
	next.is_lsn_stale = next.system_identifier != 0 && !ha_is_primary(node);
	ha_log(node, is_first ? 1 : 2, "site-create", "%s",
		   is_first ? "creating the site lease: the witness DCS has none"
					: "writing the site lease again: the witness DCS has lost it, or was restored")
		->pace = HA_LOG_ONCE_A_MINUTE;
	ha_site_write_lease(node, &next, "site-create", "creating the site lease");
}

static bool
may_be_forced(const HaNode *node)
{
	const HaSite *site = &node->site;
	bool is_new = site->witness.lease.exists && site->witness.lease.system_identifier == 0;

	if (!ha_site_leads(node))
		return is_new && may_create_cluster(node);
	return ha_is_running(node) && ha_own_timeline(node) != 0 && !ha_is_outdated(node) &&
		   (site->standing != SITE_OTHER || is_new || !ha_is_primary(node));
}

static void
accept_offer(HaNode *node)
{
	const SiteLease *lease = &node->site.witness.lease;
	SiteVerdict verdict;

	if (node->settings.is_paused || lease->is_paused || lease->unfenced[0] != '\0' ||
		ha_site_is_unfit(node, &verdict) || ha_own_timeline(node) != lease->timeline)
		return;
	if (bytes_behind(node) == 0)
		take(node, SITE_CHANGE_SWITCHOVER, lease->lsn);
	else if (node->now_ms < node->site.watch.since_ms + HA_HANDOVER_WAIT_MS)
		ha_wake(node, node->now_ms + OFFER_LOOK_MS);
}

/* The least WAL with which this site stays within its lag limit; never 0, which means any. */
static Lsn
least_allowed_lsn(const HaNode *node)
{
	Lsn published = node->site.witness.lease.lsn;
	Lsn limit = lag_limit(node);

	return published > limit ? published - limit : 1;
}

/*
 * Have both sites begun this term, as after a forced failover to an empty witness, and has an
 * operator chosen the holder of the lease?  The other site follows only a later term.
 */
bool
ha_site_is_chosen(const HaNode *node)
{
	const SiteRequest *request = failover_request(node);

	return request != NULL && request->is_forced && node->site.standing == SITE_OURS &&
		   site_lease_is_contested(&node->site.witness) && may_be_forced(node);
}

/* Write the lease if this member may, although it cannot simply renew it. */
void
ha_site_take_over(HaNode *node)
{
	const HaSite *site = &node->site;
	const SiteRequest *request = failover_request(node);
	SiteVerdict verdict;

	if (site->is_silent)
		return;
	if (request != NULL && request->is_forced && may_be_forced(node))
	{
		if (ha_site_is_chosen(node) || (has_expired(node) && !ha_awaits_archive(node)))
			take(node, SITE_CHANGE_FORCED, 0);
		return;
	}
	if (site->standing == SITE_MISSING)
		create(node);
	if (site->standing != SITE_OTHER || !ha_site_leads(node) || !ha_site_obeys(node))
		return;
	if (ha_site_is_own(node, site->witness.lease.offered_to) && !site->watch.is_rolled_back)
		accept_offer(node);
	if (ha_is_pending(node, FOR_SITE_LEASE) || !has_expired(node) || ha_awaits_archive(node))
		return;
	if (may_take_over_alone(node))
		take(node, SITE_CHANGE_AUTOMATIC, least_allowed_lsn(node));
	else if (request != NULL && !ha_site_cannot_take_over(node, request->accepts_loss, &verdict))
		take(node, SITE_CHANGE_MANUAL, request->accepts_loss ? 0 : least_allowed_lsn(node));
}
