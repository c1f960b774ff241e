/*-------------------------------------------------------------------------
 *
 * test_rolling.c
 *      Rolling restarts, stops and starts on a model of a cluster: every small cluster
 *      with every change of two limits, and every fault at every moment.
 *
 * The model follows PostgreSQL in how a standby gets its limits.  It checks the order of
 * the restarts itself, when a server stops or starts.
 *-------------------------------------------------------------------------
 */
#include "command/rolling.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/member_wait.h"
#include "cluster/text.h"

#define SERVERS_MAX 3
#define N_LIMITS	2
#define OLD_LIMIT	100
#define TICK_MS		1000
#define TIMEOUT_MS	20000
#define TICKS_MAX	200
#define NONE		(-1)

/* A restart takes this many ticks in each phase. */
#define PHASE_TICKS 2

static const char *const names[SERVERS_MAX] = { "a", "b", "c" };
static const char *const limit_names[N_LIMITS] = { "max_connections", "max_wal_senders" };

typedef enum Phase
{
	DOWN,
	CONNECTING,
	REPLAYING,
	CAUGHT_UP
} Phase;

typedef enum Fault
{
	NO_FAULT,
	FAILOVER,
	PAUSE,
	CANCEL,
	DEATH,
	BAD_START,
	REFUSED_SWITCHOVER,
	N_FAULTS
} Fault;

typedef struct Server
{
	Phase phase;
	int ticks; /* until the next phase; 0 = it stays */
	int limits[N_LIMITS];
	int control[N_LIMITS]; /* the primary's, as far as it has replayed */
	bool nofailover;
	bool is_delayed;	   /* it does not stream after a start */
	bool rejects_settings; /* it starts only with the previous ones */
	const char *missing_slot;
	bool is_dead;
	bool is_requested; /* it executes the request in its key */
	int n_starts;
	const char *failure; /* its state until the next start; NULL = none */
} Server;

typedef struct World
{
	Settings settings;
	ClusterView view;
	uint64_t version;
	Server servers[SERVERS_MAX];
	int n_servers;
	int primary;
	int sync; /* the synchronous standby, or NONE */
	int wanted[N_LIMITS];
	Fault fault; /* that has happened */
	int n_switchovers;
	int64_t claim_ends_ms; /* until then, the leader key is under a session that nobody has */
	int64_t now_ms;
	char order[64]; /* the servers that were stopped or started; a switchover in upper case */
} World;

static World world;

static void
put_key(const char *name, const char *value)
{
	ClusterKey key = { .name = name, .value = value, .session = "", .version = ++world.version };

	if (strcmp(name, "leader") == 0 && world.now_ms < world.claim_ends_ms)
		key.session = "claim";
	cluster_view_apply(&world.view, &key);
	world.view.is_loaded = true;
	world.view.revision = world.version;
}

/* Takes the value over; NULL deletes the key. */
static void
put_json(const char *prefix, const char *name, json_t *value)
{
	char *text = json_dumps(value, 0);
	char key[64];

	snprintf(key, sizeof(key), "%s%s", prefix, name);
	put_key(key, text);
	free(text);
	json_decref(value);
}

/* What the members write by themselves.  The synchronous standby is the first that has caught up. */
static void
publish(void)
{
	const Server *primary = &world.servers[world.primary];

	if (world.sync == world.primary ||
		(world.sync != NONE && world.servers[world.sync].phase != CAUGHT_UP))
		world.sync = NONE;
	for (int i = 0; i < world.n_servers; i++)
	{
		const Server *server = &world.servers[i];

		if (world.sync == NONE && world.settings.synchronous_mode != SYNC_MODE_OFF &&
			i != world.primary && server->phase == CAUGHT_UP && !server->nofailover)
			world.sync = i;
		put_json("members/", names[i],
				 server->is_dead
					 ? NULL
					 : json_pack("{s:s, s:s, s:s, s:s, s:b, s:{s:b}}", "replication_state",
								 server->phase >= REPLAYING ? "streaming" : "", "api_url",
								 "http://x/patroni", "product_version", "1.8.0", "state",
								 server->phase == DOWN ? "stopped" : "running", "pause",
								 world.settings.is_paused, "tags", "nofailover",
								 server->nofailover));
	}
	put_key("leader",
			world.settings.is_paused && primary->phase == DOWN ? NULL : names[world.primary]);
	put_json("", "status",
			 json_pack("{s:i, s:s}", "optime", 1, "paused_leader",
					   world.settings.is_paused ? names[world.primary] : ""));
	put_json("", "sync",
			 json_pack("{s:s, s:s?}", "leader", names[world.primary], "sync_standby",
					   world.sync != NONE ? names[world.sync] : NULL));
}

