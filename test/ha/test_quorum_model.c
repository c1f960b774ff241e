/*-------------------------------------------------------------------------
 *
 * test_quorum_model.c
 *      Runs src/ha/quorum_lease.c in every order of a bounded number of events, and checks
 *      that the primary's fence is closed whenever another member may lead.
 *
 * The model has a primary, two other voters, a member that surveys them, and a DCS with the
 * key "voters" and the leader key.  Heartbeats, their responses and writes are delayed or lost,
 * the primary reads old versions of the key, its process dies, and voters restart.  It switches
 * the lease on and off and changes the voters whenever the rules allow it.
 *
 * All clocks tick together.  Drift is left to the last test and to the simulator.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "ha/quorum_lease.h"

#define START	   10
#define TIMEOUT	   2 /* ticks; the DCS lease is as long */
#define KEYS_MAX   7
#define WRITES_MAX 3
#define TABLE_SIZE (1 << 23)

/* How many events of each kind may still happen. */
typedef struct Budget
{
	int8_t ticks;
	int8_t heartbeats;
	int8_t writes;
	int8_t renewals;
	int8_t crashes;
	int8_t restarts;
} Budget;

typedef struct Key
{
	int8_t state;
	int8_t number; /* 0 in a write that is not in flight */
	int8_t serial;
	int8_t others;
} Key;

typedef struct World
{
	QuorumLease lease;
	Budget left;
	int8_t now;
	int8_t fence;
	int8_t page_bound;
	int8_t dcs_lease; /* as the primary counts it */
	int8_t expiry;	  /* of the leader key; 0 once it is deleted */
	bool has_view;
	int8_t heard[3];  /* 0 is the primary's node */
	int8_t sent[3];	  /* the heartbeat in flight to a voter, or its response; 0 = none */
	int8_t silent[3]; /* in the response; -1 = it is still the heartbeat */
	int8_t n_keys;
	Key keys[KEYS_MAX]; /* all values so far */
	Key in_flight[WRITES_MAX];
	int8_t survey_from[3];
	int8_t survey_to[3];
	bool is_proven;
} World;

static uint64_t *table;
static long n_states;
static long n_takeovers; /* before the DCS lease had expired */
static long n_outlasting;
static long n_resumed;

static void explore(const World *world);

static bool
is_new(const World *world)
{
	uint64_t words[sizeof(World) / 8];
	uint64_t hash = 0;
	size_t at;

	memcpy(words, world, sizeof(words));
	for (size_t i = 0; i < sizeof(words) / 8; i++)
	{
		hash = (hash ^ words[i]) * UINT64_C(0x9E3779B97F4A7C15);
		hash ^= hash >> 29;
	}
	for (at = hash % TABLE_SIZE; table[at] != 0; at = (at + 1) % TABLE_SIZE)
		if (table[at] == (hash | 1))
			return false;
	table[at] = hash | 1;
	if (++n_states > TABLE_SIZE * 3 / 4)
		fail_msg("too many states");
	return true;
}

static const Key *
current(const World *world)
{
	return &world->keys[world->n_keys - 1];
}

static void
put(World *world, Key key)
{
	world->keys[world->n_keys++] = key;
	world->is_proven = false;
	memset(world->survey_from, 0, sizeof(world->survey_from));
	memset(world->survey_to, 0, sizeof(world->survey_to));
	memset(world->in_flight, 0, sizeof(world->in_flight)); /* they would fail their comparison */
}

/* The end of a step of the primary.  A new process leaves the fence alone until it has a view. */
static void
step(World *world)
{
	quorum_advance(&world->lease, world->now);
	if (world->has_view)
	{
		world->fence = (int8_t) quorum_fence_ms(&world->lease, world->dcs_lease);
		world->page_bound = (int8_t) world->lease.bound_ms;
	}
	explore(world);
}

static void
try_heartbeats(const World *world)
{
	World next = *world;

	if (world->left.heartbeats > 0 && world->heard[0] != world->now)
	{
		next.left.heartbeats--;
		next.heard[0] = next.sent[1] = next.sent[2] = world->now;
		next.silent[1] = next.silent[2] = -1;
		explore(&next);
	}
	for (int i = 1; i <= 2; i++)
	{
		next = *world;
		if (world->sent[i] == 0)
			continue;
		if (world->silent[i] < 0)
		{
			/* 0 also stands for a heartbeat that is followed closely by another */
			next.silent[i] = 0;
			next.heard[i] = world->now;
			explore(&next);
			continue;
		}
		quorum_answered(&next.lease, i - 1, world->sent[i], world->silent[i], world->now);
		next.sent[i] = 0;
		step(&next);
	}
}

