/*-------------------------------------------------------------------------
 *
 * voters_survey.c
 *      heartbeat_timeout on the other members: finds out that the primary's quorum lease is
 *      over, and frees the leader lock without waiting for ttl.
 *
 *      key "voters"   and                                  any member
 *      active         the survey proves a lapse            writes "ended"
 *      ended          the leader key is under its session  deletes the leader key
 *      ended          it is not                            writes "idle"
 *
 * Each step is a compare-and-swap on one key, so it works with every DCS.  The usual election
 * follows, when the old primary's fence is already closed.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "base/hash.h"
#include "ha/internal.h"

#define ASKS_PER_TIMEOUT 8
#define ASK_TIMEOUT_MS	 5000
#define LOST_MS			 1000 /* for so long an election does not query the silent primary */

/* HaPeer.address for a member's URL. */
uint64_t
ha_address_of(const char *api_url)
{
	return hash_text(api_url);
}

/* Replace the key that the view shows.  The caller has asked ha_is_ready(). */
void
ha_put_voters(HaNode *node, const Voters *voters, const char *rule, const char *because)
{
	HaAction *action =
		ha_request(node, FOR_VOTERS, ha_put_kind(node->view.voters_seen), rule, because);

	ha_name_copy(action->key, sizeof(action->key), "voters");
	action->version = node->view.voters_seen;
	ha_set_text(node, action, voters_to_text(voters));
}

/* The view has another version of the key.  Responses about the previous one do not count. */
void
ha_survey_key_changes(HaNode *node)
{
	HaQuorum *quorum = &node->quorum;
	const Voters *shown = &quorum->shown;
	bool was_active = shown->state == VOTERS_ACTIVE;
	bool has_responded = quorum->has_primary_responded;

	voters_from_text(&quorum->shown, node->view.voters_json);
	memset(&quorum->survey, 0, sizeof(quorum->survey));
	quorum->survey_since_ms = node->now_ms;
	quorum->ask_at_ms = node->now_ms + 1;
	quorum->has_primary_responded = false;
	node->pending[FOR_VOTERS].next_try_ms = 0;
	if (was_active && (shown->state == VOTERS_ENDED || shown->serial == 0) && !has_responded)
		quorum->lost_ms = node->now_ms;
}

static bool
is_self(const HaNode *node, const Voter *voter)
{
	return strcmp(voter->name, node->settings.name) == 0 &&
		   strcmp(voter->api_url, node->settings.api_url) == 0;
}

/* Ask a voter for how long it has accepted no heartbeat; NULL asks this node's lease page. */
static void
ask(HaNode *node, const Voter *voter)
{
	HaAction *action = ha_add(node, HA_ASK_SILENCE, "survey", "the primary may be lost");

	ha_name_copy(action->member, sizeof(action->member),
				 voter != NULL ? voter->name : node->settings.name);
	ha_name_copy(action->url, sizeof(action->url), voter != NULL ? voter->api_url : "");
	action->round = (uint64_t) node->now_ms;
	action->timeout_ms = ASK_TIMEOUT_MS;
}

/* This node has accepted no heartbeat for "silent_ms".  If that is too long, ask the others. */
static void
own_silence_known(HaNode *node, int64_t silent_ms)
{
	HaQuorum *quorum = &node->quorum;
	const Voters *shown = &quorum->shown;
	/* the others have accepted the last heartbeat a moment later, or need time to respond */
	int64_t left_ms = shown->timeout_ms + shown->timeout_ms / 25 - silent_ms;
	bool is_listed = false;

	if (left_ms > 0)
	{
		quorum->ask_at_ms = node->now_ms + left_ms;
		quorum->has_primary_responded = false;
		return;
	}
	for (int i = 0; i < shown->count; i++)
		is_listed = is_listed || is_self(node, &shown->items[i]);
	/* a member that gets no heartbeats would ask all the time */
	if (!is_listed && node->view.has_leader && !node->lease.is_held)
	{
		quorum->ask_at_ms = node->now_ms + shown->timeout_ms;
		return;
	}
	for (int i = 0; i < shown->count; i++)
		if (!is_self(node, &shown->items[i]))
			ask(node, &shown->items[i]);
	ask(node, NULL);
	quorum->last_round_ms = node->now_ms;
}

