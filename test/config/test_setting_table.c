/*-------------------------------------------------------------------------
 *
 * test_setting_table.c
 *      What must hold for every row of the table of settings.
 *
 *-------------------------------------------------------------------------
 */
#include "config_test.h"

#define BASE \
	"{\"scope\": \"s\", \"name\": \"n\", \"restapi\": {\"listen\": \"10.0.0.1:8008\"}," \
	" \"zookeeper\": {\"hosts\": \"z\"}," \
	" \"postgresql\": {\"listen\": \"10.0.0.1\", \"data_dir\": \"/d\"," \
	"   \"authentication\": {\"replication\": {\"username\": \"r\"}}}}"

static ConfigProblems problems;

static void
test_rows_are_consistent(void **state)
{
	const Reporter reporter = { &problems, NULL, "default", false };

	(void) state;
	for (const Setting *row = setting_table; row->name != NULL; row++)
	{
		bool is_text = row->kind == KEY_TEXT || row->kind == KEY_PATH || row->kind == KEY_COMMAND;
		json_t *document = json_pack("{}");
		char path[128];

		assert_ptr_equal(setting_find(row->section, row->name), row);
		if (row->ha_field != NULL)
		{
			assert_int_equal(row->target, TARGET_SETTINGS);
			assert_int_equal(row->ha_field->type, row->field->type);
			assert_int_equal(row->ha_field->size, row->field->size);
		}
		if (row->field != NULL)
		{
			assert_true(row->kind == KEY_ENUM || is_text == (row->field->type == FIELD_TEXT));
			assert_true(row->kind != KEY_PATH || row->field->size == SETTINGS_PATH_MAX);
			assert_true(row->initial != NULL || (row->kind != KEY_ENUM && row->kind != KEY_REAL));
			assert_true(row->maximum <= NO_LIMIT || row->field->type == FIELD_INT64);
		}
		/* the default is a valid value */
		snprintf(path, sizeof(path), "%s%s%s%s%s",
				 strncmp(row->section, "dcs", 3) == 0 ? "bootstrap." : "", row->section,
				 strstr(row->section, ".instances") != NULL ? ".a" : "",
				 row->section[0] != '\0' ? "." : "", row->name);
		if (row->initial != NULL)
			assert_true(document_put(document, path, json_string(row->initial)));
		schema_check_local(document, &reporter);
		if (problems.n_errors > 0)
			fail_msg("%s: %s", path, problems.items[0].message);
		config_problems_free(&problems);
		json_decref(document);
	}
}

static void
copy_text(const char *text, char *clean, size_t size)
{
	snprintf(clean, size, "%s", text);
}

/* What --print shows, read back as YAML. */
static json_t *
printed(const json_t *file, const json_t *dynamic, Settings *settings)
{
	char *file_json = json_dumps(file, 0);
	char *dynamic_json = json_dumps(dynamic, 0);
	LocalConfig *local = local_config_from_json(file_json);
	const SettingsPrint what = { local, dynamic_json, true, copy_text, false };
	char *text;
	size_t size;
	FILE *out = open_memstream(&text, &size);
	json_t *result;

	if (!settings_merge(settings, local, dynamic_json, &problems))
		fail_msg("%s: %s", config_problems_first_error(&problems)->key,
				 config_problems_first_error(&problems)->message);
	settings_print(settings, &what, out);
	fclose(out);
	result = config_read_yaml(text, size, "printed", &problems);
	assert_non_null(result);
	config_problems_free(&problems);
	local_config_free(local);
	free(text);
	free(dynamic_json);
	free(file_json);
	return result;
}

/* A valid value that is not the default, in the form in which it is printed. */
static json_t *
other_value(const Setting *row)
{
	switch (row->kind)
	{
		case KEY_BOOL:
			return json_boolean(row->initial == NULL);
		case KEY_INT:
			if (strcmp(row->name, "heartbeat_timeout") == 0)
				return json_integer(777); /* less than 300 is raised */
			return json_integer(strcmp(row->name, "ttl") == 0 ? 77 : 7);
		case KEY_REAL:
			return json_real(1.5);
		case KEY_ENUM:
		case KEY_BOOL_OR_ENUM:
			return json_string(strrchr(row->values, '|') + 1);
		case KEY_PATH:
			return json_string("/other");
		case KEY_TEXT:
			if (strstr(row->name, "listen") != NULL || strstr(row->name, "address") != NULL)
				return json_string("10.0.0.2:77");
			return json_string(strcmp(row->name, "window") == 0 ? "07:00-07:07" : "77");
		case KEY_COMMAND:
		case KEY_ANY:
			return json_string("other");
		case KEY_LIST:
		case KEY_HBA:
		case KEY_LIST_OR_TEXT:
		case KEY_OPTIONS:
			return json_pack("[s]", strcmp(row->name, "accept") == 0 ? "no_candidate" : "other");
		default:
			return json_pack("{s:s}", "work_mem", "77");
	}
}

