/*-------------------------------------------------------------------------
 *
 * witness.h
 *      The witness of two sites, as patroni_ctl reads it.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_WITNESS_H
#define PATRONI_CTL_WITNESS_H

#include "cluster/sites.h"
#include "ctl/ctl.h"

typedef struct Witness
{
	char site[CLUSTER_SITE_MAX]; /* of the configuration file */
	Store *store;				 /* NULL: it is unreachable */
	Error problem;				 /* why */
	SitesView view;
} Witness;

/* witness.c */
extern bool witness_is_configured(const Ctl *ctl);
extern Witness *witness_open(const Settings *settings);
extern void witness_refresh(Witness *witness, int wait_ms);
extern bool witness_await(Witness *witness, int64_t until_ms);
extern void witness_close(Witness *witness);
extern bool witness_remove_site(const Ctl *ctl);
extern void witness_print_sites(const json_t *health);

#endif /* PATRONI_CTL_WITNESS_H */
