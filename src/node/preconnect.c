/*-------------------------------------------------------------------------
 *
 * preconnect.c
 *      Opens a standby's TLS connections to the other members before an election.
 *
 * In an election each standby queries all members, while no member accepts writes.
 * The TLS handshakes take longer than the queries.  So a standby sends the same
 * query when a switchover is due or its WAL stream breaks, and libcurl keeps the
 * connections.  The responses are discarded: no decision depends on this file.
 *-------------------------------------------------------------------------
 */
#include "node/preconnect.h"

#include <string.h>

#include "base/clock.h"
#include "node/host_internal.h"

/* The REST API closes a connection that is idle for REQUEST_SECONDS (rest/server.c). */
#define REPEAT_MS 3000

/* Long, because handshakes that time out delay further ones (dcs/handshake_limit.c). */
#define RESPONSE_MS 10000

static void
discard_response(void *context, const HttpAnswer *answer)
{
	(void) answer;
	((Preconnect *) context)->n_pending--;
}

static bool
is_request_due(const ClusterView *view)
{
	const FailoverRequest *request = &view->failover;

	return request->exists &&
		   (!request->is_scheduled || request->scheduled_at_ms <= clock_wall_ms());
}

/* Call this in each turn of the worker, with the time of clock_now_ms().  Never waits. */
void
preconnect_turn(Preconnect *state, Host *host, int64_t now_ms)
{
	const ClusterView *view = host_view(host);
	const char *self = host->settings.name;
	const HaPostgres *postgres = host_last_postgres(host);
	bool is_streaming = postgres != NULL && postgres->is_streaming;
	bool has_lost_stream = state->was_streaming && !is_streaming;

	state->was_streaming = is_streaming;
	if (view == NULL || !view->has_leader || cluster_is_leader(view, self))
		return;
	if (!(has_lost_stream || is_request_due(view)) || state->n_pending > 0 ||
		now_ms < state->next_ms)
		return;
	state->next_ms = now_ms + REPEAT_MS;
	for (int i = 0; i < view->n_members; i++)
	{
		const Member *member = &view->members[i];

		if (strcmp(member->name, self) != 0 &&
			strncmp(member->api_url, "https:", strlen("https:")) == 0 &&
			peers_get(host->peers, member->api_url, RESPONSE_MS, discard_response, state))
			state->n_pending++;
	}
}
