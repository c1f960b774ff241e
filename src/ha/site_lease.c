/*-------------------------------------------------------------------------
 *
 * site_lease.c
 *      Renews the site lease, and derives the limit of the fence from it.
 *
 * Invariants:
 *  (1) A deadline comes only from this member's own confirmed write, counted
 *      from before it was sent.  It is dropped with the local leader lock.
 *  (2) A write never makes the lease expire earlier, unless it offers the
 *      lease to the other site; the fence is closed before that.
 *  (3) The fence loses its deadline in a pause only after a confirmed write
 *      that forbids a takeover, and has one again before a write allows it.
 *  (4) A server is promoted only to a timeline ID that this member has
 *      reserved in the lease.
 *  (5) The position in the lease is that of a primary.  Until a site that took
 *      over has one, it remains that of the previous site.
 *
 * fence_plan.c decides the fence.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "ha/internal.h"

#define ECHO_MS 1000 /* by then the view of the witness shows a confirmed write */

/* Does the configuration make this member follow the site lease? */
bool
ha_site_obeys(const HaNode *node)
{
	return node->settings.multisite.is_enabled &&
		   node->settings.multisite.mode != SITE_MODE_OBSERVE;
}

/* Is this the only member of its site that may write the lease? */
bool
ha_site_leads(const HaNode *node)
{
	return node->view.is_loaded && !ha_lease_is_over(node) && !node->lease.is_giving_away &&
		   (node->lease.is_held ? ha_sees_lease(node) : ha_outlives_dcs_lease(node));
}

/* Does the view still show the text that a confirmed write has just replaced? */
static bool
awaits_echo(const HaNode *node)
{
	const HaSite *site = &node->site;

	return site->confirmed_ms != 0 && site->watch.hash == site->sent_base &&
		   node->now_ms < site->confirmed_ms + ECHO_MS;
}

/* Is it known that another site is the primary one? */
static bool
is_replaced(const HaNode *node)
{
	const HaSite *site = &node->site;

	if (awaits_echo(node))
		return false;
	if (site->standing == SITE_MISSING)
		return site->known_term != 0 && !ha_site_is_own(node, site->known_site);
	return site->standing == SITE_OTHER;
}

/* The latest deadline that the site lease allows the fence; HA_DEADLINE_NEVER = any. */
int64_t
ha_site_fence_limit_ms(const HaNode *node)
{
	if (node->site.is_bound)
		return node->site.hold.deadline_ms;
	return is_replaced(node) && node->site.witness.lease.system_identifier != 0 ? 0
																				: HA_DEADLINE_NEVER;
}

/* May the fence be without a deadline in a pause?  Invariant (3). */
bool
ha_site_allows_pause(const HaNode *node)
{
	const HaSite *site = &node->site;

	if (ha_site_fence_limit_ms(node) == HA_DEADLINE_NEVER || site->hold.is_pause_confirmed)
		return true;
	return ha_fence_is_unlimited(node) && !is_replaced(node) &&
		   !node->settings.is_standby_cluster && (!node->has_postgres || ha_is_primary(node)) &&
		   (site->standing != SITE_OURS || site->witness.lease.is_paused);
}

/* The timeline ID that this member has reserved in the lease and can still use; 0 = none. */
uint32_t
ha_site_claimed_timeline(const HaNode *node)
{
	uint32_t claim = node->site.hold.timeline;

	if (claim == 0 || claim < node->site.witness.lease.claimed_timeline ||
		claim <= node->postgres.newest_timeline || claim <= ha_own_timeline(node))
		return 0;
	return claim == node->seen.claimed_timeline || claim > ha_highest_timeline(node) ? claim : 0;
}

/* Invariant (1). */
static void
drop_hold(HaNode *node)
{
	memset(&node->site.hold, 0, sizeof(node->site.hold));
	memset(&node->site.sent, 0, sizeof(node->site.sent));
}

/*
 * Must a member that does not obey the lease depend on it anyway?  The other
 * site relies on the fence until the lease has told it not to.  Without the key
 * "site", a standby may belong to a standby site whose DCS has lost its data.
 */
static bool
is_bound_by_role(const HaNode *node)
{
	if (node->site.mirror.exists)
		return !node->site.mirror.is_unfenced;
	return node->settings.multisite.is_enabled && node->has_postgres &&
		   !(ha_is_running(node) ? ha_is_primary(node) : ha_was_primary(node));
}

