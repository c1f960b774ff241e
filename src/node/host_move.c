/*-------------------------------------------------------------------------
 *
 * host_move.c
 *      Carries out what people ask for in SQL and over REST about who leads:
 *      writes the request to the store, waits for its end and answers.  What may
 *      be asked for, and all words, are in move.c.
 *
 * The request belongs to the cluster: its leader reads it and acts, so it needs
 * no baton.  In SQL, the answer is an HA_ANSWER action and comes before the
 * server stops, or this home ceases to drive.  REST is answered by the supervisor,
 * which stays through a whole switchover: HostOps.moved().
 *
 * Each one is answered once, by time alone if nothing else ends it.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "node/host_internal.h"

#define MOVE_TIMEOUT_MS 60000 /* a person waits, if no other time is given */

static void
answer_sql(Host *host, const HostMove *move, const MoveAnswer *answer, bool ok)
{
	const size_t size = sizeof(answer->message) + sizeof(move->warning);
	HaAction action;

	memset(&action, 0, sizeof(action));
	action.kind = HA_ANSWER;
	action.rule = "move";
	action.command_id = move->id;
	action.ok = ok;
	action.sqlstate = answer->sqlstate;
	host_copy_text(action.because, sizeof(action.because), answer->message);
	host_copy_text(action.detail, sizeof(action.detail), answer->detail);
	host_copy_text(action.hint, sizeof(action.hint), answer->hint);
	action.text = malloc(size);
	if (action.text != NULL)
		snprintf(action.text, size, "%s%s", answer->message, ok ? move->warning : "");
	host->ops.act(host->ops.context, &action);
	free(action.text);
}

/* It is over.  Who is told may ask for the next one at once. */
static void
end_move(Host *host, HostMove *move, const MoveAnswer *answer)
{
	const HostMove ended = *move;
	bool ok = strcmp(answer->sqlstate, "00000") == 0;
	char event[HA_REASON_MAX];

	memset(move, 0, sizeof(*move));
	host->n_moves--;
	snprintf(event, sizeof(event), "%s: %.200s", ok ? "done" : "refused", answer->message);
	host_event(host, "command", "move", event);
	if (!ok)
		host_log(host, 1, answer->message, answer->detail);
	if (ended.move.is_patronis)
		host->ops.moved(host->ops.context, ended.id, answer);
	else if (ended.id != 0)
		answer_sql(host, &ended, answer, ok);
}

/* A failover to a member that the sync key does not name: say what it may cost. */
static void
warn_of_loss(Host *host, HostMove *move, const ClusterView *view)
{
	const char *name = move->move.request.candidate;
	const Member *member = cluster_find_member(view, name);
	Lsn position = member != NULL ? member->xlog_location : 0;
	Lsn newest = view->status.optime;
	char message[HA_TEXT_MAX];

	if (move->move.is_switchover || host->settings.synchronous_mode == SYNC_MODE_OFF ||
		!view->sync.exists ||
		(sync_names_member(&view->sync, name) && !sync_member_is_replaced(view, name)))
		return;
	if (host->has_postgres && host->postgres.server == HA_SERVER_RUNNING &&
		!host->postgres.is_in_recovery && host->postgres.flush_lsn > newest)
		newest = host->postgres.flush_lsn;
	snprintf(move->warning, sizeof(move->warning),
			 "; it is not a synchronous standby: %lld bytes of WAL or more may be lost, including "
			 "acknowledged commits",
			 (long long) (newest > position ? newest - position : 0));
	snprintf(message, sizeof(message), "failover to \"%.100s\"%s", name, move->warning);
	host_log(host, 2, message, NULL);
}

static void
log_request(Host *host, const HostMove *move)
{
	const FailoverRequest *request = &move->move.request;
	const char *quote = request->candidate[0] != '\0' ? "\"" : "";
	char message[HA_TEXT_MAX];

	snprintf(message, sizeof(message), "%s requested a %s%s to %s%.100s%s%s%s%s%.200s",
			 move->move.is_patronis ? "REST" : "SQL", request->is_scheduled ? "scheduled " : "",
			 move_name(&move->move), quote,
			 request->candidate[0] != '\0' ? request->candidate : "the best candidate", quote,
			 request->is_scheduled ? " at " : "", request->scheduled_at,
			 move->reason[0] != '\0' ? ": " : "", move->reason);
	host_log(host, 1, message, NULL);
}

/* Check it and write the key. */
static void
begin_move(Host *host, HostMove *move)
{
	const ClusterView *view = host_store_is_reachable(host) ? host_view(host) : NULL;
	MoveAnswer answer;

	if (!move_check(&move->move, &host->settings, view, clock_wall_ms(), &answer))
	{
		end_move(host, move, &answer);
		return;
	}
	if (!move->move.is_flush && view != NULL)
	{
		warn_of_loss(host, move, view);
		log_request(host, move);
	}
	move->put_id = host->next_request_id++;
	move->state = HOST_MOVE_WRITING;
	if (!put_for_move(host, move->put_id, &move->move.request))
	{
		move_fail(&move->move, DCS_NOT_SENT, &answer);
		end_move(host, move, &answer);
	}
}

