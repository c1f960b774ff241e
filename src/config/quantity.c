/*-------------------------------------------------------------------------
 *
 * quantity.c
 *      Times and sizes as people write them: "4g", "4 GiB", "30 days", "1h 30min".
 *
 * They are translated to the units of the PostgreSQL manual, "Parameter Names and Values", which
 * values.c reads.  As there, all sizes are multiples of 1024.
 *-------------------------------------------------------------------------
 */
#include "config/quantity.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/ascii.h"
#include "config/config_internal.h"

#define BLANKS	  " \t"
#define EXACT_MAX 1e15 /* "%.15g" prints smaller integers in full */

typedef struct TypedUnit
{
	const char *spellings; /* in any case */
	const char *singular;
	const char *plural;
	const char *unit; /* PostgreSQL's */
	int multiple;	  /* of that */
} TypedUnit;

/* Each kind in descending order.  Months and years have no fixed length. */
static const TypedUnit typed_units[] = {
	{ "t|tb|ti|tib|terabyte|terabytes", "TB", "TB", "TB", 1 },
	{ "g|gb|gi|gib|gigabyte|gigabytes", "GB", "GB", "GB", 1 },
	{ "m|mb|mi|mib|megabyte|megabytes", "MB", "MB", "MB", 1 },
	{ "k|kb|ki|kib|kilobyte|kilobytes", "kB", "kB", "kB", 1 },
	{ "b|byte|bytes", "byte", "bytes", "B", 1 },
	{ "w|week|weeks", NULL, NULL, "d", 7 },
	{ "d|day|days", "day", "days", "d", 1 },
	{ "h|hr|hrs|hour|hours", "hour", "hours", "h", 1 },
	{ "m|min|mins|minute|minutes", "minute", "minutes", "min", 1 },
	{ "s|sec|secs|second|seconds", "second", "seconds", "s", 1 },
	{ "ms|msec|millisecond|milliseconds", "millisecond", "milliseconds", "ms", 1 },
	{ NULL, NULL, NULL, NULL, 0 },
};

/* False: one unit is a time and the other a size. */
static bool
convert(double number, const char *from, const char *to, double *result)
{
	char text[QUANTITY_TEXT_MAX];

	snprintf(text, sizeof(text), "%.15g%s", number, from);
	return text_to_real(text, to, result);
}

/* Read a number and its unit, and advance *text.  NULL: there is none of the kind of "base_unit". */
static const TypedUnit *
take_term(const char **text, const char *base_unit, double *number)
{
	size_t length = strspn(*text, "0123456789.");
	char name[16] = "";
	double unused;
	char *end;

	*number = strtod(*text, &end);
	if (length == 0 || end != *text + length)
		return NULL;
	end += strspn(end, BLANKS);
	for (length = 0; ascii_is_letter(*end) && length < sizeof(name) - 1;)
		name[length++] = *end++;
	*text = end + strspn(end, BLANKS);
	/* a month in systemd.time(7) */
	if (strcmp(name, "M") == 0 && convert(1, "s", base_unit, &unused))
		return NULL;
	for (const TypedUnit *unit = typed_units; unit->unit != NULL; unit++)
		if (choice_index(unit->spellings, name) >= 0 && convert(1, unit->unit, base_unit, &unused))
			return unit;
	return NULL;
}

/*
 * Write "text" in PostgreSQL's spelling.  "base_unit", such as "s" or "8kB", selects times or sizes.
 * False: it is not one or more unsigned numbers with descending units of that kind.
 */
bool
quantity_normalize(const char *text, const char *base_unit, char normal[QUANTITY_TEXT_MAX])
{
	const TypedUnit *last = NULL;
	double total = 0;

	for (text += strspn(text, BLANKS); *text != '\0';)
	{
		double number;
		const TypedUnit *unit = take_term(&text, base_unit, &number);

		if (unit == NULL ||
			(last != NULL && (unit <= last || !convert(total, last->unit, unit->unit, &total))))
			return false;
		total += number * unit->multiple;
		last = unit;
	}
	if (last == NULL || total >= EXACT_MAX)
		return false;
	snprintf(normal, QUANTITY_TEXT_MAX, "%.15g%s", total, last->unit);
	return true;
}

/* Likewise, but the result is a number of "base_unit", which fits an int64_t. */
bool
quantity_parse(const char *text, const char *base_unit, double *number)
{
	char normal[QUANTITY_TEXT_MAX];

	return quantity_normalize(text, base_unit, normal) && text_to_real(normal, base_unit, number) &&
		   *number < EXACT_MAX;
}

/*
 * A number of "base_unit" in the largest unit that divides it, as "90 minutes"; only the number if
 * "base_unit" is NULL.  Returns "words".
 */
const char *
quantity_in_words(double number, const char *base_unit, char words[QUANTITY_TEXT_MAX])
{
	snprintf(words, QUANTITY_TEXT_MAX, "%.15g", number);
	for (const TypedUnit *unit = typed_units; base_unit != NULL && number > 0 && unit->unit != NULL;
		 unit++)
	{
		double count;

		if (unit->singular == NULL || !convert(number, base_unit, unit->unit, &count))
			continue;
		snprintf(words, QUANTITY_TEXT_MAX, "%.15g %s", count,
				 count == 1 ? unit->singular : unit->plural);
		if (count == rint(count))
			break;
	}
	return words;
}
