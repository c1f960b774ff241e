/*-------------------------------------------------------------------------
 *
 * heartbeats.c
 *      heartbeat_timeout on the primary: sends heartbeats and writes the key "voters".
 *
 * quorum_lease.c has the rules that make this safe.  This file decides when the lease is
 * used: only by a healthy, running primary.  Promotions, restarts, switchovers and
 * maintenance mode take place under the DCS lease, and so wait for no voter.
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include "ha/internal.h"

#define DROP_TIMEOUTS 3	   /* a voter that has not responded for so many is removed */
#define GATHER_MS	  500  /* at most, for the first responses of all members */
#define HOLD_MS		  2000 /* at most, after a change of the mode */
#define OLD_VIEW_MS	  5000 /* a process that has taken over waits so long for its watch */

static bool
is_same_voter(const Voter *voter, const char *name, const char *api_url)
{
	return strcmp(voter->name, name) == 0 && strcmp(voter->api_url, api_url) == 0;
}

/* The other voters of the key, and of a write in progress. */
static uint32_t
listed_others(const QuorumLease *lease)
{
	return (lease->mode == QUORUM_HEARTBEATS ? lease->key.others : 0) |
		   (lease->is_writing ? lease->next.others : 0);
}

/* Is it still a member or the witness, at the same address? */
static bool
is_known(const HaNode *node, int other)
{
	const Voter *voter = &node->quorum.others[other];
	const Member *member = cluster_find_member(&node->view, voter->name);

	if (voters_is_witness(voter->name))
		return is_same_voter(voter, node->view.witness_name, node->view.witness_url);
	return member != NULL && is_same_voter(voter, member->name, member->api_url);
}

/* Give it a place among those that get heartbeats, if there is room. */
static void
place_voter(HaNode *node, const char *name, const char *api_url)
{
	HaQuorum *quorum = &node->quorum;

	if (api_url[0] == '\0' || strcmp(name, node->settings.name) == 0)
		return;
	for (int i = 0; i < QUORUM_OTHERS_MAX; i++)
		if (is_same_voter(&quorum->others[i], name, api_url))
			return;
	for (int i = 0; i < QUORUM_OTHERS_MAX; i++)
	{
		if ((listed_others(&quorum->lease) >> i & 1) != 0 || is_known(node, i))
			continue;
		ha_name_copy(quorum->others[i].name, CLUSTER_NAME_MAX, name);
		ha_name_copy(quorum->others[i].api_url, CLUSTER_URL_MAX, api_url);
		quorum->missed[i] = (HaMissed){ 0 };
		quorum->lease.answered_ms[i] = 0;
		quorum->lease.counts_from_ms[i] = node->now_ms;
		return;
	}
}

/* Does the view show the key that the lease knows?  Only then may it be replaced. */
static bool
is_key_current(const HaNode *node)
{
	return node->view.is_loaded && !node->quorum.is_missing &&
		   node->quorum.shown.number == node->quorum.lease.key.number;
}

/* The process that was in control may have died under the key that the view shows. */
static void
resume_lease(HaNode *node)
{
	HaQuorum *quorum = &node->quorum;
	int n_others = quorum->shown.count - 1;

	if (quorum->shown.state != VOTERS_ACTIVE)
		return;
	quorum_resume(&quorum->lease, (UINT32_C(1) << n_others) - 1, node->lease.left_fence_ms,
				  node->now_ms);
	if (quorum->lease.mode == QUORUM_HEARTBEATS)
		memcpy(quorum->others, &quorum->shown.items[1], (size_t) n_others * sizeof(Voter));
}

