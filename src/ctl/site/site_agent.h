/*-------------------------------------------------------------------------
 *
 * site_agent.h
 *      What the files of the agent of a standby site share.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SITE_AGENT_H
#define PATRONI_CTL_SITE_AGENT_H

#include <stdlib.h>

#include "cluster/site_order.h"
#include "ctl/agent.h"
#include "ctl/order/order_seal.h"
#include "ctl/phases.h"
#include "ctl/witness.h"

typedef struct SiteAgent
{
	Agent agent;
	Error error;			 /* where the functions below leave the reason for a failure */
	struct Upgrade *upgrade; /* only for site_version.c */
	Witness *witness;
	OrderParty party;
	OrderStatus status;
	json_t *shown;	 /* the key as it was when the round began; not authenticated */
	json_t *order;	 /* its content if that is authentic, else NULL */
	json_t *remarks; /* the lists "problems" and "notes" of this stage */
	SiteMirror role;
	char key[SITE_REPORTER_MAX]; /* of this member's report */
	const char *state;			 /* for the next report */
	bool keeps;					 /* the old data, if FOLLOW_MAY_CLEAR holds */
	int64_t beat_ms;
	json_t *first_report; /* that of the member "first", as last seen */
	int64_t first_seen_ms;
} SiteAgent;

static inline const ClusterView *
view_of(const SiteAgent *site)
{
	return store_view(site->agent.store);
}

static inline const SiteLease *
lease_of(const SiteAgent *site)
{
	return &site->witness->view.lease;
}

static inline bool
is_lease_of(const SiteAgent *site, const char *identifier)
{
	return strtoull(identifier, NULL, 10) == lease_of(site)->system_identifier;
}

static inline StepResult
waits(SiteAgent *site, const char *reason)
{
	error_set(&site->error, "%s", reason);
	return STEP_WAITS;
}

/* site_agent.c */
extern bool site_agent_tick(void *context);
extern bool site_agent_remark(void *context, const char *list, const char *text);
extern bool site_agent_adopt(SiteAgent *site);

/* site_version.c */
extern bool site_version_open(SiteAgent *site);
extern void site_version_close(SiteAgent *site);
extern void site_version_begin_round(SiteAgent *site);
extern void site_version_use_order(SiteAgent *site);
extern bool site_version_has_plan(const SiteAgent *site);
extern bool site_version_check(SiteAgent *site);
extern StepResult site_version_get_ready(SiteAgent *site);
extern bool site_version_is_other(const SiteAgent *site);
extern StepResult site_version_convert(SiteAgent *site);
extern bool site_version_drop_unused(SiteAgent *site);
extern bool site_version_finish(SiteAgent *site);

#endif /* PATRONI_CTL_SITE_AGENT_H */
