/*-------------------------------------------------------------------------
 *
 * log.c
 *      The supervisor's log: lines of the same shape as the server's.
 *
 *      2026-11-21 10:00:00.123 UTC [4711] LOG:  message
 *
 * Goes to stderr or to a file (log_file.c), one write() a record, so that
 * records of several processes do not mix.  The configuration may want lines of
 * another look (log_style.c).
 *
 * Nothing here waits: what nobody reads is lost, and counted.
 *
 * Everything passes through redact_text() first: no message of
 * any part of the program shows a password or a token, also if that part
 * forgot that its text holds one.
 *-------------------------------------------------------------------------
 */
#include "daemon/log.h"

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/redact.h"
#include "cluster/ascii.h"
#include "cluster/text.h"
#include "node/log_relay.h"
#include "daemon/log_file.h"
#include "daemon/log_style.h"

#define RESTART_MS 10000 /* the process that writes the file is begun that often at most */

static struct
{
	LogLevel lowest; /* that is written */
	json_t *section; /* of the configuration; NULL: none */
	int fd;			 /* of the file's process; 0: stderr */
	LogFile file;
	int64_t started_ms;
	uint64_t n_lost; /* records since the last that was written */
} out = { .lowest = LOG_LEVEL_LOG };

static const char *const level_names[] = { "DEBUG", "LOG", "WARNING", "ERROR", "FATAL" };

/* Patroni's words for our levels. */
static LogLevel
level_of(const char *name)
{
	static const struct
	{
		const char *name;
		LogLevel level;
	} levels[] = {
		{ "DEBUG", LOG_LEVEL_DEBUG },	{ "INFO", LOG_LEVEL_LOG },	  { "WARN", LOG_LEVEL_WARNING },
		{ "WARNING", LOG_LEVEL_WARNING }, { "ERROR", LOG_LEVEL_ERROR }, { "FATAL", LOG_LEVEL_FATAL },
		{ "CRITICAL", LOG_LEVEL_FATAL },
	};

	for (size_t i = 0; name != NULL && i < sizeof(levels) / sizeof(levels[0]); i++)
		if (ascii_is_same(levels[i].name, name))
			return levels[i].level;
	return LOG_LEVEL_LOG;
}

static int64_t
number(const json_t *section, const char *name, const char *unit, int64_t otherwise)
{
	int64_t value;

	return value_to_int(json_object_get(section, name), unit, &value) ? value : otherwise;
}

/* Begin to write to the file; without it the log goes to stderr. */
static void
open_file(void)
{
	Error error;
	int fd;

	error_clear(&error);
	out.started_ms = clock_now_ms();
	fd = log_file_start(&out.file, &error);
	if (fd < 0)
	{
		error_hint(&error, "Logging to standard error instead. Create the directory, make it "
						   "writable, and reload.");
		log_error(LOG_LEVEL_WARNING, &error);
		return;
	}
	out.fd = fd;
}

static void
close_file(void)
{
	if (out.fd != 0)
		close(out.fd);			/* its process ends with the last line */
	out.fd = 0;
}

void
log_configure(const json_t *section)
{
	const char *directory = json_string_value(json_object_get(section, "dir"));
	LogFile file;

	memset(&file, 0, sizeof(file));
	snprintf(file.directory, sizeof(file.directory), "%s", directory == NULL ? "" : directory);
	file.mode = (int) number(section, "mode", NULL, -1);
	file.size = number(section, "file_size", "B", 25000000);
	file.n_old = (int) number(section, "file_num", NULL, 4);
	out.lowest = level_of(json_string_value(json_object_get(section, "level")));
	json_decref(out.section);
	out.section = json_deep_copy(section);
	if (memcmp(&file, &out.file, sizeof(file)) == 0)
		return;
	if (file.directory[0] != '\0')
		log_format(LOG_LEVEL_LOG, "logging continues in directory \"%s\"", file.directory);
	close_file();
	out.file = file;
	if (file.directory[0] != '\0')
		open_file();
}

/* Make a text fit for one line of the log. */
static void
flatten(char *text)
{
	for (; *text != '\0'; text++)
	{
		if (iscntrl((unsigned char) *text))
			*text = ' ';
	}
}

/* A text of the record as it is written: one line, without secrets. */
static void
clean_line(char *clean, size_t size, const char *text, bool is_clean)
{
	if (text == NULL || is_clean)
		snprintf(clean, size, "%s", text == NULL ? "" : text);
	else
		redact_text(text, clean, size);
	flatten(clean);
}

static size_t
add_line(char *text, size_t size, size_t used, const char *prefix, const char *label,
		 const char *line)
{
	int n;

	if (line[0] == '\0' || used >= size)
		return used;
	n = snprintf(text + used, size - used, "%s%s:  %s\n", prefix, label, line);
	return n < 0 || (size_t) n >= size - used ? size - 1 : used + (size_t) n;
}

/* Lines as the server writes them. */
static size_t
write_as_server(const LogRecord *record, char *text, size_t size)
{
	char prefix[64];
	char day[32];
	time_t seconds = (time_t) (record->wall_ms / 1000);
	struct tm tm;
	size_t used;

	gmtime_r(&seconds, &tm);
	strftime(day, sizeof(day), "%Y-%m-%d %H:%M:%S", &tm);
	snprintf(prefix, sizeof(prefix), "%s.%03d UTC [%d] ", day, (int) (record->wall_ms % 1000),
			 (int) getpid());
	used = add_line(text, size, 0, prefix, level_names[record->level], record->message);
	used = add_line(text, size, used, prefix, "DETAIL", record->detail);
	return add_line(text, size, used, prefix, "HINT", record->hint);
}

