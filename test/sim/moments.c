/*-------------------------------------------------------------------------
 *
 * moments.c
 *      Trouble at the worst moment.
 *
 * A change of who is synchronous takes some milliseconds in a run of a minute, and
 * a fault at a random time hardly ever meets it.  So in the synchronous profiles some
 * changes of the names or of the key "sync" draw a fault upon themselves: the
 * primary is lost within milliseconds, mostly after a standby was cut off or
 * slowed down, which lacks what the others confirm, and sometimes together with
 * another member, so that whoever is left has to decide.
 *
 * The fault MOMENT, of the profile "moments", makes others: losses that follow each
 * other so that what one member alone has, or knows, decides.  In an eighth of its
 * runs they are of one kind: a leader in failsafe mode wakes up when its successor
 * is forgotten, or one is restarted while nobody waits for long.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "sim/sites.h"
#include "sim/trouble.h"

#define MOMENTS_MAX		4		/* each run */
#define LOOK_US			SIM_MS(200)

static int	n_moments;
static int	chance;			/* per mille of changes */
static bool is_failsafe;	/* all moments are of forget_successor() */
static bool is_impatient;	/* or of restart_slowly() */
static bool is_frozen;		/* a leader, until its successor is forgotten */
static int64_t wake_us;		/* then it goes on; 0: not yet */

/* A new run. */
void
sim_moments_reset(void)
{
	bool		is_named = strcmp(sim.profile.name, "moments") == 0;

	n_moments = 0;
	chance = is_named ? 600 : 100;
	/* the outcome of a scenario is checked, so it has no faults but its own */
	if (sim.profile.is_multisite && sim_sites.scenario != SIM_SCENARIO_RANDOM)
		chance = 0;
	/* from the seed, so that all other runs are what they were */
	is_failsafe = is_named && sim.seed % 16 == 4;
	is_impatient = is_named && sim.seed % 16 == 12;
	is_frozen = false;
	if (is_failsafe)
	{
		sim.profile.failsafe_mode = true;
		sim_edit_config(0, "{\"failsafe_mode\": true}");
	}
}

/* Any member but this one; -1 there is none. */
static int
some_other(int node)
{
	int			other = sim_some_node();

	if (other == node)
		other = (node + 1 + sim_pick(sim.n_nodes)) % sim.n_nodes;
	return other >= 0 && other != node && sim.node[other].is_member ? other : -1;
}

static void
lose(int unused, int64_t number, void *owned)
{
	static const SimFault losses[] = {
		SIM_FAULT_HOST_CRASH, SIM_FAULT_HOST_CRASH, SIM_FAULT_HOST_CRASH, SIM_FAULT_PAUSE_HOST,
		SIM_FAULT_PAUSE_HOST, SIM_FAULT_CUT_NODE, SIM_FAULT_CUT_NODE, SIM_FAULT_SERVER_KILL,
		SIM_FAULT_WORKER_KILL, SIM_FAULT_SUPERVISOR_KILL, SIM_FAULT_CUT_STORE, SIM_FAULT_CUT_STORE,
		SIM_FAULT_CUT_STORE, SIM_FAULT_CUT_STORE,
	};
	int			node = (int) number;

	(void) unused;
	(void) owned;
	if (sim.is_faulty && sim.node[node].is_member)
		sim_faults_strike(losses[sim_pick(sizeof(losses) / sizeof(losses[0]))], node, -1);
}

static void
begin(int unused, int64_t leader, void *owned)
{
	int64_t		delay_us = 0;
	int			other;

	(void) unused;
	(void) owned;
	if (!sim.is_faulty)
		return;
	if (sim_chance(500))
	{
		other = some_other((int) leader);
		if (other >= 0 && sim_chance(500))
			sim_faults_strike(SIM_FAULT_CUT_LINK, (int) leader, other);
		else if (other >= 0)
			sim_faults_strike(sim_chance(700) ? SIM_FAULT_SLOW_NETWORK : SIM_FAULT_LOSSY, other, -1);
		delay_us = sim_chance(500) ? sim_between(0, SIM_MS(20)) : sim_between(0, SIM_MS(1500));
	}
	if (sim_chance(250))
	{
		other = some_other((int) leader);
		if (other >= 0)
			sim_later(sim_between(0, delay_us + SIM_MS(5)), lose, -1, other, NULL);
	}
	if (sim_chance(800))
		sim_later(delay_us, lose, -1, leader, NULL);
}

/* The names of this primary, or the key that it writes, are changing. */
void
sim_moment(int leader)
{
	int64_t		delay_us;

	if (!sim.is_faulty || !sim.profile.engine_keeps_sync || sim.profile.is_differential ||
		leader < 0 || n_moments == MOMENTS_MAX || !sim_chance(chance))
		return;
	n_moments++;
	delay_us = sim_chance(600) ? sim_between(0, SIM_MS(8)) : sim_between(0, SIM_MS(100));
	sim_later(delay_us, begin, -1, leader, NULL);
}

