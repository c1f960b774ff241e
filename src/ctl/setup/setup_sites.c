/*-------------------------------------------------------------------------
 *
 * setup_sites.c
 *      patroni_ctl setup --second-site: the files for two sites and their witness.
 *
 * It runs on a node of an existing cluster, and changes neither the cluster nor its file.  The
 * new files go into the directory "sites" beside that file, from where the operator copies them.
 * The directory is renamed into place when it is complete, and is never replaced.
 *
 * The second site has the same passwords and certificates as the first, because it is a physical
 * copy of it.  The two built-in DCSs and the witness each have a password of their own.
 *-------------------------------------------------------------------------
 */
#include "ctl/setup/setup_sites.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/file.h"
#include "base/privilege.h"
#include "base/remove_tree.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/hba_members.h"
#include "config/node_list.h"
#include "config/own_store.h"
#include "config/ports.h"
#include "config/rotation.h"
#include "config/seal.h"
#include "ctl/agent.h"
#include "ctl/certificate.h"
#include "ctl/host_name.h"
#include "ctl/node_file.h"
#include "ctl/setup/setup_nodes.h"
#include "ctl/services.h"
#include "ctl/setup/setup_questions.h"
#include "ctl/subnets.h"
#include "postgres/postgres_files.h"

#define FILE_MAX ((size_t) 1024 * 1024)

typedef struct Plan
{
	const Ctl *ctl;
	const char *path;	  /* of the existing cluster's file */
	const char *names[2]; /* of the first site and of the second */
	char directory[PATH_MAX];
	char draft[PATH_MAX + 8]; /* its name while it is written */
	Settings settings;		  /* of this node */
	int peer_port;			  /* of the built-in DCS of both sites */

	/* These are owned. */
	json_t *file;	  /* as it is written, without defaults */
	json_t *hosts[2]; /* of the members of each site */
	json_t *witness;  /* its section "raft", as clients have it */
} Plan;

/* Functions that return false have reported the reason. */

static const char *
file_name(const char *path)
{
	return strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
}

/* ---------------------------------------------------------------- the options */

static bool
check_names(const Plan *plan)
{
	for (int i = 0; i < 2; i++)
		if (plan->names[i][0] == '\0' || strlen(plan->names[i]) >= CLUSTER_SITE_MAX ||
			plan->names[i][strspn(plan->names[i], NAME_CHARACTERS)] != '\0')
			return ctl_refuse("\"%s\" cannot be the name of a site: use up to %d letters, digits, "
							  "\"-\" and \"_\"",
							  plan->names[i], CLUSTER_SITE_MAX - 1);
	return strcmp(plan->names[0], plan->names[1]) != 0 ||
		   ctl_refuse("the two sites need different names");
}

static bool
has_text(const json_t *list, const char *text)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (json_is_string(json_array_get(list, i)) &&
			strcmp(json_string_value(json_array_get(list, i)), text) == 0)
			return true;
	return false;
}

/* Append the hosts of an option to "hosts", in the form that works.  They need not exist yet. */
static bool
read_hosts(const Plan *plan, const char *option, const char *list, json_t *hosts)
{
	while (*(list += strspn(list, ", ")) != '\0')
	{
		int length = (int) strcspn(list, ", ");
		char typed[HOST_TEXT_MAX];
		const char *host = typed;
		HostFacts facts;
		Error error;

		snprintf(typed, sizeof(typed), "%.*s", length, list);
		setup_nodes_tidy(typed);
		if (length >= (int) sizeof(typed) || !node_host_is_valid(typed))
			return ctl_refuse("\"%.*s\" in %s is not an IP address or a host name", length, list,
							  option);
		if (has_text(plan->hosts[0], text_of(node_named(plan->file, "nodes", typed), "host")))
			host = text_of(node_named(plan->file, "nodes", typed), "host");
		else if (!host_look_up(typed, &facts, &error))
			ctl_warn("%s", error.message);
		else if (!has_text(plan->hosts[0], typed))
			host = host_usable_form(typed, &facts);
		if (has_text(hosts, host))
			return ctl_refuse("%s has \"%s\" twice", option, host);
		json_array_append_new(hosts, json_string(host));
		list += length;
	}
	return json_array_size(hosts) > 0 || ctl_refuse("%s is empty", option);
}

