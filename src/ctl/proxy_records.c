/*-------------------------------------------------------------------------
 *
 * proxy_records.c
 *      Reading and validating the records of proxies (cluster/records/proxy_record.h).
 *-------------------------------------------------------------------------
 */
#include "ctl/proxy_records.h"

#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "cluster/records/proxy_record.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/hba_members.h"
#include "config/node_list.h"
#include "ctl/services.h"
#include "postgres/drivers.h"
#include "postgres/postgres_files.h"

#define PORT_MAX 65535

/* The records of a dynamic configuration by name; borrowed, or NULL. */
json_t *
proxy_records(const json_t *config)
{
	return json_object_get(json_object_get(config, "proxies"), "hosts");
}

/* False: it is a PgBouncer. */
bool
proxy_is_haproxy(const json_t *record)
{
	return proxy_record_type_is(record, "haproxy");
}

/* Does it accept clients only from its own host? */
bool
proxy_is_local(const json_t *record)
{
	return proxy_record_local(record);
}

/* Is its certificate issued by a CA of its own, because the cluster has none? */
bool
proxy_has_own_ca(const json_t *record)
{
	return proxy_record_own_ca(record);
}

/* Does it present the certificate of its script?  A PgBouncer can have the user's instead. */
bool
proxy_presents_issued(const json_t *record)
{
	return proxy_is_haproxy(record) || proxy_record_certificate(record)[0] == '\0';
}

/* The strictest sslmode that works with such a server; a constant. */
const char *
proxy_sslmode(ServerTls tls)
{
	if (tls == SERVER_TLS_NONE)
		return "prefer";
	return tls == SERVER_TLS_UNVERIFIED ? "require" : "verify-full";
}

/* What all members offered at the last "proxy add". */
ServerTls
proxy_server_tls(const json_t *record)
{
	ServerTls tls = SERVER_TLS_NONE;

	while (tls < SERVER_TLS_VERIFIED && !proxy_record_sslmode_is(record, proxy_sslmode(tls)))
		tls++;
	return tls;
}

/* Does the proxy serve two sites?  Each of them then has its own record. */
bool
proxy_has_two_sites(const json_t *record)
{
	return proxy_record_two_sites(record);
}

/* The PROXY_REVISION of the last "proxy add"; 0 if that was of version 1.3. */
int64_t
proxy_revision(const json_t *record)
{
	int64_t revision = proxy_record_revision(record);
	const char *member;
	json_t *server;

	json_object_foreach(proxy_record_servers(record), member, server)
	{
		if (revision > 1 && number_of(server, "revision") != revision)
			return 0;
	}
	return revision;
}

/* Mark a record, which has its servers, as written by this version. */
void
proxy_set_revision(json_t *record)
{
	const char *member;
	json_t *server;

	proxy_record_set_revision(record, PROXY_REVISION);
	json_object_foreach(proxy_record_servers(record), member, server)
	{
		json_object_set_new(server, "revision", json_integer(PROXY_REVISION));
	}
}

/* The host that clients should connect to; borrowed. */
const char *
proxy_client_host(const json_t *record)
{
	if (proxy_is_local(record))
		return "localhost";
	return proxy_record_virtual_ip(record)[0] != '\0' ? proxy_record_virtual_ip(record)
													  : proxy_record_host(record);
}

static const char *
member_at(json_t *servers, const char *host)
{
	const char *member;
	json_t *server;

	json_object_foreach(servers, member, server)
	{
		if (strcmp(text_of(server, "host"), host) == 0)
			return member;
	}
	return NULL;
}

/*
 * The member from whose address this HAProxy connects for remote clients, so that pg_hba.conf
 * admits them as the superuser; borrowed from "servers", or NULL.
 */
const char *
proxy_exposed_member(const json_t *record, json_t *servers)
{
	if (!proxy_is_haproxy(record) || proxy_is_local(record))
		return NULL;
	return member_at(servers, proxy_record_host(record));
}

