/*-------------------------------------------------------------------------
 *
 * port_probe.c
 *      Does a member's PostgreSQL port accept a TCP connection?
 *
 * Nothing is sent, so PostgreSQL logs nothing (ProcessStartupPacket()).
 *-------------------------------------------------------------------------
 */
#include "dcs/port_probe.h"

#include <stdio.h>
#include <string.h>

static void
connected(void *context, const HttpAnswer *answer)
{
	PortProbe *probe = context;

	probe->is_open = answer->outcome == HTTP_ANSWERED;
	if (probe->is_open)
		http_cancel(probe->request);
	probe->request = NULL;
}

/*
 * Start the probe, which http_process() completes.  It ends at once, as closed, if
 * "member" is NULL or publishes no address.
 */
void
port_probe_start(PortProbe *probe, Http *http, const Member *member, int timeout_ms)
{
	char host[256];
	char url[300];
	int port;
	const HttpOptions options = {
		.method = "GET",
		.url = url,
		.is_raw = true,
		.connect_timeout_ms = timeout_ms,
		.timeout_ms = timeout_ms,
		.done = connected,
		.context = probe,
	};

	memset(probe, 0, sizeof(*probe));
	if (member == NULL || !member_host_port(member, host, &port))
		return;
	if (strchr(host, ':') != NULL)
		snprintf(url, sizeof(url), "http://[%s]:%d", host, port);
	else
		snprintf(url, sizeof(url), "http://%s:%d", host, port);
	probe->request = http_start(http, &options);
}
