/*-------------------------------------------------------------------------
 *
 * check_settings.h
 *      patroni_ctl check: the effective settings that differ between members.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_CHECK_SETTINGS_H
#define PATRONI_CTL_CHECK_SETTINGS_H

#include <libpq-fe.h>

#include "ctl/check/check.h"

extern void check_settings(Check *check, PGconn *conn);

#endif /* PATRONI_CTL_CHECK_SETTINGS_H */
