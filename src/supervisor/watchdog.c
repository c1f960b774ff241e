/*-------------------------------------------------------------------------
 *
 * watchdog.c
 *      The device that resets a primary's machine when the supervisor stands still.
 *
 * It is pinged for as long as the supervisor's loop turns, whatever the store
 * does: a primary without a lease is the fence's business, and no reason to
 * reset a machine.  A standby never opens it, as some cannot be stopped again.
 *
 * The protocol: Linux, Documentation/watchdog/watchdog-api.rst.  With "driver:
 * testing" it is a file or a pipe, and is told its time in words
 * (patroni/watchdog/linux.py, TestingWatchdogDevice).
 *-------------------------------------------------------------------------
 */
#include "supervisor/watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/watchdog.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/log.h"

#define PINGS_IN_TIMEOUT 4

/*
 * Stop it, if it runs.  False: its driver has the option "nowayout", which ignores the magic
 * character silently but refuses WDIOS_DISABLECARD.  It then stays open, and has to be pinged.
 */
static bool
stop(Watchdog *watchdog)
{
	int options = WDIOS_DISABLECARD;

	if (!watchdog->is_open)
		return true;
	if (watchdog->cannot_stop)
		return false;
	if (!watchdog->opened.is_stand_in && ioctl(watchdog->fd, WDIOC_SETOPTIONS, &options) != 0 &&
		errno == EBUSY)
	{
		watchdog->cannot_stop = true;
		log_format(LOG_LEVEL_WARNING,
				   "could not stop watchdog \"%s\": its driver has the option \"nowayout\"; the "
				   "supervisor keeps pinging it",
				   watchdog->opened.device);
		return false;
	}
	if (write(watchdog->fd, "V", 1) == 1)
		log_format(LOG_LEVEL_LOG, "stopped watchdog \"%s\"", watchdog->opened.device);
	else
		log_format(LOG_LEVEL_WARNING, "could not stop watchdog \"%s\": %s", watchdog->opened.device,
				   strerror(errno));
	close(watchdog->fd);
	watchdog->is_open = false;
	return true;
}

/* Stop and close it, before the supervisor exits.  False: it keeps running, which was logged. */
bool
watchdog_close(Watchdog *watchdog)
{
	if (stop(watchdog))
		return true;
	log_format(
		LOG_LEVEL_WARNING,
		"watchdog \"%s\" will reset this node in %d s unless the supervisor is started again",
		watchdog->opened.device, watchdog->timeout_s);
	close(watchdog->fd);
	watchdog->is_open = false;
	return false;
}

/* As far as can be told without opening it.  A mistyped name must not get a file written to. */
static bool
looks_usable(const WatchdogSettings *wanted, Error *error)
{
	struct stat st;

	if (stat(wanted->device, &st) != 0 || access(wanted->device, W_OK) != 0)
		return error_set(error, "%s", strerror(errno));
	return wanted->is_stand_in || S_ISCHR(st.st_mode) ||
		   error_set(error, "it is not a character device");
}

/* Open it, unless it could not be stopped, and set its timeout. */
static bool
start(Watchdog *watchdog, const Settings *settings, Error *error)
{
	const WatchdogSettings *wanted = &settings->watchdog;
	int timeout_s = wanted->timeout_s;

	if (!watchdog->is_open)
	{
		watchdog->fd =
			open(wanted->device, O_WRONLY | O_APPEND | O_NONBLOCK | O_CLOEXEC | O_NOCTTY);
		if (watchdog->fd < 0)
			return error_set(error, "%s", strerror(errno));
		watchdog->is_open = true;
		watchdog->timeout_s = timeout_s;
	}
	watchdog->opened = *wanted;
	watchdog->pinged_ms = 0;
	/* a device returns the timeout that it uses; one with a fixed timeout can only be asked */
	if (wanted->is_stand_in ? dprintf(watchdog->fd, "Ctimeout=%d\n", timeout_s) < 0
							: ioctl(watchdog->fd, WDIOC_SETTIMEOUT, &timeout_s) != 0 &&
								  ioctl(watchdog->fd, WDIOC_GETTIMEOUT, &timeout_s) != 0)
		return error_set(error, "could not set its timeout: %s", strerror(errno));
	if (timeout_s > 0)
		watchdog->timeout_s = timeout_s;
	if (timeout_s < wanted->timeout_s / 2 ||
		(timeout_s > wanted->timeout_s && timeout_s > settings->ttl_ms / 1000))
		return error_set(error, "its timeout is %d s instead of %d s", timeout_s,
						 wanted->timeout_s);
	log_format(LOG_LEVEL_LOG, "started watchdog \"%s\" with a timeout of %d s", wanted->device,
			   timeout_s);
	return true;
}