static void
read_key(HaNode *node)
{
	HaQuorum *quorum = &node->quorum;
	const Voters *shown = &quorum->shown;
	bool is_first = !quorum->has_read_key && quorum->lease.key.number == 0;
	QuorumKey key;

	if (!node->view.is_loaded)
		return;
	quorum->has_read_key = true;
	ha_survey_look(node);
	/* the other process may have known a later idle key; but that may also have been deleted */
	if (shown->number < quorum->lease.key.number &&
		(node->dcs.is_silent || node->now_ms < node->seen.born_ms + OLD_VIEW_MS))
		return;
	key = (QuorumKey){ .state = shown->state,
					   .number = shown->number,
					   .timeout_ms = shown->timeout_ms };
	if (strcmp(shown->items[0].name, node->settings.name) == 0)
		key.serial = shown->serial;
	quorum_key_seen(&quorum->lease, &key, ha_dcs_lease_deadline_ms(node), node->now_ms);
	if (is_first)
		resume_lease(node);
}

static void
log_mode(HaNode *node)
{
	HaQuorum *quorum = &node->quorum;
	const QuorumLease *lease = &quorum->lease;

	if (lease->mode == quorum->logged_mode)
		return;
	if (lease->mode == QUORUM_HEARTBEATS)
		ha_log(node, 1, "heartbeats-on",
			   "heartbeat_timeout is in effect: this primary accepts writes while a majority of "
			   "%d members responds within %lld ms",
			   quorum->shown.count, (long long) lease->key.timeout_ms);
	else if (lease->mode == QUORUM_DCS)
		ha_log(node, 1, "heartbeats-off", "the leader lock depends on the DCS alone: %s",
			   quorum->idle_because != NULL ? quorum->idle_because : "the heartbeats have ended");
	else if (quorum->logged_mode == QUORUM_HEARTBEATS && ha_is_primary(node) &&
			 !node->lease.is_giving_away)
		ha_log(node, 2, "heartbeats-lapsed",
			   "rejecting writes until the DCS confirms the leader lock: no majority of the "
			   "members has responded within heartbeat_timeout");
	quorum->logged_mode = lease->mode;
	quorum->change_after_ms = node->now_ms + ha_min(node->settings.heartbeat_timeout_ms, HOLD_MS);
}

/* Before the fence is moved: read the key, and end the lease if it is over.  Each step. */
void
ha_heartbeats_look(HaNode *node)
{
	QuorumLease *lease = &node->quorum.lease;
	int64_t bound_ms = lease->bound_ms;

	quorum_advance(lease, node->now_ms);
	read_key(node);
	if (node->view.has_leader && !ha_is_named_leader(node) && is_key_current(node))
		quorum_lapse(lease);
	/* the idle key, which a successor needs, is then written without waiting for a renewal */
	if (node->has_postgres && node->postgres.server == HA_SERVER_STOPPED)
		quorum_lapse(lease);
	if (bound_ms != lease->bound_ms)
		ha_add(node, HA_UNBIND, "heartbeats", "the key \"voters\" is idle")->deadline_ms = bound_ms;
	log_mode(node);
}

/* Until when heartbeats alone keep the fence open; 0 = they do not. */
int64_t
ha_heartbeats_deadline_ms(const HaNode *node)
{
	int64_t until_ms = quorum_fence_ms(&node->quorum.lease, 0);

	return node->now_ms < until_ms ? until_ms : 0;
}

/* Is the DCS lease not enough to keep the fence open? */
bool
ha_heartbeats_limit_fence(const HaNode *node)
{
	return quorum_fence_ms(&node->quorum.lease, INT64_MAX) != INT64_MAX;
}

/* Does that member get this primary's heartbeats, and has it accepted none for the timeout? */
bool
ha_heartbeats_miss(const HaNode *node, const char *name)
{
	const QuorumLease *lease = &node->quorum.lease;

	for (int i = 0; i < QUORUM_OTHERS_MAX; i++)
		if (strcmp(node->quorum.others[i].name, name) == 0 && is_known(node, i))
			return node->now_ms >=
				   ha_max(lease->answered_ms[i], node->seen.born_ms) + lease->key.timeout_ms;
	return false;
}

