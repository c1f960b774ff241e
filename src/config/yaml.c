/*-------------------------------------------------------------------------
 *
 * yaml.c
 *      YAML text to a JSON document, with the place of every key and value.
 *
 * Reads what PyYAML's safe_load reads, because that is what reads the same
 * files on Patroni's nodes: YAML 1.1 scalars (on, off, 0644, 0x1f, 1_000,
 * 1:30, ~), anchors, aliases and merge keys.  What JSON cannot hold (dates,
 * infinities, integers beyond 64 bits) stays text.
 *
 * Invariants:
 *  (1) Depth, number of nodes and size are bounded; an alias counts as many
 *      levels, nodes and bytes as it stands for.
 *  (2) No NUL byte gets into a value, and none that is not UTF-8.
 *-------------------------------------------------------------------------
 */
#include "config/config_internal.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#define YAML_ANCHORS_MAX 256

/* Neither tag nor alias is shown: it may be a password that lacks its quotes. */
#define TAG_UNKNOWN \
	"\"!\" begins a tag, which is unknown; if the value begins with \"!\", put it in quotes"

typedef struct Anchor
{
	char *name;
	json_t *value; /* NULL while it is being read */
	YamlSize size; /* of the value; until it is read, the total before it */
} Anchor;

typedef struct Reader
{
	yaml_parser_t parser;
	const char *name;
	const char *text; /* UTF-8 */
	size_t length;
	Places *places;
	int source;
	ConfigProblems *problems;
	YamlSize *total;
	char path[CONFIG_PATH_MAX];
	Anchor anchors[YAML_ANCHORS_MAX];
	int n_anchors;
	int depth;
	yaml_mark_t key_mark; /* of the key whose value is read */
	bool has_key;
} Reader;

static json_t *read_node(Reader *reader, yaml_event_t *event);

/* Add a problem at a mark; returns NULL so that callers can return it. */
static void *PRINTF_LIKE(4, 5)
    fail(Reader *reader, bool is_error, yaml_mark_t mark, const char *format, ...)
{
	char place[SETTINGS_PATH_MAX + 64];
	char key[CONFIG_PATH_MAX];
	char text[400];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	snprintf(place, sizeof(place), "%s:%d:%d", reader->name, (int) mark.line + 1,
	         (int) mark.column + 1);
	path_show(reader->path, key, sizeof(key));
	problem_at(reader->problems, is_error, place, key, "%s", text);
	return NULL;
}

/*
 * Where the mistake is: what is being scanned begins at the context's mark, and
 * the other one is where it turned out not to end (libyaml, scanner.c).
 */
static yaml_mark_t
problem_place(const yaml_parser_t *parser)
{
	return parser->error == YAML_SCANNER_ERROR && parser->context != NULL &&
	               strcmp(parser->problem, "found a tab character that violates indentation") != 0
	           ? parser->context_mark
	           : parser->problem_mark;
}

/* The place of a byte that cannot be read; the parser's mark is that of the last token. */
static yaml_mark_t
byte_place(const Reader *reader, size_t offset)
{
	yaml_mark_t mark = { 0, 0, 0 };

	for (size_t i = 0; i < offset && i < reader->length; i++)
	{
		if (reader->text[i] == '\n')
			mark.line++, mark.column = 0;
		else if (((unsigned char) reader->text[i] & 0xc0) != 0x80)
			mark.column++;
	}
	return mark;
}

