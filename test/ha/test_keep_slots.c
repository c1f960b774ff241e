/*-------------------------------------------------------------------------
 *
 * test_keep_slots.c
 *      Tests src/ha/slots.c: making, moving and dropping replication slots.
 *
 *-------------------------------------------------------------------------
 */
#include "situations.h"

#include "cluster/concerns.h"
#include "ha/slot_declaration.h"

static HaSlot *
add_slot(const char *name)
{
	HaSlot *slot = &postgres.slots[postgres.n_slots++];

	memset(slot, 0, sizeof(*slot));
	snprintf(slot->name, sizeof(slot->name), "%s", name);
	slot->restart_lsn = 1000;
	return slot;
}

static HaSlot *
add_marked(const char *name, SlotOrigin origin)
{
	HaSlot *slot = add_slot(name);

	slot->mark.origin = origin;
	return slot;
}

/* The key "status" as written last. */
static const char *
status_written(void)
{
	const HaAction *put = last_key(HA_PUT_KEY, "status");

	if (put == NULL)
		put = last_key(HA_CREATE_KEY, "status");
	assert_non_null(put);
	return put->text;
}

/* Observe the server, and let the DCS accept the key "status", which is returned. */
static const char *
publish_status(void)
{
	static char text[1024];
	const HaAction *put;

	tell_postgres();
	tick(1000);
	tick(1);
	put = last_key(HA_PUT_KEY, "status");
	if (put == NULL)
		put = last_key(HA_CREATE_KEY, "status");
	assert_non_null(put);
	snprintf(text, sizeof(text), "%s", put->text);
	set_key("status", text);
	tell_view();
	reply_to(put, HA_OUTCOME_DONE, false, now, 0);
	forget();
	return text;
}

static void
use_slots(const char *permanent, const char *ignored)
{
	settings.use_slots = true;
	settings.member_slots_ttl_ms = 60000;
	settings.permanent_slots = permanent;
	settings.ignore_slots = ignored;
	tell_settings();
}

/* The slot of a member that is gone is dropped after member_slots_ttl, the cluster's others sooner. */
static void
drops_slots_of_members_gone(void **state)
{
	(void) state;
	start_leader(HA_HOME_WORKER);
	use_slots("", "[{\"name\":\"mine\"}]");
	add_slot("node2");
	add_marked("node3", SLOT_ORIGIN_CLUSTER);
	add_marked("mine", SLOT_ORIGIN_CLUSTER);
	add_slot("users");
	add_slot("in_use")->is_active = true;
	add_slot("copied")->is_native = true;
	tell_postgres();
	set_key("members/node3", NULL);
	tell_view();
	tick(30000);
	assert_int_equal(count(HA_DROP_SLOT), 0);
	tick(31000);
	assert_int_equal(count(HA_DROP_SLOT), 1);
	assert_string_equal(last(HA_DROP_SLOT)->slot, "node3");
	forget();
	/* in pause nothing is */
	add_marked("somebody_else", SLOT_ORIGIN_CLUSTER);
	settings.is_paused = true;
	tell_settings();
	tell_postgres();
	tick(settings.loop_wait_ms * 2);
	assert_int_equal(count(HA_DROP_SLOT), 0);
	settings.is_paused = false;
	tell_settings();
	tick(1000);
	forget();
	tick(settings.loop_wait_ms + 1000);
	assert_string_equal(last(HA_DROP_SLOT)->slot, "somebody_else");
}

/* On a standby nobody moves a slot but we: to where the leader's stands. */
static void
moves_slots_on_a_standby(void **state)
{
	HaSlot *slot;

	(void) state;
	start_follower(HA_HOME_WORKER);
	use_slots("{\"archive\":null}", "");
	assert_int_equal(count(HA_COPY_SLOTS), 0);
	set_key("status",
			"{\"optime\":83886080,\"slots\":{\"node3\":5000,\"archive\":6000,\"node2\":90000000}}");
	tell_view();
	forget();
	add_slot("node2");
	slot = add_slot("node3");
	add_slot("archive")->is_active = true;
	tell_postgres();
	tick(1000);
	assert_int_equal(count(HA_ADVANCE_SLOT), 2);
	assert_string_equal(last(HA_ADVANCE_SLOT)->slot, "node3");
	assert_int_equal(last(HA_ADVANCE_SLOT)->lsn, 5000);
	/* not further than what is replayed */
	for (int i = 0; i < n_seen; i++)
	{
		if (seen[i].kind == HA_ADVANCE_SLOT && strcmp(seen[i].slot, "node2") == 0)
			assert_int_equal(seen[i].lsn, postgres.replayed_lsn);
	}
	forget();
	slot->restart_lsn = 7000;
	postgres.slots[0].restart_lsn = postgres.replayed_lsn;
	tell_postgres();
	tick(1000);
	assert_int_equal(count(HA_ADVANCE_SLOT), 0);
	/* one that holds back vacuum for nobody keeps its position; one that lost its WAL is made anew */
	slot->has_xmin = true;
	tell_postgres();
	tick(1000);
	assert_int_equal(count(HA_DROP_SLOT), 0);
	assert_string_equal(last(HA_ADVANCE_SLOT)->slot, "node3");
	assert_int_equal(last(HA_ADVANCE_SLOT)->lsn, 7000);
	forget();
	slot->has_xmin = false;
	slot->is_lost = true;
	tell_postgres();
	tick(1000);
	assert_string_equal(last(HA_DROP_SLOT)->slot, "node3");
}

