/*-------------------------------------------------------------------------
 *
 * test_large.c
 *      The engine with 1,000 slots, 1,000 walsenders, 10,000 timelines, and
 *      more members than it supports.
 *-------------------------------------------------------------------------
 */
#include "situations.h"

#define N_SLOTS		1000
#define N_SENDERS	1000
#define N_TIMELINES 10000

#define LOGICAL "{\"type\":\"logical\",\"database\":\"app\",\"plugin\":\"pgoutput\"}"

static char permanent[N_SLOTS * 100];
static char ignored[N_SLOTS * 100];
static char status_text[N_SLOTS * 100];

/* Write N_SLOTS items "<before><number><after>", separated by commas. */
static void
write_list(char *text, const char *open, const char *before, const char *after, const char *close)
{
	text += sprintf(text, "%s", open);
	for (int i = 0; i < N_SLOTS; i++)
		text += sprintf(text, "%s%s%d%s", i > 0 ? "," : "", before, i, after);
	sprintf(text, "%s", close);
}

static HaSlot *
add_slot(const char *name)
{
	HaSlot *slot = &postgres.slots[postgres.n_slots++];

	snprintf(slot->name, sizeof(slot->name), "%s", name);
	slot->restart_lsn = 1000;
	return slot;
}

static void
add_numbered_slots(const char *prefix)
{
	for (int i = 0; i < N_SLOTS; i++)
	{
		char name[64];

		snprintf(name, sizeof(name), "%s%d", prefix, i);
		add_slot(name);
	}
}

static void
configure_slots(const char *definition)
{
	assert_true(ha_postgres_reserve(&postgres, 4 * N_SLOTS, 0));
	write_list(permanent, "{", "\"s", definition, "}");
	write_list(ignored, "[", "{\"name\":\"theirs", "\"}", "]");
	settings.use_slots = true;
	settings.permanent_slots = permanent;
	settings.ignore_slots = ignored;
	tell_settings();
}

/* Give the engine its view with a key changed that is too large for set_key(). */
static void
tell_large_key(const char *name, const char *value)
{
	ClusterKey key = { name, value, "1", ++revision };
	ClusterView view;
	HaInput input = { .kind = HA_INPUT_CLUSTER, .view = &view };

	assert_true(cluster_view_copy(&view, &node->view));
	cluster_view_apply(&view, &key);
	view.revision = view.complete_revision = revision;
	step(&input);
	cluster_view_free(&view);
}

/* Step for a while; count the different slots "<prefix><number>" with such an action. */
static int
count_slots_with(HaActionKind kind, const char *prefix, int n_steps)
{
	bool is_asked[N_SLOTS] = { false };
	size_t length = strlen(prefix);
	int n = 0;

	for (int turn = 0; turn < n_steps; turn++)
	{
		for (int i = 0; i < n_seen; i++)
			if (seen[i].kind == kind && strncmp(seen[i].slot, prefix, length) == 0)
				is_asked[strtol(seen[i].slot + length, NULL, 10)] = true;
		forget();
		tick(HA_SLOTS_PAUSE_MS);
	}
	for (int i = 0; i < N_SLOTS; i++)
		n += is_asked[i];
	return n;
}

static int
count_logged(const char *text)
{
	int n = 0;

	for (int i = 0; i < n_seen; i++)
		n += seen[i].kind == HA_LOG && strstr(seen[i].because, text) != NULL;
	return n;
}

/* Each slot gets its turn although none appears, and a step stays short. */
static void
creates_all_physical_slots(void **state)
{
	(void) state;
	start_follower(HA_HOME_WORKER);
	configure_slots("\":null");
	assert_int_equal(count(HA_CREATE_SLOT), HA_SLOT_DISK_ACTIONS_MAX);
	assert_int_equal(count_slots_with(HA_CREATE_SLOT, "s", N_SLOTS / HA_SLOT_DISK_ACTIONS_MAX + 1),
					 N_SLOTS);
}

