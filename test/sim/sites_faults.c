/*-------------------------------------------------------------------------
 *
 * sites_faults.c
 *      Faults of whole sites, of the links between the places, and of the
 *      witness.  Each strikes the site that sim.site means.
 *
 * Faults that last are kept in the list of faults.c, so they overlap with all
 * others and end with them.
 *-------------------------------------------------------------------------
 */
#include "sim/sites.h"
#include "sim/trouble.h"

#define DETECTION_US SIM_MS(4000) /* a little more than check_sites.c allows after the site ttl */

static bool has_backup;
static int64_t faults_end_us;

static void
cut_between(int place, int other, bool is_refusing)
{
	for (int a = 0; a < SIM_ENDPOINTS; a++)
		for (int b = 0; b < SIM_ENDPOINTS; b++)
			if (sim_is_between(a, b, place, other))
			{
				sim.link[a][b].is_cut = true;
				sim.link[a][b].is_refusing = is_refusing;
			}
}

/* Change sim.link as a lasting fault of that site says.  amount: the delay of WITNESS_SLOW in us. */
void
sim_sites_apply_link(SimFault fault, int site, int64_t amount, bool is_refusing)
{
	if (fault == SIM_FAULT_SITE_CUT || fault == SIM_FAULT_SITE_LINK_CUT)
		cut_between(site, 1 - site, is_refusing);
	if (fault == SIM_FAULT_SITE_CUT || fault == SIM_FAULT_WITNESS_CUT)
		cut_between(site, SIM_WITNESS, is_refusing);
	for (int a = 0; a < SIM_ENDPOINTS && fault == SIM_FAULT_WITNESS_SLOW; a++)
		for (int b = 0; b < SIM_ENDPOINTS; b++)
			if (sim_is_between(a, b, site, SIM_WITNESS) && sim.link[a][b].delay_us < amount)
				sim.link[a][b].delay_us = amount;
}

/* Short, about the site ttl, where the races are, or long. */
static int64_t
draw_duration(void)
{
	int64_t ttl_us = sim_sites.ttl_us;
	int kind = sim_pick(10);

	if (kind < 2)
		return sim_between(ttl_us / 20, ttl_us / 2);
	return kind < 6 ? sim_between(ttl_us / 2, 5 * ttl_us / 4) : sim_between(ttl_us, 3 * ttl_us);
}

static void
strike_site(int site, SimFault fault, int64_t duration_us)
{
	int before = sim_enter_site(site);

	sim_faults_strike_for(fault, site == SIM_WITNESS ? -1 : sim_some_node(), duration_us);
	sim.site = before;
}

/* Event: the fault "number" strikes the site in which it was planned. */
static void
site_fault_is_due(int unused, int64_t fault, void *owned)
{
	(void) unused;
	(void) owned;
	if (sim.is_faulty)
		strike_site(sim.site, (SimFault) fault, draw_duration());
}

static void
lose_site(int64_t duration_us)
{
	for (int n = 0; n < sim.n_nodes; n++)
		if (sim.node[n].is_member && sim_is_local(n))
			sim_faults_strike_for(SIM_FAULT_HOST_CRASH, n,
								  duration_us + sim_between(0, SIM_MS(2000)));
	sim_faults_strike_for(SIM_FAULT_STORE_DOWN, -1, duration_us);
}

/* The standby site falls behind while both reach the witness, and then the primary site fails. */
static void
lose_unreplicated_site(void)
{
	int64_t behind_us = sim_between(SIM_MS(500), sim_sites.ttl_us);

	strike_site(sim.site, SIM_FAULT_SITE_LINK_CUT, behind_us + 2 * sim_sites.ttl_us);
	sim_later(behind_us, site_fault_is_due, -1,
			  sim_chance(500) ? SIM_FAULT_SITE_LOST : SIM_FAULT_WITNESS_CUT, NULL);
}

/* The site gets a timeline that the other one does not see, and fails.  An operator steps in. */
static void
lose_forked_site(void)
{
	int64_t lost_us = sim_between(SIM_MS(300), SIM_MS(3000));

	strike_site(sim.site, SIM_FAULT_SITE_LINK_CUT, lost_us + 2 * sim_sites.ttl_us);
	strike_site(sim.site, SIM_FAULT_SWITCHOVER, 0);
	sim_later(lost_us, site_fault_is_due, -1, SIM_FAULT_SITE_LOST, NULL);
	sim_later(lost_us + SIM_MS(500), site_fault_is_due, -1, SIM_FAULT_SITE_FAILOVER, NULL);
}

