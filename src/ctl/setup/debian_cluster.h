/*-------------------------------------------------------------------------
 *
 * debian_cluster.h
 *      What Debian's postgresql-common needs to know of a cloned or detached server.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_DEBIAN_CLUSTER_H
#define PATRONI_CTL_DEBIAN_CLUSTER_H

#include "config/settings.h"
#include "ctl/services.h"

extern bool debian_cluster_reserve(const Settings *settings, const Services *services,
								   Error *error) MUST_CHECK;
extern bool debian_cluster_return(const Settings *settings, const Services *services,
								  pid_t postmaster, Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_DEBIAN_CLUSTER_H */
