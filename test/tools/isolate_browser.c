/*-------------------------------------------------------------------------
 *
 * isolate_browser.c
 *      For LD_PRELOAD: makes Chromium independent of what other tests do.
 *
 * Chromium aborts its requests with ERR_NETWORK_CHANGED whenever another test
 * creates or removes an interface, and a page that lacks a script stays empty.
 *
 * It also creates its certificate database, with a dozen fsync calls, during its
 * first TLS handshake.  On a busy disk that exceeds the REST API's time limit.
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

/* Does nothing, and reports success. */
int
fsync(int fd)
{
	(void) fd;
	return 0;
}

/* Does nothing, and reports success. */
int
fdatasync(int fildes)
{
	(void) fildes;
	return 0;
}