/* The site is paused until the faults end, and loses the witness just before or after that. */
static bool
pause_and_cut_site(void)
{
	int node = sim_some_live_node();

	if (node < 0 || !sim_edit_config(node, "{\"pause\": true}"))
		return false;
	sim_later(sim_chance(400) ? 0 : sim_between(0, SIM_MS(2000)), site_fault_is_due, -1,
			  SIM_FAULT_WITNESS_CUT, NULL);
	return true;
}

/* The local leader loses its own DCS, but its requests still reach the witness, many of them late. */
static bool
depose_leader(void)
{
	int leader = sim_store_leader();

	if (leader < 0)
		return false;
	strike_site(SIM_WITNESS, SIM_FAULT_STORE_LATE, sim_sites.ttl_us);
	sim_faults_strike_for(sim_chance(700) ? SIM_FAULT_CUT_STORE : SIM_FAULT_PAUSE_HOST, leader,
						  draw_duration());
	return true;
}

/* Event: a fault strikes the local leader of either site. */
static void
strike_leader(int unused, int64_t number, void *owned)
{
	static const SimFault faults[] = { SIM_FAULT_HOST_CRASH,	  SIM_FAULT_SERVER_KILL,
									   SIM_FAULT_SUPERVISOR_KILL, SIM_FAULT_PAUSE_HOST,
									   SIM_FAULT_CUT_NODE,		  SIM_FAULT_WITNESS_CUT,
									   SIM_FAULT_SITE_LINK_CUT,	  SIM_FAULT_SITE_LOST };

	(void) unused;
	(void) number;
	(void) owned;
	sim.site = sim_pick(SIM_SITES);
	if (sim.is_faulty && sim_store_leader() >= 0)
	{
		SimFault fault = faults[sim_pick((int) (sizeof(faults) / sizeof(faults[0])))];

		sim_faults_strike_for(fault, sim_store_leader(), draw_duration());
	}
}

static bool
switch_sites(void)
{
	if (!sim_request_site_change(false))
		return false;
	if (sim_sites.scenario == SIM_SCENARIO_RANDOM && sim_chance(400))
		sim_later(sim_between(0, SIM_MS(800)), strike_leader, -1, 0, NULL);
	return true;
}

static void
fail_witness(void)
{
	SimFault fault = (SimFault) sim_between(SIM_FAULT_STORE_DOWN, SIM_FAULT_WATCH_LAG);

	if (fault == SIM_FAULT_STORE_EXPIRES_LATE) /* the witness has no leases */
		fault = SIM_FAULT_STORE_DOWN;
	strike_site(SIM_WITNESS, fault, draw_duration());
}

/*
 * The witness goes down, and comes back without its keys or with those of a backup.
 * A restored one stays down for one site ttl, as the manual requires.
 */
static bool
replace_witness(bool is_empty)
{
	int site;

	if (!is_empty && (!has_backup || sim.now_us + sim_sites.ttl_us > faults_end_us))
		return false;
	strike_site(SIM_WITNESS, SIM_FAULT_STORE_DOWN,
				is_empty ? sim_between(SIM_MS(200), sim_sites.ttl_us) : sim_sites.ttl_us);
	site = sim_enter_site(SIM_WITNESS);
	sim_store_restore(is_empty);
	sim.site = site;
	sim_check_witness_restored(is_empty);
	return true;
}

/* One of the faults that are not a single entry in the list of faults.c.  False: it did not strike. */
bool
sim_strike_sites(SimFault fault)
{
	switch (fault)
	{
		case SIM_FAULT_SITE_LOST:
			lose_site(sim_sites.scenario == SIM_SCENARIO_RANDOM ? draw_duration()
																: sim_sites.ttl_us + DETECTION_US);
			return true;
		case SIM_FAULT_SITE_STALE:
			lose_unreplicated_site();
			return true;
		case SIM_FAULT_SITE_FORKED:
			lose_forked_site();
			return true;
		case SIM_FAULT_SITE_PAUSED:
			return pause_and_cut_site();
		case SIM_FAULT_SITE_LATE_WRITER:
			return depose_leader();
		case SIM_FAULT_SITE_SWITCHOVER:
			return switch_sites();
		case SIM_FAULT_SITE_FAILOVER:
			return sim_request_site_change(true);
		case SIM_FAULT_WITNESS_FAILS:
			fail_witness();
			return true;
		case SIM_FAULT_WITNESS_EMPTIED:
		case SIM_FAULT_WITNESS_RESTORED:
			return replace_witness(fault == SIM_FAULT_WITNESS_EMPTIED);
		default:
			return false;
	}
}

