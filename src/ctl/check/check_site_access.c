/*-------------------------------------------------------------------------
 *
 * check_site_access.c
 *      patroni_ctl check: do the servers of each site admit the nodes of the other?
 *
 * A login shows that only for this host, so the rules of each server are read too.  A member that
 * multisite.host does not list is skipped, because the other site may see another address.
 *-------------------------------------------------------------------------
 */
#include "ctl/check/check_sites.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "cluster/text.h"
#include "config/hba_members.h"
#include "config/node_list.h"
#include "ctl/hba_address.h"
#include "ctl/host_name.h"
#include "ctl/member_login.h"

#define SEPARATORS ", "

/*
 * The rules that may apply to database $1 and role $2, in order.  A group or a regular expression
 * may admit the role; one that rejects is left out, as is a rejection of other kinds of connection.
 */
static const char rules_sql[] =
	"SELECT address, netmask, auth_method = 'reject' FROM pg_hba_file_rules WHERE type ~ '^host' "
	"AND CASE auth_method WHEN 'reject' THEN type IN ('host', 'hostssl') AND user_name && "
	"ARRAY['all', $2] ELSE user_name && ARRAY['all', $2] OR user_name::text ~ '[+/]' END AND ($1 = "
	"ANY (database) OR $1 <> 'replication' AND ('all' = ANY (database) OR auth_method <> 'reject' "
	"AND database::text ~ 'same|/'))";

static const char *const short_wait[] = { "connect_timeout", "3", NULL };

typedef struct Server
{
	const SiteReport *site;
	const char *host;
	int port;
} Server;

/* The nodes of the site that a server does not belong to. */
typedef struct Clients
{
	const SiteReport *site;
	json_t *hosts;	 /* owned; the keys are the hosts that must be admitted */
	json_t *removed; /* owned; likewise those that must not */
} Clients;

/* Copy the next item of a comma-separated list, and advance.  False: "item" is unchanged. */
static bool
take_item(const char **list, char item[HOST_TEXT_MAX])
{
	size_t length;

	*list += strspn(*list, SEPARATORS);
	length = strcspn(*list, SEPARATORS);
	if (length > 0)
		snprintf(item, HOST_TEXT_MAX, "%.*s", (int) length, *list);
	*list += length;
	return length > 0;
}

/* Is it one of the hosts at which the other site reaches this one? */
bool
site_lists_host(const SiteReport *report, const char *host)
{
	char item[HOST_TEXT_MAX];

	for (const char *list = report->host; take_item(&list, item);)
		if (strcmp(item, host) == 0)
			return true;
	return false;
}

static Clients
members_as_clients(const SiteReport *site)
{
	Clients clients = { .site = site, .hosts = json_object(), .removed = json_object() };

	for (int i = 0; i < site->n_members; i++)
		if (site_lists_host(site, site->members[i].host))
			json_object_set_new(clients.hosts, site->members[i].host, json_true());
	return clients;
}

/* Only this site knows its nodes that are down, have not joined yet, or were removed. */
static void
add_listed_nodes(Clients *clients, const json_t *document, const SiteReport *other)
{
	const json_t *list = json_object_get(document, NODE_LIST_KEY);
	bool has_own_addresses =
		json_object_get(json_object_get(document, "multisite"), "host") == NULL;
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(list, "nodes"), i, node)
	{
		if (has_own_addresses && !json_is_true(json_object_get(node, "witness")))
			json_object_set_new(clients->hosts, text_of(node, "host"), json_true());
	}
	json_array_foreach(json_object_get(list, "removed"), i, node)
	{
		const char *host = text_of(node, "host");

		if (node_on_host(list, host) == NULL && json_object_get(clients->hosts, host) == NULL &&
			!site_lists_host(other, host))
			json_object_set_new(clients->removed, host, json_true());
	}
}

static void
free_clients(Clients *clients)
{
	json_decref(clients->hosts);
	json_decref(clients->removed);
}

