/*-------------------------------------------------------------------------
 *
 * test_verdict_sites.c
 *      What the health verdict says about two sites and their witness.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/text.h"
#include "cluster/verdict_sites.h"

#define NOW_MS 1000000

/* Each test begins in the primary site north, which south follows 100 bytes behind. */
static SitesView view;
static DcsServers servers;
static SitesFacts facts;
static json_t *status;
static bool is_down; /* as of the last reasons() */
static SiteReport *const south = &view.reports[0];
static SiteReport *const north = &view.reports[1];

static int
set_up(void **state)
{
	(void) state;
	view = (SitesView){ .is_loaded = true,
						.lease = { .exists = true, .term = 3, .site = "north", .lsn = 500 } };
	*north = (SiteReport){
		.exists = true, .site = "north", .at_ms = NOW_MS, .ttl_ms = 30000, .is_primary = true
	};
	*south = (SiteReport){ .exists = true,
						   .site = "south",
						   .at_ms = NOW_MS,
						   .ttl_ms = 30000,
						   .lsn = 400,
						   .is_streaming = true,
						   .can_take_over = true };
	servers =
		(DcsServers){ .is_checked = true, .count = 1, .items = { { .state = DCS_SERVER_LEADER } } };
	facts = (SitesFacts){ .name = "north", .view = &view, .servers = &servers, .wall_ms = NOW_MS };
	status = json_pack("{s:[{s:s}]}", "replication", "application_name", SITE_LINK_NAME);
	return 0;
}

static int
tear_down(void **state)
{
	(void) state;
	json_decref(status);
	return 0;
}

/* The codes of the reasons, separated by spaces. */
static const char *
reasons(void)
{
	static char codes[256];
	json_t *list = json_array();
	json_t *lesser = json_array();
	json_t *notes = json_array();
	size_t used = 0;

	codes[0] = '\0';
	assert_true(verdict_judge_sites(&facts, strcmp(facts.name, "north") == 0 ? status : NULL, list,
									lesser, notes));
	is_down = json_array_size(list) > 0;
	json_array_extend(list, lesser);
	for (size_t i = 0; i < json_array_size(list); i++)
		used += (size_t) snprintf(codes + used, sizeof(codes) - used, "%s%s", i > 0 ? " " : "",
								  text_of(json_array_get(list, i), "code"));
	json_decref(list);
	json_decref(lesser);
	json_decref(notes);
	return codes;
}

static bool
shows_takeover(void)
{
	json_t *document = verdict_sites_document(&facts);
	bool is_possible = json_is_true(
		json_object_get(json_array_get(json_object_get(document, "sites"), 1), "can_take_over"));

	json_decref(document);
	return is_possible;
}

static void
test_healthy(void **state)
{
	json_t *document = verdict_sites_document(&facts);
	const json_t *sites = json_object_get(document, "sites");

	(void) state;
	assert_string_equal(reasons(), "");
	assert_true(shows_takeover());
	assert_int_equal(number_of(document, "switches"), 2);
	assert_string_equal(text_of(json_array_get(sites, 0), "name"), "north");
	assert_int_equal(number_of(json_array_get(sites, 1), "lag"), 100);
	json_decref(document);
	facts.name = "south";
	south->mode = SITE_MODE_MANUAL;
	assert_string_equal(reasons(), "");
}

static void
test_witness(void **state)
{
	(void) state;
	servers.items[0].state = DCS_SERVER_DOWN;
	assert_string_equal(reasons(), "witness_server_down");
	facts.problem = "";
	assert_string_equal(reasons(), "witness_unreachable");
	assert_false(shows_takeover());
	facts.is_awaited = true;
	assert_string_equal(reasons(), "not_checked");
	facts.is_awaited = false;
	facts.problem = NULL;
	servers.count = 0;
	view.lease.exists = false;
	assert_string_equal(reasons(), "no_site_lease");
}

/* The report of a failed site still says that it streams. */
static void
test_outdated_report(void **state)
{
	(void) state;
	json_array_clear(json_object_get(status, "replication"));
	assert_string_equal(reasons(), "site_not_following");
	south->at_ms = NOW_MS - 30001;
	assert_string_equal(reasons(), "site_silent");
	assert_false(is_down);
	assert_false(shows_takeover());
	south->exists = false;
	assert_string_equal(reasons(), "site_missing");
}

static void
test_takeover_would_be_refused(void **state)
{
	bool *const obstacles[] = { &view.lease.is_paused, &south->is_paused };

	(void) state;
	for (size_t i = 0; i < 2; i++)
	{
		*obstacles[i] = true;
		assert_string_equal(reasons(), "site_cannot_take_over");
		assert_false(shows_takeover());
		*obstacles[i] = false;
	}
	view.lease.unfenced[0] = 'a';
	assert_string_equal(reasons(), "site_cannot_take_over");
	south->mode = SITE_MODE_OBSERVE;
	assert_string_equal(reasons(), "");
	south->can_take_over = false;
	assert_string_equal(reasons(), "site_cannot_take_over");
}

static void
test_in_standby_site(void **state)
{
	(void) state;
	facts.name = "south";
	south->has_problem = true;
	assert_string_equal(reasons(), "site_problem");
	north->is_primary = false;
	south->is_streaming = false;
	assert_string_equal(reasons(), "site_no_primary site_not_following");
	assert_true(is_down);
	facts.name = "third";
	north->at_ms = 0;
	assert_string_equal(reasons(), "site_silent site_missing");
	assert_true(is_down);
	view.lease.is_paused = true;
	assert_string_equal(reasons(), "site_silent site_missing");
	assert_false(is_down);
}

static void
test_unconfirmed_writes(void **state)
{
	(void) state;
	facts.name = "south";
	facts.unchanged_ms = 20000;
	assert_string_equal(reasons(), ""); /* version 1.3 announces no interval */
	north->interval_ms = south->interval_ms = 1500;
	assert_string_equal(reasons(), "site_late");
	assert_false(is_down);
	facts.name = "north";
	assert_string_equal(reasons(), "");
	facts.name = "south";
	facts.unchanged_ms = 3500;
	assert_string_equal(reasons(), "");
	north->commits_wait = true;
	assert_string_equal(reasons(), "site_no_primary");
	assert_false(verdict_other_site_writes(&facts));
	north->commits_wait = false;
	north->at_ms = 0;
	facts.unchanged_ms = NOW_MS;
	assert_string_equal(reasons(), "site_silent");
}

static void
test_full_volume(void **state)
{
	json_t *document;

	(void) state;
	north->is_full = true;
	facts.name = "south";
	assert_string_equal(reasons(), "site_no_primary");
	document = verdict_sites_document(&facts);
	assert_string_equal(text_of(json_array_get(json_object_get(document, "sites"), 0), "state"),
						"rejects writes");
	json_decref(document);

	north->is_full = false;
	snprintf(north->rejection, sizeof(north->rejection), "wraparound");
	assert_string_equal(reasons(), "site_no_primary");
	snprintf(north->rejection, sizeof(north->rejection), "read_only_default");
	assert_string_equal(reasons(), "site_problem");
}

/* The standby site has stopped before it could report again. */
static void
test_superseded_report(void **state)
{
	(void) state;
	south->timeline = 1;
	view.lease.mark.restored_timeline = 2;
	assert_string_equal(reasons(), "site_cannot_take_over");
	assert_false(shows_takeover());
	south->timeline = 2;
	assert_string_equal(reasons(), "");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_healthy, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_unconfirmed_writes, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_witness, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_outdated_report, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_takeover_would_be_refused, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_in_standby_site, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_full_volume, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_superseded_report, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
