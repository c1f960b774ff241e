/*-------------------------------------------------------------------------
 *
 * log_relay.c
 *      The worker's log messages that have not been sent to the supervisor yet.
 *-------------------------------------------------------------------------
 */
#include "node/log_relay.h"

#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "cluster/fields.h"

static json_t *
text_or_empty(const char *text)
{
	return cluster_json_text(text != NULL ? text : "");
}

static json_t *
make_message(int level, const char *message, const char *detail, const char *hint,
			 const char *stderr_id)
{
	return json_pack("{s:s, s:i, s:I, s:o, s:o, s:o, s:o}", "type", "log", "level", level,
					 "wall_ms", (json_int_t) clock_wall_ms(), "message", text_or_empty(message),
					 "detail", text_or_empty(detail), "hint", text_or_empty(hint), "stderr",
					 text_or_empty(stderr_id));
}

static json_t *
take_first(LogRelay *relay)
{
	json_t *message = relay->queue[relay->first];

	relay->first = (relay->first + 1) % LOG_RELAY_MAX;
	relay->count--;
	return message;
}

void
log_relay_add(LogRelay *relay, int level, const char *message, const char *detail, const char *hint,
			  const char *stderr_id)
{
	json_t *added = make_message(level, message, detail, hint, stderr_id);

	if (added == NULL)
	{
		relay->n_dropped++;
		return;
	}
	if (relay->count == LOG_RELAY_MAX)
	{
		json_decref(take_first(relay));
		relay->n_dropped++;
	}
	relay->queue[(relay->first + relay->count++) % LOG_RELAY_MAX] = added;
}

json_t *
log_relay_next(LogRelay *relay)
{
	char message[80];

	if (relay->n_dropped == 0)
		return relay->count > 0 ? take_first(relay) : NULL;
	snprintf(message, sizeof(message), "%d messages of the worker did not reach the supervisor",
			 relay->n_dropped);
	relay->n_dropped = 0;
	return make_message(2, message, "The supervisor was not running or did not read them.",
						"See the server's log.", NULL);
}

void
log_relay_file_id(int fd, char id[LOG_RELAY_FILE_ID_MAX])
{
	struct stat status;

	if (fstat(fd, &status) != 0)
		id[0] = '\0';
	else if (S_ISSOCK(status.st_mode))
		snprintf(id, LOG_RELAY_FILE_ID_MAX, "socket");
	else
		snprintf(id, LOG_RELAY_FILE_ID_MAX, "%ju:%ju", (uintmax_t) status.st_dev,
				 (uintmax_t) status.st_ino);
}
