/*-------------------------------------------------------------------------
 *
 * proxy_admission.c
 *      Does pg_hba.conf admit the applications that connect through a proxy?
 *
 * "proxy add" asks that once, and the check asks it again.  A rule that only the server can evaluate
 * counts as admitting.
 *-------------------------------------------------------------------------
 */
#include "ctl/proxy/proxy_admission.h"

#include <stdio.h>
#include <string.h>

#include "cluster/records/proxy_record.h"
#include "config/hba_members.h"
#include "config/rotation.h"
#include "ctl/hba_address.h"
#include "ctl/local_server.h"
#include "ctl/proxy_records.h"

/*
 * In order, the rules that may admit an application, and those that reject all of them.  A rule for
 * the nodes names "replication" and only the system roles.  The last column marks the rules that
 * match only if a client chooses GSSAPI or no TLS, which HAProxy passes on.
 */
static const char rules_sql[] =
	"SELECT address, netmask, auth_method = 'reject', "
	"type = 'hostgssenc' OR type = 'hostnossl' AND has_ssl "
	"FROM pg_hba_file_rules, CAST(current_setting('ssl') AS bool) has_ssl "
	"WHERE type <> 'local' AND (type <> 'hostssl' OR has_ssl) AND CASE auth_method "
	"WHEN 'reject' THEN 'all' = ANY (database) AND 'all' = ANY (user_name) "
	"ELSE database <> '{replication}' AND NOT ('replication' = ANY (database) AND user_name <@ "
	"(ARRAY(SELECT rolname::text COLLATE \"default\" FROM pg_roles WHERE rolsuper OR "
	"rolreplication) || "
	"'" ROTATION_TEMPORARY_ROLE "'::text)) END";

/*
 * Set *is_admitted to whether "server" admits the proxy.  "conn" is a superuser's session there.
 * False: see "error".
 */
bool
proxy_read_admission(PGconn *conn, const CtlMember *server, const json_t *record, bool *is_admitted,
					 Error *error)
{
	PGresult *rules = local_server_query(conn, rules_sql, NULL, error);

	if (rules == NULL)
		return false;
	*is_admitted = false;
	for (int row = 0; row < PQntuples(rules) && !*is_admitted; row++)
	{
		const HbaAddress rule = { .address = PQgetvalue(rules, row, 0),
								  .netmask = PQgetvalue(rules, row, 1),
								  .server = server->host };
		HbaMatch match = hba_address_match(&rule, proxy_record_host(record));
		bool rejects = PQgetvalue(rules, row, 2)[0] == 't';

		if (PQgetvalue(rules, row, 3)[0] == 't' &&
			(rejects || !proxy_record_type_is(record, "haproxy")))
			continue;
		if (!rejects)
			*is_admitted = match != HBA_NO_MATCH;
		else if (match >= HBA_MATCHES)
			break;
	}
	PQclear(rules);
	return true;
}

/* The line of pg_hba.conf that would admit the proxy.  Returns "rule". */
const char *
proxy_missing_rule(const json_t *record, char rule[PROXY_RULE_MAX])
{
	const char *host = proxy_record_host(record);

	snprintf(rule, PROXY_RULE_MAX, "%s all all %.300s%s scram-sha-256",
			 proxy_server_tls(record) == SERVER_TLS_NONE ? "host" : "hostssl", host,
			 hba_host_mask(host));
	return rule;
}

/*
 * For "proxy add".  It only warns, because the proxy may connect from another address than it listens
 * on.  "conn" is a superuser's session with "server".  False: see "error".
 */
bool
proxy_warn_unless_admitted(PGconn *conn, const CtlMember *server, const json_t *record,
						   Error *error)
{
	bool is_admitted;
	char rule[PROXY_RULE_MAX];

	if (!proxy_read_admission(conn, server, record, &is_admitted, error))
		return false;
	if (!is_admitted)
		ctl_warn("pg_hba.conf does not admit %s; add \"%s\" as "
				 "docs/connecting.md#admitting-clients describes",
				 proxy_record_host(record), proxy_missing_rule(record, rule));
	return true;
}
