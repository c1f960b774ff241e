/*-------------------------------------------------------------------------
 *
 * schedule.c
 *      The backup schedule in words.
 *
 * command/backup_state.c decides when a backup is due.
 *-------------------------------------------------------------------------
 */
#include "ctl/schedule.h"

#include <stdlib.h>

#include "config/backup_settings.h"
#include "config/quantity.h"

#define DAY_S 86400

static void
write_time(FILE *out, const char *before, int64_t seconds)
{
	char words[QUANTITY_TEXT_MAX];

	fprintf(out, "%s %s", before, quantity_in_words((double) seconds, "s", words));
}

/* One line for the section "backup", which may be NULL; malloc'ed, NULL without memory. */
char *
schedule_in_words(const json_t *section)
{
	int64_t interval = backup_seconds(section, "interval");
	int64_t full_interval = backup_seconds(section, "full_interval");
	int64_t offset = backup_seconds(section, "offset");
	char *text = NULL;
	size_t length;
	FILE *out = open_memstream(&text, &length);

	if (out == NULL)
		return NULL;
	if (interval == 0)
		fputs("backups only on request", out);
	else
		write_time(out, full_interval > interval ? "a backup every" : "a full backup every",
				   interval);
	if (interval > 0 && interval % DAY_S == 0)
		fprintf(out, " at %02d:%02d UTC", (int) (offset % DAY_S / 3600),
				(int) (offset % 3600 / 60));
	else if (interval > 0 && offset > 0)
		write_time(out, " with an offset of", offset);
	if (interval > 0 && full_interval > interval)
		write_time(out, ", a full one every", (full_interval + interval - 1) / interval * interval);
	write_time(out, ", kept for", backup_retention_days(section) * DAY_S);
	if (backup_seconds(section, "verify_interval") > 0)
		write_time(out, ", verified every", backup_seconds(section, "verify_interval"));
	if (fclose(out) == 0)
		return text;
	free(text);
	return NULL;
}
