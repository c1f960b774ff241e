/*-------------------------------------------------------------------------
 *
 * listen_wait.c
 *      Waits at startup until this host has its address.
 *
 * Patroni's sample unit starts after network.target, which does not mean that an address or DNS
 * is available (systemd.special(7)), and systemd gives up on a unit that fails five times in ten
 * seconds.  Patroni itself waits for the DCS before it binds.
 *-------------------------------------------------------------------------
 */
#include "supervisor/listen_wait.h"

#include <errno.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "config/config_internal.h"
#include "daemon/log.h"

#define WAIT_MINUTES 10 /* an address that is misspelled never comes */
#define POLL_US		 500000

/* The errno of bind(), or 0 if it works.  A name that does not resolve gives EADDRNOTAVAIL. */
int
listen_obstacle(const Address *address)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE };
	bool is_any = address->host[0] == '\0' || strcmp(address->host, "*") == 0;
	int cause = EADDRNOTAVAIL;
	struct addrinfo *list;
	char port[16];

	snprintf(port, sizeof(port), "%d", address->port);
	if (getaddrinfo(is_any ? NULL : address->host, port, &hints, &list) != 0)
		return cause;
	for (struct addrinfo *item = list; item != NULL && cause == EADDRNOTAVAIL; item = item->ai_next)
	{
		int fd = socket(item->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

		if (fd < 0)
			continue;
		(void) setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int));
		cause = bind(fd, item->ai_addr, item->ai_addrlen) == 0 ? 0 : errno;
		close(fd);
	}
	freeaddrinfo(list);
	return cause;
}

static void
exit_at_once(int signal_number)
{
	(void) signal_number;
	_exit(0);
}

/* Returns the time at which the wait ends, as clock_now_ms(). */
static int64_t
begin_wait(const char *message, const char *hint)
{
	(void) signal(SIGHUP, SIG_IGN);
	(void) signal(SIGTERM, exit_at_once);
	(void) signal(SIGQUIT, exit_at_once);
	log_write(LOG_LEVEL_WARNING, message, NULL, hint);
	return clock_now_ms() + (int64_t) WAIT_MINUTES * 60000;
}

/*
 * Return when the address exists, or after WAIT_MINUTES.  Call it before anything is started: a
 * request to stop ends the process.
 */
void
listen_await_address(const Address *address)
{
	char message[sizeof(address->host) + 64];
	int64_t deadline_ms;

	if (listen_obstacle(address) != EADDRNOTAVAIL)
		return;
	snprintf(message, sizeof(message), "waiting until \"%s\" is an address of this host",
			 address->host);
	deadline_ms = begin_wait(
		message, "If the network is up, correct restapi.listen and restart the supervisor.");
	while (listen_obstacle(address) == EADDRNOTAVAIL && clock_now_ms() < deadline_ms)
		usleep(POLL_US);
}

/*
 * If "local", which may be NULL, is incomplete because no entry of "members" is this host, wait as
 * listen_await_address() does, and return true: the caller must read the configuration again.
 */
bool
listen_await_membership(const LocalConfig *local, const char *path, char **environment)
{
	bool is_missing = local != NULL && own_store_lacks_entry(local->document);
	int64_t deadline_ms;

	if (!is_missing)
		return false;
	deadline_ms =
		begin_wait("waiting until an entry of \"members\" is this host's name or address",
				   "If the network is up, correct \"members\", or run \"patroni_ctl node add\".");
	while (is_missing && clock_now_ms() < deadline_ms)
	{
		ConfigProblems problems;
		LocalConfig *again = NULL;

		usleep(POLL_US);
		config_problems_init(&problems);
		is_missing = local_config_read(&again, path, environment, &problems) &&
					 own_store_lacks_entry(again->document);
		local_config_free(again);
		config_problems_free(&problems);
	}
	return true;
}
