/*-------------------------------------------------------------------------
 *
 * check_citus.h
 *      patroni_ctl check: the Citus metadata and the prepared transactions of
 *      a primary.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_CHECK_CITUS_H
#define PATRONI_CTL_CHECK_CITUS_H

#include <libpq-fe.h>

#include "ctl/check/check.h"

extern void check_citus_groups(Check *check);
extern void check_citus(Check *check, PGconn *conn);

#endif /* PATRONI_CTL_CHECK_CITUS_H */
