/*-------------------------------------------------------------------------
 *
 * previous_settings.c
 *      The file with the values that the server last ran with.
 *
 * It is in pg_stat_tmp, whose contents neither a base backup nor pg_rewind copies
 * (PostgreSQL manual, "Backing Up the Data Directory"), so it never reaches another member.
 * Even without values, it shows that the server has run here with its postgresql.conf.
 *-------------------------------------------------------------------------
 */
#include "postgres/previous_settings.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "cluster/ascii.h"
#include "config/config_internal.h"
#include "postgres/own_conf.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

#define FILE_NAME "pg_stat_tmp/patroni_previous_settings.json"

/* Replace the file unless it has these values.  False: see "error". */
bool
previous_settings_write(const char *data_directory, const json_t *values, Error *error)
{
	json_t *recorded;
	char path[PATH_MAX];
	char *text;
	bool ok;

	if (!path_join(path, sizeof(path), data_directory, FILE_NAME))
		return error_set(error, "the name of the data directory is too long");
	recorded = previous_settings_read(data_directory);
	ok = json_equal(recorded, values);
	json_decref(recorded);
	if (ok)
		return true;
	text = json_dumps(values, JSON_COMPACT);
	ok = text != NULL ? file_replace(path, text, strlen(text), 0600, error)
					  : error_set(error, "out of memory");
	free(text);
	return ok;
}

/* The recorded values, which the caller frees; NULL if the file is missing or unreadable. */
json_t *
previous_settings_read(const char *data_directory)
{
	char path[PATH_MAX];
	json_t *values = path_join(path, sizeof(path), data_directory, FILE_NAME)
						 ? json_load_file(path, 0, NULL)
						 : NULL;

	if (json_is_object(values))
		return values;
	json_decref(values);
	return NULL;
}

/* The settings in postgresql.conf itself, as a new object.  "path" is set to its name. */
static json_t *
read_written(const Settings *settings, char path[PATH_MAX])
{
	size_t length = 0;
	char *text =
		conf_path(settings, path, PATH_MAX) ? file_read(path, OWN_CONF_MAX, &length) : NULL;
	char *value = text != NULL ? malloc(length + 1) : NULL;
	json_t *values = json_pack("{}");
	const char *rest = text;
	char name[256];

	while (value != NULL && conf_line(&rest, name, sizeof(name), value, length + 1))
		json_object_set_new(values, name, json_string(value));
	free(value);
	free(text);
	return values;
}

static void
add_changes(json_t *values, const json_t *written, json_t *wanted)
{
	/* these follow from the member's address and role */
	static const char *const derived[] = {
		"listen_addresses",			 "port", "cluster_name", "restore_command",
		"synchronous_standby_names", NULL
	};
	const char *name;
	json_t *value;

	json_object_foreach(wanted, name, value)
	{
		json_t *old = json_object_get(written, name);

		if (!json_equal(old, value) && word_index(derived, name) < 0 &&
			json_object_get(values, name) == NULL)
			json_object_set_new(values, name, old != NULL ? json_pack("[O]", old) : json_null());
	}
}

/*
 * Like previous_settings_read(), with the parameters that have changed while the server was down.
 * Call this before postgresql.conf is written again.
 */
json_t *
previous_settings_collect(const Settings *settings, int version_num, bool is_standby)
{
	json_t *values = previous_settings_read(settings->data_dir);
	char path[PATH_MAX];
	json_t *written = values != NULL ? read_written(settings, path) : NULL;
	json_t *command_line;
	json_t *wanted;
	ConfigProblems problems;
	Error error;

	config_problems_init(&problems);
	if (json_object_get(written, "patroni.lease_page") != NULL &&
		server_parameters(settings, version_num, is_standby, &command_line, &wanted, &problems,
						  &error))
	{
		json_object_update_new(wanted, command_line);
		add_changes(values, written, wanted);
		json_decref(wanted);
	}
	config_problems_free(&problems);
	json_decref(written);
	return values;
}

/* Put the values, which may be NULL, into postgresql.parameters of the settings' document. */
void
previous_settings_apply(json_t *document, json_t *values)
{
	json_t *parameters = json_object_get(json_object_get(document, "postgresql"), "parameters");
	const char *name;
	json_t *value;

	json_object_foreach(values, name, value)
	{
		bool was_set = false;
		const char *key;
		json_t *ignored;
		void *next;

		json_object_foreach_safe(parameters, next, key, ignored)
		{
			if (ascii_is_same(key, name))
				was_set = json_object_del(parameters, key) == 0;
		}
		if (json_is_array(value))
			json_object_set(parameters, name, json_array_get(value, 0));
		else if (json_is_string(value) && was_set)
			json_object_set(parameters, name, value);
	}
}

/* Let the values, which may be NULL, apply until postgresql.conf is written again. */
bool
previous_settings_append(const Settings *settings, json_t *values, Error *error)
{
	char path[PATH_MAX];
	const char *name;
	json_t *written;
	json_t *value;
	FILE *file;

	if (json_object_size(values) == 0)
		return true;
	written = read_written(settings, path);
	file = json_object_size(written) > 0 ? fopen(path, "ae") : NULL;
	json_object_foreach(values, name, value)
	{
		const json_t *text = json_is_array(value) ? json_array_get(value, 0) : value;

		if (file != NULL && json_is_string(text) &&
			!json_equal(text, json_object_get(written, name)))
			conf_put_setting(file, name, json_string_value(text));
	}
	json_decref(written);
	return (file != NULL && fclose(file) == 0) ||
		   error_set(error, "could not write file \"%s\": %s", path, strerror(errno));
}

/* Can a standby start with this value?  Some must not be below the primary's, in pg_control. */
bool
previous_setting_fits_standby(const char *data_directory, const char *name, const char *value)
{
	ControlFile control;
	const struct
	{
		const char *name;
		const int *least;
	} limits[] = {
		{ "max_connections", &control.max_connections },
		{ "max_prepared_transactions", &control.max_prepared_transactions },
		{ "max_locks_per_transaction", &control.max_locks_per_transaction },
		{ "max_worker_processes", &control.max_worker_processes },
		{ "max_wal_senders", &control.max_wal_senders },
	};

	for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++)
		if (strcmp(name, limits[i].name) == 0 && control_file_load(data_directory, &control, NULL))
			return strtol(value, NULL, 10) >= *limits[i].least;
	return true;
}
