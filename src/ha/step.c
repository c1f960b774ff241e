/*-------------------------------------------------------------------------
 *
 * step.c
 *      One step of the engine: take in what happened, gather the facts,
 *      decide by the tables, carry out.
 *
 * Everything a step knows of the world is in the node; everything it wants
 * of the world is in the list of actions.  See ha.h.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ha/internal.h"

/* A node that knows nothing yet; NULL without memory. */
HaNode *
ha_node_create(HaHome home)
{
	HaNode	   *node = calloc(1, sizeof(*node));

	if (node == NULL)
		return NULL;
	node->home = home;
	cluster_view_init(&node->view);
	node->report.role = ROLE_UNINITIALIZED;
	node->report.announced_role = ROLE_UNINITIALIZED;
	node->report.state = MEMBER_STOPPED;
	node->report.decision.rule = "starting-up";
	snprintf(node->report.decision.because, sizeof(node->report.decision.because), "starting up");
	return node;
}

/* Free a node; NULL is fine. */
void
ha_node_free(HaNode *node)
{
	if (node == NULL)
		return;
	cluster_view_free(&node->view);
	ha_sync_forget(node);
	free(node->published.member_text);
	free(node->sent.member_text);
	free(node->sent.status_text);
	ha_slots_free(node);
	ha_postgres_free(&node->postgres);
	ha_settings_free(&node->settings);
	free(node);
}

/* --- what happened --- */

static void
remember_peer(HaNode *node, const Member *member)
{
	HaKnownPeer *peer = NULL;

	for (int i = 0; i < node->n_peers; i++)
		if (strcmp(node->peers[i].name, member->name) == 0)
			peer = &node->peers[i];
	if (peer == NULL && node->n_peers < CLUSTER_MEMBERS_MAX)
		peer = &node->peers[node->n_peers++];
	if (peer == NULL)
		return;
	ha_name_copy(peer->name, sizeof(peer->name), member->name);
	ha_name_copy(peer->api_url, sizeof(peer->api_url), member->api_url);
}

/*
 * Members vanish from the store together with the leader when their leases
 * run out in one outage; so the peers of the last view with a leader are
 * asked as well.
 */
static void
remember_peers(HaNode *node)
{
	if (node->view.has_leader)
		node->n_peers = 0;
	for (int i = 0; i < node->view.n_members; i++)
		remember_peer(node, &node->view.members[i]);
}

/* A claim of ours counts when the store shows it as the newest of all. */
static void
look_for_claim(HaNode *node)
{
	const ClusterView *view = &node->view;
	const TakenTimeline *newest = NULL;

	for (int i = 0; i < view->n_taken; i++)
		if (newest == NULL || view->taken[i].timeline > newest->timeline)
			newest = &view->taken[i];
	node->seen.claimed_timeline = 0;
	if (newest != NULL && strcmp(newest->name, node->settings.name) == 0 &&
		newest->timeline > cluster_timeline(view) &&
		newest->parent == node->postgres.timeline)
		node->seen.claimed_timeline = newest->timeline;
}

/*
 * Remember which ids are taken, as a member may vanish with its key.  A Patroni
 * member claims nothing: one that got the leader key as a standby may have been
 * promoted before it is seen again, or never be.
 */
static void
note_timelines(HaNode *node)
{
	const ClusterView *view = &node->view;
	const Member *leader = node->has_settings ? ha_leader_member(node) : NULL;

	for (int i = 0; i < view->n_members; i++)
		if (view->members[i].timeline > node->noted.timeline)
			node->noted.timeline = view->members[i].timeline;
	if (leader != NULL && leader->state == MEMBER_RUNNING && leader->role == ROLE_REPLICA &&
		leader->timeline != 0 && leader->timeline == node->noted.timeline &&
		leader->timeline < UINT32_MAX && !node->settings.is_standby_cluster)
		node->noted.timeline++;
}

