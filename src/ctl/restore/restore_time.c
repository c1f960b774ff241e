/*-------------------------------------------------------------------------
 *
 * restore_time.c
 *      A target time: what when_parse() reads, also with a named time zone, or "5 minutes ago".
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cluster/ascii.h"

#define ZONE_DIRECTORY "/usr/share/zoneinfo/"

/* As in PostgreSQL's timezonesets/Default.  CST, CDT, PST and IST have several meanings in logs. */
static const struct
{
	const char *name;
	const char *offset;
} abbreviations[] = {
	{ "WET", "+00" },  { "WEST", "+01" }, { "BST", "+01" },	 { "CET", "+01" },	{ "CEST", "+02" },
	{ "EET", "+02" },  { "EEST", "+03" }, { "MSK", "+03" },	 { "SAST", "+02" }, { "HKT", "+08" },
	{ "JST", "+09" },  { "KST", "+09" },  { "AWST", "+08" }, { "AEST", "+10" }, { "AEDT", "+11" },
	{ "NZST", "+12" }, { "NZDT", "+13" }, { "EST", "-05" },	 { "EDT", "-04" },	{ "MST", "-07" },
	{ "MDT", "-06" },  { "PDT", "-07" },
};

static bool
parse_ago(const char *text, int64_t now_ms, When *when)
{
	static const struct
	{
		const char *name;
		int64_t seconds;
	} units[] = {
		{ "second", 1 }, { "minute", 60 }, { "min", 60 }, { "hour", 3600 }, { "day", 86400 }
	};
	char digits[6];
	char unit[8];
	int length = 0;

	if (sscanf(text, "%5[0-9] %7[a-z] ago%n", digits, unit, &length) != 2 || length == 0 ||
		text[length] != '\0')
		return false;
	if (unit[strlen(unit) - 1] == 's')
		unit[strlen(unit) - 1] = '\0';
	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
		if (strcmp(unit, units[i].name) == 0)
		{
			*when =
				(When){ .wall_us =
							(now_ms - strtol(digits, NULL, 10) * units[i].seconds * 1000) * 1000 };
			return when->wall_us > 0;
		}
	return false;
}

/* The C library takes a name that it does not know for UTC. */
static bool
is_zone(const char *name)
{
	char path[PATH_MAX];
	char magic[4];
	FILE *file;
	bool ok;

	snprintf(path, sizeof(path), ZONE_DIRECTORY "%.100s", name);
	if (!ascii_is_letter(name[0]) || strchr(name, '.') != NULL ||
		(file = fopen(path, "re")) == NULL)
		return false;
	ok = fread(magic, sizeof(magic), 1, file) == 1 && memcmp(magic, "TZif", sizeof(magic)) == 0;
	fclose(file);
	return ok;
}

static bool
parse_in_zone(const char *text, const char *zone, int64_t now_ms, When *when)
{
	const char *own = getenv("TZ");
	char *saved = own != NULL ? strdup(own) : NULL;
	bool ok = setenv("TZ", zone, 1) == 0;

	tzset();
	ok = ok && when_parse(text, now_ms, when);
	ok &= (saved != NULL ? setenv("TZ", saved, 1) : unsetenv("TZ")) == 0;
	tzset();
	free(saved);
	return ok;
}

/* "now_ms" is the wall clock.  False: the text is invalid or ambiguous. */
bool
restore_time_parse(const char *text, int64_t now_ms, When *when)
{
	const char *space = strrchr(text, ' ');
	char plain[128];

	if (space != NULL && strlen(text) <= 100)
	{
		int length = (int) (space - text);

		for (size_t i = 0; i < sizeof(abbreviations) / sizeof(abbreviations[0]); i++)
			if (ascii_is_same(space + 1, abbreviations[i].name))
			{
				snprintf(plain, sizeof(plain), "%.*s %s", length, text, abbreviations[i].offset);
				return when_parse(plain, now_ms, when) || when_parse(text, now_ms, when);
			}
		snprintf(plain, sizeof(plain), "%.*s", length, text);
		if (strchr(space, '/') != NULL && is_zone(space + 1))
			return parse_in_zone(plain, space + 1, now_ms, when);
	}
	return when_parse(text, now_ms, when) || parse_ago(text, now_ms, when);
}