/* Why this member should not use the lease now; NULL if it should. */
static const char *
why_unwanted(const HaNode *node)
{
	const HaSettings *settings = &node->settings;

	if (settings->heartbeat_timeout_ms == 0)
		return "heartbeat_timeout is off";
	if (settings->is_paused)
		return "the cluster is paused";
	if (settings->failsafe_mode)
		return "failsafe_mode is on";
	if (!ha_is_primary(node) || node->goal != HA_GOAL_NONE || settings->is_standby_cluster)
		return "PostgreSQL is not running as a primary, or is about to stop";
	if (node->postgres.hang[0] != '\0')
		return "this server is stalled";
	if (!node->quorum.is_voter || voters_unsupported_by(&node->view) != NULL)
		return "a member does not support heartbeat_timeout";
	return NULL;
}

static bool
has_dcs_lease(const HaNode *node)
{
	return node->now_ms < ha_dcs_lease_deadline_ms(node) && ha_sees_lease(node) &&
		   ha_is_named_leader(node);
}

/* Do commits wait for standbys that this primary cannot replace, because it lacks the DCS lease? */
static bool
gives_up(const HaNode *node)
{
	return node->now_ms >= ha_dcs_lease_deadline_ms(node) &&
		   ha_commits_stall(node, node->settings.retry_timeout_ms);
}

/* Without the DCS lease, only a primary that accepts writes may keep others from taking over. */
static bool
should_send(const HaNode *node)
{
	const QuorumLease *lease = &node->quorum.lease;

	if (!quorum_needs_heartbeats(lease))
		return lease->mode == QUORUM_DCS && lease->key.state == VOTERS_IDLE &&
			   has_dcs_lease(node) && why_unwanted(node) == NULL;
	return node->now_ms < ha_dcs_lease_deadline_ms(node) ||
		   (ha_is_primary(node) && node->postgres.hang[0] == '\0' &&
			node->now_ms < node->lease.fence_ms && !gives_up(node));
}

/*
 * The time from the last heartbeat to the next.  It is halved until a majority has responded, so
 * that on a slow network several are in flight, and one lost packet does not end the lease.
 */
static int64_t
interval_ms(const HaQuorum *quorum, int64_t timeout_ms)
{
	uint32_t listed = listed_others(&quorum->lease);
	int n_listed = 0;
	int n_answered = 0;

	for (int i = 0; i < QUORUM_OTHERS_MAX; i++)
	{
		if ((listed >> i & 1) == 0)
			continue;
		n_listed++;
		n_answered += quorum->lease.answered_ms[i] >= quorum->sent_ms;
	}
	return timeout_ms / HA_BEATS_PER_TIMEOUT / (n_answered < (n_listed + 1) / 2 ? 2 : 1);
}

static void
send_heartbeats(HaNode *node)
{
	HaQuorum *quorum = &node->quorum;
	const QuorumLease *lease = &quorum->lease;
	int64_t timeout_ms = node->settings.heartbeat_timeout_ms;
	int64_t due_ms;

	/* while the setting changes, the shortest of the timeouts counts */
	if (timeout_ms == 0)
		timeout_ms = VOTERS_TIMEOUT_MAX_MS;
	if (lease->mode == QUORUM_HEARTBEATS)
		timeout_ms = ha_min(timeout_ms, lease->key.timeout_ms);
	if (lease->is_writing && lease->next.state == VOTERS_ACTIVE)
		timeout_ms = ha_min(timeout_ms, lease->next.timeout_ms);
	due_ms = quorum->sent_ms + interval_ms(quorum, timeout_ms);
	if (node->now_ms < due_ms)
	{
		ha_wake(node, due_ms);
		return;
	}
	/* the first key should name all members, and not only the quickest */
	if (node->now_ms - quorum->sent_ms > timeout_ms)
		quorum->change_after_ms =
			node->now_ms + ha_min(timeout_ms / HA_BEATS_PER_TIMEOUT, GATHER_MS);
	/* a member may have returned while no heartbeats were sent */
	if (node->now_ms - quorum->sent_ms > timeout_ms)
		memset(quorum->missed, 0, sizeof(quorum->missed));
	quorum->sent_ms = node->now_ms;
	ha_wake(node, node->now_ms + interval_ms(quorum, timeout_ms));
	for (int i = 0; i < node->view.n_members; i++)
		place_voter(node, node->view.members[i].name, node->view.members[i].api_url);
	place_voter(node, node->view.witness_name, node->view.witness_url);
	for (int i = 0; i < QUORUM_OTHERS_MAX; i++)
	{
		HaAction *action;

		if (is_known(node, i))
			ha_missed_note_sent(node, i);
		else
			quorum->missed[i] = (HaMissed){ 0 };
		if ((listed_others(lease) >> i & 1) == 0 && !is_known(node, i))
			continue;
		action = ha_add(node, HA_HEARTBEAT, "heartbeats", "this member is the primary");
		ha_name_copy(action->member, sizeof(action->member), quorum->others[i].name);
		ha_name_copy(action->url, sizeof(action->url), quorum->others[i].api_url);
		action->round = (uint64_t) node->now_ms;
		action->version = (uint64_t) lease->key.number;
		action->timeout_ms = (int) timeout_ms;
	}
}

