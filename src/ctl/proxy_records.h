/*-------------------------------------------------------------------------
 *
 * proxy_records.h
 *      Reading and validating the records of proxies (cluster/records/proxy_record.h).
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_PROXY_RECORDS_H
#define PATRONI_CTL_PROXY_RECORDS_H

#include "ctl/certificate.h"
#include "ctl/ctl.h"

#define PROXY_API_PORT 9999

/* Increase this when the files of existing proxies should be written again. */
#define PROXY_REVISION 2

extern json_t *proxy_records(const json_t *config);
extern bool proxy_is_haproxy(const json_t *record);
extern bool proxy_is_local(const json_t *record);
extern bool proxy_has_own_ca(const json_t *record);
extern bool proxy_presents_issued(const json_t *record);
extern ServerTls proxy_server_tls(const json_t *record);
extern const char *proxy_sslmode(ServerTls tls);
extern bool proxy_has_two_sites(const json_t *record);
extern int64_t proxy_revision(const json_t *record);
extern void proxy_set_revision(json_t *record);
extern const char *proxy_client_host(const json_t *record);
extern const char *proxy_exposed_member(const json_t *record, json_t *servers);
extern json_t *proxy_client_names(const json_t *record);
extern json_t *proxy_names(const json_t *record);
extern json_t *proxy_names_for_node(const json_t *document);
extern json_t *proxy_servers(const CtlGroup *group, const json_t *health);
extern bool proxy_record_is_valid(const json_t *record, Error *error) MUST_CHECK;

#endif /* PATRONI_CTL_PROXY_RECORDS_H */
