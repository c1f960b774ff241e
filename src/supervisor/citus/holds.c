/*-------------------------------------------------------------------------
 *
 * holds.c
 *      Receives POST /citus and /mpp on the coordinator's leader.
 *
 * The body is Patroni's (patroni/ha.py, notify_mpp_coordinator()):
 * {"type", "group", "leader", "timeout", "cooldown"}, with times in seconds.
 * The answer is always 200.  A request is ignored unless "leader" holds the
 * leader lock of that group.
 *
 *   before_demote    hold the group's writers; answered when they are held
 *   before_promote   likewise, but answered at once
 *   after_promote    the hold may end although the primary is the same member
 *
 * A hold ends when the DCS shows the next primary, or after "timeout".
 * pg_dist_node follows the DCS alone, so a lost request costs only the hold.
 *-------------------------------------------------------------------------
 */
#include "supervisor/citus/citus_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "cluster/text.h"
#include "supervisor/citus/citus_watch.h"

#define SECONDS_MAX 3600

static const RestResult answer_ok = { .status = 200, .text = "OK" };

static const CitusGroup *
group_of(const Citus *citus, int number)
{
	const CitusGroups *groups = citus_watch_groups(citus->supervisor);

	return groups != NULL ? citus_groups_find(groups, number) : NULL;
}

static CitusAnnouncement *
announcement_of(const Citus *citus, int group)
{
	CitusAnnouncement *announcement = citus->announcements;

	while (announcement != NULL && announcement->group != group)
		announcement = announcement->next;
	return announcement;
}

/* The hold on a group's writers; its id is 0 if there is none. */
CitusHold
citus_hold_of(const Citus *citus, int group)
{
	const CitusAnnouncement *announcement = announcement_of(citus, group);

	return announcement != NULL ? announcement->hold : (CitusHold){ 0 };
}

static void
answer(CitusAnnouncement *announcement)
{
	RestCallDone done = announcement->done;

	announcement->done = NULL;
	if (done != NULL)
		done(announcement->arg, &answer_ok);
}

/* One process has the locks of this hold, or cannot get them. */
void
citus_hold_reported(Citus *citus, int64_t id)
{
	for (CitusAnnouncement *each = citus->announcements; each != NULL; each = each->next)
	{
		if (each->hold.id == id && --each->n_awaited == 0)
			answer(each);
	}
}

static void
end_hold(Citus *citus, CitusAnnouncement **link)
{
	CitusAnnouncement *announcement = *link;

	*link = announcement->next;
	citus->is_order_stale = true;
	answer(announcement);
	free(announcement);
}

/* End all holds, and answer their requests. */
void
citus_holds_end(Citus *citus)
{
	while (citus->announcements != NULL)
		end_hold(citus, &citus->announcements);
}

static bool
is_over(Citus *citus, CitusAnnouncement *announcement)
{
	const CitusGroup *group = group_of(citus, announcement->group);
	const Member *primary = group != NULL ? citus_group_primary(group) : NULL;

	if (primary == NULL)
		announcement->may_resume = true;
	else if (announcement->may_resume || strcmp(primary->name, announcement->leader) != 0)
	{
		log_format(LOG_LEVEL_LOG, "resuming the writers of Citus group %d: \"%s\" is its primary",
				   announcement->group, primary->name);
		return true;
	}
	if (clock_now_ms() < announcement->hold.until_ms)
		return false;
	log_format(LOG_LEVEL_WARNING,
			   "resuming the writers of Citus group %d: no new primary appeared within the timeout",
			   announcement->group);
	return true;
}

/* End the holds that are over, and answer the requests that have waited for too long. */
void
citus_holds_turn(Citus *citus)
{
	for (CitusAnnouncement **link = &citus->announcements; *link != NULL;)
	{
		CitusAnnouncement *announcement = *link;

		if (is_over(citus, announcement))
		{
			end_hold(citus, link);
			continue;
		}
		if (clock_now_ms() >= announcement->answer_ms)
			answer(announcement);
		if (announcement->done != NULL)
			citus_wake_at(citus, announcement->answer_ms);
		citus_wake_at(citus, announcement->hold.until_ms);
		link = &announcement->next;
	}
}