/* A new reference; NULL if the system has no random bytes. */
static json_t *
new_password(void)
{
	uint64_t secret[2];

	if (getrandom(secret, sizeof(secret), 0) != sizeof(secret))
		return NULL;
	return json_sprintf("%016" PRIx64 "%016" PRIx64, secret[0], secret[1]);
}

/* An item of "members"; a new reference. */
static json_t *
peer_address(const json_t *host, int port)
{
	char address[NODE_PEER_MAX];

	join_address(address, sizeof(address), json_string_value(host), port);
	return json_string(port == DEFAULT_PEER_PORT ? json_string_value(host) : address);
}

/* The loss of a site must leave a majority of the witness's servers. */
static bool
plan_witness(Plan *plan)
{
	json_t *hosts = json_array();
	json_t *addresses = json_array();
	bool ok = read_hosts(plan, "--witnesses", plan->ctl->values[OPTION_WITNESSES], hosts);
	size_t count = json_array_size(hosts);
	size_t in_site[2] = { 0, 0 };

	for (size_t i = 0; i < count; i++)
	{
		const char *host = json_string_value(json_array_get(hosts, i));

		in_site[0] += has_text(plan->hosts[0], host);
		in_site[1] += has_text(plan->hosts[1], host);
		json_array_append_new(addresses, peer_address(json_array_get(hosts, i),
													  plan->peer_port + WITNESS_DCS_PORT_OFFSET));
	}
	json_decref(hosts);
	plan->witness = json_pack("{s:o, s:o}", "partner_addrs", addresses, "password", new_password());
	if (ok && (count < 3 || count > OWN_STORE_VOTERS_MAX || 2 * in_site[0] >= count ||
			   2 * in_site[1] >= count))
		return ctl_refuse(
			"the witness DCS needs 3 to %d hosts, of which a majority remains when a site "
			"is lost; for example, one in each site and one in a third place",
			OWN_STORE_VOTERS_MAX);
	return ok && (plan->witness != NULL || ctl_refuse("could not create a password"));
}

static bool
plan_second_site(Plan *plan)
{
	if (!read_hosts(plan, "--members", plan->ctl->values[OPTION_MEMBERS], plan->hosts[1]))
		return false;
	for (size_t i = 0; i < json_array_size(plan->hosts[1]); i++)
		if (has_text(plan->hosts[0], json_string_value(json_array_get(plan->hosts[1], i))))
			return ctl_refuse(
				"\"%s\" is a node of this cluster; --members lists the nodes of the second site",
				json_string_value(json_array_get(plan->hosts[1], i)));
	return true;
}

/* ---------------------------------------------------------------- the existing cluster */

/* The peer port, and the hosts that may run a member: those of "patroni_ctl node" or "members". */
static void
find_first_hosts(Plan *plan, const LocalConfig *local)
{
	const json_t *nodes =
		json_object_get(json_object_get(local_config_document(local), NODE_LIST_KEY), "nodes");
	ConfigProblems problems;
	const json_t *node;
	OwnStore store;
	size_t i;

	json_array_foreach(nodes, i, node)
	{
		if (!json_is_true(json_object_get(node, "witness")))
			json_array_append(plan->hosts[0], json_object_get(node, "host"));
	}
	config_problems_init(&problems);
	if (own_store_settings(&store, local, &problems) && store.n_voters > 0)
	{
		HostPort peer;

		(void) address_split(store.voters[0].peer, strlen(store.voters[0].peer), &peer);
		plan->peer_port = peer.port;
		for (int k = 0; nodes == NULL && k < store.n_voters; k++)
			json_array_append_new(plan->hosts[0], json_string(store.voters[k].host));
	}
	config_problems_free(&problems);
}

