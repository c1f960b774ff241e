/*-------------------------------------------------------------------------
 *
 * log_style.c
 *      How a line of the log looks, if the configuration says so.
 *
 * "format" is a format of Python's % operator with names: "%(levelname)-8s".
 *-------------------------------------------------------------------------
 */
#include "daemon/log_style.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cluster/ascii.h"
#include "cluster/cluster_internal.h"

#define DEFAULT_FORMAT "%(asctime)s %(levelname)s: %(message)s"
#define PROGRAM		   "patroni_supervisor"
#define WIDTH_MAX	   200

/* The conversion after "%(name)". */
typedef struct Conversion
{
	bool is_left;
	bool has_zeros;
	int width;
	int precision; /* -1: none */
	char type;
} Conversion;

static const char *
level_name(LogLevel level)
{
	static const char *const names[] = { "DEBUG", "INFO", "WARNING", "ERROR", "CRITICAL" };

	return names[level];
}

bool
log_style_is_wanted(const json_t *section)
{
	const char *type = json_string_value(json_object_get(section, "type"));

	return json_object_get(section, "format") != NULL ||
		   json_object_get(section, "dateformat") != NULL ||
		   (type != NULL && ascii_is_same(type, "json"));
}

static void
write_time(const json_t *section, int64_t wall_ms, char *text, size_t size)
{
	const char *format = json_string_value(json_object_get(section, "dateformat"));
	time_t seconds = (time_t) (wall_ms / 1000);
	struct tm tm;
	size_t length;

	/* as in Python's logging.Formatter */
	if (format != NULL && format[0] == '\0')
		format = NULL;
	localtime_r(&seconds, &tm);
	length = strftime(text, size, format != NULL ? format : "%Y-%m-%d %H:%M:%S", &tm);
	text[length] = '\0';
	if (format == NULL)
		snprintf(text + length, size - length, ",%03d", (int) (wall_ms % 1000));
}

/* The message, and in plain lines what belongs to it. */
static void
write_message(const LogRecord *record, bool is_whole, char *text, size_t size)
{
	bool has_detail = is_whole && record->detail[0] != '\0';
	bool has_hint = is_whole && record->hint[0] != '\0';

	snprintf(text, size, "%s%s%s%s%s", record->message, has_detail ? "  DETAIL: " : "",
			 has_detail ? record->detail : "", has_hint ? "  HINT: " : "",
			 has_hint ? record->hint : "");
}

/* The value of a field as text; false: we have none of that name. */
static bool
field_text(const json_t *section, const LogRecord *record, const char *name, bool is_whole,
		   char *text, size_t size)
{
	if (strcmp(name, "asctime") == 0)
		write_time(section, record->wall_ms, text, size);
	else if (strcmp(name, "levelname") == 0)
		snprintf(text, size, "%s", level_name(record->level));
	else if (strcmp(name, "levelno") == 0)
		snprintf(text, size, "%d", ((int) record->level + 1) * 10);
	else if (strcmp(name, "message") == 0)
		write_message(record, is_whole, text, size);
	else if (strcmp(name, "process") == 0)
		snprintf(text, size, "%d", (int) getpid());
	else if (strcmp(name, "name") == 0 || strcmp(name, "processName") == 0)
		snprintf(text, size, PROGRAM);
	else if (strcmp(name, "threadName") == 0)
		snprintf(text, size, "MainThread");
	else if (strcmp(name, "created") == 0)
		snprintf(text, size, "%.3f", (double) record->wall_ms / 1000);
	else if (strcmp(name, "msecs") == 0)
		snprintf(text, size, "%d", (int) (record->wall_ms % 1000));
	else
	{
		snprintf(text, size, "-");
		return false;
	}
	return true;
}

/* Read a conversion; returns what follows it, NULL: it is none. */
static const char *
read_conversion(const char *at, Conversion *conversion)
{
	*conversion = (Conversion){ .precision = -1 };
	for (; *at != '\0' && strchr("-0 +#", *at) != NULL; at++)
	{
		conversion->is_left |= *at == '-';
		conversion->has_zeros |= *at == '0';
	}
	for (; isdigit((unsigned char) *at); at++)
		if (conversion->width < WIDTH_MAX)
			conversion->width = conversion->width * 10 + (*at - '0');
	if (*at == '.')
	{
		conversion->precision = 0;
		for (at++; isdigit((unsigned char) *at); at++)
			if (conversion->precision < WIDTH_MAX)
				conversion->precision = conversion->precision * 10 + (*at - '0');
	}
	conversion->type = *at;
	return *at != '\0' && strchr("sdifr", *at) != NULL ? at + 1 : NULL;
}

static void
put(char *line, size_t size, size_t *used, const char *text, size_t length)
{
	if (length > size - 1 - *used)
		length = size - 1 - *used;
	memcpy(line + *used, text, length);
	*used += length;
	line[*used] = '\0';
}

