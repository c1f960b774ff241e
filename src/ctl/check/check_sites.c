/*-------------------------------------------------------------------------
 *
 * check_sites.c
 *      patroni_ctl check: do the settings and the timeouts of two sites fit together?
 *
 * The leader of each site publishes them in the witness.  That the other site follows and
 * could take over is part of the health verdict.
 *-------------------------------------------------------------------------
 */
#include "ctl/check/check_sites.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "config/site_compared.h"
#include "ctl/rotate/rotate.h"
#include "ctl/witness.h"

static const char *
remedy_for(const char *name)
{
	if (strcmp(name, PROXIES_COMPARED) == 0)
		return "run \"patroni_ctl proxy add\" or \"proxy remove\" in both sites";
	if (strcmp(name, ARCHIVING_COMPARED) == 0)
		return "backups end when the site without it takes over; run there: patroni_ctl backup "
			   "enable --repository PATH-OR-URL";
	if (strcmp(name, PASSWORDS_COMPARED) == 0)
		return "use the same postgresql.authentication in both sites; see " ROTATE_BY_HAND;
	return "use the same value in both sites; each has its own file and its own edit-config";
}

/* What a site publishes of its settings, as texts by name; the caller frees it. */
static json_t *
settings_of(const SiteReport *report)
{
	json_t *settings = json_loads(report->compared, 0, NULL);

	json_object_set_new(settings, "multisite.mode", json_string(site_mode_name(report->mode)));
	json_object_set_new(settings, "multisite.ttl",
						json_sprintf("%lld", (long long) (report->ttl_ms / 1000)));
	json_object_set_new(settings, "multisite.maximum_lag_on_failover",
						json_sprintf("%lld", (long long) report->maximum_lag));
	return settings;
}

static void
compare_settings(Check *check, const SiteReport *own, const SiteReport *other)
{
	json_t *here = settings_of(own);
	json_t *there = settings_of(other);
	const char *name;
	const json_t *value;

	/* The key of the checksum changes with a major upgrade. */
	if (own->system_identifier != other->system_identifier)
		json_object_del(here, PASSWORDS_COMPARED);
	/* a site that runs another release may not publish all of them */
	json_object_foreach(here, name, value)
	{
		if (json_object_get(there, name) == NULL || json_equal(value, json_object_get(there, name)))
			continue;
		if (strcmp(name, PASSWORDS_COMPARED) == 0)
			check_found(check, CHECK_SITE_DIFFERS, remedy_for(name),
						"%s differs between sites \"%s\" and \"%s\"", name, own->site, other->site);
		else
			check_found(check, CHECK_SITE_DIFFERS, remedy_for(name),
						"%s is \"%s\" in site \"%s\", but \"%s\" in site \"%s\"", name,
						text_of(here, name), own->site, text_of(there, name), other->site);
	}
	json_decref(here);
	json_decref(there);
}

static void
check_times(Check *check, const SiteReport *report)
{
	char text[ERROR_TEXT_MAX];

	if (report->mode != SITE_MODE_AUTOMATIC || report->ttl_ms >= 3 * report->local_ttl_ms)
		return;
	snprintf(text, sizeof(text),
			 "a failover within site \"%s\" must finish within %lld s, or the other site "
			 "takes over; noticing the failure can take %lld s of that",
			 report->site, (long long) (report->ttl_ms / 1000),
			 (long long) (report->local_ttl_ms / 1000));
	check_remark(check, CHECK_SITE_TTL_SHORT, NULL, text);
}

/* Only a warning, because the list may name a proxy or other addresses of the members. */
static void
check_addresses(Check *check, const SiteReport *report)
{
	for (int i = 0; report->host[0] != '\0' && i < report->n_members; i++)
	{
		char text[ERROR_TEXT_MAX];

		if (site_lists_host(report, report->members[i].host))
			continue;
		snprintf(text, sizeof(text), "multisite.host of site \"%s\" does not list %s", report->site,
				 report->members[i].host);
		check_remark(check, CHECK_SITE_HOST_UNLISTED, NULL, text);
	}
}

/* Does nothing without a section "multisite", or if the witness is unreachable. */
void
check_sites(Check *check)
{
	const SiteReport *own;
	const SiteReport *other;
	Witness *witness;
	Settings settings;

	if (!witness_is_configured(check->ctl) ||
		!ctl_settings(check->ctl, check->ctl->scope, &settings))
		return;
	witness = witness_open(&settings);
	settings_free(&settings);
	if (witness == NULL)
	{
		check_found(check, CHECK_CHECK_FAILED, "try again", "out of memory");
		return;
	}
	own = sites_report_of(&witness->view, witness->site);
	other = sites_other_report(&witness->view, witness->site);
	if (own != NULL && other != NULL)
		compare_settings(check, own, other);
	if (own != NULL && other != NULL && !check->is_in_operation)
		check_site_access(check, own, other);
	for (int i = 0; i < 2; i++)
		if (witness->view.reports[i].exists)
		{
			check_times(check, &witness->view.reports[i]);
			check_addresses(check, &witness->view.reports[i]);
		}
	witness_close(witness);
}

/* Warn on standard error of what a switchover to the standby site would break.  Takes up to 6 s. */
void
check_before_site_switchover(const Ctl *ctl, const SitesView *sites)
{
	const SiteReport *primary = sites_report_of(sites, sites->lease.site);
	const SiteReport *standby = sites_other_report(sites, sites->lease.site);
	Ctl own = *ctl;
	CtlCluster *cluster = cluster_read(&own, own.scope, &(bool){ false });
	Check check = { .ctl = &own, .rows = json_array() };
	const json_t *row;
	size_t i;

	if (primary != NULL && standby != NULL && check.rows != NULL && cluster != NULL)
	{
		check.group = &cluster->groups[0];
		compare_settings(&check, primary, standby);
		check_next_primary_access(&check, primary, standby);
	}
	cluster_unload(cluster);
	json_array_foreach(check.rows, i, row)
	{
		fprintf(stderr, "WARNING: %s\n    %s\n",
				json_string_value(json_array_get(row, CHECK_COLUMN_MESSAGE)),
				json_string_value(json_array_get(row, CHECK_COLUMN_HINT)));
	}
	json_decref(check.rows);
}
