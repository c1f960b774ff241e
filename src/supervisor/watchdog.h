/*-------------------------------------------------------------------------
 *
 * watchdog.h
 *      The device that resets a primary's machine when the supervisor stands still.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_WATCHDOG_H
#define PATRONI_SUPERVISOR_WATCHDOG_H

#include "config/settings.h"

/* All zero: not in use. */
typedef struct Watchdog
{
	bool is_open;
	bool cannot_stop; /* the driver has the option "nowayout" */
	int fd;
	int timeout_s;			 /* that the device uses */
	WatchdogSettings opened; /* what it was opened with */
	int64_t pinged_ms;
	int64_t retry_ms; /* it has failed, and is not tried before; 0 = it has not */
	Error problem;	  /* why; said already */
} Watchdog;

extern void watchdog_keep(Watchdog *watchdog, const Settings *settings, bool is_wanted,
						  int64_t now_ms);
extern int64_t watchdog_interval_ms(const Watchdog *watchdog);
extern bool watchdog_has_failed(const Watchdog *watchdog);
extern bool watchdog_close(Watchdog *watchdog);

#endif /* PATRONI_SUPERVISOR_WATCHDOG_H */