/* Any fault of the profile, in the primary site more often than in the other. */
void
sim_sites_strike_somewhere(SimFault fault)
{
	int site = sim_chance(650) ? sim_holder_site() : 1 - sim_holder_site();
	bool is_long = fault >= SIM_FAULT_SITE_LOST || sim_chance(300);
	int64_t duration_us = is_long ? draw_duration() : 0;

	strike_site(site, fault, duration_us);
	if (fault == SIM_FAULT_WITNESS_CUT && sim_chance(300))
		strike_site(1 - site, fault, draw_duration());
	if ((fault == SIM_FAULT_SITE_LOST || fault == SIM_FAULT_SITE_CUT ||
		 fault == SIM_FAULT_SITE_STALE) &&
		sim_chance(300))
		sim_later(sim_between(0, 3 * sim_sites.ttl_us / 2), site_fault_is_due, -1,
				  SIM_FAULT_SITE_FAILOVER, NULL);
	/* the moment at which the other site takes over */
	if (fault >= SIM_FAULT_SITE_LOST && sim_chance(200))
		sim_later(sim_between(sim_sites.ttl_us - SIM_MS(1500), sim_sites.ttl_us + SIM_MS(300)),
				  strike_leader, -1, 0, NULL);
}

/* ---------------------------------------------------------------- scenarios */

static void
strike_harmless(void)
{
	static const SimFault faults[] = { SIM_FAULT_SITE_LINK_CUT, SIM_FAULT_SITE_LINK_CUT,
									   SIM_FAULT_SITE_LOST, SIM_FAULT_SITE_CUT,
									   SIM_FAULT_WITNESS_CUT };
	SimFault fault = faults[sim_pick((int) (sizeof(faults) / sizeof(faults[0])))];

	strike_site(1 - sim_holder_site(), fault, 2 * sim_sites.ttl_us);
	if (sim_chance(500))
		strike_site(SIM_WITNESS, SIM_FAULT_STORE_LEADER, 0);
}

static void
strike_local_leaders(void)
{
	static const SimFault faults[] = { SIM_FAULT_HOST_CRASH, SIM_FAULT_CUT_NODE,
									   SIM_FAULT_SERVER_KILL, SIM_FAULT_SWITCHOVER };

	for (sim.site = 0; sim.site < SIM_SITES; sim.site++)
	{
		SimFault fault = faults[sim_pick((int) (sizeof(faults) / sizeof(faults[0])))];

		if (sim_store_leader() >= 0 && sim_chance(700))
			sim_faults_strike_for(fault, sim_store_leader(), 3 * sim_sites.ttl_us / 2);
	}
}

static void
scenario_is_due(int unused, int64_t number, void *owned)
{
	(void) unused;
	(void) number;
	(void) owned;
	switch (sim_sites.scenario)
	{
		case SIM_SCENARIO_HARMLESS:
			strike_harmless();
			break;
		case SIM_SCENARIO_LOCAL:
			strike_local_leaders();
			break;
		case SIM_SCENARIO_PRIMARY_LOST:
			sim_check_site_is_gone();
			strike_site(sim_holder_site(), SIM_FAULT_SITE_LOST, 0);
			break;
		case SIM_SCENARIO_PRIMARY_CUT:
			sim_check_site_is_gone();
			strike_site(sim_holder_site(), SIM_FAULT_SITE_CUT, sim_sites.ttl_us + DETECTION_US);
			break;
		case SIM_SCENARIO_PLANNED:
			strike_site(sim_holder_site(), SIM_FAULT_SITE_SWITCHOVER, 0);
			break;
		case SIM_SCENARIO_STALE:
			strike_site(sim_holder_site(), SIM_FAULT_SITE_STALE, 0);
			break;
		case SIM_SCENARIO_FORKED:
			strike_site(sim_holder_site(), SIM_FAULT_SITE_FORKED, 0);
			break;
		case SIM_SCENARIO_REPLACED:
			sim_replacement_plan();
			break;
		case SIM_SCENARIO_RANDOM:
			break;
	}
}

static void
back_up_witness(int unused, int64_t number, void *owned)
{
	(void) unused;
	(void) number;
	(void) owned;
	sim.site = SIM_WITNESS;
	sim_store_back_up();
	has_backup = true;
}

/* The faults begin: plan those of the scenario, and a backup of the witness. */
void
sim_sites_plan_faults(void)
{
	int64_t delay_us = sim_between(SIM_MS(2000), SIM_MS(4000));

	has_backup = false;
	faults_end_us = sim.now_us + sim.profile.duration_us + sim.profile.tail_us;
	if (sim_sites.scenario == SIM_SCENARIO_RANDOM)
		sim_later(sim_between(0, sim.profile.duration_us / 3), back_up_witness, -1, 0, NULL);
	else
		sim_later(delay_us, scenario_is_due, -1, 0, NULL);
	if (sim_sites.scenario == SIM_SCENARIO_PLANNED)
		sim_later(delay_us + SIM_MS(6000), scenario_is_due, -1, 0, NULL);
}