static void
take_view(HaNode *node, const ClusterView *view)
{
	ClusterView copy;
	bool		is_changed;

	if (!cluster_view_copy(&copy, view))
	{
		node->out->is_incomplete = true;
		return;
	}
	is_changed = copy.has_leader != node->view.has_leader || strcmp(copy.leader, node->view.leader) != 0;
	if (is_changed)
		node->seen.leader_since_ms = node->view.is_loaded && copy.has_leader ? node->now_ms : 0;
	/* what failed with one leader need not wait with the next, or with none */
	if (is_changed && (node->failure.task == HA_TASK_CHECK_DIVERGENCE ||
					   node->failure.task == HA_TASK_REWIND || node->failure.task == HA_TASK_BASEBACKUP))
		node->failure.retry_ms = 0;
	cluster_view_free(&node->view);
	node->view = copy;
	remember_peers(node);
	note_timelines(node);
	if (node->has_settings)		/* else it is not known who we are */
	{
		ha_hide_namesake(node);
		ha_lease_from_view(node);
	}
	if (node->view.has_leader && node->race.purpose == RACE_LEADER)
		node->race.purpose = RACE_NONE;
	if (node->view.has_leader)
		node->successor[0] = '\0';
}

static void
take_postgres(HaNode *node, const HaPostgres *postgres)
{
	bool		was_primary = ha_is_primary(node);
	bool		is_first = !node->has_postgres;

	if (postgres->received_lsn > node->postgres.received_lsn)
		node->noted.wal_came_ms = node->now_ms;
	ha_postgres_copy(&node->postgres, postgres);
	node->has_postgres = true;
	ha_origin_seen(node);
	if (ha_is_primary(node))
	{
		if (node->promotion.is_running)
		{
			ha_log(node, 1, "promoted", "promoted to primary on timeline %u after %lld ms",
				   postgres->timeline, (long long) (node->now_ms - node->promotion.asked_ms));
			if (node->seen.claimed_timeline != 0 && postgres->timeline != 0 &&
				postgres->timeline != node->seen.claimed_timeline)
				ha_log(node, 2, "timeline-differs", "PostgreSQL chose timeline %u instead of %u",
					   postgres->timeline, node->seen.claimed_timeline);
			node->seen.claimed_timeline = 0;
			node->sync.promoted_ms = node->now_ms;
		}
		node->promotion.is_running = false;
		if (!was_primary || is_first)
			node->needs_checkpoint = postgres->checkpoint_timeline != 0 &&
				postgres->checkpoint_timeline < postgres->timeline;
	}
	if (postgres->server == HA_SERVER_STOPPED || postgres->server == HA_SERVER_STARTING)
	{
		/* also after a restart of its processes: the signal went to a startup process that is gone */
		node->promotion.is_running = false;
		if (node->seen.down_since_ms == 0)
			node->seen.down_since_ms = node->now_ms;
	}
	else
	{
		/* a start that is stopped for taking too long stays timed out */
		if (postgres->server != HA_SERVER_STOPPING)
			node->seen.down_since_ms = 0;
		node->crash_gave_lead_ms = 0;
		node->seen.is_wal_end_known = false;
	}
	if (ha_is_running(node) && postgres->is_in_recovery && !postgres->is_streaming)
	{
		if (node->seen.stream_lost_ms == 0)
			node->seen.stream_lost_ms = node->now_ms;
	}
	else
	{
		node->seen.stream_lost_ms = 0;
		if (postgres->is_streaming)
			node->repair.n_failures = 0;
	}
	/* goals that the observed server has reached */
	if (node->home == HA_HOME_SUPERVISOR && node->task == HA_TASK_NONE)
	{
		if (node->goal == HA_GOAL_DEMOTE &&
			(postgres->server == HA_SERVER_STOPPED ||
			 (ha_is_running(node) && postgres->is_in_recovery && !node->promotion.is_running)))
			ha_clear_goal(node);
		if (node->goal == HA_GOAL_REPAIR &&
			(postgres->server == HA_SERVER_STOPPED || postgres->is_streaming ||
			 ha_is_primary(node)))
			ha_clear_goal(node);
		if (node->goal == HA_GOAL_SWITCHOVER && ha_is_running(node) && postgres->is_in_recovery)
			ha_clear_goal(node);
	}
}