/* Without the store the leader tells, also of slots that it had not published before. */
static void
moves_slots_as_the_leader_tells(void **state)
{
	HaCommand command = { .id = 7, .kind = HA_COMMAND_FAILSAFE, .leader = "node2" };

	(void) state;
	start_follower(HA_HOME_WORKER);
	settings.failsafe_mode = true;
	use_slots("{\"archive\":null}", "");
	add_slot("node2")->restart_lsn = postgres.replayed_lsn;
	add_slot("node3")->restart_lsn = postgres.replayed_lsn;
	add_slot("archive");
	tell_postgres();
	tick(1000);
	for (Lsn lsn = postgres.replayed_lsn - 2; lsn < postgres.replayed_lsn; lsn++)
	{
		forget();
		command.slots = json_pack("{s:I, s:i}", "archive", (json_int_t) lsn, "stranger", 1);
		give(command);
		json_decref((json_t *) command.slots);
		tick(1000);
		assert_int_not_equal(count(HA_ADVANCE_SLOT), 0);
		assert_string_equal(last(HA_ADVANCE_SLOT)->slot, "archive");
		assert_int_equal(last(HA_ADVANCE_SLOT)->lsn, lsn);
		assert_int_equal(count(HA_CREATE_SLOT), 0);
	}
}

/* Nor does anybody move one on the leader whose member streams from another one. */
static void
moves_slots_of_cascades(void **state)
{
	(void) state;
	start_leader(HA_HOME_WORKER);
	use_slots("", "");
	set_member("node3", ",\"tags\":{\"replicatefrom\":\"node2\"}");
	tell_view();
	add_slot("node2");
	add_slot("node3");
	forget();
	tell_postgres();
	tick(1000);
	assert_int_equal(count(HA_ADVANCE_SLOT), 1);
	assert_string_equal(last(HA_ADVANCE_SLOT)->slot, "node3");
	assert_true(last(HA_ADVANCE_SLOT)->lsn > 1000 &&
				last(HA_ADVANCE_SLOT)->lsn <= postgres.flush_lsn);
}

#define FEED "{\"feed\":{\"type\":\"logical\",\"database\":\"app\",\"plugin\":\"pgoutput\"}}"

/* A slot that does not come is asked for less and less often. */
static void
asks_less_often_for_a_slot(void **state)
{
	int n;

	(void) state;
	start_leader(HA_HOME_WORKER);
	use_slots("", "");
	forget();
	for (int i = 0; i < 40; i++)
		tick(500);
	n = count(HA_CREATE_SLOT);
	assert_in_range(n, 8, 12); /* two members */
	add_slot("node2");
	add_slot("node3");
	tell_postgres();
	tick(1000);
	postgres.n_slots = 1;
	memset(&postgres.slots[1], 0, sizeof(HaSlot));
	tell_postgres();
	forget();
	tick(1000);
	assert_int_equal(count(HA_CREATE_SLOT), 1);
}

/* A logical slot is made on the leader, and copied elsewhere. */
static void
makes_and_copies_logical_slots(void **state)
{
	(void) state;
	start_leader(HA_HOME_WORKER);
	use_slots(FEED, "");
	tick(1000);
	forget();
	tick(20000);
	assert_string_equal(last(HA_CREATE_SLOT)->slot, "feed");
	assert_string_equal(last(HA_CREATE_SLOT)->database, "app");
	assert_string_equal(last(HA_CREATE_SLOT)->plugin, "pgoutput");
	assert_int_equal(count(HA_COPY_SLOTS), 0);

	start_follower(HA_HOME_WORKER);
	use_slots(FEED, "");
	tick(1000);
	assert_string_equal(last(HA_COPY_SLOTS)->member, "node2");
	assert_string_equal(last(HA_COPY_SLOTS)->slot, "node1");
	assert_string_equal(last(HA_COPY_SLOTS)->url, "postgres://10.0.0.2:5432/postgres");
	forget();
	tick(settings.loop_wait_ms - 2000);
	assert_int_equal(count(HA_COPY_SLOTS), 0);
	tick(2000);
	assert_int_equal(count(HA_COPY_SLOTS), 1);
	for (int i = 0; i < n_seen; i++)
		assert_false(seen[i].kind == HA_CREATE_SLOT && strcmp(seen[i].slot, "feed") == 0);
	forget();
	settings.permanent_slots = NULL;
	tell_settings();
	tick(1000);
	assert_int_equal(count(HA_COPY_SLOTS), 1);
	assert_string_equal(last(HA_COPY_SLOTS)->url, "");
	forget();
	tick(settings.loop_wait_ms * 3);
	assert_int_equal(count(HA_COPY_SLOTS), 0);
}

/* A logical slot that was not copied in time is not made anew: nobody would see the gap. */
static void
makes_no_logical_slot_with_a_gap(void **state)
{
	(void) state;
	start_leader(HA_HOME_WORKER);
	set_key("status", "{\"optime\":83886080,\"slots\":{\"feed\":5000}}");
	tell_view();
	use_slots(FEED, "");
	tick(12000);
	for (int i = 0; i < n_seen; i++)
		assert_false(seen[i].kind == HA_CREATE_SLOT && strcmp(seen[i].slot, "feed") == 0);
	assert_non_null(strstr(status_written(), "\"feed\":5000"));
	reply_to(last_key(HA_PUT_KEY, "status"), HA_OUTCOME_DONE, false, now, 0);
	forget();
	/* the next leader shall know it, too; also while a copy that cannot be used is not yet gone */
	strcpy(add_slot("feed")->plugin, "pgoutput");
	postgres.slots[0].is_logical = postgres.slots[0].is_copying = true;
	postgres.flush_lsn += 1000;
	tell_postgres();
	tick(11000);
	assert_non_null(strstr(status_written(), "\"feed\":5000"));
	memset(&postgres.slots[--postgres.n_slots], 0, sizeof(HaSlot));
	tell_postgres();
	forget();

	/* people make it, and drop it: then it is made anew */
	strcpy(add_slot("feed")->plugin, "pgoutput");
	postgres.slots[postgres.n_slots - 1].is_logical = true;
	tell_postgres();
	tick(1000);
	postgres.n_slots--;
	memset(&postgres.slots[postgres.n_slots], 0, sizeof(HaSlot));
	tell_postgres();
	tick(20000);
	assert_string_equal(last(HA_CREATE_SLOT)->slot, "feed");

	/* one that is lost stays on the leader: its consumer has to be told */
	forget();
	strcpy(add_slot("feed")->plugin, "pgoutput");
	postgres.slots[postgres.n_slots - 1].is_logical = true;
	postgres.slots[postgres.n_slots - 1].is_lost = true;
	tell_postgres();
	tick(20000);
	assert_int_equal(count(HA_DROP_SLOT), 0);
}

