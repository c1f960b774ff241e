/*-------------------------------------------------------------------------
 *
 * verdict_sites.c
 *      The part of the health verdict that concerns two sites and their witness.
 *
 * The keys of the witness are permanent, so the report of a site that has failed still says
 * that it streams.  A report therefore counts only while it is younger than the site ttl, and
 * the primary's own list of WAL senders is preferred to it.  The age is measured with wall
 * clocks, which is acceptable because no HA decision depends on the verdict.
 *
 * "healthy" must end within 5 s after writes have stopped, in the standby site too.  That cannot
 * ask the primary, because only PostgreSQL's port needs to be open between the sites.  It expects
 * each report in time instead, by the observer's own clock, since clocks can differ by more.
 *-------------------------------------------------------------------------
 */
#include "cluster/verdict_sites.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "cluster/cluster_internal.h"
#include "cluster/text.h"
#include "cluster/verdict_internal.h"

#define SEE_SITE "Run on a node of that site: patroni_ctl check"

#define LATE_MS 2000 /* allowed for the write to the witness DCS */

typedef struct Findings
{
	const SitesFacts *facts;
	json_t *lists[LEVEL_COUNT];
	bool is_complete; /* false: out of memory */
} Findings;

static void add(Findings *findings, FindingId reason, const char *hint, const char *format, ...)
	PRINTF_LIKE(4, 5);

