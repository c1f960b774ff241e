/*-------------------------------------------------------------------------
 *
 * host_drive.c
 *      Beginning and ceasing to drive the engine, as the lease page says.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "node/host_internal.h"

/* A server state older than this is not good enough to start driving from. */
#define POSTGRES_FRESH_MS 1000

static const char *
other_name(const Host *host)
{
	return host->home == HA_HOME_WORKER ? "supervisor" : "worker";
}

/* Stop driving without a word to the engine. */
static void
stop_driving(Host *host, const char *reason)
{
	host->is_driving = false;
	host->wake_at_ms = INT64_MAX;
	if (host->dcs != NULL)
		dcs_forget_except(host->dcs, host->home == HA_HOME_SUPERVISOR ? HOST_COMMAND_BIT : 0);
	host->ask_id = 0;
	host_witness_stop_driving(host);
	peers_forget_all(host->peers);
	queue_clear(host);
	queue_drop_commands(host);
	host_commands_interrupt(host, reason);
}

/*
 * Somebody took the baton from us.  The engine is told, so that a later turn
 * of ours starts clean; of what it wants then only words are listened to.
 */
void
host_lose_baton(Host *host)
{
	HaInput input;
	HaActions actions;
	char text[80];

	if (!host->is_driving)
		return;
	host->is_driving = false;
	snprintf(text, sizeof(text), "the %s took over the HA loop", other_name(host));
	host_log(host, 2, text, NULL);
	host_event(host, "baton", "lost-baton", text);

	memset(&input, 0, sizeof(input));
	input.kind = HA_INPUT_FENCE_LOST;
	input.wall_ms = clock_wall_ms();
	ha_actions_init(&actions);
	host_step_engine(host, &input, &actions);
	for (int i = 0; i < actions.count; i++)
		if (actions.items[i].kind == HA_ANSWER)
			host_deliver_answer(host, &actions.items[i]);
	ha_actions_free(&actions);
	stop_driving(host, "the HA loop moved to another process before the command finished");
	host->has_lost_baton = true;
}

/* May we act?  Looked at before each action. */
bool
host_holds_baton(Host *host)
{
	if (!host->is_driving)
		return false;
	if (lease_page_generation(host->page) == host->generation)
		return true;
	host_lose_baton(host);
	return false;
}

/*
 * This home drives from now on, under "generation", going on from what the
 * other home saved (NULL: from nothing).
 */
bool
host_drive(Host *host, uint32_t generation, const char *saved, Error *error)
{
	char session[LEASE_SESSION_MAX];
	char former[LEASE_SESSION_MAX];
	char left[64];
	int64_t left_us = lease_page_deadline_us(host->page);
	int64_t now_ms = clock_now_ms();
	bool has_fresh_postgres =
		host->has_postgres && now_ms - host->postgres_at_ms <= POSTGRES_FRESH_MS;

	if (host->local == NULL)
		return error_set(error, "cannot run the HA loop without a configuration");
	if (lease_page_generation(host->page) != generation)
		return error_set(error, "the HA loop has moved to another process since generation %u",
						 generation);
	/* of a home that died nothing is known but how it left the fence */
	if (saved == NULL && left_us == LEASE_NEVER_US)
		saved = "{\"protocol\":1,\"fence_is_never\":true}";
	else if (saved == NULL && left_us > now_ms * 1000)
	{
		snprintf(left, sizeof(left), "{\"protocol\":1,\"left_fence_ms\":%lld}",
				 (long long) (left_us / 1000));
		saved = left;
	}
	if (!host_load_engine(host, saved, now_ms))
		return error_set(error, "could not read the state that the %s saved", other_name(host));

	if (host->is_driving)
		stop_driving(host, "the HA loop moved to another process before the command finished");
	for (int age = LEASE_EARLIER_SESSIONS - 1; age >= 0; age--)
	{
		lease_page_get_earlier_session(host->page, age, former);
		dcs_add_own_session(host->dcs, former);
	}
	lease_page_get_sessions(host->page, session, former);
	if (strcmp(session, dcs_session(host->dcs)) != 0)
		dcs_set_session(host->dcs, session);
	dcs_add_own_session(host->dcs, former);

	host->generation = generation;
	host->release_id = 0;
	host->is_driving = true;
	host->has_lost_baton = false;
	host->wake_at_ms = INT64_MAX;
	host->last_tick_ms = now_ms;

	/* What waited before comes after what the engine has to know first. */
	queue_clear(host);
	queue_push(host, HA_INPUT_PROMISE);
	queue_push(host, HA_INPUT_SETTINGS);
	if (has_fresh_postgres)
		queue_push_once(host, HA_INPUT_POSTGRES, &host->postgres_is_queued);
	host_witness_begin_driving(host);
	if (dcs_view(host->dcs) != NULL)
		queue_push_once(host, HA_INPUT_CLUSTER, &host->view_is_queued);
	if (host->has_been_told)
		queue_push_reachable(host,
							 "the DCS was unreachable when this process took over the HA loop");
	queue_push_once(host, HA_INPUT_TICK, &host->tick_is_queued);
	host_event(host, "baton", "drive",
			   host->home == HA_HOME_WORKER ? "the worker runs the HA loop"
											: "the supervisor runs the HA loop");
	return true;
}

/*
 * Stop driving, to hand over.  Returns what the other home must know
 * (malloc'ed), or NULL when this home was not driving.
 */
char *
host_rest(Host *host)
{
	char *saved;

	if (!host_holds_baton(host))
		return NULL;
	saved = ha_node_save(host->node);
	if (saved == NULL)
		saved = strdup("{}");
	stop_driving(host, "the HA loop moved to another process before the command finished");
	host_event(host, "baton", "rest",
			   host->home == HA_HOME_WORKER ? "the worker handed the HA loop to the supervisor"
											: "the supervisor handed the HA loop to the worker");
	return saved;
}

/* Does this home drive? */
bool
host_is_driving(const Host *host)
{
	return host->is_driving;
}

/* The generation under which it drives or drove last. */
uint32_t
host_generation(const Host *host)
{
	return host->generation;
}
