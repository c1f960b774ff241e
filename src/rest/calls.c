/*-------------------------------------------------------------------------
 *
 * calls.c
 *      What REST is asked to change: the dynamic configuration, the leader,
 *      our own configuration, our own server.
 *
 * What belongs to the cluster needs no baton: it is written to the store, and
 * who leads acts on it.  So this works as well while the worker drives, and on
 * the old leader through a whole switchover, of which this program is the part
 * that stays.  A restart, a reinitialization or POST /failsafe is decided by the
 * engine, in whichever home it is: ours, or the worker's over the channel.  When
 * control of the node is just changing hands, the first two are given again.
 *
 * Invariants:
 *  (1) Every call is answered once, and ends by time alone.
 *  (2) Ids of these calls have CHANNEL_CALL_BIT, so that nobody else answers
 *      them.
 *  (3) A command is given again only when the engine certainly did not see it,
 *      or refused it because there was no server to restart yet.
 *-------------------------------------------------------------------------
 */
#include "rest/calls.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "node/channel.h"
#include "rest/restart.h"

#define CALLS_MAX	   16
#define COMMAND_MS	   5000 /* to find an engine that takes the command */
#define COMMAND_GAP_MS 50
#define FAILSAFE_MS	   2000 /* as long as Patroni's leader waits */

typedef enum CallState
{
	CALL_FREE,
	CALL_WRITING,	 /* the host has it, under "id" */
	CALL_QUEUED,	 /* a command to be given to the engine */
	CALL_GIVEN,		 /* an engine has it, under "id" */
	CALL_RESTARTING, /* accepted; the postmaster shows how it ends */
} CallState;

typedef struct Call
{
	CallState state;
	RestCall kind;
	RestCallDone done;
	void *arg;
	uint64_t id;
	int seconds;
	int64_t deadline_ms;

	/* commands for the engine */
	RestRestart restart;
	int64_t give_at_ms;				 /* CALL_QUEUED: not before */
	int64_t give_up_ms;				 /* nor after */
	int64_t old_server;				 /* CALL_RESTARTING */
	bool has_seen_goal;				 /* likewise: our engine was at it */
	char refused[2 * HA_REASON_MAX]; /* the last refusal that may pass */
} Call;

struct Calls
{
	SupervisorEnd *end;
	Call items[CALLS_MAX];
	uint64_t next_id;
};

/* For the supervisor's end of a node; NULL: no memory. */
Calls *
calls_create(SupervisorEnd *end)
{
	Calls *calls = calloc(1, sizeof(Calls));

	if (calls != NULL)
		calls->end = end;
	return calls;
}

/* "result" may point into the call. */
static void
call_end(Call *call, const RestResult *result)
{
	call->state = CALL_FREE;
	call->done(call->arg, result);
}

static void
call_end_text(Call *call, int status, const char *text)
{
	RestResult result = { .status = status, .text = text };

	call_end(call, &result);
}

static void
call_end_move(Call *call, const MoveAnswer *answer)
{
	call_end_text(call, answer->status, answer->text[0] != '\0' ? answer->text : NULL);
}

/* The end of a switchover or failover: HostOps.moved. */
void
calls_moved(Calls *calls, uint64_t id, const MoveAnswer *answer)
{
	for (int i = 0; calls != NULL && i < CALLS_MAX; i++)
	{
		Call *call = &calls->items[i];

		if (call->state == CALL_WRITING && call->id == id)
		{
			call_end_move(call, answer);
			break;
		}
	}
}

/* The host is done with a configuration. */
static void
config_answered(Call *call, const HaAction *answer)
{
	json_t *config = answer->ok && answer->text != NULL ? json_loads(answer->text, 0, NULL) : NULL;
	char *text = config == NULL ? NULL : json_dumps(config, JSON_ENSURE_ASCII);
	const char *sqlstate = answer->sqlstate == NULL ? "" : answer->sqlstate;
	RestResult result = { .status = 200, .is_json = true, .text = text };

	json_decref(config);
	if (!answer->ok)
	{
		result.is_json = false;
		result.text = answer->text != NULL ? answer->text : answer->because;
		/* 40001: others were faster each time; 22023: the new configuration is wrong */
		result.status = strcmp(sqlstate, "40001") == 0	 ? 409
						: strcmp(sqlstate, "22023") == 0 ? 400
														 : 503;
		if (result.status == 409)
			result.text = NULL;
	}
	call_end(call, &result);
	free(text);
}