static void
crash(int unused, int64_t leader, void *owned)
{
	(void) unused;
	(void) owned;
	if (sim.is_faulty && sim.node[leader].is_member)
		sim_faults_strike(SIM_FAULT_SERVER_KILL, (int) leader, -1);
}

static void
lose_leader(int unused, int64_t number, void *owned)
{
	int			leader = sim_store_leader();

	(void) number;
	if (leader >= 0)
		lose(unused, leader, owned);
}

/* No member but "friend" (-1: none) hears of this one. */
static void
cut_off(int leader, int friend)
{
	for (int n = 0; n < sim.n_nodes; n++)
		if (n != leader && n != friend && sim.node[n].is_member)
			sim_faults_strike(SIM_FAULT_CUT_LINK, leader, n);
}

/*
 * A primary is killed whose last commits nobody has.  Who takes over may lack them.
 * Or recovery shows what was waiting for standbys, and then this primary is lost.
 */
static void
crash_unheard(int leader)
{
	int64_t		delay_us = sim_between(SIM_MS(5), SIM_MS(1000));

	if (sim_chance(400))
		sim_faults_strike(SIM_FAULT_SLOW_NETWORK, leader, -1);
	else
		cut_off(leader, -1);
	sim_later(delay_us, crash, -1, leader, NULL);
	sim_later(delay_us + sim_between(SIM_MS(50), SIM_MS(3000)), lose, -1, leader, NULL);
}

/* A primary is lost with the only one that has its newest WAL, which is back when their successor is lost. */
static void
lose_newest(int leader, int friend)
{
	int64_t		ttl_us = SIM_MS(sim.profile.ttl_ms);
	int64_t		delay_us = sim_between(SIM_MS(5), SIM_MS(1000));

	cut_off(leader, friend);
	sim_later(delay_us, lose, -1, leader, NULL);
	sim_later(delay_us, lose, -1, friend, NULL);
	sim_later(delay_us + sim_between(ttl_us, 3 * ttl_us), lose_leader, -1, 0, NULL);
}

static void
boot(int node, int64_t number, void *owned)
{
	(void) number;
	(void) owned;
	sim_host_boot(node);
}

/* All but this one lose their power, for a moment, and the store is down for longer. */
static void
lose_others(int leader)
{
	sim_faults_strike(SIM_FAULT_STORE_DOWN, leader, -1);
	for (int n = 0; n < sim.n_nodes; n++)
	{
		if (n == leader || !sim.node[n].is_member || !sim.node[n].host_is_up)
			continue;
		sim_faults_strike(SIM_FAULT_HOST_CRASH, n, -1);
		sim_later(sim_between(SIM_MS(100), SIM_MS(1000)), boot, n, 0, NULL);
	}
}

static void
watch_successor(int unused, int64_t leader, void *owned)
{
	int			successor = sim_store_leader();

	(void) unused;
	(void) owned;
	if (!sim.is_faulty || (wake_us != 0 && sim.now_us >= wake_us))
	{
		is_frozen = false;
		sim_host_resume((int) leader);
		return;
	}
	if (wake_us == 0 && successor >= 0 && successor != leader &&
		sim.node[successor].server.state == HA_SERVER_RUNNING &&
		!sim.node[successor].server.is_in_recovery)
	{
		lose_others((int) leader);
		wake_us = sim.now_us + sim_between(SIM_MS(1000), SIM_MS(4000));
	}
	sim_later(LOOK_US, watch_successor, -1, leader, NULL);
}

/*
 * A leader stands still until another one has led.  When it goes on, nobody who
 * answers it knows of that one, and the store, which does, cannot be reached.
 */
static void
forget_successor(int leader)
{
	if (is_frozen || !sim.node[leader].host_is_up)
		return;
	is_frozen = true;
	wake_us = 0;
	sim_host_pause(leader);
	sim_later(LOOK_US, watch_successor, -1, leader, NULL);
}

/* Somebody is restarted, often the leader, whose disk is slow: its start takes longer than is allowed. */
static void
restart_slowly(int leader)
{
	sim_edit_config(leader, "{\"primary_start_timeout\": 1}");
	sim_faults_strike(SIM_FAULT_SLOW_DISK, leader, -1);
	sim_faults_strike(SIM_FAULT_RESTART, leader, -1);
}

/* A moment that chance alone hardly ever meets. */
bool
sim_strike_moment(void)
{
	int			leader = sim_store_leader();
	int			friend = leader >= 0 ? some_other(leader) : -1;
	int			which = sim_pick(10);

	if (leader < 0 || !sim.node[leader].is_member)
		return false;
	if (is_failsafe)
		forget_successor(leader);
	else if (is_impatient)
		restart_slowly(leader);
	else if (which == 0)
	{
		/* it does not know yet how long its lease lasts */
		sim_operators_change_ttl(leader);
		sim_later(sim_between(0, SIM_MS(sim.profile.loop_wait_ms)), lose, -1, leader, NULL);
	}
	else if (friend < 0 || which < 7)
		crash_unheard(leader);
	else
		lose_newest(leader, friend);
	return true;
}
