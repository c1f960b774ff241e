/*-------------------------------------------------------------------------
 *
 * test_sessions.c
 *      What the lease page remembers of a node's sessions with the store.
 *
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/lease_page.h"

#define REMEMBERED (LEASE_EARLIER_SESSIONS + 2)

static const char *
numbered(int number)
{
	static char session[LEASE_SESSION_MAX];

	(void) snprintf(session, sizeof(session), "s%d", number);
	return session;
}

/* A key without a session is nobody's, though the page's empty places equal it. */
static void
new_page_knows_none(void **state)
{
	static LeasePage page;

	(void) state;
	assert_false(lease_page_knows_session(&page, ""));
	assert_false(lease_page_knows_session(&page, "s1"));
}

static void
oldest_is_forgotten(void **state)
{
	static LeasePage page;

	(void) state;
	for (int i = 0; i <= REMEMBERED; i++)
		lease_page_set_session(&page, numbered(i));
	assert_false(lease_page_knows_session(&page, numbered(0)));
	for (int i = 1; i <= REMEMBERED; i++)
		assert_true(lease_page_knows_session(&page, numbered(i)));
}

/* Neither the same session again nor the time without one takes a place. */
static void
only_new_sessions_count(void **state)
{
	static LeasePage page;

	(void) state;
	for (int i = 1; i <= REMEMBERED; i++)
	{
		lease_page_set_session(&page, "");
		lease_page_set_session(&page, numbered(i));
		lease_page_set_session(&page, numbered(i));
	}
	for (int i = 1; i <= REMEMBERED; i++)
		assert_true(lease_page_knows_session(&page, numbered(i)));
}

/* The writer died half-way: what is there may be a mixture of two. */
static void
half_written_page_knows_none(void **state)
{
	static LeasePage page;

	(void) state;
	for (int i = 1; i <= REMEMBERED; i++)
		lease_page_set_session(&page, numbered(i));
	atomic_fetch_or(&page.session_sequence, 1);
	for (int i = 1; i <= REMEMBERED; i++)
		assert_false(lease_page_knows_session(&page, numbered(i)));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(new_page_knows_none),
		cmocka_unit_test(oldest_is_forgotten),
		cmocka_unit_test(only_new_sessions_count),
		cmocka_unit_test(half_written_page_knows_none),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