/* The view may still show our leader key for a moment after it has gone. */
static void
forget_own_leader_key(HaNode *node)
{
	if (!cluster_is_leader(&node->view, node->settings.name))
		return;
	node->view.has_leader = false;
	node->view.leader[0] = '\0';
}

/* Is the server down without a stop of ours, and was it a primary, or is there no telling? */
static bool
is_primary_down(const HaNode *node)
{
	return node->postgres.server == HA_SERVER_STOPPED && node->goal == HA_GOAL_NONE &&
		(ha_was_primary(node) || node->postgres.data == HA_DATA_UNREADABLE ||
		 node->postgres.data == HA_DATA_EMPTY) && !node->is_bootstrapping;
}

static void
take_reply(HaNode *node, const HaInput *input)
{
	HaOutcome	outcome = input->reply.outcome;
	HaPurpose	purpose = ha_reply_purpose(node, input->reply.id, outcome);
	bool		is_done = outcome == HA_OUTCOME_DONE;
	bool		is_refused = outcome == HA_OUTCOME_LOST_RACE;

	if (is_done && (purpose == FOR_RENEW || purpose == FOR_ACQUIRE))
		ha_lease_granted(node, purpose, input->reply.lease_ms, input->reply.session_ms);
	switch (purpose)
	{
		case FOR_RENEW:
			if (is_done)
			{
				node->lease.has_renewed = true;
				node->lease.renewed_ms = input->reply.sent_at_ms;
				/* a view that shows another leader is newer than the renewal */
				if (node->lease.is_renewing && input->reply.id > node->lease.released_id &&
					(node->lease.is_held || cluster_is_leader(&node->view, node->settings.name)))
					ha_lease_got(node, FOR_RENEW, input->reply.sent_at_ms, input->reply.version);
			}
			else if (is_refused && input->reply.id > node->lease.acquired_id)
			{
				/*
				 * One sent before the lease was acquired may be about the session
				 * before; if not, the next one says so, and the fence ends as ever.
				 */
				if (node->lease.is_renewing)
					ha_lease_lost(node, input->reply.session_lost ? "the lease has expired in the DCS"
								  : "another member owns the leader key");
				if (input->reply.session_lost)
				{
					/* the key went with the lease, even if the view lags */
					forget_own_leader_key(node);
					node->lease.has_renewed = false;
					free(node->published.member_text);
					node->published.member_text = NULL;
					node->pending[FOR_RENEW].next_try_ms = 0;
				}
			}
			break;
		case FOR_ACQUIRE:
			if (is_done && node->view.is_loaded && input->reply.version != 0 &&
				node->view.revision >= input->reply.version &&
				!cluster_is_leader(&node->view, node->settings.name))
				ha_log(node, 2, "lease-gone", "lost the leader lock: the leader key was removed before the DCS confirmed it");
			else if (is_done)
			{
				ha_lease_got(node, FOR_ACQUIRE, input->reply.sent_at_ms, input->reply.version);
				node->lease.acquired_id = input->reply.id;
				ha_log(node, 1, "lease-acquired", "acquired the leader lock");
			}
			node->race.purpose = RACE_NONE;
			break;
		case FOR_RELEASE:
			if (is_done || is_refused)
			{
				forget_own_leader_key(node);
				node->lease.version = 0;
				node->lease.is_held = false;
				node->lease.is_giving_away = false;
				node->lease.released_id = node->next_id;
				node->report.has_led_down = is_primary_down(node);
				ha_log(node, 1, "lease-released", "released the leader lock");
				/* else it is what starts the server again: "follow-successor", "follow-taker" */
				if (node->goal == HA_GOAL_SWITCHOVER && !node->settings.is_paused && !node->is_handed_over)
					ha_clear_goal(node);
			}
			break;
		case FOR_MEMBER:
			if (is_done)
			{
				free(node->published.member_text);
				node->published.member_text = node->sent.member_text;
				node->sent.member_text = NULL;
				node->published.member_version = input->reply.version;
				ha_name_accepted(node);
			}
			else if (is_refused && !input->reply.session_lost)
				ha_name_refused(node);
			break;
		case FOR_STATUS:
			if (is_done)
				node->sent.confirmed_lsn = node->sent.status_lsn;
			else
			{
				free(node->sent.status_text);
				node->sent.status_text = NULL;
			}
			break;
		case FOR_INITIALIZE:
			if (node->is_deleting_claim)
			{
				node->is_deleting_claim = false;
				node->has_bootstrap_failed = !is_done && !is_refused;
			}
			else if (is_done && node->postgres.data == HA_DATA_EMPTY && !node->is_bootstrapping &&
				node->view.system_identifier[0] == '\0')
			{
				node->is_bootstrapping = true;
				node->is_post_bootstrapped = false;
			}
			break;
		case FOR_MEMBER_REQUEST:
			ha_command_reply(node, outcome);
			break;
		case FOR_SYNC:
			ha_sync_replied(node, outcome);
			break;
		case FOR_FAILSAFE:
			ha_failsafe_replied(node, outcome, input->reply.version);
			break;
		case FOR_FAILOVER:
		case FOR_HISTORY:
		case FOR_CONFIG:
		case FOR_TIMELINE:
		case FOR_COUNT:
			break;				/* the view will show it */
	}
}