/* Update the state from what is known now.  Called in each step, before the fence is set. */
void
ha_site_look(HaNode *node)
{
	HaSite *site = &node->site;
	bool is_enabled = node->settings.multisite.is_enabled;

	/* a fence that is open already keeps its deadline, which is not prolonged */
	if (is_enabled && !site->was_enabled && !ha_fence_is_unlimited(node))
		site->hold.deadline_ms = ha_max(node->lease.fence_ms, node->lease.left_fence_ms);
	site->was_enabled = is_enabled;
	if (!is_enabled)
		site->witness.is_loaded = false;
	if (ha_site_obeys(node) || node->view.is_loaded)
		site->is_bound = ha_site_obeys(node) || is_bound_by_role(node);
	if (node->postgres.is_observed)
		site->observed_ms = node->now_ms;
	if (ha_lease_is_over(node) && node->now_ms >= node->lease.left_fence_ms)
		drop_hold(node);
	ha_site_judge_standing(node);
	ha_site_look_at_mark(node);
	if (is_replaced(node))
	{
		/* not what was sent: that may be a takeover */
		memset(&site->hold, 0, sizeof(site->hold));
		site->is_offering = false;
	}
	if (ha_is_primary(node))
		site->hold.timeline = 0;
	/* invariant (4) */
	if (site->is_bound && node->seen.claimed_timeline != ha_site_claimed_timeline(node) &&
		!node->promotion.is_running)
		node->seen.claimed_timeline = 0;
	ha_wake(node, site->hold.deadline_ms);
}

/* Is this standby short of the WAL with which its site took over? */
static bool
lacks_needed_wal(const HaNode *node)
{
	const SiteLease *lease = &node->site.witness.lease;

	if (node->site.standing != SITE_OURS || lease->is_promoted || lease->needed_lsn == 0 ||
		!ha_is_running(node) || ha_is_primary(node) || ha_own_timeline(node) > lease->timeline)
		return false;
	return ha_own_timeline(node) < lease->timeline || ha_own_position(node) < lease->needed_lsn;
}

/* Is the primary stalled, with no candidate in its site but one in the other? */
static bool
is_stalled_alone(const HaNode *node)
{
	const HaSite *site = &node->site;
	const SiteReport *other = sites_other_report(&site->witness, node->settings.multisite.name);

	return node->postgres.hang[0] != '\0' && !node->settings.is_paused && !ha_has_candidate(node) &&
		   !node->postgres.is_full_of_kept_wal && !node->postgres.is_full_like_predecessor &&
		   site->standing == SITE_OURS && other != NULL && other->can_take_over &&
		   other->mode == SITE_MODE_AUTOMATIC && other->at_ms > node->wall_ms - other->ttl_ms;
}

/* Must the leader of the primary site let the lease expire?  If so, *verdict says why. */
bool
ha_site_cannot_renew(const HaNode *node, SiteVerdict *verdict)
{
	const SiteLease *lease = &node->site.witness.lease;
	uint32_t own = ha_own_timeline(node);
	bool is_planned = node->goal == HA_GOAL_SITE_SWITCHOVER || node->goal == HA_GOAL_SWITCHOVER ||
					  node->site.is_offering;

	if (ha_is_outdated(node) || (ha_is_primary(node) && own != 0 && own < lease->timeline &&
								 lease->next_identifier != ha_site_system_identifier(node)))
		return ha_site_say(
			verdict, true, "site-outdated",
			"this primary is on timeline %u, but a later one has accepted writes; to "
			"discard those, run: patroni_ctl site-failover --other-site-is-off",
			own);
	if (lacks_needed_wal(node))
		return ha_site_say(
			verdict, true, "site-lacks-wal",
			"this member lacks WAL up to %X/%X on timeline %u, with which its site took "
			"over; start a member that has it, or run: patroni_ctl site-failover "
			"--other-site-is-off",
			LSN_ARGS(lease->needed_lsn), lease->timeline);
	if (!is_planned && is_stalled_alone(node))
		return ha_site_say(verdict, true, "site-stalled",
						   "not renewing the site lease, so that the other site takes over: %s",
						   node->postgres.hang);
	if (!ha_is_running(node) && node->seen.down_since_ms != 0 && !is_planned &&
		!node->settings.is_paused &&
		node->now_ms >= node->seen.down_since_ms + node->settings.primary_start_timeout_ms +
							(node->goal == HA_GOAL_RESTART ? lease->ttl_ms : 0))
		return ha_site_say(verdict, true, "site-down",
						   "not renewing the site lease: PostgreSQL has been down for longer than "
						   "primary_start_timeout");
	return false;
}