static bool
read_cluster_file(Plan *plan)
{
	size_t length;
	char *text = file_read(plan->path, FILE_MAX, &length);
	LocalConfig *local = NULL;
	ConfigProblems problems;
	bool ok;

	if (text == NULL)
		return ctl_refuse("could not read file \"%s\": %s. Run this command as root on a node of "
						  "the cluster that becomes the first site",
						  plan->path, strerror(errno));
	config_problems_init(&problems);
	ok = local_config_read(&local, plan->path, environ, &problems) &&
		 settings_merge(&plan->settings, local, NULL, &problems) &&
		 (plan->file = config_read_yaml(text, length, plan->path, &problems)) != NULL;
	if (ok)
	{
		rotation_copy_passwords(plan->file, local_config_document(local));
		find_first_hosts(plan, local);
	}
	else
		ctl_fail_with_problems(&problems);
	config_problems_free(&problems);
	local_config_free(local);
	free(text);
	return ok;
}

static bool
can_be_first_site(const Plan *plan)
{
	if (plan->settings.multisite.is_enabled)
		return ctl_refuse("this cluster is one of two sites already. To replace the other, see "
						  "\"Returning to one site\" in docs/multisite.md");
	if (plan->settings.citus.is_enabled)
		return ctl_refuse(MULTISITE_NO_CITUS);
	if (json_object_get(plan->file, "members") == NULL ||
		json_object_get(plan->file, "name") != NULL ||
		strcmp(plan->settings.dcs_driver, "raft") != 0)
		return ctl_refuse(
			"%s is not a file that all nodes share, with \"members\" and the built-in "
			"DCS. Add the section \"multisite\" by hand; see docs/multisite.md",
			plan->path);
	return true;
}

/*
 * The dynamic configuration in force, as a new reference, or NULL.  A standby does not start with
 * lower limits than its primary, so bootstrap.dcs of the file will not do.
 */
static json_t *
read_dynamic(const Plan *plan)
{
	json_t *dynamic = NULL;
	json_t *secrets;
	const char *text;
	Store *store;
	Error error;

	error_clear(&error);
	if (!store_open(&store, &plan->settings, &error))
	{
		error_hint(&error, "The cluster that becomes the first site must be running.");
		ctl_report(&error);
		return NULL;
	}
	text = store_view(store)->config_json;
	secrets = agent_get_key(store, ROTATION_KEY);
	if (text_of(secrets, "request")[0] != '\0')
		ctl_fail("a password rotation is unfinished: run \"patroni_ctl rotate-password %s\" first",
				 text_of(secrets, "request"));
	else if (text != NULL && dynamic_has_standby_cluster(text))
		ctl_fail("this is a standby cluster; run the command in the cluster that accepts writes");
	else if (text == NULL || (dynamic = json_loads(text, 0, NULL)) == NULL)
		ctl_fail("the cluster has no valid configuration in the DCS yet");
	store_close(store);
	json_decref(secrets);
	json_object_del(dynamic, "pause");

	/* a proxy must be written again with the members of both sites */
	if (json_object_del(dynamic, "proxies") == 0)
		ctl_warn("repeat \"patroni_ctl proxy add\" in both sites when the second one runs");
	return dynamic;
}

/* ---------------------------------------------------------------- the documents */

static json_t *
hba_lines(const json_t *document)
{
	return json_object_get(json_object_get(document, "postgresql"), "pg_hba");
}

/* The line that setup writes for a network of clients; a new reference. */
static json_t *
client_line(const Plan *plan, const char *network, size_t length)
{
	CertificateFiles files;
	char *address = strndup(network, length);
	json_t *line = NULL;

	if (address != NULL)
		line = json_sprintf("%s all all %s%s scram-sha-256",
							certificate_files_of(&files, plan->file) ? "hostssl" : "host", address,
							hba_host_mask(address));
	free(address);
	return line;
}

static void
admit_clients(const Plan *plan, json_t *document, const char *list)
{
	for (; *(list += strspn(list, ", ")) != '\0'; list += strcspn(list, ", "))
	{
		json_t *line = client_line(plan, list, strcspn(list, ", "));

		if (line != NULL && !has_text(hba_lines(document), json_string_value(line)))
			json_array_append(hba_lines(document), line);
		json_decref(line);
	}
}

