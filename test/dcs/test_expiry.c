/*-------------------------------------------------------------------------
 *
 * test_expiry.c
 *      A dead leader's lock expires in a store without expiry although watches are cut or
 *      slow to open, the store is unreachable now and then, or other keys cannot be deleted.
 *      In virtual time.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <time.h>

#include <cmocka.h>

#include "dcs/link.h"
#include "dcs/memory_wire.h"

#define TTL_MS	 30000
#define RETRY_MS 10000
#define STEP_MS	 50

static int64_t now_ms;
static Dcs *dcs;
static Wire faulty_wire;
static int n_warnings;

typedef struct Faults
{
	int64_t cut_every_ms;	 /* watches end; 0 = never */
	int64_t outage_every_ms; /* the store is down for a second; 0 = never */
	bool is_down;
	int64_t list_ms;	 /* each of the two lists of a load or a watch takes this long */
	const char *refused; /* writes of this key are refused */
	const char *hanging; /* writes of this key are never answered */
} Faults;

static Faults faults;
static int64_t list_sent_ms;

int
clock_gettime(clockid_t clock, struct timespec *ts)
{
	(void) clock;
	ts->tv_sec = now_ms / 1000;
	ts->tv_nsec = now_ms % 1000 * 1000000;
	return 0;
}

static bool
is_write_of(const WireRequest *request, const char *key)
{
	return key != NULL && request->kind == WIRE_WRITE && strcmp(request->writes[0].key, key) == 0;
}

static bool
faulty_send(void *line, WireAttempt *attempt)
{
	WireKind kind = ((const WireRequest *) attempt->letter)->kind;

	if (kind == WIRE_LOAD || kind == WIRE_WATCH)
		list_sent_ms = now_ms;
	return memory_send(line, attempt);
}

/* False: the attempt stays as it is. */
static bool
faulty_answer(MemoryLine *line, MemoryTrip *trip)
{
	WireAttempt *attempt = trip->attempt;
	const WireRequest *request = attempt->letter;
	bool is_listing = trip->is_new && (request->kind == WIRE_LOAD || request->kind == WIRE_WATCH);
	WireAnswer failure = { .outcome = WIRE_NOT_SENT };

	if (faults.is_down || (faults.outage_every_ms > 0 && now_ms % faults.outage_every_ms < 1000))
		error_set(&failure.error, "connection refused");
	else if (!trip->is_new && faults.cut_every_ms > 0 && now_ms % faults.cut_every_ms == 0)
		error_set(&failure.error, "connection closed");
	else if (is_listing && attempt->timeout_ms > 0 && now_ms >= list_sent_ms + attempt->timeout_ms)
		error_set(&failure.error, "timeout");
	else if (is_write_of(request, faults.refused))
	{
		failure.outcome = WIRE_REFUSED;
		error_set(&failure.error, "denied by a webhook");
	}
	else if (is_write_of(request, faults.hanging) ||
			 (is_listing && now_ms < list_sent_ms + 2 * faults.list_ms) ||
			 (!trip->is_new && trip->told == memory.revision))
		return false;
	else
	{
		memory_answer(line, trip);
		return true;
	}
	memory_cancel(line, attempt);
	attempt->done(attempt, &failure);
	return true;
}

static void
faulty_process(void *opened, int64_t at_ms)
{
	MemoryLine *line = opened;
	MemoryTrip *trip = line->trips;

	(void) at_ms;
	while (trip != NULL)
		trip = faulty_answer(line, trip) ? line->trips : trip->next;
}

static void
count_warning(void *context, int level, const Error *message)
{
	(void) context;
	n_warnings += level == 2 && strstr(message->message, "denied by a webhook") != NULL;
}

/* Let "limit_ms" pass, or less if the key goes.  Returns the time that has passed. */
static int64_t
run_until_gone(const char *key, int64_t limit_ms)
{
	int64_t begin_ms = now_ms;

	while (memory_find(key) != NULL && now_ms - begin_ms < limit_ms)
	{
		now_ms += STEP_MS;
		dcs_process(dcs, now_ms);
	}
	return now_ms - begin_ms;
}

