/*-------------------------------------------------------------------------
 *
 * test_samples.c
 *      The samples for the web UI's charts.
 *-------------------------------------------------------------------------
 */
#include "rest/samples.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static ClusterView view;
static Samples samples;

static void
put_key(const char *name, const char *value)
{
	const ClusterKey key = { name, value, "", 1 };

	cluster_view_apply(&view, &key);
}

static void
expect(int64_t now_ms, const char *wanted)
{
	json_t *json = samples_to_json(&samples, now_ms);
	char *text = json_dumps(json, JSON_COMPACT);

	assert_string_equal(text, wanted);
	free(text);
	json_decref(json);
}

static int
setup(void **state)
{
	(void) state;
	memset(&samples, 0, sizeof(samples));
	cluster_view_init(&view);
	put_key("leader", "a");
	put_key("status", "{\"optime\":1000}");
	put_key("members/a", "{\"xlog_location\":1000}");
	return 0;
}

static int
teardown(void **state)
{
	(void) state;
	cluster_view_free(&view);
	return 0;
}

static void
test_values_and_gaps(void **state)
{
	(void) state;
	expect(0, "{\"age_ms\":[],\"lease_ms\":[],\"lag\":[]}");
	samples_take(&samples, &view, 9000, 1000);
	put_key("members/b", "{\"xlog_location\":1000,\"replay_lsn\":400}");
	samples_take(&samples, &view, 9000, 1999);
	samples_take(&samples, &view, 9000, 2000);
	samples_take(&samples, NULL, 2500, 3000);
	put_key("members/b", "{\"xlog_location\":1200}");
	samples_take(&samples, &view, SAMPLE_UNKNOWN, 4000);
	expect(4000, "{\"age_ms\":[3000,2000,1000,0],\"lease_ms\":[8000,7000,0,null],"
				 "\"lag\":[{\"member\":\"b\",\"bytes\":[null,600,null,0]}]}");
}

static void
test_lease_of_another_member(void **state)
{
	json_t *remaining = json_integer(7000);

	(void) state;
	samples_take(&samples, &view, 9000, 1000);
	samples_add_lease(&samples, remaining, 1100);
	samples_take(&samples, &view, SAMPLE_UNKNOWN, 2000);
	samples_add_lease(&samples, json_null(), 2100);
	samples_add_lease(&samples, remaining, 5000);
	samples_take(&samples, &view, SAMPLE_UNKNOWN, 5000);
	samples_add_lease(&samples, remaining, 5100);
	expect(5000, "{\"age_ms\":[4000,3000,0],\"lease_ms\":[8000,null,7000],\"lag\":[]}");
	json_decref(remaining);
}

/* More members come and go than there are series, and the rings wrap. */
static void
test_old_values_are_dropped(void **state)
{
	const int64_t last = SAMPLES_MAX + 100;

	(void) state;
	for (int64_t i = 0; i <= last; i++)
	{
		char name[32];

		snprintf(name, sizeof(name), "members/m%d", (int) i);
		put_key(name, "{\"replay_lsn\":999}");
		samples_take(&samples, &view, i * 1001, i * 1000);
		put_key(name, NULL);
	}
	expect(
		(last + SAMPLES_MAX) * 1000,
		"{\"age_ms\":[300000],\"lease_ms\":[400],\"lag\":[{\"member\":\"m400\",\"bytes\":[1]}]}");
	expect((last + SAMPLES_MAX) * 1000 + 1, "{\"age_ms\":[],\"lease_ms\":[],\"lag\":[]}");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_values_and_gaps, setup, teardown),
		cmocka_unit_test_setup_teardown(test_lease_of_another_member, setup, teardown),
		cmocka_unit_test_setup_teardown(test_old_values_are_dropped, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
