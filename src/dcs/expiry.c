/*-------------------------------------------------------------------------
 *
 * expiry.c
 *      Ends the sessions of a store that does not do so itself.
 *
 * There a session is a key that its holder writes again and again.  Every member
 * watches these keys.  Who has not seen one change for the time that it is good for
 * deletes it, and then the keys under it.  The holder finds its session gone, as in
 * any other store.
 *
 * Invariants:
 *  (1) The time counts by the observer's own clock, from when it has read the last
 *      extension: that was written before, and sent before that, from when on its
 *      holder counts.  So only the speed of two clocks is compared.
 *  (2) A session is deleted only as it was when the time began to count: an extension
 *      that nobody has told of wins.
 *  (3) After an outage the time starts again, because the holder may not have been able
 *      to extend it either.  That only avoids a needless failover; safety rests on (1) and
 *      (2).  So it happens at most once in twice the ttl, and not for a watch that was
 *      merely reopened: no series of interruptions prevents a failover.
 *  (4) No session comes back, and none is younger than a key under it.  So a key is
 *      nobody's once the watch has told of it, and its session is not there.
 *  (5) A deletion that fails or hangs delays no failover: the leader key and its session
 *      have a queue of their own.  In a queue, the keys that are due take turns.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "cluster/text.h"
#include "dcs/link.h"

/* When the time of this session is over if it does not change; -1 = it is none. */
static int64_t
session_ends_ms(const Link *link, const DcsKey *key)
{
	int64_t since_ms = key->seen_ms > link->restart_ms ? key->seen_ms : link->restart_ms;
	int64_t lease_ms;

	if (strncmp(key->name, WIRE_SESSIONS, strlen(WIRE_SESSIONS)) != 0)
		return -1;
	lease_ms = strtoll(key->value, NULL, 10);
	return since_ms + (lease_ms > 0 ? lease_ms : link->dcs->config.ttl_ms);
}

/* Is it under a session that has ended? */
static bool
is_left_behind(const Dcs *dcs, const DcsKey *key)
{
	char session[sizeof(WIRE_SESSIONS) + CLUSTER_SESSION_MAX];

	if (key->session[0] == '\0' || key->version > dcs->view.complete_revision)
		return false;
	snprintf(session, sizeof(session), "%s%s", WIRE_SESSIONS, key->session);
	return dcs_cache_find(dcs, session) == NULL;
}

/*
 * Is this key under a session that has expired, although nobody has deleted it?  A handle
 * for a whole scope deletes nothing, and a group whose members are all down has nobody who
 * would.  Always false for a DCS that ends sessions itself.
 */
bool
dcs_key_has_expired(const Dcs *dcs, const ClusterKey *key, int64_t now_ms)
{
	char name[sizeof(WIRE_SESSIONS) + CLUSTER_SESSION_MAX];
	const DcsKey *session;

	if ((dcs->link->features & WIRE_HAS_EXPIRY) != 0 || key->session[0] == '\0')
		return false;
	snprintf(name, sizeof(name), "%s%s", WIRE_SESSIONS, key->session);
	session = dcs_cache_find(dcs, name);
	return session == NULL || session_ends_ms(dcs->link, session) <= now_ms;
}

static ExpiryKind
kind_of(const Dcs *dcs, const DcsKey *key)
{
	const char *session = text_after(key->name, WIRE_SESSIONS);
	const DcsKey *leader = dcs_cache_find(dcs, "leader");

	if (leader != NULL &&
		(key == leader || (session != NULL && strcmp(session, leader->session) == 0)))
		return EXPIRY_LEADER;
	return EXPIRY_OTHERS;
}

/*
 * The key that this queue deletes next, borrowed, and when: not before "now_ms".  Of those
 * that are due together, the one whose name follows that of the last try.  NULL: there is
 * none, or the queue cannot start a deletion.
 */
