/*-------------------------------------------------------------------------
 *
 * check_proxies.c
 *      The part of "patroni_ctl check" that finds proxies that are not configured as they should be.
 *-------------------------------------------------------------------------
 */
#include "ctl/check/check_proxies.h"

#include <poll.h>
#include <signal.h>
#include <string.h>

#include "cluster/records/proxy_record.h"
#include "cluster/text.h"
#include "cluster/verdict.h"
#include "cluster/findings.h"
#include "config/config_internal.h"
#include "config/node_list.h"
#include "config/seal.h"
#include "ctl/certificate.h"
#include "ctl/proxy/proxy.h"
#include "ctl/proxy/proxy_admission.h"
#include "ctl/subnets.h"
#include "postgres/session.h"

#define ADDRESS_MAX	  300
#define REMEDY_MAX	  1000
#define PROBE_SECONDS 5L

/* The keys of "names" are those of all HAProxy hosts. */
static void
check_node_certificate(Check *check, json_t *names)
{
	char address[ADDRESS_MAX];
	CertificateStack *chain;
	const char *name;
	json_t *unused;

	join_address(address, sizeof(address), check->member->host, check->member->port);
	signal(SIGPIPE, SIG_IGN);
	(void) certificate_chain_at(&(TlsProbe){ address, .is_postgres = true }, &chain);
	json_object_foreach(names, name, unused)
	{
		if (sk_X509_num(chain) > 0 && !certificate_has_name(sk_X509_value(chain, 0), name))
			check_found(
				check, CHECK_CERTIFICATE_LACKS_PROXY, NULL,
				"its certificate is not valid for %s, so sslmode=verify-full fails through HAProxy",
				name);
	}
	sk_X509_pop_free(chain, X509_free);
}

/* The name of the recorded proxy of this type on this host, or NULL. */
static const char *
proxy_at(const Check *check, const char *type, const char *host)
{
	const char *name;
	json_t *record;

	json_object_foreach(proxy_records(check->group->config), name, record)
	{
		if (proxy_record_type_is(record, type) && proxy_record_host_is(record, host))
			return name;
	}
	return NULL;
}

/* The same for a reason of the verdict, whose "node" is a host, or the member on it. */
static const char *
proxy_of_reason(const Check *check, const json_t *reason)
{
	const json_t *member = node_named(check->health, "members", text_of(reason, "node"));
	const char *host = member != NULL ? text_of(member, "host") : text_of(reason, "node");

	if (strcmp(text_of(reason, "code"), finding_code(REASON_HAPROXY_UNREACHABLE)) == 0)
		return proxy_at(check, "haproxy", host);
	if (strcmp(text_of(reason, "code"), finding_code(REASON_PGBOUNCER_NOT_ROUTED)) == 0)
		return proxy_at(check, "pgbouncer", host);
	return NULL;
}

/* Name the recorded proxy as "proxy list" does in the hint of each reason that concerns one. */
void
check_name_proxies(const Check *check, json_t *health)
{
	json_t *reason;
	size_t i;

	json_array_foreach(json_object_get(health, "reasons"), i, reason)
	{
		const char *name = proxy_of_reason(check, reason);
		const json_t *record;

		if (name == NULL)
			continue;
		record = json_object_get(proxy_records(check->group->config), name);
		json_object_set_new(
			reason, "hint",
			json_sprintf("%s If the host of \"%s\" is gone: patroni_ctl proxy remove %s %s",
						 text_of(reason, "hint"), name, proxy_record_type(record),
						 proxy_record_host(record)));
	}
}

/* Is an element of a member's "proxy_problems" about a recorded proxy that the verdict reports? */
bool
check_proxy_is_reported(const Check *check, const json_t *problem)
{
	const char *name = proxy_at(check, text_of(problem, "type"), text_of(problem, "host"));
	json_auto_t *reasons = verdict_all_reasons(check->health);
	const json_t *reason;
	size_t i;

	json_array_foreach(reasons, i, reason)
	{
		if (name != NULL && proxy_of_reason(check, reason) == name)
			return true;
	}
	return false;
}

/* The admin console of a recorded PgBouncer, or NULL.  The members report a failure to log in. */
static PGconn *
open_console(const Check *check, const char *name, const json_t *record, const char *ca_file)
{
	SessionTarget target = { .kind = SESSION_PLAIN,
							 .host = proxy_record_host(record),
							 .port = proxy_record_port(record),
							 .database = "pgbouncer",
							 .user = PROXY_CONSOLE_USER,
							 .parameters =
								 SESSION_PARAMETERS("connect_timeout", "5", "sslmode",
													ca_file != NULL ? "verify-full" : "require",
													"sslrootcert", ca_file) };
	char path[ADDRESS_MAX];
	char *password;
	PGconn *console;
	Error ignored;

	snprintf(path, sizeof(path), "proxies.pgbouncer.instances.%s-1", name);
	password =
		secret_unseal(check->ctl->document,
					  text_of(document_get(check->group->config, path), "password"), &ignored);
	target.password = password;
	console = password != NULL ? session_open(&target, &ignored) : NULL;
	secret_free(password);
	return console;
}