/* A member has accepted a heartbeat. */
void
ha_heartbeat_answered(HaNode *node, const HaPeer *peer)
{
	HaQuorum *quorum = &node->quorum;

	for (int i = 0; i < QUORUM_OTHERS_MAX; i++)
		if (strcmp(quorum->others[i].name, peer->name) == 0 &&
			peer->address == ha_address_of(quorum->others[i].api_url))
		{
			quorum->missed[i] = (HaMissed){ .has_responded = true };
			quorum_answered(&quorum->lease, i, (int64_t) peer->round, peer->silent_ms,
							node->now_ms);
		}
}

/*
 * The next key.  Its number is at least the time of day, so that it also exceeds the numbers of
 * keys that the DCS has lost, and no member writes one of those back over it.
 */
static QuorumKey
new_key(const HaNode *node, VotersState state)
{
	return (QuorumKey){ .state = state, .number = node->wall_ms };
}

/* The active key for the members that respond. */
static QuorumKey
wanted_key(const HaNode *node)
{
	const QuorumLease *lease = &node->quorum.lease;
	QuorumKey key = new_key(node, VOTERS_ACTIVE);

	key.timeout_ms = node->settings.heartbeat_timeout_ms;
	for (int i = 0; i < QUORUM_OTHERS_MAX; i++)
	{
		int64_t answered_ms = lease->answered_ms[i];

		if ((listed_others(lease) >> i & 1) != 0
				? node->now_ms - ha_max(answered_ms, node->seen.born_ms) <
					  DROP_TIMEOUTS * key.timeout_ms
				: answered_ms != 0 && node->now_ms - answered_ms < key.timeout_ms / 2)
			key.others |= UINT32_C(1) << i;
	}
	return key;
}

/* From then on a deadline is so near that the DCS lease is the safer one. */
static int64_t
fall_back_at_ms(const QuorumKey *key, int64_t deadline_ms)
{
	return deadline_ms - key->timeout_ms * 3 / 10;
}

static bool
write_idle(HaNode *node, const char *because)
{
	if (!quorum_write(&node->quorum.lease, new_key(node, VOTERS_IDLE), node->now_ms))
		return false;
	node->quorum.idle_because = because;
	return true;
}

