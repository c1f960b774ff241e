/*-------------------------------------------------------------------------
 *
 * watchdog_settings.c
 *      The section "watchdog": patroni/watchdog/base.py, WatchdogConfig.
 *
 * Without the section none is used, whereas Patroni tries: nobody's machine is
 * reset who has not asked for that.
 *-------------------------------------------------------------------------
 */
#include "cluster/ascii.h"
#include "config/config_internal.h"

/*
 * The supervisor pings between calls of fsync(), which can take seconds.  The fence, not the
 * watchdog, prevents split-brain, so the timeout may exceed a short ttl.
 */
#define TIMEOUT_MIN_S 10

static WatchdogMode
take_mode(const Merge *merge, const json_t *value)
{
	static const struct
	{
		const char *word;
		WatchdogMode mode;
	} words[] = {
		{ "off", WATCHDOG_OFF },
		{ "disable", WATCHDOG_OFF },
		{ "disabled", WATCHDOG_OFF },
		{ "auto", WATCHDOG_AUTOMATIC },
		{ "automatic", WATCHDOG_AUTOMATIC },
		{ "require", WATCHDOG_REQUIRED },
		{ "required", WATCHDOG_REQUIRED },
	};
	char shown[80];

	if (value == NULL || json_is_null(value))
		return WATCHDOG_AUTOMATIC;
	if (json_is_false(value))
		return WATCHDOG_OFF;
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]) && json_is_string(value); i++)
		if (ascii_is_same(words[i].word, json_string_value(value)))
			return words[i].mode;
	value_show("mode", value, shown, sizeof(shown));
	report(&merge->reporter, false, "watchdog.mode", false,
		   "%s is not \"off\", \"automatic\" or \"required\"; the watchdog is disabled", shown);
	return WATCHDOG_OFF;
}

/* Into the settings, whose ttl is known.  False after an error has been listed. */
bool
merge_watchdog(Merge *merge, const json_t *document)
{
	WatchdogSettings *to = &merge->to->watchdog;
	const json_t *section = json_object_get(document, "watchdog");
	const char *driver = json_string_value(json_object_get(section, "driver"));
	int64_t ttl_s = merge->to->ttl_ms / 1000;
	int64_t margin_s;

	if (json_object_size(section) == 0)
		return true;
	if (!section_read(merge, "watchdog", section, "watchdog", to))
		return false;
	margin_s = to->safety_margin_ms / 1000;
	to->timeout_s = (int) (margin_s < 0 || margin_s >= ttl_s ? ttl_s / 2 : ttl_s - margin_s);
	if (to->timeout_s < TIMEOUT_MIN_S)
		to->timeout_s = TIMEOUT_MIN_S;
	to->is_stand_in = driver != NULL && ascii_is_same(driver, "testing");
	to->mode = take_mode(merge, json_object_get(section, "mode"));
	return true;
}
