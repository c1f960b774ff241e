/*-------------------------------------------------------------------------
 *
 * sites.c
 *      The settings and the network of a run with two clusters and a witness.
 *
 * There are three places: the two sites, each with its nodes and its DCS, and
 * the witness.  Clusters are small and leases short, which keeps a run cheap.
 *
 * Simplified: the witness is one address in the third place.  That one of its
 * three servers is lost shows as a change of its leader.
 *
 * A witness that is emptied or restored goes back in its revisions, and a
 * restored one stays down for one site ttl.  Operators write their requests
 * directly to it.  A connection to a list of hosts reaches the first writable
 * server, without any connect_timeout.
 *-------------------------------------------------------------------------
 */
#include "sim/sites.h"

#include <stdio.h>
#include <string.h>

#include "postgres/data_secret.h"

#define BIT(hardship) (UINT32_C(1) << (hardship))

#define LARGE_LAG 1048576 /* more WAL than a run writes */

SimSites sim_sites;

/* How many clusters this run has. */
int
sim_site_count(void)
{
	return sim.profile.is_multisite ? SIM_SITES : 1;
}

/* multisite.name of a site. */
const char *
sim_site_name(int site)
{
	return site == 0 ? "north" : "south";
}

static SimScenario
draw_scenario(void)
{
	int number = sim_pick(20);

	return number <= SIM_SCENARIO_FORKED ? (SimScenario) number : SIM_SCENARIO_RANDOM;
}

static int
draw_site_nodes(void)
{
	int number = sim_pick(10);

	if (number < 4 && sim_sites.scenario != SIM_SCENARIO_LOCAL &&
		sim_sites.scenario != SIM_SCENARIO_FORKED)
		return 1;
	return number < 9 ? 2 : 3;
}

/* Draw sim_sites, and replace what it decides in sim.profile.  n_nodes: of both sites; 0 = random. */
void
sim_sites_draw(int n_nodes, bool is_replaced)
{
	SimProfile *profile = &sim.profile;
	int64_t ttl_s = sim_between(2, 5);
	int mode = sim_pick(10);

	profile->is_multisite = true;
	sim_sites.scenario = is_replaced ? SIM_SCENARIO_REPLACED : draw_scenario();
	for (int site = 0; site < SIM_SITES; site++)
		sim_sites.n_nodes[site] = draw_site_nodes();
	if (n_nodes >= SIM_SITES)
	{
		sim_sites.n_nodes[1] = n_nodes / 2;
		sim_sites.n_nodes[0] = n_nodes - n_nodes / 2;
	}
	profile->n_nodes = sim_sites.n_nodes[0] + sim_sites.n_nodes[1];
	profile->ttl_ms = ttl_s * 1000;
	profile->loop_wait_ms = sim_between(1, ttl_s / 2) * 1000;
	profile->retry_timeout_ms = sim_between(1, ttl_s / 2) * 1000;
	sim_sites.mode = mode == 0 ? "manual" : mode == 1 ? "observe" : "automatic";
	if (mode == 1 && sim_sites.scenario == SIM_SCENARIO_PLANNED)
		sim_sites.mode = "manual";
	sim_sites.ttl_us = SIM_MS(1000) * (2 * ttl_s + sim_between(0, 2));
	sim_sites.maximum_lag = sim_chance(400) ? LARGE_LAG : sim_between(500, 6000);
	sim_sites.delay_us = SIM_MS(sim_between(1, 15));
	profile->duration_us = sim_between(sim_sites.ttl_us / 2, 2 * sim_sites.ttl_us);
	profile->tail_us = sim_between(sim_sites.ttl_us / 2, 3 * sim_sites.ttl_us / 2);
	profile->n_faults = 2 + sim_pick(5);
	if (sim_sites.scenario == SIM_SCENARIO_RANDOM)
		return;
	profile->n_faults = 0;
	profile->duration_us = sim_sites.ttl_us + SIM_MS(8000);
	profile->tail_us = 0;
	profile->maximum_lag = sim_sites.maximum_lag = LARGE_LAG;
	if (is_replaced)
		profile->duration_us += 3 * sim_sites.ttl_us;
	if (sim_sites.scenario != SIM_SCENARIO_STALE)
		return;
	sim_sites.maximum_lag = sim_between(500, 4000);
	profile->duration_us += sim_sites.ttl_us / 2;
}