/* Begin a write of the key if one is needed. */
static bool
begin_write(HaNode *node)
{
	HaQuorum *quorum = &node->quorum;
	QuorumLease *lease = &quorum->lease;
	const char *unwanted = why_unwanted(node);
	QuorumKey key;

	if (lease->mode == QUORUM_LAPSED)
		return (lease->key.state == VOTERS_ACTIVE || node->lease.is_held) &&
			   write_idle(node, "the heartbeats were interrupted");
	if (!has_dcs_lease(node) || node->pending[FOR_RENEW].failures > 0)
		return false;
	/* so that a missing key is a lost one, and the election need not query the members for it */
	if (node->view.voters_seen == 0)
		return write_idle(node, NULL);
	if (lease->mode == QUORUM_HEARTBEATS)
	{
		if (unwanted != NULL)
			return write_idle(node, unwanted);
		if (node->now_ms >= fall_back_at_ms(&lease->key, lease->until_ms))
			return write_idle(node, "no majority of the members responds to heartbeats in time");
		ha_wake(node, fall_back_at_ms(&lease->key, lease->until_ms));
	}
	/* only a worker that runs this code is known not to be of an older release */
	if (unwanted != NULL || node->home != HA_HOME_WORKER)
		return false;
	if (node->now_ms < quorum->change_after_ms)
	{
		ha_wake(node, quorum->change_after_ms);
		return false;
	}
	key = wanted_key(node);
	if (lease->mode == QUORUM_HEARTBEATS && key.others == lease->key.others &&
		key.timeout_ms == lease->key.timeout_ms &&
		strcmp(quorum->shown.session, node->view.leader_session) == 0)
		return false;
	return node->now_ms < fall_back_at_ms(&key, quorum_deadline_ms(lease, &key)) &&
		   quorum_write(lease, key, node->now_ms);
}

/*
 * An active key keeps other members from leading.  An idle one does not, so a write that replaces
 * it depends on the leader key; if it arrived late, it would close the fence of the next leader.
 */
static void
send_key(HaNode *node)
{
	HaQuorum *quorum = &node->quorum;
	const QuorumKey *next = &quorum->lease.next;
	Voters voters = { .state = next->state,
					  .number = next->number,
					  .serial = next->serial,
					  .timeout_ms = next->timeout_ms,
					  .count = 1 };
	bool needs_lock = quorum->lease.key.state != VOTERS_ACTIVE;
	HaAction *action;

	if (needs_lock && !ha_is_named_leader(node))
		return;
	ha_name_copy(voters.conn_url, sizeof(voters.conn_url), node->settings.conn_url);
	ha_name_copy(voters.session, sizeof(voters.session), quorum->session);
	ha_name_copy(voters.items[0].name, CLUSTER_NAME_MAX, node->settings.name);
	ha_name_copy(voters.items[0].api_url, CLUSTER_URL_MAX, node->settings.api_url);
	for (int i = 0; i < QUORUM_OTHERS_MAX; i++)
		if ((next->others >> i & 1) != 0)
			voters.items[voters.count++] = quorum->others[i];
	if (quorum->lease.bound_ms != 0)
		ha_add(node, HA_BIND, "heartbeats", "the key \"voters\" may change")->deadline_ms =
			quorum->lease.bound_ms;
	action = ha_put_voters(node, &voters, "heartbeats",
						   next->state == VOTERS_ACTIVE ? "the members that respond to heartbeats"
														: "the fence follows the DCS lease");
	action->leader_version = needs_lock ? node->view.leader_version : 0;
}

/* After the decision: write the key and send heartbeats, if that is due.  Each step. */
void
ha_heartbeats_act(HaNode *node)
{
	HaQuorum *quorum = &node->quorum;
	QuorumLease *lease = &quorum->lease;

	if (node->settings.heartbeat_timeout_ms == 0 && lease->mode == QUORUM_DCS && !lease->is_writing)
		return;
	/* a fence that another process has left cannot be shortened, because it is not known */
	if (is_key_current(node) && !node->dcs.is_silent && node->lease.is_fence_set &&
		ha_is_ready(node, FOR_VOTERS))
	{
		quorum->is_first_try = !lease->is_writing && begin_write(node);
		if (quorum->is_first_try)
			ha_name_copy(quorum->session, sizeof(quorum->session), node->view.leader_session);
		ha_move_fence(node, FENCE_NARROWING);
		if (lease->is_writing)
			send_key(node);
	}
	if (should_send(node))
		send_heartbeats(node);
	else if (gives_up(node))
		ha_log(node, 2, "heartbeats-given-up",
			   "stopping the heartbeats, so that another member can be promoted: commits wait for "
			   "synchronous standbys, and the leader lock in the DCS has expired")
			->pace = HA_LOG_ONCE_A_MINUTE;
	if (quorum_needs_heartbeats(lease))
		ha_wake(node, lease->until_ms);
}

