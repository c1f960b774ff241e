/*-------------------------------------------------------------------------
 *
 * no_netlink.c
 *      For LD_PRELOAD: hides changes of the network interfaces from a program.
 *
 * Chromium aborts its requests with ERR_NETWORK_CHANGED whenever another test
 * creates or removes an interface, and a page that lacks a script stays empty.
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <linux/netlink.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* As socket(2), but fails for the routing protocol of netlink. */
int
socket(int domain, int type, int protocol)
{
	if (domain != AF_NETLINK || protocol != NETLINK_ROUTE)
		return (int) syscall(SYS_socket, domain, type, protocol);
	errno = EAFNOSUPPORT;
	return -1;
}
