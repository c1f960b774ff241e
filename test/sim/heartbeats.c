/*-------------------------------------------------------------------------
 *
 * heartbeats.c
 *      The profile "heartbeats": its settings, and faults that are aimed at the quorum lease.
 *
 * A random fault rarely meets a write of the key "voters", or the last tenth of a timeout.
 * These come in series, a fraction of the timeout apart, and mostly hit the primary.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/voters.h"
#include "dcs/own_keys.h"
#include "sim/trouble.h"

static const int timeouts_ms[] = { 300, 500, 1000, 2000, 2000, 4000, 0, 0 };

#define N_TIMEOUTS ((int) (sizeof(timeouts_ms) / sizeof(timeouts_ms[0])))

/* In place of src/dcs/own_keys.c: the simulator has no TLS. */
bool
own_keys_make(OwnKeys *keys, const char *password, const char *names)
{
	(void) names;
	snprintf(keys->password, sizeof(keys->password), "%s", password);
	return true;
}

void
own_keys_use(const OwnKeys *keys, HttpOptions *options)
{
	(void) keys;
	(void) options;
}

/* Complete sim.profile.  From the seed, with each kind of DCS and of replication. */
void
sim_heartbeats_draw(void)
{
	SimProfile *profile = &sim.profile;
	uint64_t bits = sim_hash(sim.seed);

	profile->heartbeat_timeout_ms = timeouts_ms[bits % (N_TIMEOUTS - 2)];
	profile->lacks_transactions = (bits >> 8) % 4 == 0;
	profile->lacks_expiry = (bits >> 8) % 8 == 0;
	profile->records_renewals = (bits >> 8) % 4 >= 2;
	if ((bits >> 16) % 3 == 0)
		profile->sync_mode = (bits >> 24) % 2 == 0 ? SIM_SYNC_PRIORITY : SIM_SYNC_QUORUM;
	profile->n_faults += 2;
}

static void
fault_is_due(int node, int64_t number, void *owned)
{
	int other = (int) (number % SIM_ENDPOINTS) - 1;

	(void) owned;
	if (sim.is_faulty && sim.node[node].is_member)
		sim_faults_strike((SimFault) (number / SIM_ENDPOINTS), node, other);
}

/* A fault within so many timeouts.  "other" is the other end of a link, or -1. */
static void
plan(SimFault fault, int node, int other, int n_timeouts)
{
	sim_later(sim_between(0, n_timeouts * SIM_MS(sim.profile.heartbeat_timeout_ms)), fault_is_due,
			  node, (int64_t) fault * SIM_ENDPOINTS + other + 1, NULL);
}

static void
change_timeout(int node)
{
	char patch[64];

	snprintf(patch, sizeof(patch), "{\"heartbeat_timeout\": %d}",
			 timeouts_ms[sim_pick(N_TIMEOUTS)]);
	sim_trace(node, "OPERATOR changes the configuration: %s", patch);
	sim_edit_config(node, patch);
}

static void
read_voters(Voters *voters)
{
	const SimKey *key = sim_store_find("voters");

	voters_from_text(voters, key != NULL ? key->value : NULL);
}

/*
 * The DCS loses the active key.  With "owned", an older value is restored in its place.  The
 * primary may have been cut off from the DCS, and then does not notice.
 */
static void
lose_key(int node, int64_t number, void *owned)
{
	Voters voters;

	(void) number;
	read_voters(&voters);
	if (!sim.is_faulty || voters.state != VOTERS_ACTIVE)
		return;
	sim_trace(node, "FAULT the key \"voters\" is %s", owned != NULL ? "restored" : "deleted");
	sim_store_put("voters", owned, "");
}

/* While the primary's leader key is still there, or after it has expired. */
static void
plan_loss_of_key(int leader)
{
	Voters older;

	read_voters(&older);
	older.number--;
	older.state = VOTERS_IDLE;
	if (sim_chance(700))
		plan(SIM_FAULT_CUT_STORE, leader, -1, 0);
	sim_later(sim_between(0, 2 * SIM_MS(sim.profile.ttl_ms)), lose_key, leader, 0,
			  sim_chance(300) ? voters_to_text(&older) : NULL);
}

/* One series of faults.  False: there is no leader to aim at. */
bool
sim_strike_heartbeats(int node)
{
	static const SimFault of_leader[] = {
		SIM_FAULT_CUT_STORE,	SIM_FAULT_CUT_STORE,	   SIM_FAULT_CUT_NODE,
		SIM_FAULT_HOST_CRASH,	SIM_FAULT_PAUSE_HOST,	   SIM_FAULT_PAUSE_WORKER,
		SIM_FAULT_WORKER_LEAVE, SIM_FAULT_WORKER_KILL,	   SIM_FAULT_SLOW_NETWORK,
		SIM_FAULT_LOSSY,		SIM_FAULT_SUPERVISOR_KILL,
	};
	static const SimFault of_store[] = { SIM_FAULT_WATCH_LAG, SIM_FAULT_STORE_LATE,
										 SIM_FAULT_STORE_LOSES_REPLIES, SIM_FAULT_STORE_DOWN };
	int leader = sim_store_leader();

	if (leader < 0 || !sim.node[leader].is_member)
		return false;
	if (sim_chance(200))
		plan_loss_of_key(leader);
	if (sim_chance(350))
		change_timeout(node);
	if (sim_chance(400))
		plan(of_store[sim_pick(4)], leader, -1, 0);
	for (int n = sim_pick(3); n > 0; n--)
		plan(of_leader[sim_pick((int) (sizeof(of_leader) / sizeof(of_leader[0])))], leader, -1, 2);
	for (int n = 0; n < sim.n_nodes; n++)
	{
		if (n == leader || !sim.node[n].is_member)
			continue;
		if (sim_chance(450))
			plan(SIM_FAULT_CUT_LINK, leader, n, 2);
		if (sim_chance(150))
			plan(sim_chance(500) ? SIM_FAULT_HOST_CRASH : SIM_FAULT_SUPERVISOR_KILL, n, -1, 2);
	}
	return true;
}

/* Does the key "voters" allow other members to delete the leader key? */
bool
sim_leader_key_is_ended(void)
{
	const SimKey *leader = sim_store_find("leader");
	Voters voters;

	read_voters(&voters);
	return voters.state == VOTERS_ENDED && leader != NULL &&
		   strcmp(leader->session, voters.session) == 0;
}

/*
 * Were the primary of an active key and a majority with it removed for good?  Only an operator
 * can know that they accept no writes.
 */
bool
sim_voters_are_lost(void)
{
	Voters voters;
	int n_gone = 0;

	read_voters(&voters);
	for (int i = 0; i < voters.count; i++)
	{
		int node = sim_node_of(voters.items[i].name);

		if (node < 0 || !sim.node[node].is_member)
			n_gone++;
		else if (i == 0)
			return false;
	}
	return voters.state == VOTERS_ACTIVE && n_gone > voters.count / 2;
}
