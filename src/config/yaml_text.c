/*-------------------------------------------------------------------------
 *
 * yaml_text.c
 *      Configuration files as people and their editors save them: encodings,
 *      and what to type where YAML reads something else than was meant.
 *
 * Invariant: no message has a part of a value, which may be a password.  Only
 * what is typed for an address is shown with its quotes.
 *
 * Where libyaml reports an error is described in next_event() (yaml.c).
 *-------------------------------------------------------------------------
 */
#include "config/config_internal.h"

#include <stdlib.h>
#include <string.h>

/* Characters that look like others; UTF-8. */
static const char *const blanks[] = { "\xc2\xa0", "\xe2\x80\xaf", "\xe2\x80\x87", "\xe2\x80\x8b",
									  "\xef\xbb\xbf" };
static const char *const quotes[] = { "\xe2\x80\x9c", "\xe2\x80\x9d", "\xe2\x80\x9e",
									  "\xe2\x80\x98", "\xe2\x80\x99", "\xe2\x80\x9a" };

#define N_OF(array) (sizeof(array) / sizeof((array)[0]))

static const char *
find_any(const char *text, const char *const *wanted, size_t n_wanted)
{
	for (size_t i = 0; i < n_wanted; i++)
		if (strstr(text, wanted[i]) != NULL)
			return strstr(text, wanted[i]);
	return NULL;
}

/* Is there a blank in it that is none to YAML and to PostgreSQL? */
bool
text_has_odd_blank(const char *text)
{
	return find_any(text, blanks, N_OF(blanks)) != NULL;
}

/* Does it begin with a quote of a word processor? */
bool
text_has_odd_quote(const char *text)
{
	return find_any(text, quotes, N_OF(quotes)) == text;
}

/* --- encodings --- */

static size_t
put_utf8(char *to, unsigned c)
{
	if (c < 0x80)
	{
		to[0] = (char) c;
		return 1;
	}
	if (c < 0x800)
	{
		to[0] = (char) (0xc0 | c >> 6);
		to[1] = (char) (0x80 | (c & 0x3f));
		return 2;
	}
	if (c < 0x10000)
	{
		to[0] = (char) (0xe0 | c >> 12);
		to[1] = (char) (0x80 | (c >> 6 & 0x3f));
		to[2] = (char) (0x80 | (c & 0x3f));
		return 3;
	}
	to[0] = (char) (0xf0 | c >> 18);
	to[1] = (char) (0x80 | (c >> 12 & 0x3f));
	to[2] = (char) (0x80 | (c >> 6 & 0x3f));
	to[3] = (char) (0x80 | (c & 0x3f));
	return 4;
}

/* Half a pair of surrogates becomes U+FFFD. */
static size_t
from_utf16(const unsigned char *text, size_t length, bool is_big, char *to)
{
	size_t used = 0;

	for (size_t i = 0; i + 1 < length; i += 2)
	{
		unsigned c = is_big ? text[i] << 8 | text[i + 1] : text[i + 1] << 8 | text[i];

		if (c >= 0xd800 && c < 0xdc00 && i + 3 < length)
		{
			unsigned low = is_big ? text[i + 2] << 8 | text[i + 3] : text[i + 3] << 8 | text[i + 2];

			if (low >= 0xdc00 && low < 0xe000)
			{
				c = 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
				i += 2;
			}
		}
		used += put_utf8(to + used, c >= 0xd800 && c < 0xe000 ? 0xfffd : c);
	}
	return used;
}

/*
 * The text as UTF-8, NUL-terminated and malloc'ed: UTF-16 is known by its byte
 * order mark.  NULL without memory.  What is no UTF-8 stays as it is.
 */
char *
text_to_utf8(const char *text, size_t length, size_t *new_length)
{
	const unsigned char *bytes = (const unsigned char *) text;
	bool is_big = length >= 2 && bytes[0] == 0xfe && bytes[1] == 0xff;
	bool is_little = length >= 2 && bytes[0] == 0xff && bytes[1] == 0xfe;
	char *result = malloc(length * 2 + 1);

	if (result == NULL)
		return NULL;
	if (is_big || is_little)
		length = from_utf16(bytes + 2, length - 2, is_big, result);
	else
	{
		if (length >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0)
			text += 3, length -= 3;
		memcpy(result, text, length);
	}
	result[length] = '\0';
	*new_length = length;
	return result;
}

/* --- what to type --- */

/* The line with this number, from 0, without its end; lines end as libyaml has it. */
static void
line_copy(const char *text, size_t number, char *line, size_t size)
{
	size_t n = 0;

	while (number > 0 && *text != '\0')
	{
		text += strcspn(text, "\r\n");
		text += strncmp(text, "\r\n", 2) == 0 ? 2 : *text != '\0';
		number--;
	}
	while (text[n] != '\0' && text[n] != '\r' && text[n] != '\n' && n + 1 < size)
		n++;
	memcpy(line, text, n);
	line[n] = '\0';
}

