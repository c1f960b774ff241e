/*-------------------------------------------------------------------------
 *
 * check_sites.h
 *      What the next change of the primary site would break.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_CHECK_SITES_H
#define PATRONI_CTL_CHECK_SITES_H

#include "cluster/sites.h"
#include "ctl/check/check.h"

/* check_sites.c */
extern void check_sites(Check *check);
extern void check_before_site_switchover(const Ctl *ctl, const SitesView *sites);

/* check_site_access.c */
extern bool site_lists_host(const SiteReport *report, const char *host);
extern void check_site_access(Check *check, const SiteReport *own, const SiteReport *other);
extern void check_next_primary_access(Check *check, const SiteReport *primary,
									  const SiteReport *standby);

#endif /* PATRONI_CTL_CHECK_SITES_H */