/* The closest match among the rules that admit the client, up to one that certainly rejects it. */
static HbaMatch
admission(const PGresult *rules, const Server *server, const char *client)
{
	HbaMatch closest = HBA_NO_MATCH;

	for (int row = 0; row < PQntuples(rules); row++)
	{
		const HbaAddress rule = { .address = PQgetvalue(rules, row, 0),
								  .netmask = PQgetvalue(rules, row, 1),
								  .server = server->host };
		HbaMatch match = hba_address_match(&rule, client);
		bool rejects = PQgetvalue(rules, row, 2)[0] == 't';

		if (rejects && match >= HBA_MATCHES)
			break;
		if (!rejects && match > closest)
			closest = match;
	}
	return closest;
}

/* The caller's result; NULL if the configuration lacks the role, or after a problem. */
static PGresult *
read_rules(Check *check, PGconn *conn, const char *database, const char *kind)
{
	const char *parameters[] = { database, text_of(member_role(check->ctl, kind), "username") };
	PGresult *rules;

	if (parameters[1][0] == '\0')
		return NULL;
	rules = PQexecParams(conn, rules_sql, 2, NULL, parameters, NULL, NULL, 0);
	if (PQresultStatus(rules) == PGRES_TUPLES_OK)
		return rules;
	check_found(check, CHECK_CHECK_FAILED, NULL, "could not read the pg_hba.conf of %s: %.*s",
				PQhost(conn), (int) strcspn(PQerrorMessage(conn), "\n"), PQerrorMessage(conn));
	PQclear(rules);
	return NULL;
}

static void
report_refused(Check *check, const Server *server, const Clients *clients, const char *host,
			   const char *purpose)
{
	char remedy[ERROR_TEXT_MAX];

	snprintf(
		remedy, sizeof(remedy),
		"on each node of site \"%s\", begin postgresql.pg_hba with \"hostssl all,replication all "
		"%s%s scram-sha-256\", then: systemctl reload patroni_supervisor@main",
		server->site->site, host, hba_host_mask(host));
	check_found(check, CHECK_SITE_ACCESS, remedy,
				"%s in site \"%s\" does not admit node %s of site \"%s\" for %s", server->host,
				server->site->site, host, clients->site->site, purpose);
}

static bool
rewinds(const SiteReport *site)
{
	json_t *compared = json_loads(site->compared, 0, NULL);
	bool is_on = strcmp(text_of(compared, "postgresql.use_pg_rewind"), "on") == 0;

	json_decref(compared);
	return is_on;
}

static void
compare_rules(Check *check, PGconn *conn, const Server *server, const Clients *clients)
{
	PGresult *replication = read_rules(check, conn, "replication", "replication");
	PGresult *rewind =
		read_rules(check, conn, PQdb(conn),
				   member_role(check->ctl, "rewind") != NULL ? "rewind" : "superuser");
	const char *host;
	json_t *unused;

	json_object_foreach(clients->hosts, host, unused)
	{
		if (replication != NULL && admission(replication, server, host) == HBA_NO_MATCH)
			report_refused(check, server, clients, host, "replication");
		else if (rewind != NULL && rewinds(clients->site) &&
				 admission(rewind, server, host) == HBA_NO_MATCH)
			report_refused(check, server, clients, host, "pg_rewind");
	}
	json_object_foreach(clients->removed, host, unused)
	{
		if (admission(replication, server, host) == HBA_NAMES_HOST ||
			admission(rewind, server, host) == HBA_NAMES_HOST)
			check_found(check, CHECK_SITE_ACCESS, NULL,
						"%s in site \"%s\" still admits %s, which was removed from site \"%s\"",
						server->host, server->site->site, host, clients->site->site);
	}
	PQclear(replication);
	PQclear(rewind);
}

