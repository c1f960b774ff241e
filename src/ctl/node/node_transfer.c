/*-------------------------------------------------------------------------
 *
 * node_transfer.c
 *      patroni_ctl node export and node join: the files of a new node, through a pipe.
 *
 * The export is one JSON object with the configuration file, the certificates that all nodes
 * share, and the list of nodes.  It has all passwords, so it is never shown on a terminal or
 * written to a file that others can read.  A witness node gets no certificates, and only those
 * sections of the file that patroni_store reads.
 *
 * Invariants:
 *  (1) Joining replaces no file but the list of nodes, and writes nothing if one differs.
 *  (2) Each file appears complete, and nothing is started before all are there.
 *-------------------------------------------------------------------------
 */
#include "ctl/node/node_transfer.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bom.h"
#include "base/file.h"
#include "base/privilege.h"
#include "cluster/text.h"
#include "config/compat_version.h"
#include "config/config_internal.h"
#include "config/node_list.h"
#include "config/own_store.h"
#include "config/ports.h"
#include "config/rotation.h"
#include "config/upgraded.h"
#include "ctl/certificate.h"
#include "ctl/node_file.h"
#include "ctl/services.h"
#include "ctl/setup/cmd_setup.h"
#include "ctl/subnets.h"

#define EXPORT_VERSION	1
#define EXPORT_SIZE_MAX (8 * CONFIG_FILE_SIZE_MAX)
#define EXPORT_HINT		"Run: patroni_ctl node export NODE | ssh ADDRESS patroni_ctl node join"

/* What follows the stem of the configuration file; see certificate.c and cmd_setup.c. */
static const char *const suffixes[] = { ".ca.crt", ".ca.key", ".crt", ".key", NULL };

static void
name_file(char *path, size_t size, const char *config_path, const char *suffix)
{
	const char *dot = strrchr(config_path, '.');
	size_t length = dot != NULL && strchr(dot, '/') == NULL ? (size_t) (dot - config_path)
															: strlen(config_path);

	snprintf(path, size, "%.*s%s", (int) length, config_path, suffix);
}

/* A configuration as it is written, which the caller frees; NULL if it is not YAML. */
static json_t *
parse_configuration(const char *text, const char *path)
{
	ConfigProblems problems;
	YamlSize size = { 0 };
	Places places = { 0 };
	json_t *document;

	config_problems_init(&problems);
	document = yaml_parse(text, strlen(text), path, &places, "", &size, &problems);
	config_problems_free(&problems);
	places_free(&places);
	return document;
}

static bool
is_witness(const json_t *node)
{
	return json_is_true(json_object_get(node, "witness"));
}

/* What a witness node needs of a configuration, as malloc'ed YAML; NULL when out of memory. */
static char *
witness_configuration(const json_t *document)
{
	static const char *const needed[] = { "scope", "namespace", "name", "members",
										  "nodes", "raft",		"log" };
	json_auto_t *part = json_pack("{}");
	const json_t *citus = json_object_get(document, "citus");

	for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++)
		json_object_set(part, needed[i], json_object_get(document, needed[i]));
	/* These decide where the list of nodes is. */
	if (citus != NULL)
		json_object_set_new(part, "citus",
							json_pack("{s:O*, s:O*, s:O*}", "group",
									  json_object_get(citus, "group"), "database",
									  json_object_get(citus, "database"), "databases",
									  json_object_get(citus, "databases")));
	return part != NULL ? format_yaml(part, false) : NULL;
}

/* ---------------------------------------------------------------- export */

static bool
output_is_private(Error *error)
{
	struct stat status;

	if (isatty(STDOUT_FILENO))
		error_set(error, "the export contains passwords, and is not shown on a terminal");
	else if (fstat(STDOUT_FILENO, &status) != 0 ||
			 (S_ISREG(status.st_mode) && (status.st_mode & (S_IRWXG | S_IRWXO)) != 0))
		error_set(error, "the export contains passwords, and is not written to a file that others "
						 "can access");
	else
		return true;
	error_hint(error, EXPORT_HINT);
	return false;
}

/* Put the content of a file into "object". */
static bool
add_file(json_t *object, const char *key, const char *path, Error *error)
{
	char *text = privilege_read(path, CONFIG_FILE_SIZE_MAX);
	int cause = errno;
	bool ok = text != NULL && json_object_set_new(object, key, json_string(text)) == 0;

	if (!ok)
		error_set(error, "could not read file \"%s\": %s", path,
				  text == NULL ? strerror(cause) : "it is not in UTF-8");
	if (text == NULL && cause == EACCES)
		error_hint(error, CERTIFICATE_ACCESS_HINT);
	free(text);
	return ok;
}