/* What "samenet" means on this node, for the file of the other site.  IPv6 needs --clients. */
static void
admit_own_subnets(const Plan *plan, json_t *document)
{
	json_t *subnets = json_array();

	subnets_append(subnets, AF_INET);
	for (size_t i = 0; i < json_array_size(subnets); i++)
		admit_clients(plan, document, json_string_value(json_array_get(subnets, i)));
	json_decref(subnets);
}

/* The line that admits a node of the other site; a new reference. */
static json_t *
node_line(const Plan *plan, const json_t *host)
{
	bool has_ssl =
		value_is_true(settings_value(&plan->settings, "postgresql", "parameters", "ssl"));

	return json_sprintf("%s all,replication all %s%s scram-sha-256", has_ssl ? "hostssl" : "host",
						json_string_value(host), hba_host_mask(json_string_value(host)));
}

/* Delete the lines for these hosts, which the file has if it had a second site before. */
static void
dismiss(const Plan *plan, json_t *document, const json_t *hosts)
{
	json_t *lines = hba_lines(document);

	for (size_t i = 0; i < json_array_size(hosts); i++)
	{
		json_t *line = node_line(plan, json_array_get(hosts, i));

		for (size_t k = json_array_size(lines); k-- > 0;)
			if (json_equal(json_array_get(lines, k), line))
				json_array_remove(lines, k);
		json_decref(line);
	}
}

/* Admit these hosts for replication and pg_rewind, before any line that rejects those roles. */
static void
admit(const Plan *plan, json_t *document, const json_t *hosts)
{
	dismiss(plan, document, hosts);
	for (size_t i = json_array_size(hosts); i-- > 0;)
		json_array_insert_new(hba_lines(document), 0, node_line(plan, json_array_get(hosts, i)));
}

/* The file of site 0 or 1, so far as they are alike; a new reference. */
static json_t *
site_document(const Plan *plan, int site)
{
	json_t *document = json_deep_copy(plan->file);

	json_object_set_new(document, "multisite",
						json_pack("{s:s, s:s*, s:O}", "name", plan->names[site], "mode",
								  plan->ctl->flags[OPTION_AUTOMATIC_FAILOVER] ? "automatic" : NULL,
								  "raft", plan->witness));
	admit(plan, document, plan->hosts[1 - site]);
	if (plan->ctl->values[OPTION_CLIENTS] != NULL)
		admit_clients(plan, document, plan->ctl->values[OPTION_CLIENTS]);
	return document;
}

/* A new reference. */
static json_t *
second_site_document(const Plan *plan, json_t *dynamic)
{
	json_t *document = site_document(plan, 1);
	json_t *samenet = client_line(plan, "samenet", strlen("samenet"));
	const json_t *shared = json_object_get(json_object_get(dynamic, "postgresql"), HBA_SHARED);

	if (shared == NULL && (shared = hba_shared_lines(plan->settings.document)) != NULL)
		json_array_extend(hba_lines(document), (json_t *) shared);
	if (samenet != NULL && (has_text(hba_lines(plan->file), json_string_value(samenet)) ||
							has_text(shared, json_string_value(samenet))))
		admit_own_subnets(plan, document);
	json_decref(samenet);
	if (plan->ctl->values[OPTION_CLIENTS] == NULL)
		admit_clients(plan, document, "samenet");
	json_object_del(document, "site");
	json_object_del(document, "nodes");
	json_object_set_new(document, "members", json_array());
	for (size_t i = 0; i < json_array_size(plan->hosts[1]); i++)
		json_array_append_new(json_object_get(document, "members"),
							  peer_address(json_array_get(plan->hosts[1], i), plan->peer_port));
	json_object_set_new(
		document, "raft",
		json_pack("{s:o, s:O*}", "password", new_password(), "data_dir",
				  json_object_get(json_object_get(plan->file, "raft"), "data_dir")));
	/* it must not create a cluster of its own if it is started before the first site has joined */
	json_object_set_new(document, "bootstrap",
						json_pack("{s:O, s:b}", "dcs", dynamic, "attach_only", true));
	dismiss(plan, document, plan->hosts[1]);
	if (!hba_follows_nodes(document))
		admit(plan, document, plan->hosts[1]);
	return document;
}

