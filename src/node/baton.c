/*-------------------------------------------------------------------------
 *
 * baton.c
 *      Who drives the engine: the supervisor, or the worker inside the server.
 *
 * What the supervisor does, by the lease page:
 *
 *      page says     and                                   then
 *      NOBODY        -                                     take it
 *      SUPERVISOR    we do not drive                       take it
 *      WORKER        no postmaster, or its socket closed   take it
 *      WORKER        no turn of it for max(ttl/2, 1 s)     take it
 *      WORKER        asked for it, 2 s without an answer   take it
 *      SUPERVISOR    the worker said hello, the server     give it
 *                    runs, the engine needs no task
 *
 * Invariants:
 *  (1) A home drives only under a generation that it took or was given, and only
 *      while the page shows it (host_drive.c sees to the second).
 *  (2) A worker that lost the baton gets it back only after a new hello, or
 *      after it has given the old one back: then it knows that it had lost it.
 *  (3) Taking the baton never moves the fence.
 *  (4) A worker that refused the baton is not offered it again before there
 *      is something new: a hello, or another configuration.
 *
 * What the worker does for its part is in worker_end.c.
 *-------------------------------------------------------------------------
 */
#include "node/baton.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "node/channel.h"
#include "node/host_internal.h"

#define CHECK_MS		100	 /* how often a silent worker is looked for, when something goes on */
#define PATIENCE_MS		5000 /* with a worker, before there are settings */
#define PATIENCE_MIN_MS 1000
#define AWAKE_MS		2500 /* a worker whose last turn is older sees nothing */
#define GIVE_TIMEOUT_MS 2000 /* a worker that was asked for the baton has that long */

static LeaseHolder
holder_of(const LeasePage *page)
{
	return (LeaseHolder) atomic_load_explicit(&page->holder, memory_order_acquire);
}

/* For how long has the worker not taken a turn? */
static int64_t
silence_ms(const LeasePage *page, int64_t now_ms)
{
	return now_ms - atomic_load_explicit(&page->worker_heartbeat_ms, memory_order_acquire);
}

bool
baton_is_held(const Host *host)
{
	return host->is_driving && lease_page_generation(host->page) == host->generation;
}

/* Does the worker take its turns, so that what it says of the server is news? */
bool
baton_worker_sees(const LeasePage *page, int64_t now_ms)
{
	return silence_ms(page, now_ms) <= AWAKE_MS;
}

/*
 * The message "baton": the receiver drives from now on, the page says so already.
 * "is_refused": the worker was given it, and could not drive.
 */
json_t *
baton_message(uint32_t generation, const char *saved, bool is_refused)
{
	json_t *message = json_pack("{s:s, s:I, s:s?}", "type", "baton", "generation",
								(json_int_t) generation, "saved", saved);

	if (message != NULL && is_refused)
		json_object_set_new(message, "refused", json_true());
	return message;
}

/* 0: there is none that can be. */
uint32_t
baton_generation(const json_t *message)
{
	json_int_t generation = json_integer_value(json_object_get(message, "generation"));

	return generation > 0 && generation <= UINT32_MAX ? (uint32_t) generation : 0;
}

/*
 * Stop driving and make the other home the holder.  Returns the message for it;
 * NULL: we did not drive, or no longer.
 */
json_t *
baton_pass(Host *host, LeaseHolder to)
{
	char *saved = host_rest(host);
	uint32_t generation = saved == NULL ? 0 : lease_page_take(host->page, host->generation, to);
	json_t *message = generation == 0 ? NULL : baton_message(generation, saved, false);

	free(saved);
	return message;
}

/*
 * POST /failsafe as a command for the engine: the request's body, or how the
 * supervisor passes it on.  Patroni's has neither "member" nor "ttl_ms".
 */
void
baton_failsafe_command(HaCommand *command, const json_t *body)
{
	json_int_t ttl_ms = json_integer_value(json_object_get(body, "ttl_ms"));

	memset(command, 0, sizeof(*command));
	command->kind = HA_COMMAND_FAILSAFE;
	command->id = (uint64_t) json_integer_value(json_object_get(body, "id"));
	command->timeout_ms = ttl_ms > 0 ? ttl_ms : 0;
	command->slots = json_object_get(body, "slots");
	host_copy_text(command->leader, sizeof(command->leader),
				   json_string_value(json_object_get(body, "name")));
	host_copy_text(command->member, sizeof(command->member),
				   json_string_value(json_object_get(body, "member")));
}

/* Say it in the home's log, as HostOps.log. */
void
baton_say(const Host *host, int level, const char *detail, const char *format, ...)
{
	char text[HA_TEXT_MAX];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	host_log(host, level, text, detail);
}

/* ------------------------------------------------------------------------
 * The supervisor's end
 * ------------------------------------------------------------------------
 */

/* What host and page know; the supervisor adds the rest. */
BatonFacts
baton_facts(const Host *host, int64_t now_ms)
{
	const Settings *settings = host_settings(host);
	const LeasePage *page = host->page;
	BatonFacts facts = { .now_ms = now_ms };

	facts.holder = holder_of(page);
	facts.is_driving = host->is_driving;
	facts.wants_supervisor = host->is_driving && ha_wants_supervisor(host->node);
	facts.silent_ms = silence_ms(page, now_ms);
	facts.patience_ms = settings == NULL ? PATIENCE_MS : settings->ttl_ms / 2;
	if (facts.patience_ms < PATIENCE_MIN_MS)
		facts.patience_ms = PATIENCE_MIN_MS;
	facts.rest_ms = host_idle_interval_ms(host, CHECK_MS);
	return facts;
}

static BatonVerdict
take_it(const char *because)
{
	return (BatonVerdict){ .step = BATON_TAKE, .because = because };
}

