/*-------------------------------------------------------------------------
 *
 * verdict_sites.h
 *      The part of the health verdict that concerns two sites and their witness.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_VERDICT_SITES_H
#define PATRONI_CLUSTER_VERDICT_SITES_H

#include "cluster/sites.h"
#include "cluster/verdict.h"

/* All pointers are borrowed. */
struct SitesFacts
{
	const char *name;		   /* of the observer's site */
	const SitesView *view;	   /* the last one read */
	const char *problem;	   /* why the witness is unreachable; NULL = it is reachable */
	bool is_awaited;		   /* the problem is only that the first read has not ended */
	const DcsServers *servers; /* of the witness */
	int64_t wall_ms;
	int64_t unchanged_ms; /* for how long the observer has seen the same report of the other site */
};

extern bool verdict_judge_sites(const SitesFacts *facts, const json_t *primary_status,
								json_t *outages, json_t *reasons, json_t *notes);
extern bool verdict_other_site_writes(const SitesFacts *facts);
extern bool verdict_other_site_is_late(const SitesFacts *facts);
extern json_t *verdict_sites_document(const SitesFacts *facts);

#endif /* PATRONI_CLUSTER_VERDICT_SITES_H */