/* Is what the home before us knew of a pause newer than what we know?  Not for long: versions may begin anew. */
static bool
was_paused_later(const HaNode *node)
{
	return node->mode.inherited.version > node->view.config_version &&
		node->now_ms < node->seen.born_ms + HA_WAS_PAUSED_MS;
}

/* The home before us said nothing but left the fence open, and what we have read may be older. */
static bool
was_left_open(const HaNode *node)
{
	return node->mode.inherited.is_fence_open && node->now_ms < node->seen.born_ms + HA_WAS_PAUSED_MS && !ha_has_caught_up(node);
}

/* The version of the configuration that says whether the cluster is paused; 0 = unknown. */
uint64_t
ha_pause_version(const HaNode *node)
{
	return was_paused_later(node) ? node->mode.inherited.version : node->view.config_version;
}

/*
 * Who pauses a cluster is told that it is paused when all members are; that is
 * what drives them.  A home that takes over right then has to know, even if its
 * own look at the store shows the time before: it would stop a server that it
 * shall leave alone.
 */
static void
settle_pause(HaNode *node)
{
	node->settings.is_paused = was_paused_later(node) ? node->mode.inherited.is_paused : node->mode.has_pause;
	node->mode.inherited.is_fence_open = was_left_open(node);
	/* likewise of a promotion of the cluster: it would demote the new primary */
	node->settings.is_standby_cluster = node->mode.has_standby_section &&
		!(was_paused_later(node) && node->mode.inherited.is_promoted) && !node->mode.inherited.is_fence_open;
}

static void
take_input(HaNode *node, const HaInput *input)
{
	switch (input->kind)
	{
		case HA_INPUT_TICK:
			break;
		case HA_INPUT_SETTINGS:
			if (!ha_settings_copy(&node->settings, input->settings))
				ha_log(node, 2, "settings", "out of memory: changes to slots and tags are not applied");
			node->has_settings = true;
			if (node->mode.has_pause && !node->settings.is_paused)
				node->mode.resumed_ms = node->now_ms;
			node->mode.has_pause = node->settings.is_paused;
			node->mode.has_standby_section = node->settings.is_standby_cluster;
			settle_pause(node);
			ha_slots_settings(node);
			if (node->view.is_loaded)
				ha_lease_from_view(node);
			break;
		case HA_INPUT_CLUSTER:
			take_view(node, input->view);
			break;
		case HA_INPUT_REACHABLE:
			if (!input->reachable.is_reachable && !node->dcs.is_silent)
				node->dcs.silent_since_ms = node->now_ms;
			if (input->reachable.is_reachable && node->dcs.is_silent)
				node->dcs.heard_again_ms = node->now_ms;
			node->dcs.is_silent = !input->reachable.is_reachable;
			break;
		case HA_INPUT_REPLY:
			take_reply(node, input);
			break;
		case HA_INPUT_POSTGRES:
			take_postgres(node, input->postgres);
			break;
		case HA_INPUT_PEER:
			if (input->peer->is_vote)
				ha_failsafe_voted(node, input->peer);
			else
				ha_peer_answered(node, input->peer);
			break;
		case HA_INPUT_TASK:
			ha_task_ended(node, input);
			break;
		case HA_INPUT_COMMAND:
			ha_command(node, input->command);
			break;
		case HA_INPUT_PROMISE:
			ha_failsafe_remember(node, input->promise.until_ms, input->promise.page_made_ms);
			break;
		case HA_INPUT_ASK_MEMBERS:
			ha_failsafe_wanted(node);
			break;
		case HA_INPUT_FENCE_LOST:
			break;
	}
}

