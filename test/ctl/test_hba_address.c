/*-------------------------------------------------------------------------
 *
 * test_hba_address.c
 *      Tests of the address field of pg_hba.conf.  No name other than "localhost" is looked up.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "ctl/hba_address.h"

static void
addresses_match_as_in_the_server(void **state)
{
	static const struct
	{
		const char *address;
		const char *netmask;
		const char *client;
		HbaMatch expected;
	} cases[] = {
		{ "all", "", "10.0.1.4", HBA_MATCHES },
		{ "10.0.1.4", "255.255.255.255", "10.0.1.4", HBA_NAMES_HOST },
		{ "10.0.1.4", "255.255.255.255", "10.0.1.40", HBA_NO_MATCH },
		{ "10.0.1.0", "255.255.255.128", "10.0.1.127", HBA_MATCHES },
		{ "10.0.1.0", "255.255.255.128", "10.0.1.128", HBA_NO_MATCH },
		{ "0.0.0.0", "0.0.0.0", "10.0.1.4", HBA_MATCHES },
		{ "0.0.0.0", "0.0.0.0", "fd00::4", HBA_NO_MATCH },
		{ "::", "::", "10.0.1.4", HBA_NO_MATCH },
		{ "fd00::", "ffff:ffff::", "fd00:0:1::4", HBA_MATCHES },
		{ "fd00::4", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", "fd00:0::4", HBA_NAMES_HOST },
		{ "samehost", "", "10.0.1.4", HBA_NO_MATCH },
		{ "samehost", "", "10.0.2.1", HBA_MATCHES },
		{ "samehost", "", "127.0.0.1", HBA_MATCHES },
		{ "samenet", "", "10.0.1.4", HBA_MAY_MATCH },
		{ ".example.com", "", "10.0.1.4", HBA_MAY_MATCH },
		{ "DB4.example.com", "", "db4.example.com", HBA_NAMES_HOST },
		{ "localhost", "", "127.0.0.1", HBA_NAMES_HOST },
		{ "localhost", "", "10.0.1.4", HBA_NO_MATCH },
		{ "127.0.0.0", "255.0.0.0", "localhost", HBA_MATCHES },
	};

	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		const HbaAddress rule = { cases[i].address, cases[i].netmask, "10.0.2.1" };

		if (hba_address_match(&rule, cases[i].client) != cases[i].expected)
			fail_msg("rule %s, client %s", rule.address, cases[i].client);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(addresses_match_as_in_the_server) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