/* The end of a write of the key.  A success is read from the view. */
void
ha_voters_replied(HaNode *node, const HaReply *reply)
{
	QuorumLease *lease = &node->quorum.lease;

	/* else the fence would close with the DCS lease during the outage that has just begun */
	if (reply->outcome == HA_OUTCOME_NOT_SENT && node->quorum.is_first_try &&
		lease->next.state == VOTERS_IDLE)
		lease->is_writing = false;
	node->quorum.is_first_try = false;
	/* another member has taken the same step, and the next one need not wait */
	if (reply->outcome == HA_OUTCOME_LOST_RACE && node->view.revision > node->quorum.sent_revision)
		node->pending[FOR_VOTERS] = (HaPending){ 0 };
}

static const Field saved_fields[] = {
	FIELD(HaQuorum, lease.mode),
	FIELD(HaQuorum, lease.key.state),
	FIELD(HaQuorum, lease.key.number),
	FIELD(HaQuorum, lease.key.serial),
	FIELD(HaQuorum, lease.key.timeout_ms),
	FIELD(HaQuorum, lease.key.others),
	FIELD(HaQuorum, lease.is_own),
	FIELD(HaQuorum, lease.next.state),
	FIELD(HaQuorum, lease.next.number),
	FIELD(HaQuorum, lease.next.serial),
	FIELD(HaQuorum, lease.next.timeout_ms),
	FIELD(HaQuorum, lease.next.others),
	FIELD(HaQuorum, lease.is_writing),
	FIELD(HaQuorum, lease.until_ms),
	FIELD(HaQuorum, lease.bound_ms),
	FIELD(HaQuorum, logged_mode),
	FIELD(HaQuorum, session),
};

/*
 * Add the lease to the saved state, if there is a key or this node may have written one.  An idle
 * key counts, because the other process may still see the active one.  False: no memory.
 */
bool
ha_heartbeats_save(const HaNode *node, json_t *all)
{
	const HaQuorum *quorum = &node->quorum;
	Voters others = { .count = QUORUM_OTHERS_MAX };
	json_t *saved;
	char *text;
	char *shown;

	if (quorum->lease.bound_ms == 0 && quorum->lease.key.number == 0)
		return true;
	memcpy(others.items, quorum->others, sizeof(quorum->others));
	text = voters_to_text(&others);
	shown = voters_to_text(&quorum->shown);
	saved = json_pack("{s:s, s:s}", "others", text, "shown", shown);
	free(text);
	free(shown);
	return json_object_set_new(all, "quorum", saved) == 0 &&
		   fields_to_json(saved, quorum, saved_fields, N_FIELDS(saved_fields));
}

/* Take the lease over from "all", which may be NULL.  Without it the lease page decides. */
void
ha_heartbeats_load(HaNode *node, const json_t *all)
{
	const json_t *saved = json_object_get(all, "quorum");
	HaQuorum *quorum = &node->quorum;
	Voters others;

	memset(quorum, 0, sizeof(*quorum));
	fields_from_json(quorum, saved_fields, N_FIELDS(saved_fields), saved);
	voters_from_text(&others, json_string_value(json_object_get(saved, "others")));
	memcpy(quorum->others, others.items, sizeof(quorum->others));
	if (others.count != QUORUM_OTHERS_MAX || quorum->lease.mode > QUORUM_LAPSED ||
		quorum->lease.next.state > VOTERS_ACTIVE ||
		quorum->lease.until_ms > node->seen.born_ms + VOTERS_TIMEOUT_MAX_MS)
		memset(quorum, 0, sizeof(*quorum));
	voters_from_text(&quorum->shown, json_string_value(json_object_get(saved, "shown")));
	quorum->shown_version = UINT64_MAX; /* any view is read */
}
