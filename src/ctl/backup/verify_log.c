/*-------------------------------------------------------------------------
 *
 * verify_log.c
 *      What the log of "backup verify" says about the cause of a failure.
 *
 * pg_amcheck exits with 2 for corruption and for any query that fails, so the server's SQLSTATE has
 * to tell them apart ("PostgreSQL Error Codes" in the manual).  Only the corruption of a table is
 * not an error of the server: pg_amcheck prints it (verify_heap_slot_handler() in pg_amcheck.c).
 *-------------------------------------------------------------------------
 */
#include "ctl/backup/verify_log.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

/* The first pattern that matches a line decides.  [EFP] is ERROR, FATAL or PANIC. */
static const struct
{
	const char *pattern;
	bool is_damage;
} signs[] = {
	{ "*sqlstate=*  could not load library *", false },
	{ "*sqlstate=58P01 *  could not access file *", false }, /* a library, too */
	{ "*sqlstate=*  resource manager with ID *", false },
	{ "*sqlstate=* was terminated by signal 9*", false },
	{ "*sqlstate=XX00[12] [EFP]*", true },
	{ "*sqlstate=XX000 ERROR*", true },
	{ "*sqlstate=58P01 [EFP]*", true },
	{ "*sqlstate=0A??? [EFP]*", false },	 /* not supported, or not installed */
	{ "*sqlstate=2[258]??? [EFP]*", false }, /* settings and locales, timeouts, login */
	{ "*sqlstate=42??? [EFP]*", false },	 /* privileges and names */
	{ "*sqlstate=5[37]??? [EFP]*", false },	 /* resources, cancellation */
	{ "*sqlstate=55P03 [EFP]*", false },	 /* lock_timeout */
	{ "heap table \"*\", block *", true },
};

/* Read the output of the server and of pg_amcheck to its end, and fill *log. */
void
verify_log_read(FILE *file, VerifyLog *log)
{
	char *line = NULL;
	size_t size = 0;

	memset(log, 0, sizeof(*log));
	while (getline(&line, &size, file) > 0)
	{
		const char *message = strstr(line, ":  ");

		line[strcspn(line, "\n")] = '\0';
		log->has_recovery |= strstr(line, "LOG:  database system was ") != NULL;
		for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
		{
			if (fnmatch(signs[i].pattern, line, 0) != 0)
				continue;
			log->has_damage |= signs[i].is_damage;
			if (!signs[i].is_damage && log->obstacle[0] == '\0')
				snprintf(log->obstacle, sizeof(log->obstacle), "%s",
						 message != NULL ? message + 3 : line);
			break;
		}
	}
	free(line);
}