/* Only files that setup has created are shared; others may hold the key of one host. */
static bool
add_certificates(json_t *files, const json_t *document, const char *config_path, Error *error)
{
	const json_t *parameters = document_get(document, "postgresql.parameters");
	char certificate[PATH_MAX + 16];
	char key[PATH_MAX + 16];
	CertificateFiles secure;

	if (certificate_files_of(&secure, document))
		return add_file(files, ".ca.crt", secure.ca, error) &&
			   add_file(files, ".ca.key", secure.ca_key, error);
	name_file(certificate, sizeof(certificate), config_path, ".crt");
	name_file(key, sizeof(key), config_path, ".key");
	return strcmp(text_of(parameters, "ssl_key_file"), key) != 0 ||
		   (add_file(files, ".crt", certificate, error) && add_file(files, ".key", key, error));
}

static bool
reduce_for_witness(json_t *export, Error *error)
{
	json_auto_t *document =
		parse_configuration(text_of(export, "configuration"), text_of(export, "path"));
	char *text = document != NULL ? witness_configuration(document) : NULL;
	bool ok = json_object_set_new(export, "configuration", json_string(text)) == 0;

	free(text);
	return ok || error_set(error, "could not parse file \"%s\"", text_of(export, "path"));
}

/* Split postgresql.proxy_address.  False: there is none. */
static bool
split_proxy_address(const json_t *document, char host[NODE_PEER_MAX], int *port)
{
	const char *address = text_of(json_object_get(document, "postgresql"), "proxy_address");

	*port = DEFAULT_POSTGRES_PORT;
	return address[0] != '\0' &&
		   split_address(address, host, NODE_PEER_MAX, port, DEFAULT_POSTGRES_PORT);
}

/*
 * Whose is postgresql.proxy_address?  "member" is this member's own host, and "subnet" its only
 * address in another network.  NULL: it may be a virtual IP, which is a further address of its holder.
 */
static const char *
proxy_address_kind(const json_t *document)
{
	char host[NODE_PEER_MAX];
	char own[NODE_PEER_MAX];
	int port;

	if (!split_proxy_address(document, host, &port))
		return NULL;
	if (split_address(text_of(json_object_get(document, "postgresql"), "connect_address"), own,
					  sizeof(own), &port, port) &&
		strcmp(own, host) == 0)
		return "member";
	return subnets_own_addresses(host, own) == 1 && strcmp(own, host) == 0 ? "subnet" : NULL;
}

/* Print what "node", an entry of "list", needs to join.  False: see "error". */
bool
node_export(const Ctl *ctl, const json_t *list, const json_t *node, Error *error)
{
	char here[PATH_MAX] = "";
	char path[2 * PATH_MAX];
	Services services;
	json_t *export;
	bool ok;

	if (!output_is_private(error))
		return false;
	if (ctl->path[0] == '\0' ||
		(json_object_get(ctl->document, "postgresql") == NULL && !is_witness(node)))
	{
		error_set(error, "there is no configuration file of a member to export");
		error_hint(error, "Run this command on a member, with its configuration file.");
		return false;
	}
	if (!upgraded_file_is_current(ctl->path, error))
		return false;
	if (ctl->path[0] != '/' && getcwd(here, sizeof(here)) == NULL)
		return error_set(error, "could not get the working directory: %s", strerror(errno));
	snprintf(path, sizeof(path), "%s%s%s", here, here[0] != '\0' ? "/" : "", ctl->path);
	export = json_pack("{s:i, s:s, s:s, s:O, s:{}}", "patroni_bgw_export", EXPORT_VERSION, "path",
					   path, "name", text_of(node, "name"), "list", list, "files");
	json_object_set_new(export, "secrets", rotation_load(ctl->document, path, NULL));
	json_object_set_new(export, "own_proxy_address",
						json_string(proxy_address_kind(ctl->document)));
	/* The callbacks of the new node must get the same roles, although it never had Patroni. */
	services_of_file(&services, path);
	if ((services.has_other_layout || text_after(path, PATRONI_FILE_DIRECTORY "/") != NULL) &&
		text_after(services.supervisor, "patroni_supervisor") == NULL)
		json_object_set_new(export, "compat_version", compat_version_replaced());
	ok = (export != NULL || error_set(error, "the path \"%s\" cannot be used", ctl->path)) &&
		 add_file(export, "configuration", path, error) &&
		 (is_witness(node)
			  ? reduce_for_witness(export, error)
			  : add_certificates(json_object_get(export, "files"), ctl->document, path, error)) &&
		 ((json_dumpf(export, stdout, JSON_COMPACT) == 0 && putchar('\n') != EOF) ||
		  error_set(error, "could not write the export: %s", strerror(errno)));
	json_decref(export);
	return ok;
}