static bool
ping(Watchdog *watchdog, int64_t now_ms, Error *error)
{
	if (now_ms < watchdog->pinged_ms + watchdog_interval_ms(watchdog) / 2)
		return true;
	watchdog->pinged_ms = now_ms;
	return write(watchdog->fd, "1", 1) == 1 ||
		   error_set(error, "could not write to it: %s", strerror(errno));
}

static void
fail(Watchdog *watchdog, const Settings *settings, Error *error, int64_t now_ms)
{
	(void) stop(watchdog);
	error_wrap(error, "could not use watchdog \"%s\"", settings->watchdog.device);
	error_hint(error, "Create the device with \"modprobe softdog\" and make the server's user its "
					  "owner, or set watchdog.mode to \"off\".");
	if (strcmp(error->message, watchdog->problem.message) != 0)
		log_error(LOG_LEVEL_WARNING, error);
	watchdog->problem = *error;
	watchdog->retry_ms = now_ms + settings->ttl_ms;
}

/*
 * Start, ping or stop it, as it is wanted and configured now.  What goes wrong is logged, and
 * tried again after a ttl.  To be called each watchdog_interval_ms() at least.
 */
void
watchdog_keep(Watchdog *watchdog, const Settings *settings, bool is_wanted, int64_t now_ms)
{
	const WatchdogSettings *wanted = &settings->watchdog;
	bool is_same_device = strcmp(wanted->device, watchdog->opened.device) == 0;
	Error error;

	if (!is_wanted || wanted->mode == WATCHDOG_OFF || !is_same_device ||
		wanted->timeout_s != watchdog->opened.timeout_s)
		(void) stop(watchdog);
	if (watchdog_has_failed(watchdog) && watchdog->is_open && now_ms >= watchdog->retry_ms)
		watchdog->opened.timeout_s = 0; /* set it again */
	if (wanted->mode == WATCHDOG_OFF || now_ms >= watchdog->retry_ms)
		watchdog->retry_ms = 0;
	error_clear(&error);
	if (wanted->mode != WATCHDOG_OFF && !watchdog_has_failed(watchdog) &&
		(!watchdog->is_open ||
		 (is_same_device && wanted->timeout_s != watchdog->opened.timeout_s)) &&
		(!looks_usable(wanted, &error) || (is_wanted && !start(watchdog, settings, &error))))
		fail(watchdog, settings, &error, now_ms);
	if (watchdog->is_open && !ping(watchdog, now_ms, &error))
		fail(watchdog, settings, &error, now_ms);
	if (watchdog->is_open && !watchdog_has_failed(watchdog))
		error_clear(&watchdog->problem);
}

/* How often it wants to be kept; INT64_MAX: it does not run. */
int64_t
watchdog_interval_ms(const Watchdog *watchdog)
{
	return watchdog->is_open ? (int64_t) watchdog->timeout_s * 1000 / PINGS_IN_TIMEOUT : INT64_MAX;
}

/* Is it configured and of no use?  watchdog->problem says why. */
bool
watchdog_has_failed(const Watchdog *watchdog)
{
	return watchdog->retry_ms != 0;
}