static void
creates_all_logical_slots(void **state)
{
	(void) state;
	start_leader(HA_HOME_WORKER);
	configure_slots("\":" LOGICAL);
	assert_int_equal(count_slots_with(HA_CREATE_SLOT, "s", 8), N_SLOTS);
}

static void
copies_all_logical_slots(void **state)
{
	json_t *list;

	(void) state;
	start_follower(HA_HOME_WORKER);
	configure_slots("\":" LOGICAL);
	list = json_loads(last(HA_COPY_SLOTS)->text, 0, NULL);
	assert_int_equal(json_array_size(list), N_SLOTS);
	json_decref(list);
	assert_int_equal(ha_missing_slots(&settings, &postgres), N_SLOTS);
	add_numbered_slots("s");
	assert_int_equal(ha_missing_slots(&settings, &postgres), 0);
}

static void
drops_only_unwanted_slots(void **state)
{
	(void) state;
	start_follower(HA_HOME_WORKER);
	configure_slots("\":null");
	add_numbered_slots("s");
	add_numbered_slots("theirs");
	add_slot("unwanted");
	postgres.slots[postgres.n_slots - 1].mark.origin = SLOT_ORIGIN_CLUSTER;
	tick(HA_SLOTS_PAUSE_MS);
	tell_postgres();
	tick(HA_SLOTS_PAUSE_MS);
	forget();
	tick(settings.loop_wait_ms);
	assert_int_equal(count(HA_DROP_SLOT), 1);
	assert_string_equal(last(HA_DROP_SLOT)->slot, "unwanted");

	/* nor is that one dropped if the configuration cannot be read */
	settings.permanent_slots = "{";
	tell_settings();
	forget();
	tick(settings.loop_wait_ms);
	tick(settings.loop_wait_ms);
	assert_int_equal(count(HA_DROP_SLOT), 0);
}

/* By the key "status", and by POST /failsafe. */
static void
advances_all_slots(void **state)
{
	HaCommand command = { .id = 7, .kind = HA_COMMAND_FAILSAFE, .leader = "node2" };

	(void) state;
	start_follower(HA_HOME_WORKER);
	settings.failsafe_mode = true;
	configure_slots("\":null");
	add_numbered_slots("s");
	write_list(status_text, "{\"optime\":83886080,\"slots\":{", "\"s", "\":5000", "}}");
	tell_large_key("status", status_text);
	tell_postgres();
	assert_int_equal(count_slots_with(HA_ADVANCE_SLOT, "s", 8), N_SLOTS);

	for (int i = 0; i < N_SLOTS; i++)
		postgres.slots[i].restart_lsn = 5000;
	tell_postgres();
	forget();
	assert_int_equal(count_slots_with(HA_ADVANCE_SLOT, "s", 2), 0);
	write_list(status_text, "{", "\"s", "\":6000", "}");
	command.slots = json_loads(status_text, 0, NULL);
	give(command);
	json_decref((json_t *) command.slots);
	assert_int_equal(count_slots_with(HA_ADVANCE_SLOT, "s", 8), N_SLOTS);
}

static void
publishes_all_slots(void **state)
{
	json_t *positions;

	(void) state;
	start_leader(HA_HOME_WORKER);
	configure_slots("\":null");
	add_numbered_slots("s");
	tell_postgres();
	positions = ha_slots_positions(node);
	assert_int_equal(json_object_size(positions), N_SLOTS);
	json_decref(positions);
}

static void
finds_standby_among_walsenders(void **state)
{
	(void) state;
	start_leader(HA_HOME_WORKER);
	assert_true(ha_postgres_reserve(&postgres, 0, N_SENDERS + 1));
	for (; postgres.n_senders < N_SENDERS; postgres.n_senders++)
		snprintf(postgres.senders[postgres.n_senders].application_name, 64, "subscriber%d",
				 postgres.n_senders);
	be_connected("node2", SYNC_WALSENDER_ASYNC, END_OF_WAL);
	be_synchronous(SYNC_PLAN_ON, "{\"leader\":\"node1\"}");
	tell_all();
	tick(1000);
	assert_non_null(last(HA_SET_SYNC_NAMES));
	assert_string_equal(last(HA_SET_SYNC_NAMES)->text, "node2");
}