/* A response to HA_ASK_SILENCE. */
void
ha_survey_answered(HaNode *node, const HaPeer *peer)
{
	HaQuorum *quorum = &node->quorum;
	const Voters *shown = &quorum->shown;
	int64_t sent_ms = (int64_t) peer->round;
	bool is_own = peer->address == ha_address_of("");

	if (shown->state != VOTERS_ACTIVE || sent_ms <= quorum->survey_since_ms)
		return;
	for (int i = 0; i < shown->count; i++)
	{
		const Voter *voter = &shown->items[i];

		if (is_own ? !is_self(node, voter)
				   : strcmp(voter->name, peer->name) != 0 ||
						 peer->address != ha_address_of(voter->api_url))
			continue;
		quorum_survey_note(&quorum->survey, i, shown->timeout_ms, sent_ms, peer->silent_ms,
						   node->now_ms);
		quorum->has_primary_responded |= i == 0;
	}
	if (is_own && sent_ms > quorum->last_round_ms)
		own_silence_known(node, peer->silent_ms);
}

static void
survey(HaNode *node)
{
	HaQuorum *quorum = &node->quorum;
	Voters ended;

	if (!quorum_survey_proves_lapse(&quorum->survey, quorum->shown.count))
	{
		if (node->now_ms >= quorum->ask_at_ms)
		{
			quorum->ask_at_ms = node->now_ms + quorum->shown.timeout_ms / ASKS_PER_TIMEOUT;
			ask(node, NULL);
		}
		ha_wake(node, quorum->ask_at_ms);
		return;
	}
	if (!ha_is_ready(node, FOR_VOTERS))
		return;
	if (node->pending[FOR_VOTERS].failures == 0)
		ha_log(node, 2, "heartbeats-missed",
			   "ending the leader lock of \"%.100s\": it has not reached a majority of the members "
			   "for %lld ms",
			   quorum->shown.items[0].name, (long long) quorum->shown.timeout_ms);
	ended = quorum->shown;
	ended.state = VOTERS_ENDED;
	ended.number++;
	ha_put_voters(node, &ended, "heartbeats-missed", "the primary's fence is closed");
}

/* The leader key must be known as of the ended key: neither from before it, nor from later. */
static void
free_lock(HaNode *node)
{
	const ClusterView *view = &node->view;
	Voters idle = node->quorum.shown;

	if (view->complete_revision < view->voters_seen || !ha_is_ready(node, FOR_VOTERS))
		return;
	if (!view->has_leader || strcmp(view->leader_session, idle.session) != 0)
	{
		idle.state = VOTERS_IDLE;
		idle.number++;
		idle.serial = 0;
		ha_put_voters(node, &idle, "heartbeats-missed", "the primary's leader key is gone");
	}
	else if (view->leader_version <= view->voters_seen)
	{
		HaAction *action = ha_request(node, FOR_VOTERS, HA_DELETE_KEY, "heartbeats-missed",
									  "the primary's fence is closed");

		ha_name_copy(action->key, sizeof(action->key), "leader");
		action->version = view->leader_version;
	}
}

/* Take the next step of the table above.  Each step. */
void
ha_survey_act(HaNode *node)
{
	const HaQuorum *quorum = &node->quorum;

	if (!node->view.is_loaded || node->dcs.is_silent ||
		quorum->shown.number != quorum->lease.key.number)
		return;
	if (quorum->shown.state == VOTERS_ENDED)
		free_lock(node);
	else if (quorum->shown.state == VOTERS_ACTIVE && !quorum->lease.is_own)
		survey(node);
}

/* Does the key keep this member from acquiring the leader lock? */
bool
ha_voters_block(const HaNode *node)
{
	const HaQuorum *quorum = &node->quorum;

	return quorum->shown.state != VOTERS_IDLE && (quorum->lease.mode != QUORUM_HEARTBEATS ||
												  quorum->shown.number != quorum->lease.key.number);
}

/*
 * Is this the primary whose lease was ended, with no sign of life since?  Its member key outlives
 * it by up to ttl, which an election must not wait for.
 */
bool
ha_survey_has_lost(const HaNode *node, const char *name)
{
	const HaQuorum *quorum = &node->quorum;
	const Member *member = cluster_find_member(&node->view, name);

	return quorum->lost_ms != 0 && quorum->shown.serial == 0 &&
		   strcmp(quorum->shown.items[0].name, name) == 0 && member != NULL &&
		   member->role == ROLE_PRIMARY && strcmp(member->session, quorum->shown.session) == 0;
}

/* Likewise, and so recently that querying it would only cost a timeout. */
bool
ha_survey_has_just_lost(const HaNode *node, const char *name)
{
	return node->now_ms < node->quorum.lost_ms + LOST_MS && ha_survey_has_lost(node, name);
}

/* What the tables ask.  Once the lease is ended, the election may query the members. */
HaFacts
ha_quorum_facts(const HaNode *node)
{
	bool is_active = node->quorum.shown.state == VOTERS_ACTIVE;

	return (is_active && ha_voters_block(node) ? HA_FACT(VOTERS_BLOCK) : 0) |
		   (ha_heartbeats_deadline_ms(node) != 0 ? HA_FACT(HEARTBEATS) : 0);
}
