/*-------------------------------------------------------------------------
 *
 * queue.c
 *      What waits for the engine: inputs in the order in which they came.
 *-------------------------------------------------------------------------
 */
#include <stddef.h>
#include <string.h>

#include "base/clock.h"
#include "node/host_internal.h"

/* How much of an entry is used: most kinds need far less than the largest. */
static size_t
input_size(HaInputKind kind)
{
	switch (kind)
	{
		case HA_INPUT_PEER:
			return offsetof(HostInput, peer) + sizeof(HaPeer);
		case HA_INPUT_COMMAND:
			return offsetof(HostInput, command) + sizeof(HaCommand);
		case HA_INPUT_REACHABLE:
		case HA_INPUT_WITNESS_REACHABLE:
		case HA_INPUT_REPLY:
		case HA_INPUT_TASK:
			return sizeof(HostInput);
		default:
			return offsetof(HostInput, text);
	}
}

/* A new entry at the end, zeroed; NULL when the queue is full. */
HostInput *
queue_push(Host *host, HaInputKind kind)
{
	HostInput *input;

	if (host->queue_count == HOST_QUEUE)
	{
		host_log(host, 2, "the event queue is full, dropping an event", NULL);
		return NULL;
	}
	input = &host->queue[(host->queue_first + host->queue_count) % HOST_QUEUE];
	host->queue_count++;
	memset(input, 0, input_size(kind));
	input->input.kind = kind;
	return input;
}

/* Why it is so; NULL: there is nothing to say. */
void
queue_set_text(HostInput *input, const char *text)
{
	input->has_text = text != NULL;
	host_copy_text(input->text, sizeof(input->text), text);
}

/* Take the first entry; false: the queue is empty. */
bool
queue_pop(Host *host, HostInput *input)
{
	const HostInput *first = &host->queue[host->queue_first];

	if (host->queue_count == 0)
		return false;
	memcpy(input, first, input_size(first->input.kind));
	host->queue_first = (host->queue_first + 1) % HOST_QUEUE;
	host->queue_count--;
	return true;
}

/* An entry that stands for all news of its kind: one is enough. */
void
queue_push_once(Host *host, HaInputKind kind, bool *is_queued)
{
	if (!*is_queued && queue_push(host, kind) != NULL)
		*is_queued = true;
}

/* Tell the engine whether the store can be reached. */
void
queue_push_reachable(Host *host, const char *reason)
{
	HostInput *input = queue_push(host, HA_INPUT_REACHABLE);

	if (input == NULL)
		return;
	input->input.reachable.is_reachable = host->is_reachable;
	queue_set_text(input, reason);
}

static HaOutcome
outcome_from_dcs(DcsOutcome outcome)
{
	switch (outcome)
	{
		case DCS_DONE:
			return HA_OUTCOME_DONE;
		case DCS_LOST_RACE:
			return HA_OUTCOME_LOST_RACE;
		case DCS_NOT_SENT:
			return HA_OUTCOME_NOT_SENT;
		case DCS_UNKNOWN:
			break;
	}
	return HA_OUTCOME_UNKNOWN;
}

/* The end of a request to the DCS or to the witness. */
void
queue_push_reply(Host *host, const DcsReply *reply)
{
	HostInput *input = queue_push(host, HA_INPUT_REPLY);

	if (input == NULL)
		return;
	input->input.reply.id = reply->id;
	input->input.reply.outcome = outcome_from_dcs(reply->outcome);
	input->input.reply.session_lost = reply->session_lost;
	input->input.reply.must_move_member = reply->must_move_member;
	input->input.reply.sent_at_ms = reply->sent_at_ms;
	input->input.reply.lease_ms = reply->lease_ms;
	input->input.reply.session_ms = reply->session_ms;
	input->input.reply.version = reply->version;
	if (reply->outcome == DCS_NOT_SENT || reply->outcome == DCS_UNKNOWN)
		queue_set_text(input, reply->error.message);
}

/* The end of a request that was never sent. */
void
queue_push_not_sent(Host *host, uint64_t request_id, const char *reason)
{
	HostInput *input = queue_push(host, HA_INPUT_REPLY);

	if (input == NULL)
		return;
	input->input.reply.id = request_id;
	input->input.reply.outcome = HA_OUTCOME_NOT_SENT;
	input->input.reply.sent_at_ms = clock_now_ms();
	queue_set_text(input, reason);
}

/* Forget all commands that wait, or all but these and the fact that the view changed. */
static void
queue_filter(Host *host, bool drops_commands)
{
	int count = host->queue_count;

	for (int i = 0; i < count; i++)
	{
		HostInput input;
		HostInput *again;

		if (!queue_pop(host, &input))
			break;
		if (drops_commands
				? input.input.kind == HA_INPUT_COMMAND
				: input.input.kind != HA_INPUT_COMMAND && input.input.kind != HA_INPUT_CLUSTER)
			continue;
		again = queue_push(host, input.input.kind);
		if (again != NULL)
			memcpy(again, &input, input_size(input.input.kind));
	}
}

/* Forget what waits, except commands and the fact that the view changed. */
void
queue_clear(Host *host)
{
	queue_filter(host, false);
	host->postgres_is_queued = false;
	host->tick_is_queued = false;
	host->witness.view_is_queued = false;
	host->ask_members_is_queued = false;
}

/* Forget the commands that the engine has not seen yet. */
void
queue_drop_commands(Host *host)
{
	queue_filter(host, true);
}