/* Invariant (5). */
static void
describe_position(const HaNode *node, SiteLease *next)
{
	const HaPostgres *postgres = &node->postgres;
	int64_t observed_ms = ha_max(node->site.observed_ms, node->seen.born_ms);

	if (next->system_identifier == 0)
		next->system_identifier = ha_site_system_identifier(node);
	if (next->system_identifier == 0)
		return;
	if (ha_is_primary(node) && postgres->timeline != 0 && postgres->flush_lsn != 0)
	{
		if (postgres->timeline != next->timeline || postgres->flush_lsn > next->lsn)
			next->lsn = postgres->flush_lsn;
		next->timeline = postgres->timeline;
		next->is_promoted = true;
		next->needed_lsn = 0;
	}
	else if (!ha_is_running(node) && ha_was_primary(node) &&
			 postgres->checkpoint_timeline == next->timeline &&
			 postgres->checkpoint_lsn > next->lsn)
		next->lsn = postgres->checkpoint_lsn;
	if (ha_is_primary(node) && postgres->is_observed)
		next->is_lsn_stale = false;
	else if (ha_is_primary(node) && node->now_ms >= observed_ms + next->ttl_ms / 2)
		next->is_lsn_stale = true;
}

/* The member that the lease must name as unfenced; "" = none.  Borrowed. */
static const char *
unfenced_name(const HaNode *node)
{
	const HaSite *site = &node->site;
	const char *name = ha_site_unfenced_member(node);
	const char *shown = site->standing == SITE_OURS ? site->witness.lease.unfenced : "";

	if (name[0] != '\0')
		return name;
	/* a member that returns is not fenced while the key "site" says so, or may be about to */
	if (site->mirror.is_unfenced)
		return shown[0] != '\0' ? shown : node->settings.name;
	return ha_is_pending(node, FOR_SITE_MIRROR) ? shown : "";
}

/* A lease that is written again supersedes what an earlier witness or a backup still has. */
static uint64_t
next_generation(const HaNode *node)
{
	const HaSite *site = &node->site;
	const SiteReport *other = sites_other_report(&site->witness, node->settings.multisite.name);
	uint64_t known = site->witness.lease.generation;

	if (site->mirror.generation > known)
		known = site->mirror.generation;
	if (other != NULL && other->generation > known)
		known = other->generation;
	return site->standing == SITE_MISSING && site->mirror.exists ? known + 1 : known;
}

/* Fill *next with the lease as this member would write it now, within the current term. */
void
ha_site_begin_lease(const HaNode *node, SiteLease *next)
{
	const HaSite *site = &node->site;
	const HaSettings *settings = &node->settings;

	memcpy(next, &site->witness.lease, sizeof(*next));
	ha_name_copy(next->site, sizeof(next->site), settings->multisite.name);
	ha_name_copy(next->member, sizeof(next->member), settings->name);
	next->generation = next_generation(node);
	next->witness_id = site->witness.id;
	ha_site_addresses(node, next->host, next->port);
	next->has_slot =
		settings->use_slots &&
		(site->mirror.has_slot || sites_other_report(&site->witness, next->site) != NULL);
	next->is_paused = settings->is_paused || ha_fence_is_unlimited(node) ||
					  node->view.status.paused_leader[0] != '\0';
	ha_name_copy(next->unfenced, sizeof(next->unfenced), unfenced_name(node));
	ha_site_describe_mark(node, next);
	ha_slots_describe_site(node, next);
	describe_position(node, next);
	ha_site_describe_switchover(node, next);
}

static bool
needs_timeline(const HaNode *node)
{
	return ha_is_running(node) && !ha_is_primary(node) && !node->promotion.is_running &&
		   ha_own_timeline(node) != 0 && ha_site_claimed_timeline(node) == 0;
}

/* Record the IDs that this site knows to be used.  Returns a new one for a promotion, or 0. */
static uint32_t
reserve_timelines(const HaNode *node, SiteLease *next, bool is_wanted)
{
	const SiteReport *other = sites_other_report(&node->site.witness, next->site);
	int64_t highest = ha_max(next->claimed_timeline, node->site.watch.highest_timeline);

	if (next->system_identifier == 0)
		return 0;
	highest = ha_max(ha_max(highest, ha_highest_timeline(node)),
					 ha_max(ha_own_timeline(node), node->postgres.newest_timeline));
	if (other != NULL && other->system_identifier == next->system_identifier)
		highest = ha_max(highest, other->timeline);
	next->claimed_timeline = (uint32_t) highest;
	if (!is_wanted || highest >= UINT32_MAX - 1)
		return 0;
	return ++next->claimed_timeline;
}

