/*-------------------------------------------------------------------------
 *
 * sites_request.c
 *      An operator requests a site switchover or failover.
 *
 * The request is made by cluster/site_request.c, as in the real commands.  An
 * operator forces a failover only while no host of the primary site has power, and
 * not in the mode "observe", in which that site would return without a fence.
 *
 * Simplified: the operator reads and writes the witness directly and at once.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sim/sites.h"

static const char *
witness_value(int key)
{
	const SimKey *found = sim_store_find(site_key_names[key]);

	return found != NULL ? found->value : NULL;
}

/* The keys of the witness; valid until the next call. */
static const SitesView *
read_witness(void)
{
	static SitesView view;
	int site = sim_enter_site(SIM_WITNESS);

	view.is_loaded = true;
	site_lease_from_text(&view.lease, witness_value(SITE_KEY_LEASE));
	for (int i = 0; i < SIM_SITES; i++)
		site_report_from_text(&view.reports[i], witness_value(SITE_KEY_REPORT_1 + i));
	site_request_from_text(&view.request, witness_value(SITE_KEY_REQUEST));
	sim.site = site;
	return &view;
}

static bool
is_off(int site)
{
	for (int n = 0; n < sim.n_nodes; n++)
		if (sim.node[n].site == site && sim.node[n].host_is_up)
			return false;
	return true;
}

/* Request that the standby site takes over.  False: the witness is away, or the command refuses. */
bool
sim_request_site_change(bool is_failover)
{
	const SimStoreFaults *faults = &sim.store_faults[SIM_WITNESS];
	SiteRequest request = { .is_failover = is_failover, .at_ms = sim_wall_ms() };
	char why[CLUSTER_REASON_MAX];
	char *text;
	int site;

	if (faults->is_down || faults->is_frozen)
		return false;
	request.accepts_loss = is_failover && sim_chance(400);
	request.is_forced =
		request.accepts_loss && is_off(sim_holder_site()) && strcmp(sim_sites.mode, "observe") != 0;
	/* the command of version 1.2.0 does not ask the primary to wait */
	if (!is_failover && sim_has(SIM_WITH_STABLE_FAULTS) && sim.seed % 2 == 0)
		request.wait_ms = 15000;
	snprintf(request.id, sizeof(request.id), "%lld", (long long) sim.now_us);
	if (!site_request_make(&request, read_witness(), why))
	{
		sim_trace(-1, "OPERATOR is refused: %s", why);
		return false;
	}
	text = site_request_to_text(&request);
	if (text == NULL)
		abort();
	site = sim_enter_site(SIM_WITNESS);
	(void) sim_store_put(site_key_names[SITE_KEY_REQUEST], text, "");
	sim.site = site;
	free(text);
	if (request.is_forced)
		sim_check_site_forced();
	if (is_failover)
		sim_check_site_failover_requested(request.accepts_loss);
	return true;
}

/* Would the command that wrote the last request still be waiting? */
bool
sim_site_request_is_pending(void)
{
	int site = sim_enter_site(SIM_WITNESS);
	bool exists = witness_value(SITE_KEY_REQUEST) != NULL;
	const SitesView *view;
	char why[CLUSTER_REASON_MAX];

	sim.site = site;
	if (!exists)
		return false;
	view = read_witness();
	return site_request_outcome(&view->request, view, why) == SITE_REQUEST_PENDING;
}
