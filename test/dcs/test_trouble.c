/* Tests of the link to the store on members of etcd that misbehave, in an order that chance gives. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "fake_etcd.h"

#include "dcs/dcs.h"

#define RUNS		 300
#define TROUBLE_MS	 60000
#define PEACE_MS	 60000
#define TTL_MIN_MS	 5000
#define RELEASE_MS	 20000 /* by then a release has been done, or never will be */
#define RENEW_MS	 1500
#define LATE_MS		 200
#define REQUESTS_MAX 4096

typedef struct Asked
{
	int64_t deadline_ms;
	bool is_over;
} Asked;

static Dcs *dcs;
static Asked asked[REQUESTS_MAX];
static int n_asked;
static int n_done;
static int64_t held_until_ms; /* the leader key is ours until then, as we were told */
static int64_t released_ms;	  /* when we last asked for its release */
static bool closes_in_callback;
static bool is_closed;
static bool is_calm; /* callbacks do nothing */

static void
submit(DcsOperation operation, const char *key, const char *value)
{
	DcsRequest request = { .id = (uint64_t) n_asked + 1,
						   .operation = operation,
						   .key = key,
						   .value = value,
						   .timeout_ms = 500 + fake_random(6000) };
	Error error;

	if (n_asked == REQUESTS_MAX || !dcs_submit(dcs, &request, &error))
		return;
	if (operation == DCS_RELEASE_LEADER)
		released_ms = fake.now_ms;
	asked[n_asked].deadline_ms = fake.now_ms + request.timeout_ms;
	asked[n_asked++].is_over = false;
}

static void
submit_any(void)
{
	char value[32];

	snprintf(value, sizeof(value), "v%d", n_asked);
	switch (fake_random(8))
	{
		case 0:
			submit(DCS_ACQUIRE_LEADER, NULL, "node1");
			break;
		case 1:
			submit(DCS_RELEASE_LEADER, NULL, "node1");
			break;
		case 2:
			submit(DCS_PUT_MEMBER, "node1", value);
			break;
		case 3:
			submit(DCS_PUT, "config", value);
			break;
		case 4:
			submit(DCS_CREATE, "initialize", value);
			break;
		case 5:
			submit(DCS_DELETE, "initialize", NULL);
			break;
		default:
			submit(DCS_RENEW, "leader", "node1");
			break;
	}
}

static DcsConfig
some_config(void)
{
	DcsConfig config = { .driver = "etcd3",
						 .base = "/service/batman",
						 .hosts = { "member0", "member1", "member2", "member3" },
						 .n_hosts = 1 + fake_random(FAKE_MEMBERS),
						 .protocol = "http",
						 .ttl_ms = TTL_MIN_MS + 1000 * fake_random(5),
						 .loop_wait_ms = 2000,
						 .retry_timeout_ms = 3000 };

	config.use_proxies = fake_random(3) == 0;
	if (fake.has_users)
	{
		strcpy(config.username, "root");
		strcpy(config.password, "secret");
	}
	return config;
}

/* What somebody might do when told of anything. */
static void
meddle(void)
{
	DcsConfig config;
	Error error;

	if (is_calm)
		return;
	if (closes_in_callback && fake_random(20) == 0)
	{
		dcs_close(dcs);
		is_closed = true;
		return;
	}
	switch (fake_random(40))
	{
		case 0:
			config = some_config();
			assert_true(dcs_reconfigure(dcs, &config, &error));
			break;
		case 1:
			dcs_forget_all(dcs);
			for (int i = 0; i < n_asked; i++)
				asked[i].is_over = true;
			break;
		case 2:
		case 3:
			submit_any();
			break;
		default:
			break;
	}
}

static void
on_reply(void *context, const DcsReply *reply)
{
	Asked *request = &asked[reply->id - 1];

	(void) context;
	assert_false(is_closed);
	assert_false(request->is_over);
	assert_true(fake.now_ms <= request->deadline_ms + LATE_MS);
	request->is_over = true;
	if (reply->outcome == DCS_DONE)
		n_done++;
	if (reply->outcome == DCS_DONE &&
		(reply->operation == DCS_RENEW || reply->operation == DCS_ACQUIRE_LEADER))
		held_until_ms = reply->sent_at_ms + TTL_MIN_MS;
	meddle();
}

static void
on_view(void *context, const ClusterView *view)
{
	(void) context;
	assert_false(is_closed);
	assert_true(view->is_loaded);
	meddle();
}

static void
on_reachable(void *context, bool is_reachable, const Error *error)
{
	(void) context;
	assert_false(is_closed);
	assert_true(is_reachable == (error == NULL));
	meddle();
}