/* The engine has promised, or not (patroni/api.py, do_POST_failsafe()). */
static void
failsafe_answered(Call *call, bool ok, const char *sqlstate, const char *text, Lsn lsn)
{
	RestResult result = { .status = 200, .text = text, .lsn = lsn };

	if (sqlstate == NULL)
		sqlstate = "";
	if (!ok)
	{
		result.lsn = 0;
		result.status = strcmp(sqlstate, "55000") == 0	 ? 500
						: strcmp(sqlstate, "0A000") == 0 ? 502
						: strcmp(sqlstate, "57P03") == 0 ? 503
														 : 409;
	}
	if (result.status == 502)
		result.text = NULL;
	call_end(call, &result);
}

/* ------------------------------------------------------------------------
 * Commands for the engine
 * ------------------------------------------------------------------------
 */

static const char *
command_kind(HaCommandKind kind)
{
	return kind == HA_COMMAND_RESTART		 ? "restart"
		   : kind == HA_COMMAND_REINITIALIZE ? "reinitialize"
											 : "flush_restart";
}

/* To the engine in the worker; false: there is none. */
static bool
give_to_worker(SupervisorEnd *end, const Call *call)
{
	const HaCommand *command = &call->restart.command;
	char schedule[40] = "";
	json_t *arguments;

	if (!end->is_connected || end->watch.give_deadline_ms != 0)
		return false;
	if (command->is_scheduled)
		timestamp_to_text(command->scheduled_at_ms, schedule);
	arguments = json_pack("{s:s, s:s, s:s, s:b, s:b, s:b, s:I}", "role", command->role,
						  "postgres_version", command->postgres_version, "scheduled_at", schedule,
						  "pending", command->only_pending, "force", command->force, "from_leader",
						  command->from_leader, "timeout_ms", (json_int_t) command->timeout_ms);
	return arguments != NULL &&
		   supervisor_end_send(end, json_pack("{s:s, s:I, s:s, s:o}", "type", "command", "id",
											  (json_int_t) call->id, "kind",
											  command_kind(command->kind), "arguments", arguments));
}

static void
call_give(SupervisorEnd *end, Call *call)
{
	int64_t now_ms = clock_now_ms();
	RestResult result;

	if (call->state != CALL_QUEUED || now_ms < call->give_at_ms)
		return;
	if (now_ms >= call->give_up_ms)
	{
		restart_refused(&call->restart, "57P03", call->refused, &result);
		call_end(call, &result);
		return;
	}
	call->give_at_ms = now_ms + COMMAND_GAP_MS;
	call->restart.command.id = call->id;
	call->old_server = end->ops->server(end->context);
	/* before it is given: the answer may come at once */
	call->state = CALL_GIVEN;
	if (!(host_is_driving(end->host) ? host_command(end->host, &call->restart.command)
									 : give_to_worker(end, call)))
		call->state = CALL_QUEUED;
}

static void
command_answered(Call *call, bool ok, const char *sqlstate, const char *detail)
{
	RestResult result;

	if (!ok && strcmp(sqlstate, "57P03") == 0)
	{
		snprintf(call->refused, sizeof(call->refused), "%s", detail);
		call->state = CALL_QUEUED;
	}
	else if (!ok)
	{
		restart_refused(&call->restart, sqlstate, detail, &result);
		call_end(call, &result);
	}
	else if (call->kind == REST_DELETE_RESTART)
		call_end_text(call, 200, "scheduled restart deleted");
	else if (call->kind == REST_REINITIALIZE)
		call_end_text(call, 200, "reinitialize started");
	else if (call->restart.command.is_scheduled)
		call_end_text(call, 202, "Restart scheduled");
	else
		call->state = CALL_RESTARTING;
}

/* Has the restart come to its end? */
static void
restart_watch(SupervisorEnd *end, Call *call)
{
	int64_t server = end->ops->server(end->context);

	if (call->state != CALL_RESTARTING)
		return;
	if (server != 0 && server != call->old_server && end->ops->accepts(end->context))
		call_end_text(call, 200, "restarted successfully");
	else if (!host_is_driving(end->host))
		return;
	else if (strcmp(ha_goal_name(host_node(end->host)), "restart") == 0)
		call->has_seen_goal = true;
	else if (call->has_seen_goal && !end->ops->is_busy(end->context))
		call_end_text(call, 503, "restart failed");
}

static const char *
message_text(const json_t *message, const char *key)
{
	const char *text = json_string_value(json_object_get(message, key));

	return text == NULL ? "" : text;
}