/* "nofailover" has a bit for each server. */
static void
create_world(int n_servers, int primary, unsigned nofailover, bool is_synchronous)
{
	cluster_view_free(&world.view);
	memset(&world, 0, sizeof(world));
	world.n_servers = n_servers;
	world.primary = primary;
	world.sync = NONE;
	world.now_ms = INT64_C(1767225600000);
	world.settings.synchronous_mode = is_synchronous ? SYNC_MODE_ON : SYNC_MODE_OFF;
	world.wanted[0] = world.wanted[1] = OLD_LIMIT;
	for (int i = 0; i < n_servers; i++)
		world.servers[i] = (Server){
			.phase = CAUGHT_UP,
			.limits = { OLD_LIMIT, OLD_LIMIT },
			.control = { OLD_LIMIT, OLD_LIMIT },
			.nofailover = i != primary && (nofailover & (1U << i)) != 0,
		};
	put_key("config", "{\"ttl\": 30}");
	publish();
}

static json_t *
status_of(int index)
{
	const Server *server = &world.servers[index];
	json_t *status = json_pack("{s:s, s:s}", "state", server->phase == DOWN ? "stopped" : "running",
							   "role", index == world.primary ? "primary" : "replica");
	json_t *reasons = json_pack("{}");

	if (server->failure != NULL)
		json_object_set_new(status, "state", json_string(server->failure));
	for (int k = 0; k < N_LIMITS; k++)
		if (server->limits[k] != world.wanted[k])
			json_object_set_new(reasons, limit_names[k],
								json_pack("{s:o, s:o}", "old_value",
										  json_sprintf("%d", server->limits[k]), "new_value",
										  json_sprintf("%d", world.wanted[k])));
	json_object_set_new(status, "pending_restart", json_boolean(json_object_size(reasons) > 0));
	json_object_set_new(status, "pending_restart_reason", reasons);
	json_object_set_new(
		status, "patroni_bgw",
		json_pack("{s:s*, s:b, s:s*}", "missing_slot", server->missing_slot, "replay_delayed",
				  server->is_delayed, "previous_settings",
				  server->rejects_settings && server->n_starts > 0 ? "huge_pages" : NULL));
	if (server->is_delayed && server->n_starts > 0 && server->phase == CAUGHT_UP)
		json_object_set_new(json_object_get(status, "patroni_bgw"), MEMBER_WAIT_FIELD,
							json_string(member_wait_name(MEMBER_WAITS_FOR_DELAY)));
	else if (index == world.primary)
		json_object_update_new(status, json_pack("{s:{s:i}, s:[{s:s}]}", "xlog", "location", 1000,
												 "replication", "sync_state",
												 world.sync != NONE ? "sync" : "async"));
	else if (server->phase >= REPLAYING)
		json_object_update_new(status, json_pack("{s:{s:i}, s:s}", "xlog", "replayed_location",
												 server->phase == CAUGHT_UP ? 1000 : 999,
												 "replication_state", "streaming"));
	return status;
}

static void
add_to_order(int letter)
{
	world.order[strlen(world.order)] = (char) letter;
}