static bool
next_event(Reader *reader, yaml_event_t *event)
{
	yaml_parser_t *parser = &reader->parser;
	const char *problem;
	yaml_mark_t mark;
	char hint[300];

	if (yaml_parser_parse(parser, event))
		return true;
	problem = parser->problem != NULL ? parser->problem : "unknown problem";
	if (parser->error == YAML_READER_ERROR)
	{
		mark = byte_place(reader, parser->problem_offset);
		if (memchr(reader->text, '\0', reader->length) != NULL)
			fail(reader, true, mark,
			     "the file is not UTF-8 but perhaps UTF-16 without a byte order mark; save it as UTF-8");
		else if (strcmp(problem, "control characters are not allowed") == 0)
			fail(reader, true, mark, "there is a control character; remove it");
		else
			fail(reader, true, mark, "a character is not UTF-8; save the file as UTF-8");
	}
	else if (parser->error == YAML_MEMORY_ERROR)
		fail(reader, true, parser->problem_mark, "out of memory");
	else
	{
		mark = problem_place(parser);
		/* a text without "key: " was the whole document */
		if (strcmp(problem, "did not find expected <document start>") == 0)
			mark.line = text_line_before(reader->text, mark.line), mark.column = 0;
		/* "key = value" is read as a string, and fails only at the key that follows */
		if (!text_is_assignment(reader->text, mark.line) &&
		       text_is_assignment(reader->text, text_line_before(reader->text, mark.line)))
			mark.line = text_line_before(reader->text, mark.line), mark.column = 0;
		text_explain(reader->text, mark.line, mark.column, hint, sizeof(hint));
		if (hint[0] != '\0')
			fail(reader, true, mark, "cannot read the YAML: %s", hint);
		else
			fail(reader, true, mark, "cannot read the YAML: %s%s%s", problem,
			     parser->context ? " " : "", parser->context ? parser->context : "");
	}
	memset(event, 0, sizeof(*event));
	return false;
}

static bool
count_node(Reader *reader, yaml_mark_t mark, int n)
{
	if (n > CONFIG_NODES_MAX - reader->total->n_nodes)
	{
		fail(reader, true, mark,
		     "the configuration has more than %d values (aliases count each time)",
		     CONFIG_NODES_MAX);
		return false;
	}
	reader->total->n_nodes += n;
	return true;
}

static bool
count_bytes(Reader *reader, yaml_mark_t mark, size_t n)
{
	if (n > (size_t) CONFIG_EXPANDED_MAX - reader->total->n_bytes)
	{
		fail(reader, true, mark,
		     "the keys and values have more than %d bytes (aliases count each time)",
		     CONFIG_EXPANDED_MAX);
		return false;
	}
	reader->total->n_bytes += n;
	return true;
}

/* Only digits of a base and underscores, at least one digit? */
static bool
is_digits(const char *text, size_t length, const char *digits)
{
	bool has_digit = false;

	for (size_t i = 0; i < length; i++)
	{
		if (text[i] == '_')
			continue;
		if (strchr(digits, text[i]) == NULL)
			return false;
		has_digit = true;
	}
	return has_digit;
}

/* YAML 1.1 integers: binary, octal, hex, decimal, sexagesimal. */
static bool
plain_integer(const char *text, int64_t *result)
{
	bool negative = *text == '-';
	const char *p = text + (*text == '-' || *text == '+');
	size_t length = strlen(p);
	char digits[80];
	size_t n = 0;
	int base = 10;
	unsigned long long value = 0;

	if (length == 0 || length >= sizeof(digits) || *p == '_')
		return false;
	if (p[0] == '0' && p[1] == 'b' && is_digits(p + 2, length - 2, "01"))
		base = 2, p += 2;
	else if (p[0] == '0' && p[1] == 'x' && is_digits(p + 2, length - 2, "0123456789abcdefABCDEF"))
		base = 16, p += 2;
	else if (p[0] == '0' && length > 1 && is_digits(p + 1, length - 1, "01234567"))
		base = 8, p += 1;
	else if ((p[0] == '0' && length == 1) ||
	         (p[0] >= '1' && p[0] <= '9' && is_digits(p, length, "0123456789")))
		base = 10;
	else if (p[0] >= '1' && p[0] <= '9' && strchr(p, ':') != NULL)
		base = 60;
	else
		return false;
	for (const char *c = p; *c != '\0'; c++)
		if (*c != '_')
			digits[n++] = *c;
	digits[n] = '\0';
	errno = 0;
	if (base == 60)
	{
		char *rest = NULL;
		int part_index = 0;

		if (digits[n - 1] == ':' || strstr(digits, "::") != NULL)
			return false;
		for (char *part = strtok_r(digits, ":", &rest); part != NULL;
		     part = strtok_r(NULL, ":", &rest), part_index++)
		{
			if (strspn(part, "0123456789") != strlen(part) || strlen(part) > 9 ||
			    (part_index > 0 && atoi(part) > 59))
				return false;
			if (value > (unsigned long long) INT64_MAX / 60 - 1)
				return false;
			value = value * 60 + (unsigned long long) atoi(part);
		}
	}
	else
		value = strtoull(digits, NULL, base);
	if (errno == ERANGE || value > (unsigned long long) INT64_MAX)
		return false;
	*result = negative ? -(int64_t) value : (int64_t) value;
	return true;
}

