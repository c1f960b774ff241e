/*-------------------------------------------------------------------------
 *
 * test_keys.c
 *      No key without effect in silence: each row of the schema is either read
 *      somewhere, or is one warning.
 *
 * Run in the root of the work tree.
 *-------------------------------------------------------------------------
 */
#include "config_test.h"

#include <glob.h>

#define SOURCE_MAX (16 * 1024 * 1024)

static ConfigProblems problems;
static char *sources;

/* All that can obey a key: not who only checks it, nor the simulator. */
static int
read_sources(void **state)
{
	static const char *const others[] = {
		"src/config/setting_table.c",
		"src/config/schema.c",
		"src/config/idle.c",
		"src/config/environment.c",
	};
	glob_t found;
	size_t used = 0;

	(void) state;
	sources = calloc(1, SOURCE_MAX);
	if (sources == NULL || glob("src/[!s]*/*.c", 0, NULL, &found) != 0 ||
		glob("src/ha/*.h", GLOB_APPEND, NULL, &found) != 0 ||
		glob("src/supervisor/*.c", GLOB_APPEND, NULL, &found) != 0 ||
		glob("src/*/*/*.[ch]", GLOB_APPEND, NULL, &found) != 0)
		return -1;
	for (size_t i = 0; i < found.gl_pathc; i++)
	{
		bool is_other = false;
		FILE *file;

		for (size_t j = 0; j < sizeof(others) / sizeof(others[0]); j++)
			is_other |= strcmp(found.gl_pathv[i], others[j]) == 0;
		file = is_other ? NULL : fopen(found.gl_pathv[i], "r");
		if (file == NULL)
			continue;
		used += fread(sources + used, 1, SOURCE_MAX - 1 - used, file);
		fclose(file);
	}
	globfree(&found);
	return used > 1000 ? 0 : -1;
}

static int
forget_sources(void **state)
{
	(void) state;
	free(sources);
	return 0;
}

/* Is the name a word of a text in the program: "name" or "section.name"? */
static bool
is_read(const char *name)
{
	size_t n = strlen(name);

	for (const char *p = strstr(sources, name); p != NULL; p = strstr(p + 1, name))
		if ((p[-1] == '"' || p[-1] == '.') && (p[n] == '"' || p[n] == '.'))
			return true;
	return false;
}

static void
test_every_key_is_read_or_warned_of(void **state)
{
	int n_read = 0;

	(void) state;
	for (const Setting *row = setting_table; row->name != NULL; row++)
	{
		const char *name = row->name;

		if (row->idle != NULL || strcmp(name, "users") == 0)
			continue;
		/* role.c puts these names together */
		if (strncmp(name, "parameters_", 11) == 0 || strncmp(name, "pg_hba_", 7) == 0 ||
			strncmp(name, "pg_ident_", 9) == 0)
			continue;
		if (row->field == NULL && !is_read(name))
			fail_msg("\"%s.%s\" is read nowhere: its row needs IDLE", row->section, name);
		n_read++;
	}
	assert_true(n_read > 100);
}

/* The value {name: "x"} at a dotted section. */
static json_t *
document_with(const char *section, const char *name)
{
	char copy[128];
	json_t *value = json_pack("{s:s}", name, "x");
	char *dot;

	snprintf(copy, sizeof(copy), "%s%s", strncmp(section, "dcs", 3) == 0 ? "bootstrap." : "",
			 strcmp(section, "etcd") == 0 ? "etcd3" : section);
	while (copy[0] != '\0')
	{
		dot = strrchr(copy, '.');
		value = json_pack("{s:o}", dot != NULL ? dot + 1 : copy, value);
		*(dot != NULL ? dot : copy) = '\0';
	}
	return value;
}

static void
test_idle_keys_are_one_warning(void **state)
{
	const Reporter reporter = { &problems, NULL, "x.yml", false };
	int n_idle = 0;

	(void) state;
	for (const Setting *row = setting_table; row->name != NULL; row++)
	{
		json_t *document;
		int n_warnings = 0;

		if (row->idle == NULL)
			continue;
		document = document_with(row->section, row->name);
		config_problems_free(&problems);
		schema_check_local(document, &reporter);
		for (int i = 0; i < problems.count; i++)
			n_warnings += !problems.items[i].is_error;
		assert_int_equal(n_warnings, 1);
		assert_non_null(find_problem(&problems, false, NULL, "has no effect in this version"));
		json_decref(document);
		n_idle++;
	}
	assert_true(n_idle > 0);
	config_problems_free(&problems);
}

/* What asks for nothing else than what happens is no reason for a warning. */
static void
test_usual_values_are_silent(void **state)
{
	const Reporter reporter = { &problems, NULL, "x.yml", false };
	json_t *document =
		json_pack("{s:{s:b, s:s}, s:{s:s, s:s, s:b}, s:{s:s}, s:{s:{s:n}, s:{s:s, s:b}}}",
				  "watchdog", "mode", 0, "device", "/dev/watchdog", "log", "level", "INFO", "type",
				  "plain", "deduplicate_heartbeat_logs", 0, "bootstrap", "method", "initdb",
				  "postgresql", "callbacks", "on_stop", "backup", "command", "x", "keep_data", 0);

	(void) state;
	assert_non_null(document);
	schema_check_local(document, &reporter);
	assert_int_equal(problems.count, 0);
	json_decref(document);
	config_problems_free(&problems);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_every_key_is_read_or_warned_of),
		cmocka_unit_test(test_idle_keys_are_one_warning),
		cmocka_unit_test(test_usual_values_are_silent),
	};

	return cmocka_run_group_tests(tests, read_sources, forget_sources);
}