/* The byte of a column, which counts characters. */
static const char *
column_find(const char *line, size_t column)
{
	while (*line != '\0' && column > 0)
	{
		do
			line++;
		while (((unsigned char) *line & 0xc0) == 0x80);
		column--;
	}
	return line;
}

/* For "listen: *:5432" the same with quotes: addresses are no secret. */
static void
add_example(const char *line, char *hint, size_t size)
{
	static const char *const keys[] = { "listen", "connect_address", "proxy_address" };
	const char *key = line + strspn(line, " -");
	size_t length = strcspn(key, ":");
	size_t used = strlen(hint);

	for (size_t i = 0; i < N_OF(keys); i++)
		if (strlen(keys[i]) == length && strncmp(key, keys[i], length) == 0 && key[length] == ':')
		{
			const char *value = key + length + 1 + strspn(key + length + 1, " ");

			length = strcspn(value, " \"'@");
			if (length > 0 && length < 100 && value[length] != '@')
				snprintf(hint + used, size - used, "; write %s: \"%.*s\"", keys[i], (int) length,
						 value);
			return;
		}
}

/* After "key:" there is no blank, and the line has no other value? */
static bool
lacks_blank(const char *line)
{
	const char *colon = strchr(line, ':');

	return colon != NULL && colon[1] != '\0' && strchr(" \t", colon[1]) == NULL &&
		   strstr(colon, ": ") == NULL;
}

/* Is the line with this number, from 0, written as in postgresql.conf? */
bool
text_is_assignment(const char *text, size_t line_number)
{
	char line[1024];
	const char *key;
	const char *end;

	line_copy(text, line_number, line, sizeof(line));
	key = line + strspn(line, " ");
	end = key + strspn(key, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.");
	return end > key && end[strspn(end, " ")] == '=';
}

/*
 * Why can the text not be read at this line and column (from 0)?  A cause and
 * what to type, or "" when nothing better is known than what libyaml says.
 */
void
text_explain(const char *text, size_t line_number, size_t column, char *hint, size_t size)
{
	char line[1024];
	const char *at;
	char before;

	line_copy(text, line_number, line, sizeof(line));
	at = column_find(line, column);
	before = at > line ? at[-1] : '\0';
	hint[0] = '\0';
	if (memchr(line, '\t', strspn(line, " \t")) != NULL)
		snprintf(hint, size, "a tab cannot indent a line; use spaces");
	else if (text_has_odd_blank(line))
		snprintf(hint, size, "the line contains a no-break space; replace it with a space");
	else if (strncmp(line, "```", 3) == 0)
		snprintf(hint, size, "the line is a Markdown code fence; remove it");
	else if (strstr(line, "{{") != NULL)
		snprintf(hint, size, "a template was not filled in: {{ ... }}");
	else if (text_is_assignment(text, line_number))
		snprintf(hint, size, HINT_OF_ASSIGNMENT);
	else if (*at == '"' || *at == '\'')
		snprintf(hint, size, "the closing quote (%c) is missing", *at);
	else if (before == '[' && *at == ':')
	{
		snprintf(hint, size,
				 "a value that begins with \"[\" and is not a list has to be in quotes");
		add_example(line, hint, size);
	}
	else if (*at != '\0' && strchr("*&!%@`|>,]}", *at) != NULL && column > 0)
	{
		snprintf(hint, size, "a value that begins with \"%c\" has to be in quotes", *at);
		add_example(line, hint, size);
	}
	else if (before == '"' || before == '\'' || strchr(line, '\'') != NULL ||
			 strchr(line, '"') != NULL)
		snprintf(hint, size,
				 "a quote ends the value before the end of the line; between '...' write it twice");
	else if (lacks_blank(line))
		snprintf(hint, size, "a space is missing after \":\"");
	else if (*at == ':')
		snprintf(hint, size,
				 "a value with \": \" in it has to be in quotes, and keys of one map begin in one "
				 "column");
	else if (column > 0 && strspn(line, " ") == column)
		snprintf(hint, size, "the keys of one map have to begin in the same column");
}

/* The last line before this one that is neither empty nor a comment. */
size_t
text_line_before(const char *text, size_t line_number)
{
	char line[1024];

	for (size_t before = line_number; before > 0; before--)
	{
		line_copy(text, before - 1, line, sizeof(line));
		if (strchr("#", line[strspn(line, " \t")]) == NULL)
			return before - 1;
	}
	return line_number;
}

/*
 * Does a comment begin where a value may go on: "password: #x", "a #x"?  The
 * value, not in quotes, ends at this line and column.
 */
bool
text_is_cut_by_comment(const char *text, size_t line_number, size_t column)
{
	char line[1024];
	const char *at;

	line_copy(text, line_number, line, sizeof(line));
	at = column_find(line, column);
	at += strspn(at, " \t:");
	return at[0] == '#' && at[1] != '\0' && strchr(" \t#", at[1]) == NULL;
}