/* ---------------------------------------------------------------- the new configuration */

static bool
is_one_of(const char *text, const char *const *texts)
{
	for (; *texts != NULL; texts++)
		if (strcmp(text, *texts) == 0)
			return true;
	return false;
}

/* A list of listen addresses for "host": a wildcard stays, and so do loopback addresses. */
static json_t *
adapt_listen(const char *listen, const char *host, int default_port)
{
	static const char *const wildcards[] = { "*", "0.0.0.0", "::", NULL };
	static const char *const loopbacks[] = { "localhost", "127.0.0.1", "::1", NULL };
	char kept[300] = "";
	char hosts[256];
	char address[NODE_PEER_MAX];
	char *rest = hosts;
	int port = default_port;

	if (listen[0] == '\0' || !split_address(listen, hosts, sizeof(hosts), &port, default_port))
		return json_sprintf(strchr(host, ':') != NULL ? "[::]:%d" : "0.0.0.0:%d", port);
	for (const char *item; (item = strsep(&rest, ",")) != NULL;)
	{
		if (is_one_of(item, wildcards))
			return json_string(listen);
		if (is_one_of(item, loopbacks) && strcmp(item, host) != 0 && strchr(listen, ',') != NULL)
			snprintf(kept + strlen(kept), sizeof(kept) - strlen(kept),
					 strchr(item, ':') != NULL ? "[%s]," : "%s,", item);
	}
	join_address(address, sizeof(address), host, port);
	return json_sprintf("%s%s", kept, address);
}

static json_t *
section_of(json_t *document, const char *name)
{
	if (!json_is_object(json_object_get(document, name)))
		json_object_set_new(document, name, json_object());
	return json_object_get(document, name);
}

static void
adapt_section(json_t *section, const char *host, int default_port)
{
	char address[NODE_PEER_MAX];
	int port = default_port;

	json_object_set_new(section, "listen", adapt_listen(text_of(section, "listen"), host, port));
	(void) split_address(text_of(section, "listen"), address, sizeof(address), &port, port);
	(void) split_address(text_of(section, "connect_address"), address, sizeof(address), &port,
						 port);
	join_address(address, sizeof(address), host, port);
	json_object_set_new(section, "connect_address", json_string(address));
}

/*
 * Change another member's configuration, as it is in the file, into that of "node".  "site" may be
 * NULL.  The other member's tags are left out.  False: see "error".
 */
bool
node_adapt_configuration(json_t *document, const json_t *node, const char *site, Error *error)
{
	const char *host = text_of(node, "host");
	char peer[NODE_PEER_MAX];

	if (site == NULL && json_object_get(document, "site") != NULL)
		return error_set(error, "the cluster has sites; name that of this node with --site");
	if (site != NULL)
		json_object_set_new(document, "site", json_string(site));
	json_object_set(document, "name", json_object_get(node, "name"));
	json_object_del(document, "tags");
	if (node_has_group(node))
		json_object_set(section_of(document, "citus"), "group", json_object_get(node, "group"));
	adapt_section(section_of(document, "restapi"), host, DEFAULT_REST_PORT);
	adapt_section(section_of(document, "postgresql"), host, DEFAULT_POSTGRES_PORT);
	if (json_object_get(document, "raft") == NULL)
		return true;
	json_object_del(section_of(document, "raft"), "bind_addr");
	json_object_del(section_of(document, "raft"), "self_addr");
	if (node_peer(node, peer))
		json_object_set_new(section_of(document, "raft"), "self_addr", json_string(peer));
	return true;
}

/* Does the section's "listen" choose at most a port? */
static bool
listens_everywhere(const json_t *document, const char *section)
{
	const char *listen = text_of(json_object_get(document, section), "listen");

	return listen[0] == '\0' || text_after(listen, "0.0.0.0:") != NULL ||
		   text_after(listen, "*:") != NULL;
}

