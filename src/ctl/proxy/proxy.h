/*-------------------------------------------------------------------------
 *
 * proxy.h
 *      What the files of "patroni_ctl proxy" share.
 *
 * The command records each proxy in the dynamic configuration, as proxies.hosts.NAME
 * (cluster/records/proxy_record.h).
 *
 * Each script has a new certificate, so the one that a proxy presents shows which files it uses.
 *
 * patroni_ctl and the web UI read a record.  The members use the instances NAME-1, NAME-2, ... of
 * proxies.pgbouncer or proxies.haproxy, which are written with it.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_PROXY_H
#define PATRONI_CTL_PROXY_H

#include "config/seal.h"
#include "ctl/certificate.h"
#include "ctl/proxy_records.h"

#define PROXY_CONSOLE_USER		"patroni_console"
#define PROXY_MEMBERS_DIRECTORY "/etc/pgbouncer/members"
#define PROXY_DATE_SIZE			16

/* PgBouncer has this server_login_retry only if it has read its configuration to the end. */
#define PROXY_LOGIN_RETRY "0.02"

/* What is installed on a proxy's host.  The caller of proxy_script_write() owns all of it. */
typedef struct ProxyFiles
{
	const char *scope;
	json_t *records; /* of all proxies, including this one */
	json_t *record;
	IssuedCertificate issued;
	char *members_ca; /* PEM, with which a proxy with "own_ca" verifies the members; may be NULL */
	bool verifies_names; /* such an HAProxy compares their host names too */
	char *password;		 /* of PgBouncer's console, and for "own_ca" */
	json_t *users;		 /* for PgBouncer: the SCRAM secret of each role */
	json_t *clients;	 /* the networks that are admitted, in CIDR notation */
} ProxyFiles;

/* cmd_proxy.c */
extern int command_proxy(Ctl *ctl);

/* proxy_primary.c */
extern bool proxy_query_primary(const Ctl *ctl, const CtlMember *leader, ProxyFiles *files,
								Error *error) MUST_CHECK;

/* proxy_tls.c */
extern const char *proxy_postgres_ca(const json_t *document);
extern bool proxy_choose_tls(Ctl *ctl, const CtlGroup *group, bool is_new, ProxyFiles *files,
							 Error *error) MUST_CHECK;
extern void proxy_print_client_tls(const json_t *document, const json_t *record);
extern void proxy_print_unprotected(const ProxyFiles *files);

/* proxy_sites.c */
extern bool proxy_sites_update(const Ctl *ctl, const json_t *health, const json_t *former_servers,
							   json_t *record, Error *error) MUST_CHECK;
extern bool proxy_sites_password(const CertificateFiles *certificates, const char *host,
								 char password[SECRET_TEXT_SIZE], Error *error) MUST_CHECK;
extern void proxy_sites_print_command(const json_t *record);

/* proxy_script.c */
extern void proxy_script_write(FILE *out, const ProxyFiles *files);

#endif /* PATRONI_CTL_PROXY_H */
