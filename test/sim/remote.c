/*-------------------------------------------------------------------------
 *
 * remote.c
 *      Connections to the other site, whose address is a list of hosts.
 *
 * With several hosts postgres/conninfo.c adds target_session_attrs=read-write,
 * so libpq takes the first server that is not in recovery and whose fence is
 * open (backend/fence.c).  With one host it takes that server in any role.
 *
 * Simplified: a host that does not answer costs no connect_timeout.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "sim/postgres_model.h"

/* The hosts of a URL, a bit each, if it leads from this node to the other site; else 0. */
uint32_t
sim_remote_hosts(int node, const char *url)
{
	uint32_t hosts = 0;

	if (!sim.profile.is_multisite || strstr(url, "://") == NULL)
		return 0;
	for (const char *at = strstr(url, "node"); at != NULL; at = strstr(at + 1, "node"))
	{
		int host = sim_node_at(at);

		if (host >= 0 && sim.node[host].site != sim.node[node].site)
			hosts |= UINT32_C(1) << host;
	}
	return hosts;
}

static bool
is_read_write(int node)
{
	return !sim.node[node].server.is_in_recovery &&
		   sim_clock_us(node) < lease_page_deadline_us(sim.node[node].page);
}

/* The server that a connection from this node to these hosts reaches now; -1 = none. */
int
sim_remote_server(int node, uint32_t hosts)
{
	if (__builtin_popcount(hosts) == 1)
		return __builtin_ctz(hosts);
	for (int n = 0; n < sim.n_nodes; n++)
		if ((hosts >> n & 1) != 0 && sim_server_answers(node, n) && is_read_write(n))
			return n;
	return -1;
}

/* Set primary_conninfo to these hosts, with the slot that postgres/conf_file.c takes for them. */
void
sim_remote_follow(int node, uint32_t hosts)
{
	const Host *host = sim.node[node].host[HA_HOME_SUPERVISOR];

	if (sim.current_node == node && sim.current_home == HA_HOME_WORKER)
		host = sim.node[node].host[HA_HOME_WORKER];
	sim_server_follow(node, __builtin_ctz(hosts),
					  host != NULL ? host_settings(host)->remote.slot : "");
	sim.node[node].data.upstream_hosts = hosts;
}

/* The server that the walreceiver of this node would connect to now; -1 = none. */
int
sim_upstream(int node)
{
	const SimData *data = &sim.node[node].data;

	return data->upstream_hosts != 0 ? sim_remote_server(node, data->upstream_hosts)
									 : data->upstream;
}

/* The name of the slot that a node has on a server; "" for a node of the other site that does not stream from it. */
void
sim_slot_at(int upstream, int node, char slot[64])
{
	if (sim.node[node].site == sim.node[upstream].site)
		member_slot_name(sim.node[node].name, slot);
	else if ((sim.node[upstream].server.receivers >> node & 1) != 0)
		memcpy(slot, sim.node[node].data.upstream_slot, 64);
	else
		slot[0] = '\0';
}