/* Seal the passphrase and the access key of the backups for the second site, whose key differs. */
static bool
carry_backup_secrets(const Plan *plan, const json_t *document, json_t *section)
{
	const char *name;
	json_t *value;

	json_object_foreach(section, name, value)
	{
		Error error;
		char *plain;
		char *sealed;
		bool ok;

		if (!secret_is_sealed(json_string_value(value)))
			continue;
		error_clear(&error);
		plain = secret_unseal(plan->settings.document, json_string_value(value), &error);
		sealed = plain != NULL ? secret_seal(document, plain, &error) : NULL;
		ok = sealed != NULL &&
			 (json_string_set(value, sealed) == 0 || error_set(&error, "out of memory"));
		secret_free(plain);
		free(sealed);
		if (ok)
			continue;
		error_wrap(&error, "could not copy backup.%s for the second site", name);
		return ctl_report(&error);
	}
	return true;
}

/* ---------------------------------------------------------------- the files */

static bool
write_draft(const Plan *plan, const char *site, const char *name, const char *text)
{
	char path[sizeof(plan->draft) + CLUSTER_SITE_MAX + NAME_MAX + 2];
	const NewFile file = { .path = path, .content = text, .length = strlen(text), .mode = 0600 };
	Error error;
	bool ok;

	error_clear(&error);
	snprintf(path, sizeof(path), "%s/%s", plan->draft, site);
	privilege_raise(ROOT_OWN_FILE);
	ok = mkdir(path, 0700) == 0 || errno == EEXIST ||
		 ctl_refuse("could not create directory \"%s\": %s", path, strerror(errno));
	snprintf(path, sizeof(path), "%s/%s/%.*s", plan->draft, site, NAME_MAX, name);
	ok = ok && (file_write(&file, &error) || ctl_report(&error));
	privilege_lower();
	return ok;
}

/* Would a node accept this text?  The node is chosen as the variable PATRONI_RAFT_SELF_ADDR would. */
static bool
is_valid(const char *text, const json_t *host, int port)
{
	json_t *document;
	char *environment[2] = { NULL, NULL };
	char *json;
	LocalConfig *local = NULL;
	ConfigProblems problems;
	Settings settings;
	bool ok;

	settings_init(&settings);
	config_problems_init(&problems);
	document = config_read_yaml(text, strlen(text), "the new file", &problems);
	json_object_set_new(json_object_get(document, "raft"), "self_addr", peer_address(host, port));
	json = json_dumps(document, JSON_COMPACT);
	if (json == NULL || asprintf(&environment[0], "PATRONI_CONFIGURATION=%s", json) < 0)
		environment[0] = NULL;
	ok = local_config_read(&local, NULL, environment, &problems) &&
		 settings_merge(&settings, local, NULL, &problems);
	if (!ok)
		ctl_fail("a node at %s could not use its file: %s", json_string_value(host),
				 config_problems_first_error(&problems)->message);
	settings_free(&settings);
	local_config_free(local);
	config_problems_free(&problems);
	free(environment[0]);
	free(json);
	json_decref(document);
	return ok;
}

/* Steals the reference to the document.  "site" is 0, 1, or -1 for the witness. */
static bool
write_document(const Plan *plan, int site, json_t *document)
{
	char *text = document != NULL ? format_yaml(document, false) : NULL;
	bool ok;

	if (text == NULL)
		ok = ctl_refuse("out of memory");
	else if (site < 0)
		ok = write_draft(plan, ".", SETUP_WITNESS_FILE, text);
	else
		ok = is_valid(text, json_array_get(plan->hosts[site], 0), plan->peer_port) &&
			 write_draft(plan, plan->names[site], file_name(plan->path), text);
	free(text);
	json_decref(document);
	return ok;
}