static void
try_writes(const World *world)
{
	/* no other voter is the idle key */
	for (uint32_t others = 0; others <= 3 && world->left.writes > 0 && world->has_view; others++)
	{
		World next = *world;
		QuorumKey key = { .state = others != 0 ? VOTERS_ACTIVE : VOTERS_IDLE,
						  .timeout_ms = TIMEOUT,
						  .others = others };

		if ((others == 0 && world->lease.mode == QUORUM_DCS) ||
			!quorum_write(&next.lease, key, world->now))
			continue;
		next.left.writes--;
		if (next.lease.next.number == world->n_keys)
			next.in_flight[next.left.writes] =
				(Key){ (int8_t) key.state, world->n_keys, world->now, (int8_t) others };
		step(&next);
	}
	for (int i = 0; i < WRITES_MAX; i++)
	{
		World next = *world;

		if (world->in_flight[i].number == 0)
			continue;
		put(&next, world->in_flight[i]);
		explore(&next);
	}
}

static void
try_reads(const World *world)
{
	for (int i = world->has_view ? (int) world->lease.key.number + 1 : 0; i < world->n_keys; i++)
	{
		World next = *world;
		QuorumKey key = { .state = (VotersState) world->keys[i].state,
						  .number = i,
						  .serial = world->keys[i].serial,
						  .timeout_ms = TIMEOUT };

		/* a watch that shows the idle key after an ended one has shown the deletion too */
		for (int k = 1; k < i; k++)
			if (world->keys[k].state == VOTERS_ENDED)
				next.dcs_lease = 0;
		next.has_view = true;
		quorum_key_seen(&next.lease, &key, next.dcs_lease, world->now);
		if (!world->has_view)
		{
			quorum_resume(&next.lease, (uint32_t) world->keys[i].others, world->fence, world->now);
			n_resumed += next.lease.mode == QUORUM_HEARTBEATS;
		}
		step(&next);
	}
}

/* Questions take no time here; see questions_may_be_slow(). */
static void
try_survey(const World *world)
{
	const Key *key = current(world);
	int n_voters = key->others == 3 ? 3 : 2;

	for (int i = 0; i < n_voters; i++)
	{
		World next = *world;
		QuorumSurvey survey = { 0 };
		int node = i == 1 && key->others == 2 ? 2 : i;

		if (world->now - world->heard[node] < 1)
			continue;
		for (int k = 0; k < n_voters; k++)
		{
			survey.from_ms[k] = (int64_t) world->survey_from[k];
			survey.to_ms[k] = (int64_t) world->survey_to[k];
		}
		quorum_survey_note(&survey, i, TIMEOUT, world->now, world->now - world->heard[node],
						   world->now);
		next.survey_from[i] = (int8_t) survey.from_ms[i];
		next.survey_to[i] = (int8_t) survey.to_ms[i];
		if (quorum_survey_proves_lapse(&survey, n_voters))
		{
			memset(next.survey_from, 0, sizeof(next.survey_from));
			memset(next.survey_to, 0, sizeof(next.survey_to));
			next.is_proven = true;
		}
		explore(&next);
	}
}

static void
try_takeover(const World *world)
{
	World next = *world;
	Key key = *current(world);

	key.number++;
	if (key.state == VOTERS_ACTIVE && !world->is_proven)
		try_survey(world);
	else if (key.state == VOTERS_ACTIVE)
	{
		key.state = VOTERS_ENDED;
		put(&next, key);
		explore(&next);
	}
	else if (key.state == VOTERS_ENDED)
	{
		n_takeovers += world->now < world->expiry;
		next.expiry = 0;
		put(&next, (Key){ .state = VOTERS_IDLE, .number = key.number });
		explore(&next);
	}
}