/* For a restart or a switchover: only one server at a time is away or behind. */
static void
stop_for_restart(int index)
{
	for (int i = 0; i < world.n_servers && !world.settings.is_paused; i++)
		if (!world.servers[i].is_dead && world.fault != FAILOVER)
			assert_int_equal(world.servers[i].phase, CAUGHT_UP);
	world.servers[index].phase = DOWN;
	world.servers[index].ticks = PHASE_TICKS;
}

static void
finish_request(int index, const char *refusal)
{
	const MemberRequest *request = cluster_find_request(&world.view, names[index]);

	world.servers[index].is_requested = false;
	if (request != NULL)
		put_json("requests/", names[index],
				 json_pack("{s:s, s:s, s:b, s:b, s:s?}", "id", request->id, "command", "restart",
						   "done", 1, "refused", refusal != NULL, "result", refusal));
}

/* A standby whose limit is below the primary's would stop replaying. */
static void
start_server(int index)
{
	Server *server = &world.servers[index];

	server->n_starts++;
	server->failure = NULL;
	for (int k = 0; k < N_LIMITS; k++)
	{
		server->limits[k] = index != world.primary && server->control[k] > world.wanted[k]
								? server->control[k]
								: world.wanted[k];
		for (int i = 0; i < world.n_servers && index == world.primary; i++)
			assert_true(world.servers[i].limits[k] >= server->limits[k]);
	}
	for (int i = 0; i < world.n_servers && index == world.primary; i++)
		if (i != index && world.servers[i].phase == CAUGHT_UP)
		{
			world.servers[i].phase = CONNECTING;
			world.servers[i].ticks = PHASE_TICKS;
		}
}

static void
run_server(int index)
{
	Server *server = &world.servers[index];
	const MemberRequest *request = cluster_find_request(&world.view, names[index]);

	if (request != NULL && !request->is_done && !server->is_requested)
	{
		if (strstr(request->arguments_json, index == world.primary ? "replica" : "primary"))
		{
			finish_request(index, "the member has a different role");
			return;
		}
		server->is_requested = true;
		stop_for_restart(index);
		add_to_order('a' + index);
	}
	if (server->failure != NULL && server->ticks == 0 && !world.settings.is_paused)
		server->ticks = PHASE_TICKS;
	if (server->ticks == 0 || --server->ticks > 0)
		return;
	if (server->phase == DOWN && world.fault == BAD_START)
	{
		if (server->is_requested)
			finish_request(index, "PostgreSQL does not start");
		return;
	}
	if (server->phase == DOWN)
		start_server(index);
	if (server->is_requested)
		finish_request(index, NULL);
	server->phase = index == world.primary ? CAUGHT_UP : (Phase) (server->phase + 1);
	server->ticks = server->phase == CAUGHT_UP ? 0 : PHASE_TICKS;
	if (server->phase == CAUGHT_UP)
		memcpy(server->control, world.servers[world.primary].limits, sizeof(server->control));
}

static void
run_switchover(void)
{
	int candidate = world.sync;

	for (int i = 0; i < world.n_servers && world.settings.synchronous_mode == SYNC_MODE_OFF; i++)
		if (i != world.primary && !world.servers[i].nofailover && !world.servers[i].is_dead)
			candidate = i;
	if (world.fault == REFUSED_SWITCHOVER || world.fault == DEATH ||
		strcmp(world.view.failover.leader, names[world.primary]) != 0)
	{
		put_key("failover", "{\"refused\": \"no candidate\"}");
		return;
	}
	assert_int_not_equal(candidate, NONE);
	if (world.servers[candidate].missing_slot != NULL)
		return;
	world.n_switchovers++;
	add_to_order('A' + world.primary);
	stop_for_restart(world.primary);
	world.primary = candidate;
	put_key("failover", "{}");
}

static uint64_t
version_of(const char *key)
{
	const char *member = text_after(key, "requests/");
	const MemberRequest *request = cluster_find_request(&world.view, member);

	if (member != NULL)
		return request != NULL ? request->version : 0;
	if (strcmp(key, "failover") == 0)
		return world.view.failover.version;
	return strcmp(key, "config") == 0 ? world.view.config_version : world.view.rolling_version;
}

