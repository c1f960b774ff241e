/*-------------------------------------------------------------------------
 *
 * test_control_file.c
 *      Is pg_control of each server version read as the server reads it?
 *
 *-------------------------------------------------------------------------
 */
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "postgres/control_files.h"
#include "postgres/postgres_files.h"

#define N_OF(array) (sizeof(array) / sizeof((array)[0]))

/* The settings are those of test/tools/control_fixture.sh. */
static void
test_each_version(void **state)
{
	(void) state;
	for (size_t i = 0; i < N_OF(control_files); i++)
	{
		const ControlFixture *file = &control_files[i];
		ControlFile control;
		Error error;

		if (!control_file_parse(file->bytes, sizeof(file->bytes), &control, &error))
			fail_msg("PostgreSQL %d: %s", file->major, error.message);
		assert_int_equal(control.control_version, file->control_version);
		assert_int_equal(control.system_identifier, file->system_identifier);
		assert_int_equal(control.state, HA_CONTROL_IN_ARCHIVE_RECOVERY);
		assert_int_equal(control.checkpoint_lsn, file->checkpoint_lsn);
		assert_int_equal(control.checkpoint_redo, file->checkpoint_redo);
		assert_int_equal(control.checkpoint_timeline, file->checkpoint_timeline);
		assert_int_equal(control.minimum_recovery_lsn, file->minimum_recovery_lsn);
		assert_int_equal(control.minimum_recovery_timeline, file->minimum_recovery_timeline);
		assert_int_equal(control.data_checksum_version, file->data_checksum_version);
		assert_int_equal(control.wal_segment_size, file->wal_segment_size);
		assert_int_equal(control.wal_block_size, 8192);
		assert_true(control.wal_log_hints);
		assert_int_equal(control.max_connections, 57);
		assert_int_equal(control.max_worker_processes, 13);
		assert_int_equal(control.max_wal_senders, 11);
		assert_int_equal(control.max_prepared_transactions, 7);
		assert_int_equal(control.max_locks_per_transaction, 77);
	}
}

/* What is broken, cut or of a version to come is refused, and says which. */
static void
test_refused(void **state)
{
	unsigned char bytes[sizeof(control_files[0].bytes)];
	ControlFile control;
	Error error;

	(void) state;
	memcpy(bytes, control_files[0].bytes, sizeof(bytes));
	assert_false(control_file_parse(bytes, 8, &control, &error));
	assert_false(control_file_parse(bytes, 288, &control, &error));
	assert_non_null(strstr(error.message, "too short"));
	bytes[40] ^= 1;
	assert_false(control_file_parse(bytes, sizeof(bytes), &control, &error));
	assert_non_null(strstr(error.message, "incorrect checksum"));
	bytes[8] = 0xff;
	assert_false(control_file_parse(bytes, sizeof(bytes), &control, &error));
	assert_non_null(strstr(error.message, "version 1535"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_version),
		cmocka_unit_test(test_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
