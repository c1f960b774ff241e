/*-------------------------------------------------------------------------
 *
 * check_home.c
 *      What is right of one home: what it asks of the store, what it does to
 *      the fence in a turn of its loop, and whether it leaves the other one be.
 *
 * Looked at when it is asked, not when it arrives: a message that is late is
 * the network's fault.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "cluster/voters.h"
#include "sim/sim.h"
#include "sim/sites.h"

#define IS_OF_THE_HOST(id)	((id) >> 63 != 0)	/* not the engine's: needs no baton */

static uint64_t handed_over[SIM_NODES_MAX]; /* version of the leader key when its release was judged */
static bool has_hung[SIM_NODES_MAX];	/* a home saw its server hang when its turn before this one was over */

static bool has_restarted[SIM_NODES_MAX];	/* in a pause, since the fence was last moved */
static uint32_t fence_generation[SIM_NODES_MAX];	/* of the process that last moved the fence */
static int	in_vain[SIM_NODES_MAX]; /* looks of a supervisor in a row that left the baton to a worker that stands still */

/* Nothing was asked yet. */
void
sim_check_home_reset(void)
{
	memset(in_vain, 0, sizeof(in_vain));
	memset(handed_over, 0, sizeof(handed_over));
	memset(has_hung, 0, sizeof(has_hung));
	memset(has_restarted, 0, sizeof(has_restarted));
	memset(fence_generation, 0, sizeof(fence_generation));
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
		!(view->failover.exists && strcmp(view->failover.candidate, node->name) == 0) &&
		strcmp(ha_decision(host_node(host))->rule, "promoting-without-lease") != 0)
		sim_fail("S5 %s reaches for the leader key of a paused cluster", node->name);
}

static bool
is_hanging(const Host *host)
{
	return host_last_postgres(host) != NULL && host_last_postgres(host)->hang[0] != '\0';
}

/* Has another member been promoted since this one's timeline began? */
static bool
is_superseded(int number)
{
	for (int b = sim.node[number].data.end.branch + 1; b < sim.n_branches; b++)
		if (sim.branch[b].node != number)
			return true;
	return false;
}

/*
 * A process that takes over without a saved state knows nothing of the heartbeats, and closes
 * the fence until it has written an idle key.  Its watch may also still show an older active key.
 */
static bool
finds_quorum_lease(int number, const Host *host)
{
	Voters		voters;

	voters_from_text(&voters, host_view(host)->voters_json);
	return atomic_load(&sim.node[number].page->voters_bound_ms) != 0 || voters.state != VOTERS_IDLE;
}

/*
 * Was the key "voters" written for another session after this leader key was created?  A former
 * leader's write may arrive late, and any member writes back a key that the DCS has lost.
 */
static bool
sees_foreign_voters(const ClusterView *view, const SimKey *leader)
{
	const SimKey *key = sim_store_find("voters");
	Voters		voters;

	voters_from_text(&voters, view->voters_json);
	return key != NULL && key->version > leader->created && voters.session[0] != '\0' &&
		strcmp(voters.session, leader->session) != 0;
}

/* Has it a reason to release the lease while its server runs? */
static bool
gives_away(int number, const Host *host)
{
	const HaNode *node = host_node(host);
	const char *goal = ha_goal_name(node);
	static const char *const rules[] = {
		"paused-not-primary", "hand-over", "cut-off-replaced",
		"starting",				/* it has not seen yet that the server runs */
	};

	for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++)
		if (strcmp(ha_decision(node)->rule, rules[i]) == 0)
			return true;
	/* it has promised not to lead, perhaps before a reboot: failsafe.c */
	if (ha_failsafe_bound_ms(node) != 0)
		return true;
	/* a pause ends the agreement of failsafe mode, which was all that kept the fence open */
	if (host_settings(host)->failsafe_mode && strcmp(ha_decision(node)->rule, "outage-paused") == 0)
		return true;
	/* hang.c; the rule may be another one by the end of the turn, and the server hang no more */
	if (has_hung[number] || is_hanging(host))
		return true;
	/* nobody told it that the fence is still open, so it prepares synchronous replication again */
	if (sim.profile.engine_keeps_sync && sim_clock_us(number) / 1000 < sim.node[number].untold_fence_ms)
		return true;
	/* what an operator has asked for, and synchronous replication after a start */
	if (strcmp(goal, "switchover") == 0 || strcmp(goal, "shutdown") == 0 || strcmp(goal, "prepare") == 0)
		return true;
	return is_superseded(number);
}

/*
 * The fence was at "before_us" when the turn began.
 *
 * S8: a home without the baton does not move the fence.
 *
 * L4: an error is not an answer.  A primary's fence is not closed ahead of its
 * deadline while the store, and what this home has seen of the store, say that
 * the lease is its own.
 */
static void
check_fence(int number, HaHome home, int64_t before_us)
{
	const SimNode *node = &sim.node[number];
	const Host *host = node->host[home];
	int64_t		now_us = lease_page_deadline_us(node->page);
	const ClusterView *view;
	const SimKey *key;
	bool		was_restarted = has_restarted[number];
	bool		is_first_move;

	if (now_us != before_us)
		has_restarted[number] = false;
	else if (host != NULL && node->server.state == HA_SERVER_STARTING && ha_is_paused(host_node(host)))
		has_restarted[number] = true;
	if (now_us == before_us || host == NULL)
		return;
	is_first_move = fence_generation[number] != lease_page_generation(node->page);
	fence_generation[number] = lease_page_generation(node->page);
	if (host_is_driving(host) && host_generation(host) != lease_page_generation(node->page))
		sim_fail("S8 the %s of %s moves the fence without the baton", home_name(home), node->name);
	if (now_us != LEASE_CLOSED_US || before_us == LEASE_NEVER_US ||
		sim_clock_us(number) >= before_us || !host_is_driving(host))
		return;
	/* the pause kept the fence open; after it synchronous replication is prepared, as after any start */
	if (was_restarted && host_settings(host)->synchronous_mode != SYNC_MODE_OFF)
		return;
	view = host_view(host);
	key = sim_store_find("leader");
	if (node->server.state == HA_SERVER_RUNNING && !node->server.is_in_recovery &&
		view != NULL && cluster_is_leader(view, node->name) && sim_store_leader() == number &&
		key != NULL && strcmp(key->session, view->leader_session) == 0 &&
		sim_store_lease_runs(key->session))
	{
		if (gives_away(number, host))
			sim_except(SIM_EXCEPT_LEASE_GIVEN_UP);
		else if (is_first_move && finds_quorum_lease(number, host))
			sim_except(SIM_EXCEPT_QUORUM_INHERITED);
		else if (sees_foreign_voters(view, key))
			sim_except(SIM_EXCEPT_VOTERS_REPLACED);
		else if (sim_check_site_lease_is_disputed() && strcmp(ha_decision(host_node(host))->rule, "site-fenced") == 0)
			sim_except(SIM_EXCEPT_WITNESS_RESTORED);
		else
			sim_fail("L4 the %s of %s gives up a lease that is its own (rule %s, goal \"%s\")", home_name(home),
					 node->name, ha_decision(host_node(host))->rule, ha_goal_name(host_node(host)));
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

/* A turn of a home is over. */
void
sim_check_turn(int number, HaHome home, int64_t before_us)
{
	const Host *host = sim.node[number].host[home];

	check_fence(number, home, before_us);
	if (host != NULL && host_is_driving(host))
		has_hung[number] = is_hanging(host);
}