/* The key "history" as a leader with N_TIMELINES ended timelines writes it. */
static json_t *
publish_history(const char *reason)
{
	TimelineHistory *history = history_list_create(N_TIMELINES);
	const HaAction *put;

	start_leader(HA_HOME_WORKER);
	for (int i = 0; i < N_TIMELINES; i++)
	{
		history[i].timeline = (uint32_t) i + 1;
		history[i].switch_lsn = 1000 + (Lsn) i;
		snprintf(history[i].reason, sizeof(history[i].reason), "%s", reason);
	}
	ha_postgres_set_history(&postgres, history, N_TIMELINES);
	history_list_release(history);
	postgres.timeline = postgres.newest_timeline = N_TIMELINES + 1;
	tell_postgres();
	put = last_key(HA_CREATE_KEY, "history");
	assert_non_null(put);
	assert_true(strlen(put->text) <= CLUSTER_HISTORY_BYTES);
	assert_int_equal(count_logged("of 10000 timelines"), 1);
	tell_large_key("history", put->text);
	assert_int_equal(cluster_timeline(&node->view), N_TIMELINES + 1);
	assert_int_equal(cluster_left_at(&node->view, N_TIMELINES - 100), 999 + N_TIMELINES - 100);
	return json_loads(put->text, 0, NULL);
}

static void
history_key_stays_writable(void **state)
{
	char long_reason[CLUSTER_REASON_MAX] = "";
	json_t *list;

	(void) state;
	list = publish_history("no recovery target specified");
	assert_int_equal(json_array_size(list), CLUSTER_HISTORY_MAX);
	json_decref(list);
	memset(long_reason, 'x', sizeof(long_reason) - 1);
	list = publish_history(long_reason);
	assert_in_range(json_array_size(list), 300, 400);
	json_decref(list);
}

static void
promotions_key_stays_writable(void **state)
{
	TakenTimeline *taken = calloc(N_TIMELINES, sizeof(*taken));
	char *text;

	(void) state;
	for (int i = 0; i < N_TIMELINES; i++)
		taken[i] = (TakenTimeline){ .timeline = (uint32_t) i + 2,
									.parent = (uint32_t) i + 1,
									.name = "a" };
	text = taken_to_text(taken, N_TIMELINES);
	assert_in_range(strlen(text), CLUSTER_PROMOTIONS_BYTES / 2, CLUSTER_PROMOTIONS_BYTES);
	assert_non_null(strstr(text, "\"10001\""));
	free(text);
	free(taken);
}

static void
reports_too_many_members(void **state)
{
	char name[64];

	(void) state;
	start_follower(HA_HOME_WORKER);
	for (int i = 4; i <= CLUSTER_MEMBERS_MAX + 2; i++)
	{
		snprintf(name, sizeof(name), "members/node%d", i);
		tell_large_key(name, "{}");
		assert_int_equal(count_logged("more than 64 members: \"node65\""), i > CLUSTER_MEMBERS_MAX);
	}
	assert_int_equal(count_logged("more than 64 members"), 1);
	tell_view();
	assert_int_equal(count_logged("was ignored has left"), 1);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(creates_all_physical_slots),
		TEST(creates_all_logical_slots),
		TEST(copies_all_logical_slots),
		TEST(drops_only_unwanted_slots),
		TEST(advances_all_slots),
		TEST(publishes_all_slots),
		TEST(finds_standby_among_walsenders),
		TEST(history_key_stays_writable),
		TEST(promotions_key_stays_writable),
		TEST(reports_too_many_members),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
