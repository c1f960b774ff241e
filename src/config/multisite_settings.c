/*-------------------------------------------------------------------------
 *
 * multisite_settings.c
 *      The section "multisite": this site's name and addresses, and the witness.
 *
 * The keys are those of CYBERTEC's multisite fork of Patroni, plus "mode" and
 * "maximum_lag_on_failover".  The witness is described by a DCS section inside
 * "multisite", which is read by the same code as the member's own DCS.
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include "config/config_internal.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

/* The site ttl, as a multiple of the local one. */
#define TTL_FACTOR_MIN	   2
#define TTL_FACTOR_DEFAULT 3

#define NO_STANDBY_CLUSTER \
	"\"standby_cluster\" cannot name a source while the section \"multisite\" is set, because " \
	"the witness decides which site follows the other"
#define TTL_TOO_SHORT \
	"the site ttl of %lld s is less than twice the cluster's ttl of %lld s, so a failover " \
	"within the site could turn into a site failover"

static bool
names_source(const json_t *dynamic)
{
	return value_is_true(document_get(dynamic, "standby_cluster.host")) ||
		   value_is_true(document_get(dynamic, "standby_cluster.port")) ||
		   value_is_true(document_get(dynamic, "standby_cluster.restore_command"));
}

/* A configuration of its own for the witness, as a new LocalConfig; NULL when out of memory. */
static LocalConfig *
witness_config(const LocalConfig *local)
{
	static const char *const inherited[] = { "scope", "namespace" };
	LocalConfig *config = local_config_new();

	if (config == NULL)
		return NULL;
	json_object_update(config->document, json_object_get(local->document, "multisite"));
	for (size_t i = 0; i < sizeof(inherited) / sizeof(inherited[0]); i++)
		if (!value_is_true(json_object_get(config->document, inherited[i])))
			json_object_set(config->document, inherited[i],
							json_object_get(local->document, inherited[i]));
	memcpy(config->directory, local->directory, sizeof(config->directory));
	return config;
}

/* Would the witness's keys be among the keys of this site's own cluster? */
static bool
is_local_dcs(const Settings *local, const Settings *witness)
{
	if (strcmp(local->base, witness->base) != 0)
		return false;
	for (int i = 0; i < local->n_dcs_hosts; i++)
		for (int j = 0; j < witness->n_dcs_hosts; j++)
			if (strcmp(local->dcs_hosts[i], witness->dcs_hosts[j]) == 0)
				return true;
	return false;
}

static bool
merge_witness(const Merge *merge)
{
	MultisiteSettings *site = &merge->to->multisite;
	LocalConfig *config;
	ConfigProblems problems;
	bool ok;

	if (store_section(json_object_get(merge->local->document, "multisite")) == NULL)
		return report(&merge->reporter, true, "multisite", true,
					  "no witness is configured: add a section such as \"etcd3\" to "
					  "\"multisite\", or \"raft\" for the built-in DCS");
	config = witness_config(merge->local);
	site->witness = calloc(1, sizeof(Settings));
	config_problems_init(&problems);
	ok = config != NULL && site->witness != NULL
			 ? settings_for_client(site->witness, config, &problems)
			 : report(&merge->reporter, true, "multisite", true, "out of memory");
	for (int i = 0; i < problems.count; i++)
	{
		char path[CONFIG_PATH_MAX];

		snprintf(path, sizeof(path), "multisite.%s", problems.items[i].key);
		report(&merge->reporter, problems.items[i].is_error, path, false, "%s",
			   problems.items[i].message);
	}
	config_problems_free(&problems);
	local_config_free(config);
	if (!ok)
		return false;
	site->witness->ttl_ms = site->ttl_ms;
	site->witness->loop_wait_ms = merge->to->loop_wait_ms;
	site->witness->retry_timeout_ms = site->retry_timeout_ms;
	return !is_local_dcs(merge->to, site->witness) ||
		   report(&merge->reporter, true, "multisite", true,
				  "the witness is this site's own DCS, with the same namespace and scope; use a "
				  "DCS that spans three places, or set \"multisite.namespace\"");
}