/* --- what is in nobody's interest any more --- */

/* A bootstrap that failed leaves its claim behind: others wait for it to go. */
static void
take_back_claim(HaNode *node)
{
	if (!node->has_bootstrap_failed || !node->view.is_loaded)
		return;
	if (node->view.system_identifier[0] != '\0')
		node->has_bootstrap_failed = false;
	else if (ha_is_ready(node, FOR_INITIALIZE))
	{
		ha_name_copy(ha_request(node, FOR_INITIALIZE, HA_DELETE_KEY, "bootstrap-failed",
								"the bootstrap failed: another member can try")->key,
					 CLUSTER_NAME_MAX, "initialize");
		node->is_deleting_claim = true;
	}
}

/* Goals that need a leader end when there is none, or this member could not become one. */
static void
drop_goal(HaNode *node)
{
	bool		is_leaderless = node->view.is_loaded && !node->dcs.is_silent &&
		!node->view.has_leader;

	if (node->home != HA_HOME_SUPERVISOR || node->task != HA_TASK_NONE)
		return;
	if (node->goal == HA_GOAL_REPAIR &&
		(node->settings.is_paused || (node->view.is_loaded && ha_reference(node) == NULL)))
	{
		ha_log(node, 1, "repair-off", "%s", node->settings.is_paused ?
			   "canceling the timeline check: the cluster is paused" : "canceling the timeline check: there is no leader to compare with");
		/* this home's view may lag behind the one that asked for it: soon again, not at once */
		node->repair.n_failures = 0;
		node->repair.next_ms = node->now_ms + HA_TASK_RETRY_MIN_MS;
		ha_clear_goal(node);
	}
	if (node->goal == HA_GOAL_REINIT && is_leaderless && node->lease.free_since_ms != 0 &&
		node->postgres.server == HA_SERVER_STOPPED && node->postgres.data != HA_DATA_EMPTY)
	{
		int64_t		until_ms = node->lease.free_since_ms + node->settings.ttl_ms;

		if (node->now_ms < until_ms)
			ha_wake(node, until_ms);
		else
			ha_reinit_off(node, "there is no leader to clone");
	}
}

/*
 * How long others wait for the candidate of a request counts from when nobody
 * led first, not from each time that nobody does: a candidate may get the
 * lease, and give it back unpromoted, again and again.  With a leader that is
 * a primary it is over.
 */
static void
note_patience(HaNode *node)
{
	const ClusterView *view = &node->view;
	const Member *leader = ha_leader_member(node);

	if (!view->failover.exists || (leader != NULL && (leader->role == ROLE_PRIMARY || leader->role == ROLE_STANDBY_LEADER)))
		node->seen.patience_version = 0;
	else if (node->lease.free_since_ms != 0 && node->seen.patience_version != view->failover.version &&
			 ha_request_is_due(node))
	{
		node->seen.patience_version = view->failover.version;
		node->noted.patience_since_ms = node->now_ms;
	}
}

/* --- what this node is --- */