/* Three dead members, of which "z" has the leader lock, and a handle that has not read them yet. */
static int
set_up(void **state)
{
	DcsCallbacks callbacks = { .log = count_warning };
	DcsConfig config = { .driver = "memory",
						 .base = "/service/batman",
						 .hosts = { "memory" },
						 .n_hosts = 1,
						 .ttl_ms = TTL_MS,
						 .loop_wait_ms = 10000,
						 .retry_timeout_ms = RETRY_MS };
	Link *link;
	Error error;

	(void) state;
	now_ms = 1202000;
	faults = (Faults){ .is_down = false };
	n_warnings = 0;
	memory_write("sessions/a", "30000", NULL);
	memory_write("sessions/b", "30000", NULL);
	memory_write("sessions/z", "30000", NULL);
	memory_write("leader", "z", "z");
	assert_true(dcs_open(&dcs, &config, &callbacks, &error));
	faulty_wire = memory_wire;
	faulty_wire.send = faulty_send;
	faulty_wire.process = faulty_process;
	link = dcs->link;
	link->wire = &faulty_wire;
	link->features = WIRE_IS_SERIAL | WIRE_HAS_LISTS;
	return 0;
}

static int
tear_down(void **state)
{
	(void) state;
	dcs_close(dcs);
	memory_reset();
	return 0;
}

static void
assert_lock_expires(int64_t earliest_ms, int64_t latest_ms)
{
	assert_in_range(run_until_gone("leader", 20 * (int64_t) TTL_MS), earliest_ms, latest_ms);
}

static void
cut_watches_delay_nothing(void **state)
{
	(void) state;
	faults.cut_every_ms = 20000;
	assert_lock_expires(TTL_MS, TTL_MS + 1000);
}

static void
renewal_while_the_watch_is_cut_counts(void **state)
{
	(void) state;
	faults.list_ms = 9000;
	/* the load and the watch take 36 s, the watch is cut after 38 s, and opens after 56 s */
	(void) run_until_gone("leader", 38000 - STEP_MS);
	faults.cut_every_ms = 20000;
	(void) run_until_gone("leader", 5000);
	faults.cut_every_ms = 0;
	assert_int_equal(((Link *) dcs->link)->watch_state, WATCH_STARTING);
	memory_write("sessions/z", "30000", NULL);
	assert_lock_expires(TTL_MS, TTL_MS + 2 * RETRY_MS);
}

static void
leader_gets_a_whole_ttl_after_an_outage(void **state)
{
	(void) state;
	(void) run_until_gone("leader", TTL_MS / 2);
	faults.is_down = true;
	(void) run_until_gone("leader", TTL_MS);
	faults.is_down = false;
	assert_lock_expires(TTL_MS, TTL_MS + 2000);
}

static void
repeated_outages_prevent_no_failover(void **state)
{
	(void) state;
	faults.outage_every_ms = 20000;
	assert_lock_expires(TTL_MS, 2 * (int64_t) TTL_MS);
}

static void
each_list_may_take_retry_timeout(void **state)
{
	(void) state;
	faults.list_ms = RETRY_MS - 500;
	assert_lock_expires(TTL_MS, 2 * RETRY_MS + TTL_MS);
	assert_true(dcs_is_reachable(dcs));
}

static void
hanging_deletion_does_not_delay_the_lock(void **state)
{
	(void) state;
	faults.hanging = "sessions/a";
	assert_lock_expires(TTL_MS, TTL_MS + 1000);
}

static void
refused_deletion_blocks_no_other_key(void **state)
{
	(void) state;
	faults.refused = "sessions/a";
	assert_lock_expires(TTL_MS, TTL_MS + 1000);
	assert_int_equal(n_warnings, 1);
	assert_in_range(run_until_gone("sessions/b", TTL_MS), 0, TTL_MS / 2);

	/* it is tried again, without a warning each time */
	(void) run_until_gone("sessions/a", TTL_MS);
	n_warnings = 0;
	assert_int_equal(run_until_gone("sessions/a", TTL_MS), TTL_MS);
	assert_int_equal(n_warnings, 0);
	faults.refused = NULL;
	assert_in_range(run_until_gone("sessions/a", TTL_MS), 0, TTL_MS / 2);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(cut_watches_delay_nothing, set_up, tear_down),
		cmocka_unit_test_setup_teardown(renewal_while_the_watch_is_cut_counts, set_up, tear_down),
		cmocka_unit_test_setup_teardown(leader_gets_a_whole_ttl_after_an_outage, set_up, tear_down),
		cmocka_unit_test_setup_teardown(repeated_outages_prevent_no_failover, set_up, tear_down),
		cmocka_unit_test_setup_teardown(each_list_may_take_retry_timeout, set_up, tear_down),
		cmocka_unit_test_setup_teardown(hanging_deletion_does_not_delay_the_lock, set_up,
										tear_down),
		cmocka_unit_test_setup_teardown(refused_deletion_blocks_no_other_key, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