/* Is there room for a record?  Of a pipe that is writable there is PIPE_BUF, see pipe(7). */
static bool
has_room(int fd)
{
	struct pollfd ready = { .fd = fd, .events = POLLOUT };

	return poll(&ready, 1, 0) == 1 && (ready.revents & (POLLOUT | POLLERR | POLLHUP)) != 0;
}

/* Where the record goes, if there is somebody to take it. */
static void
send_record(const char *text, size_t length)
{
	int fd = out.fd != 0 ? out.fd : STDERR_FILENO;

	if (has_room(fd) && write(fd, text, length) == (ssize_t) length)
		return;
	out.n_lost++;
	if (out.fd == 0 || errno != EPIPE || clock_now_ms() < out.started_ms + RESTART_MS)
		return;
	close_file();				/* its process was killed */
	open_file();
}

/* The lowest level that is written: the logger's own, that of "patroni", or that of all. */
static LogLevel
lowest_of(const char *logger)
{
	const json_t *loggers = json_object_get(out.section, "loggers");
	const char *name = json_string_value(json_object_get(loggers, logger));

	if (name == NULL)
		name = json_string_value(json_object_get(loggers, "patroni"));
	return name != NULL ? level_of(name) : out.lowest;
}

static void
write_record_at(int64_t wall_ms, const char *logger, LogLevel level, const char *message,
				bool is_clean, const char *detail, const char *hint)
{
	char text[LOG_LINE_MAX];
	char clean[3][LOG_LINE_MAX / 4];
	LogRecord record = { level, wall_ms, clean[0], clean[1], clean[2] };
	uint64_t n_lost = out.n_lost;

	if (level < lowest_of(logger))
		return;
	clean_line(clean[0], sizeof(clean[0]), message, is_clean);
	clean_line(clean[1], sizeof(clean[1]), detail, false);
	clean_line(clean[2], sizeof(clean[2]), hint, false);
	errno = 0;
	send_record(text, log_style_is_wanted(out.section) ?
				log_style_write(out.section, &record, text, sizeof(text)) :
				write_as_server(&record, text, sizeof(text)));
	if (n_lost == 0 || out.n_lost != n_lost)
		return;
	out.n_lost = 0;
	log_format(LOG_LEVEL_WARNING, "dropped %llu log records: the log output was blocked",
			   (unsigned long long) n_lost);
}

static void
write_record(const char *logger, LogLevel level, const char *message, bool is_clean,
			 const char *detail, const char *hint)
{
	write_record_at(clock_wall_ms(), logger, level, message, is_clean, detail, hint);
}

static LogLevel
level_of_number(json_int_t level)
{
	return level <= 0 ? LOG_LEVEL_DEBUG : level > 2 ? LOG_LEVEL_ERROR : (LogLevel) level;
}

/* Write one record. */
void
log_write(LogLevel level, const char *message, const char *detail, const char *hint)
{
	write_record("patroni", level, message, false, detail, hint);
}

void
log_as(const char *logger, int level, const char *message, const char *detail, const char *hint)
{
	write_record(logger, level_of_number(level), message, false, detail, hint);
}

void
log_from_worker(const json_t *message)
{
	char own_stderr[LOG_RELAY_FILE_ID_MAX];

	log_relay_file_id(STDERR_FILENO, own_stderr);
	if (out.fd == 0 && !log_style_is_wanted(out.section) &&
		strcmp(text_of(message, "stderr"), own_stderr) == 0)
		return;
	write_record_at(json_integer_value(json_object_get(message, "wall_ms")), "patroni.ha",
					level_of_number(json_integer_value(json_object_get(message, "level"))),
					text_of(message, "message"), false, text_of(message, "detail"),
					text_of(message, "hint"));
}

/*
 * "place: kind: key: message" of a problem with the configuration, without
 * secrets.  "kind" may be NULL.  A message that begins with a value is read
 * together with its key; of others "password: ***" would hide the reason.
 */
void
log_problem_line(const ConfigProblem *problem, const char *kind, char *line, size_t size)
{
	const char *message = problem->message;
	bool begins_with_value = message[0] == '"' && message[1] != '\0' && message[2] != '"';
	char text[sizeof(problem->key) + sizeof(problem->message) + 4];
	char clean[sizeof(text) + 64];

	snprintf(text, sizeof(text), "%s%s%s", problem->key, problem->key[0] != '\0' ? ": " : "",
			 message);
	if (begins_with_value)
		redact_text(text, clean, sizeof(clean));
	else
	{
		size_t length = strlen(text) - strlen(message);

		memcpy(clean, text, length);
		redact_text(message, clean + length, sizeof(clean) - length);
	}
	snprintf(line, size, "%s%s%s%s%s", problem->place, problem->place[0] != '\0' ? ": " : "",
			 kind != NULL ? kind : "", kind != NULL ? ": " : "", clean);
}

/* Write a problem with the configuration. */
void
log_problem(LogLevel level, const ConfigProblem *problem)
{
	char line[LOG_LINE_MAX / 4];

	log_problem_line(problem, NULL, line, sizeof(line));
	write_record("patroni", level, line, true, NULL, NULL);
}

/* Write one record without detail and hint. */
void
log_format(LogLevel level, const char *format, ...)
{
	char message[LOG_LINE_MAX / 4];
	va_list args;

	va_start(args, format);
	vsnprintf(message, sizeof(message), format, args);
	va_end(args);
	log_write(level, message, NULL, NULL);
}

/* Write what went wrong. */
void
log_error(LogLevel level, const Error *error)
{
	log_write(level, error->message, error->detail, error->hint);
}
