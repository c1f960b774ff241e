/*-------------------------------------------------------------------------
 *
 * proxy_admission.h
 *      Does pg_hba.conf admit the applications that connect through a proxy?
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_PROXY_ADMISSION_H
#define PATRONI_CTL_PROXY_ADMISSION_H

#include <libpq-fe.h>

#include "ctl/ctl.h"

#define PROXY_RULE_MAX 400

extern bool proxy_warn_unless_admitted(PGconn *conn, const CtlMember *server, const json_t *record,
									   Error *error) MUST_CHECK;
extern bool proxy_read_admission(PGconn *conn, const CtlMember *server, const json_t *record,
								 bool *is_admitted, Error *error) MUST_CHECK;
extern const char *proxy_missing_rule(const json_t *record, char rule[PROXY_RULE_MAX]);

#endif /* PATRONI_CTL_PROXY_ADMISSION_H */
