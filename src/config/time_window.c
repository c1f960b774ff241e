/*-------------------------------------------------------------------------
 *
 * time_window.c
 *      A period of each day, written "HH:MM-HH:MM" in UTC.
 *-------------------------------------------------------------------------
 */
#include "config/time_window.h"

#include <string.h>

#define DAY_MINUTES (24 * 60)
#define MINUTE_MS	60000

/* The five bytes "HH:MM" as minutes since midnight, up to 24:00; -1 if they are invalid. */
static int
parse_time(const char *text)
{
	int minutes;

	if (strspn(text, "0123456789") != 2 || text[2] != ':' || strspn(text + 3, "0123456789") != 2 ||
		text[3] > '5')
		return -1;
	minutes = (text[0] - '0') * 600 + (text[1] - '0') * 60 + (text[3] - '0') * 10 + (text[4] - '0');
	return minutes <= DAY_MINUTES ? minutes : -1;
}

/*
 * Read a window; "" is the whole day.  Returns false if the text is malformed, or if both times
 * are equal, which could mean never or always.
 */
bool
time_window_parse(const char *text, TimeWindow *window)
{
	*window = (TimeWindow){ .begin = 0, .end = DAY_MINUTES };
	if (text[0] == '\0')
		return true;
	if (strlen(text) != strlen("HH:MM-HH:MM") || text[5] != '-')
		return false;
	window->begin = parse_time(text);
	window->end = parse_time(text + 6);
	return window->begin >= 0 && window->begin < DAY_MINUTES && window->end >= 0 &&
		   window->begin != window->end;
}

/* Is this time, in milliseconds since 1970, within the window? */
bool
time_window_contains(const TimeWindow *window, int64_t wall_ms)
{
	int minute = (int) (wall_ms / MINUTE_MS % (int64_t) DAY_MINUTES);

	if (window->begin < window->end)
		return minute >= window->begin && minute < window->end;
	return minute >= window->begin || minute < window->end;
}