/* Does this node lead, and is it at the switchover, or not to be waited for any more? */
static bool
is_stopping(const Host *host)
{
	const ClusterView *view = host_view(host);

	return view != NULL && cluster_is_leader(view, host->settings.name) &&
		   (!host->is_driving || strcmp(ha_goal_name(host->node), "switchover") == 0);
}

static void
look_at_move(Host *host, HostMove *move)
{
	MoveAnswer answer;
	bool is_over = move_look(&move->move, host_view(host), &answer);

	/* in the leader's server the end cannot be waited for: it stops, and with it who waits */
	if (!is_over && !move->move.is_patronis && (!move->waits || is_stopping(host)))
	{
		move_accept(&move->move, &answer);
		is_over = true;
	}
	if (is_over)
		end_move(host, move, &answer);
}

/* The store's answer to the request. */
void
move_replied(Host *host, uint64_t put_id, const DcsReply *reply)
{
	HostMove *move = NULL;
	MoveAnswer answer;

	for (int i = 0; i < HOST_MOVES && move == NULL; i++)
		if (host->moves[i].state == HOST_MOVE_WRITING && host->moves[i].put_id == put_id)
			move = &host->moves[i];
	if (move == NULL)
		return; /* it took too long */
	if (reply->outcome != DCS_DONE)
	{
		move_fail(&move->move, reply->outcome, &answer);
		end_move(host, move, &answer);
		return;
	}
	move->move.version = reply->version;
	move->state = HOST_MOVE_WATCHING;
	look_at_move(host, move);
}

static HostMove *
find_free(Host *host)
{
	for (int i = 0; i < HOST_MOVES; i++)
	{
		if (host->moves[i].state != HOST_MOVE_FREE)
			continue;
		host->n_moves++;
		host->moves[i].state = HOST_MOVE_NEW;
		return &host->moves[i];
	}
	return NULL;
}

/* REST asks; see host.h. */
bool
host_move(Host *host, uint64_t id, const Move *asked, int seconds)
{
	HostMove *move = find_free(host);

	if (move == NULL)
		return false;
	move->id = id;
	move->move = *asked;
	move->move.is_patronis = true;
	move->seconds = seconds;
	move->deadline_ms = clock_now_ms() + seconds * INT64_C(1000);
	return true;
}

/* A command in SQL; false: too many wait, it will not be answered. */
bool
move_take(Host *host, const HaCommand *command)
{
	HostMove *move = find_free(host);
	FailoverRequest *request;

	if (move == NULL)
		return false;
	move->id = command->id;
	move->waits = command->wait;
	move->deadline_ms =
		clock_now_ms() + (command->timeout_ms > 0 ? command->timeout_ms : MOVE_TIMEOUT_MS);
	host_copy_text(move->reason, sizeof(move->reason), command->reason);
	move->move.is_flush = command->kind == HA_COMMAND_FLUSH_SWITCHOVER;
	move->move.is_switchover = command->kind == HA_COMMAND_SWITCHOVER;
	request = &move->move.request;
	host_copy_text(request->leader, sizeof(request->leader), command->leader);
	host_copy_text(request->candidate, sizeof(request->candidate), command->candidate);
	request->is_scheduled = command->is_scheduled;
	if (command->is_scheduled)
		timestamp_to_text(command->scheduled_at_ms, request->scheduled_at);
	return true;
}

/* Go on with all of them. */
void
move_process(Host *host, int64_t now_ms)
{
	for (int i = 0; i < HOST_MOVES && host->n_moves > 0; i++)
	{
		HostMove *move = &host->moves[i];
		MoveAnswer answer;

		if (move->state == HOST_MOVE_NEW)
			begin_move(host, move);
		else if (move->state == HOST_MOVE_WATCHING)
			look_at_move(host, move);
		if (move->state != HOST_MOVE_FREE && now_ms >= move->deadline_ms)
		{
			move_time_out(&move->move, move->seconds, &answer);
			end_move(host, move, &answer);
		}
	}
}

/* When move_process() must be called at the latest; INT64_MAX = never. */
int64_t
move_deadline_ms(const Host *host)
{
	int64_t deadline_ms = INT64_MAX;

	for (int i = 0; i < HOST_MOVES && host->n_moves > 0; i++)
	{
		const HostMove *move = &host->moves[i];

		if (move->state == HOST_MOVE_NEW)
			return 0;
		if (move->state != HOST_MOVE_FREE && move->deadline_ms < deadline_ms)
			deadline_ms = move->deadline_ms;
	}
	return deadline_ms;
}

/* This home stops driving: answer who waits for that, and whose write will not be heard of. */
void
move_give_up(Host *host, const char *reason)
{
	for (int i = 0; i < HOST_MOVES && host->n_moves > 0; i++)
	{
		HostMove *move = &host->moves[i];
		MoveAnswer answer = {
			.sqlstate = "57P03",
			.detail = "The command may still be executed; check the state of the cluster.",
			.hint = "",
		};

		if (move->state == HOST_MOVE_FREE ||
			(move->move.is_patronis && move->state != HOST_MOVE_WRITING))
			continue;
		if (move->move.is_patronis)
			move_fail(&move->move, DCS_UNKNOWN, &answer);
		else if (move->state == HOST_MOVE_WATCHING && is_stopping(host))
			move_accept(&move->move, &answer);
		else
			host_copy_text(answer.message, sizeof(answer.message), reason);
		end_move(host, move, &answer);
	}
}