/* Copy a certificate or key of this cluster for the second site. */
static bool
copy_file(const Plan *plan, const char *path)
{
	char *text = privilege_read(path, FILE_MAX);
	bool ok = text != NULL
				  ? write_draft(plan, plan->names[1], file_name(path), text)
				  : ctl_refuse("could not read file \"%s\", which the second site needs: %s", path,
							   strerror(errno));

	free(text);
	return ok;
}

/* Only what setup has created: the CA, or the certificate that all nodes share. */
static bool
copy_certificates(const Plan *plan)
{
	const char *certificate = json_string_value(
		settings_value(&plan->settings, "postgresql", "parameters", "ssl_cert_file"));
	const char *key = json_string_value(
		settings_value(&plan->settings, "postgresql", "parameters", "ssl_key_file"));
	const char *root = text_of(plan->settings.replication.options, "sslrootcert");
	CertificateFiles files;

	if (certificate_files_of(&files, plan->file))
		return copy_file(plan, files.ca) && copy_file(plan, files.ca_key);
	return certificate == NULL || key == NULL || strcmp(certificate, root) != 0 ||
		   (copy_file(plan, certificate) && copy_file(plan, key));
}

static bool
write_files(Plan *plan, json_t *second)
{
	bool ok;

	snprintf(plan->draft, sizeof(plan->draft), "%s.XXXXXX", plan->directory);
	privilege_raise(ROOT_OWN_FILE);
	ok = mkdtemp(plan->draft) != NULL;
	privilege_lower();
	if (!ok)
		return ctl_refuse("could not create directory \"%s\": %s", plan->directory,
						  strerror(errno));
	ok = write_document(plan, -1,
						json_pack("{s:O, s:{s:O}}", "members",
								  json_object_get(plan->witness, "partner_addrs"), "raft",
								  "password", json_object_get(plan->witness, "password"))) &&
		 write_document(plan, 0, site_document(plan, 0)) &&
		 write_document(plan, 1, json_incref(second)) && copy_certificates(plan);
	privilege_raise(ROOT_OWN_FILE);
	ok = ok &&
		 (rename(plan->draft, plan->directory) == 0 ||
		  ctl_refuse("could not create directory \"%s\": %s", plan->directory, strerror(errno)));
	if (!ok)
		(void) remove_tree(plan->draft, NULL);
	privilege_lower();
	return ok;
}

static bool
name_directory(Plan *plan, char home[PATH_MAX])
{
	char path[PATH_MAX];

	if (realpath(plan->path, path) == NULL)
		return ctl_refuse("could not find file \"%s\": %s", plan->path, strerror(errno));
	snprintf(home, PATH_MAX, "%s", dirname(path));
	if (!path_join(plan->directory, sizeof(plan->directory), home, "sites"))
		return ctl_refuse("the path \"%s\" is too long", plan->path);
	return access(plan->directory, F_OK) != 0 ||
		   ctl_refuse("%s already exists. Continue with its files, or remove it to create new ones "
					  "with new passwords",
					  plan->directory);
}