static const DcsKey *
next_to_delete(const Link *link, ExpiryKind kind, int64_t now_ms, int64_t *at_ms)
{
	const Dcs *dcs = link->dcs;
	const ExpiryQueue *queue = &link->expiry[kind];
	int64_t earliest_ms = queue->after_ms > now_ms ? queue->after_ms : now_ms;
	const DcsKey *next = NULL;

	if ((link->features & WIRE_HAS_EXPIRY) != 0 || link->watch_state != WATCH_HEALTHY ||
		queue->call != NULL || dcs->config.is_whole_scope)
		return NULL;
	for (int i = 0; i < dcs->n_keys; i++)
	{
		const DcsKey *key = &dcs->keys[i];
		int64_t ends_ms;

		if (key->value == NULL)
			continue;
		ends_ms = is_left_behind(dcs, key) ? 0 : session_ends_ms(link, key);
		if (ends_ms < 0 || kind_of(dcs, key) != kind)
			continue;
		if (ends_ms < earliest_ms)
			ends_ms = earliest_ms;
		/* the keys are sorted by name */
		if (next == NULL || ends_ms < *at_ms ||
			(ends_ms == *at_ms && strcmp(next->name, queue->key) <= 0 &&
			 strcmp(key->name, queue->key) > 0))
		{
			next = key;
			*at_ms = ends_ms;
		}
	}
	return next;
}

/* The key was deleted, by us or by another member, or has changed, or the request has failed. */
static void
deletion_done(Call *call, const CallResult *result)
{
	Link *link = call->link;
	ExpiryKind kind = call == link->expiry[EXPIRY_LEADER].call ? EXPIRY_LEADER : EXPIRY_OTHERS;
	ExpiryQueue *queue = &link->expiry[kind];
	bool had_failed = queue->has_failed;

	queue->call = NULL;
	queue->has_failed = result->outcome != WIRE_ANSWERED;
	if (queue->has_failed)
	{
		queue->after_ms = clock_now_ms() +
						  (kind == EXPIRY_LEADER ? BACKOFF_MAX_MS : link_timing(link).dead_peer_ms);
		if (!had_failed)
			dcs_log(link->dcs, 2, "could not delete expired key \"%s\": %s", queue->key,
					result->error.message);
	}
	else if (result->answer->has_succeeded)
		dcs_cache_apply(link->dcs, queue->key, NULL, "", result->answer->versions[0]);
	else
		(void) key_was_read(link, result->answer, queue->key);
}

static void
deletion_start(Link *link, ExpiryKind kind, const DcsKey *key, int64_t now_ms)
{
	ExpiryQueue *queue = &link->expiry[kind];
	WireRequest request = { .kind = WIRE_WRITE, .n_checks = 1, .n_writes = 1, .n_reads = 1 };

	snprintf(queue->key, sizeof(queue->key), "%s", key->name);
	request.checks[0] =
		(WireCheck){ .test = WIRE_HAS_VERSION, .key = key->name, .version = key->version };
	request.writes[0] = (WireWrite){ .key = key->name };
	request.reads[0] = key->name;
	queue->call =
		call_start(link, &request, now_ms + link_timing(link).dead_peer_ms, deletion_done, NULL);
	if (queue->call == NULL)
	{
		queue->after_ms = now_ms + BACKOFF_MAX_MS;
		return;
	}
	/* the second time it finds the key gone */
	queue->call->is_idempotent = true;
	queue->call->is_single_pass = kind != EXPIRY_LEADER;
	call_try(queue->call, now_ms);
}

/* The store can be watched again after an outage.  Invariant (3). */
void
expiry_outage_ended(Link *link, int64_t now_ms)
{
	if (link->restart_ms == 0 || now_ms - link->restart_ms >= 2 * link->dcs->config.ttl_ms)
		link->restart_ms = now_ms;
}

/* When expiry_turn() has something to do; -1 = never. */
int64_t
expiry_timer_at_ms(const Link *link, int64_t now_ms)
{
	int64_t first_ms = -1;

	for (int kind = 0; kind < EXPIRY_KINDS; kind++)
	{
		int64_t at_ms = -1;

		if (next_to_delete(link, (ExpiryKind) kind, now_ms, &at_ms) != NULL)
			link_earlier(&first_ms, at_ms);
	}
	return first_ms;
}

/* Delete what is due, one key of each queue at a time. */
void
expiry_turn(Link *link, int64_t now_ms)
{
	for (int kind = 0; kind < EXPIRY_KINDS; kind++)
	{
		int64_t at_ms = -1;
		const DcsKey *key = next_to_delete(link, (ExpiryKind) kind, now_ms, &at_ms);

		if (key != NULL && at_ms <= now_ms)
			deletion_start(link, (ExpiryKind) kind, key, now_ms);
	}
}
