/*-------------------------------------------------------------------------
 *
 * disconnect.c
 *      Lets the worker disconnect the client of another process.
 *
 * SIGTERM is not enough for that.  It ends a wait for synchronous standbys, so that other
 * sessions see a commit that no standby has (SyncRepWaitForLSN() in syncrep.c).  And a process
 * whose client does not read blocks while it sends the FATAL message.
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "backend/disconnect.h"

#include <sys/socket.h>

#include "backend/compat.h"

/* The kernel sends the same signal when a terminal is resized. */
static void
handle_disconnect(int signal_number, siginfo_t *info, void *context)
{
	int saved_errno = errno;

	if (info->si_code == SI_USER)
		(void) shutdown(MyProcPort->sock, SHUT_RDWR);
	errno = saved_errno;
}

/* Obey DISCONNECT_SIGNAL from now on.  The process must have a client.  Never fails. */
void
disconnect_allow(void)
{
	struct sigaction action = { .sa_sigaction = handle_disconnect,
								.sa_flags = SA_SIGINFO | SA_RESTART };

	sigemptyset(&action.sa_mask);
	(void) sigaction(DISCONNECT_SIGNAL, &action, NULL);
}