static void
apply_write(RollingWrite *write)
{
	assert_int_equal(write->version, version_of(write->key));
	put_key(write->key, write->value);
	if (strcmp(write->key, "config") == 0)
	{
		assert_non_null(strstr(write->value, "\"ttl\":30"));
		world.settings.is_paused = strstr(write->value, "\"pause\":true") != NULL;
	}
	free(write->value);
}

static void
run_supervisors(const json_t *record, int64_t waited_ms)
{
	json_t *statuses = json_pack("{}");
	const RollingFacts facts = { &world.settings, &world.view, statuses, waited_ms, world.now_ms };
	RollingWrite write;

	/* each turn is that of another supervisor, which has other versions of the same keys */
	if (strcmp(world.settings.dcs_driver, "kubernetes") == 0)
	{
		world.view.config_version = world.view.failover.version = ++world.version;
		for (int i = 0; i < world.view.n_requests; i++)
			world.view.requests[i].version = world.version;
	}
	for (int i = 0; i < world.n_servers; i++)
	{
		if (world.servers[i].is_dead)
			continue;
		if (rolling_stops_member(record, names[i]) && world.servers[i].phase != DOWN)
		{
			assert_true(world.settings.is_paused);
			world.servers[i].phase = DOWN;
			add_to_order('a' + i);
		}
		json_object_set_new(statuses, names[i], status_of(i));
	}
	assert_false(rolling_withdraw(record, &world.view, &write));
	if (rolling_plan(&facts, &write))
		apply_write(&write);
	json_decref(statuses);
}

static void
inject(Fault fault)
{
	Answer answer;
	char *text;

	world.fault = fault;
	if (fault == FAILOVER)
	{
		world.servers[world.primary].phase = DOWN;
		world.servers[world.primary].ticks = PHASE_TICKS;
		world.primary = (world.primary + 1) % world.n_servers;
	}
	else if (fault == PAUSE)
		world.settings.is_paused = !world.settings.is_paused;
	else if (fault == DEATH)
		world.servers[(world.primary + 1) % world.n_servers].is_dead = true;
	else if (fault == CANCEL)
	{
		text = rolling_cancel(&world.view, NULL, world.now_ms, &answer);
		put_key(ROLLING_KEY, text);
		free(text);
	}
}

static bool
begin(const char *operation, bool only_pending, Answer *answer)
{
	const RollingRequest request = { .operation = operation,
									 .only_pending = only_pending,
									 .step_timeout_ms = TIMEOUT_MS,
									 .is_paused = world.settings.is_paused,
									 .wall_ms = world.now_ms };
	char *text = rolling_begin(&request, &world.view, answer);

	if (text == NULL)
		return false;
	put_key(ROLLING_KEY, text);
	free(text);
	return true;
}

/* The final record, borrowed until the next call.  The fault comes at that tick, if at all. */
static const json_t *
run(const char *operation, bool only_pending, Fault fault, int fault_tick)
{
	static json_t *record;
	int64_t progress = 0;
	int64_t progress_ms = 0;
	RollingWrite write;
	Answer answer;

	memset(world.order, 0, sizeof(world.order));
	assert_true(begin(operation, only_pending, &answer));
	for (int tick = 0;; tick++)
	{
		assert_true(tick < TICKS_MAX);
		json_decref(record);
		record = rolling_read(&world.view);
		if (!rolling_is_running(record))
			break;
		assert_int_equal(json_is_true(json_object_get(record, "is_waiting")),
						 text_after(text_of(record, "message"), "waiting for") != NULL);
		if (rolling_progress(record) != progress)
			progress_ms = world.now_ms;
		progress = rolling_progress(record);
		if (tick == fault_tick)
			inject(fault);
		for (int i = 0; i < world.n_servers; i++)
			if (!world.servers[i].is_dead)
				run_server(i);
		if (world.view.failover.exists)
			run_switchover();
		publish();
		run_supervisors(record, world.now_ms - progress_ms);
		world.now_ms += TICK_MS;
	}
	if (rolling_withdraw(record, &world.view, &write))
		apply_write(&write);
	for (int i = 0; i < world.view.n_requests; i++)
		assert_true(world.view.requests[i].is_done);
	return record;
}

