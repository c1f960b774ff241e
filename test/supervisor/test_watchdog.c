/* Tests of src/supervisor/watchdog.c on /dev/null, with an ioctl() that acts as a watchdog's driver. */
#include <errno.h>
#include <linux/watchdog.h>
#include <stdarg.h>
#include <sys/ioctl.h>

#include "config/config_test.h"

#include "supervisor/watchdog.h"

static struct
{
	int timeout_s;
	bool is_fixed;
	bool has_nowayout;
} driver;

static Settings settings;
static Watchdog watchdog;

int
ioctl(int fd, unsigned long request, ...)
{
	va_list args;
	int *value;

	(void) fd;
	va_start(args, request);
	value = va_arg(args, int *);
	va_end(args);
	errno = request == WDIOC_SETOPTIONS ? EBUSY : EOPNOTSUPP;
	if (request == WDIOC_SETTIMEOUT && !driver.is_fixed)
		driver.timeout_s = *value;
	else if (request == WDIOC_GETTIMEOUT)
		*value = driver.timeout_s;
	else if (request != WDIOC_SETOPTIONS || driver.has_nowayout)
		return -1;
	return 0;
}

static void
set_ttl(int ttl_s)
{
	ConfigProblems problems = { 0 };
	LocalConfig *config = read_text(MINIMAL "watchdog:\n  device: /dev/null\n", NULL, &problems);
	char dynamic[80];

	snprintf(dynamic, sizeof(dynamic), "{\"ttl\": %d, \"loop_wait\": 1, \"retry_timeout\": 1}",
			 ttl_s);
	assert_non_null(config);
	settings_free(&settings);
	assert_true(settings_merge(&settings, config, dynamic, &problems));
	local_config_free(config);
	config_problems_free(&problems);
}

static int
reset(void **state)
{
	(void) state;
	(void) watchdog_close(&watchdog);
	memset(&watchdog, 0, sizeof(watchdog));
	memset(&driver, 0, sizeof(driver));
	settings_free(&settings);
	return 0;
}

static void
short_ttl_gives_no_short_timeout(void **state)
{
	static const int cases[][2] = { { 2, 10 }, { 6, 10 }, { 10, 10 }, { 20, 15 }, { 30, 25 } };

	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		set_ttl(cases[i][0]);
		watchdog_keep(&watchdog, &settings, true, 1000);
		assert_true(watchdog.is_open);
		assert_int_equal(driver.timeout_s, cases[i][1]);
	}
	watchdog_keep(&watchdog, &settings, false, 2000);
	assert_false(watchdog.is_open);
}

static void
fixed_timeout_is_accepted_if_it_fits(void **state)
{
	(void) state;
	driver.is_fixed = true;
	driver.timeout_s = 16;
	set_ttl(30);
	watchdog_keep(&watchdog, &settings, true, 1000);
	assert_false(watchdog_has_failed(&watchdog));
	assert_int_equal(watchdog_interval_ms(&watchdog), 4000);
	set_ttl(12);
	watchdog_keep(&watchdog, &settings, true, 2000);
	assert_true(watchdog_has_failed(&watchdog));
	assert_false(watchdog.is_open);
}

static void
nowayout_is_pinged_until_the_exit(void **state)
{
	(void) state;
	driver.has_nowayout = true;
	set_ttl(30);
	watchdog_keep(&watchdog, &settings, true, 1000);
	watchdog_keep(&watchdog, &settings, false, 10000);
	assert_true(watchdog.is_open);
	assert_int_equal(watchdog.pinged_ms, 10000);
	set_ttl(20);
	watchdog_keep(&watchdog, &settings, true, 20000);
	assert_int_equal(driver.timeout_s, 15);
	settings.watchdog.mode = WATCHDOG_OFF;
	watchdog_keep(&watchdog, &settings, false, 30000);
	assert_int_equal(watchdog.pinged_ms, 30000);
	assert_false(watchdog_close(&watchdog));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(short_ttl_gives_no_short_timeout, reset),
		cmocka_unit_test_teardown(fixed_timeout_is_accepted_if_it_fits, reset),
		cmocka_unit_test_teardown(nowayout_is_pinged_until_the_exit, reset),
	};

	return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
