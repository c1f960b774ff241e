/*-------------------------------------------------------------------------
 *
 * restore_time.c
 *      A target time: a point in time, or "5 minutes ago".
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore.h"

#include "config/config_internal.h"
#include "config/quantity.h"
#include "ctl/when_zone.h"

static bool
parse_ago(const char *text, int64_t now_ms, When *when)
{
	char interval[QUANTITY_TEXT_MAX];
	double ago_ms;

	if (snprintf(interval, sizeof(interval), "%s", text) >= (int) sizeof(interval) ||
		!text_cut_suffix(interval, " ago") || !quantity_parse(interval, "ms", &ago_ms))
		return false;
	*when = (When){ .wall_us = (now_ms - (int64_t) ago_ms) * 1000 };
	return when->wall_us > 0;
}

/* "now_ms" is the wall clock.  False: the text is invalid or ambiguous. */
bool
restore_time_parse(const char *text, int64_t now_ms, When *when)
{
	return when_parse_with_zone(text, now_ms, when) || parse_ago(text, now_ms, when);
}