static void
print_steps(const Plan *plan, const char *home, const char *repository)
{
	const char *name = file_name(plan->path);
	int witness_port = plan->peer_port + WITNESS_DCS_PORT_OFFSET;

	printf(
		"Wrote the files for both sites and the witness DCS to %s. The cluster was not changed.\n"
		"1. Copy %s/" SETUP_WITNESS_FILE " to %s on each host of the witness, and run there:\n"
		"    patroni_ctl setup --witness %s/" SETUP_WITNESS_FILE "\n"
		"   Continue only when this succeeds on one of them:\n"
		"    patroni_ctl -c %s/" SETUP_WITNESS_FILE " store\n",
		plan->directory, plan->directory, home, home, home);
	printf("2. Copy %s/%s/%s over %s/%s on each node of this cluster. Then run on one:\n"
		   "    patroni_ctl -c %s/%s reload --force %s\n",
		   plan->directory, plan->names[0], name, home, name, home, name, plan->settings.scope);
	printf("3. Copy %s/%s/* to %s on each node of the second site, and run there:\n"
		   "    patroni_ctl setup %s/%s\n"
		   "4. Remove %s, which contains passwords and keys.\n",
		   plan->directory, plan->names[1], home, home, name, plan->directory);
	printf(
		"Open the ports %d and %d between the sites, and %d and %d on the hosts of the witness.\n",
		plan->settings.port, plan->settings.restapi_listen.port, witness_port - 1, witness_port);
	if (repository[0] != '\0')
		printf("The second site has the same backup settings. Its nodes need pgBackRest, and "
			   "access to %s.\n",
			   repository);
	if (!json_is_array(hba_lines(plan->file)))
		puts("Before step 3, admit the nodes of both sites in pg_hba.conf, as the replication user "
			 "and as the superuser.");
	else if (plan->ctl->values[OPTION_CLIENTS] == NULL)
		puts("The second site also admits clients from its own subnets, but this site does not. To "
			 "admit them in both, remove the files and add --clients.");
}

/* Does the command line have an option that only this form of setup knows? */
bool
setup_sites_is_wanted(const Ctl *ctl)
{
	return ctl->values[OPTION_SECOND_SITE] != NULL || ctl->values[OPTION_SITE] != NULL ||
		   ctl->values[OPTION_WITNESSES] != NULL || ctl->flags[OPTION_AUTOMATIC_FAILOVER];
}

/* "path" is the file of the existing cluster.  Returns the exit code. */
int
setup_sites(const Ctl *ctl, const char *path)
{
	static Plan plan;
	char home[PATH_MAX];
	json_t *dynamic = NULL;
	json_t *second = NULL;
	Error error;
	bool ok;

	if (ctl->values[OPTION_SITE] == NULL || ctl->values[OPTION_SECOND_SITE] == NULL ||
		ctl->values[OPTION_MEMBERS] == NULL || ctl->values[OPTION_WITNESSES] == NULL)
		return ctl_usage_error(
			ctl, "A second site needs --site, --second-site, --members and --witnesses.");
	if (ctl->values[OPTION_SCOPE] != NULL || ctl->values[OPTION_SYNCHRONOUS] != NULL ||
		ctl->values[OPTION_PORT] != NULL || ctl->flags[OPTION_SECURE] ||
		ctl->flags[OPTION_WEAK_PROFILE] || ctl->flags[OPTION_EXISTING] ||
		ctl->flags[OPTION_WITNESS])
		return ctl_usage_error(
			ctl, "A second site has the settings of the first, and takes no other options.");
	if (ctl->values[OPTION_CLIENTS] != NULL &&
		!setup_check_clients(ctl->values[OPTION_CLIENTS], &error))
		return ctl_usage_error(ctl, "--clients: %s", error.message);
	plan = (Plan){ .ctl = ctl,
				   .path = path,
				   .peer_port = DEFAULT_PEER_PORT,
				   .names = { ctl->values[OPTION_SITE], ctl->values[OPTION_SECOND_SITE] },
				   .hosts = { json_array(), json_array() } };
	ok = check_names(&plan) && read_cluster_file(&plan) && can_be_first_site(&plan) &&
		 plan_second_site(&plan) && plan_witness(&plan) && name_directory(&plan, home) &&
		 (dynamic = read_dynamic(&plan)) != NULL &&
		 (second = second_site_document(&plan, dynamic)) != NULL &&
		 carry_backup_secrets(&plan, second, json_object_get(dynamic, "backup")) &&
		 write_files(&plan, second);
	if (ok)
		print_steps(&plan, home, text_of(json_object_get(dynamic, "backup"), "repository"));
	json_decref(second);
	json_decref(dynamic);
	json_decref(plan.witness);
	json_decref(plan.hosts[0]);
	json_decref(plan.hosts[1]);
	json_decref(plan.file);
	settings_free(&plan.settings);
	return ok ? CTL_EXIT_OK : CTL_EXIT_ERROR;
}
