/*-------------------------------------------------------------------------
 *
 * check_features.h
 *      patroni_ctl check: the recommended settings that are off, and the slots without protection.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_CHECK_FEATURES_H
#define PATRONI_CTL_CHECK_FEATURES_H

#include <libpq-fe.h>

#include "ctl/check/check.h"

extern void check_features_of_server(Check *check, PGconn *conn);

#endif /* PATRONI_CTL_CHECK_FEATURES_H */