/* A message "result" of the worker. */
void
calls_result(Calls *calls, const json_t *message)
{
	uint64_t id = (uint64_t) json_integer_value(json_object_get(message, "id"));
	bool is_ok = json_is_true(json_object_get(message, "ok"));
	const char *sqlstate = message_text(message, "sqlstate");
	const char *detail = message_text(message, "detail");
	const char *text = message_text(message, "text");

	for (int i = 0; calls != NULL && i < CALLS_MAX; i++)
	{
		Call *call = &calls->items[i];

		if (call->id != id)
			continue;
		if (call->state == CALL_GIVEN)
			command_answered(call, is_ok, sqlstate, detail);
		else if (call->state == CALL_WRITING && call->kind == REST_FAILSAFE)
			failsafe_answered(call, is_ok, sqlstate, text,
							  (Lsn) json_integer_value(json_object_get(message, "lsn")));
		break;
	}
}

/* The worker is gone, and with it what it was given and did not answer. */
static void
call_look_for_worker(const SupervisorEnd *end, Call *call)
{
	if (call->state == CALL_GIVEN && !end->is_connected && !host_is_driving(end->host))
		call->state = CALL_QUEUED;
}

/* ------------------------------------------------------------------------
 * Answers
 * ------------------------------------------------------------------------
 */

/* HA_ANSWER: is it ours?  False: it belongs to somebody else. */
bool
calls_answer(Calls *calls, const HaAction *answer)
{
	if ((answer->command_id & CHANNEL_CALL_BIT) == 0)
		return false;
	for (int i = 0; calls != NULL && i < CALLS_MAX; i++)
	{
		Call *call = &calls->items[i];

		if (call->state == CALL_GIVEN && call->id == answer->command_id)
		{
			command_answered(call, answer->ok, answer->sqlstate == NULL ? "" : answer->sqlstate,
							 answer->detail);
			break;
		}
		if (call->state != CALL_WRITING || call->id != answer->command_id)
			continue;
		if (call->kind == REST_PATCH_CONFIG || call->kind == REST_PUT_CONFIG)
			config_answered(call, answer);
		else if (call->kind == REST_FAILSAFE)
			failsafe_answered(call, answer->ok, answer->sqlstate,
							  answer->text != NULL ? answer->text : answer->because, answer->lsn);
		break;
	}
	return true;
}

/* Does anybody wait for an answer of ours that comes by itself? */
bool
calls_are_under_way(const Calls *calls)
{
	for (int i = 0; calls != NULL && i < CALLS_MAX; i++)
		if (calls->items[i].state != CALL_FREE)
			return true;
	return false;
}

/* Look at the calls under way; after each event, and at least each BATON_CHECK_MS. */
void
calls_turn(Calls *calls)
{
	int64_t now_ms = clock_now_ms();

	for (int i = 0; calls != NULL && i < CALLS_MAX; i++)
	{
		Call *call = &calls->items[i];

		call_look_for_worker(calls->end, call);
		call_give(calls->end, call);
		restart_watch(calls->end, call);
		if (call->state == CALL_FREE || now_ms < call->deadline_ms)
			continue;
		call_end_text(call, 503,
					  call->state == CALL_RESTARTING ? "postgres is still starting" : NULL);
	}
}

/* The end of this program: nobody will look at the calls any more. */
void
calls_close(Calls *calls)
{
	for (int i = 0; calls != NULL && i < CALLS_MAX; i++)
	{
		if (calls->items[i].state != CALL_FREE)
			call_end_text(&calls->items[i], 503,
						  "the member is shutting down; the operation may still be in progress");
	}
	free(calls);
}

static void
start_config(SupervisorEnd *end, Call *call, const json_t *body)
{
	char *text;
	bool is_patch = call->kind == REST_PATCH_CONFIG;
	const ClusterView *view = host_view(end->host);
	bool is_sent;

	/* also of a change that changes nothing here: elsewhere it may be otherwise by now */
	if (!host_store_is_reachable(end->host))
	{
		call_end_text(call, 503, "the DCS is unreachable");
		return;
	}
	/* patroni/api.py, do_PATCH_config(): an error page when there is nothing to patch */
	text = json_dumps(body, JSON_COMPACT | JSON_ENSURE_ASCII);
	is_sent = text != NULL && view != NULL && view->is_loaded &&
			  (!is_patch || view->config_json != NULL) &&
			  host_put_config(end->host, call->id, text, is_patch);
	free(text);
	if (!is_sent)
		call_end_text(call, 503, NULL);
}

/* A switchover or failover, or the end of a scheduled one; calls_moved() hears how it ends. */
static void
start_move(SupervisorEnd *end, Call *call, const json_t *body)
{
	Move move = { .is_flush = call->kind == REST_DELETE_SWITCHOVER };
	MoveAnswer answer;

	call->deadline_ms = INT64_MAX; /* the host looks at the time */
	if (!move.is_flush && !move_read(&move, call->kind == REST_SWITCHOVER, body, &answer))
		call_end_move(call, &answer);
	else if (!host_move(end->host, call->id, &move, call->seconds))
		call_end_text(call, 503, "too many requests are in progress, try again later");
}

