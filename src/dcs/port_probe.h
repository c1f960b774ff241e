/*-------------------------------------------------------------------------
 *
 * port_probe.h
 *      Does a member's PostgreSQL port accept a TCP connection?
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_DCS_PORT_PROBE_H
#define PATRONI_DCS_PORT_PROBE_H

#include "cluster/cluster.h"
#include "dcs/http.h"

typedef struct PortProbe
{
	HttpRequest *request; /* NULL once the probe has ended */
	bool is_open;
} PortProbe;

extern void port_probe_start(PortProbe *probe, Http *http, const Member *member, int timeout_ms);

#endif /* PATRONI_DCS_PORT_PROBE_H */