/* The leader tells where its slots stand, and of members that were there lately. */
static void
publishes_positions_of_slots(void **state)
{
	int n_said = 0;

	(void) state;
	start_leader(HA_HOME_WORKER);
	use_slots(FEED, "");
	set_key("members/node3", NULL);
	tell_view();
	add_slot("node2");
	add_marked("node3", SLOT_ORIGIN_CLUSTER)->restart_lsn = 500;
	add_marked("unwanted", SLOT_ORIGIN_CLUSTER);
	strcpy(add_slot("feed")->plugin, "pgoutput");
	postgres.slots[3].is_logical = true;
	postgres.slots[3].confirmed_lsn = 1200;
	tell_postgres();
	set_member("node3", "");
	tell_view();
	(void) publish_status();
	set_key("members/node3", NULL);
	tell_view();
	postgres.flush_lsn = 99000000;
	tell_postgres();
	tick(20000);
	assert_string_equal(
		status_written(),
		"{\"optime\":99000000,\"slots\":{\"feed\":1200,\"node1\":99000000,\"node2\":1000,"
		"\"node3\":500},\"retain_slots\":[\"node1\",\"node2\",\"node3\"],"
		"\"user_slots\":{\"feed\":{\"kind\":\"permanent\",\"plugin\":\"pgoutput\"}}}");

	/* a consumer that is ahead is said, once */
	strcpy(postgres.slots[3].problem, "ahead");
	forget();
	for (int i = 0; i < 3; i++)
	{
		tell_postgres();
		tick(1000);
	}
	for (int i = 0; i < n_seen; i++)
		n_said += seen[i].kind == HA_LOG && strstr(seen[i].because, "\"feed\": ahead") != NULL;
	assert_int_equal(n_said, 1);
}