/* YAML 1.1 floats need a point: 1.5, .5, 1.5e+3. */
static bool
plain_real(const char *text, double *result)
{
	const char *p = text + (*text == '-' || *text == '+');
	char digits[80];
	size_t n = 0;
	bool has_point = false;
	char *end;

	if (strlen(text) >= sizeof(digits) || !(isdigit((unsigned char) *p) || *p == '.'))
		return false;
	if (*p == '.' && (p != text || !isdigit((unsigned char) p[1])))
		return false;
	for (p = text; *p != '\0'; p++)
	{
		if (*p == '_')
			continue;
		if (*p == '.')
		{
			if (has_point)
				return false;
			has_point = true;
		}
		else if (*p == 'e' || *p == 'E')
		{
			if (!has_point || (p[1] != '+' && p[1] != '-'))
				return false;
		}
		else if (strchr("+-0123456789", *p) == NULL)
			return false;
		digits[n++] = *p;
	}
	digits[n] = '\0';
	if (!has_point)
		return false;
	*result = strtod(digits, &end);
	return *end == '\0' && isfinite(*result);
}

/* What a plain scalar means. */
static json_t *
plain_value(const char *text)
{
	static const char *const truths[] = { "yes",  "Yes", "YES", "true", "True",
		                                  "TRUE", "on",  "On",  "ON",   NULL };
	static const char *const lies[] = { "no",    "No",  "NO",  "false", "False",
		                                "FALSE", "off", "Off", "OFF",   NULL };
	static const char *const nothings[] = { "", "~", "null", "Null", "NULL", NULL };
	int64_t integer;
	double real;

	if (word_index(nothings, text) >= 0)
		return json_null();
	if (word_index(truths, text) >= 0)
		return json_true();
	if (word_index(lies, text) >= 0)
		return json_false();
	if (plain_integer(text, &integer))
		return json_integer(integer);
	if (plain_real(text, &real))
		return json_real(real);
	return json_string(text);
}

/* Is the value meant as it is typed, whatever it looks like? */
static bool
is_literal(const char *key)
{
	static const char *const names[] = { "username", "name", "scope", "namespace", "database", NULL };

	return word_index(names, key) >= 0 || text_is_secret(key);
}

/* Warn where a value is probably not what was meant.  No message shows it. */
static void
warn_of_scalar(Reader *reader, const yaml_event_t *event, const json_t *value)
{
	const char *text = (const char *) event->data.scalar.value;
	const char *step = strrchr(reader->path, CONFIG_SEP);
	const char *key = step != NULL ? step + 1 : reader->path;
	yaml_mark_t mark = event->start_mark;
	char read[80];

	if (strstr(text, "{{") != NULL && strstr(text, "}}") != NULL)
		fail(reader, false, mark, "the value looks like a template that was not filled in");
	if (event->data.scalar.style != YAML_PLAIN_SCALAR_STYLE)
		return;
	if (text_has_odd_quote(text))
		fail(reader, false, mark,
		     "the value begins with a typographic quote, which becomes part of the value; use \" or '");
	else if (text_has_odd_blank(text))
		fail(reader, false, mark, "the value contains a no-break space; replace it with a space");
	if (text[0] == '\0' && event->data.scalar.anchor != NULL)
		fail(reader, false, mark,
		     "the value is empty, as \"&\" begins an anchor; put it in quotes if that is not intended");
	else if (text_is_secret(key) &&
	         text_is_cut_by_comment(reader->text, event->end_mark.line, event->end_mark.column))
		fail(reader, false, mark,
		     "the value ends before \"#\", which begins a comment; put it in quotes if that is not intended");
	else if (json_is_number(value) && is_literal(key) &&
	         (!value_to_text(value, read, sizeof(read)) || strcmp(read, text) != 0))
		fail(reader, false, mark,
		     "the value is read as a number, which changes its digits; put it in "
		     "quotes");
}

