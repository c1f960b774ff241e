/*-------------------------------------------------------------------------
 *
 * sites.h
 *      The profile "multisite": two clusters, each with its own DCS, and a
 *      witness DCS.  See docs/internals/multisite.md for what is simulated.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SIM_SITES_H
#define PATRONI_SIM_SITES_H

#include <jansson.h>

#include "sim/sim.h"

#define SIM_WITNESS_ADDRESS "witness:2379"

/* Which faults a run has.  Only a run without random faults can promise an outcome. */
typedef enum SimScenario
{
	SIM_SCENARIO_RANDOM,	   /* all faults of the profile */
	SIM_SCENARIO_HARMLESS,	   /* the primary site keeps its members and the witness */
	SIM_SCENARIO_LOCAL,		   /* one local failover or switchover in each site */
	SIM_SCENARIO_PRIMARY_LOST, /* the primary site loses its power */
	SIM_SCENARIO_PRIMARY_CUT,  /* the primary site is cut off, with its clients */
	SIM_SCENARIO_PLANNED,	   /* site switchovers */
	SIM_SCENARIO_STALE,		   /* the link is cut, and later the primary site fails */
	SIM_SCENARIO_FORKED,	   /* the same, with a local switchover in between */
	SIM_SCENARIO_REPLACED,	   /* a restore or an upgrade: the profile "replaced" */
} SimScenario;

typedef struct SimSites
{
	SimScenario scenario;
	int n_nodes[SIM_SITES]; /* those of site 0 come first */
	const char *mode;		/* multisite.mode */
	int64_t ttl_us;			/* multisite.ttl */
	int64_t maximum_lag;	/* multisite.maximum_lag_on_failover, in bytes */
	int64_t delay_us;		/* between any two of the three places, one way */
} SimSites;

/* Of this run; valid only if sim.profile.is_multisite. */
extern SimSites sim_sites;

/* sites.c */
extern int sim_site_count(void);
extern const char *sim_site_name(int site);
extern void sim_sites_draw(int n_nodes, bool is_replaced);
extern uint32_t sim_sites_hardships(void);
extern void sim_sites_fit_profile(void);
extern void sim_sites_start(void);
extern json_t *sim_sites_section(int site);
extern bool sim_is_between(int a, int b, int place, int other);

/* sites_faults.c */
extern void sim_sites_plan_faults(void);
extern void sim_sites_strike_somewhere(SimFault fault);
extern bool sim_strike_sites(SimFault fault);
extern void sim_sites_apply_link(SimFault fault, int site, int64_t amount, bool is_refusing);

/* sites_replace.c */
extern void sim_replacement_plan(void);

/* check_sites.c */
extern void sim_check_site_claimed(bool is_claimed);
extern void sim_check_data_replaced(int node);
extern void sim_check_site_forced(void);
extern void sim_check_superseded_stops(int node);
extern int sim_holder_site(void);
extern void sim_check_witness_write(int node, int64_t made_us, const char *key, const char *value);
extern void sim_check_witness_restored(bool is_empty);
extern void sim_check_site_failover_requested(bool accepts_loss);
extern void sim_check_site_is_gone(void);
extern bool sim_check_site_lease_is_disputed(void);
extern void sim_check_sites_formed(void);
extern void sim_check_sites_end(void);

/* sites_request.c */
extern bool sim_request_site_change(bool is_failover);
extern bool sim_site_request_is_pending(void);

#endif /* PATRONI_SIM_SITES_H */