/* With as much WAL, the standby leads whose logical slots can be used. */
static void
prefers_who_has_logical_slots(void **state)
{
	static const struct
	{
		const char *what;
		int missing;
		bool is_here;
		const char *problem;
		int priority;
		bool wins;
	} table[] = {
		{ "missing here and there", 1, false, "", 1, true },
		{ "missing here", 0, false, "", 1, false },
		{ "missing here, with a higher priority", 0, false, "", 2, true },
		{ "not safe here", 0, true, "not yet", 1, false },
		{ "missing there", 1, true, "", 1, true },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
	{
		start_follower(HA_HOME_WORKER);
		settings.tags.failover_priority = table[i].priority;
		use_slots(FEED, "");
		if (table[i].is_here)
		{
			HaSlot *slot = add_slot("feed");

			slot->is_logical = true;
			strcpy(slot->plugin, "pgoutput");
			snprintf(slot->problem, sizeof(slot->problem), "%s", table[i].problem);
		}
		tell_postgres();
		set_key("leader", NULL);
		tell_view();
		answer_from("node2", (Answer){ .missing_slots = table[i].missing });
		answer_from("node3", (Answer){ .position = 16 });
		if ((count(HA_ACQUIRE) == 1) != table[i].wins)
			fail_msg("%s: the rule is \"%s\"", table[i].what, ha_decision(node)->rule);
	}
}

/* Who streams from a member tagged nofailover needs a slot there, too. */
static void
makes_slots_in_spite_of_nofailover(void **state)
{
	(void) state;
	start_follower(HA_HOME_WORKER);
	settings.use_slots = true;
	settings.tags.nofailover = true;
	tell_settings();
	assert_int_equal(count(HA_CREATE_SLOT), 0);
	set_member("node3", ",\"tags\":{\"replicatefrom\":\"node1\"}");
	tell_view();
	assert_int_equal(count(HA_CREATE_SLOT), 1);
	assert_string_equal(last(HA_CREATE_SLOT)->slot, "node3");
	/* promoted by hand */
	start_leader(HA_HOME_WORKER);
	settings.use_slots = true;
	settings.tags.nofailover = true;
	tell_settings();
	assert_int_equal(count(HA_CREATE_SLOT), 2);
}

static bool
reports(Concern concern)
{
	char concerns[CONCERNS_MAX] = "";

	ha_slots_add_concern(node, concerns);
	return concerns_have(concerns, concern);
}

static void
reports_a_slot_that_stays_absent(void **state)
{
	(void) state;
	start_leader(HA_HOME_WORKER);
	use_slots("", "");
	add_slot("node2");
	tell_postgres();
	tick(HA_SLOT_MISSING_MS - 1000);
	assert_false(reports(CONCERN_SLOT_MISSING));
	tick(1000);
	assert_true(reports(CONCERN_SLOT_MISSING));
	add_slot("node3");
	tell_postgres();
	tick(1000);
	assert_false(reports(CONCERN_SLOT_MISSING));
}

static HaSlot *
add_logical(const char *name)
{
	HaSlot *slot = add_slot(name);

	slot->is_logical = true;
	slot->confirmed_lsn = 1200;
	strcpy(slot->plugin, "pgoutput");
	return slot;
}

static void
remove_last_slot(void)
{
	memset(&postgres.slots[--postgres.n_slots], 0, sizeof(HaSlot));
}

#define SUB_IS(state) \
	"{\"optime\":83886080,\"slots\":{\"sub\":1200},\"user_slots\":{\"sub\":" state "}}"
#define KEPT "{\"kind\":\"kept\",\"plugin\":\"pgoutput\"}"

static void
start_keeping(void (*start)(HaHome), const char *status)
{
	start(HA_HOME_WORKER);
	if (status != NULL)
		set_key("status", status);
	set_member("node2", ",\"product_version\":\"2.0.0\"");
	tell_view();
	use_slots("", "");
}

/* Long before loop_wait has passed, the list follows a slot that is created and dropped. */
static void
lists_undeclared_slots(void **state)
{
	(void) state;
	start_keeping(start_leader, NULL);
	add_logical("citus_shard_move_slot_1_10_7")->is_of_citus = true;
	add_logical("sub");
	assert_non_null(strstr(publish_status(), "\"user_slots\":{\"sub\":" KEPT "}"));
	remove_last_slot();
	assert_null(strstr(publish_status(), "sub"));
	assert_false(reports(CONCERN_SLOT_LOST));

	add_logical("sub");
	tell_postgres();
	tick(3 * settings.loop_wait_ms);
	assert_int_equal(count(HA_DROP_SLOT), 0);
}

/* A listed slot that this leader never had is lost, until it is created again or given up. */
static void
remembers_a_lost_slot(void **state)
{
	(void) state;
	for (int is_given_up = 0; is_given_up <= 1; is_given_up++)
	{
		start_keeping(start_leader, SUB_IS(KEPT));
		assert_non_null(strstr(publish_status(), "\"lost\":true"));
		tick(3 * settings.loop_wait_ms);
		assert_true(reports(CONCERN_SLOT_LOST));
		for (int i = 0; i < n_seen; i++)
			assert_false(seen[i].kind == HA_CREATE_SLOT && strcmp(seen[i].slot, "sub") == 0);
		if (is_given_up)
			use_slots("", "[{\"name\":\"sub\"}]");
		else
			add_logical("sub");
		tell_postgres();
		tick(1000);
		assert_false(reports(CONCERN_SLOT_LOST));
	}
}

/* An invalidated physical slot is created again, but only its consumer ends the loss. */
static void
remembers_a_lost_physical_slot(void **state)
{
	HaSlot *slot;

	(void) state;
	start_leader(HA_HOME_WORKER);
	use_slots("{\"archive\":null}", "");
	slot = add_slot("archive");
	slot->is_lost = true;
	tell_postgres();
	tick(1000);
	assert_string_equal(last(HA_DROP_SLOT)->slot, "archive");
	slot->is_lost = false;
	slot->restart_lsn = 9000;
	tell_postgres();
	tick(3 * settings.loop_wait_ms);
	assert_true(reports(CONCERN_SLOT_LOST));
	slot->restart_lsn++;
	tell_postgres();
	tick(1000);
	assert_false(reports(CONCERN_SLOT_LOST));
}

static void
copies_listed_slots(void **state)
{
	(void) state;
	start_keeping(start_follower, SUB_IS(KEPT));
	tick(HA_SLOT_ENDANGERED_MS - 2000);
	assert_non_null(strstr(last(HA_COPY_SLOTS)->text, "\"sub\""));
	assert_false(reports(CONCERN_SLOT_ENDANGERED));
	tick(3000);
	assert_true(reports(CONCERN_SLOT_ENDANGERED));
	add_logical("sub");
	tell_postgres();
	tick(1000);
	assert_false(reports(CONCERN_SLOT_ENDANGERED));

	/* the copy stays if the leader has lost the slot, or the DCS the list */
	set_key("status", SUB_IS("{\"kind\":\"kept\",\"lost\":true}"));
	tell_view();
	tick(3 * settings.loop_wait_ms);
	set_key("status", NULL);
	tell_view();
	tick(3 * settings.loop_wait_ms);
	assert_int_equal(count(HA_DROP_SLOT), 0);
	set_key("status", "{\"optime\":83886080,\"slots\":{}}");
	tell_view();
	tick(1000);
	assert_string_equal(last(HA_DROP_SLOT)->slot, "sub");
}

/* A copy that outlasted the leader's slot would retain WAL, and return with a promotion. */
static void
drops_unlisted_copies(void **state)
{
	(void) state;
	for (int is_paused = 0; is_paused <= 1; is_paused++)
	{
		start_keeping(start_follower, SUB_IS(KEPT));
		add_logical("sub")->mark.origin = SLOT_ORIGIN_COPY;
		add_logical("local")->mark.origin = SLOT_ORIGIN_LOCAL;
		tell_postgres();
		settings.is_paused = is_paused;
		use_slots("", is_paused ? "" : "[{\"name\":\"sub\"},{\"name\":\"local\"}]");
		tick(3 * settings.loop_wait_ms);
		assert_int_equal(count(HA_DROP_SLOT), 0);
		set_key("status", "{\"optime\":83886080,\"slots\":{}}");
		tell_view();
		tick(1000);
		assert_string_equal(last(HA_DROP_SLOT)->slot, "sub");
		for (int i = 0; i < n_seen; i++)
			assert_false(seen[i].kind == HA_DROP_SLOT && strcmp(seen[i].slot, "local") == 0);
		settings.is_paused = false;
	}
}

#define PHYSICAL "{\"kind\":\"physical\"}"
#define KEPT_5	 "{\"kind\":\"kept\",\"generation\":5}"
#define NO_SLOTS "{\"optime\":83886080,\"slots\":{}}"

static void
keeps_slots_of_any_name(void **state)
{
	const char *status;

	(void) state;
	start_keeping(start_leader, NULL);
	settings.is_citus = true;
	tell_settings();
	add_logical("pg_16400_sync_16390_7");
	add_logical("citus_shard_x");
	add_logical("node2");
	tell_postgres();
	tick(1000);
	assert_int_equal(count(HA_DROP_SLOT), 0);
	assert_true(reports(CONCERN_SLOT_MISSING));
	status = publish_status();
	assert_non_null(strstr(status, "\"pg_16400_sync_16390_7\":" KEPT));
	assert_non_null(strstr(status, "\"citus_shard_x\":" KEPT));
}

static void
names_every_lost_slot(void **state)
{
	char concerns[CONCERNS_MAX] = "";

	(void) state;
	start_keeping(start_leader, NULL);
	add_logical("a")->is_lost = true;
	add_logical("b")->is_lost = true;
	tell_postgres();
	tick(1000);
	ha_slots_add_concern(node, concerns);
	assert_non_null(strstr(concerns, "removed; also \\\"b\\\"\""));

	for (char name[] = "c_has_a_name_that_is_nearly_as_long_as_that_of_a_slot_can_be";
		 name[0] < 'g'; name[0]++)
		add_logical(name)->is_lost = true;
	tell_postgres();
	tick(1000);
	ha_slots_add_concern(node, concerns);
	assert_non_null(strstr(concerns, "can_be\\\"; and more\""));
}

/* Slots of the same name are treated according to their marks. */
static void
decides_by_the_mark(void **state)
{
	static const struct
	{
		void (*start)(HaHome);
		const char *status;
		SlotMark mark;
		SlotOrigin next;
		bool is_dropped;
		bool is_reported;
	} table[] = {
		{ start_follower, NO_SLOTS, { SLOT_ORIGIN_UNKNOWN, 0 }, SLOT_ORIGIN_LOCAL, false, false },
		{ start_follower, NO_SLOTS, { SLOT_ORIGIN_PRIMARY, 5 }, SLOT_ORIGIN_COPY, true, false },
		{ start_follower,
		  "{\"optime\":1}",
		  { SLOT_ORIGIN_COPY, 5 },
		  SLOT_ORIGIN_COPY,
		  false,
		  false },
		{ start_follower, SUB_IS(KEPT_5), { SLOT_ORIGIN_COPY, 5 }, SLOT_ORIGIN_COPY, false, false },
		{ start_follower, SUB_IS(KEPT_5), { SLOT_ORIGIN_COPY, 4 }, SLOT_ORIGIN_COPY, false, true },
		{ start_follower,
		  SUB_IS(KEPT_5),
		  { SLOT_ORIGIN_LOCAL, 0 },
		  SLOT_ORIGIN_LOCAL,
		  false,
		  true },
		{ start_leader, NO_SLOTS, { SLOT_ORIGIN_COPY, 5 }, SLOT_ORIGIN_COPY, true, false },
		{ start_leader, NULL, { SLOT_ORIGIN_COPY, 5 }, SLOT_ORIGIN_PRIMARY, false, false },
		{ start_leader, NO_SLOTS, { SLOT_ORIGIN_LOCAL, 0 }, SLOT_ORIGIN_PRIMARY, false, false },
		{ start_leader,
		  SUB_IS(KEPT_5),
		  { SLOT_ORIGIN_COPY, 5 },
		  SLOT_ORIGIN_PRIMARY,
		  false,
		  false },
		{ start_leader, SUB_IS(KEPT_5), { SLOT_ORIGIN_COPY, 4 }, SLOT_ORIGIN_COPY, false, true },
		{ start_leader, SUB_IS(KEPT_5), { SLOT_ORIGIN_LOCAL, 0 }, SLOT_ORIGIN_LOCAL, false, true },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
	{
		SlotFacts facts;
		SlotOrigin next;

		start_keeping(table[i].start, table[i].status);
		postgres.version_num = 170000;
		add_logical("sub")->mark = table[i].mark;
		tell_postgres();
		tick(1000);
		tick(postgres.is_in_recovery ? HA_SLOT_ENDANGERED_MS : 2 * settings.loop_wait_ms);
		facts = ha_slots_facts(node);
		next = slot_origin(&facts, &postgres.slots[0]);
		name_index_clear(&facts.listed);
		if (next != table[i].next || (count(HA_DROP_SLOT) > 0) != table[i].is_dropped ||
			(reports(CONCERN_SLOT_LOST) || reports(CONCERN_SLOT_ENDANGERED)) !=
				table[i].is_reported)
			fail_msg("row %zu: origin %d, %d drops", i, next, count(HA_DROP_SLOT));
	}
}

/* The leader's own list arrives late, or is from its last worker, and names a dropped slot. */
static void
reports_no_dropped_slot(void **state)
{
	char text[HA_REASON_MAX];

	(void) state;
	for (int is_own = 0; is_own <= 1; is_own++)
	{
		start_keeping(start_leader, NULL);
		snprintf(postgres.data_id, sizeof(postgres.data_id), "%s", is_own ? "a1" : "b2");
		tell_postgres();
		snprintf(text, sizeof(text), "{\"slots_data_id\":\"a1\",%s", &SUB_IS(KEPT)[1]);
		set_key("status", text);
		tell_view();
		tick(1000);
		assert_int_equal(reports(CONCERN_SLOT_LOST), !is_own);
	}
	/* nor may the next leader find it there */
	assert_true(ha_slots_would_be_lost(node, &(HaPeer){ .slot_list = 1 }, text));
	(void) publish_status();
	assert_false(ha_slots_would_be_lost(node, &(HaPeer){ .slot_list = 1 }, text));
}

/* A subscription that copies many small tables always has a slot that is not copied yet. */
static void
is_not_endangered_by_new_slots(void **state)
{
	char status[200];

	(void) state;
	start_keeping(start_follower, NULL);
	for (int i = 0; i < 2 * HA_SLOT_ENDANGERED_MS / 1000; i++)
	{
		snprintf(status, sizeof(status),
				 "{\"slots\":{\"s%d\":1200},\"user_slots\":{\"s%d\":" KEPT "}}", i, i);
		set_key("status", status);
		tell_view();
		tick(1000);
		assert_false(reports(CONCERN_SLOT_ENDANGERED));
		forget();
	}
}

/* Two slots are missing, and the one that was reported is dropped. */
static void
stays_endangered_by_other_slots(void **state)
{
	(void) state;
	start_keeping(start_follower, "{\"slots\":{\"a\":1200,\"b\":1200},"
								  "\"user_slots\":{\"a\":" KEPT ",\"b\":" KEPT "}}");
	for (int i = 0; i <= HA_SLOT_ENDANGERED_MS / 1000; i++)
	{
		tell_view();
		tick(1000);
		forget();
	}
	assert_true(reports(CONCERN_SLOT_ENDANGERED));
	set_key("status", "{\"slots\":{\"b\":1200},\"user_slots\":{\"b\":" KEPT "}}");
	tell_view();
	tick(1000);
	assert_true(reports(CONCERN_SLOT_ENDANGERED));
}

/* A declared slot is created again after a restore, but only its consumer ends the report. */
static void
reports_slots_of_replaced_data(void **state)
{
	char *status;
	HaSlot *slot;

	(void) state;
	assert_true(status_without_positions(
		"{\"slots\":{\"feed\":9000},\"user_slots\":{\"feed\":{\"kind\":\"permanent\"}}}", &status));
	for (int has_survived = 1; has_survived >= 0; has_survived--)
	{
		start_leader(HA_HOME_WORKER);
		if (has_survived)
			add_logical("feed");
		tell_postgres();
		set_key("status", status);
		tell_view();
		use_slots(FEED, "");
		assert_int_equal(reports(CONCERN_SLOT_LOST), !has_survived);
	}
	free(status);
	assert_string_equal(last(HA_CREATE_SLOT)->slot, "feed");
	slot = add_logical("feed");
	assert_non_null(strstr(publish_status(), "\"lost\":true"));
	slot->confirmed_lsn++;
	assert_null(strstr(publish_status(), "\"lost\":true"));
	assert_false(reports(CONCERN_SLOT_LOST));
}

/* A standby cluster keeps no logical slots, but remembers them until it is promoted again. */
static void
reports_slots_of_a_demoted_cluster(void **state)
{
	ClusterStatus status = { 0 };
	char *text;

	(void) state;
	start_keeping(start_leader, NULL);
	use_slots("{\"undeclared_later\":null}", "");
	add_slot("undeclared_later")->is_active = true;
	add_logical("sub");
	assert_non_null(strstr(publish_status(), "\"undeclared_later\":{"));
	settings.is_standby_cluster = true;
	use_slots("", "");
	assert_true(ha_slots_status(node, &status));
	text = status_to_text(&status);
	assert_non_null(strstr(text, "\"undeclared_later\":" PHYSICAL));
	start_keeping(start_leader, text);
	tick(1000);
	assert_true(reports(CONCERN_SLOT_LOST));
	free(text);
	free(status.slots);
	free(status.retain_slots_json);
}

/* What a candidate's answer means for a switchover. */
static void
judges_candidates_by_their_slots(void **state)
{
	static const struct
	{
		bool is_declared;
		int list; /* 0 = an older version, 1 = the leader's, 2 = another one */
		int missing;
		bool loses;
	} table[] = {
		{ false, 1, 0, false }, { false, 1, 1, true }, { false, 2, 0, true }, { false, 0, 0, true },
		{ true, 1, 0, false },	{ true, 1, 1, true },  { true, 0, 0, false }, { true, 0, 1, true },
	};
	char text[HA_REASON_MAX];

	(void) state;
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
	{
		ClusterSlot listed = { .name = "feed",
							   .kind = table[i].is_declared ? CLUSTER_SLOT_PERMANENT
															: CLUSTER_SLOT_KEPT,
							   .generation = 5 };
		UserSlots list = USER_SLOTS_NONE;
		HaPeer peer = { .missing_slots = table[i].missing };

		start_keeping(start_leader, NULL);
		use_slots(table[i].is_declared ? FEED : "", "");
		assert_false(ha_slots_would_be_lost(node, &peer, text));
		add_logical("feed")->mark = (SlotMark){ SLOT_ORIGIN_PRIMARY, 5 };
		tell_postgres();
		ha_slots_update_list(node);
		if (table[i].list == 1)
			user_slots_add(&list, &listed);
		peer.slot_list = table[i].list != 0 ? list.fingerprint : 0;
		assert_int_equal(ha_slots_would_be_lost(node, &peer, text), table[i].loses);
	}
}

/* A switchover chooses the member that has the slot, or is refused.  A failover does neither. */
static void
switches_over_with_the_slots(void **state)
{
	static const struct
	{
		const char *request;
		const char *result; /* part of the key "failover"; NULL = the request proceeds */
	} table[] = {
		{ "{\"leader\":\"node1\"}", "\"member\":\"node3\"" },
		{ "{\"leader\":\"node1\",\"member\":\"node2\"}", "would lose" },
		{ "{\"member\":\"node2\"}", NULL },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
	{
		start_leader(HA_HOME_WORKER);
		use_slots(FEED, "");
		add_logical("feed");
		tell_postgres();
		set_key("failover", table[i].request);
		tell_view();
		answer_from("node2", (Answer){ .missing_slots = 1, .priority = 2 });
		if (i == 0)
			answer_from("node3", (Answer){ 0 });
		if (table[i].result != NULL)
			assert_non_null(strstr(last_key(HA_PUT_KEY, "failover")->text, table[i].result));
		assert_int_equal(count(HA_CHECKPOINT), table[i].result == NULL);
	}
}

/* If the leader fails while a switchover waits for a slot, the usual election follows. */
static void
favors_no_candidate_without_slots(void **state)
{
	(void) state;
	for (int is_handed_over = 0; is_handed_over <= 1; is_handed_over++)
	{
		char status[200];

		snprintf(status, sizeof(status), "{\"final\":%s,%s", is_handed_over ? "true" : "false",
				 &SUB_IS(KEPT)[1]);
		start_keeping(start_follower, status);
		set_key("failover", "{\"leader\":\"node2\",\"member\":\"node1\",\"wait_ms\":9000}");
		set_key("leader", NULL);
		tell_view();
		if (count(HA_ACQUIRE) == 0)
		{
			answer_from("node2", (Answer){ .is_silent = true });
			answer_from("node3", (Answer){ 0 });
		}
		assert_int_equal(count(HA_ACQUIRE), is_handed_over);
	}
}

static void
sends_feedback_only_for_copies(void **state)
{
	Member members[] = { { .name = "node1" }, { .name = "node3", .tags.replicatefrom = "node1" } };
	ClusterView cluster = { .members = members, .n_members = 1 };
	HaSettings own = { .name = "node1" };

	(void) state;
	assert_false(user_slots_need_feedback(&own, &cluster));
	own.permanent_slots = FEED;
	assert_true(user_slots_need_feedback(&own, &cluster));
	own.tags.nofailover = members[0].tags.nofailover = true;
	assert_false(user_slots_need_feedback(&own, &cluster));
	cluster.n_members = 2;
	assert_true(user_slots_need_feedback(&own, &cluster));
	members[1].tags.nofailover = true;
	assert_false(user_slots_need_feedback(&own, &cluster));
}

static bool
has_asked(HaActionKind kind, const char *slot)
{
	for (int i = 0; i < n_seen; i++)
		if (seen[i].kind == kind && strcmp(seen[i].slot, slot) == 0)
			return true;
	return false;
}

#define PERMANENT	 "{\"kind\":\"permanent\"}"
#define SUB_RETAINED "{\"optime\":83886080,\"slots\":{},\"retain_slots\":[\"sub\"]}"

/* A physical slot is dropped only on evidence that the cluster has created it. */
static void
decides_about_physical_slots(void **state)
{
	static const struct
	{
		void (*start)(HaHome);
		const char *status;
		SlotOrigin mark;
		bool is_active;
		SlotOrigin next;
		bool is_dropped;
	} table[] = {
		{ start_leader, NO_SLOTS, SLOT_ORIGIN_UNKNOWN, false, SLOT_ORIGIN_PRIMARY, false },
		{ start_leader, NO_SLOTS, SLOT_ORIGIN_LOCAL, false, SLOT_ORIGIN_PRIMARY, false },
		{ start_leader, NO_SLOTS, SLOT_ORIGIN_CLUSTER, false, SLOT_ORIGIN_CLUSTER, true },
		{ start_leader, NO_SLOTS, SLOT_ORIGIN_CLUSTER, true, SLOT_ORIGIN_CLUSTER, false },
		{ start_leader, NO_SLOTS, SLOT_ORIGIN_COPY, false, SLOT_ORIGIN_COPY, true },
		{ start_leader, NULL, SLOT_ORIGIN_COPY, false, SLOT_ORIGIN_PRIMARY, false },
		{ start_leader, SUB_RETAINED, SLOT_ORIGIN_UNKNOWN, false, SLOT_ORIGIN_CLUSTER, false },
		{ start_leader, SUB_IS(PERMANENT), SLOT_ORIGIN_CLUSTER, false, SLOT_ORIGIN_PRIMARY, false },
		{ start_leader, SUB_IS(PHYSICAL), SLOT_ORIGIN_COPY, false, SLOT_ORIGIN_PRIMARY, false },
		{ start_follower, NO_SLOTS, SLOT_ORIGIN_UNKNOWN, false, SLOT_ORIGIN_LOCAL, false },
		{ start_follower, NO_SLOTS, SLOT_ORIGIN_CLUSTER, false, SLOT_ORIGIN_CLUSTER, true },
		{ start_follower, NO_SLOTS, SLOT_ORIGIN_PRIMARY, false, SLOT_ORIGIN_COPY, true },
		{ start_follower, NO_SLOTS, SLOT_ORIGIN_COPY, true, SLOT_ORIGIN_LOCAL, false },
		{ start_follower, NULL, SLOT_ORIGIN_PRIMARY, false, SLOT_ORIGIN_PRIMARY, false },
		{ start_follower, SUB_RETAINED, SLOT_ORIGIN_UNKNOWN, false, SLOT_ORIGIN_CLUSTER, false },
		{ start_follower, SUB_IS(PERMANENT), SLOT_ORIGIN_CLUSTER, false, SLOT_ORIGIN_COPY, false },
		{ start_follower, SUB_IS(PHYSICAL), SLOT_ORIGIN_CLUSTER, false, SLOT_ORIGIN_COPY, false },
		{ start_follower, SUB_IS(PHYSICAL), SLOT_ORIGIN_LOCAL, false, SLOT_ORIGIN_LOCAL, false },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
	{
		SlotFacts facts;
		SlotOrigin next;

		start_keeping(table[i].start, table[i].status);
		add_marked("sub", table[i].mark)->is_active = table[i].is_active;
		tell_postgres();
		tick(1000);
		tick(2 * settings.loop_wait_ms);
		facts = ha_slots_facts(node);
		next = slot_origin(&facts, &postgres.slots[0]);
		name_index_clear(&facts.listed);
		if (next != table[i].next || has_asked(HA_DROP_SLOT, "sub") != table[i].is_dropped ||
			(has_asked(HA_ADVANCE_SLOT, "sub") && next == SLOT_ORIGIN_LOCAL))
			fail_msg("row %zu: origin %d, %d drops", i, next, count(HA_DROP_SLOT));
	}
}

/* An undeclared physical slot that is lost is reported, and no member creates it again. */
static void
reports_a_lost_physical_slot(void **state)
{
	(void) state;
	for (int is_invalidated = 0; is_invalidated <= 1; is_invalidated++)
	{
		start_keeping(start_leader, SUB_IS(PHYSICAL));
		if (is_invalidated)
			add_marked("sub", SLOT_ORIGIN_PRIMARY)->is_lost = true;
		assert_non_null(strstr(publish_status(), "{\"kind\":\"physical\",\"lost\":true}"));
		tick(3 * settings.loop_wait_ms);
		assert_true(reports(CONCERN_SLOT_LOST));
		assert_false(has_asked(HA_CREATE_SLOT, "sub") || has_asked(HA_DROP_SLOT, "sub"));
	}
	remove_last_slot();
	tell_postgres();
	tick(1000);
	assert_false(reports(CONCERN_SLOT_LOST));

	start_keeping(start_follower, SUB_IS("{\"kind\":\"physical\",\"lost\":true}"));
	tick(1000);
	assert_false(has_asked(HA_CREATE_SLOT, "sub"));
	start_keeping(start_follower, SUB_IS(PHYSICAL));
	tick(1000);
	assert_true(has_asked(HA_CREATE_SLOT, "sub"));
}

/* Patroni 3 publishes no list once the last declaration is removed. */
static void
drops_copies_under_patroni_3(void **state)
{
	(void) state;
	start_keeping(start_follower, "{\"optime\":1}");
	set_member("node2", "");
	tell_view();
	add_logical("sub")->mark.origin = SLOT_ORIGIN_COPY;
	tell_postgres();
	tick(1000);
	assert_true(has_asked(HA_DROP_SLOT, "sub"));
}

#define SUB_AS(plugin) \
	"{\"sub\":{\"type\":\"logical\",\"database\":\"app\",\"plugin\":\"" plugin "\"}}"

/* The slot stays and is copied, whatever its declaration says. */
static void
overrules_a_contradicting_declaration(void **state)
{
	static const char *const declarations[] = { "{\"sub\":null}", SUB_AS("test_decoding") };

	(void) state;
	for (int i = 0; i < 2; i++)
	{
		start_keeping(start_leader, NULL);
		add_logical("sub");
		tell_postgres();
		use_slots(declarations[i], "");
		assert_non_null(strstr(publish_status(), "\"sub\":" KEPT));
		tick(3 * settings.loop_wait_ms);
		assert_int_equal(count(HA_DROP_SLOT), 0);
		assert_true(reports(CONCERN_SLOT_MISSING));

		start_keeping(start_follower, SUB_IS(KEPT));
		add_logical("sub")->mark.origin = SLOT_ORIGIN_COPY;
		tell_postgres();
		use_slots(declarations[i], "");
		tick(3 * settings.loop_wait_ms);
		assert_int_equal(count(HA_DROP_SLOT), 0);
		assert_non_null(strstr(last(HA_COPY_SLOTS)->text, "\"sub\""));
	}
}

#define SLOTS(entries) "{\"slots\":" entries "}"

static void
refuses_a_contradicting_declaration(void **state)
{
	static const struct
	{
		const char *status;
		const char *before;
		const char *after;
		bool fits;
	} table[] = {
		{ SUB_IS(KEPT), "{}", SLOTS(SUB_AS("pgoutput")), true },
		{ SUB_IS(KEPT), "{}", SLOTS(SUB_AS("wal2json")), false },
		{ SUB_IS(KEPT), "{}", SLOTS("{\"sub\":null}"), false },
		{ SUB_IS(KEPT), "{}", "{\"permanent_slots\":{\"sub\":null}}", false },
		{ SUB_IS(KEPT), SLOTS("{\"sub\":null}"), SLOTS("{\"sub\":null}"), true },
		{ SUB_IS("{\"kind\":\"kept\",\"lost\":true}"), "{}", SLOTS("{\"sub\":null}"), true },
		{ SUB_IS(PHYSICAL), "{}", SLOTS("{\"sub\":null}"), true },
		{ SUB_IS(PHYSICAL), "{}", SLOTS(SUB_AS("pgoutput")), false },
		{ SUB_IS(PERMANENT), SLOTS(SUB_AS("pgoutput")), SLOTS(SUB_AS("wal2json")), false },
		{ SUB_IS(PERMANENT), SLOTS("{\"sub\":null}"), SLOTS(SUB_AS("pgoutput")), false },
		{ SUB_IS(PERMANENT), SLOTS(SUB_AS("pgoutput")), "{}", true },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
	{
		ClusterView cluster = { .config_json = (char *) table[i].before };
		Error error;

		status_from_text(&cluster.status, table[i].status);
		if (slot_declarations_fit(table[i].after, &cluster, &error) != table[i].fits)
			fail_msg("row %zu", i);
		free(cluster.status.slots);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(drops_slots_of_members_gone),
		TEST(moves_slots_on_a_standby),
		TEST(moves_slots_as_the_leader_tells),
		TEST(moves_slots_of_cascades),
		TEST(asks_less_often_for_a_slot),
		TEST(makes_and_copies_logical_slots),
		TEST(makes_no_logical_slot_with_a_gap),
		TEST(publishes_positions_of_slots),
		TEST(prefers_who_has_logical_slots),
		TEST(makes_slots_in_spite_of_nofailover),
		TEST(reports_a_slot_that_stays_absent),
		TEST(lists_undeclared_slots),
		TEST(remembers_a_lost_slot),
		TEST(remembers_a_lost_physical_slot),
		TEST(copies_listed_slots),
		TEST(drops_unlisted_copies),
		TEST(keeps_slots_of_any_name),
		TEST(names_every_lost_slot),
		TEST(decides_by_the_mark),
		TEST(reports_no_dropped_slot),
		TEST(is_not_endangered_by_new_slots),
		TEST(stays_endangered_by_other_slots),
		TEST(reports_slots_of_replaced_data),
		TEST(reports_slots_of_a_demoted_cluster),
		TEST(judges_candidates_by_their_slots),
		TEST(switches_over_with_the_slots),
		TEST(favors_no_candidate_without_slots),
		TEST(sends_feedback_only_for_copies),
		TEST(decides_about_physical_slots),
		TEST(reports_a_lost_physical_slot),
		TEST(drops_copies_under_patroni_3),
		TEST(overrules_a_contradicting_declaration),
		TEST(refuses_a_contradicting_declaration),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
