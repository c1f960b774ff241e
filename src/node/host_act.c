/*-------------------------------------------------------------------------
 *
 * host_act.c
 *      Carries out what the engine wants, as far as it is not the home's business.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "node/heartbeat_link.h"
#include "node/host_internal.h"

/* A member that could not be asked is silent. */
static void
peer_is_silent(Host *host, const HaAction *action, bool is_vote)
{
	HostInput *input = queue_push(host, HA_INPUT_PEER);

	if (input == NULL)
		return;
	host_copy_text(input->peer.name, sizeof(input->peer.name), action->member);
	input->peer.round = action->round;
	input->peer.is_vote = is_vote;
	if (is_vote)
		return;
	input->peer.can_lead = true;
	input->peer.state = MEMBER_STATE_UNKNOWN;
}

/* Ask a member whether we may go on leading without the store. */
static void
ask_consent(Host *host, const HaAction *action)
{
	if (!peers_ask_consent(host->peers, action->member, action->url, action->text, action->round,
						   action->timeout_ms))
		peer_is_silent(host, action, true);
}

/* A promise is kept before it is answered: host_lose_baton() ends the step. */
static void
keep_promise(Host *host, const HaAction *action)
{
	if (action->ok)
		atomic_store(&host->page->made_ms, 0);
	else if (!lease_page_promise(host->page, host->generation, action->deadline_ms))
		host_lose_baton(host);
}

/* Whoever takes over either sees this, or host_step() stops before the key is written. */
static void
bind_node(Host *host, const HaAction *action)
{
	lease_page_raise(&host->page->voters_bound_ms, (uint64_t) action->deadline_ms);
	atomic_thread_fence(memory_order_seq_cst);
}

/* A process that was frozen here must not undo a later HA_BIND. */
static void
unbind_node(Host *host, const HaAction *action)
{
	uint64_t bound_ms = (uint64_t) action->deadline_ms;

	(void) atomic_compare_exchange_strong(&host->page->voters_bound_ms, &bound_ms, 0);
}

static void
ask_peer(Host *host, const HaAction *action)
{
	if (!peers_ask(host->peers, action->member, action->url, action->round,
				   action->timeout_ms > 0 ? action->timeout_ms : HOST_PEER_TIMEOUT))
		peer_is_silent(host, action, false);
}

/* Move the fence.  Only its opening and closing are news. */
static void
set_fence(Host *host, const HaAction *action)
{
	int64_t deadline_us = action->deadline_ms == HA_DEADLINE_NEVER ? LEASE_NEVER_US
						  : action->deadline_ms <= 0			   ? LEASE_CLOSED_US
																   : action->deadline_ms * 1000;
	uint64_t cycles = 0;
	bool was_open = lease_page_is_open(host->page);
	bool is_open;

	if (deadline_us != LEASE_NEVER_US && deadline_us != LEASE_CLOSED_US)
		cycles = cycle_clock_at(&host->cycles,
								ha_deadline_asked_ms(host->node, action->deadline_ms) * 1000,
								deadline_us);
	if (!lease_page_set_deadline(host->page, host->generation, deadline_us, cycles))
	{
		host_lose_baton(host);
		return;
	}
	is_open = lease_page_is_open(host->page);
	if (is_open != was_open)
	{
		char text[HA_REASON_MAX + 32];

		snprintf(text, sizeof(text), "%s%s%s",
				 is_open ? "writes are allowed" : "writes are rejected",
				 action->because[0] != '\0' ? ": " : "", action->because);
		host_event(host, "action", is_open ? "fence-open" : "fence-closed", text);
	}
}

/* A decision that recurs after one of these has changed is news again. */
static void
note_situation(Host *host)
{
	const ClusterView *view = dcs_view(host->dcs);
	char text[CLUSTER_NAME_MAX + 80];

	snprintf(text, sizeof(text), "%d %d %d %d %d %d %s", host->postgres.server == HA_SERVER_RUNNING,
			 host->postgres.is_in_recovery, host->postgres.hang[0] != '\0',
			 ha_has_lease(host->node), host->settings.is_paused, host->is_reachable,
			 view != NULL && view->has_leader ? view->leader : "");
	decision_log_situation(&host->decision_log, hash_text(text));
}

/* After each step: log the decision in force if it was held back and has lasted. */
void
host_log_held_decision(Host *host)
{
	const char *line =
		decision_log_due(&host->decision_log, clock_now_ms(), ha_decision(host->node)->rule);

	if (line != NULL)
		host_log(host, 1, line, NULL);
}

static void
log_decision(Host *host, const HaAction *action)
{
	char line[DECISION_LOG_LINE_MAX];
	int level;

	note_situation(host);
	level = decision_log_level(&host->decision_log, clock_now_ms(), action,
							   ha_decision(host->node)->rule);
	decision_log_line(action, line);
	if (host->ops.log != NULL)
		host->ops.log(host->ops.context, level, line,
					  action->detail[0] != '\0' ? action->detail : NULL,
					  action->hint[0] != '\0' ? action->hint : NULL);
	if (action->level > 0)
		host_event(host, "decision", action->rule, action->because);
}