static void
put_converted(char *line, size_t size, size_t *used, const Conversion *conversion, char *text,
			  size_t text_size)
{
	bool is_number = strchr("dif", conversion->type) != NULL;
	size_t length;

	if (conversion->type == 'd' || conversion->type == 'i')
		text[strcspn(text, ".")] = '\0';
	else if (conversion->type == 'f')
		snprintf(text, text_size, "%.*f", conversion->precision < 0 ? 6 : conversion->precision,
				 strtod(text, NULL));
	else if (conversion->precision >= 0 && (size_t) conversion->precision < strlen(text))
		text[conversion->precision] = '\0';
	length = strlen(text);
	if (conversion->is_left)
		put(line, size, used, text, length);
	for (size_t i = length; i < (size_t) conversion->width; i++)
		put(line, size, used,
			conversion->has_zeros && is_number && !conversion->is_left ? "0" : " ", 1);
	if (!conversion->is_left)
		put(line, size, used, text, length);
}

/* "%(name)": copy the name; returns what follows, NULL: it is none. */
static const char *
read_name(const char *at, char name[32])
{
	size_t length;

	if (at[0] != '%' || at[1] != '(')
		return NULL;
	length = strcspn(at + 2, ")");
	if (at[2 + length] != ')' || length >= 32)
		return NULL;
	memcpy(name, at + 2, length);
	name[length] = '\0';
	return at + 3 + length;
}

static size_t
write_plain(const json_t *section, const LogRecord *record, char *line, size_t size)
{
	const char *at = json_string_value(json_object_get(section, "format"));
	size_t used = 0;

	line[0] = '\0';
	if (at != NULL && at[0] == '\0')
		at = "%(message)s"; /* as in Python's logging.Formatter */
	for (at = at != NULL ? at : DEFAULT_FORMAT; *at != '\0';)
	{
		char name[32];
		char text[LOG_LINE_MAX];
		Conversion conversion;
		const char *next = read_name(at, name);

		if (next != NULL)
			next = read_conversion(next, &conversion);
		if (next != NULL)
		{
			field_text(section, record, name, true, text, sizeof(text));
			put_converted(line, size, &used, &conversion, text, sizeof(text));
			at = next;
			continue;
		}
		if (at[0] == '%' && at[1] == '%')
			at++;
		put(line, size, &used, at, 1);
		at++;
	}
	return used;
}

static void
add_field(json_t *object, const json_t *section, const LogRecord *record, const char *name,
		  const char *key)
{
	char text[LOG_LINE_MAX];
	bool is_known = field_text(section, record, name, false, text, sizeof(text));
	bool is_number = strcmp(name, "levelno") == 0 || strcmp(name, "process") == 0 ||
					 strcmp(name, "created") == 0 || strcmp(name, "msecs") == 0;

	json_object_set_new(object, key,
						!is_known	? json_null()
						: is_number ? json_loads(text, JSON_DECODE_ANY, NULL)
									: cluster_json_text(text));
}

/* All names in a format for plain lines. */
static void
add_named_fields(json_t *object, const json_t *section, const LogRecord *record, const char *format)
{
	char name[32];

	for (const char *at = strchr(format, '%'); at != NULL; at = strchr(at + 1, '%'))
		if (read_name(at, name) != NULL)
			add_field(object, section, record, name, name);
}

static json_t *
make_object(const json_t *section, const LogRecord *record)
{
	json_t *object = json_object();
	json_t *format = json_object_get(section, "format");
	json_t *item;
	json_t *value;
	const char *key;
	size_t i;

	if (json_is_array(format))
	{
		json_array_foreach(format, i, item)
		{
			if (json_is_string(item))
				add_field(object, section, record, json_string_value(item),
						  json_string_value(item));
			json_object_foreach(item, key, value)
				add_field(object, section, record, key,
						  json_is_string(value) ? json_string_value(value) : key);
		}
	}
	else
		add_named_fields(object, section, record,
						 json_is_string(format) ? json_string_value(format) : DEFAULT_FORMAT);
	if (record->detail[0] != '\0')
		json_object_set_new(object, "detail", cluster_json_text(record->detail));
	if (record->hint[0] != '\0')
		json_object_set_new(object, "hint", cluster_json_text(record->hint));
	json_object_foreach(json_object_get(section, "static_fields"), key, value)
		json_object_set(object, key, value);
	return object;
}

/* An object for each record.  What does not fit into a line is left out, the least important first. */
static size_t
write_json(const json_t *section, const LogRecord *record, char *line, size_t size)
{
	static const char *const dispensable[] = { "", "detail", "hint", "message" };
	json_t *object = make_object(section, record);
	size_t used = 0;

	line[0] = '\0';
	for (size_t i = 0; i < sizeof(dispensable) / sizeof(dispensable[0]) && used == 0; i++)
	{
		char *text;

		json_object_del(object, dispensable[i]);
		text = json_dumps(object, JSON_COMPACT);
		if (text != NULL && strlen(text) < size)
			put(line, size, &used, text, strlen(text));
		free(text);
	}
	json_decref(object);
	return used;
}

size_t
log_style_write(const json_t *section, const LogRecord *record, char *line, size_t size)
{
	const char *type = json_string_value(json_object_get(section, "type"));
	size_t used = type != NULL && ascii_is_same(type, "json")
					  ? write_json(section, record, line, size - 1)
					  : write_plain(section, record, line, size - 1);

	line[used] = '\n';
	line[used + 1] = '\0';
	return used + 1;
}
