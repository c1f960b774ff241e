/*-------------------------------------------------------------------------
 *
 * check_home.c
 *      What is right of one home: what it asks of the store, and whether it
 *      leaves the other one be.  check_fence.c has what it does to the fence.
 *
 * Looked at when it is asked, not when it arrives: a message that is late is
 * the network's fault.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "sim/check_internal.h"

#define IS_OF_THE_HOST(id)	((id) >> 63 != 0)	/* not the engine's: needs no baton */

static uint64_t handed_over[SIM_NODES_MAX]; /* version of the leader key when its release was judged */
static int	in_vain[SIM_NODES_MAX]; /* looks of a supervisor in a row that left the baton to a worker that stands still */

/* Nothing was asked yet. */
void
sim_check_home_reset(void)
{
	memset(in_vain, 0, sizeof(in_vain));
	memset(handed_over, 0, sizeof(handed_over));
	check_fence_reset();
}

static const char *
home_name(HaHome home)
{
	return home == HA_HOME_WORKER ? "worker" : "supervisor";
}

/* Does another directory that may lead hold all that this one has? */
static bool
somebody_has_all_of(int node)
{
	SimPosition end = sim.node[node].data.end;

	for (int n = 0; n < sim.n_nodes; n++)
		if (n != node && sim_is_local(n) && sim.node[n].is_member && sim.node[n].data.state == HA_DATA_PRESENT &&
			sim_wal_contains(sim.node[n].data.end, end))
			return true;
	return false;
}

/* Does one directory hold every write of this one that a client was told of? */
static bool
somebody_has_all_told(int node)
{
	for (int n = 0; n < sim.n_nodes; n++)
	{
		bool		has_all = n != node && sim_is_local(n) && sim.node[n].data.state == HA_DATA_PRESENT;

		for (int i = sim.n_writes - 1; i >= 0 && has_all; i--)
			has_all = sim.write[i].acked_us < 0 || sim.write[i].is_lost ||
				sim_wal_contains(sim.node[n].data.end, sim.write[i].commit) ||
				!sim_wal_contains(sim.node[node].data.end, sim.write[i].commit);
		if (has_all)
			return true;
	}
	return false;
}

/*
 * S8: the engine of a home that does not have the baton asks nothing of the
 * store.
 *
 * S4: when a switchover releases the leader key of a primary that was shut down, another
 * member has all of its WAL, the shutdown checkpoint included: so it can follow
 * without pg_rewind, and nothing is lost.  A release whose answer was lost may
 * happen at any time and is sent again until there is one: it was decided when
 * it was sent first, and a member that goes for good later was there then.
 * When a primary that was killed gives way to who need not wait for it, another
 * member has every write that a client was told of.
 *
 * S5: while a cluster is paused a standby does not reach for the leader key,
 * unless an operator named it.
 */
void
sim_check_request(int number, HaHome home, const DcsRequest *request)
{
	const SimNode *node = &sim.node[number];
	const Host *host = node->host[home];
	const ClusterView *view;

	if (host == NULL || IS_OF_THE_HOST(request->id))
		return;
	view = host_view(host);
	if (host_generation(host) != lease_page_generation(node->page))
		sim_fail("S8 the %s of %s asks the store without the baton", home_name(home), node->name);
	if (request->operation == DCS_RELEASE_LEADER && home == HA_HOME_SUPERVISOR &&
		(node->server.state == HA_SERVER_STOPPED ||
		 (node->server.state == HA_SERVER_STOPPING && host_last_postgres(host) != NULL)) &&
		strcmp(ha_goal_name(host_node(host)), "switchover") == 0 && sim_store_leader() == number)
	{
		const SimKey *key = sim_store_find("leader");
		/* while it stops and hangs it is given away as it is, and that may be sent again later: hang.c */
		bool		is_hand_over = node->server.state == HA_SERVER_STOPPED ||
			host_last_postgres(host)->hang[0] == '\0';

		if (key->version != handed_over[number] && somebody_has_all_of(number))
			sim_check_handed_over(number);
		else if (key->version != handed_over[number] && is_hand_over)
			sim_fail("S4 %s hands over to nobody who has all of its WAL", node->name);
		else if (key->version != handed_over[number])
			sim_except(SIM_EXCEPT_HANGING_STOP);
		handed_over[number] = key->version;
	}
	if (request->operation == DCS_RELEASE_LEADER && home == HA_HOME_SUPERVISOR &&
		strcmp(ha_decision(host_node(host))->rule, "crashed-lossless") == 0 && sim_store_leader() == number)
	{
		const SimKey *key = sim_store_find("leader");

		if (key->version != handed_over[number] && !somebody_has_all_told(number))
			sim_fail("S4 %s was killed and gives way, but nobody has all that its clients were told of", node->name);
		if (key->version != handed_over[number])
			sim_check_handed_over(number);
		handed_over[number] = key->version;
	}
	if (request->operation == DCS_ACQUIRE_LEADER && ha_is_paused(host_node(host)) &&
		node->server.state == HA_SERVER_RUNNING && node->server.is_in_recovery && view != NULL &&
		!(view->failover.exists && strcmp(view->failover.candidate, node->name) == 0))
	{
		/* the stated reason can only narrow the exception, as in check_fence.c */
		if (node->server.is_promoting &&
			strcmp(ha_decision(host_node(host))->rule, "promoting-without-lease") == 0)
			sim_except(SIM_EXCEPT_PROMOTING_IN_PAUSE);
		else
			sim_fail("S5 %s reaches for the leader key of a paused cluster", node->name);
	}
}

/*
 * L6: a worker that has stood still for ttl/2 loses the baton.  The supervisor has
 * just looked for it; it may have stood still itself, so it need not act at once.
 */
void
sim_check_frozen(int number)
{
	const SimNode *node = &sim.node[number];
	int64_t		silent_ms = sim_clock_us(number) / 1000 - atomic_load(&node->page->worker_heartbeat_ms);
	const Host *host = node->host[HA_HOME_SUPERVISOR];

	if (host == NULL || atomic_load(&node->page->holder) != LEASE_HOLDER_WORKER ||
		silent_ms <= 1000 || silent_ms <= host_settings(host)->ttl_ms / 2)
		in_vain[number] = 0;
	else if (++in_vain[number] > 2)
		sim_fail("L6 the worker of %s has the baton, and has stood still for %lld ms", node->name, (long long) silent_ms);
}
