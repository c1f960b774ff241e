/*-------------------------------------------------------------------------
 *
 * test_ctl_words.c
 *      The expansion of a template into the arguments of patroni_ctl.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "command/ctl_words.h"

/* "wanted" is the JSON text of the words, or the error message. */
static void
expands(const char *template, const char *arguments_json, const char *wanted)
{
	json_t *arguments = json_loads(arguments_json, 0, NULL);
	Error error;
	json_t *words = ctl_words(template, arguments, &error);
	char *text = json_dumps(words, JSON_COMPACT);

	assert_non_null(arguments);
	assert_string_equal(words != NULL ? text : error.message, wanted);
	free(text);
	json_decref(words);
	json_decref(arguments);
}

static void
each_type_of_argument(void **state)
{
	(void) state;
	expands("x --a={a} --b={b}ms --c{c} -- {d}",
			"{\"a\": \"text\", \"b\": -5, \"c\": true, \"d\": [\"1\", \"2\"]}",
			"[\"x\",\"--a=text\",\"--b=-5ms\",\"--c\",\"--\",\"1\",\"2\"]");
	expands("x --a={a} --b={b} --c{c} {d} y", "{\"b\": null, \"c\": false, \"d\": []}",
			"[\"x\",\"y\"]");
}

static void
a_second_name_is_the_fallback(void **state)
{
	(void) state;
	expands("{a|b}", "{\"a\": null, \"b\": \"2\"}", "[\"2\"]");
	expands("{a|b}", "{\"a\": \"\", \"b\": \"2\"}", "[\"\"]");
	expands("{a|b}", "{\"ab\": \"1\"}", "[]");
}

static void
a_value_remains_one_word(void **state)
{
	(void) state;
	expands("--a={a}", "{\"a\": \"x --force {b} $y %s\", \"b\": \"no\"}",
			"[\"--a=x --force {b} $y %s\"]");
}

static void
a_value_without_a_text_is_refused(void **state)
{
	(void) state;
	expands("x --a={a}", "{\"a\": {}}", "invalid argument for \"--a={a}\"");
	expands("x {a}", "{\"a\": [\"1\", null]}", "invalid argument for \"{a}\"");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_type_of_argument),
		cmocka_unit_test(a_second_name_is_the_fallback),
		cmocka_unit_test(a_value_remains_one_word),
		cmocka_unit_test(a_value_without_a_text_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
