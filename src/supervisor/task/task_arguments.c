/*-------------------------------------------------------------------------
 *
 * task_arguments.c
 *      The arguments of replica methods and bootstrap methods.
 *
 * Scripts are written for Patroni, so they get its arguments in its order
 * (patroni/postgresql/bootstrap.py, create_replica() and _custom_bootstrap()),
 * with values spelled as Python prints them: True, None, 1.0, ['a', 'b'].
 *
 *-------------------------------------------------------------------------
 */
#include "supervisor/task/task_work.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "config/config_internal.h"

static void
put_quoted(FILE *file, const char *text)
{
	char quote = strchr(text, '\'') != NULL && strchr(text, '"') == NULL ? '"' : '\'';

	fputc(quote, file);
	for (; *text != '\0'; text++)
	{
		if (*text == '\\' || *text == quote || *text == '\n')
			fputc('\\', file);
		fputc(*text == '\n' ? 'n' : *text, file);
	}
	fputc(quote, file);
}

/* The YAML and JSON parsers limit the depth of the recursion. */
static void
put_value(FILE *file, const json_t *value) /* NOLINT(misc-no-recursion) */
{
	const char *separator = "";
	char number[64];
	const char *key;
	json_t *item;
	size_t index;

	if (json_is_string(value))
		put_quoted(file, json_string_value(value));
	else if (json_is_boolean(value))
		fputs(json_is_true(value) ? "True" : "False", file);
	else if (json_is_number(value) && value_to_text(value, number, sizeof(number)))
		fprintf(file, "%s%s", number,
				json_is_real(value) && strpbrk(number, ".e") == NULL ? ".0" : "");
	else if (json_is_array(value))
	{
		fputc('[', file);
		json_array_foreach((json_t *) value, index, item)
		{
			fputs(index > 0 ? ", " : "", file);
			put_value(file, item);
		}
		fputc(']', file);
	}
	else if (json_is_object(value))
	{
		fputc('{', file);
		json_object_foreach((json_t *) value, key, item)
		{
			fputs(separator, file);
			put_quoted(file, key);
			fputs(": ", file);
			put_value(file, item);
			separator = ", ";
		}
		fputc('}', file);
	}
	else
		fputs("None", file);
}

/*
 * Append "--key=value" to work->words for each key of the map "options" (NULL
 * is an empty one) that is not in the NULL-terminated list "skipped".  False:
 * there are too many, or no memory.
 */
bool
tool_options(TaskWork *work, const json_t *options, const char *const *skipped, Error *error)
{
	const char *key;
	json_t *value;

	json_object_foreach((json_t *) options, key, value)
	{
		char *text = NULL;
		size_t length = 0;
		FILE *file;
		bool ok;

		if (word_index(skipped, key) >= 0)
			continue;
		file = open_memstream(&text, &length);
		if (file == NULL)
			return error_set(error, "out of memory");
		if (json_is_string(value))
			fputs(json_string_value(value), file);
		else
			put_value(file, value);
		ok = fclose(file) == 0 && tool_word(work, "--%s=%s", key, text);
		free(text);
		if (!ok)
			return error_set(error, "cannot pass \"%s\": a command has at most %d arguments", key,
							 TASK_WORDS_MAX - 2);
	}
	return true;
}