/* Write *next, if the lease is still the one in the view. */
void
ha_site_write_lease(HaNode *node, SiteLease *next, const char *rule, const char *because)
{
	HaSite *site = &node->site;
	const SiteLease *shown = &site->witness.lease;
	bool is_new_term = next->term != shown->term;
	uint32_t claim =
		reserve_timelines(node, next, needs_timeline(node) && (site->is_bound || is_new_term));

	next->number = site->watch.highest_number + 1;
	/* invariant (2) */
	next->ttl_ms = ha_max(node->settings.multisite.ttl_ms,
						  ha_max(site->hold.deadline_ms + ha_margin_ms(shown->ttl_ms),
								 is_new_term ? 0 : site->watch.since_ms + shown->ttl_ms) -
							  node->now_ms);
	site->is_sent_offer = next->offered_to[0] != '\0';
	site->sent_base = site->watch.hash;
	site->confirmed_ms = 0;
	site->sent = (SiteHold){
		.deadline_ms = node->now_ms + next->ttl_ms - ha_margin_ms(next->ttl_ms),
		.renewed_ms = node->now_ms,
		.term = next->term,
		.timeline = claim != 0 ? claim : site->hold.timeline,
		.is_pause_confirmed = next->is_paused,
	};
	/* invariant (3) */
	site->hold.is_pause_confirmed &= next->is_paused;
	if (site->is_sent_offer)
	{
		site->is_offering = true;
		drop_hold(node);
		site->sent.renewed_ms = node->now_ms;
		ha_move_fence(node, FENCE_NARROWING);
	}
	ha_site_put_witness(node, SITE_KEY_LEASE, site_lease_to_text(next), rule, because);
}

/* Take the reply to a write of the lease. */
void
ha_site_replied(HaNode *node, const HaReply *reply)
{
	HaSite *site = &node->site;

	if (reply->outcome != HA_OUTCOME_DONE)
		return;
	site->hold = site->sent;
	site->confirmed_ms = node->now_ms;
	site->is_offering = site->is_sent_offer;
}

/* Does *next say something new, apart from the WAL position? */
static bool
has_news(const SiteLease *next, const SiteLease *shown)
{
	return next->timeline != shown->timeline || next->is_promoted != shown->is_promoted ||
		   next->is_paused != shown->is_paused || next->has_slot != shown->has_slot ||
		   strcmp(next->user_slots, shown->user_slots) != 0 ||
		   next->is_lsn_stale != shown->is_lsn_stale ||
		   next->system_identifier != shown->system_identifier ||
		   !site_mark_equals(&next->mark, &shown->mark) ||
		   (next->unfenced[0] == '\0') != (shown->unfenced[0] == '\0') ||
		   strcmp(next->offered_to, shown->offered_to) != 0 ||
		   strcmp(next->refused_id, shown->refused_id) != 0;
}

static void
renew(HaNode *node)
{
	HaSite *site = &node->site;
	int64_t due_ms = site->hold.renewed_ms + ha_site_interval_ms(node);
	SiteLease next;

	/* after a restore the other site may hold a deadline that the witness has lost */
	if (site->watch.is_rolled_back && node->now_ms >= site->hold.deadline_ms &&
		node->now_ms < ha_site_expiry_ms(node))
	{
		ha_wake(node, ha_site_expiry_ms(node));
		return;
	}
	ha_site_begin_lease(node, &next);
	if (site->hold.renewed_ms == 0 || node->now_ms >= due_ms || site->watch.is_rolled_back ||
		has_news(&next, &site->witness.lease) ||
		(site->is_offering && next.offered_to[0] == '\0') ||
		(site->is_bound && needs_timeline(node) && next.system_identifier != 0 &&
		 next.claimed_timeline < UINT32_MAX - 1))
		ha_site_write_lease(node, &next, "site-renew", "renewing the site lease");
	else
		ha_wake(node, due_ms);
}

/* Write to the witness and to the local mirror what is due.  Called in each step. */
void
ha_site_act(HaNode *node)
{
	HaSite *site = &node->site;
	SiteVerdict verdict;

	if (!node->settings.multisite.is_enabled)
		return;
	if (awaits_echo(node))
		ha_wake(node, site->confirmed_ms + ECHO_MS);
	else if (site->standing >= SITE_MISSING && node->has_postgres &&
			 ha_is_ready(node, FOR_SITE_LEASE))
	{
		if (site->standing == SITE_OURS && ha_site_leads(node) &&
			!ha_site_cannot_renew(node, &verdict) && !ha_site_is_chosen(node))
			renew(node);
		else
			ha_site_take_over(node);
	}
	ha_site_publish(node);
	ha_site_log(node);
}