static void
check_restart(int first, int second, bool only_pending)
{
	bool has_work = first != 0 || second != 0 || !only_pending;
	bool is_mixed = first * second < 0;
	bool has_candidate = false;

	world.wanted[0] += 10 * first;
	world.wanted[1] += 10 * second;
	for (int i = 0; i < world.n_servers; i++)
		has_candidate |= i != world.primary && !world.servers[i].nofailover;
	assert_string_equal(text_of(run("restart", only_pending, NO_FAULT, NONE), "state"), "done");
	assert_int_equal(world.n_switchovers, has_work && has_candidate && first >= 0 && second >= 0);
	for (int i = 0; i < world.n_servers; i++)
	{
		const Server *server = &world.servers[i];

		assert_int_equal(server->phase, CAUGHT_UP);
		assert_memory_equal(server->limits, world.wanted, sizeof(world.wanted));
		assert_int_equal(server->n_starts, has_work + (is_mixed && i != world.primary));
	}
}

static void
test_every_cluster_and_change(void **state)
{
	(void) state;
	for (int n = 1; n <= SERVERS_MAX; n++)
		for (int primary = 0; primary < n; primary++)
			for (unsigned tags = 0; tags < 1U << n; tags++)
				for (int choice = 0; choice < 2 * 2 * 3 * 3 && (tags >> primary) % 2 == 0; choice++)
				{
					create_world(n, primary, tags, choice % 2);
					check_restart(choice / 4 % 3 - 1, choice / 12 - 1, choice / 2 % 2);
				}
}

static void
test_order(void **state)
{
	static const struct
	{
		bool is_synchronous; /* then "a" is the synchronous standby */
		int first;
		int second;
		const char *order;
	} cases[] = {
		{ false, 0, 0, "acB" },	 { true, 0, 0, "caB" },		{ true, 1, 0, "caB" },
		{ false, -1, 0, "bac" }, { false, 1, -1, "acbac" },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		create_world(3, 1, 0, cases[i].is_synchronous);
		check_restart(cases[i].first, cases[i].second, false);
		assert_string_equal(world.order, cases[i].order);
	}
}

/* The operation restarts no server twice, and success is reported only if it is true. */
static void
check_fault(Fault fault, int change, const char *expected)
{
	bool has_failed_so = false;

	for (int tick = 0;; tick++)
	{
		const json_t *record;

		create_world(3, 0, 0, tick % 2);
		world.wanted[0] += change;
		record = run("restart", false, fault, tick);
		if (world.fault == NO_FAULT)
			break;
		assert_true(world.n_switchovers <= 1);
		for (int i = 0; i < world.n_servers; i++)
		{
			assert_true(world.servers[i].n_starts <= 1 + (fault == FAILOVER));
			if (strcmp(text_of(record, "state"), "done") == 0)
				assert_true(world.servers[i].n_starts >= 1);
		}
		if (fault == PAUSE || fault == CANCEL || fault == DEATH)
			assert_string_equal(text_of(record, "state"), fault == CANCEL ? "canceled" : "failed");
		has_failed_so |= strstr(text_of(record, "message"), expected) != NULL;
	}
	assert_true(has_failed_so);
}

static void
test_every_fault_at_every_moment(void **state)
{
	(void) state;
	for (int change = -10; change <= 10; change += 20)
	{
		check_fault(PAUSE, change, "the cluster was paused");
		check_fault(CANCEL, change, "canceled by an operator");
		check_fault(DEATH, change, "timed out after 20 s waiting for \"b\" to respond");
		check_fault(BAD_START, change, "could not restart \"b\": PostgreSQL does not start");
	}
	check_fault(FAILOVER, 0, "the leader has changed from \"a\" to \"b\"");
	check_fault(REFUSED_SWITCHOVER, 10, "the switchover failed: no candidate");
}