static json_t *
read_scalar(Reader *reader, const yaml_event_t *event)
{
	const char *text = (const char *) event->data.scalar.value;
	const char *tag = (const char *) event->data.scalar.tag;
	json_t *value;
	int64_t integer;
	bool truth;
	double real;

	if (memchr(text, '\0', event->data.scalar.length) != NULL)
		return fail(reader, true, event->start_mark, "a value cannot contain a NUL byte");
	if (tag == NULL && event->data.scalar.plain_implicit)
		value = plain_value(text);
	else if (tag == NULL || strcmp(tag, "!") == 0 || strcmp(tag, YAML_STR_TAG) == 0)
		value = json_string(text);
	else if (strcmp(tag, YAML_NULL_TAG) == 0)
		value = json_null();
	else if (strcmp(tag, YAML_BOOL_TAG) == 0 && text_to_bool(text, &truth))
		value = json_boolean(truth);
	else if (strcmp(tag, YAML_INT_TAG) == 0 && plain_integer(text, &integer))
		value = json_integer(integer);
	else if (strcmp(tag, YAML_FLOAT_TAG) == 0 && text_to_real(text, NULL, &real))
		value = json_real(real);
	else
		return fail(reader, true, event->start_mark, TAG_UNKNOWN);
	if (value == NULL)
		return fail(reader, true, event->start_mark, "the value is not valid UTF-8");
	warn_of_scalar(reader, event, value);
	return value;
}

static bool
tag_is(const yaml_char_t *tag, const char *expected)
{
	return tag == NULL || strcmp((const char *) tag, expected) == 0 ||
	       strcmp((const char *) tag, "!") == 0;
}

/* Begin an anchor; returns its index, -1 for none, -2 after an error. */
static int
anchor_begin(Reader *reader, const yaml_char_t *name, yaml_mark_t mark)
{
	Anchor *anchor;

	if (name == NULL)
		return -1;
	if (reader->n_anchors == YAML_ANCHORS_MAX)
	{
		fail(reader, true, mark, "more than %d anchors", YAML_ANCHORS_MAX);
		return -2;
	}
	anchor = &reader->anchors[reader->n_anchors];
	anchor->name = strdup((const char *) name);
	if (anchor->name == NULL)
		return -2;
	anchor->value = NULL;
	anchor->size = *reader->total;
	return reader->n_anchors++;
}

static void
anchor_end(Reader *reader, int anchor_index, json_t *value)
{
	Anchor *anchor;

	if (anchor_index < 0)
		return;
	anchor = &reader->anchors[anchor_index];
	anchor->value = json_deep_copy(value);
	anchor->size.n_nodes = reader->total->n_nodes - anchor->size.n_nodes + 1;
	anchor->size.n_bytes = reader->total->n_bytes - anchor->size.n_bytes;
}

static json_t *
read_alias(Reader *reader, const yaml_event_t *event)
{
	const char *name = (const char *) event->data.alias.anchor;

	/* The latest anchor of a name is meant. */
	for (int i = reader->n_anchors - 1; i >= 0; i--)
	{
		const Anchor *anchor = &reader->anchors[i];

		if (strcmp(anchor->name, name) != 0)
			continue;
		if (anchor->value == NULL)
			return fail(reader, true, event->start_mark, "an alias is used inside its own anchor");
		if (!count_node(reader, event->start_mark, anchor->size.n_nodes) ||
		    !count_bytes(reader, event->start_mark, anchor->size.n_bytes))
			return NULL;
		if (reader->depth - 1 + value_depth(anchor->value) > CONFIG_DEPTH_MAX)
			return fail(reader, true, event->start_mark, "values are nested deeper than %d levels",
			            CONFIG_DEPTH_MAX);
		return json_deep_copy(anchor->value);
	}
	return fail(reader, true, event->start_mark,
	            "\"*\" begins an alias, which has no anchor; if the value begins with \"*\", put it in "
	            "quotes");
}

