/*-------------------------------------------------------------------------
 *
 * previous_settings.c
 *      The file with the values in force of the parameters that wait for a restart.
 *
 * It is in pg_stat_tmp, whose contents neither a base backup nor pg_rewind copies
 * (PostgreSQL manual, "Backing Up the Data Directory"), so it never reaches another member.
 *-------------------------------------------------------------------------
 */
#include "postgres/previous_settings.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "postgres/postgres_dir.h"
#include "postgres/postgres_files.h"

#define FILE_NAME "pg_stat_tmp/patroni_previous_settings.json"

/* Replace the file unless it has these values; without any, remove it. */
bool
previous_settings_write(const char *data_directory, const json_t *values, Error *error)
{
	json_t *recorded;
	char path[PATH_MAX];
	char *text;
	bool ok;

	if (!path_join(path, sizeof(path), data_directory, FILE_NAME))
		return error_set(error, "the name of the data directory is too long");
	if (json_object_size(values) == 0)
		return access(path, F_OK) != 0 || unlink(path) == 0 ||
			   error_set(error, "could not remove file \"%s\": %s", path, strerror(errno));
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

/* The recorded values, which the caller frees; NULL if there are none or they are unreadable. */
json_t *
previous_settings_read(const char *data_directory)
{
	char path[PATH_MAX];
	json_t *values = path_join(path, sizeof(path), data_directory, FILE_NAME)
						 ? json_load_file(path, 0, NULL)
						 : NULL;

	if (json_object_size(values) > 0)
		return values;
	json_decref(values);
	return NULL;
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
