/*-------------------------------------------------------------------------
 *
 * log_relay.h
 *      The worker's log messages that have not been sent to the supervisor yet.
 *
 * Each becomes one message on the channel:
 *
 *    log {level, wall_ms, message, detail, hint, stderr}
 *
 * "level" is 0 (debug), 1 (log), 2 (warning) or 3 (error).  "stderr" is the
 * log_relay_file_id() of the standard error to which the server has written
 * the message itself, or "".
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_LOG_RELAY_H
#define PATRONI_NODE_LOG_RELAY_H

#include <stddef.h>

#include <jansson.h>

#define LOG_RELAY_MAX		  256
#define LOG_RELAY_FILE_ID_MAX 48

/* All zero at first. */
typedef struct LogRelay
{
	json_t *queue[LOG_RELAY_MAX];
	int first;
	int count;
	int n_dropped; /* messages older than the first */
} LogRelay;

/* Queue a copy of a message; any text may be NULL.  A full queue drops its oldest message. */
extern void log_relay_add(LogRelay *relay, int level, const char *message, const char *detail,
						  const char *hint, const char *stderr_id);

/*
 * The next message for the channel, or NULL.  The caller owns it.  Dropped
 * messages are reported by a warning in their place.
 */
extern json_t *log_relay_next(LogRelay *relay);

/*
 * Write a text that is equal for descriptors of the same file or pipe, or ""
 * if "fd" is not open.  All sockets count as the same file: systemd gives a
 * restarted supervisor a new connection to the journal, while the server keeps
 * the old one.
 */
extern void log_relay_file_id(int fd, char id[LOG_RELAY_FILE_ID_MAX]);

#endif /* PATRONI_NODE_LOG_RELAY_H */
