/*-------------------------------------------------------------------------
 *
 * worker_end.c
 *      The worker's end of a node: the order of its turn, and what it does with
 *      each message of its supervisor.
 *
 * Invariants:
 *  (1) Without a supervisor the worker goes on driving; it gives the baton only
 *      to one that is connected and takes its turns, except when it has to leave.
 *  (2) Who lost the baton says hello again: then the supervisor knows that it knows.
 *  (3) The engine begins with the server as it is then.
 *
 * When to look is decided in look.c; how to look, to carry out and to send is
 * the home's.  Its functions may take long jumps inside, never through here.
 *-------------------------------------------------------------------------
 */
#include "node/worker_end.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/version.h"
#include "node/baton.h"
#include "node/channel.h"
#include "node/host_internal.h"

#define ROUNDS_MAX			 16 /* of the engine and the hands, in one turn */
#define MESSAGES_MAX		 64 /* of the supervisor, likewise */
#define CONNECT_DELAY_MIN_MS 200
#define CONNECT_DELAY_MAX_MS 1000

/* ------------------------------------------------------------------------
 * The connection
 * ------------------------------------------------------------------------
 */

/* Try again at once. */
void
worker_end_disconnect(WorkerEnd *end)
{
	if (!end->is_connected)
		return;
	end->is_connected = false;
	end->ops->disconnect(end->context);
	end->connect_at_ms = clock_now_ms();
	end->connect_delay_ms = 0;
}

/* Tell the supervisor, if there is one; the reference is stolen. */
void
worker_end_send(WorkerEnd *end, json_t *message, const HaPostgres *postgres)
{
	if (message == NULL || !end->is_connected)
		json_decref(message);
	else if (!end->ops->send(end->context, message, postgres))
		worker_end_disconnect(end);
}

static void
say_hello(WorkerEnd *end)
{
	const LeasePage *page = end->host->page;

	worker_end_send(end,
					json_pack("{s:s, s:i, s:s, s:I, s:I, s:b}", "type", "hello", "protocol",
							  CHANNEL_PROTOCOL, "version", PATRONI_BGW_VERSION, "pid",
							  (json_int_t) atomic_load(&page->worker_pid), "generation",
							  (json_int_t) lease_page_generation(page), "has_baton",
							  baton_is_held(end->host)),
					NULL);
	end->look.has_told = false;
}

static void
connect_if_due(WorkerEnd *end)
{
	int64_t now_ms = clock_now_ms();
	int64_t delay_ms = end->connect_delay_ms;

	if (end->is_connected || now_ms < end->connect_at_ms)
		return;
	end->is_connected = end->ops->connect(end->context);
	if (end->is_connected)
	{
		say_hello(end);
		return;
	}
	if (delay_ms < CONNECT_DELAY_MIN_MS)
		delay_ms = CONNECT_DELAY_MIN_MS;
	end->connect_at_ms = now_ms + delay_ms;
	end->connect_delay_ms =
		2 * delay_ms < CONNECT_DELAY_MAX_MS ? 2 * delay_ms : CONNECT_DELAY_MAX_MS;
}

/* ------------------------------------------------------------------------
 * Looking and telling
 * ------------------------------------------------------------------------
 */

LookFacts
worker_end_facts(const WorkerEnd *end, int64_t now_ms)
{
	LookFacts facts = look_facts(&end->look, end->host, now_ms);

	facts.is_connected = end->is_connected;
	end->ops->add_facts(end->context, &facts);
	return facts;
}

/* Look at the server now.  False: could not, "look.now" is not worth telling. */
bool
worker_end_look(WorkerEnd *end)
{
	int64_t now_ms = clock_now_ms();
	LookFacts facts;

	if (!end->ops->see(end->context, false, now_ms))
		return false;
	facts = worker_end_facts(end, now_ms);
	if (look_wants_files(&end->look, &facts))
	{
		if (!end->ops->see(end->context, true, now_ms))
			return false;
		look_saw_files(&end->look, now_ms);
	}
	look_is_over(&end->look, end->host->page, now_ms);
	return true;
}

static void
look_and_tell(WorkerEnd *end)
{
	int64_t now_ms = clock_now_ms();
	LookFacts facts = worker_end_facts(end, now_ms);

	if (look_is_due(&end->look, &facts))
	{
		if (!worker_end_look(end))
			return;
		facts = worker_end_facts(end, now_ms);
	}
	if (look_is_news_for_engine(&end->look, &facts))
		host_postgres(end->host, &end->look.now);
	if (look_is_news_for_supervisor(&end->look, &facts))
	{
		worker_end_send(end, json_pack("{s:s}", "type", "state"), &end->look.now);
		look_told_supervisor(&end->look, now_ms);
	}
}