static void
expect_restart(const char *state, const char *message, const char *order)
{
	const json_t *record = run("restart", false, NO_FAULT, NONE);

	assert_string_equal(text_of(record, "state"), state);
	assert_non_null(strstr(text_of(record, "message"), message));
	assert_string_equal(world.order, order);
}

static void
test_rejected_settings(void **state)
{
	const char *const orders[SERVERS_MAX] = { "bcA", "b", "bc" };

	(void) state;
	for (int i = 0; i < SERVERS_MAX; i++)
	{
		create_world(SERVERS_MAX, 0, 0, false);
		world.servers[i].rejects_settings = true;
		expect_restart("failed", "new settings (huge_pages), and runs with the previous",
					   orders[i]);
	}
}

/* The text of a timeout is that of the wait. */
static void
test_missing_slot(void **state)
{
	(void) state;
	create_world(2, 0, 0, false);
	world.servers[1].missing_slot = "\"feed\": it has not been copied yet";
	expect_restart("failed",
				   "waiting for the switchover from \"a\"; \"b\" lacks replication slot \"feed\"",
				   "b");
}

static void
test_delayed_standby(void **state)
{
	(void) state;
	create_world(3, 0, 1U << 1, false);
	world.servers[1].is_delayed = true;
	expect_restart("done", "", "bcA");

	/* it is no candidate, even without the tag */
	create_world(2, 0, 0, false);
	world.servers[1].is_delayed = true;
	expect_restart("done", "", "ba");

	create_world(2, 0, 0, true);
	world.servers[1].is_delayed = true;
	world.settings.synchronous_mode_strict = true;
	expect_restart("failed", "would block commits", "");
}

static void
test_stop_and_start(void **state)
{
	(void) state;
	create_world(3, 1, 0, true);
	assert_string_equal(text_of(run("stop", false, NO_FAULT, NONE), "state"), "done");
	assert_string_equal(world.order, "bac");
	assert_true(world.settings.is_paused);
	assert_string_equal(text_of(run("stop", false, NO_FAULT, NONE), "state"), "done");
	assert_string_equal(text_of(run("start", false, NO_FAULT, NONE), "state"), "done");
	assert_string_equal(world.order, "bac");
	assert_false(world.settings.is_paused);
	assert_int_equal(world.primary, 1);
}

/* Whenever a stop is canceled, a start leads back to a running cluster. */
static void
test_start_after_canceled_stop(void **state)
{
	(void) state;
	for (int tick = 0;; tick++)
	{
		create_world(3, 1, 0, false);
		(void) run("stop", false, CANCEL, tick);
		if (world.fault == NO_FAULT)
			break;
		if (world.settings.is_paused)
			assert_string_equal(text_of(run("start", false, NO_FAULT, NONE), "state"), "done");
		for (int i = 0; i < world.n_servers; i++)
			assert_int_equal(world.servers[i].phase, CAUGHT_UP);
	}
}

static void
test_stop_and_start_with_failed_servers(void **state)
{
	static const char *const failures[] = { "start failed", "crashed" };

	(void) state;
	for (size_t i = 0; i < sizeof(failures) / sizeof(failures[0]); i++)
	{
		create_world(3, 1, 0, false);
		(void) run("stop", false, NO_FAULT, NONE);
		world.servers[0].failure = world.servers[1].failure = failures[i];
		assert_string_equal(text_of(run("stop", false, NO_FAULT, NONE), "state"), "done");
		assert_string_equal(text_of(run("start", false, NO_FAULT, NONE), "state"), "done");
		assert_string_equal(world.order, "bc"); /* "a" starts by itself after the resume */
		assert_int_equal(world.servers[0].phase, CAUGHT_UP);
	}
}