/* Nobody else can get the leader key before our lease is over, as we count it. */
static void
check_leader(void)
{
	const FakeKey *leader = fake_find("L3NlcnZpY2UvYmF0bWFuL2xlYWRlcg==");

	fake_expire();
	if (fake.now_ms < held_until_ms && fake.now_ms > released_ms + RELEASE_MS)
		assert_non_null(leader);
}

static void
step(void)
{
	int wait_ms = dcs_timeout_ms(dcs, fake.now_ms);

	fake.now_ms += wait_ms < 0 || wait_ms > 100 ? 100 : wait_ms;
	if (wait_ms == 0 && fake_random(4) == 0)
		fake.now_ms++;
	check_leader();
	dcs_process(dcs, fake.now_ms);
}

static void
run(uint64_t seed)
{
	DcsConfig config;
	DcsCallbacks callbacks = { .view = on_view, .reply = on_reply, .reachable = on_reachable };
	int64_t end_ms;
	Error error;
	int pace; /* of requests: the watch's own probes are seen when there are few */

	fake_reset(seed);
	pace = fake_random(2) == 0 ? 10 : 300;
	fake.has_users = fake_random(3) == 0;
	n_asked = n_done = 0;
	held_until_ms = released_ms = 0;
	closes_in_callback = fake_random(4) == 0;
	is_closed = false;
	config = some_config();
	assert_true(dcs_open(&dcs, &config, &callbacks, &error));
	end_ms = fake.now_ms + TROUBLE_MS;
	while (!is_closed && fake.now_ms < end_ms)
	{
		if (fake_random(60) == 0)
			fake_set_mood(fake_random(FAKE_MEMBERS),
						  fake_random(3) == 0 ? FAKE_GOOD : (FakeMood) fake_random(FAKE_MOODS));
		if (fake_random(100) == 0)
			fake.token++;
		if (fake_random(pace) == 0)
			submit_any();
		step();
	}
	closes_in_callback = false;
	memset(fake.moods, 0, sizeof(fake.moods));
	end_ms = fake.now_ms + PEACE_MS;
	n_done = 0;
	while (!is_closed && fake.now_ms < end_ms && (n_done < 5 || !dcs_is_reachable(dcs)))
	{
		if (fake_random(10) == 0)
			submit_any();
		step();
	}
	if (!is_closed)
	{
		assert_true(dcs_is_reachable(dcs));
		assert_true(n_done >= 5);
		dcs_close(dcs);
	}
}

/* TROUBLE_SEED=x runs that one alone. */
static void
nothing_is_used_after_its_end(void **state)
{
	const char *only = getenv("TROUBLE_SEED");

	(void) state;
	for (uint64_t seed = 1; seed <= RUNS; seed++)
	{
		if (only != NULL && seed != strtoull(only, NULL, 10))
			continue;
		fprintf(stderr, "# seed %" PRIu64 "\n", seed);
		run(seed);
	}
}

/* Renew as an idle primary does, and do nothing else. */
static void
renew_for(int64_t duration_ms)
{
	int64_t end_ms = fake.now_ms + duration_ms;
	int64_t next_ms = 0;

	while (fake.now_ms < end_ms)
	{
		if (fake.now_ms >= next_ms)
		{
			submit(DCS_RENEW, "leader", "node1");
			next_ms = fake.now_ms + RENEW_MS;
		}
		step();
	}
}

/*
 * Each member in turn goes on as the leader of etcd when the others have another
 * one, while an idle primary renews its lease: what only that member extends is no
 * lease (check_leader()).
 */
static void
former_leader_of_etcd_extends_nothing(void **state)
{
	DcsCallbacks callbacks = { .reply = on_reply };
	DcsConfig config;
	Error error;

	(void) state;
	is_calm = true;
	for (int member = 0; member < FAKE_MEMBERS; member++)
	{
		fake_reset((uint64_t) member + 1);
		n_asked = n_done = 0;
		held_until_ms = 0;
		released_ms = -RELEASE_MS;
		is_closed = false;
		config = some_config();
		config.n_hosts = FAKE_MEMBERS;
		config.ttl_ms = TTL_MIN_MS;
		assert_true(dcs_open(&dcs, &config, &callbacks, &error));
		while (held_until_ms == 0)
		{
			submit(DCS_PUT_MEMBER, "node1", "{}");
			submit(DCS_ACQUIRE_LEADER, NULL, "node1");
			for (int i = 0; i < 20; i++)
				step();
		}
		renew_for(4 * TTL_MIN_MS);
		assert_true(fake.now_ms < held_until_ms);
		fake_set_mood(member, FAKE_DEPOSED);
		renew_for(6 * TTL_MIN_MS);
		/* by the others, whether the lease was saved or not */
		assert_true(dcs_is_reachable(dcs));
		dcs_close(dcs);
	}
	is_calm = false;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_is_used_after_its_end),
		cmocka_unit_test(former_leader_of_etcd_extends_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
