/*-------------------------------------------------------------------------
 *
 * outgoing.h
 *      Shuts down the connections that this process has opened to other servers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BACKEND_OUTGOING_H
#define PATRONI_BACKEND_OUTGOING_H

#include "postgres.h"

#include <netinet/in.h>
#include <sys/socket.h>

/* A TCP endpoint.  An IPv4 address is stored as an IPv4-mapped IPv6 address. */
typedef struct OutgoingPeer
{
	struct in6_addr address;
	in_port_t port; /* in network byte order */
} OutgoingPeer;

extern bool outgoing_peer_from(const struct sockaddr *address, OutgoingPeer *peer);
extern void outgoing_shut_down(const OutgoingPeer *peer);

#endif /* PATRONI_BACKEND_OUTGOING_H */
