/*-------------------------------------------------------------------------
 *
 * test_redact.c
 *      Secrets are hidden, and nothing else is.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "base/redact.h"

/* A second pass must change nothing: a replay redacts what the trace has redacted. */
static void
check(const char *text, const char *expected)
{
	char clean[200];

	redact_text(text, clean, 2 * strlen(text) + 1);
	assert_string_equal(clean, expected);
	redact_text(expected, clean, sizeof(clean));
	assert_string_equal(clean, expected);
}

static void
values_of_keywords_are_hidden(void **state)
{
	(void) state;
	check("host=a password=se\\ cret port=1", "host=a password=*** port=1");
	check("password='a \\'b' user=x", "password='***' user=x");
	check("password=a,b;c)d}e\"f&user=x", "password=***&user=x");
	check("password='open\\", "password='***");
	check("{\"password\": \"x\\\"y\", \"a\": 1}", "{\"password\": \"***\", \"a\": 1}");
	check("sslpassword=x PGPASSWORD=y", "sslpassword=*** PGPASSWORD=***");
	check("radius radiussecrets=\"a,b\" x=1", "radius radiussecrets=\"***\" x=1");
	check("Authorization: Bearer abc", "Authorization: ***");
	check("{token: abc, a: 1}", "{token: ***, a: 1}");
}

static void
passwords_in_urls_are_hidden(void **state)
{
	(void) state;
	check("postgres://u:p@ss@h/db", "postgres://u:***@h/db");
	check("postgres://u:p?s#s@h/db", "postgres://u:***@h/db");
	check("postgres://h:5432/db and http://a:b@c", "postgres://h:5432/db and http://a:***@c");
	check("postgres://u:p@h/db?password=x&a=b", "postgres://u:***@h/db?password=***&a=b");
	check("//:a@//:b@", "//:***@//:***@");
}

static void
overlapping_secrets_are_hidden(void **state)
{
	char clean[100];

	(void) state;
	redact_text("token: http://u:p,q@h", clean, sizeof(clean));
	assert_string_equal(clean, "token: ***@h");
}

static void
other_text_stays(void **state)
{
	(void) state;
	check("the password of \"x\" is wrong", "the password of \"x\" is wrong");
	check("http://h:8008/a@b", "http://h:8008/a@b");
	check("postgres://u@h:5432/db", "postgres://u@h:5432/db");
	check("postgres://db-secret:5432/db", "postgres://db-secret:5432/db");
	check("", "");
}

static void
long_text_is_cut(void **state)
{
	char clean[12];

	(void) state;
	redact_text("0123456789abcdef", clean, sizeof(clean));
	assert_string_equal(clean, "0123456789a");
	redact_text("password=abcdef", clean, sizeof(clean));
	assert_string_equal(clean, "password=**");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_of_keywords_are_hidden),
		cmocka_unit_test(passwords_in_urls_are_hidden),
		cmocka_unit_test(overlapping_secrets_are_hidden),
		cmocka_unit_test(other_text_stays),
		cmocka_unit_test(long_text_is_cut),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
