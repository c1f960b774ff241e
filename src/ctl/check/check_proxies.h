/*-------------------------------------------------------------------------
 *
 * check_proxies.h
 *      The part of "patroni_ctl check" that finds proxies that are not configured as they should be.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_CHECK_PROXIES_H
#define PATRONI_CTL_CHECK_PROXIES_H

#include "ctl/check/check.h"

extern void check_name_proxies(const Check *check, json_t *health);
extern bool check_proxy_is_reported(const Check *check, const json_t *problem);
extern void check_proxy_hosts(Check *check, const json_t *health);
extern void check_proxy_admission(Check *check, PGconn *conn);

#endif /* PATRONI_CTL_CHECK_PROXIES_H */