static bool
merge_name(const Merge *merge)
{
	char *name = merge->to->multisite.name;

	if (name[0] == '\0')
		memcpy(name, merge->to->ha.site, CLUSTER_SITE_MAX);
	if (name[0] == '\0')
		return report(&merge->reporter, true, "multisite", true,
					  "\"multisite.name\" is required: the name of this site, such as \"north\"");
	return name[strspn(name, NAME_CHARACTERS)] == '\0' ||
		   report(&merge->reporter, true, "multisite.name", false,
				  "the name of a site can contain only letters, digits, \"_\" and \"-\"");
}

/*
 * Read the section, after "citus".  A client knows neither that nor the
 * local ttl, and needs only the witness.  False after an error was reported.
 */
bool
merge_multisite(Merge *merge, const json_t *document, bool is_client)
{
	Settings *to = merge->to;
	MultisiteSettings *site = &to->multisite;
	char hosts[sizeof(site->hosts)];
	char ports[sizeof(site->ports)];

	if (json_object_size(json_object_get(document, "multisite")) == 0)
		return true;
	site->is_enabled = true;
	site->ttl_ms = TTL_FACTOR_DEFAULT * to->ttl_ms;
	site->retry_timeout_ms = to->retry_timeout_ms;
	if (!section_read(merge, "multisite", json_object_get(document, "multisite"), "multisite",
					  site) ||
		!merge_name(merge) || !merge_witness(merge))
		return false;
	if (is_client)
		return true;
	if (to->citus.is_enabled)
		return report(&merge->reporter, true, "multisite", true,
					  "a Citus cluster cannot fail over between sites, because its groups would "
					  "be promoted one by one, each at a different point in time; stretch each "
					  "group across the sites instead");
	/* only the file is checked: the host adds the other site to the dynamic configuration */
	if (names_source(document_get(document, "bootstrap.dcs")))
		return report(&merge->reporter, true, "bootstrap.dcs.standby_cluster", true,
					  NO_STANDBY_CLUSTER);
	/* an empty dynamic configuration is one that has not been read yet */
	if (json_object_size(merge->dynamic) > 0 && site->ttl_ms < TTL_FACTOR_MIN * to->ttl_ms)
		return report(&merge->reporter, true, "multisite.ttl", false, TTL_TOO_SHORT,
					  (long long) (site->ttl_ms / 1000), (long long) (to->ttl_ms / 1000));
	if (site->hosts[0] == '\0')
		return report(&merge->reporter, true, "multisite", true,
					  "\"multisite.host\" is required: the addresses at which the other site "
					  "reaches PostgreSQL on this site's members");
	memcpy(hosts, site->hosts, sizeof(hosts));
	memcpy(ports, site->ports, sizeof(ports));
	return remote_source_read(&merge->reporter, "multisite", hosts, ports, &site->source);
}

/* See settings.h. */
bool
multisite_allows_dynamic(const Settings *settings, const char *config_json, const char *old_json,
						 Error *error)
{
	const json_t *site_ttl = document_get(settings->document, "multisite.ttl");
	int64_t site_ttl_s = settings->multisite.ttl_ms / 1000;
	json_t *config;
	int64_t ttl_s;

	if (!settings->multisite.is_enabled)
		return true;
	if (dynamic_has_standby_cluster(config_json) &&
		(old_json == NULL || !dynamic_has_standby_cluster(old_json)))
		return error_set(error, NO_STANDBY_CLUSTER);
	config = json_loads(config_json, 0, NULL);
	if (!value_to_int(json_object_get(config, "ttl"), NULL, &ttl_s))
		text_to_int(setting_find("dcs", "ttl")->initial, NULL, &ttl_s);
	json_decref(config);
	/* the default follows the cluster's ttl */
	return !value_is_true(site_ttl) || site_ttl_s / TTL_FACTOR_MIN >= ttl_s ||
		   error_set(error, TTL_TOO_SHORT, (long long) site_ttl_s, (long long) ttl_s);
}