/* All its names and addresses, "host" first, as a new array of strings. */
json_t *
proxy_names(const json_t *record)
{
	json_t *names = json_pack("[s]", proxy_record_host(record));
	json_t *alias;
	size_t i;

	json_array_foreach(proxy_record_aliases(record), i, alias)
	{
		if (json_is_string(alias))
			json_array_append(names, alias);
	}
	if (proxy_record_virtual_ip(record)[0] != '\0')
		json_array_append(names, json_object_get(record, KEY_OF(proxy_record, virtual_ip)));
	return names;
}

/* Those that clients connect to, as a new array.  Every node's certificate has "localhost". */
json_t *
proxy_client_names(const json_t *record)
{
	json_t *names = proxy_names(record);

	if (proxy_is_local(record))
		json_array_remove(names, 0);
	return names;
}

/*
 * HAProxy passes TLS through, so a node's certificate must have its names.  Returns them as a new
 * array of strings.  "document" is the local configuration.  The records are taken from the copy of
 * supervisor/backup/kept_config.c, because a certificate must be renewable without the DCS.
 */
json_t *
proxy_names_for_node(const json_t *document)
{
	const char *directory = text_of(json_object_get(document, "postgresql"), "data_dir");
	json_t *names = json_array();
	char path[PATH_MAX];
	char *text = directory[0] != '\0' && path_beside(path, directory, ".patroni-config")
					 ? file_read(path, (size_t) 4 * DYNAMIC_SIZE_MAX, NULL)
					 : NULL;
	json_t *kept = text != NULL ? json_loads(text, 0, NULL) : NULL;
	const char *name;
	json_t *record;
	Error ignored;

	json_object_foreach(proxy_records(json_object_get(kept, "config")), name, record)
	{
		json_t *more = proxy_client_names(record);

		if (proxy_is_haproxy(record) && proxy_record_is_valid(record, &ignored))
			json_array_extend(names, more);
		json_decref(more);
	}
	json_decref(kept);
	free(text);
	return names;
}

/* One of "servers" for a member of a verdict.  "api_url" is its own, or else that of its leader. */
static json_t *
describe_server(const json_t *entry, const char *api_url, bool is_own_url)
{
	HostPort rest = { 0 };
	json_auto_t *rest_host =
		address_of_url(api_url, &rest) ? json_stringn(rest.host, rest.host_length) : NULL;
	json_t *server = json_pack("{s:s, s:i, s:i}", "host", text_of(entry, "host"), "port",
							   (int) number_of(entry, "port"), "rest_port", rest.port);

	if (text_after(api_url, "http://") != NULL)
		json_object_set_new(server, "rest_is_http", json_true());
	if (is_own_url && !json_equal(rest_host, json_object_get(server, "host")))
		json_object_set(server, "rest_host", rest_host);
	return server;
}

/*
 * The field "servers" for the members of a health verdict, as a new object.  A member that is down
 * is included, with the REST port of the leader.  Those of the other site have "is_remote", and the
 * REST port of its leader.  One that has the name of a local member is left out.
 */
json_t *
proxy_servers(const CtlGroup *group, const json_t *health)
{
	json_t *servers = json_object();
	json_t *remote = driver_remote_servers(health);
	const json_t *entry;
	size_t i;

	json_array_foreach(json_object_get(health, "members"), i, entry)
	{
		const CtlMember *member = group_find_member(group, text_of(entry, "name"));
		const CtlMember *model = member != NULL ? member : group->leader_member;

		if (number_of(entry, "port") > 0)
			json_object_set_new(
				servers, text_of(entry, "name"),
				describe_server(entry, model != NULL ? model->known.api_url : "", member != NULL));
	}
	json_array_foreach(remote, i, entry)
	{
		json_auto_t *server = describe_server(entry, text_of(entry, "api_url"), false);

		json_object_set_new(server, "is_remote", json_true());
		if (json_object_get(servers, text_of(entry, "name")) == NULL)
			json_object_set(servers, text_of(entry, "name"), server);
	}
	json_decref(remote);
	return servers;
}

