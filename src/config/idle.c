/*-------------------------------------------------------------------------
 *
 * idle.c
 *      What to say of a key that is read and does nothing in this release.
 *
 * The rows of schema.c say which keys these are (KEY_IDLE).  Nothing is said
 * where the value asks for what happens anyway: "pg_ctl: pg_ctl".
 *-------------------------------------------------------------------------
 */
#include "config/config_internal.h"
#include "cluster/ascii.h"

#include <string.h>

typedef struct Idle
{
	const char *section; /* the rows, as in schema.c */
	const char *name;	 /* NULL: every other one of the section */
	const char *usual;	 /* "a|b": values that ask for what happens anyway, or NULL */
	const char *instead; /* what happens instead, after "no effect in this version", or NULL */
} Idle;

/* The first row that fits. */
static const Idle idles[] = {
	{ "", "thread_pool_size", NULL, "there are no threads" },
	{ "", "thread_stack_size", NULL, "there are no threads" },
	{ "restapi", "thread_pool_size", NULL, "there are no threads" },
	{ "dcs", "manage_synchronized_standby_slots", NULL,
	  "the server parameter patroni.hold_consumers, which is on by default, keeps logical "
	  "consumers behind the standbys" },
	{ "raft", NULL, NULL,
	  "the built-in DCS is etcd, which uses \"append_entries_period\" and \"min_timeout\"" },
	{ "exhibitor", "poll_interval", "300",
	  "the list is read every 10 ttl, and when no server responds" },
	{ "log", "traceback_level", "ERROR", NULL },
	{ "log", "max_queue_size", "1000", "lines that cannot be written are counted and discarded" },
	{ "log", "deduplicate_heartbeat_logs", NULL, "only changes are logged" },
	{ "log", "loggers", NULL,
	  "only patroni, patroni.ha, patroni.postgresql and patroni.api have a level, of DEBUG to "
	  "CRITICAL" },
	/* the own server is never asked over TCP for what replication tells */
	{ "postgresql", "use_unix_socket_repl", "true|on", NULL },
	{ "postgresql.bin_name", "pg_ctl", "pg_ctl", "the program is not used" },
	{ "postgresql.bin_name", "pg_controldata", "pg_controldata", "the program is not used" },
	{ "postgresql.bin_name", "pg_isready", "pg_isready", "the program is not used" },
};

static bool
is_usual(const char *usual, const json_t *value)
{
	char text[64];
	size_t length;

	/* neither null nor false, 0 or empty */
	if (!value_is_true(value))
		return true;
	if (usual == NULL || !value_to_text(value, text, sizeof(text)))
		return false;
	for (const char *p = usual; *p != '\0'; p += length + (p[length] == '|'))
	{
		length = strcspn(p, "|");
		if (strlen(text) == length && ascii_is_same_part(text, p, length))
			return true;
	}
	return false;
}

/* Is each of them one of ours, or told to be quiet, as one that does not exist is? */
static bool
are_loggers_obeyed(json_t *loggers)
{
	const char *name;
	const json_t *level;

	json_object_foreach(loggers, name, level)
	{
		bool is_ours = strcmp(name, "patroni") == 0 || strcmp(name, "patroni.ha") == 0 ||
					   strcmp(name, "patroni.postgresql") == 0 || strcmp(name, "patroni.api") == 0;

		if (!is_usual("WARN|WARNING|ERROR|FATAL|CRITICAL", level) &&
			!(is_ours && is_usual("DEBUG|INFO", level)))
			return false;
	}
	return json_is_object(loggers);
}

/*
 * Warn of the key "name" with this value, which stands in "map" at "path".
 * Its row is one of "section".
 */
void
idle_warn(const char *section, const char *name, const json_t *map, const char *path,
		  const Reporter *reporter)
{
	const Idle *idle = NULL;

	for (size_t i = 0; i < sizeof(idles) / sizeof(idles[0]) && idle == NULL; i++)
		if (strcmp(idles[i].section, section) == 0 &&
			(idles[i].name == NULL || strcmp(idles[i].name, name) == 0))
			idle = &idles[i];
	if (is_usual(idle != NULL ? idle->usual : NULL, json_object_get(map, name)))
		return;
	if (strcmp(name, "loggers") == 0 && are_loggers_obeyed(json_object_get(map, name)))
		return;
	report(reporter, false, path, true, "\"%.100s\" has no effect in this version%s%s", name,
		   idle != NULL && idle->instead != NULL ? ": " : "",
		   idle != NULL && idle->instead != NULL ? idle->instead : "");
}
