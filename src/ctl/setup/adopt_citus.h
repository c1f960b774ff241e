/*-------------------------------------------------------------------------
 *
 * adopt_citus.h
 *      The metadata of Citus in a data directory that pg_upgrade has created.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_SETUP_ADOPT_CITUS_H
#define PATRONI_CTL_SETUP_ADOPT_CITUS_H

#include "config/settings.h"

extern bool adopt_citus_metadata(const Settings *settings, Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_SETUP_ADOPT_CITUS_H */