/* All that shows at once; asked in each turn of the loop. */
BatonVerdict
baton_watch_turn(const BatonWatch *watch, const BatonFacts *facts)
{
	BatonVerdict leave = { .step = BATON_LEAVE };

	if (facts->is_driving && facts->is_connected && watch->may_give && facts->has_server &&
		!facts->is_busy && !facts->wants_supervisor)
		return (BatonVerdict){ .step = BATON_GIVE };
	if (facts->is_driving || facts->holder != LEASE_HOLDER_WORKER)
		return leave;
	if (!facts->has_server)
		return (BatonVerdict){ .step = BATON_TAKE,
							   .because = "PostgreSQL is not running.",
							   .is_routine = true };
	if (!facts->is_connected && watch->worker_drives)
		return take_it("The worker has exited.");
	return leave;
}

/*
 * What shows by time alone: a frozen worker, a baton that nobody drives with,
 * a worker that does not give what it was asked for.
 */
BatonVerdict
baton_watch_check(BatonWatch *watch, const BatonFacts *facts)
{
	BatonVerdict verdict = { .step = BATON_LEAVE };

	if (!facts->is_driving && facts->holder != LEASE_HOLDER_WORKER)
		verdict = take_it("No process was running the HA loop.");
	else if (!facts->is_driving && facts->silent_ms > facts->patience_ms)
		verdict = take_it("The worker has stalled.");
	else if (!facts->is_driving && watch->give_deadline_ms != 0 &&
			 facts->now_ms >= watch->give_deadline_ms)
		verdict = take_it("The worker did not hand over control when requested.");

	/* once may be this process, which has just been woken up itself */
	watch->stale_checks = verdict.step == BATON_TAKE ? watch->stale_checks + 1 : 0;
	if (watch->stale_checks < 2)
		verdict.step = BATON_LEAVE;
	return verdict;
}

/*
 * How often to check.  Who watches a worker that takes its turns can do it half
 * as often as that looks itself: it is long before ttl/2 that the worker is missed.
 * "is_calm": nothing else wants to be looked at with the same timer.
 */
int64_t
baton_watch_interval_ms(const BatonWatch *watch, const BatonFacts *facts, bool is_calm)
{
	bool is_idle = is_calm && !facts->is_driving && facts->is_connected &&
				   facts->silent_ms <= AWAKE_MS && watch->stale_checks == 0 &&
				   watch->give_deadline_ms == 0;

	return facts->rest_ms > CHECK_MS && is_idle ? 2 * facts->rest_ms : CHECK_MS;
}

/*
 * Take the baton from whoever has it.  Returns the generation to drive under; 0:
 * somebody was faster.
 */
uint32_t
baton_watch_take(BatonWatch *watch, LeasePage *page)
{
	bool was_workers = holder_of(page) == LEASE_HOLDER_WORKER;
	uint32_t generation =
		lease_page_take(page, lease_page_generation(page), LEASE_HOLDER_SUPERVISOR);

	/* else this one knows that it does not have it: another one gave it back before it left */
	if (generation != 0 && was_workers)
		watch->may_give = false;
	return generation;
}

/* Get the baton back; true: the worker is to be asked for it now. */
static bool
want_back(BatonWatch *watch, const BatonFacts *facts)
{
	if (watch->give_deadline_ms != 0)
		return false;
	watch->give_deadline_ms = facts->now_ms + GIVE_TIMEOUT_MS;
	return facts->is_connected && facts->holder == LEASE_HOLDER_WORKER;
}

/*
 * The supervisor was told to stop, which is for the engine to do: in each turn.
 * True: ask the worker for the baton now; it gives its engine the command
 * "shutdown" first.  When that does not help the baton is taken from it.
 */
bool
baton_watch_stop(BatonWatch *watch, Host *host, const BatonFacts *facts)
{
	HaCommand command;

	if (!facts->is_driving)
	{
		watch->knows_shutdown = false;
		return want_back(watch, facts);
	}
	if (watch->knows_shutdown)
		return false;
	memset(&command, 0, sizeof(command));
	command.kind = HA_COMMAND_SHUTDOWN;
	host_copy_text(command.reason, sizeof(command.reason),
				   "the supervisor received a shutdown request");
	watch->knows_shutdown = ha_goal(host->node) == HA_GOAL_SHUTDOWN || host_command(host, &command);
	return false;
}

/*
 * A worker said hello.  If it has the baton it drives, and goes on.  If another
 * one had it, that one is gone: returns the generation to drive under, else 0.
 */
uint32_t
baton_watch_hello(BatonWatch *watch, LeasePage *page, const json_t *hello)
{
	uint32_t generation = 0;

	if (holder_of(page) == LEASE_HOLDER_WORKER)
	{
		if (json_is_true(json_object_get(hello, "has_baton")) &&
			baton_generation(hello) == lease_page_generation(page))
			watch->worker_drives = true;
		else
			generation = baton_watch_take(watch, page);
	}
	watch->may_give = true;
	return generation;
}

/*
 * The worker gave the baton back; it stays connected, and may have it again when
 * the work is done.  False: that baton is not current, and is nobody's.
 */
bool
baton_watch_returned(BatonWatch *watch, const LeasePage *page, const json_t *message)
{
	watch->was_refused = json_is_true(json_object_get(message, "refused"));
	watch->may_give = !watch->was_refused;
	return baton_generation(message) == lease_page_generation(page) &&
		   holder_of(page) == LEASE_HOLDER_SUPERVISOR;
}

/* The worker was sent a configuration: maybe it can drive with this one. */
void
baton_watch_configured(BatonWatch *watch)
{
	if (watch->was_refused)
		watch->may_give = true;
	watch->was_refused = false;
}
