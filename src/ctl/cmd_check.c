/*-------------------------------------------------------------------------
 *
 * cmd_check.c
 *      patroni_ctl check: what would hurt in the next failover, by the store and the members'
 * own word.  What their servers are asked is in check_server.c.
 *-------------------------------------------------------------------------
 */
#include "ctl/check.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "cluster/text.h"

#define ANSWER_MS		10000
#define CLOCKS_APART_MS 5000

/* One problem, and what to do about it; there "$" stands for cluster and member. */
void
check_found(Check *check, const char *remedy, const char *format, ...)
{
	const char *name = check->member != NULL ? check->member->known.name : check->ctl->scope;
	size_t before = strcspn(remedy, "$");
	va_list args;

	check->n_problems++;
	printf("%s: ", name);
	va_start(args, format);
	vprintf(format, args);
	va_end(args);
	printf("\n    %.*s", (int) before, remedy);
	if (remedy[before] == '$')
		printf("%s %s%s", check->ctl->scope, name, remedy + before + 1);
	putchar('\n');
}

/* It is one if a member before this one had another value. */
void
check_alike(Check *check, const char *what, const char *value, const char *remedy)
{
	const json_t *first = json_object_get(check->alike, what);

	if (first == NULL)
		json_object_set_new(
			check->alike, what,
			json_pack("{s:s, s:s}", "member", check->member->known.name, "value", value));
	else if (strcmp(text_of(first, "value"), value) != 0)
		check_found(check, remedy, "%s is \"%s\", but \"%s\" on %s", what, value,
					text_of(first, "value"), text_of(first, "member"));
}

static bool
is_on(const json_t *section, const char *key, bool otherwise)
{
	const json_t *value = json_object_get(section, key);
	bool result;

	return value != NULL && value_to_bool(value, &result) ? result : otherwise;
}

/* A switch of the section "postgresql", where the file wins. */
static bool
postgresql_has(const Check *check, const char *key, bool otherwise)
{
	return is_on(json_object_get(check->ctl->document, "postgresql"), key,
				 is_on(json_object_get(check->group->config, "postgresql"), key, otherwise));
}

static void
check_cluster(Check *check)
{
	const CtlGroup *group = check->group;
	int n_heirs = 0;

	for (int i = 0; i < group->n_members; i++)
		n_heirs +=
			&group->members[i] != group->leader_member && !group->members[i].known.tags.nofailover;
	if (group->leader[0] == '\0')
		check_found(check, "patroni_ctl explain", "nobody leads");
	if (n_heirs == 0)
		check_found(check,
					"systemctl start patroni_supervisor@main on another machine, or remove its tag "
					"nofailover",
					"there is no standby that may take over");
	if (group_is_paused(group))
		check_found(check, "patroni_ctl resume", "the cluster is paused: nobody takes over");
	if (group->n_members == 2 && is_on(group->config, "synchronous_mode_strict", false))
		check_found(
			check, "add a member, or: patroni_ctl edit-config -s synchronous_mode_strict=false",
			"with synchronous_mode_strict and two members, the loss of either stops all commits");
	if (!postgresql_has(check, "use_pg_rewind", false) &&
		!postgresql_has(check, "remove_data_directory_on_diverged_timelines", false))
		check_found(check, "patroni_ctl edit-config -s postgresql.use_pg_rewind=true",
					"use_pg_rewind is off: a primary that has failed does not come back by itself");
	if (!own_store_is_whole(check->ctl))
		check_found(check, "patroni_ctl store", "not all servers of the store vote");
}

/* Its answer to GET, the caller's; NULL: none of that kind. */
static json_t *
ask(Check *check, const char *endpoint, Error *error)
{
	RestAnswer answer;
	json_t *json;

	if (!client_call(check->ctl, check->member, "GET", endpoint, NULL, ANSWER_MS, &answer, error))
		return NULL;
	json = answer.status == 200 ? json_loads(answer.text, 0, NULL) : NULL;
	error_set(error, "status %d", answer.status);
	client_answer_free(&answer);
	return json;
}