/* Set one row.  --print must show the value, and the engine must get it if it has the field. */
static void
check_printed(const Setting *row, const char *name)
{
	static Settings settings;
	const char *section = setting_section_path(row);
	bool is_dynamic = section != row->section || row->scope == SCOPE_DCS;
	json_t *file = json_loads(BASE, 0, NULL);
	json_t *dynamic = json_pack("{}");
	json_t *value = other_value(row);
	json_t *shown;
	const json_t *found;
	char path[128];

	if (strcmp(section, "credentials") == 0)
		section = "postgresql.authentication.replication";
	else if (strcmp(section, "pgbouncer.instances") == 0)
	{
		section = "pgbouncer.instances.a";
		document_put(file, section,
					 json_pack("{s:s, s:s, s:s}", "host", "h", "database", "d", "username", "u"));
		if (strcmp(name, "probe_database") != 0)
			document_put(file, "pgbouncer.instances.a.config_directory", json_string("/d"));
		if (strcmp(name, "config_directory") == 0)
			json_string_set(value, "/other");
		else if (strcmp(name, "server_address") == 0)
			json_string_set(value, "other:1");
	}
	else if (strcmp(section, "haproxy.instances") == 0)
	{
		section = "haproxy.instances.a";
		document_put(file, section,
					 json_pack("{s:s, s:s, s:s}", "host", "h", "cacert", "/a", "certfile", "/c"));
	}
	else if (strcmp(name, "repository") == 0)
		json_string_set(value, "/other");
	else if (strcmp(section, "standby_cluster") == 0)
		document_put(dynamic, "standby_cluster.host", json_string("source"));
	else if (strcmp(section, "etcd") == 0 || strcmp(section, "exhibitor") == 0 ||
			 strcmp(section, "kubernetes") == 0 || strcmp(section, "raft") == 0 ||
			 strcmp(section, "consul") == 0)
	{
		/* a complete section of the DCS that takes precedence */
		document_put(file, "consul.url", json_string("http://c"));
		if (strcmp(name, "url") == 0)
			json_string_set(value, "http://other");
	}
	else if (strcmp(section, "multisite") == 0)
	{
		document_put(
			file, section,
			json_pack("{s:s, s:s, s:{s:s}}", "name", "north", "host", "h", "etcd3", "host", "w"));
	}
	else if (strcmp(name, "set_acls") == 0)
		json_object_set_new(value, "work_mem", json_pack("[s]", "ALL"));
	snprintf(path, sizeof(path), "%s%s%s", section, section[0] != '\0' ? "." : "", name);
	document_put(is_dynamic ? dynamic : file, path, json_incref(value));
	shown = printed(file, dynamic, &settings);
	found = json_object_get(document_get(shown, section), row->name);
	if (strcmp(name, "parameters") == 0)
		assert_true(
			json_equal(json_object_get(found, "work_mem"), json_object_get(value, "work_mem")));
	else if (text_is_secret(name))
		assert_string_equal(json_string_value(found), "***");
	else if (!json_equal(found, value))
		fail_msg("--print does not show %s", path);
	if (row->ha_field != NULL)
		assert_memory_equal((char *) &settings.ha + row->ha_field->offset,
							(char *) &settings + row->field->offset, row->field->size);
	settings_free(&settings);
	json_decref(shown);
	json_decref(value);
	json_decref(dynamic);
	json_decref(file);
}

static void
test_print_shows_every_setting(void **state)
{
	int n_checked = 0;

	(void) state;
	for (const Setting *row = setting_table; row->name != NULL; row++)
	{
		/* "bootstrap" has no effect on a running member */
		if (row->kind == KEY_SECTION || row->kind == KEY_NAMED || row->idle != NULL ||
			strcmp(row->section, "bootstrap") == 0)
			continue;
		check_printed(row, row->name);
		for (int i = 0; row->field != NULL && row->old_names != NULL && row->old_names[i]; i++)
			check_printed(row, row->old_names[i]);
		n_checked++;
	}
	assert_true(n_checked > 200);
}

/* A running member uses the default, or the nearest bound, where a writer gets an error. */
static void
test_wrong_value_is_error_or_warning(void **state)
{
	static Settings settings;
	LocalConfig *local = local_config_from_json(BASE);

	(void) state;
	for (const Setting *row = setting_table; row->name != NULL; row++)
	{
		char text[128];

		if (strcmp(row->section, "dcs") != 0 || row->field == NULL || row->kind == KEY_ENUM)
			continue;
		snprintf(text, sizeof(text), "{\"%s\": \"wrong\"}", row->name);
		assert_false(dynamic_validate(text, NULL, &problems));
		config_problems_free(&problems);
		assert_int_equal(settings_merge(&settings, local, text, &problems), !row->is_strict);
		assert_non_null(find_problem(&problems, row->is_strict, NULL, "\"wrong\" is not"));
		config_problems_free(&problems);
	}
	assert_true(settings_merge(
		&settings, local,
		"{\"synchronous_node_count\": 1001, \"health\": {\"disk_timeout\": 999999999}}",
		&problems));
	assert_int_equal(settings.ha.sync_node_count, 1000);
	assert_int_equal(settings.health_disk_timeout_ms, INT64_C(2147483000));
	assert_int_equal(problems.count, 2);
	config_problems_free(&problems);
	settings_free(&settings);
	local_config_free(local);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_rows_are_consistent),
		cmocka_unit_test(test_print_shows_every_setting),
		cmocka_unit_test(test_wrong_value_is_error_or_warning),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