/* The hardships that this run may have, a bit each. */
uint32_t
sim_sites_hardships(void)
{
	uint32_t set = BIT(SIM_WITH_REWIND_END) | BIT(SIM_WITH_BACKUP_END) | BIT(SIM_WITH_TIMELINES) |
				   BIT(SIM_WITH_HEARTBEATS) | BIT(SIM_WITH_SETUP) | BIT(SIM_WITH_STABLE_FAULTS);

	if (sim_sites.scenario == SIM_SCENARIO_RANDOM)
		set |= BIT(SIM_WITH_INTERRUPTIONS) | BIT(SIM_WITH_SYNC) | BIT(SIM_WITH_SLOW_REPLAY) |
			   BIT(SIM_WITH_LOST_REPLIES);
	return set;
}

/* Adjust what sim_profile_draw() has drawn after sim_sites_draw(). */
void
sim_sites_fit_profile(void)
{
	SimProfile *profile = &sim.profile;

	profile->use_pg_rewind = true;
	profile->nofailover = -1;
	profile->write_every_us = SIM_MS(sim_between(80, 300));
	profile->failsafe_mode = sim_sites.scenario == SIM_SCENARIO_RANDOM && sim_chance(150);
	if (sim_has(SIM_WITH_SETUP))
		profile->failsafe_mode = false;
	if (sim_sites.scenario == SIM_SCENARIO_PRIMARY_CUT || sim_chance(300))
		profile->isolation_hold_after_ms = 500;
	if (sim_sites.scenario == SIM_SCENARIO_RANDOM)
		return;
	/* a former primary site has to rejoin without a base backup */
	profile->may_remove_data = false;
	profile->primary_start_timeout_ms = 300000;
	/* and writes have to resume in a site with one member */
	profile->sync_is_strict = false;
}

static int
place_of(int endpoint)
{
	return endpoint < SIM_NODES_MAX ? sim.node[endpoint].site : endpoint - SIM_NODES_MAX;
}

/* Is one of the endpoints a and b in "place" and one in "other"?  A place is a site or SIM_WITNESS. */
bool
sim_is_between(int a, int b, int place, int other)
{
	return (place_of(a) == place && place_of(b) == other) ||
		   (place_of(a) == other && place_of(b) == place);
}

/* Before the nodes are added: put them in their sites, and set the delays between the places. */
void
sim_sites_start(void)
{
	sim.n_nodes = sim.profile.n_nodes; /* none is added later */
	for (int n = sim_sites.n_nodes[0]; n < sim.profile.n_nodes; n++)
		sim.node[n].site = 1;
	for (int a = 0; a < SIM_ENDPOINTS; a++)
		for (int b = 0; b < SIM_ENDPOINTS; b++)
			if (place_of(a) != place_of(b))
				sim.link[a][b].delay_us = sim_sites.delay_us;
	sim_trace(-1, "%d nodes in north, %d in south; scenario %d, mode %s, ttl %d s, lag %d bytes",
			  sim_sites.n_nodes[0], sim_sites.n_nodes[1], (int) sim_sites.scenario, sim_sites.mode,
			  (int) (sim_sites.ttl_us / 1000000), (int) sim_sites.maximum_lag);
}

/* The section "multisite" of a member of that site, as a new reference. */
json_t *
sim_sites_section(int site)
{
	char hosts[SIM_NODES_MAX * sizeof("node9,")] = "";

	for (int n = 0; n < sim.profile.n_nodes; n++)
	{
		size_t length = strlen(hosts);

		if (sim.node[n].site == site)
			snprintf(hosts + length, sizeof(hosts) - length, "%snode%d", length > 0 ? "," : "",
					 n + 1);
	}
	return json_pack("{s:s, s:{s:[s]}, s:s, s:i, s:I, s:I, s:I, s:s}", "name", sim_site_name(site),
					 "etcd3", "hosts", SIM_WITNESS_ADDRESS, "host", hosts, "port", 5432, "ttl",
					 (json_int_t) (sim_sites.ttl_us / 1000000), "retry_timeout",
					 (json_int_t) (sim.profile.retry_timeout_ms / 1000), "maximum_lag_on_failover",
					 (json_int_t) sim_sites.maximum_lag, "mode", sim_sites.mode);
}

/* In place of postgres/data_secret.c: the simulated servers have no files. */
bool
data_secret_derive(const char *data_directory, const char *purpose, char key[SECRET_TEXT_SIZE])
{
	(void) data_directory;
	(void) purpose;
	key[0] = '\0';
	return false;
}