/* What the member says itself of its chances, its slots and its store. */
static void
check_reasons(Check *check)
{
	const Member *member = &check->member->known;
	bool may_follow_on = check->member != check->group->leader_member && !member->tags.nofailover;
	/* that one is not synchronous now is no fault */
	bool is_spare = text_of(check->group->sync, "sync_standby")[0] != '\0' &&
					!group_sync_names(check->group, member->name);
	const json_t *row;
	size_t i;

	json_array_foreach(json_object_get(check->overview, "explain"), i, row)
	{
		if (!may_follow_on || is_spare || strcmp(text_of(row, "member"), member->name) != 0 ||
			is_on(row, "is_eligible", true) || is_on(row, "is_for", true))
			continue;
		check_found(check, "patroni_ctl explain", "it could not take over: %s",
					text_of(row, "reason"));
		break;
	}
	json_array_foreach(json_object_get(check->overview, "slots"), i, row)
	{
		if (may_follow_on && strcmp(text_of(row, "kind"), "permanent") == 0 &&
			!is_on(row, "is_safe", true))
			check_found(check, "SELECT * FROM patroni.slot; see docs/replication.md",
						"slot \"%s\" could not be used here: %s", text_of(row, "name"),
						text_of(row, "reason"));
	}
	json_array_foreach(
		json_object_get(json_object_get(json_object_get(check->overview, "node"), "store"),
						"problems"),
		i, row)
	{
		if (!json_is_string(row) || json_object_get(check->alike, json_string_value(row)) != NULL)
			continue;
		json_object_set_new(check->alike, json_string_value(row), json_null());
		check_found(check, "see docs/troubleshooting.md", "%s", json_string_value(row));
	}
}

/* Of a member of ours. */
static void
check_overview(Check *check)
{
	int64_t asked_ms = clock_wall_ms();
	RestAnswer answer;
	Error error;

	check->overview = ask(check, "overview", &error);
	if (check->overview == NULL)
		ctl_warn("%s tells nothing of its disks, clock and slots: restapi.ui is off, or it is an "
				 "older release",
				 check->member->known.name);
	else if (number_of(check->overview, "clock_ms") < asked_ms - CLOCKS_APART_MS ||
			 number_of(check->overview, "clock_ms") > clock_wall_ms() + CLOCKS_APART_MS)
		check_found(check, "timedatectl set-ntp true",
					"its clock differs from this machine's by %lld s",
					(long long) (number_of(check->overview, "clock_ms") - asked_ms) / 1000);
	if (json_object_get(check->overview, "certificate_days") != NULL &&
		number_of(check->overview, "certificate_days") < CHECK_DAYS)
		check_found(check, CHECK_RENEW,
					"the certificate of restapi.certfile has %d days left",
					(int) number_of(check->overview, "certificate_days"));
	check_reasons(check);
	/* the one call that needs the right to change something, and does nothing */
	if (!client_call(check->ctl, check->member, "POST", "sigterm", NULL, ANSWER_MS, &answer,
					 &error))
		return;
	if (answer.status == 401 || answer.status == 403)
		check_found(check,
					"give all files the same restapi.authentication, then: systemctl reload "
					"patroni_supervisor@main",
					"it would refuse a switchover or restart from here: %.200s", answer.text);
	client_answer_free(&answer);
}

static void
check_member(Check *check)
{
	Error error;
	json_t *status = ask(check, NULL, &error);
	const json_t *ours = json_object_get(status, "patroni_bgw");

	if (status == NULL)
		check_found(check,
					"systemctl status patroni_supervisor@main there; look at "
					"restapi.connect_address and the firewall",
					"it does not answer at %s, where members ask before one takes over: %s",
					check->member->known.api_url, error.message);
	else
		check_alike(check, "the release", ours != NULL ? text_of(ours, "version") : "Patroni",
					"see docs/upgrade.md");
	if (is_on(status, "watchdog_failed", false))
		check_found(check, "modprobe softdog; chown postgres /dev/watchdog",
					"its watchdog is required and cannot be used");
	if (ours != NULL)
		check_overview(check);
	check_server(check);
	json_decref(status);
	json_decref(check->overview);
	check->overview = NULL;
}

/* Returns the exit code. */
int
command_check(Ctl *ctl)
{
	CtlCluster *cluster = cluster_load(ctl, ctl->scope);
	Check check = { .ctl = ctl };
	CtlMembers members;

	if (cluster == NULL)
		return CTL_EXIT_ERROR;
	check.group = &cluster->groups[0];
	check.alike = json_object();
	check_cluster(&check);
	members_leader_first(cluster, &members);
	for (int i = 0; i < members.count; i++)
	{
		check.member = members.items[i];
		check_member(&check);
	}
	printf("Members: %d, problems: %d\n", members.count, check.n_problems);
	members_free(&members);
	json_decref(check.alike);
	cluster_unload(cluster);
	return check.n_problems == 0 ? CTL_EXIT_OK : CTL_EXIT_ERROR;
}
