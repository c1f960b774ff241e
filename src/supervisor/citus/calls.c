/*-------------------------------------------------------------------------
 *
 * calls.c
 *      Sends POST /citus from a worker's leader to the coordinator's leader.
 *
 * holds.c describes the requests.  Only a planned stop waits for an answer, for
 * at most ttl; a promotion never does.
 *
 * A coordinator that runs Patroni keeps its transaction open until it receives
 * after_promote (patroni/postgresql/citus.py, process_task()).  So requests are
 * sent one at a time, and after_promote is repeated until it is answered.
 *-------------------------------------------------------------------------
 */
#include "supervisor/citus/citus_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "supervisor/citus/citus_watch.h"

#define ANSWER_MS 2000 /* for the requests that are answered at once */
#define RETRY_MS  2000

static const char *const call_names[] = {
	[CITUS_BEFORE_DEMOTE] = "before_demote",
	[CITUS_BEFORE_PROMOTE] = "before_promote",
	[CITUS_AFTER_PROMOTE] = "after_promote",
};

static bool
leads_worker(const Supervisor *supervisor)
{
	const Settings *settings = host_settings(supervisor->host);

	return settings->citus.is_enabled && settings->citus.group != CITUS_COORDINATOR &&
		   !settings->is_standby_cluster && citus_is_leader(supervisor);
}

static const CitusGroup *
find_group(const Supervisor *supervisor, int number)
{
	const CitusGroups *groups = citus_watch_groups(supervisor);

	return groups != NULL ? citus_groups_find(groups, number) : NULL;
}

static void
answered(void *context, const HttpAnswer *answer)
{
	CitusCaller *caller = context;
	CitusCall call = caller->running;
	Error error;

	caller->running = CITUS_NO_CALL;
	if (answer->outcome == HTTP_ANSWERED && answer->status == 200)
	{
		caller->last = call;
		caller->has_warned = false;
		return;
	}
	caller->retry_ms = call == CITUS_AFTER_PROMOTE ? clock_now_ms() + RETRY_MS : 0;
	if (caller->has_warned)
		return;
	caller->has_warned = true;
	error_clear(&error);
	error_set(&error, "could not send %s to the Citus coordinator", call_names[call]);
	if (answer->outcome == HTTP_ANSWERED)
	{
		error_detail(&error, "It responded with HTTP status %d.", answer->status);
		error_hint(&error, "Use the same restapi.authentication in all groups.");
	}
	else
		error_detail(&error, "%s", answer->error->message);
	log_error(LOG_LEVEL_WARNING, &error);
}

static bool
open_peers(Citus *citus)
{
	CitusCaller *caller = &citus->caller;
	Error error;

	if (caller->peers != NULL)
		return true;
	if (!peers_open(&caller->peers, NULL, NULL, &error))
		return false;
	caller->event = event_new(citus->supervisor->base, peers_fd(caller->peers),
							  EV_READ | EV_PERSIST, citus_wake_up, NULL);
	if (caller->event != NULL && event_add(caller->event, NULL) == 0)
		return true;
	citus_calls_close(citus);
	return false;
}

/* Abandon the running request, and free the HTTP client. */
void
citus_calls_close(Citus *citus)
{
	CitusCaller *caller = &citus->caller;

	if (caller->event != NULL)
		event_free(caller->event);
	peers_close(caller->peers);
	caller->event = NULL;
	caller->peers = NULL;
	caller->running = CITUS_NO_CALL;
}

/* False: nothing was sent, for example because the coordinator has no leader. */
static bool
send_call(Citus *citus, CitusCall call)
{
	CitusCaller *caller = &citus->caller;
	const Settings *settings = host_settings(citus->supervisor->host);
	const CitusGroup *coordinator = find_group(citus->supervisor, CITUS_COORDINATOR);
	const Member *leader = coordinator != NULL ? citus_group_leader(coordinator) : NULL;
	json_t *body;
	char *text;

	if (leader == NULL || !open_peers(citus))
		return false;
	body = json_pack("{s:s, s:i, s:s, s:I, s:I}", "type", call_names[call], "group",
					 settings->citus.group, "leader", settings->name, "timeout",
					 (json_int_t) (settings->ttl_ms + 999) / 1000, "cooldown",
					 (json_int_t) (settings->retry_timeout_ms + 999) / 1000);
	text = json_dumps(body, JSON_COMPACT);
	peers_configure(caller->peers, settings);
	if (peers_post(caller->peers, leader->api_url, "/citus", text,
				   call == CITUS_BEFORE_DEMOTE ? (int) settings->ttl_ms : ANSWER_MS, answered,
				   caller))
		caller->running = call;
	if (call != CITUS_AFTER_PROMOTE)
		caller->last = call;
	free(text);
	json_decref(body);
	return caller->running == call;
}