/* Can the file be used as it is?  Then this node finds itself in the list by its address. */
static bool
is_same_for_all(const json_t *document, const json_t *node)
{
	static const char *const own[] = { "name",
									   "site",
									   "tags",
									   "citus.group",
									   "raft.self_addr",
									   "raft.bind_addr",
									   "restapi.connect_address",
									   "postgresql.connect_address" };

	for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++)
		if (document_get(document, own[i]) != NULL)
			return false;
	return json_object_get(document, "members") != NULL &&
		   listens_everywhere(document, "restapi") && listens_everywhere(document, "postgresql") &&
		   own_store_is_this_host(text_of(node, "host"));
}

/* ---------------------------------------------------------------- join */

typedef struct Join
{
	json_t *export;	  /* owned */
	json_t *document; /* owned; the configuration of this node */
	char *text;		  /* owned; the same as YAML */
	const json_t *node;
	const char *path;
} Join;

static bool
read_export(Join *join, Error *error)
{
	char *text = isatty(STDIN_FILENO) ? NULL : file_read_fd(STDIN_FILENO, EXPORT_SIZE_MAX, NULL);
	const json_t *list;

	join->export = text != NULL ? json_loads(text_after_bom(text), 0, NULL) : NULL;
	free(text);
	list = json_object_get(join->export, "list");
	join->node = node_named(list, "nodes", text_of(join->export, "name"));
	join->path = text_of(join->export, "path");
	if (number_of(join->export, "patroni_bgw_export") == EXPORT_VERSION &&
		node_list_is_valid(list) && join->node != NULL && join->path[0] == '/' &&
		strlen(join->path) < PATH_MAX)
		return true;
	error_set(error, "standard input is not the complete output of \"node export\"");
	error_hint(error, EXPORT_HINT);
	return false;
}

