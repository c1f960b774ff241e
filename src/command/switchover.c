/*-------------------------------------------------------------------------
 *
 * switchover.c
 *      The steps of a switchover, a failover, or the deletion of a scheduled one:
 *      write the key "failover", which the leader acts on, and wait for the result.
 *
 * The checks and messages are in move.c.  The state is a Move, which REST fills
 * in; for SQL it is derived from the arguments.  REST waits in the supervisor,
 * through the whole switchover.  SQL is answered before the server stops.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "command/command.h"
#include "command/move.h"

static void
read_arguments(Move *move, const HaCommand *arguments)
{
	FailoverRequest *request = &move->request;

	move->is_flush = arguments->kind == HA_COMMAND_FLUSH_SWITCHOVER;
	move->is_switchover = arguments->kind == HA_COMMAND_SWITCHOVER;
	memcpy(request->leader, arguments->leader, sizeof(request->leader));
	memcpy(request->candidate, arguments->candidate, sizeof(request->candidate));
	request->is_scheduled = arguments->is_scheduled;
	if (arguments->is_scheduled)
		timestamp_to_text(arguments->scheduled_at_ms, request->scheduled_at);
}

/* The argument of switchover_to_site.  False: no member can have this site. */
static bool
read_site(FailoverRequest *request, const json_t *arguments, Answer *answer)
{
	const char *site = json_string_value(json_object_get(arguments, "site"));

	if (site == NULL ||
		snprintf(request->site, sizeof(request->site), "%s", site) < (int) sizeof(request->site))
		return true;
	answer_set(answer, ANSWER_INVALID, "argument \"site\" is too long", NULL, NULL);
	return false;
}

/* A failover to a member that the sync key does not name may lose commits. */
static void
warn_of_loss(Move *move, const CommandNode *node)
{
	const ClusterView *view = node->view;
	const char *name = move->request.candidate;
	const Member *member = cluster_find_member(view, name);
	Lsn position = member != NULL ? member->xlog_location : 0;
	Lsn newest = node->primary_lsn > view->status.optime ? node->primary_lsn : view->status.optime;
	char message[HA_TEXT_MAX];

	if (move->is_switchover || node->settings->synchronous_mode == SYNC_MODE_OFF ||
		!view->sync.exists ||
		(sync_names_member(&view->sync, name) && !sync_member_is_replaced(view, name)))
		return;
	snprintf(move->warning, sizeof(move->warning),
			 "; it is not a synchronous standby: %lld bytes of WAL or more may be lost, including "
			 "acknowledged commits",
			 (long long) (newest > position ? newest - position : 0));
	snprintf(message, sizeof(message), "failover to \"%.100s\"%s", name, move->warning);
	node->log(node->context, 2, message, NULL);
}

static void
log_request(const Move *move, const CommandNode *node, const char *reason)
{
	const FailoverRequest *request = &move->request;
	const char *quote = request->candidate[0] != '\0' ? "\"" : "";
	char message[HA_TEXT_MAX];

	snprintf(message, sizeof(message), "%s requested a %s%s to %s%.100s%s%s%s%s%.200s",
			 move->is_patronis ? "REST" : "SQL", request->is_scheduled ? "scheduled " : "",
			 move_name(move), quote,
			 request->candidate[0] != '\0' ? request->candidate : "the best candidate", quote,
			 request->is_scheduled ? " at " : "", request->scheduled_at,
			 reason[0] != '\0' ? ": " : "", reason);
	node->log(node->context, 1, message, NULL);
}

static CommandStep
check(Command *command, const CommandNode *node, Answer *answer)
{
	Move *move = command->state;

	if (!move->is_patronis)
		read_arguments(move, &command->request);
	if (!read_site(&move->request, command->arguments, answer))
		return COMMAND_END;
	if (!move_check(move, node->settings, node->is_dcs_reachable ? node->view : NULL, node->wall_ms,
					answer))
		return COMMAND_END;
	if (!move->is_flush)
	{
		warn_of_loss(move, node);
		log_request(move, node, command->request.reason);
	}
	command->value = failover_to_text(&move->request);
	command->write = (DcsRequest){
		.operation = move->request.version != 0 ? DCS_PUT : DCS_CREATE,
		.key = "failover",
		.value = command->value,
		.version = move->request.version,
	};
	if (command->value != NULL)
		return COMMAND_WRITE;
	move_fail(move, DCS_NOT_SENT, answer);
	return COMMAND_END;
}

static CommandStep
poll_view(Command *command, const CommandNode *node, Answer *answer)
{
	const Move *move = command->state;

	if (move_look(move, node->view, answer))
		return COMMAND_END;
	/* a session on the leader cannot wait for the end, because its server stops */
	if (move->is_patronis || (command->request.wait && !node->is_stepping_down))
		return COMMAND_WAIT;
	move_accept(move, answer);
	return COMMAND_END;
}

static CommandStep
replied(Command *command, const CommandNode *node, const DcsReply *reply, Answer *answer)
{
	Move *move = command->state;

	if (reply->outcome != DCS_DONE)
	{
		move_fail(move, reply->outcome, answer);
		return COMMAND_END;
	}
	move->version = reply->version;
	return poll_view(command, node, answer);
}

static void
time_out(Command *command, const CommandNode *node, Answer *answer)
{
	(void) node;
	move_time_out(command->state, (int) (command->timeout_ms / 1000), answer);
}

static bool
interrupt(Command *command, const CommandNode *node, Answer *answer)
{
	const Move *move = command->state;

	if (move->is_patronis && command->step != COMMAND_WRITE)
		return false;
	if (move->is_patronis)
		move_fail(move, DCS_UNKNOWN, answer);
	else if (command->step == COMMAND_WAIT && node->is_stepping_down)
		move_accept(move, answer);
	return true;
}

static void
report(const Command *command, const CommandNode *node, const Answer *answer)
{
	(void) command;
	node->event(node->context, "move",
				answer->outcome == ANSWER_OK ? "done: " : "refused: ", answer->message);
	if (answer->outcome != ANSWER_OK)
		node->log(node->context, 1, answer->message, answer->detail);
}

const CommandOps switchover_ops = {
	.first = COMMAND_CHECK,
	.state_size = sizeof(Move),
	.timeout_ms = 60000,
	.check = check,
	.replied = replied,
	.poll = poll_view,
	.time_out = time_out,
	.interrupt = interrupt,
	.report = report,
};