static int64_t
milliseconds_of(const json_t *body, const char *key, int64_t otherwise_ms)
{
	double seconds = json_number_value(json_object_get(body, key));

	if (seconds <= 0)
		return otherwise_ms;
	return (int64_t) (1000 * (seconds < SECONDS_MAX ? seconds : SECONDS_MAX));
}

/* NULL: no process could hold anything, or out of memory. */
static CitusAnnouncement *
begin_hold(Citus *citus, const CitusGroup *group, const json_t *body)
{
	const Settings *settings = host_settings(citus->supervisor->host);
	int64_t now_ms = clock_now_ms();
	CitusAnnouncement *announcement;
	int n_processes = 0;

	for (const CitusChild *child = citus->children; child != NULL; child = child->next)
		n_processes += child->is_listed && child->channel != NULL;
	announcement = n_processes > 0 ? malloc(sizeof(CitusAnnouncement)) : NULL;
	if (announcement == NULL)
		return NULL;
	*announcement = (CitusAnnouncement){
		.next = citus->announcements,
		.group = group->number,
		.hold.id = ++citus->last_hold_id,
		.hold.until_ms = now_ms + milliseconds_of(body, "timeout", settings->ttl_ms),
		.hold.cooldown_ms = milliseconds_of(body, "cooldown", settings->retry_timeout_ms),
		.n_awaited = n_processes,
		.answer_ms = now_ms + INT64_C(1000) * rest_call_seconds(settings, REST_MPP, body),
	};
	memcpy(announcement->leader, group->view.leader, sizeof(announcement->leader));
	citus->announcements = announcement;
	citus->is_order_stale = true;
	log_format(LOG_LEVEL_LOG, "holding the writers of Citus group %d: \"%s\" sent %s",
			   group->number, announcement->leader, text_of(body, "type"));
	return announcement;
}

/* The worker group that a request is about; NULL if the request is to be ignored. */
static const CitusGroup *
group_of_request(const Supervisor *supervisor, const json_t *body)
{
	const Settings *settings = host_settings(supervisor->host);
	int64_t number = number_of(body, "group");
	const CitusGroup *group;

	if (supervisor->citus == NULL || !settings->citus.is_enabled ||
		settings->citus.group != CITUS_COORDINATOR || !citus_is_leader(supervisor) ||
		number <= CITUS_COORDINATOR || number > INT32_MAX)
		return NULL;
	group = group_of(supervisor->citus, (int) number);
	return group != NULL && cluster_is_leader(&group->view, text_of(body, "leader")) ? group : NULL;
}

/* RestOps.call for REST_MPP: "done" is called exactly once, now or later. */
void
citus_call_received(Supervisor *supervisor, const json_t *body, RestCallDone done, void *arg)
{
	const CitusGroup *group = group_of_request(supervisor, body);
	const char *type = text_of(body, "type");
	Citus *citus = supervisor->citus;
	CitusAnnouncement *announcement = group != NULL ? announcement_of(citus, group->number) : NULL;

	if (announcement != NULL)
	{
		if (strcmp(type, "after_promote") == 0)
			announcement->may_resume = true;
	}
	else if (group != NULL && strcmp(type, "before_demote") == 0)
	{
		announcement = begin_hold(citus, group, body);
		if (announcement != NULL)
		{
			announcement->done = done;
			announcement->arg = arg;
			return;
		}
	}
	else if (group != NULL && strcmp(type, "before_promote") == 0 &&
			 citus_group_primary(group) == NULL)
		(void) begin_hold(citus, group, body);
	done(arg, &answer_ok);
}