/* Otherwise a pipe to the wrong host would make it compete with the right one. */
static bool
is_right_host(const Join *join, Error *error)
{
	const char *host = text_of(join->node, "host");
	struct addrinfo hints = { .ai_socktype = SOCK_DGRAM };
	struct addrinfo *found = NULL;
	bool is_own = own_store_is_this_host(host);

	if (!is_own && getaddrinfo(host, NULL, &hints, &found) == 0)
	{
		for (const struct addrinfo *item = found; item != NULL && !is_own; item = item->ai_next)
		{
			int fd = socket(item->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

			is_own = fd >= 0 && bind(fd, item->ai_addr, item->ai_addrlen) == 0;
			if (fd >= 0)
				close(fd);
		}
		freeaddrinfo(found);
	}
	return is_own || error_set(error, "the export is for %s, which is not this host", host);
}

/* A witness node that joins again may have a member's whole file, as version 1.5 exported it. */
static void
keep_witness_file(Join *join)
{
	static const char *const compared[] = { "scope", "members", "raft.partner_addrs",
											"raft.password" };
	char *text = file_read(join->path, CONFIG_FILE_SIZE_MAX, NULL);
	json_auto_t *present = text != NULL ? parse_configuration(text, join->path) : NULL;
	bool fits = present != NULL;

	for (size_t i = 0; fits && i < sizeof(compared) / sizeof(compared[0]); i++)
	{
		const json_t *wanted = document_get(join->document, compared[i]);

		fits = wanted == NULL || json_equal(wanted, document_get(present, compared[i]));
	}
	if (fits && json_object_get(present, "name") != NULL)
		fits = strcmp(text_of(present, "name"), text_of(join->node, "name")) == 0;
	free(fits ? join->text : text);
	if (fits)
		join->text = text;
}

/* A node that joins again may have an adapted file: version 1.6 adapted any that has "listen". */
static bool
has_other_file(const Join *join, const char *text)
{
	char *present = file_read(join->path, CONFIG_FILE_SIZE_MAX, NULL);
	bool is_other = present != NULL && strcmp(present, text) != 0;

	free(present);
	return is_other;
}

/*
 * Give the new node its own postgresql.proxy_address if the exporting node has its own, and report
 * the outcome.  Returns whether the document has changed.
 */
static bool
adapt_proxy_address(Join *join)
{
	const char *kind = text_of(join->export, "own_proxy_address");
	char given[NODE_PEER_MAX];
	char own[NODE_PEER_MAX];
	char address[2 * NODE_PEER_MAX];
	int port;

	if (is_witness(join->node) || !split_proxy_address(join->document, given, &port))
		return false;
	if (strcmp(kind, "member") == 0)
		snprintf(own, sizeof(own), "%s", text_of(join->node, "host"));
	else if (strcmp(kind, "subnet") != 0 || subnets_own_addresses(given, own) != 1)
	{
		ctl_warn("postgresql.proxy_address is %s, as on the exporting node; unless all nodes share "
				 "that address, correct it in %s, and run \"patroni_ctl renew-certificate\"",
				 given, join->path);
		return false;
	}
	join_address(address, sizeof(address), own, port);
	json_object_set_new(section_of(join->document, "postgresql"), "proxy_address",
						json_string(address));
	printf("This node's postgresql.proxy_address is %s instead of the exporting node's.\n",
		   address);
	return true;
}

static bool
make_configuration(Join *join, const char *site, Error *error)
{
	const char *text = text_of(join->export, "configuration");

	join->document = parse_configuration(text, join->path);
	if (!json_is_object(join->document))
		return error_set(error, "the configuration in the export is invalid");
	if (json_object_get(join->document, "compat_version") == NULL)
		json_object_set(join->document, "compat_version",
						json_object_get(join->export, "compat_version"));
	if (!adapt_proxy_address(join) && site == NULL &&
		json_object_get(join->export, "compat_version") == NULL &&
		is_same_for_all(join->document, join->node) &&
		(is_witness(join->node) || !has_other_file(join, text)))
		join->text = strdup(text);
	else if (node_adapt_configuration(join->document, join->node, site, error))
		join->text = is_witness(join->node) ? witness_configuration(join->document)
											: format_yaml(join->document, false);
	else
		return false;
	if (is_witness(join->node))
		keep_witness_file(join);
	return join->text != NULL || error_set(error, "out of memory");
}

/* Invariant (1).  Unless "writes", the file is only compared. */
static bool
place_file(const char *path, const char *content, bool writes, Error *error)
{
	NewFile file = { path, content, strlen(content), .mode = 0600, .is_exclusive = true };
	char *present = file_read(path, EXPORT_SIZE_MAX, NULL);
	bool is_same = present != NULL && strcmp(present, content) == 0;
	bool is_absent = present == NULL && errno == ENOENT;

	if (present == NULL && !is_absent)
		return error_set(error, "could not read file \"%s\": %s", path, strerror(errno));
	free(present);
	if (is_absent)
		return !writes || file_write(&file, error);
	if (is_same)
		return true;
	error_set(error, "file \"%s\" exists, and differs from the export", path);
	error_hint(error, "If this host no longer needs that file, remove it.");
	return false;
}

static bool
place_files(const Join *join, bool writes, Error *error)
{
	const json_t *files = json_object_get(join->export, "files");
	char path[PATH_MAX + 16];

	for (const char *const *suffix = suffixes; *suffix != NULL; suffix++)
	{
		name_file(path, sizeof(path), join->path, *suffix);
		if (json_object_get(files, *suffix) != NULL &&
			!place_file(path, text_of(files, *suffix), writes, error))
			return false;
	}
	return place_file(join->path, join->text, writes, error);
}

/* The new node has the layout of the others, so that the same commands and paths apply to all. */
static bool
has_directory(const Join *join, Error *error)
{
	char directory[PATH_MAX];

	snprintf(directory, sizeof(directory), "%.*s/", (int) (strrchr(join->path, '/') - join->path),
			 join->path);
	if (access(directory, F_OK) == 0 || errno != ENOENT)
		return true;
	error_set(error, "the other nodes have their configuration in \"%s\", which this host lacks",
			  directory);
	error_hint(error, "%s, and repeat this command.",
			   strcmp(directory, PATRONI_FILE_DIRECTORY "/") == 0
				   ? "Install the package patroni-bgw-compat"
				   : "Create it");
	return false;
}

/* Write the files from standard input, and set this node up.  False: the reason was reported. */
bool
node_join(Ctl *ctl)
{
	Join join = { 0 };
	bool is_repeated;
	Error error;
	bool ok;

	error_clear(&error);
	ok = read_export(&join, &error) && is_right_host(&join, &error) &&
		 has_directory(&join, &error) &&
		 make_configuration(&join, ctl->values[OPTION_SITE], &error) &&
		 place_files(&join, false, &error);
	is_repeated = access(join.path, F_OK) == 0;
	ok = ok && place_files(&join, true, &error) &&
		 rotation_import(json_object_get(join.export, "secrets"), join.path, &error) &&
		 node_list_save(json_object_get(join.export, "list"), join.document, join.path, &error);
	ctl->flags[OPTION_FORCE] = true; /* standard input cannot answer a question */
	ok = (ok || ctl_report(&error)) &&
		 setup_added_node(ctl, join.path, ctl->flags[OPTION_WITNESS] || is_witness(join.node),
						  is_repeated);
	free(join.text);
	json_decref(join.document);
	json_decref(join.export);
	return ok;
}
