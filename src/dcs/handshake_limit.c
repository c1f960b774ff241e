/*-------------------------------------------------------------------------
 *
 * handshake_limit.c
 *      Limits new connections to a server whose TLS handshakes time out.
 *
 * A server computes a handshake even if its client has given up.  If clients
 * replace each such connection at once, a server that has stalled once never
 * works off its backlog, and the outage lasts.  Connections that are open
 * already are not affected by the limit.
 *-------------------------------------------------------------------------
 */
#include "dcs/handshake_limit.h"

#include <stddef.h>

/* NULL if the server has had no recent timeout. */
static HandshakeServer *
find(HandshakeLimit *limit, uint64_t id, int64_t now_ms)
{
	for (int i = 0; i < HANDSHAKE_SERVERS_MAX; i++)
	{
		HandshakeServer *server = &limit->servers[i];

		if (server->n_timeouts > 0 && server->id == id &&
			now_ms < server->timeout_ms + HANDSHAKE_FORGET_MS)
			return server;
	}
	return NULL;
}

/* May a new connection to this server be opened now?  If so, it is counted. */
bool
handshake_may_begin(HandshakeLimit *limit, uint64_t id, int64_t now_ms)
{
	HandshakeServer *server = find(limit, id, now_ms);

	if (server == NULL)
		return true;
	if (server->n_timeouts >= HANDSHAKE_TIMEOUTS && now_ms < server->begun_ms + HANDSHAKE_PAUSE_MS)
		return false;
	server->begun_ms = now_ms;
	return true;
}

/* The server has accepted a TCP connection, but has not finished the handshake in time. */
void
handshake_timed_out(HandshakeLimit *limit, uint64_t id, int64_t now_ms)
{
	HandshakeServer *server = find(limit, id, now_ms);

	if (server == NULL)
	{
		server = &limit->servers[0];
		for (int i = 1; i < HANDSHAKE_SERVERS_MAX; i++)
			if (limit->servers[i].timeout_ms < server->timeout_ms)
				server = &limit->servers[i];
		*server = (HandshakeServer){ .id = id };
	}
	if (server->n_timeouts < HANDSHAKE_TIMEOUTS)
		server->n_timeouts++;
	server->timeout_ms = now_ms;
}

/* A new connection has been established or refused, so the server has no backlog. */
void
handshake_ended(HandshakeLimit *limit, uint64_t id, int64_t now_ms)
{
	HandshakeServer *server = find(limit, id, now_ms);

	if (server != NULL)
		*server = (HandshakeServer){ 0 };
}
