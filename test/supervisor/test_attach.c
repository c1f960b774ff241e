/*-------------------------------------------------------------------------
 *
 * test_attach.c
 *      When a supervisor attaches to a running server, and what the fence does meanwhile.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/lease_page.h"
#include "supervisor/migration/attach.h"

#define IDENTIFIER "7000000000000000001"

static Settings settings;
static HaPostgres postgres;
static ClusterView view;
static AttachFacts facts;

/* A running primary, and an empty DCS. */
static int
begin(void **state)
{
	(void) state;
	memset(&settings, 0, sizeof(settings));
	(void) snprintf(settings.name, sizeof(settings.name), "one");
	postgres = (HaPostgres){ .server = HA_SERVER_RUNNING,
							 .system_identifier = UINT64_C(7000000000000000001),
							 .timeline = 1 };
	cluster_view_init(&view);
	facts = (AttachFacts){ &settings, &postgres, &view, "id-of-one", true };
	return 0;
}

static int
end(void **state)
{
	(void) state;
	cluster_view_free(&view);
	return 0;
}

static void
put(const char *name, const char *value)
{
	cluster_view_apply(&view,
					   &(ClusterKey){ .name = name, .value = value, .session = "s", .version = 1 });
}

static void
expect(AttachVerdict verdict, const char *words)
{
	Error reason = { 0 };

	assert_int_equal(attach_judge(&facts, &reason), verdict);
	assert_non_null(strstr(reason.message, words));
}

static void
needs_server_worker_and_dcs(void **state)
{
	(void) state;
	expect(ATTACH_NOW, "");
	facts.view = NULL;
	expect(ATTACH_LATER, "DCS is unreachable");
	facts.has_worker = false;
	expect(ATTACH_LATER, "worker");
	postgres.server = HA_SERVER_STOPPED;
	expect(ATTACH_LATER, "does not accept");
}

static void
needs_own_cluster_and_name(void **state)
{
	(void) state;
	put("initialize", "");
	expect(ATTACH_LATER, "creating a new cluster");
	put("initialize", "7000000000000000002");
	expect(ATTACH_FOREIGN, "system identifier");
	put("initialize", IDENTIFIER);
	put("members/one", "{\"role\": \"primary\", \"node_id\": \"id-of-one\"}");
	expect(ATTACH_NOW, "");
	put("members/one", "{\"role\": \"primary\"}");
	expect(ATTACH_LATER, "name");
}

static void
primary_must_be_sure_to_win(void **state)
{
	(void) state;
	put("members/two", "{\"role\": \"uninitialized\"}");
	expect(ATTACH_NOW, "");
	put("members/two", "{\"role\": \"replica\"}");
	expect(ATTACH_LATER, "could be promoted");
	put("leader", "one");
	expect(ATTACH_LATER, "earlier leader lease");
	put("history", "[[1, 100, \"no recovery target specified\"]]");
	expect(ATTACH_NEVER, "older timeline");
	put("leader", "two");
	expect(ATTACH_NEVER, "another member is the leader");
	settings.is_standby_cluster = true;
	expect(ATTACH_NEVER, "standby cluster");
}

static void
standby_waits_for_a_leader(void **state)
{
	(void) state;
	postgres.is_in_recovery = true;
	expect(ATTACH_LATER, "no leader");
	put("leader", "two");
	expect(ATTACH_LATER, "no leader");
	put("initialize", IDENTIFIER);
	expect(ATTACH_NOW, "");
	put("leader", NULL);
	expect(ATTACH_LATER, "no leader");
	settings.is_standby_cluster = true;
	expect(ATTACH_NOW, "");
}

static void
move_fence(LeasePage *page, int64_t deadline_us)
{
	assert_true(lease_page_set_deadline(page, lease_page_generation(page), deadline_us, 0));
}

static void
first_deadline_lasts_until_the_first_lease(void **state)
{
	static LeasePage page;

	(void) state;
	lease_page_detach(&page);
	assert_true(lease_page_is_standalone(&page) && lease_page_is_open(&page));
	lease_page_attach(&page, 1000);
	assert_false(lease_page_is_standalone(&page));
	move_fence(&page, LEASE_CLOSED_US);
	assert_int_equal(lease_page_deadline_us(&page), 1000);
	move_fence(&page, 2000);
	move_fence(&page, LEASE_CLOSED_US);
	assert_int_equal(lease_page_deadline_us(&page), LEASE_CLOSED_US);
}

static void
detach_ends_the_ha_loop(void **state)
{
	static LeasePage page;
	uint32_t generation = lease_page_take(&page, 0, LEASE_HOLDER_WORKER);

	(void) state;
	lease_page_detach(&page);
	assert_false(lease_page_set_deadline(&page, generation, LEASE_CLOSED_US, 0));
	assert_true(lease_page_is_open(&page));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(needs_server_worker_and_dcs, begin, end),
		cmocka_unit_test_setup_teardown(needs_own_cluster_and_name, begin, end),
		cmocka_unit_test_setup_teardown(primary_must_be_sure_to_win, begin, end),
		cmocka_unit_test_setup_teardown(standby_waits_for_a_leader, begin, end),
		cmocka_unit_test(first_deadline_lasts_until_the_first_lease),
		cmocka_unit_test(detach_ends_the_ha_loop),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