static void
try_others(const World *world)
{
	World next = *world;

	if (world->left.ticks > 0)
	{
		next.left.ticks--;
		next.now++;
		explore(&next);
	}
	next = *world;
	if (world->left.renewals > 0 && world->now < world->expiry &&
		world->dcs_lease < world->now + TIMEOUT)
	{
		next.left.renewals--;
		next.dcs_lease = next.expiry = (int8_t) (world->now + TIMEOUT);
		step(&next);
	}
	next = *world;
	if (world->left.crashes > 0)
	{
		next.left.crashes--;
		memset(&next.lease, 0, sizeof(next.lease));
		quorum_inherit(&next.lease, world->page_bound);
		next.dcs_lease = next.sent[1] = next.sent[2] = 0;
		next.has_view = false;
		explore(&next);
	}
	next = *world;
	if (world->left.restarts > 0)
	{
		next.left.restarts--;
		next.heard[1] = world->now;
		explore(&next);
	}
}

static void
explore(const World *world)
{
	VotersState state = (VotersState) current(world)->state;
	bool is_open = world->now < world->fence;

	if (!is_new(world))
		return;
	if (is_open && state == VOTERS_ENDED)
		fail_msg("the fence is open after the lease was ended");
	if (is_open && state == VOTERS_IDLE && world->now >= world->expiry)
		fail_msg("the fence is open while another member can acquire the leader key");
	n_outlasting += is_open && world->now >= world->expiry;
	try_heartbeats(world);
	try_writes(world);
	try_reads(world);
	try_takeover(world);
	try_others(world);
}

/* From a primary with a DCS lease, whose first heartbeat both voters have accepted. */
static void
check_model(Budget budget)
{
	World world;

	memset(&world, 0, sizeof(world));
	world.left = budget;
	world.now = world.heard[0] = world.heard[1] = world.heard[2] = START;
	world.lease.answered_ms[0] = world.lease.answered_ms[1] = START;
	world.dcs_lease = world.expiry = world.fence = START + TIMEOUT;
	world.has_view = true;
	world.n_keys = 1;
	table = calloc(TABLE_SIZE, sizeof(table[0]));
	assert_non_null(table);
	n_states = n_takeovers = n_outlasting = n_resumed = 0;
	explore(&world);
	free(table);
	print_message("%ld states\n", n_states);
	assert_true(n_takeovers > 0 && n_outlasting > 0);
	assert_true(n_resumed > 0 || budget.crashes == 0);
}

static void
heartbeats_are_late_and_voters_restart(void **state)
{
	(void) state;
	check_model((Budget){ .ticks = 4, .heartbeats = 2, .writes = 1, .renewals = 1, .restarts = 1 });
}

static void
voters_change_and_the_primary_falls_back(void **state)
{
	(void) state;
	check_model((Budget){ .ticks = 3, .heartbeats = 2, .writes = 2, .renewals = 1 });
}

static void
the_primarys_process_dies(void **state)
{
	(void) state;
	check_model((Budget){ .ticks = 3, .heartbeats = 1, .writes = 2, .renewals = 1, .crashes = 1 });
}

/* For every size, a set of voters proves a lapse exactly if the rest cannot renew the lease. */
static void
majorities_overlap(void **state)
{
	(void) state;
	for (int n_others = 1; n_others <= QUORUM_OTHERS_MAX; n_others++)
		for (uint32_t silent = 0; silent < UINT32_C(1) << n_others; silent++)
		{
			QuorumKey key = { .timeout_ms = 1000, .others = (UINT32_C(1) << n_others) - 1 };
			QuorumLease lease = { 0 };
			QuorumSurvey survey = { 0 };

			for (int i = 0; i < n_others; i++)
				if ((silent >> i & 1) != 0)
					quorum_survey_note(&survey, i + 1, 1000, 5000, 1000, 5000);
				else
					quorum_answered(&lease, i, 5000, 0, 5000);
			assert_int_equal(quorum_survey_proves_lapse(&survey, n_others + 1),
							 quorum_deadline_ms(&lease, &key) == 0);
		}
}

/*
 * A heartbeat is sent and accepted at 0, and its fence is counted by a clock that is 4% slow.
 * The voter's clock is 4% fast, and the asker's 4% slow.  However long the question and the
 * response take, no instant before the fence closes is taken for silence.
 */