static json_t *
read_sequence(Reader *reader)
{
	json_t *list = json_array();
	size_t used = strlen(reader->path);
	yaml_event_t event;

	while (list != NULL)
	{
		json_t *item;
		char step[24];

		if (!next_event(reader, &event))
			break;
		if (event.type == YAML_SEQUENCE_END_EVENT)
		{
			yaml_event_delete(&event);
			return list;
		}
		snprintf(step, sizeof(step), "%zu", json_array_size(list));
		if (!path_append(reader->path, sizeof(reader->path), step))
		{
			fail(reader, true, event.start_mark, "the value is nested too deep");
			yaml_event_delete(&event);
			break;
		}
		reader->has_key = false;
		item = read_node(reader, &event);
		yaml_event_delete(&event);
		reader->path[used] = '\0';
		if (item == NULL || json_array_append_new(list, item) != 0)
			break;
	}
	json_decref(list);
	return NULL;
}

/* The keys of a merge key that are not there yet, and where they came from. */
static bool
merge_over(Reader *reader, json_t *merged, const json_t *from, yaml_mark_t mark)
{
	const char *key;
	json_t *value;

	if (!json_is_object(from))
	{
		fail(reader, true, mark, "a merge key \"<<\" needs a map or a list of maps");
		return false;
	}
	json_object_foreach((json_t *) from, key, value)
	{
		size_t used = strlen(reader->path);

		if (json_object_get(merged, key) != NULL)
			continue;
		if (json_object_set(merged, key, value) != 0)
			return false;
		if (path_append(reader->path, sizeof(reader->path), key))
		{
			bool ok =
			    places_add(reader->places, reader->path, reader->source, (int) mark.line + 1,
			               (int) mark.column + 1, (int) mark.line + 1, (int) mark.column + 1, true);

			reader->path[used] = '\0';
			if (!ok)
				return false;
		}
	}
	return true;
}

static bool
merge_key(Reader *reader, json_t *merged, const json_t *value, yaml_mark_t mark)
{
	json_t *one = json_pack("{}");
	size_t item_index;
	json_t *item;
	bool ok = one != NULL;

	/* Of a list the first map wins, of several merge keys the last one. */
	if (!json_is_array(value))
		ok = ok && merge_over(reader, one, value, mark);
	else
		json_array_foreach((json_t *) value, item_index, item) ok =
		    ok && merge_over(reader, one, item, mark);
	ok = ok && json_object_update(merged, one) == 0;
	json_decref(one);
	return ok;
}

/* One "key: value"; the key's event has been read.  False after an error. */
static bool
read_pair(Reader *reader, json_t *map, json_t *merged, const yaml_event_t *key_event)
{
	size_t used = strlen(reader->path);
	const char *key = (const char *) key_event->data.scalar.value;
	yaml_mark_t mark = key_event->start_mark;
	yaml_event_t event;
	char hint[300];
	json_t *value;
	bool is_merge;
	bool ok;

	if (key_event->type != YAML_SCALAR_EVENT)
	{
		text_explain(reader->text, mark.line, mark.column, hint, sizeof(hint));
		fail(reader, true, mark, "a key must be a plain string%s%s", hint[0] != '\0' ? ": " : "", hint);
		return false;
	}
	if (memchr(key, '\0', key_event->data.scalar.length) != NULL || strchr(key, CONFIG_SEP) != NULL)
	{
		fail(reader, true, mark, "a key cannot contain control characters");
		return false;
	}
	if (!count_node(reader, mark, 1) || !count_bytes(reader, mark, key_event->data.scalar.length))
		return false;
	is_merge = key_event->data.scalar.plain_implicit && strcmp(key, "<<") == 0;
	if (!is_merge && !path_append(reader->path, sizeof(reader->path), key))
	{
		fail(reader, true, mark, "the key is too long or nested too deep");
		return false;
	}
	if (text_has_odd_blank(key) || text_has_odd_quote(key))
		fail(reader, false, mark,
		     "the key contains a no-break space or a typographic quote; type it again");
	if (!is_merge && json_object_get(map, key) != NULL)
		fail(reader, false, mark, "the key \"%.100s\" occurs twice, the last one wins", key);
	if (!next_event(reader, &event))
		return false;
	reader->key_mark = mark;
	reader->has_key = !is_merge;
	value = read_node(reader, &event);
	mark = event.start_mark;
	yaml_event_delete(&event);
	reader->path[used] = '\0';
	if (value == NULL)
		return false;
	if (!is_merge)
		return json_object_set_new(map, key, value) == 0;
	ok = merge_key(reader, merged, value, mark);
	json_decref(value);
	return ok;
}

