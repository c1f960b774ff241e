/* Sealed secrets: only the right key opens them, and no damage goes unnoticed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "config/seal.h"

static void
assert_plain(char *plain, const char *expected)
{
	assert_non_null(plain);
	assert_string_equal(plain, expected);
	secret_free(plain);
}

static void
test_cluster_key(void **state)
{
	json_t *own = json_pack("{s:{s:s}}", "raft", "password", "one");
	json_t *other = json_pack("{s:{s:s}}", "raft", "password", "two");
	Error error;
	char *sealed = secret_seal(own, "pa\"ss\n", &error);
	char *again = secret_seal(own, "pa\"ss\n", &error);

	(void) state;
	assert_true(secret_is_sealed(sealed));
	assert_string_not_equal(sealed, again);
	assert_plain(secret_unseal(own, sealed, &error), "pa\"ss\n");
	/* computed with Python's hashlib.scrypt and cryptography's AESGCM */
	assert_plain(secret_unseal(own,
							   "sealed:1:000000000000000000000000"
							   "8efd97566c1762105e29bac415d99b34b2d9c963c98e",
							   &error),
				 "stored");
	assert_null(secret_unseal(other, sealed, &error));
	assert_non_null(strstr(error.detail, "raft.password"));
	json_object_clear(other);
	assert_null(secret_seal(other, "x", &error));
	free(sealed);
	free(again);
	json_decref(own);
	json_decref(other);
}

static void
test_recipient_and_damage(void **state)
{
	char own[SECRET_TEXT_SIZE];
	char other[SECRET_TEXT_SIZE];
	char public_key[SECRET_TEXT_SIZE];
	char *sealed;

	(void) state;
	assert_true(secret_random(own, NULL) && secret_random(other, NULL));
	assert_true(secret_public_key(own, public_key));
	assert_null(secret_seal_for("00", "text"));
	sealed = secret_seal_for(public_key, "text");
	assert_plain(secret_unseal_as(own, sealed), "text");
	assert_null(secret_unseal_as(other, sealed));
	for (char *at = sealed; *at != '\0'; at++)
	{
		char kept = *at;

		*at = kept == '0' ? '1' : '0';
		assert_null(secret_unseal_as(own, sealed));
		*at = '\0';
		assert_null(secret_unseal_as(own, sealed));
		*at = kept;
	}
	free(sealed);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_cluster_key),
		cmocka_unit_test(test_recipient_and_damage),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
