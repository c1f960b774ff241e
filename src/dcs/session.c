/*-------------------------------------------------------------------------
 *
 * session.c
 *      Which sessions of the store are this node's own.
 *
 * Two nodes may have one name, by mistake.  So the leader key and the member
 * key are ours because of the session they are under, never because of the
 * name in them.  A node has one session at a time; keys may still be under the
 * one before, when the ttl was changed or a process died before it had moved
 * them.
 *
 * Invariant: a session is told to the caller, who keeps it for the node's other
 * home, before the first key is written under it.
 *-------------------------------------------------------------------------
 */
#include "dcs/dcs_internal.h"

#include <stdio.h>
#include <string.h>

/* From now on keys under this session are ours; "" is none. */
void
dcs_add_own_session(Dcs *dcs, const char *session)
{
	if (session[0] == '\0' || dcs_is_own_session(dcs, session))
		return;
	/* the leader key may not have been moved yet, however many sessions came after its own */
	if (dcs->view.has_leader && dcs->view.leader_session[0] != '\0' &&
		strcmp(dcs->own_sessions[dcs->next_own_session], dcs->view.leader_session) == 0)
		dcs->next_own_session = (dcs->next_own_session + 1) % DCS_OWN_SESSIONS;
	snprintf(dcs->own_sessions[dcs->next_own_session], CLUSTER_SESSION_MAX, "%s", session);
	dcs->next_own_session = (dcs->next_own_session + 1) % DCS_OWN_SESSIONS;
	renewal_update_view(dcs);
}

/* Is, or was, this a session of this node? */
bool
dcs_is_own_session(const Dcs *dcs, const char *session)
{
	for (int i = 0; session[0] != '\0' && i < DCS_OWN_SESSIONS; i++)
		if (strcmp(dcs->own_sessions[i], session) == 0)
			return true;
	return false;
}

/* Is this node's member key under one of its earlier sessions, which nobody renews? */
bool
dcs_must_move_member(const Dcs *dcs)
{
	for (int i = 0; i < dcs->n_keys; i++)
	{
		const DcsKey *key = &dcs->keys[i];

		if (key->value != NULL && strncmp(key->name, "members/", strlen("members/")) == 0 &&
			strcmp(key->session, dcs->session) != 0 && dcs_is_own_session(dcs, key->session))
			return true;
	}
	return false;
}

/* For the link: the store has granted a session. */
void
dcs_session_granted(Dcs *dcs, const char *session)
{
	snprintf(dcs->session, sizeof(dcs->session), "%s", session);
	dcs_add_own_session(dcs, session);
	dcs->is_session_kept =
		dcs->callbacks.session == NULL || dcs->callbacks.session(dcs->callbacks.context, session);
}

/*
 * For the link: under which session is this key to be, if it is ours to change?
 * As last seen, "" being none: then it is nobody's.  Else under the current one.
 */
const char *
dcs_own_session_of(const Dcs *dcs, const char *name)
{
	const DcsKey *key = dcs_cache_find(dcs, name);

	return key != NULL && (key->session[0] == '\0' || dcs_is_own_session(dcs, key->session))
			   ? key->session
			   : dcs->session;
}