/* The event of an action that matters to people; false: it does not. */
static bool
describe_action(const HaAction *action, char *text, size_t size)
{
	switch (action->kind)
	{
		case HA_ACQUIRE:
			snprintf(text, size, "try to acquire the leader lock");
			break;
		case HA_RELEASE:
			snprintf(text, size, "release the leader lock");
			break;
		case HA_YIELD:
			snprintf(text, size, "hand control to the supervisor");
			break;
		case HA_PROMOTE:
			snprintf(text, size, "promote");
			break;
		case HA_PLACE_HISTORY:
			snprintf(text, size, "reserve timeline %u", action->timeline);
			break;
		case HA_FOLLOW:
			snprintf(text, size,
					 action->url[0] == '\0' ? "stop following the upstream server"
											: "follow \"%.120s\"",
					 action->member);
			break;
		case HA_CREATE_SLOT:
			snprintf(text, size, "create replication slot \"%s\"", action->slot);
			break;
		case HA_DROP_SLOT:
			snprintf(text, size, "drop replication slot \"%s\"", action->slot);
			break;
		case HA_RESUME_REPLAY:
			snprintf(text, size, "resume WAL replay");
			break;
		case HA_SET_SYNC_NAMES:
			if (action->text == NULL)
				snprintf(text, size, "restore the configured synchronous_standby_names");
			else
				snprintf(text, size, "set synchronous_standby_names to \"%.150s\"", action->text);
			break;
		case HA_START_TASK:
			snprintf(text, size, "start task \"%s\"", ha_task_name(action->task));
			break;
		case HA_CANCEL_TASK:
			snprintf(text, size, "cancel the running task");
			break;
		case HA_CALLBACK:
			snprintf(text, size, "run callback \"%.60s\"", action->key);
			break;
		case HA_EXIT:
			snprintf(text, size, "exit with code %d", action->exit_code);
			break;
		default:
			return false;
	}
	return true;
}

static void
act_on_server(Host *host, const HaAction *action)
{
	char what[HA_REASON_MAX];
	char text[2 * HA_REASON_MAX + 8];

	if (describe_action(action, what, sizeof(what)))
	{
		snprintf(text, sizeof(text), "%s%s%s", what, action->because[0] != '\0' ? ": " : "",
				 action->because);
		host_event(host, "action", action->rule, text);
	}
	host->ops.act(host->ops.context, action);
}

/* Pass an HA_ANSWER action on to the command that waits for it. */
void
host_deliver_answer(Host *host, const HaAction *action)
{
	Answer answer;

	answer_from_action(&answer, action);
	host_command_answered(host, action->command_id, &answer);
}

static void
answer_command(Host *host, const HaAction *action)
{
	char text[HA_REASON_MAX];

	snprintf(text, sizeof(text), "%s: %.200s", action->ok ? "done" : "refused",
			 action->text != NULL ? action->text : action->because);
	host_event(host, "command", action->rule, text);
	host_deliver_answer(host, action);
}

/* Do what one action says. */
void
host_carry_out(Host *host, const HaAction *action)
{
	char what[HA_REASON_MAX];

	switch (action->kind)
	{
		case HA_ACQUIRE:
		case HA_RELEASE:
			if (describe_action(action, what, sizeof(what)))
				host_event(host, "action", action->rule, what);
			host_act_on_store(host, action);
			break;
		case HA_RENEW:
		case HA_PUT_MEMBER:
		case HA_DELETE_MEMBER:
		case HA_CREATE_KEY:
		case HA_PUT_KEY:
		case HA_DELETE_KEY:
			host_act_on_store(host, action);
			break;
		case HA_PUT_WITNESS:
			host_witness_put(host, action);
			break;
		case HA_ASK_PEER:
			ask_peer(host, action);
			break;
		case HA_ASK_CONSENT:
			ask_consent(host, action);
			break;
		case HA_PROMISE:
			keep_promise(host, action);
			break;
		case HA_HEARTBEAT:
		case HA_ASK_SILENCE:
			heartbeat_send(host, action);
			break;
		case HA_BIND:
			bind_node(host, action);
			break;
		case HA_UNBIND:
			unbind_node(host, action);
			break;
		case HA_FENCE:
			set_fence(host, action);
			break;
		case HA_LOG:
			log_decision(host, action);
			break;
		case HA_WAKE_AT:
			if (action->deadline_ms < host->wake_at_ms)
				host->wake_at_ms = action->deadline_ms;
			break;
		case HA_ANSWER:
			answer_command(host, action);
			break;
		default:
			act_on_server(host, action);
			break;
	}
}