static void
test_stop_needs_all_members(void **state)
{
	(void) state;
	create_world(3, 0, 0, false);
	assert_string_equal(text_of(run("stop", false, DEATH, 0), "message"),
						"timed out after 20 s waiting for \"b\" to respond");
	assert_string_equal(world.order, "");
	assert_false(world.settings.is_paused);
}

static void
test_start_without_the_primary(void **state)
{
	(void) state;
	create_world(3, 1, 0, false);
	(void) run("stop", false, NO_FAULT, NONE);
	world.servers[1].is_dead = true;
	publish();
	assert_string_equal(text_of(run("start", false, NO_FAULT, NONE), "message"),
						"timed out after 20 s waiting for \"b\" to respond");
	assert_string_equal(world.order, "");
	assert_true(world.settings.is_paused);
}

static void
test_start_after_an_interrupted_acquisition(void **state)
{
	(void) state;
	create_world(3, 1, 0, false);
	(void) run("stop", false, NO_FAULT, NONE);
	world.claim_ends_ms = INT64_MAX;
	assert_string_equal(text_of(run("start", false, NO_FAULT, NONE), "message"),
						"timed out after 20 s waiting for \"b\" to confirm the leader lock");
	assert_true(world.settings.is_paused);
	world.claim_ends_ms = world.now_ms + TIMEOUT_MS / 2;
	assert_string_equal(text_of(run("start", false, NO_FAULT, NONE), "state"), "done");
	assert_true(world.now_ms >= world.claim_ends_ms);
}

static void
test_refusals(void **state)
{
	static const struct
	{
		const char *operation;
		const char *key;
		const char *value;
		const char *detail;
	} cases[] = {
		{ "restart", "leader", NULL, "The cluster has no leader." },
		{ "restart", "members/p", "{}", "Member \"p\" runs Patroni." },
		{ "stop", "failover", "{\"leader\": \"a\"}", "A switchover is requested or scheduled." },
		{ "restart", ROLLING_KEY,
		  "{\"operation\": \"stop\", \"state\": \"running\", \"steps\": []}",
		  "A cluster stop is in progress." },
		{ "start", "other", "",
		  "The cluster is not stopped: its members start PostgreSQL by themselves." },
	};
	Answer answer;

	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		create_world(2, 0, 0, false);
		put_key(cases[i].key, cases[i].value);
		assert_false(begin(cases[i].operation, false, &answer));
		assert_string_equal(answer.detail, cases[i].detail);
	}
	put_key(ROLLING_KEY, "not JSON");
	assert_true(begin("restart", false, &answer));
}

static void
test_versions_of_kubernetes(void **state)
{
	(void) state;
	create_world(3, 1, 0, true);
	strcpy(world.settings.dcs_driver, "kubernetes");
	check_restart(0, 0, false);
	assert_string_equal(text_of(run("stop", false, NO_FAULT, NONE), "state"), "done");
	assert_string_equal(text_of(run("start", false, NO_FAULT, NONE), "state"), "done");
	assert_string_equal(text_of(run("restart", false, REFUSED_SWITCHOVER, 0), "message"),
						"the switchover failed: no candidate");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_every_cluster_and_change),
		cmocka_unit_test(test_order),
		cmocka_unit_test(test_rejected_settings),
		cmocka_unit_test(test_delayed_standby),
		cmocka_unit_test(test_missing_slot),
		cmocka_unit_test(test_every_fault_at_every_moment),
		cmocka_unit_test(test_stop_and_start),
		cmocka_unit_test(test_start_after_canceled_stop),
		cmocka_unit_test(test_stop_and_start_with_failed_servers),
		cmocka_unit_test(test_stop_needs_all_members),
		cmocka_unit_test(test_start_without_the_primary),
		cmocka_unit_test(test_start_after_an_interrupted_acquisition),
		cmocka_unit_test(test_refusals),
		cmocka_unit_test(test_versions_of_kubernetes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