/* ------------------------------------------------------------------------
 * The baton
 * ------------------------------------------------------------------------
 */

/* Send the baton to the supervisor, if we have it: this process ends. */
void
worker_end_leave(WorkerEnd *end)
{
	worker_end_send(end, baton_pass(end->host, LEASE_HOLDER_SUPERVISOR), NULL);
}

/*
 * Give the baton to the supervisor.  Without one, or with one that hangs, it is
 * kept: a lease that is renewed is better than one that nobody cares for.
 */
bool
worker_end_yield(WorkerEnd *end, const char *why)
{
	const HostOps *home = &end->host->ops;
	char detail[HA_REASON_MAX + 80];

	if (!baton_is_held(end->host))
		return false;
	if (end->is_connected && !end->misses_supervisor)
	{
		end->has_said_so = false;
		host_log(end->host, 0, "handing the HA loop to the supervisor", why);
		worker_end_leave(end);
		return true;
	}
	snprintf(detail, sizeof(detail), "The supervisor %s, and is needed because %s.",
			 end->is_connected ? "is unreachable" : "is not connected",
			 why[0] != '\0' ? why : "no reason given");
	if (!end->has_said_so)
		home->log(home->context, 2, "could not hand the HA loop to the supervisor", detail,
				  "Start patroni_supervisor for this data directory, unless it restarts "
				  "automatically.");
	end->has_said_so = true;
	return false;
}

static void
got_baton(WorkerEnd *end, const json_t *message)
{
	uint32_t generation = baton_generation(message);
	const char *saved = json_string_value(json_object_get(message, "saved"));
	char detail[80];
	Error error;

	if (generation == 0 || generation != lease_page_generation(end->host->page))
	{
		/* the supervisor took it back from a worker that did not move: say that we do */
		end->host->has_lost_baton = true;
		snprintf(detail, sizeof(detail), "The lease page is at generation %u.",
				 lease_page_generation(end->host->page));
		baton_say(end->host, 1, detail,
				  "ignoring an outdated hand-over of the HA loop, generation %u", generation);
		return;
	}
	/* also what the supervisor wrote to files */
	end->look.files_are_stale = true;
	if (worker_end_look(end))
		host_postgres(end->host, &end->look.now);
	error_clear(&error);
	if (host_drive(end->host, generation, saved, &error))
	{
		baton_say(end->host, 0, NULL, "the worker runs the HA loop, generation %u", generation);
		return;
	}
	baton_say(end->host, 2, NULL, "could not take over the HA loop: %s", error.message);
	generation = lease_page_take(end->host->page, generation, LEASE_HOLDER_SUPERVISOR);
	if (generation != 0)
		worker_end_send(end, baton_message(generation, saved, true), NULL);
}

/*
 * A supervisor that is stopped during a pause leaves a primary that nobody manages, so that
 * another program can.  If none has when the pause ends, the standbys wait for this member to
 * confirm that its fence has a deadline again (ha/pause.c).
 */
static void
take_over_after_pause(WorkerEnd *end)
{
	Host *host = end->host;
	const ClusterView *view = end->is_connected || host->is_driving ? NULL : host_view(host);
	uint32_t generation;
	json_t *message;

	if (view == NULL || view->has_leader || host->settings.is_paused ||
		lease_page_deadline_us(host->page) != LEASE_NEVER_US ||
		strcmp(view->status.paused_leader, host->settings.name) != 0)
		return;
	generation =
		lease_page_take(host->page, lease_page_generation(host->page), LEASE_HOLDER_WORKER);
	if (generation == 0)
		return;
	host_log(host, 2, "the cluster was resumed while the supervisor of this primary is not running",
			 "The worker runs the HA loop until the supervisor is back.");
	message = baton_message(generation, NULL, false);
	got_baton(end, message);
	json_decref(message);
}

/* The supervisor wants the baton, maybe to shut down, which the engine must know. */
static void
got_give(WorkerEnd *end, const json_t *message)
{
	const char *reason = json_string_value(json_object_get(message, "reason"));
	HaCommand command;

	if (!baton_is_held(end->host))
		return;
	memset(&command, 0, sizeof(command));
	command.kind = HA_COMMAND_SHUTDOWN;
	if (json_object_get(message, "goal_command") != NULL && host_command(end->host, &command))
	{
		host_process(end->host, clock_now_ms());
		(void) end->ops->act(end->context);
	}
	worker_end_yield(end, reason != NULL ? reason : "the supervisor requested it");
}

/* ------------------------------------------------------------------------
 * Questions
 * ------------------------------------------------------------------------
 */