static MemberState
state_of(const HaNode *node)
{
	switch (node->task)
	{
		case HA_TASK_INITDB:
			return MEMBER_INITDB;
		case HA_TASK_BASEBACKUP:
			return MEMBER_CREATING_REPLICA;
		case HA_TASK_STOP:
			return node->goal == HA_GOAL_RESTART ? MEMBER_RESTARTING : MEMBER_STOPPING;
		case HA_TASK_START_PRIMARY:
		case HA_TASK_START_STANDBY:
			return node->goal == HA_GOAL_RESTART ? MEMBER_RESTARTING : MEMBER_STARTING;
		default:
			break;
	}
	switch (node->postgres.server)
	{
		case HA_SERVER_RUNNING:
			return MEMBER_RUNNING;
		case HA_SERVER_STARTING:
			return MEMBER_STARTING;
		case HA_SERVER_STOPPING:
			return MEMBER_STOPPING;
		default:
			break;
	}
	if (node->failure.task == HA_TASK_START_PRIMARY || node->failure.task == HA_TASK_START_STANDBY)
		return MEMBER_START_FAILED;
	if (node->postgres.data == HA_DATA_PRESENT && !node->postgres.is_standby_configured &&
		!node->postgres.has_backup_label && node->postgres.control_state == HA_CONTROL_IN_PRODUCTION)
		return MEMBER_CRASHED;
	return MEMBER_STOPPED;
}

static MemberRole
role_of(const HaNode *node)
{
	if (!node->has_postgres || node->postgres.data == HA_DATA_EMPTY ||
		node->postgres.data == HA_DATA_UNKNOWN)
		return ROLE_UNINITIALIZED;
	if (ha_is_primary(node))
		return ROLE_PRIMARY;
	if (node->promotion.is_running)
		return ROLE_PROMOTED;
	if (node->goal == HA_GOAL_SWITCHOVER || node->goal == HA_GOAL_DEMOTE)
		return ROLE_DEMOTED;
	if (node->settings.is_standby_cluster && node->lease.is_held)
		return ROLE_STANDBY_LEADER;
	if (node->postgres.server == HA_SERVER_STOPPED && node->lease.is_held &&
		!node->postgres.is_standby_configured)
		return ROLE_PRIMARY;
	return ROLE_REPLICA;
}

/*
 * Scripts hold addresses for a primary.  When its server is down and stays so,
 * they hear at once that it has lost the lease, not when it can be started.  The
 * role is "demoted", as with Patroni: there is no standby yet to send clients to.
 */
static void
announce_lost_lead(HaNode *node)
{
	HaAction   *action;

	if (!node->report.has_led_down)
		return;
	node->report.has_led_down = false;
	action = ha_add(node, HA_CALLBACK, "callback", "this member lost the leader lock while PostgreSQL is down");
	ha_name_copy(action->key, sizeof(action->key), "on_role_change");
	action->role = ROLE_DEMOTED;
	if (node->report.announced_role != ROLE_UNINITIALIZED)
		node->report.announced_role = ROLE_DEMOTED;
}

/* Patroni's callbacks: on_start first, on_role_change when the role changed. */
static void
announce(HaNode *node)
{
	MemberRole	role = node->report.role;
	HaAction   *action;

	announce_lost_lead(node);
	if (!ha_is_running(node) || (role != ROLE_PRIMARY && role != ROLE_REPLICA && role != ROLE_STANDBY_LEADER) ||
		node->is_bootstrapping || role == node->report.announced_role)
		return;
	action = ha_add(node, HA_CALLBACK, "callback", "the server is now a %s", member_role_name(role));
	ha_name_copy(action->key, sizeof(action->key),
				 node->report.announced_role == ROLE_UNINITIALIZED ? "on_start" : "on_role_change");
	action->role = role;
	node->report.announced_role = role;
}

/* --- the decision --- */

static const HaRule first_load = {
	"first-load", 0, 0, HA_DO_WAIT, "waiting for the first response from the DCS", HA_SAYS_BECAUSE
};
static const HaRule yielded = {
	"yield", 0, 0, HA_DO_WAIT, "handing control to the supervisor", HA_SAYS_BECAUSE
};

