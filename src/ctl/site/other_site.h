/*-------------------------------------------------------------------------
 *
 * other_site.h
 *      What demote-cluster and promote-cluster find out about the other cluster.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_OTHER_SITE_H
#define PATRONI_CTL_OTHER_SITE_H

#include "ctl/ctl.h"

/* The answers of the hosts that a standby_cluster section names. */
typedef struct OtherSite
{
	int n_hosts;	/* 0: the section names none, so there is only an archive */
	int n_answered; /* logged in and identified */
	int n_refused;	/* reachable, but did not let us in */
	bool has_primary;
	uint64_t system_identifier;
	uint32_t timeline; /* of the host with most WAL, as is lsn */
	Lsn lsn;
	Error problem; /* of the first host that did not answer */
} OtherSite;

extern void other_site_ask(const Ctl *ctl, const json_t *section, OtherSite *site);
extern bool other_site_await(const Ctl *ctl, const json_t *section, Lsn lsn, OtherSite *site);

#endif /* PATRONI_CTL_OTHER_SITE_H */
