/*-------------------------------------------------------------------------
 *
 * outgoing.c
 *      Shuts down the connections that this process has opened to other servers.
 *
 * The connections belong to another extension, whose data structures are not
 * ours to read.  So they are found among the file descriptors of the process.
 * shutdown(2) leaves a descriptor open: its owner reads end of file, cannot
 * send any more, and cleans up as after any lost connection.
 *
 * Everything here is async-signal-safe and allocates no memory.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/outgoing.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "backend/compat.h"

/* Descriptors that are tried one by one if /proc cannot be read. */
#define DESCRIPTORS_MAX 65536

/* Convert an IPv4 or IPv6 socket address; false for any other family. */
bool
outgoing_peer_from(const struct sockaddr *address, OutgoingPeer *peer)
{
	struct sockaddr_in ipv4;
	struct sockaddr_in6 ipv6;

	memset(peer, 0, sizeof(*peer));
	if (address->sa_family == AF_INET6)
	{
		memcpy(&ipv6, address, sizeof(ipv6));
		peer->address = ipv6.sin6_addr;
		peer->port = ipv6.sin6_port;
		return true;
	}
	if (address->sa_family != AF_INET)
		return false;
	memcpy(&ipv4, address, sizeof(ipv4));
	peer->address.s6_addr[10] = peer->address.s6_addr[11] = 0xff;
	memcpy(&peer->address.s6_addr[12], &ipv4.sin_addr, sizeof(ipv4.sin_addr));
	peer->port = ipv4.sin_port;
	return true;
}

/*
 * getpeername(2) fails while a connection is being established, which takes long
 * if the host is down.  Linux's SO_PEERNAME does not, but wants a buffer that is
 * no larger than the address.
 */
static bool
leads_to(int fd, const OutgoingPeer *wanted)
{
	struct sockaddr_storage address = { 0 };
	socklen_t any_size = sizeof(address);
	socklen_t ipv6_size = sizeof(struct sockaddr_in6);
	socklen_t ipv4_size = sizeof(struct sockaddr_in);
	OutgoingPeer peer;

	if (getpeername(fd, (struct sockaddr *) &address, &any_size) != 0 &&
		getsockopt(fd, SOL_SOCKET, SO_PEERNAME, &address, &ipv6_size) != 0 &&
		getsockopt(fd, SOL_SOCKET, SO_PEERNAME, &address, &ipv4_size) != 0)
		return false;
	return outgoing_peer_from((struct sockaddr *) &address, &peer) && peer.port == wanted->port &&
		   memcmp(&peer.address, &wanted->address, sizeof(peer.address)) == 0;
}

static int
socket_option(int fd, int name)
{
	int value;
	socklen_t size = sizeof(value);

	return getsockopt(fd, SOL_SOCKET, name, &value, &size) == 0 ? value : -1;
}

/*
 * The standard streams can be sockets to the journal.  A listening socket is
 * shared with the postmaster, for which it would be shut down too.
 */
static void
shut_down_descriptor(int fd, const OutgoingPeer *peer)
{
	if (fd <= STDERR_FILENO || (MyProcPort != NULL && fd == MyProcPort->sock) ||
		socket_option(fd, SO_TYPE) != SOCK_STREAM || socket_option(fd, SO_ACCEPTCONN) != 0)
		return;
	if (peer == NULL || leads_to(fd, peer))
		(void) shutdown(fd, SHUT_RDWR);
}

/* The number that an entry of /proc/self/fd is named after; 0 for "." and "..". */
static int
descriptor_of(const char *name)
{
	int fd = 0;

	for (; *name >= '0' && *name <= '9'; name++)
		fd = fd * 10 + (*name - '0');
	return fd;
}

/* readdir(3) allocates, so this uses getdents64(2).  False: the list is incomplete. */
static bool
shut_down_listed(const OutgoingPeer *peer)
{
	char entries[2048];
	long length;
	int directory = open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (directory < 0)
		return false;
	while ((length = syscall(SYS_getdents64, directory, entries, sizeof(entries))) > 0)
	{
		unsigned short size;

		for (long at = 0; at < length; at += size)
		{
			memcpy(&size, entries + at + offsetof(struct dirent64, d_reclen), sizeof(size));
			shut_down_descriptor(descriptor_of(entries + at + offsetof(struct dirent64, d_name)),
								 peer);
		}
	}
	close(directory);
	return length == 0;
}

/*
 * Shut down the stream sockets of this process that lead to "peer", or all of them
 * if it is NULL.  The connection to the client stays.  Cannot fail; changes errno.
 */
void
outgoing_shut_down(const OutgoingPeer *peer)
{
	if (shut_down_listed(peer))
		return;
	for (int fd = 0; fd < DESCRIPTORS_MAX; fd++)
		shut_down_descriptor(fd, peer);
}
