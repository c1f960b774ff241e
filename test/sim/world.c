/*-------------------------------------------------------------------------
 *
 * world.c
 *      One run: a cluster comes to life, has trouble, and finds peace.
 *
 *      formed      the hosts start with empty directories; the first healthy
 *                  state must come within FORM_US
 *      trouble     writers write, faults strike (none in a quiet profile)
 *      peace       everything is repaired; L1 says how long it may take
 *      end         the cluster has been healthy for CALM_US; no write is missing
 *
 * The promises are looked at after every event.
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include "sim/sites.h"

#define FORM_US			SIM_MS(120000)
#define PEACE_US		SIM_MS(600000)	/* check.c has failed the run long before */
#define CALM_US			SIM_MS(3000)
#define PACE_US			SIM_MS(100)		/* between two looks of a phase */
#define EVENTS_MAX		3000000			/* of one run; more is a loop */

SimWorld	sim;

static void
reset(uint64_t seed, bool is_traced)
{
	SimWrite   *write = sim.write;

	sim_world_free();
	memset(&sim, 0, sizeof(sim));
	sim.write = write;
	if (sim.write == NULL)
		sim.write = malloc(sizeof(SimWrite) * SIM_WRITES_MAX);
	if (sim.write == NULL)
		abort();
	sim.seed = seed;
	sim.is_traced = is_traced;
	sim.current_node = -1;
	sim.digest = seed;
	sim_seed(seed);
	sim_store_reset();
	sim_network_reset();
	sim_check_reset();
	sim_lost_replies_reset();
}

static bool
is_over(void)
{
	return sim.has_failed || sim.is_abandoned;
}

/* Let the world go on until then; false: something was wrong. */
static bool
go_on(int64_t until_us)
{
	while (!is_over() && sim_next(until_us))
	{
		sim_check_step();
		if (sim.n_events > EVENTS_MAX)
			sim_fail("bug in the simulator or a loop in the engine: too many events");
	}
	/* the phases look at the cluster that has, or should have, the primary */
	if (sim.profile.is_multisite)
		sim.site = sim_holder_site();
	return !sim.has_failed;
}

static void
form(void)
{
	if (sim.profile.is_multisite)
		sim_sites_start();
	for (int n = 0; n < sim.n_nodes; n++)
	{
		sim.node[n].index = n;
		if (n < sim.profile.n_nodes)
			sim_node_add(n);
	}
	if (sim.profile.has_source)
		sim_source_start();
	while (!sim.has_failed && !sim_check_is_healthy())
	{
		go_on(sim.now_us + PACE_US);
		if (sim.now_us > FORM_US)
			sim_fail("L1: the cluster was not formed within %d s", (int) (FORM_US / 1000000));
	}
	sim_trace(-1, "the cluster is formed");
	if (sim.profile.is_multisite)
		sim_check_sites_formed();
}

static void
have_trouble(uint64_t variant)
{
	bool has_streams = sim_has(SIM_WITH_STABLE_FAULTS);

	if (variant != 0)
		sim_seed(sim.seed + variant * SIM_VARIANT);
	sim_clients_start();
	if (sim.profile.is_distant)
		sim_network_distant();
	sim.is_faulty = sim.profile.has_faults;
	sim_use_stream(has_streams ? sim_hash(~sim.seed) : 0);
	if (sim.is_faulty)
		sim_faults_start();
	sim_hardships_start();
	sim_use_stream(0);
	go_on(sim.now_us + sim.profile.duration_us + sim.profile.tail_us);
	sim.is_faulty = false;
	sim_trace(-1, "peace");
}

static void
find_peace(void)
{
	int64_t		unwell_us = sim.now_us;

	sim.peace_us = sim.now_us;
	if (sim.profile.has_faults)
		sim_faults_heal();
	if (sim.is_distant)
		sim_network_reset();
	do
	{
		go_on(sim.now_us + PACE_US);
		sim_check_peace();
		if (sim.now_us > sim.peace_us + PEACE_US)
			sim_fail("L1 the cluster does not stay healthy");
		if (!sim_check_is_healthy())
			unwell_us = sim.now_us;
	} while (!is_over() && sim.now_us - unwell_us <= CALM_US);
}

/*
 * Run one seed.  n_nodes 0: by chance.  False: a promise was broken, the first
 * is in sim.failure.
 */
bool
sim_run(uint64_t seed, const char *profile, int n_nodes, bool is_traced)
{
	reset(seed % SIM_VARIANT, is_traced);
	if (!sim_profile_draw(profile, n_nodes))
	{
		sim_fail("there is no profile \"%s\"", profile);
		return false;
	}
	sim.n_nodes = SIM_NODES_MAX;	/* the rest may be added later */
	form();
	if (!sim.has_failed)
		have_trouble(seed / SIM_VARIANT);
	if (!is_over())
		find_peace();
	if (!is_over())
		sim_check_end();
	if (!is_over() && sim.profile.is_multisite)
		sim_check_sites_end();
	sim_clients_stop();
	return !sim.has_failed;
}

/* Free what the run has left; sim.write stays for the next one. */
void
sim_world_free(void)
{
	sim_queue_reset();
	for (int n = 0; n < SIM_NODES_MAX; n++)
		sim_node_free(n);
}