static json_t *
read_mapping(Reader *reader)
{
	json_t *map = json_pack("{}");
	json_t *merged = json_pack("{}");
	const char *key;
	json_t *value;
	yaml_event_t event;

	while (map != NULL && merged != NULL)
	{
		bool ok;

		if (!next_event(reader, &event))
			break;
		if (event.type == YAML_MAPPING_END_EVENT)
		{
			yaml_event_delete(&event);
			/* What is written out wins over what a merge key brings. */
			json_object_foreach(merged, key, value) if (json_object_get(map, key) == NULL)
			    json_object_set(map, key, value);
			json_decref(merged);
			return map;
		}
		ok = read_pair(reader, map, merged, &event);
		yaml_event_delete(&event);
		if (!ok)
			break;
	}
	json_decref(map);
	json_decref(merged);
	return NULL;
}

/* Any value, of whose events the first has been read. */
static json_t *
read_node(Reader *reader, yaml_event_t *event)
{
	yaml_mark_t mark = event->start_mark;
	json_t *value = NULL;
	int anchor_index = -1;
	bool has_key = reader->has_key;

	reader->has_key = false;
	if (!count_node(reader, mark, 1))
		return NULL;
	if (!places_add(reader->places, reader->path, reader->source,
	                has_key ? (int) reader->key_mark.line + 1 : 0,
	                has_key ? (int) reader->key_mark.column + 1 : 0, (int) mark.line + 1,
	                (int) mark.column + 1, event->type != YAML_MAPPING_START_EVENT))
		return NULL;
	if (reader->depth >= CONFIG_DEPTH_MAX)
		return fail(reader, true, mark, "values are nested deeper than %d levels",
		            CONFIG_DEPTH_MAX);
	reader->depth++;
	switch (event->type)
	{
		case YAML_SCALAR_EVENT:
			anchor_index = anchor_begin(reader, event->data.scalar.anchor, mark);
			if (anchor_index != -2 && count_bytes(reader, mark, event->data.scalar.length))
				value = read_scalar(reader, event);
			break;
		case YAML_ALIAS_EVENT:
			value = read_alias(reader, event);
			break;
		case YAML_SEQUENCE_START_EVENT:
			if (!tag_is(event->data.sequence_start.tag, YAML_SEQ_TAG))
				fail(reader, true, mark, TAG_UNKNOWN);
			else
			{
				anchor_index = anchor_begin(reader, event->data.sequence_start.anchor, mark);
				if (anchor_index != -2)
					value = read_sequence(reader);
			}
			break;
		case YAML_MAPPING_START_EVENT:
			if (!tag_is(event->data.mapping_start.tag, YAML_MAP_TAG))
				fail(reader, true, mark, TAG_UNKNOWN);
			else
			{
				anchor_index = anchor_begin(reader, event->data.mapping_start.anchor, mark);
				if (anchor_index != -2)
					value = read_mapping(reader);
			}
			break;
		default:
			fail(reader, true, mark, "cannot read the YAML: a value is missing");
			break;
	}
	reader->depth--;
	if (value != NULL)
		anchor_end(reader, anchor_index, value);
	return value;
}

/* The stream: at most one document.  An empty one gives null. */
static json_t *
read_stream(Reader *reader)
{
	json_t *value = NULL;
	bool is_done = false;
	yaml_event_t event;

	while (!is_done)
	{
		if (!next_event(reader, &event))
			break;
		switch (event.type)
		{
			case YAML_STREAM_START_EVENT:
			case YAML_DOCUMENT_END_EVENT:
				break;
			case YAML_DOCUMENT_START_EVENT:
				if (value != NULL)
				{
					fail(reader, true, event.start_mark,
					     "a second document begins, but only one is expected");
					yaml_event_delete(&event);
					json_decref(value);
					return NULL;
				}
				break;
			case YAML_STREAM_END_EVENT:
				yaml_event_delete(&event);
				return value != NULL ? value : json_null();
			default:
				value = read_node(reader, &event);
				is_done = value == NULL;
				break;
		}
		yaml_event_delete(&event);
	}
	json_decref(value);
	return NULL;
}