/* Recipient.done for a command of the supervisor, whose ID is the tag. */
static void
send_result(void *context, uint64_t id, const Answer *answer)
{
	json_t *message = answer_to_json(answer, "text");

	json_object_set_new(message, "type", json_string("result"));
	json_object_set_new(message, "id", json_integer((json_int_t) id));
	worker_end_send(context, message, NULL);
}

/* The supervisor passes on a REST request.  It repeats one that is answered "not ready". */
static void
got_command(WorkerEnd *end, const json_t *message, bool is_failsafe)
{
	const char *kind = json_string_value(json_object_get(message, "kind"));
	uint64_t id = (uint64_t) json_integer_value(json_object_get(message, "id"));
	Command command = { .ops = &ha_command_ops };
	Answer answer;
	Error error;

	if (is_failsafe)
		baton_failsafe_command(&command.request, message);
	if (!is_failsafe && !baton_is_held(end->host))
		answer_set(&answer, ANSWER_NOT_READY, "the worker is not running the HA loop", NULL, NULL);
	else if (!is_failsafe && !command_from_json(&command, kind != NULL ? kind : "",
												json_object_get(message, "arguments"), &error))
		answer_set(&answer, ANSWER_INVALID, error.message, NULL, NULL);
	else
	{
		command.recipient = (Recipient){ send_result, end, id };
		if (host_submit(end->host, &command) != 0)
			return;
		answer_set(&answer, ANSWER_NO_RESOURCES, "too many commands are in progress", NULL, NULL);
	}
	send_result(end, id, &answer);
}

static void
got_message(WorkerEnd *end, const json_t *message)
{
	const char *type = json_string_value(json_object_get(message, "type"));
	json_t *id = json_object_get(message, "id");

	if (strcmp(type, "baton") == 0)
		got_baton(end, message);
	else if (strcmp(type, "give") == 0)
		got_give(end, message);
	else if (strcmp(type, "command") == 0 || strcmp(type, "failsafe") == 0)
		got_command(end, message, strcmp(type, "failsafe") == 0);
	else if (strcmp(type, "ask") != 0)
		end->ops->got(end->context, type, message);
	else if (id != NULL && worker_end_look(end))
		worker_end_send(end, json_pack("{s:s, s:O}", "type", "answer", "id", id), &end->look.now);
}

/* ------------------------------------------------------------------------
 * A turn
 * ------------------------------------------------------------------------
 */

/* The supervisor sees by that whether we get on. */
static void
show_turn(const WorkerEnd *end)
{
	atomic_store_explicit(&end->host->page->worker_heartbeat_ms, clock_now_ms(),
						  memory_order_release);
}

/* Look and listen. */
void
worker_end_listen(WorkerEnd *end)
{
	bool is_closed = false;

	show_turn(end);
	connect_if_due(end);
	for (int i = 0; i < MESSAGES_MAX && end->is_connected; i++)
	{
		json_t *message = end->ops->receive(end->context, &is_closed);

		if (message == NULL)
			break;
		got_message(end, message);
		json_decref(message);
	}
	if (is_closed)
	{
		host_log(end->host, 1, "the supervisor closed the connection",
				 baton_is_held(end->host) ? "The worker continues to run the HA loop." : NULL);
		worker_end_disconnect(end);
	}
	else
		take_over_after_pause(end);
	look_and_tell(end);
}

/* Decide and carry out, as long as one leads to the other. */
void
worker_end_decide(WorkerEnd *end)
{
	for (int i = 0; i < ROUNDS_MAX; i++)
	{
		host_process(end->host, clock_now_ms());
		if (!end->ops->act(end->context))
			break;
		look_and_tell(end);
	}
	if (end->host->has_lost_baton)
	{
		end->host->has_lost_baton = false;
		baton_say(end->host, 1, NULL, "the supervisor took over the HA loop, generation %u",
				  lease_page_generation(end->host->page));
		worker_end_disconnect(end);
		connect_if_due(end);
	}
	show_turn(end);
}

/* How long the loop may sleep. */
int
worker_end_timeout_ms(const WorkerEnd *end, int64_t now_ms)
{
	LookFacts facts = worker_end_facts(end, now_ms);
	int64_t wait_ms = look_due_ms(&end->look, &facts) - now_ms;
	int host_ms = host_timeout_ms(end->host, now_ms);

	if (host_ms >= 0 && host_ms < wait_ms)
		wait_ms = host_ms;
	if (!end->is_connected && end->connect_at_ms - now_ms < wait_ms)
		wait_ms = end->connect_at_ms - now_ms;
	return wait_ms < 0 ? 0 : (int) wait_ms;
}