/* Returns true to delay a planned stop of a worker's primary until its writers are held. */
bool
citus_before_stop(Supervisor *supervisor)
{
	HaGoal goal = ha_goal(host_node(supervisor->host));

	if (supervisor->citus == NULL || !leads_worker(supervisor) || !citus_is_primary(supervisor) ||
		!lease_page_is_open(supervisor->page) || observe_hang(supervisor)[0] != '\0' ||
		supervisor->delayed_stop.action.stop_mode != HA_STOP_FAST ||
		(goal != HA_GOAL_SWITCHOVER && goal != HA_GOAL_RESTART && goal != HA_GOAL_SHUTDOWN))
		return false;
	supervisor->citus->caller.delays_stop = true;
	supervisor->citus->caller.is_stop_announced = false;
	return true;
}

/* The delayed stop is canceled; after_promote will follow. */
void
citus_cancel_stop(Supervisor *supervisor)
{
	supervisor->citus->caller.delays_stop = false;
}

/* The stop does not wait for the coordinator once it has ceased to be an orderly one. */
static void
announce_stop(Citus *citus)
{
	CitusCaller *caller = &citus->caller;
	Supervisor *supervisor = citus->supervisor;

	if (citus_is_primary(supervisor) && lease_page_is_open(supervisor->page))
	{
		if (caller->running != CITUS_NO_CALL)
			return;
		if (!caller->is_stop_announced && send_call(citus, CITUS_BEFORE_DEMOTE))
		{
			caller->is_stop_announced = true;
			return;
		}
	}
	caller->delays_stop = false;
	participants_continue(supervisor);
	citus_wake_at(citus, clock_now_ms()); /* for the participants that had their turn before */
}

/* The coordinator compares the request with the DCS, so the member key has to be written first. */
static void
announce_promotion(Citus *citus)
{
	CitusCaller *caller = &citus->caller;
	const Supervisor *supervisor = citus->supervisor;
	const Settings *settings = host_settings(supervisor->host);
	const HaPostgres *postgres = host_last_postgres(supervisor->host);
	const CitusGroup *group = find_group(supervisor, settings->citus.group);
	const Member *primary = group != NULL ? citus_group_primary(group) : NULL;
	bool has_goal =
		host_is_driving(supervisor->host) && ha_goal(host_node(supervisor->host)) != HA_GOAL_NONE;

	if (!citus_is_primary(supervisor))
	{
		if (caller->last == CITUS_AFTER_PROMOTE)
			caller->last = CITUS_NO_CALL;
		if (caller->last == CITUS_NO_CALL && postgres != NULL && postgres->is_in_recovery &&
			postgres->server == HA_SERVER_RUNNING && !settings->is_paused)
			(void) send_call(citus, CITUS_BEFORE_PROMOTE);
	}
	else if (caller->last == CITUS_AFTER_PROMOTE || has_goal || primary == NULL ||
			 strcmp(primary->name, settings->name) != 0)
		return;
	else if (clock_now_ms() < caller->retry_ms)
		citus_wake_at(citus, caller->retry_ms);
	else
		(void) send_call(citus, CITUS_AFTER_PROMOTE);
}

/* Continue the running request, and send the next one that the member's state calls for. */
void
citus_calls_turn(Citus *citus)
{
	CitusCaller *caller = &citus->caller;
	int timeout_ms;

	if (caller->peers != NULL)
		peers_process(caller->peers, clock_now_ms());
	if (caller->delays_stop)
		announce_stop(citus);
	else if (!leads_worker(citus->supervisor))
		caller->last = CITUS_NO_CALL;
	else if (caller->running == CITUS_NO_CALL)
		announce_promotion(citus);

	if (caller->running == CITUS_NO_CALL)
		citus_calls_close(citus);
	else if ((timeout_ms = peers_timeout_ms(caller->peers, clock_now_ms())) >= 0)
		citus_wake_at(citus, clock_now_ms() + timeout_ms);
}
