/*-------------------------------------------------------------------------
 *
 * idle.c
 *      What to say of a key that is read and does nothing in this release.
 *
 * The rows of setting_table.c say which keys these are (IDLE).  Nothing is said
 * where the value asks for what happens anyway: "pg_ctl: pg_ctl".
 *-------------------------------------------------------------------------
 */
#include "config/config_internal.h"

#include <string.h>

static bool
is_usual(const char *usual, const json_t *value)
{
	char text[64];

	/* null, false, 0 and empty values ask for nothing */
	return !value_is_true(value) ||
		   (value_to_text(value, text, sizeof(text)) && choice_index(usual, text) >= 0);
}

static bool
is_off(const json_t *value)
{
	bool is_on = false;

	return !json_is_null(value) && (!value_to_bool(value, &is_on) || !is_on);
}

/* Is each of them one of ours, or told to be quiet, as one that does not exist is? */
static bool
are_loggers_obeyed(const json_t *loggers)
{
	const char *name;
	const json_t *level;

	json_object_foreach((json_t *) loggers, name, level)
	{
		bool is_ours = strcmp(name, "patroni") == 0 || strcmp(name, "patroni.ha") == 0 ||
					   strcmp(name, "patroni.postgresql") == 0 || strcmp(name, "patroni.api") == 0;

		if (!is_usual("WARN|WARNING|ERROR|FATAL|CRITICAL", level) &&
			!(is_ours && is_usual("DEBUG|INFO", level)))
			return false;
	}
	return json_is_object(loggers);
}

/* Warn of the value at "path", whose row is idle. */
void
idle_warn(const Setting *row, const json_t *value, const char *path, const Reporter *reporter)
{
	const char *instead = row->idle->instead;

	if (row->idle->is_always_on ? !is_off(value) : is_usual(row->idle->usual, value))
		return;
	if (strcmp(row->name, "loggers") == 0 && are_loggers_obeyed(value))
		return;
	report(reporter, false, path, true, "\"%s\" has no effect in this version%s%s", row->name,
		   instead != NULL ? ": " : "", instead != NULL ? instead : "");
}