static const HaRule *
decide(HaNode *node, HaFacts facts)
{
	if (!node->view.is_loaded &&
		(!node->dcs.is_silent ||
		 node->now_ms < node->dcs.silent_since_ms + node->settings.retry_timeout_ms) &&
		node->task == HA_TASK_NONE)
	{
		ha_wake(node, node->seen.born_ms + node->settings.retry_timeout_ms);
		if (node->dcs.is_silent)
			ha_wake(node, node->dcs.silent_since_ms + node->settings.retry_timeout_ms);
		if (node->goal != HA_GOAL_SHUTDOWN)
			return &first_load;
	}
	if (node->home == HA_HOME_WORKER && node->goal != HA_GOAL_NONE)
	{
		ha_add(node, HA_YIELD, "yield", "%s", node->goal_because);
		return &yielded;
	}
	if (!ha_is_running(node) || node->goal != HA_GOAL_NONE || node->task != HA_TASK_NONE ||
		node->is_bootstrapping)
		return ha_match(ha_life_rules, facts);
	if ((facts & HA_FACT(STORE_SILENT)) != 0 &&
		(facts & (HA_FACT(PRIMARY) | HA_FACT(LEASE_OTHER))) !=
		(HA_FACT(PRIMARY) | HA_FACT(LEASE_OTHER)))
		return ha_match(ha_outage_rules, facts);
	if ((facts & HA_FACT(LEASE_MINE)) != 0 && (facts & HA_FACT(STANDBY_CLUSTER)) != 0)
		return ha_match(ha_standby_leader_rules, facts);
	if ((facts & (HA_FACT(LEASE_MINE) | HA_FACT(LEASE_UNSURE))) != 0)
		return ha_match(ha_leader_rules, facts);
	if ((facts & HA_FACT(LEASE_FREE)) != 0)
		return ha_match(ha_race_rules, facts);
	return ha_match(ha_follower_rules, facts);
}

/*
 * As long as a member may not lead it asks the others again and again.  Such
 * rounds are said once, until one of them ends in another way.
 */
static bool
is_same_round(HaNode *node, const HaRule *rule, HaFacts facts, const char *because)
{
	bool		is_race = (facts & HA_FACT(LEASE_FREE)) != 0 && !node->settings.is_paused;
	bool		is_same;

	if (is_race && rule->says == HA_SAYS_ROUND)
		return node->report.round_end[0] != '\0';
	is_same = strcmp(node->report.round_end, because) == 0;
	ha_name_copy(node->report.round_end, sizeof(node->report.round_end),
				 is_race && rule->then == HA_DO_WAIT ? because : "");
	return is_same;
}

/* The next comparison, and the pause before it, are said as seldom as what they bring. */
static bool
is_same_comparison(const HaNode *node, const HaRule *rule)
{
	if (rule->says == HA_SAYS_TASK)
		return ha_is_unclear_again(node, node->task);
	if (rule->says == HA_SAYS_FAILED_TASK)
		return ha_is_unclear_again(node, node->failure.task);
	return (rule->then == HA_DO_CHECK_DIVERGENCE || rule->then == HA_DO_CHECK_START) && node->run.n_unclear > 1;
}

/* Are these the same words, but for what was measured? */
static bool
is_same_sentence(const char *one, const char *other)
{
	size_t		length = strcspn(one, ":;");

	return strcspn(other, ":;") == length && memcmp(one, other, length) == 0;
}

static void
note_decision(HaNode *node, const HaRule *rule, HaFacts facts)
{
	HaDecision *decision = &node->report.decision;
	bool		is_same_rule = decision->rule != NULL && strcmp(decision->rule, rule->name) == 0;
	char		because[HA_REASON_MAX];
	int			level;

	ha_say_decision(node, rule, because);
	if (is_same_rule && strcmp(decision->because, because) == 0)
		return;
	level = is_same_round(node, rule, facts, because) || is_same_comparison(node, rule) ||
		rule == &yielded || rule == &first_load ? 0 : 1;
	if (!is_same_rule || !is_same_sentence(decision->because, because))
		decision->since_ms = node->now_ms;
	decision->rule = rule->name;
	memcpy(decision->because, because, sizeof(because));
	ha_log_decision(node, level, rule, because);
}

/*
 * One step: what happened in, what to do out.
 *
 * "actions" is emptied first; the caller owns it.  now_ms must not go back
 * between steps (a smaller value counts as the last one).
 */