/* Has PgBouncer stopped reading its configuration at an error?  Closes the connection, if any. */
static bool
is_partly_loaded(PGconn *console)
{
	struct pollfd input = { .fd = PQsocket(console), .events = POLLIN };
	bool ok = PQsendQuery(console, "SHOW CONFIG");
	bool is_partial = false;
	PGresult *result;

	while (ok && PQisBusy(console))
		ok = poll(&input, 1, PROBE_SECONDS * 1000) == 1 && PQconsumeInput(console);
	result = ok ? PQgetResult(console) : NULL;
	for (int row = 0; row < PQntuples(result) && PQnfields(result) > 1; row++)
		is_partial |= strcmp(PQgetvalue(result, row, 0), "server_login_retry") == 0 &&
					  strcmp(PQgetvalue(result, row, 1), PROXY_LOGIN_RETRY) != 0;
	PQclear(result);
	PQfinish(console);
	return is_partial;
}

/* Does the running proxy use the files of the last script?  The members report one that is down. */
static void
check_process(Check *check, const char *name, const json_t *record, const char *remedy)
{
	const char *host = proxy_record_host(record);
	bool is_haproxy = proxy_is_haproxy(record);
	char digest[CERTIFICATE_DIGEST_SIZE];
	char address[ADDRESS_MAX];
	CertificateFiles files;
	const CertificateFiles *own = proxy_has_own_ca(record) ? NULL : &files;

	/* with the cluster's CA, the probe presents this node's certificate */
	if (proxy_revision(record) == 0 || proxy_record_digest(record)[0] == '\0' ||
		(own != NULL && (!certificate_files_of(&files, check->ctl->document) ||
						 !certificate_digest(&files, digest))))
		return;
	join_address(address, sizeof(address), host,
				 is_haproxy ? PROXY_API_PORT : proxy_record_port(record));
	signal(SIGPIPE, SIG_IGN);
	if (!certificate_digest_at(own, address, !is_haproxy, digest))
		return;
	/* the other site's script has another certificate */
	if (proxy_has_two_sites(record) ? digest[0] == '\0'
									: strcmp(digest, proxy_record_digest(record)) != 0)
		check_found(check, CHECK_PROXY_NOT_CONFIGURED, remedy, "%s on %s %s",
					proxy_record_type(record), host,
					digest[0] == '\0' ? "does not accept TLS connections"
									  : "does not use the configuration of the last \"proxy add\"");
	else if (!is_haproxy &&
			 is_partly_loaded(open_console(check, name, record, own != NULL ? own->ca : NULL)))
		check_found(
			check, CHECK_PROXY_NOT_CONFIGURED, NULL,
			"pgbouncer on %s has loaded only a part of its configuration, and cannot follow a "
			"failover",
			host);
}

/* Compare the first host of a virtual IP with its other hosts. */
static void
check_pair(Check *check, const json_t *record)
{
	static const char remedy[] =
		"Run \"patroni_ctl proxy add\" for two hosts with the same --virtual-ip, --port and "
		"--clients; see \"patroni_ctl proxy list\".";
	const char *address = proxy_record_virtual_ip(record);
	const char *name;
	json_t *other;
	int n_hosts = 0;

	json_object_foreach(proxy_records(check->group->config), name, other)
	{
		bool has_same_port = proxy_record_port(other) == proxy_record_port(record);

		if (address[0] == '\0' || !proxy_record_virtual_ip_is(other, address))
			continue;
		if (n_hosts++ == 0 && other != record)
			return;
		if (!has_same_port || !proxy_record_networks_is(other, proxy_record_networks(record)))
			check_found(check, CHECK_PROXY_PAIR, remedy,
						"%s and %s share the virtual IP %s, but have different %s",
						proxy_record_host(record), proxy_record_host(other), address,
						has_same_port ? "client networks" : "ports");
	}
	if (n_hosts == 1)
		check_found(check, CHECK_PROXY_PAIR, remedy, "the virtual IP %s has only one host, %s",
					address, proxy_record_host(record));
}

