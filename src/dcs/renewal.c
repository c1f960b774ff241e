/*-------------------------------------------------------------------------
 *
 * renewal.c
 *      The key "renewal", which protects the leader's lease when the DCS ends it early.
 *
 * The leader key can disappear while its holder still acknowledges writes.  A former
 * etcd leader revokes leases after a stall (etcd issue 15247), Consul invalidates a
 * session when its agent leaves, and an operator can delete the key.  A paused etcd
 * server can also answer a linearizable read with old data (etcd issue 20418), so a read
 * does not prove a renewal.  The permanent key "renewal" makes the lease independent of
 * both.  Its value names the holder's session and the length of the lease.
 *
 * Invariants:
 *  (1) An acquisition or renewal counts only if it has written the key, in a transaction
 *      that found or put the leader key under the holder's session.  The lease counts
 *      from before that request was sent.
 *  (2) The holder deletes the key together with the leader key, after it has closed its
 *      fence.  Any process deletes it after it has seen one version of it for the length
 *      of the lease, by its own clock, and only if the key still has that version.  A
 *      member that knows the fence to be closed deletes both keys too: ha/voters_survey.c.
 *  (3) The leader key is created only if this key is absent or names a session of the
 *      same node, which has only one fence.
 *
 * A version is seen only after it was written, so every lease is over when the key is
 * deleted.  A late watch, a stale read and a restart can delay the deletion, but cannot
 * advance it.  Every comparison is part of a write, and so goes through the DCS's log.
 *
 * Exceptions: Patroni and releases up to 1.1.0 neither write nor respect the key.  An etcd
 * that is out of space accepts no write, and so no new leader either; meanwhile the
 * holder renews by reading.
 *-------------------------------------------------------------------------
 */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "dcs/link.h"

/* The key as last seen, borrowed; NULL if it is absent or this DCS does not use it. */
static const DcsKey *
renewal_key(const Link *link)
{
	return link_records_renewals(link) ? dcs_cache_find(link->dcs, RENEWAL_KEY) : NULL;
}

/*
 * Read the cached key into dcs->renewal_ms and the view.  To be called when the key or
 * the node's own sessions have changed.  A value that cannot be parsed stands for another
 * node's lease of one ttl.
 */
void
renewal_update_view(Dcs *dcs)
{
	const DcsKey *key = renewal_key(dcs->link);
	json_t *value = key != NULL ? json_loads(key->value, 0, NULL) : NULL;
	const char *session = json_string_value(json_object_get(value, "session"));
	json_int_t lease_ms = json_integer_value(json_object_get(value, "lease_ms"));
	bool is_foreign = key != NULL && (session == NULL || !dcs_is_own_session(dcs, session));

	dcs->renewal_ms = lease_ms > 0 && lease_ms <= INT32_MAX ? lease_ms : dcs->config.ttl_ms;
	dcs->is_changed |= is_foreign != dcs->view.has_foreign_renewal;
	dcs->view.has_foreign_renewal = is_foreign;
	json_decref(value);
}

/*
 * Add the write of invariant (1) to a request, for a lease of "lease_ms" under "session".
 * The request borrows "text".
 */
void
renewal_add_write(WireRequest *request, char text[RENEWAL_TEXT_MAX], const char *session,
				  int64_t lease_ms)
{
	snprintf(text, RENEWAL_TEXT_MAX, "{\"session\":\"%s\",\"lease_ms\":%" PRId64 "}", session,
			 lease_ms);
	request->writes[request->n_writes++] = (WireWrite){ .key = RENEWAL_KEY, .value = text };
}

/* Add the check of invariant (3) to a request, which borrows the cached value. */
void
renewal_add_check(const Link *link, WireRequest *request)
{
	const DcsKey *key = renewal_key(link);
	WireCheck check = { .test = WIRE_IS_ABSENT, .key = RENEWAL_KEY };

	if (key != NULL && !link->dcs->view.has_foreign_renewal)
		check = (WireCheck){ .test = WIRE_HAS_VALUE, .key = RENEWAL_KEY, .text = key->value };
	request->checks[request->n_checks++] = check;
}

/* The name of a member that does not respect the key, borrowed; NULL if all do. */
const char *
renewal_ignored_by(const Dcs *dcs)
{
	for (int i = 0; i < dcs->view.n_members; i++)
		if (!dcs->view.members[i].respects_renewal)
			return dcs->view.members[i].name;
	return NULL;
}

/* Report or withdraw the problem that a server's defects matter because of such a member. */
void
renewal_update_problem(Dcs *dcs)
{
	const Link *link = dcs->link;
	const char *version = "";
	const char *member = renewal_ignored_by(dcs);
	char problem[DCS_PROBLEM_MAX] = "";

	for (int i = 0; i < link->n_endpoints && version[0] == '\0'; i++)
		version = link->defective_versions[i];
	if (version[0] != '\0' && member != NULL)
		snprintf(problem, sizeof(problem),
				 "etcd %.20s can cause split-brain after a stall while member \"%.127s\" runs "
				 "Patroni; migrate that member, or update etcd to "
				 "3.4.42, 3.5.28, 3.6.9 or later",
				 version, member);
	dcs_set_problem(dcs, DCS_PROBLEM_OF_MEMBERS, problem);
}

static void
deletion_done(Call *call, const CallResult *result)
{
	Link *link = call->link;

	link->renewal_call = NULL;
	if (result->outcome != WIRE_ANSWERED)
		link->renewal_after_ms = clock_now_ms() + BACKOFF_MAX_MS;
	else if (result->answer->has_succeeded)
		dcs_cache_apply(link->dcs, RENEWAL_KEY, NULL, "", result->answer->versions[0]);
	else
	{
		(void) key_was_read(link, result->answer, RENEWAL_KEY);
		link->renewal_after_ms = clock_now_ms() + BACKOFF_MIN_MS;
	}
}

/* When renewal_turn() has to delete the key, by clock_now_ms(); -1 = never. */
int64_t
renewal_timer_at_ms(const Link *link)
{
	const DcsKey *key = renewal_key(link);
	int64_t at_ms;

	if (key == NULL || link->renewal_call != NULL || link->watch_state != WATCH_HEALTHY)
		return -1;
	at_ms = key->seen_ms + link->dcs->renewal_ms;
	return at_ms > link->renewal_after_ms ? at_ms : link->renewal_after_ms;
}

/* Delete the key if its lease is over: invariant (2). */
void
renewal_turn(Link *link, int64_t now_ms)
{
	int64_t at_ms = renewal_timer_at_ms(link);
	WireRequest request = { .kind = WIRE_WRITE, .n_checks = 1, .n_writes = 1, .n_reads = 1 };

	if (at_ms < 0 || at_ms > now_ms)
		return;
	request.checks[0] = (WireCheck){ .test = WIRE_HAS_VERSION,
									 .key = RENEWAL_KEY,
									 .version = renewal_key(link)->version };
	request.writes[0] = (WireWrite){ .key = RENEWAL_KEY };
	request.reads[0] = RENEWAL_KEY;
	link->renewal_call =
		call_start(link, &request, now_ms + link_timing(link).dead_peer_ms, deletion_done, NULL);
	if (link->renewal_call == NULL)
	{
		link->renewal_after_ms = now_ms + BACKOFF_MAX_MS;
		return;
	}
	link->renewal_call->is_idempotent = true;
	call_try(link->renewal_call, now_ms);
}