static bool
has_member_with_needed_wal(const HaNode *node)
{
	const SiteLease *lease = &node->site.witness.lease;

	for (int i = 0; i < node->view.n_members; i++)
	{
		const Member *member = &node->view.members[i];

		if (ha_is_candidate(node, member) && member->timeline == lease->timeline &&
			member->xlog_location >= lease->needed_lsn)
			return true;
	}
	return false;
}

/* What the tables ask about the sites. */
HaFacts
ha_site_facts(HaNode *node)
{
	const HaSite *site = &node->site;
	bool is_following = site->mirror.exists && !site->mirror.is_primary;
	HaFacts facts = 0;

	if (node->now_ms >= ha_site_fence_limit_ms(node) && !ha_site_allows_pause(node))
		facts |= HA_FACT(SITE_BLOCKS);
	else if (site->is_bound && !ha_is_primary(node) &&
			 (ha_site_claimed_timeline(node) == 0 || lacks_needed_wal(node)))
		facts |= HA_FACT(SITE_BLOCKS);
	if (!node->settings.multisite.is_enabled)
		return facts;
	if (node->postgres.is_observed && lacks_needed_wal(node) && has_member_with_needed_wal(node))
		facts |= HA_FACT(SITE_WAL_ELSEWHERE);
	if (site->is_superseded)
		facts |= HA_FACT(SITE_SUPERSEDED);
	if (ha_site_switchover_is_requested(node))
		facts |= HA_FACT(SITE_REQUEST);
	/* the standby site only copies, which needs no bootstrap section */
	if (is_following && node->settings.is_standby_cluster)
		facts |= HA_FACT(MAY_BOOTSTRAP);
	else if (site->standing != SITE_OURS || site->witness.lease.system_identifier != 0 ||
			 node->settings.is_standby_cluster)
		facts |= HA_FACT(SITE_UNDECIDED);
	return facts;
}

static const Field saved_fields[] = {
	FIELD(HaSite, watch.hash),
	FIELD(HaSite, watch.since_ms),
	FIELD(HaSite, watch.number),
	FIELD(HaSite, watch.highest_number),
	FIELD(HaSite, watch.highest_timeline),
	FIELD(HaSite, watch.is_rolled_back),
	FIELD(HaSite, watch.heard_again_ms),
	FIELD(HaSite, hold.deadline_ms),
	FIELD(HaSite, hold.renewed_ms),
	FIELD(HaSite, hold.term),
	FIELD(HaSite, hold.timeline),
	FIELD(HaSite, hold.is_pause_confirmed),
	FIELD(HaSite, is_silent),
	FIELD(HaSite, silent_since_ms),
	FIELD(HaSite, was_enabled),
	FIELD(HaSite, is_bound),
	FIELD(HaSite, is_offering),
	FIELD(HaSite, is_superseded),
	FIELD(HaSite, request_id),
	FIELD(HaSite, refusal),
};

/* Add the state to "all".  False: out of memory. */
bool
ha_site_save(const HaNode *node, json_t *all)
{
	json_t *saved;

	if (!node->site.was_enabled && !node->site.is_bound)
		return true;
	saved = json_pack("{}");
	return json_object_set_new(all, "site", saved) == 0 &&
		   fields_to_json(saved, &node->site, saved_fields, N_FIELDS(saved_fields));
}

/*
 * Take the state over from "all", which may be NULL.  Without one, ha_site_look()
 * keeps the deadline of the fence that the other process has left.
 */
void
ha_site_load(HaNode *node, const json_t *all)
{
	HaSite *site = &node->site;
	const char *logged_rule = site->logged_rule;

	memset(site, 0, sizeof(*site));
	site->logged_rule = logged_rule;
	fields_from_json(site, saved_fields, N_FIELDS(saved_fields), json_object_get(all, "site"));
	if (site->hold.renewed_ms > node->seen.born_ms ||
		site->hold.deadline_ms > node->seen.born_ms + HA_TTL_MAX_MS)
		drop_hold(node);
	if (site->watch.since_ms <= 0 || site->watch.since_ms > node->seen.born_ms ||
		site->watch.heard_again_ms > node->seen.born_ms)
		memset(&site->watch, 0, sizeof(site->watch));
	/* the host reports a silence anew */
	ha_site_take_reachable(node, true);
}
