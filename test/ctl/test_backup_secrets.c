/*-------------------------------------------------------------------------
 *
 * test_backup_secrets.c
 *      A proxy's password in a backup can be read without the key of the lost nodes.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/remove_tree.h"
#include "cluster/text.h"
#include "config/seal.h"
#include "ctl/backup/backup.h"

/* The local configuration of a node that has a random key of its own. */
static json_t *
new_document(void)
{
	char key[SECRET_TEXT_SIZE];

	assert_true(secret_random(key, NULL));
	return json_pack("{s:{s:s}, s:{s:[s]}}", "raft", "password", "configured", "rotation", "keys",
					 key);
}

static void
the_configuration_file_suffices(void **state)
{
	char directory[] = "/tmp/test_backup_secrets.XXXXXX";
	json_t *lost = new_document();
	json_t *fresh = new_document();
	Error error;
	char *sealed = secret_seal(lost, "console", &error);
	json_t *instance = json_pack("{s:s, s:s}", "host", "proxy", "password", sealed);
	json_t *config = json_pack("{s:{s:{s:o}}}", "proxies", "pgbouncer", "first", instance);
	char *plain;

	(void) state;
	assert_non_null(mkdtemp(directory));
	/* a backup of an earlier version */
	backup_secrets_recover(fresh, config, directory);
	assert_string_equal(text_of(instance, "password"), sealed);
	assert_null(secret_unseal(fresh, sealed, &error));

	assert_true(backup_secrets_save(lost, config, directory, &error));
	assert_string_equal(text_of(instance, "password"), sealed);
	backup_secrets_recover(fresh, config, directory);
	plain = secret_unseal(fresh, text_of(instance, "password"), &error);
	assert_string_equal(plain, "console");
	assert_string_equal(text_of(instance, "host"), "proxy");

	assert_true(remove_tree(directory, &error));
	secret_free(plain);
	free(sealed);
	json_decref(config);
	json_decref(fresh);
	json_decref(lost);
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_configuration_file_suffices) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
