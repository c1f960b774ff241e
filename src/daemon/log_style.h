/*-------------------------------------------------------------------------
 *
 * log_style.h
 *      How a line of the log looks: log.type, format, dateformat and
 *      static_fields of the configuration, as Patroni 4.x takes them
 *      (patroni/log.py; fields are those of Python's logging.LogRecord).
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_LOG_STYLE_H
#define PATRONI_SUPERVISOR_LOG_STYLE_H

#include <stdint.h>

#include <jansson.h>

#include "daemon/log.h"

/* All texts are one line each, without secrets; "" = none. */
typedef struct LogRecord
{
	LogLevel level;
	int64_t wall_ms;
	const char *message;
	const char *detail;
	const char *hint;
} LogRecord;

/* Does the section "log" (may be NULL) ask for lines of another look than ours? */
extern bool log_style_is_wanted(const json_t *section);

/*
 * One line, with its end, cut at "size" (>= 2).  Returns its length.  Fields
 * that a program in C does not have (the line of the source, say) are "-".
 */
extern size_t log_style_write(const json_t *section, const LogRecord *record, char *line,
							  size_t size);

#endif /* PATRONI_SUPERVISOR_LOG_STYLE_H */
