/*-------------------------------------------------------------------------
 *
 * test_address.c
 *      Splitting "host:port" and URLs.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "base/address.h"

/* "expected" is "host port"; NULL: the text is refused. */
static void
check(const char *text, const char *expected)
{
	HostPort address;
	char found[100];
	bool ok = strchr(text, '/') != NULL ? address_of_url(text, &address)
										: address_split(text, strcspn(text, ","), &address);

	assert_int_equal(ok, expected != NULL);
	if (!ok)
		return;
	snprintf(found, sizeof(found), "%.*s %d", (int) address.host_length, address.host,
			 address.port);
	assert_string_equal(found, expected);
}

static void
hosts_and_ports(void **state)
{
	(void) state;
	check("", " 0");
	check("h", "h 0");
	check("h:", "h 0");
	check(":8008", " 8008");
	check("h:65535,[::1]:2", "h 65535");
	check("h:65536", "h -1");
	check("h:99999999999999999999", "h -1");
	check("h:5x", "h -1");
	check("h:-5", "h -1");
	check("[::1]", "::1 0");
	check("[::1]:5432", "::1 5432");
	check("::1:5432", "::1 5432");
	check("[", NULL);
	check("[::1", NULL);
	check("[::1]x:1", NULL);
	check("[a]]:1", NULL);
	check("a]:1", NULL);
}

static void
urls(void **state)
{
	(void) state;
	check("http://h:8008/a:1@b", "h 8008");
	check("postgres://u:p@ss@[::1]:5433?a=b", "::1 5433");
	check("http://h#x:1", "h 0");
	check("h:1/a", NULL);
	check("http://:1/", NULL);
	check("http://::1:8008/", NULL);
	check("postgres://a:1,b:2/db", NULL);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(hosts_and_ports),
		cmocka_unit_test(urls),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