static void
add(Findings *findings, FindingId reason, const char *hint, const char *format, ...)
{
	FindingLevel severity = finding_kinds[reason].level;
	char message[ERROR_TEXT_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(message, sizeof(message), format, args);
	va_end(args);
	findings->is_complete &=
		json_array_append_new(findings->lists[severity],
							  verdict_new_reason(severity, finding_code(reason), NULL, message,
												 finding_hint(reason, hint))) == 0;
}

static bool
is_current(const SitesFacts *facts, const SiteReport *report)
{
	return facts->problem == NULL && facts->wall_ms - report->at_ms <= report->ttl_ms;
}

/* Such a site stops, and so its last report may be from before that. */
static bool
is_superseded(const SitesFacts *facts, const SiteReport *report)
{
	return site_lease_is_after(&facts->view->lease, report->system_identifier, report->timeline);
}

static bool
accepts_writes(const SiteReport *report)
{
	FindingId rejection = finding_find(report->rejection);

	return report->is_primary && !report->commits_wait && !report->is_full &&
		   (rejection == FINDING_COUNT || finding_kinds[rejection].level != LEVEL_DOWN);
}

/* Does the other site report that it accepts writes?  "facts" may be NULL. */
bool
verdict_other_site_writes(const SitesFacts *facts)
{
	const SiteReport *other = facts != NULL ? sites_other_report(facts->view, facts->name) : NULL;

	return other != NULL && is_current(facts, other) && accepts_writes(other) &&
		   strcmp(other->site, facts->view->lease.site) == 0;
}

/* Does it report that, but its next report is overdue? */
bool
verdict_other_site_is_late(const SitesFacts *facts)
{
	const SiteReport *other = sites_other_report(facts->view, facts->name);

	return other != NULL && other->interval_ms > 0 && verdict_other_site_writes(facts) &&
		   facts->unchanged_ms - LATE_MS > other->interval_ms;
}

static bool
streams_to_other_site(const json_t *status)
{
	const json_t *sender;
	size_t i;

	json_array_foreach(json_object_get(status, "replication"), i, sender)
	{
		if (strcmp(text_of(sender, "application_name"), SITE_LINK_NAME) == 0)
			return true;
	}
	return false;
}

/* Returns whether the witness has a site lease to go by. */
static bool
judge_witness(Findings *findings)
{
	const SitesFacts *facts = findings->facts;

	for (int i = 0; facts->problem == NULL && i < facts->servers->count; i++)
		if (facts->servers->items[i].state < DCS_SERVER_UP || facts->servers->items[i].has_alarm)
			add(findings, REASON_WITNESS_SERVER_DOWN, NULL, "witness DCS server %s %s",
				facts->servers->items[i].name,
				facts->servers->items[i].has_alarm ? "is out of space or corrupt"
												   : "does not vote");
	if (facts->is_awaited)
		add(findings, REASON_NOT_CHECKED, NULL, "the witness DCS has not been read yet");
	else if (facts->problem != NULL)
		add(findings, REASON_WITNESS_UNREACHABLE, NULL,
			"the witness DCS is unreachable from here, or has no quorum%s%s",
			facts->problem[0] != '\0' ? ": " : "", facts->problem);
	else if (facts->view->has_foreign_leader)
		add(findings, REASON_NO_SITE_LEASE, NULL,
			"the witness DCS has a key \"leader\" at this path, so another program uses it");
	else if (!facts->view->lease.exists)
		add(findings, REASON_NO_SITE_LEASE,
			"The leader of the primary site creates it. Read the log on that node.",
			"the witness DCS has no site lease");
	else
		return true;
	return false;
}

/* Returns whether the report is there and current. */
static bool
judge_report(Findings *findings, const SiteReport *report, const char *role, FindingId if_silent)
{
	char since[40];

	if (report == NULL)
	{
		add(findings, REASON_SITE_MISSING, NULL, "the witness DCS has no report of a %s site",
			role);
		return false;
	}
	if (is_current(findings->facts, report))
		return true;
	timestamp_to_text(report->at_ms, since);
	add(findings, if_silent,
		"Check the members of that site, their clocks, and their network to the witness DCS.",
		"%s site \"%s\" has not reported since %s", role, report->site, since);
	return false;
}

/* As the standby site sees it. */
static void
judge_primary_site(Findings *findings, const SiteReport *primary)
{
	if (primary->is_primary && !primary->is_full && primary->rejection[0] != '\0')
		add(findings, accepts_writes(primary) ? REASON_SITE_PROBLEM : REASON_SITE_NO_PRIMARY, NULL,
			"primary site \"%s\" does not accept writes: its primary reports %s", primary->site,
			primary->rejection);
	else if (!accepts_writes(primary))
		add(findings, REASON_SITE_NO_PRIMARY, NULL,
			"primary site \"%s\" does not accept writes: %s", primary->site,
			!primary->is_primary ? primary->because
			: primary->is_full	 ? "its primary has a full volume"
								 : "its commits wait for a standby");
	else if (verdict_other_site_is_late(findings->facts))
		add(findings, REASON_SITE_LATE, NULL,
			"the report of primary site \"%s\" is overdue, so it may not accept writes",
			primary->site);
}

static void
judge_standby_site(Findings *findings, const SiteReport *standby, const json_t *primary_status)
{
	const SiteLease *lease = &findings->facts->view->lease;

	if (!standby->is_streaming ||
		(primary_status != NULL && !streams_to_other_site(primary_status)))
		add(findings, REASON_SITE_NOT_FOLLOWING,
			is_superseded(findings->facts, standby) ? SEE_SITE
													: SEE_SITE
				". If it lacks WAL that was removed: patroni_ctl site-rebuild",
			"site \"%s\" does not stream WAL from site \"%s\"", standby->site, lease->site);
	if (is_superseded(findings->facts, standby))
		add(findings, REASON_SITE_CANNOT_TAKE_OVER, NULL,
			"site \"%s\" still has the data from before the last restore or upgrade",
			standby->site);
	else if (!standby->can_take_over)
		add(findings, REASON_SITE_CANNOT_TAKE_OVER, SEE_SITE, "site \"%s\" could not take over: %s",
			standby->site, standby->because);
	else if (lease->is_paused || standby->is_paused)
		add(findings, REASON_SITE_CANNOT_TAKE_OVER,
			"Run on a node of that site: patroni_ctl resume",
			"site \"%s\" is paused: there is no site failover",
			lease->is_paused ? lease->site : standby->site);
	else if (lease->unfenced[0] != '\0' && standby->mode != SITE_MODE_OBSERVE)
		add(findings, REASON_SITE_CANNOT_TAKE_OVER,
			"Give all members the section \"multisite\", with the same mode.",
			"site \"%s\" could not take over: member \"%s\" of site \"%s\" ignores the site lease",
			standby->site, lease->unfenced, lease->site);
	if (standby->mode != SITE_MODE_AUTOMATIC)
		add(findings, REASON_SITE_NOT_AUTOMATIC, NULL,
			"site \"%s\" has multisite.mode \"%s\", and does not take over by itself",
			standby->site, site_mode_name(standby->mode));
}

/*
 * Append to the verdict's lists for "down", "degraded" and notes.  "primary_status" is GET /patroni
 * of a primary in the observer's site that accepts writes, or NULL.  False: out of memory.
 */
bool
verdict_judge_sites(const SitesFacts *facts, const json_t *primary_status, json_t *outages,
					json_t *reasons, json_t *notes)
{
	Findings findings = {
		facts, { [LEVEL_NOTE] = notes, [LEVEL_DEGRADED] = reasons, [LEVEL_DOWN] = outages }, true
	};
	const SiteLease *lease = &facts->view->lease;
	const SiteReport *primary = sites_report_of(facts->view, lease->site);
	const SiteReport *standby = sites_other_report(facts->view, lease->site);
	size_t n_before = json_array_size(outages) + json_array_size(reasons);

	if (!judge_witness(&findings))
		return findings.is_complete;
	if (strcmp(lease->site, facts->name) != 0)
	{
		/* the lease of a silent site has expired, so it accepts writes only if it needs none */
		bool needs_lease = !lease->is_paused && lease->unfenced[0] == '\0';

		/* a third site has no report of its own, and must not be judged by another's */
		standby = sites_report_of(facts->view, facts->name);
		if (judge_report(&findings, primary, "primary",
						 needs_lease ? REASON_PRIMARY_SITE_SILENT : REASON_SITE_SILENT))
			judge_primary_site(&findings, primary);
	}
	if (judge_report(&findings, standby, "standby", REASON_SITE_SILENT))
		judge_standby_site(&findings, standby, primary_status);
	/* what only the leader of a site knows, unless it is a consequence of the above */
	for (int i = 0; i < 2 && json_array_size(outages) + json_array_size(reasons) == n_before; i++)
		if (facts->view->reports[i].has_problem)
			add(&findings, REASON_SITE_PROBLEM, NULL, "site \"%s\" reports: %s",
				facts->view->reports[i].site, facts->view->reports[i].because);
	return findings.is_complete;
}

/* --- the document --- */

static json_t *
time_to_json(int64_t wall_ms)
{
	char text[40];

	timestamp_to_text(wall_ms, text);
	return json_string(text);
}

static json_t *
position_to_json(Lsn lsn)
{
	char text[24];

	lsn_to_text(lsn, text);
	return lsn != 0 ? json_string(text) : json_null();
}

static json_t *
members_to_json(const SiteReport *report)
{
	json_t *list = json_array();

	for (int i = 0; i < report->n_members; i++)
	{
		const SiteMember *member = &report->members[i];

		json_array_append_new(list, json_pack("{s:o, s:o, s:i, s:o, s:o}", "name",
											  cluster_json_text(member->name), "host",
											  cluster_json_text(member->host), "port", member->port,
											  "role", cluster_json_text(member->role), "state",
											  cluster_json_text(member->state)));
	}
	return list;
}

static const char *
state_of(const SitesFacts *facts, const SiteReport *report, bool is_primary_site)
{
	if (!is_current(facts, report))
		return "unknown";
	if (is_primary_site && (report->is_full || report->rejection[0] != '\0'))
		return "rejects writes";
	if (is_primary_site)
		return accepts_writes(report) ? "accepts writes" : "no primary";
	return report->is_streaming && !is_superseded(facts, report) ? "streaming" : "not streaming";
}

static json_t *
site_to_json(const SitesFacts *facts, const SiteReport *report)
{
	const SiteLease *lease = &facts->view->lease;
	bool is_primary_site = strcmp(report->site, lease->site) == 0;
	json_t *lag =
		is_primary_site || !lease->exists || report->lsn == 0
			? json_null()
			: json_integer(lease->lsn > report->lsn ? (json_int_t) (lease->lsn - report->lsn) : 0);

	return json_pack(
		"{s:o, s:b, s:s, s:s, s:o, s:o, s:I, s:o, s:o, s:s, s:o, s:o, s:o, s:i, s:o}", "name",
		cluster_json_text(report->site), "is_local", strcmp(report->site, facts->name) == 0, "role",
		is_primary_site ? "primary" : "standby", "state", state_of(facts, report, is_primary_site),
		"leader", cluster_json_text(report->member), "api_url", cluster_json_text(report->api_url),
		"timeline", (json_int_t) report->timeline, "lsn", position_to_json(report->lsn), "lag", lag,
		"mode", site_mode_name(report->mode), "can_take_over",
		is_primary_site ? json_null()
						: json_boolean(is_current(facts, report) && report->can_take_over &&
									   !is_superseded(facts, report) && !report->is_paused &&
									   !lease->is_paused && lease->unfenced[0] == '\0'),
		"reason", cluster_json_text(report->because), "reported_at", time_to_json(report->at_ms),
		"member_count", report->n_all_members, "members", members_to_json(report));
}

static json_t *
changes_to_json(const SiteLease *lease)
{
	json_t *list = json_array();

	for (int i = 0; i < lease->n_changes; i++)
	{
		const SiteChange *change = &lease->changes[i];

		json_array_append_new(
			list,
			json_pack("{s:o, s:o, s:o, s:s, s:o, s:I}", "time", time_to_json(change->at_ms), "from",
					  cluster_json_text(change->from), "to", cluster_json_text(change->to), "cause",
					  site_change_name(change->kind), "lsn", position_to_json(change->lsn),
					  "behind", (json_int_t) change->behind));
	}
	return list;
}

/*
 * Both sites as the witness last showed them, the primary site first; docs/reference/rest.md describes
 * the fields.  Returns a new object, or NULL when out of memory.
 */
json_t *
verdict_sites_document(const SitesFacts *facts)
{
	const SiteLease *lease = &facts->view->lease;
	json_t *sites = json_array();

	for (int i = 0; i < 2; i++)
	{
		const SiteReport *report = &facts->view->reports[i];

		if (report->exists)
			json_array_insert_new(
				sites, strcmp(report->site, lease->site) == 0 ? 0 : json_array_size(sites),
				site_to_json(facts, report));
	}
	/* "status" has the values of the multisite fork's GET /multisite */
	return json_pack("{s:o, s:s, s:o, s:b, s:o, s:o, s:o}", "name", cluster_json_text(facts->name),
					 "status", strcmp(lease->site, facts->name) == 0 ? "Leader" : "Standby",
					 "primary_site", cluster_json_text_or_null(lease->site), "witness_is_reachable",
					 facts->problem == NULL, "switches",
					 lease->exists ? json_integer((json_int_t) lease->term - 1) : json_null(),
					 "sites", sites, "changes", changes_to_json(lease));
}
