/*-------------------------------------------------------------------------
 *
 * proxy_record.c
 *      Reading and validating the records that proxy.h describes.
 *-------------------------------------------------------------------------
 */
#include "ctl/proxy/proxy.h"

#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/node_list.h"
#include "ctl/services.h"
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
	return strcmp(text_of(record, "type"), "haproxy") == 0;
}

/* The names and addresses that clients connect to, as a new array of strings. */
json_t *
proxy_names(const json_t *record)
{
	json_t *names = json_pack("[s]", text_of(record, "host"));
	json_t *alias;
	size_t i;

	json_array_foreach(json_object_get(record, "aliases"), i, alias)
	{
		if (json_is_string(alias))
			json_array_append(names, alias);
	}
	return names;
}

/*
 * HAProxy passes TLS through, so a node's certificate must have its names.  Returns them as a new
 * array of strings.  "document" is the local configuration.  The records are taken from the copy of
 * supervisor/kept_config.c, because a certificate must be renewable without the DCS.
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
		json_t *more = proxy_names(record);

		if (proxy_is_haproxy(record) && proxy_record_is_valid(record, &ignored))
			json_array_extend(names, more);
		json_decref(more);
	}
	json_decref(kept);
	free(text);
	return names;
}

/*
 * The field "servers" for the members of a health verdict, as a new object.  A member that is down
 * is included, with the REST port of the leader.
 */
json_t *
proxy_servers(const CtlGroup *group, const json_t *health)
{
	json_t *servers = json_object();
	const json_t *entry;
	size_t i;

	json_array_foreach(json_object_get(health, "members"), i, entry)
	{
		const CtlMember *member = group_find_member(group, text_of(entry, "name"));
		HostPort rest = { 0 };

		if (member == NULL)
			member = group->leader_member;
		if (member != NULL)
			(void) address_of_url(member->known.api_url, &rest);
		if (number_of(entry, "port") > 0)
			json_object_set_new(servers, text_of(entry, "name"),
								json_pack("{s:s, s:i, s:i}", "host", text_of(entry, "host"), "port",
										  (int) number_of(entry, "port"), "rest_port", rest.port));
	}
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
	int64_t port = number_of(record, "port");
	int n_more = proxy_is_haproxy(record) ? 1 : 0; /* for the standbys */

	if (port < 1 || port > PORT_MAX - n_more)
		return error_set(error, "the port must be between 1 and %d", PORT_MAX - n_more);
	if (proxy_is_haproxy(record) && (port == PROXY_API_PORT || port + 1 == PROXY_API_PORT))
		return error_set(error, "port %d is needed for HAProxy's runtime API", PROXY_API_PORT);
	return true;
}

/* Can its hosts, members and databases stand in a file or a script as they are?  Else see "error". */
bool
proxy_record_is_valid(const json_t *record, Error *error)
{
	json_t *names = proxy_names(record);
	bool ok = port_is_valid(record, error);
	const char *member;
	json_t *item;
	size_t i;

	json_array_foreach(names, i, item)
	{
		ok = ok && host_is_valid(json_string_value(item), error);
	}
	json_array_foreach(json_object_get(record, "databases"), i, item)
	{
		ok = ok && name_is_valid(json_string_value(item), NAME_CHARACTERS, error) &&
			 (strcmp(json_string_value(item), "pgbouncer") != 0 ||
			  error_set(error, "PgBouncer reserves the database name \"pgbouncer\""));
	}
	json_object_foreach(json_object_get(record, "servers"), member, item)
	{
		ok = ok && name_is_valid(member, HAPROXY_NAME_CHARACTERS, error) &&
			 host_is_valid(text_of(item, "host"), error);
	}
	json_decref(names);
	return ok;
}
