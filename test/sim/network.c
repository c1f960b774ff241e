/*-------------------------------------------------------------------------
 *
 * network.c
 *      Messages between nodes, and between nodes and the store.
 *
 * What is simplified: a message arrives whole or not at all, and two messages
 * between the same ends may overtake each other (streams take care of their
 * order themselves).  The store is one address: its members are not seen.
 *-------------------------------------------------------------------------
 */
#include "sim/sim.h"
#include "sim/store.h"

#define DELAY_MIN_US	200
#define DELAY_MAX_US	1000
#define DISTANT_US		133000	/* and up to as much again, in each direction */
#define DISTANT_LOSS	50		/* per mille of the packets */
#define RTO_US			SIM_MS(600)	/* TCP's first retransmission on such a link (RFC 6298) */

static bool
is_up(int endpoint)
{
	if (endpoint >= SIM_NODES_MAX)
		return !sim.store_faults[endpoint - SIM_NODES_MAX].is_down;
	return sim.node[endpoint].host_is_up;
}

/* The delay of one message, or -1 when it gets lost. */
int64_t
sim_send_delay(int from, int to)
{
	const SimLink *link = &sim.link[from][to];
	int64_t		resent_us = 0;

	if (link->is_cut || !is_up(from) || !is_up(to))
		return -1;
	if (from == to)
		return 20;
	if (sim_chance(link->loss))
		return -1;
	while (sim.is_distant && sim_chance(DISTANT_LOSS))
		resent_us = 2 * resent_us + RTO_US;
	return resent_us + link->delay_us + sim_between(0, link->delay_us);
}

/* Do both directions let something through? */
bool
sim_is_connected(int a, int b)
{
	return is_up(a) && is_up(b) && !sim.link[a][b].is_cut && !sim.link[b][a].is_cut;
}

/* Is the sender told at once that nothing gets through? */
bool
sim_link_refuses(int a, int b)
{
	const SimLink *there = &sim.link[a][b];
	const SimLink *back = &sim.link[b][a];

	if ((there->is_cut && there->is_refusing) || (back->is_cut && back->is_refusing))
		return true;
	/* The host of the store is up and says that nobody listens. */
	return b >= SIM_NODES_MAX && !is_up(b) && !there->is_cut && !back->is_cut;
}

/* From now on every packet takes 200 ms +- 67, and one in twenty has to be sent again. */
void
sim_network_distant(void)
{
	sim.is_distant = true;
	for (int a = 0; a < SIM_ENDPOINTS; a++)
		for (int b = 0; b < SIM_ENDPOINTS; b++)
			sim.link[a][b].delay_us = DISTANT_US;
}

/* A network without faults, with delays that are typical for this run. */
void
sim_network_reset(void)
{
	int64_t		delay_us = sim_between(DELAY_MIN_US, DELAY_MAX_US);

	sim.is_distant = false;
	for (int a = 0; a < SIM_ENDPOINTS; a++)
	{
		for (int b = 0; b < SIM_ENDPOINTS; b++)
		{
			SimLink    *link = &sim.link[a][b];

			link->is_cut = false;
			link->is_refusing = false;
			link->loss = 0;
			link->delay_us = delay_us;
		}
	}
}