static void
check_files(Check *check, const json_t *record, json_t *servers, const char *remedy)
{
	const char *type = proxy_record_type(record);
	const char *host = proxy_record_host(record);
	const char *member;
	json_t *server;

	json_object_foreach(servers, member, server)
	{
		const json_t *written = json_object_get(proxy_record_servers(record), member);

		if (strcmp(text_of(server, "host"), text_of(written, "host")) != 0 ||
			number_of(server, "port") != number_of(written, "port"))
			check_found(check, CHECK_PROXY_LACKS_MEMBER, remedy,
						"%s on %s does not have the address of member \"%s\"%s", type, host, member,
						json_object_get(server, "is_remote") != NULL ? " of the other site" : "");
		else if (proxy_is_haproxy(record) && number_of(server, "rest_port") != 0 &&
				 json_is_true(json_object_get(server, "rest_is_http")) !=
					 json_is_true(json_object_get(written, "rest_is_http")))
			check_found(check, CHECK_PROXY_LACKS_MEMBER, remedy,
						"haproxy on %s cannot check member \"%s\", whose REST API has changed "
						"between HTTP and HTTPS",
						host, member);
	}
	if (proxy_revision(record) < PROXY_REVISION)
		check_found(check, CHECK_PROXY_OUTDATED, remedy,
					"%s on %s was configured by an older version: %s", type, host,
					proxy_revision(record) == 0
						? "it admits clients from any address, and sessions can hang when a host "
						  "is lost"
						: "its timeouts can close healthy sessions");
	member = proxy_exposed_member(record, servers);
	if (member != NULL)
		check_found(check, CHECK_PROXY_ON_MEMBER, NULL,
					"HAProxy has the address of member \"%s\", so its clients can log in as the "
					"superuser if they know the password",
					member);
}

/* Report the problems of all recorded proxies.  "health" is the cluster's verdict. */
void
check_proxy_hosts(Check *check, const json_t *health)
{
	json_t *servers = proxy_servers(check->group, health);
	json_t *all_names = json_object();
	bool is_isolated = text_of(check->group->config, "isolated_from")[0] != '\0';
	const char *name;
	json_t *record;

	/* the proxies of an isolated cluster are those of its original */
	json_object_foreach(is_isolated ? NULL : proxy_records(check->group->config), name, record)
	{
		json_t *names = proxy_is_haproxy(record) && !proxy_has_own_ca(record) &&
								proxy_server_tls(record) == SERVER_TLS_VERIFIED
							? proxy_client_names(record)
							: NULL;
		char remedy[REMEDY_MAX];

		snprintf(remedy, sizeof(remedy), "patroni_ctl proxy add %s %s | ssh %s sh",
				 proxy_record_type(record), proxy_record_host(record), proxy_record_host(record));
		check_files(check, record, servers, remedy);
		check_process(check, name, record, remedy);
		check_pair(check, record);
		for (size_t i = 0; i < json_array_size(names); i++)
			json_object_set_new(all_names, json_string_value(json_array_get(names, i)),
								json_true());
		json_decref(names);
	}
	for (int i = 0; json_object_size(all_names) > 0 && i < check->group->n_members; i++)
	{
		check->member = &check->group->members[i];
		check_node_certificate(check, all_names);
	}
	check->member = NULL;
	json_decref(all_names);
	json_decref(servers);
}

/*
 * Report the recorded proxies that check->member does not admit.  "conn" is a superuser's session
 * there.  Within one subnet, the address of a proxy is also the source of its connections.
 */
void
check_proxy_admission(Check *check, PGconn *conn)
{
	const char *name;
	json_t *record;

	/* the proxies of an isolated cluster are those of its original */
	if (text_of(check->group->config, "isolated_from")[0] != '\0')
		return;
	json_object_foreach(proxy_records(check->group->config), name, record)
	{
		const char *host = proxy_record_host(record);
		char rule[PROXY_RULE_MAX];
		char remedy[2 * PROXY_RULE_MAX];
		bool is_admitted = true;
		Error error;

		if (!proxy_read_admission(conn, check->member, record, &is_admitted, &error))
			check_found(check, CHECK_CHECK_FAILED, NULL, "%s", error.message);
		if (is_admitted)
			continue;
		snprintf(remedy, sizeof(remedy),
				 "Add \"%s\" to the rules that postgresql.pg_hba_shared has: patroni_ctl "
				 "edit-config",
				 proxy_missing_rule(record, rule));
		if (subnets_have_both(host, check->member->host))
			check_found(check, CHECK_PROXY_NOT_ADMITTED, remedy,
						"pg_hba.conf does not admit %s on %s, so all its clients are rejected",
						proxy_record_type(record), host);
		else
			check_found(check, CHECK_PROXY_ADMISSION_UNKNOWN, remedy,
						"pg_hba.conf does not admit %s on %s, unless that connects from another "
						"address",
						proxy_record_type(record), host);
	}
}