/*
 * JSON escapes a character beyond U+FFFF as two surrogates, which libyaml refuses.  If the text is
 * JSON, where every backslash begins an escape, rewrite them in place.  Returns the new length.
 */
static size_t
join_surrogates(char *text, size_t length)
{
	bool has_any = strstr(text, "\\ud") != NULL || strstr(text, "\\uD") != NULL;
	json_t *document = has_any ? json_loadb(text, length, JSON_DECODE_ANY, NULL) : NULL;
	size_t used = 0;

	if (document == NULL)
		return length;
	json_decref(document);
	for (size_t i = 0; i < length;)
	{
		char pair[sizeof("\\ud83d\\ude00")] = "";
		unsigned high;
		unsigned low;

		if (text[i] == '\\' && length - i >= sizeof(pair))
			memcpy(pair, text + i, sizeof(pair) - 1);
		if (sscanf(pair, "\\u%4x\\u%4x", &high, &low) == 2 && high >= 0xd800 && high < 0xdc00)
		{
			used += (size_t) snprintf(text + used, sizeof(pair) - 1, "\\U%08X",
									  0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00));
			i += sizeof(pair) - 1;
			continue;
		}
		if (text[i] == '\\')
			text[used++] = text[i++];
		text[used++] = text[i++];
	}
	explicit_bzero(text + used, length - used);
	return used;
}

/*
 * Read one YAML document.  "name" is what problems call it; "root_path" is
 * the path of its value in the whole configuration ("" for a file).  Returns
 * a new reference (null for an empty text), or NULL after an error has been
 * listed.  *total counts over all documents of one configuration.
 */
json_t *
yaml_parse(const char *text, size_t length, const char *name, Places *places, const char *root_path,
           YamlSize *total, ConfigProblems *problems)
{
	Reader *reader = calloc(1, sizeof(*reader));
	char *utf8 = NULL;
	json_t *value = NULL;

	if (reader == NULL)
		return NULL;
	reader->name = name;
	reader->places = places;
	reader->problems = problems;
	reader->total = total;
	snprintf(reader->path, sizeof(reader->path), "%s", root_path);
	reader->source = places_add_source(places, name);
	if (length > CONFIG_FILE_SIZE_MAX)
		problem_at(problems, true, name, "", "the text is longer than %d bytes",
		           CONFIG_FILE_SIZE_MAX);
	else if (reader->source >= 0 && (utf8 = text_to_utf8(text, length, &reader->length)) != NULL &&
	         yaml_parser_initialize(&reader->parser))
	{
		reader->text = utf8;
		reader->length = join_surrogates(utf8, reader->length);
		yaml_parser_set_encoding(&reader->parser, YAML_UTF8_ENCODING);
		yaml_parser_set_input_string(&reader->parser, (const unsigned char *) utf8, reader->length);
		value = read_stream(reader);
		yaml_parser_delete(&reader->parser);
	}
	if (utf8 != NULL)
		explicit_bzero(utf8, reader->length);
	free(utf8);
	if (value == NULL && problems != NULL && problems->n_errors == 0)
		problem_at(problems, true, name, "", "could not read the configuration: out of memory");
	for (int i = 0; i < reader->n_anchors; i++)
	{
		free(reader->anchors[i].name);
		json_decref(reader->anchors[i].value);
	}
	free(reader);
	return value;
}

/*
 * Read any YAML text as a JSON value (null for an empty one).  A new
 * reference, or NULL after an error has been listed.
 */
json_t *
config_read_yaml(const char *text, size_t length, const char *name, ConfigProblems *problems)
{
	Places places = { 0 };
	YamlSize total = { 0 };
	json_t *value = yaml_parse(text, length, name, &places, "", &total, problems);

	places_free(&places);
	return value;
}