static void
start_failsafe(SupervisorEnd *end, Call *call, const json_t *body)
{
	const char *leader = json_string_value(json_object_get(body, "name"));

	call->deadline_ms = clock_now_ms() + FAILSAFE_MS;
	if (leader == NULL || leader[0] == '\0')
		call_end_text(call, 400, NULL);
	else if (!supervisor_end_ask_consent(end, call->id, body))
		call_end_text(call, 503,
					  host_is_driving(end->host)
						  ? "too many commands are in progress"
						  : "neither the worker nor the supervisor accepts commands at the moment");
}

static void
start_command(SupervisorEnd *end, Call *call, const json_t *body)
{
	const Settings *settings = host_settings(end->host);
	const ClusterView *view = host_view(end->host);
	RestResult result;
	bool is_right = true;

	if (call->kind == REST_RESTART)
		is_right = restart_check(&call->restart, body, settings, clock_wall_ms(), &result);
	else if (call->kind == REST_DELETE_RESTART)
		call->restart.command.kind = HA_COMMAND_FLUSH_RESTART;
	else if (view == NULL || !view->is_loaded || !host_store_is_reachable(end->host))
	{
		/* the leader to copy from may be gone by now */
		call_end_text(call, 503, "the DCS is unreachable");
		return;
	}
	else
		is_right = reinitialize_check(&call->restart, body, settings, view, &result);
	if (!is_right)
	{
		call_end(call, &result);
		return;
	}
	baton_say(end->host, 1, NULL, "received a REST API request: %s%s",
			  command_kind(call->restart.command.kind),
			  call->restart.command.is_scheduled ? " (scheduled)" : "");
	call->state = CALL_QUEUED;
	call->give_up_ms = clock_now_ms() + COMMAND_MS;
	call_give(end, call);
}

/*
 * How long a call may take until its answer is "unknown" (patroni/api.py,
 * poll_failover_result(); a restart: do_POST_restart()).
 */
int
rest_call_seconds(const Settings *settings, RestCall call, const json_t *body)
{
	int64_t seconds = settings == NULL ? 0 : settings->loop_wait_ms / 1000;

	if (seconds > 3600)
		seconds = 3600;
	seconds = 2 * (seconds > 10 ? seconds : 10);
	if (call == REST_RESTART && settings != NULL)
	{
		int64_t wanted;

		if (!value_to_int(json_object_get(body, "timeout"), "s", &wanted) || wanted <= 0)
			wanted = settings->primary_start_timeout_ms / 1000;
		seconds = wanted > 86400 ? 86400 : wanted > seconds ? wanted : seconds;
	}
	return (int) seconds;
}

/* RestOps.call: start what was asked for. */
void
calls_request(Calls *calls, RestCall kind, const json_t *body, RestCallDone done, void *arg)
{
	RestResult busy = { .status = 503,
						.text = "too many requests are in progress, try again later" };
	RestResult reloading = { .status = 202, .text = "reload scheduled" };
	RestResult shutting = { .status = 202, .text = "shutdown scheduled" };
	RestResult heard = { .status = 200, .text = "OK" };
	Call *call = NULL;

	if (kind == REST_RELOAD)
		kill(getpid(), SIGHUP);
	if (kind == REST_RELOAD || kind == REST_SIGTERM || kind == REST_MPP)
	{
		done(arg, kind == REST_RELOAD ? &reloading : kind == REST_SIGTERM ? &shutting : &heard);
		return;
	}
	for (int i = 0; call == NULL && i < CALLS_MAX; i++)
	{
		if (calls->items[i].state == CALL_FREE)
			call = &calls->items[i];
	}
	if (call == NULL)
	{
		done(arg, &busy);
		return;
	}
	memset(call, 0, sizeof(*call));
	call->state = CALL_WRITING;
	call->kind = kind;
	call->done = done;
	call->arg = arg;
	call->id = CHANNEL_CALL_BIT | ++calls->next_id;
	call->seconds = rest_call_seconds(host_settings(calls->end->host), kind, body);
	call->deadline_ms = clock_now_ms() + call->seconds * INT64_C(1000);
	if (kind == REST_PATCH_CONFIG || kind == REST_PUT_CONFIG)
		start_config(calls->end, call, body);
	else if (kind == REST_FAILSAFE)
		start_failsafe(calls->end, call, body);
	else if (kind == REST_RESTART || kind == REST_DELETE_RESTART || kind == REST_REINITIALIZE)
		start_command(calls->end, call, body);
	else
		start_move(calls->end, call, body);
}
