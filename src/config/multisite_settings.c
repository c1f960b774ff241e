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

#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/site_compared.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

/* The site ttl, as a multiple of the local one. */
#define TTL_FACTOR_MIN	   2
#define TTL_FACTOR_DEFAULT 3

#define NO_STANDBY_CLUSTER \
	"\"standby_cluster\" cannot name a source while the section \"multisite\" is set, because " \
	"the witness DCS decides which site follows the other"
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
	site->witness = calloc(1, sizeof(Settings));
	config = site->witness != NULL ? witness_config(merge->local) : NULL;
	if (config == NULL)
		return report(&merge->reporter, true, "multisite", true, "out of memory");
	config_problems_init(&problems);
	ok = settings_for_client(site->witness, config, &problems);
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
		   report(
			   &merge->reporter, true, "multisite", true,
			   "the witness DCS is this site's own DCS, with the same namespace and scope; use a "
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
 * A conflict within the file is an error.  One with the DCS is not, because the member would
 * then ignore the whole dynamic configuration.
 */
static bool
check_ttl(const Merge *merge, const json_t *document)
{
	MultisiteSettings *site = &merge->to->multisite;
	long long site_ttl_s = site->ttl_ms / 1000;
	int64_t ttl_s;

	if (value_is_true(document_get(document, "multisite.ttl")) &&
		value_to_int(document_get(document, "bootstrap.dcs.ttl"), NULL, &ttl_s) &&
		site_ttl_s / TTL_FACTOR_MIN < ttl_s)
		return report(&merge->reporter, true, "multisite.ttl", false, TTL_TOO_SHORT, site_ttl_s,
					  (long long) ttl_s);
	if (site->ttl_ms >= TTL_FACTOR_MIN * merge->to->ttl_ms)
		return true;
	site->ttl_ms = site->witness->ttl_ms = TTL_FACTOR_MIN * merge->to->ttl_ms;
	/* an empty dynamic configuration is one that has not been read yet */
	if (json_object_size(merge->dynamic) > 0)
		report(&merge->reporter, false, "multisite.ttl", false, TTL_TOO_SHORT "; %lld s is used",
			   site_ttl_s, (long long) (merge->to->ttl_ms / 1000),
			   (long long) (site->ttl_ms / 1000));
	return true;
}

/* The other site will read them as the host and port of a standby cluster. */
static bool
check_addresses(const Merge *merge)
{
	MultisiteSettings copy = merge->to->multisite;
	RemoteSource source = { .port = 0 };

	return remote_source_read(&merge->reporter, "multisite", copy.hosts, copy.ports, &source);
}

/* By the built-in backups, or by the user's own archive_command. */
static bool
archives(const json_t *document)
{
	const json_t *mode = document_get(document, "postgresql.parameters.archive_mode");
	bool is_on;

	return text_of(json_object_get(document, "backup"), "repository")[0] != '\0' ||
		   (value_is_true(mode) && (!value_to_bool(mode, &is_on) || is_on));
}

/*
 * The settings that should be alike in both sites, as a JSON object of texts; a new reference.
 * A standby does not start if one of the limits is lower than on its primary (the PostgreSQL
 * manual, "Hot Standby").
 */
static json_t *
compared_settings(const Merge *merge, const json_t *document)
{
	static const char *const parameters[] = {
		"max_connections",			 "max_locks_per_transaction",
		"max_prepared_transactions", "max_wal_senders",
		"max_worker_processes",		 "shared_preload_libraries",
		"track_commit_timestamp",	 "wal_level",
	};
	const Settings *settings = merge->to;
	json_t *compared = json_pack(
		"{s:s, s:s, s:s}", "postgresql.use_pg_rewind", settings->use_pg_rewind ? "on" : "off",
		"postgresql.authentication.replication.username", settings->replication.username,
		"postgresql.authentication.superuser.username", settings->superuser.username);

	json_object_set_new(
		compared, PROXIES_COMPARED,
		json_sprintf("%zu", json_object_size(document_get(merge->dynamic, "proxies.hosts"))));
	json_object_set_new(compared, ARCHIVING_COMPARED,
						json_string(archives(document) ? "on" : "off"));
	for (size_t i = 0; i < sizeof(parameters) / sizeof(parameters[0]); i++)
	{
		const json_t *value =
			json_object_get(document_get(document, "postgresql.parameters"), parameters[i]);
		char text[SITE_COMPARED_MAX / 2] = "";

		if (value == NULL || value_to_text(value, text, sizeof(text)))
			json_object_set_new(compared, parameters[i], json_string(text));
	}
	return compared;
}

static void
fill_ha(const Merge *merge, const json_t *document)
{
	const MultisiteSettings *site = &merge->to->multisite;
	SiteSettings *ha = &merge->to->ha.multisite;
	json_t *compared = compared_settings(merge, document);

	*ha = (SiteSettings){ .is_enabled = true,
						  .ttl_ms = site->ttl_ms,
						  .retry_timeout_ms = site->retry_timeout_ms,
						  .maximum_lag = site->maximum_lag_on_failover,
						  .mode = site->mode };
	memcpy(ha->name, site->name, sizeof(ha->name));
	memcpy(ha->host, site->hosts, sizeof(ha->host));
	memcpy(ha->port, site->ports, sizeof(ha->port));
	if (json_dumpb(compared, ha->compared, sizeof(ha->compared), JSON_COMPACT) >=
		sizeof(ha->compared))
		ha->compared[0] = '\0';
	json_decref(compared);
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
		return report(&merge->reporter, true, "multisite", true, MULTISITE_NO_CITUS);
	/* only the file is checked: the host adds the other site to the dynamic configuration */
	if (names_source(document_get(document, "bootstrap.dcs")))
		return report(&merge->reporter, true, "bootstrap.dcs.standby_cluster", true,
					  NO_STANDBY_CLUSTER);
	if (!check_ttl(merge, document) || !check_addresses(merge))
		return false;
	fill_ha(merge, document);
	return true;
}

/* See settings.h. */
bool
multisite_allows_dynamic(const json_t *document, const char *config_json, const char *old_json,
						 Error *error)
{
	int64_t site_ttl_s;
	json_t *config;
	int64_t ttl_s;

	if (json_object_size(json_object_get(document, "multisite")) == 0)
		return true;
	if (dynamic_has_standby_cluster(config_json) &&
		(old_json == NULL || !dynamic_has_standby_cluster(old_json)))
		return error_set(error, NO_STANDBY_CLUSTER);
	config = json_loads(config_json, 0, NULL);
	if (!value_to_int(json_object_get(config, "ttl"), NULL, &ttl_s))
		text_to_int(setting_find("dcs", "ttl")->initial, NULL, &ttl_s);
	json_decref(config);
	/* the default follows the cluster's ttl */
	return !value_to_int(document_get(document, "multisite.ttl"), NULL, &site_ttl_s) ||
		   site_ttl_s / TTL_FACTOR_MIN >= ttl_s ||
		   error_set(error, TTL_TOO_SHORT, (long long) site_ttl_s, (long long) ttl_s);
}
