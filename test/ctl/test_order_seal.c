/*-------------------------------------------------------------------------
 *
 * test_order_seal.c
 *      Which orders a site accepts, and what the witness DCS learns of them.
 *
 * Both sites and the witness share a store in memory.  A test drops the ledger to change sites.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/text.h"
#include "ctl/order/order_seal.h"
#include "dcs/memory_wire.h"

#define ORDER_KEY "sites_operation"

static Store *store;
static Error error;

/* A member whose key consists of this digit; with 0 it has no data. */
static const OrderParty *
member(char digit)
{
	static OrderParty party;

	party = (OrderParty){ .local = store, .witness = store };
	memset(party.key, digit, SECRET_TEXT_SIZE - 1);
	return &party;
}

static void
set_key(const char *name, const char *text)
{
	assert_int_equal(store_set(store, name, text, &error), DCS_DONE);
}

/* Steals the patch. */
static void
alter_order(json_t *patch)
{
	assert_int_equal(store_patch(store, ORDER_KEY, patch, &error), DCS_DONE);
	json_decref(patch);
}

static void
issue(char digit)
{
	json_auto_t *fields = json_pack("{s:s, s:s, s:s, s:{s:s}, s:{s:s}}", "bin_dir", "/right",
									"archive_command", "PASSWORD", "restore_command", "PASSWORD",
									"config_patch", "a", "PASSWORD", "back_patch", "a", "PASSWORD");
	json_auto_t *order =
		json_pack("{s:s, s:s, s:O, s:O, s:{s:O}, s:{}}", "id", "1", "stage", "check", "check",
				  fields, "upgrade", fields, "former", "upgrade", fields, "reports");

	assert_true(order_issue(member(digit), order, &error));
	assert_null(strstr(store_find(store, ORDER_KEY).value, "PASSWORD"));
}

static OrderStatus
receive(char digit)
{
	json_auto_t *order = NULL;
	OrderStatus status = order_accept(member(digit), &order, &error);
	const json_t *fields = json_object_get(order, "check");

	assert_string_equal(text_of(fields, "bin_dir"), status == ORDER_AUTHENTIC ? "/right" : "");
	assert_string_equal(text_of(fields, "archive_command"),
						status == ORDER_AUTHENTIC ? "PASSWORD" : "");
	return status;
}

static void
test_only_the_sealed_part_counts(void **state)
{
	(void) state;
	assert_int_equal(receive('1'), ORDER_ABSENT);
	issue('1');
	alter_order(json_pack("{s:{s:s}}", "check", "bin_dir", "/wrong"));
	assert_int_equal(receive('1'), ORDER_AUTHENTIC);
	alter_order(json_pack("{s:s}", "stage", "finish"));
	assert_int_equal(receive('1'), ORDER_REFUSED);
	alter_order(json_pack("{s:s, s:[i, s, s]}", "stage", "check", "sealed", 1, "", "sealed:1:00"));
	assert_int_equal(receive('1'), ORDER_REFUSED);
	alter_order(json_pack("{s:n}", "sealed"));
	assert_int_equal(receive('1'), ORDER_REFUSED);
}

static void
test_keys(void **state)
{
	(void) state;
	assert_false(order_can_issue(member(0)));
	issue('1');
	set_key(ORDER_LEDGER_KEY, NULL);
	assert_int_equal(receive('2'), ORDER_REFUSED);
	assert_int_equal(receive(0), ORDER_NEEDS_DATA);
	assert_int_equal(receive('1'), ORDER_AUTHENTIC);

	/* The member removes its data, and gets that of the new version. */
	assert_int_equal(receive(0), ORDER_AUTHENTIC);
	assert_int_equal(receive('2'), ORDER_AUTHENTIC);

	/* After many upgrades, a site without a ledger can have the last or the previous data. */
	for (const char *digit = "3456"; *digit != '\0'; digit++)
		issue(*digit);
	set_key(ORDER_LEDGER_KEY, NULL);
	assert_int_equal(receive('6'), ORDER_AUTHENTIC);
	set_key(ORDER_LEDGER_KEY, NULL);
	assert_int_equal(receive('5'), ORDER_AUTHENTIC);
}

static void
test_replay(void **state)
{
	json_auto_t *remarks = json_pack("{s:{}}", "notes");
	json_auto_t *completion = NULL;
	json_auto_t *first = NULL;
	json_auto_t *second = NULL;
	char *text;

	(void) state;
	/* The other site's clock was far ahead. */
	set_key(ORDER_LEDGER_KEY, "{\"serial\":900000000000000}");
	issue('1');
	text = strdup(store_find(store, ORDER_KEY).value);
	assert_int_equal(order_accept(member('1'), &first, &error), ORDER_AUTHENTIC);
	assert_int_equal(order_complete(member('1'), first, "a", remarks, &error), DCS_DONE);
	completion = order_completion(member('1'), first, "a");
	assert_true(json_equal(completion, remarks));
	assert_null(order_completion(member('1'), first, "b"));

	issue('1');
	assert_int_equal(order_accept(member('1'), &second, &error), ORDER_AUTHENTIC);
	assert_null(order_completion(member('1'), second, "a"));
	set_key(ORDER_KEY, text);
	free(text);
	alter_order(json_pack("{s:I}", "serial", (json_int_t) number_of(second, "serial") + 1));
	assert_int_equal(receive('1'), ORDER_REFUSED);
}

/* A member whose view of the witness DCS lags sees what looks like a replay. */
static void
test_late_view(void **state)
{
	OrderParty late = *member('1');
	json_auto_t *order = NULL;

	issue('1');
	assert_true(store_open(&late.witness, *state, &error));
	issue('1');
	assert_int_equal(order_accept(&late, &order, &error), ORDER_AUTHENTIC);
	store_close(late.witness);
}

static int
open_store(void **state)
{
	static Settings settings = { .dcs_driver = "etcd3",
								 .base = "/service/test",
								 .dcs_hosts = { "memory:1" },
								 .n_dcs_hosts = 1,
								 .dcs_protocol = "http",
								 .ttl_ms = 30000,
								 .loop_wait_ms = 10000,
								 .retry_timeout_ms = 10000 };

	*state = &settings;
	(void) memory_write("initialize", "1", NULL);
	return store_open(&store, &settings, &error) ? 0 : -1;
}

static int
close_store(void **state)
{
	(void) state;
	store_close(store);
	memory_reset();
	return 0;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_only_the_sealed_part_counts, open_store, close_store),
		cmocka_unit_test_setup_teardown(test_keys, open_store, close_store),
		cmocka_unit_test_setup_teardown(test_replay, open_store, close_store),
		cmocka_unit_test_setup_teardown(test_late_view, open_store, close_store),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