/* Whoever can write to the witness DCS must not get a password: see node/site_address.c. */
static bool
may_log_in(const Check *check, const Server *server)
{
	SiteMirror role;
	const char *ports = role.other_port;
	char host[HOST_TEXT_MAX];
	char port[HOST_TEXT_MAX] = "";

	for (int i = 0; i < check->group->n_members; i++)
		if (strcmp(check->group->members[i].host, server->host) == 0 &&
			check->group->members[i].port == server->port)
			return true;
	site_mirror_read(&role, &check->group->view);
	for (const char *hosts = role.other_host; take_item(&hosts, host);)
	{
		(void) take_item(&ports, port);
		if (strcmp(host, server->host) == 0 && strtol(port, NULL, 10) == server->port)
			return true;
	}
	return role.other_host[0] == '\0';
}

/* NULL: see "error". */
static PGconn *
log_in(const Check *check, const Server *server, const char *kind, Error *error)
{
	SessionTarget target = check_login(check, kind, server->host, server->port);

	if (!may_log_in(check, server))
	{
		error_set(error, "this address in the witness DCS is not authenticated");
		return NULL;
	}
	target.parameters = short_wait;
	return session_open(&target, error);
}

/* The superuser need not be admitted from the other site; "check" there reads the same rules. */
static void
check_rules(Check *check, const Server *server, const Clients *clients)
{
	Error ignored;
	PGconn *conn = log_in(check, server, "superuser", &ignored);

	if (conn != NULL)
		compare_rules(check, conn, server, clients);
	PQfinish(conn);
}

static void
check_remote_server(Check *check, const Server *server, const Clients *clients)
{
	Error error;
	PGconn *conn = log_in(check, server, "replication", &error);

	if (conn != NULL)
		check_rules(check, server, clients);
	else
		check_found(check, CHECK_SITE_ACCESS,
					"check the firewall and that server's postgresql.pg_hba, and compare "
					"postgresql.authentication in both sites",
					"the replication role cannot log in from here to %s in site \"%s\": %s",
					server->host, server->site->site, error.message);
	PQfinish(conn);
}

/* Report the servers of both sites that do not admit the right nodes of the other. */
void
check_site_access(Check *check, const SiteReport *own, const SiteReport *other)
{
	Clients ours = members_as_clients(own);
	Clients theirs = members_as_clients(other);
	/* the verdict reports a site that is lost, and each of its hosts would cost a timeout */
	bool is_alive = clock_wall_ms() - other->at_ms < other->ttl_ms;
	const char *hosts = other->host;
	const char *ports = other->port;
	char host[HOST_TEXT_MAX];
	char port[HOST_TEXT_MAX] = "";

	for (int i = 0; i < check->group->n_members; i++)
	{
		const CtlMember *member = &check->group->members[i];

		if (member->known.state == MEMBER_RUNNING)
			check_rules(check, &(Server){ own, member->host, member->port }, &theirs);
	}
	add_listed_nodes(&ours, check->ctl->document, other);
	while (is_alive && member_role(check->ctl, "replication") != NULL && take_item(&hosts, host))
	{
		(void) take_item(&ports, port); /* a single one applies to all hosts */
		check_remote_server(check, &(Server){ other, host, (int) strtol(port, NULL, 10) }, &ours);
	}
	free_clients(&ours);
	free_clients(&theirs);
}

/* Report the members of the primary site that could not follow the leader of the standby site. */
void
check_next_primary_access(Check *check, const SiteReport *primary, const SiteReport *standby)
{
	Clients clients = members_as_clients(primary);
	bool is_remote = strcmp(text_of(json_object_get(check->ctl->document, "multisite"), "name"),
							primary->site) == 0;

	for (int i = 0; i < standby->n_members; i++)
	{
		const SiteMember *member = &standby->members[i];
		const Server server = { standby, member->host, member->port };

		if (strcmp(member->name, standby->member) != 0 ||
			member_role(check->ctl, "replication") == NULL)
			continue;
		if (!is_remote)
			check_rules(check, &server, &clients);
		else if (site_lists_host(standby, member->host))
			check_remote_server(check, &server, &clients);
	}
	free_clients(&clients);
}
