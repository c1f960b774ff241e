/*-------------------------------------------------------------------------
 *
 * site_watch.c
 *      Watches the site lease in the witness: whose it is, and when it expires.
 *
 * The lease expires when a member has seen the same text for its ttl, on the
 * member's own clock.  No two clocks are compared, and the witness needs no
 * sessions.  Kubernetes elects its leaders in the same way.
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "ha/internal.h"

/* A shorter silence is an election inside the witness; a longer one may hide a restore. */
#define LONG_SILENCE_MS 5000

/* Is that the name of this member's site? */
bool
ha_site_is_own(const HaNode *node, const char *site)
{
	return strcmp(site, node->settings.multisite.name) == 0;
}

/* The time between two renewals, and between two reports. */
int64_t
ha_site_interval_ms(const HaNode *node)
{
	return ha_min(node->settings.multisite.ttl_ms / 4, node->settings.loop_wait_ms);
}

/* How long a write to the witness may take.  Another one still fits into the lease. */
int64_t
ha_site_timeout_ms(const HaNode *node)
{
	return ha_min(node->settings.multisite.ttl_ms / 3, node->settings.multisite.retry_timeout_ms);
}

/* Reports are permanent, so only a new one shows that the other site uses this witness. */
static void
watch_other_site(HaNode *node, bool is_same_witness)
{
	HaSite *site = &node->site;
	const SiteReport *other = sites_other_report(&site->witness, node->settings.multisite.name);
	int64_t at_ms = other != NULL ? other->at_ms : 0;

	if (!is_same_witness || at_ms < site->other_at_ms)
		site->other_seen_ms = 0;
	else if (at_ms > site->other_at_ms)
		site->other_seen_ms = node->now_ms;
	site->other_at_ms = at_ms;
}

/* Take a view of the witness. */
void
ha_site_take_witness(HaNode *node, const ClusterView *view)
{
	SiteWatch *watch = &node->site.watch;
	const SiteLease *lease = &node->site.witness.lease;
	const char *text = view->sites_json[SITE_KEY_LEASE];
	uint64_t hash = hash_text(text != NULL ? text : "") | 1;
	bool is_same_witness = node->site.witness.is_loaded && node->site.witness.id == view->dcs_id;

	sites_view_read(&node->site.witness, view);
	watch_other_site(node, is_same_witness);
	if (!node->site.witness.is_loaded || hash == watch->hash)
		return;
	watch->hash = hash;
	watch->since_ms = node->now_ms;
	watch->is_rolled_back = lease->exists && lease->number <= watch->number;
	/* kept while the lease is absent, because a restore may follow */
	if (lease->exists)
		watch->number = lease->number;
	if (lease->number > watch->highest_number)
		watch->highest_number = lease->number;
	if (lease->claimed_timeline > watch->highest_timeline &&
		lease->system_identifier == ha_site_system_identifier(node))
		watch->highest_timeline = lease->claimed_timeline;
}

/* The witness has become reachable or unreachable. */
void
ha_site_take_reachable(HaNode *node, bool is_reachable)
{
	HaSite *site = &node->site;

	if (!is_reachable && !site->is_silent)
		site->silent_since_ms = node->now_ms;
	if (is_reachable && site->is_silent)
	{
		site->watch.heard_again_ms = node->now_ms;
		if (node->now_ms - site->silent_since_ms >=
			ha_min(LONG_SILENCE_MS, node->settings.multisite.ttl_ms / 2))
			site->watch.since_ms = node->now_ms;
	}
	site->is_silent = !is_reachable;
}

/*
 * When the lease may be replaced, unless it changes before.  After an outage
 * of the witness, its holder gets time to renew it first.
 */
int64_t
ha_site_expiry_ms(const HaNode *node)
{
	const HaSite *site = &node->site;
	int64_t ttl_ms = site->witness.lease.ttl_ms;

	if (site->standing == SITE_MISSING || site->watch.is_rolled_back)
		ttl_ms = ha_max(ttl_ms, node->settings.multisite.ttl_ms);
	return ha_max(site->watch.since_ms + ttl_ms, site->watch.heard_again_ms + ttl_ms / 3);
}

/* Was the request in the witness made recently? */
bool
ha_site_request_is_fresh(const HaNode *node)
{
	int64_t at_ms = node->site.witness.request.at_ms;

	return at_ms >= node->wall_ms - SITE_REQUEST_MS && at_ms <= node->wall_ms + SITE_REQUEST_MS;
}

/* The system identifier of this site; 0 = it has no cluster yet. */
uint64_t
ha_site_system_identifier(const HaNode *node)
{
	if (ha_is_bootstrapping(node) || ha_is_bootstrap_void(node))
		return 0;
	if (node->view.system_identifier[0] != '\0')
		return strtoull(node->view.system_identifier, NULL, 10);
	return node->has_postgres && node->postgres.data == HA_DATA_PRESENT
			   ? node->postgres.system_identifier
			   : 0;
}

static void
note_term(HaSite *site, uint64_t term, const char *primary_site)
{
	if (term <= site->known_term)
		return;
	site->known_term = term;
	ha_name_copy(site->known_site, sizeof(site->known_site), primary_site);
}

/* Find the newest term outside the lease, which shows whether the witness has lost data. */
static void
find_known_term(HaNode *node)
{
	HaSite *site = &node->site;
	const SiteReport *other = sites_other_report(&site->witness, node->settings.multisite.name);

	site->known_term = 0;
	site->known_site[0] = '\0';
	note_term(site, site->mirror.term, site->mirror.primary_site);
	if (node->now_ms < site->hold.deadline_ms)
		note_term(site, site->hold.term, node->settings.multisite.name);
	if (other != NULL && other->system_identifier == ha_site_system_identifier(node))
		note_term(site, other->term, other->primary_site);
}

static SiteStanding
standing_of(const HaNode *node)
{
	const HaSite *site = &node->site;
	const SiteLease *lease = &site->witness.lease;

	if (!node->settings.multisite.is_enabled || !site->witness.is_loaded || !node->view.is_loaded)
		return SITE_UNKNOWN;
	if (site->witness.has_foreign_leader)
		return SITE_CONFLICT;
	if (site->mirror.exists && !ha_site_is_own(node, site->mirror.site))
		return SITE_MISNAMED;
	if (!ha_site_is_related(node))
		return SITE_FOREIGN;
	if (sites_lease_is_former(&site->witness, &site->mirror))
		return SITE_MISSING;
	if (!lease->exists || lease->term < site->known_term ||
		(lease->term == site->known_term && strcmp(lease->site, site->known_site) != 0))
		return SITE_MISSING;
	if (!ha_site_is_own(node, lease->site))
		return SITE_OTHER;
	/* a standby cluster with a copy of the primary site's section */
	if (!site->mirror.exists && node->settings.is_standby_cluster && site->hold.term != lease->term)
		return SITE_MISNAMED;
	return SITE_OURS;
}

/* Set node->site.standing.  Called in each step. */
void
ha_site_judge_standing(HaNode *node)
{
	find_known_term(node);
	node->site.standing = standing_of(node);
}
