/*-------------------------------------------------------------------------
 *
 * unit_hints.c
 *      Puts the name of this node's unit into the hints of a verdict.
 *
 * verdict_of() is pure, and names the default unit.
 *-------------------------------------------------------------------------
 */
#include "config/unit_hints.h"

#include "base/unit_name.h"

/* Change a result of verdict_of() in place, and return it.  NULL is allowed. */
json_t *
unit_hints_apply(json_t *verdict)
{
	const char *key;
	json_t *list;

	json_object_foreach(verdict, key, list)
	{
		for (size_t i = 0; i < json_array_size(list); i++)
		{
			json_t *hint = json_object_get(json_array_get(list, i), "hint");
			char text[UNIT_HINT_SIZE];

			if (unit_name_put(json_string_value(hint), text, sizeof(text)) == text)
				(void) json_string_set(hint, text);
		}
	}
	return verdict;
}