static bool
host_is_valid(const char *host, Error *error)
{
	return node_host_is_valid(host) ||
		   error_set(error, "\"%s\" is not an IP address or a host name", host);
}

static bool
name_is_valid(const char *name, const char *characters, Error *error)
{
	if (name != NULL && name[0] != '\0' && name[strspn(name, characters)] == '\0')
		return true;
	error_set(error, "the name \"%s\" cannot be used in the configuration of a proxy",
			  name != NULL ? name : "");
	error_detail(error, "Only letters, digits and the characters \"%s\" are supported.",
				 strchr(characters, '-'));
	error_hint(error, "Configure the proxy by hand; see docs/reference/proxies.md.");
	return false;
}

static bool
port_is_valid(const json_t *record, Error *error)
{
	int64_t port = proxy_record_port(record);
	int n_more = proxy_is_haproxy(record) ? 1 : 0; /* for the standbys */

	if (port < 1 || port > PORT_MAX - n_more)
		return error_set(error, "the port must be between 1 and %d", PORT_MAX - n_more);
	if (proxy_is_haproxy(record) && (port == PROXY_API_PORT || port + 1 == PROXY_API_PORT))
		return error_set(error, "port %d is needed for HAProxy's runtime API", PROXY_API_PORT);
	return true;
}

static bool
virtual_ip_is_valid(const json_t *record, Error *error)
{
	const char *address = proxy_record_virtual_ip(record);

	if (address[0] == '\0')
		return true;
	if (proxy_is_local(record))
	{
		error_set(error, "a proxy with --local cannot have a virtual IP");
		error_hint(error, "To change the layout, run \"patroni_ctl proxy remove\" first.");
		return false;
	}
	if (hba_host_mask(address)[0] == '\0')
		error_set(error, "the virtual IP \"%s\" is not an IP address", address);
	else if (strcmp(address, proxy_record_host(record)) == 0 ||
			 member_at(proxy_record_servers(record), address) != NULL)
		error_set(error, "the virtual IP %s is the address of a host", address);
	else
		return true;
	error_hint(error, "Choose an unused address of the proxies' subnet, without a prefix length.");
	return false;
}

static bool
certificate_path_is_valid(const char *path, Error *error)
{
	return path[0] == '\0' ||
		   (path[0] == '/' && path[strspn(path, HAPROXY_NAME_CHARACTERS "/")] == '\0') ||
		   error_set(error, "--certificate takes an absolute path of letters, digits and the "
							"characters \"-_.:/\"");
}

/* Can its hosts, members and databases stand in a file or a script as they are?  Else see "error". */
bool
proxy_record_is_valid(const json_t *record, Error *error)
{
	json_t *names = proxy_names(record);
	bool ok = port_is_valid(record, error) && virtual_ip_is_valid(record, error) &&
			  certificate_path_is_valid(proxy_record_certificate(record), error);
	const char *member;
	json_t *item;
	size_t i;

	json_array_foreach(names, i, item)
	{
		ok = ok && host_is_valid(json_string_value(item), error);
	}
	json_array_foreach(proxy_record_databases(record), i, item)
	{
		ok = ok && name_is_valid(json_string_value(item), NAME_CHARACTERS, error) &&
			 (strcmp(json_string_value(item), "pgbouncer") != 0 ||
			  error_set(error, "PgBouncer reserves the database name \"pgbouncer\""));
	}
	json_object_foreach(proxy_record_servers(record), member, item)
	{
		ok = ok && name_is_valid(member, HAPROXY_NAME_CHARACTERS, error) &&
			 host_is_valid(text_of(item, "host"), error) &&
			 (json_object_get(item, "rest_host") == NULL ||
			  host_is_valid(text_of(item, "rest_host"), error));
	}
	json_decref(names);
	return ok;
}
