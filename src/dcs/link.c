/*-------------------------------------------------------------------------
 *
 * link.c
 *      What the front calls: one handle's link to its store, whatever wire it has.
 *
 *-------------------------------------------------------------------------
 */
#include "dcs/link.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"

/* Free what is over.  Only where nothing of the link is up the stack. */
static void
link_sweep(Link *link)
{
	calls_sweep(link);
	operations_sweep(link);
}

/* A new request. */
void
link_submit(Dcs *dcs, DcsPending *pending)
{
	operation_start(dcs->link, pending);
	link_sweep(dcs->link);
}

/* The front gave up waiting; forget it, without dcs_complete().  "why" gets the cause appended; NULL is fine. */
void
link_abandon(Dcs *dcs, DcsPending *pending, Error *why)
{
	if (why != NULL)
		operation_explain_timeout(pending, why);
	operation_abandon(dcs->link, pending);
	link_sweep(dcs->link);
}

/* Readable when link_socket_ready() has something to do. */
int
link_fd(const Dcs *dcs)
{
	const Link *link = dcs->link;

	return link->wire->fd(link->line);
}

/* Read and send what can be read and sent now. */
void
link_socket_ready(Dcs *dcs, int64_t now_ms)
{
	Link *link = dcs->link;

	link->wire->process(link->line, now_ms);
	link_sweep(link);
}

/* When link_timer_due() has something to do; -1 = never. */
int64_t
link_timer_at_ms(const Dcs *dcs, int64_t now_ms)
{
	const Link *link = dcs->link;
	int64_t at_ms = link->wire->timer_at_ms(link->line, now_ms);

	link_earlier(&at_ms, follower_timer_at_ms(link));
	link_earlier(&at_ms, calls_timer_at_ms(link, now_ms));
	link_earlier(&at_ms, renewal_timer_at_ms(link));
	link_earlier(&at_ms, expiry_timer_at_ms(link, now_ms));
	return at_ms;
}

/* Do what is due. */
void
link_timer_due(Dcs *dcs, int64_t now_ms)
{
	Link *link = dcs->link;

	calls_kick(link, now_ms);
	follower_turn(link, now_ms);
	renewal_turn(link, now_ms);
	expiry_turn(link, now_ms);
	link_sweep(link);
}

/* A session from elsewhere: nobody here knows when it was extended. */
void
link_session_was_set(Dcs *dcs)
{
	Link *link = dcs->link;

	/* the node has had another store before */
	if (link->wire->names_session != NULL && !link->wire->names_session(link->line, dcs->session))
		dcs->session[0] = '\0';
	link->extension.sent_at_ms = 0;
	link->session_ttl_ms = 0;
}

/* Hosts, times and passwords may have changed. */
bool
link_reconfigure(Dcs *dcs, Error *error)
{
	Link *link = dcs->link;

	if (!endpoints_reconfigure(link, error))
		return false;
	if (link->sync_call == NULL)
		link->sync_at_ms = clock_now_ms();
	return true;
}

/* Never revokes the session.  NULL is fine. */
void
link_close(Dcs *dcs)
{
	Link *link = dcs->link;

	if (link == NULL)
		return;
	follower_close(link);
	for (Call *call = link->calls; call != NULL; call = call->next)
		call_drop(call);
	link_sweep(link);
	link->wire->close(link->line);
	explicit_bzero(link->token, sizeof(link->token));
	free(link);
	dcs->link = NULL;
}

/* A new link, which begins to read the store by itself. */
bool
link_open(Dcs *dcs, Error *error)
{
	Link *link = calloc(1, sizeof(*link));

	if (link == NULL)
		return error_set(error, "out of memory");
	link->dcs = dcs;
	link->wire = dcs->wire;
	if (!endpoints_open(link))
		error_set(error, "no usable %s host is configured", link->wire->title);
	else if (link->wire->open(&link->line, &dcs->config, &link->features, error))
	{
		follower_open(link, clock_now_ms());
		dcs->link = link;
		return true;
	}
	free(link);
	return false;
}

/* A new link in the place of the old one, which stays if there can be none. */
bool
link_replace(Dcs *dcs, Error *error)
{
	Link *old = dcs->link;
	Link *new;
	Error why;

	dcs->wire = wire_of(&dcs->config);
	if (dcs->wire == NULL || !link_open(dcs, error))
	{
		dcs->wire = old->wire;
		return error_wrap(error, "could not open DCS \"%s\"", dcs->config.driver);
	}
	new = dcs->link;
	dcs->link = old;
	old->granting = NULL;
	error_set(&why, "the member has moved to another DCS");
	for (int i = 0; i < DCS_PENDING_MAX; i++)
	{
		if (dcs->pending[i].operation == NULL)
			continue;
		operation_abandon(old, &dcs->pending[i]);
		dcs_complete(dcs, &dcs->pending[i], DCS_UNKNOWN, 0, &why);
	}
	link_close(dcs);
	dcs->link = new;
	new->needs_load = new->load_linearizable = true;
	link_session_was_set(dcs);
	return true;
}