static void
questions_may_be_slow(void **state)
{
	const QuorumKey key = { .timeout_ms = 1000, .others = 1 };
	const QuorumLease lease = { .answered_ms = { 1 } };
	int64_t closes_ms = (quorum_deadline_ms(&lease, &key) - 1) * 100 / 96;
	int n_noted = 0;

	(void) state;
	for (int64_t sent_ms = 10; sent_ms < 3000; sent_ms += 10)
		for (int64_t read_ms = sent_ms; read_ms < 9000; read_ms += 10)
		{
			QuorumSurvey survey = { 0 };

			quorum_survey_note(&survey, 1, 1000, sent_ms * 96 / 100, read_ms * 104 / 100,
							   read_ms * 96 / 100);
			n_noted += survey.to_ms[1] != 0;
			if (survey.to_ms[1] != 0 && survey.from_ms[1] * 100 / 96 < closes_ms)
				fail_msg("asked at %d, read at %d", (int) sent_ms, (int) read_ms);
		}
	assert_true(n_noted > 0);
}

/* The primary's clock stood still while the voters heard nothing: they do not renew its lease. */
static void
stopped_clock_ends_the_lease(void **state)
{
	QuorumLease lease = { .mode = QUORUM_HEARTBEATS,
						  .key = { .state = VOTERS_ACTIVE, .timeout_ms = 1000, .others = 3 },
						  .until_ms = 5900 };

	(void) state;
	for (int64_t now_ms = 5250; now_ms <= 7000; now_ms += 250)
		for (int i = 0; i < 2; i++)
			quorum_answered(&lease, i, now_ms, now_ms == 5250 ? 60000 : 250, now_ms);
	assert_int_equal(quorum_fence_ms(&lease, INT64_MAX), 0);
	assert_int_equal(lease.until_ms, 5900);
}

/* The idle key may still be written, and the fence must then be within the DCS lease. */
static void
lease_is_not_resumed_after_an_idle_key_was_sent(void **state)
{
	const QuorumKey key = { .state = VOTERS_ACTIVE, .number = 3, .serial = 9, .timeout_ms = 1000 };

	(void) state;
	for (int is_sent = 0; is_sent <= 1; is_sent++)
	{
		QuorumLease dead = {
			.mode = QUORUM_HEARTBEATS, .key = key, .is_own = true, .until_ms = 5900, .bound_ms = 9
		};
		QuorumLease next = { 0 };

		if (is_sent)
			assert_true(quorum_write(&dead, (QuorumKey){ .state = VOTERS_IDLE }, 5000));
		quorum_inherit(&next, dead.bound_ms);
		quorum_key_seen(&next, &key, 0, 5100);
		quorum_resume(&next, 3, 5900, 5100);
		assert_int_equal(quorum_fence_ms(&next, 0), is_sent ? 0 : 5900);
		assert_true(next.is_own);
	}
}

/* Else the short deadline would look like a majority that is late for the long timeout. */
static void
longer_timeout_counts_when_it_is_seen(void **state)
{
	QuorumLease lease = { .mode = QUORUM_HEARTBEATS,
						  .key = { .state = VOTERS_ACTIVE, .timeout_ms = 1000, .others = 1 },
						  .is_own = true,
						  .until_ms = 5900,
						  .answered_ms = { 5000 } };
	QuorumKey next = { .state = VOTERS_ACTIVE, .timeout_ms = 10000, .others = 1 };

	(void) state;
	assert_true(quorum_write(&lease, next, 5010));
	assert_int_equal(quorum_fence_ms(&lease, 0), 5900);
	next = lease.next;
	quorum_key_seen(&lease, &next, 0, 5020);
	assert_int_equal(quorum_fence_ms(&lease, 0), 14000);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(heartbeats_are_late_and_voters_restart),
		cmocka_unit_test(voters_change_and_the_primary_falls_back),
		cmocka_unit_test(the_primarys_process_dies),
		cmocka_unit_test(majorities_overlap),
		cmocka_unit_test(questions_may_be_slow),
		cmocka_unit_test(stopped_clock_ends_the_lease),
		cmocka_unit_test(lease_is_not_resumed_after_an_idle_key_was_sent),
		cmocka_unit_test(longer_timeout_counts_when_it_is_seen),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