void
ha_step(HaNode *node, int64_t now_ms, const HaInput *input, HaActions *actions)
{
	HaFacts		facts;
	const HaRule *rule;
	bool		had_lease = node->lease.is_held;

	ha_actions_reset(actions);
	node->out = actions;
	if (now_ms > node->now_ms)
		node->now_ms = now_ms;
	if (node->seen.born_ms == 0)
		node->seen.born_ms = node->now_ms;
	node->wall_ms = input->wall_ms;
	node->wake_ms = INT64_MAX;

	take_input(node, input);
	/* it has expired; a lease that is released is announced with the reply */
	if (had_lease && !node->lease.is_held && !node->lease.is_giving_away && is_primary_down(node))
		node->report.has_led_down = true;
	settle_pause(node);
	/* the promise comes first when a home takes over: its settings are still those of its last time */
	if (!node->has_settings || input->kind == HA_INPUT_PROMISE)
	{
		node->out = NULL;
		return;
	}
	node->wake_ms = node->now_ms + node->settings.loop_wait_ms;
	if (node->now_ms >= node->promotion.asked_ms + HA_PROMOTE_TIMEOUT_MS)
		node->promotion.is_running = false;
	ha_standby_cluster_look(node);
	look_for_claim(node);
	ha_member_requests_look(node);
	ha_failsafe_look(node);
	ha_restart_look(node);
	ha_sync_look(node);
	ha_keep_lease(node);
	ha_race_look(node);
	ha_hang_look(node);
	ha_cut_off_look(node);
	ha_prepare_look(node);

	/* a newer configuration, which the home before us knew, may have made this a standby cluster */
	if (node->goal == HA_GOAL_DEMOTE && node->task == HA_TASK_NONE && ha_is_primary(node) && !was_paused_later(node) &&
		!ha_lease_is_over(node) && !node->dcs.is_silent && !node->settings.is_standby_cluster)
	{
		ha_log(node, 1, "demotion-off", "canceling the demotion: the DCS confirmed the leader lock before PostgreSQL was stopped");
		ha_clear_goal(node);
	}
	take_back_claim(node);
	drop_goal(node);
	ha_origin_look(node);
	ha_repair_look(node);
	note_patience(node);
	facts = ha_gather_facts(node);
	rule = decide(node, facts);
	node->report.role = role_of(node);
	node->report.state = state_of(node);
	note_decision(node, rule, facts);
	ha_carry_out(node, rule);

	node->report.role = role_of(node);
	node->report.state = state_of(node);
	ha_lead(node);
	ha_pause_record(node);
	ha_prepare_candidate(node);
	ha_sync_act(node);
	ha_record_timeline(node);
	ha_publish(node);
	ha_keep_slots(node);
	ha_commands_look(node);
	announce(node);
	ha_add(node, HA_WAKE_AT, "wake", "the next tick")->deadline_ms = node->wake_ms;
	node->out = NULL;
}

/* --- what it thinks, for people --- */

/* The decision in force. */
const HaDecision *
ha_decision(const HaNode *node)
{
	return &node->report.decision;
}

/* The role as Patroni's in-memory role. */
MemberRole
ha_role(const HaNode *node)
{
	return node->report.role;
}

/* The state as published in the member key. */
MemberState
ha_state(const HaNode *node)
{
	return node->report.state;
}

/* Does the store say that the lease is ours? */
bool
ha_has_lease(const HaNode *node)
{
	return node->lease.is_held;
}

/* Until when; 0 none, HA_DEADLINE_NEVER while paused. */
int64_t
ha_lease_deadline_ms(const HaNode *node)
{
	return node->settings.is_paused ? HA_DEADLINE_NEVER : ha_deadline_ms(node);
}

/* Is the cluster paused, as far as this node knows? */
bool
ha_is_paused(const HaNode *node)
{
	return node->settings.is_paused;
}

/* Should the supervisor keep the baton?  See ha.h. */
bool
ha_wants_supervisor(const HaNode *node)
{
	return node->goal != HA_GOAL_NONE || node->task != HA_TASK_NONE ||
		node->is_bootstrapping || !ha_is_running(node);
}
