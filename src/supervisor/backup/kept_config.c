/*-------------------------------------------------------------------------
 *
 * kept_config.c
 *      <data directory>.patroni-config: the dynamic configuration for a
 *      cluster that is restored from a backup.
 *
 * A restore removes the cluster from the DCS and replaces the data directory,
 * so both places that have the dynamic configuration are gone.  Starting again
 * with bootstrap.dcs would turn off WAL archiving, among other things.
 *
 * The copy in the backup is not used: a backup may be restored as another
 * cluster, which must not write into the archive of the first.
 *
 * Invariant: the copy replaces bootstrap.dcs only for the same cluster, and only
 * if bootstrap.dcs has not been edited since the copy was written.
 *-------------------------------------------------------------------------
 */
#include "supervisor/backup/kept_config.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "postgres/postgres_files.h"
#include "daemon/log.h"

#define KEPT_SUFFIX	  ".patroni-config"
#define KEPT_SIZE_MAX (4 * DYNAMIC_SIZE_MAX)

/* The scope, the namespace and bootstrap.dcs of the configuration file. */
static json_t *file_part;

/* To be called with each configuration as it was read, before the other functions. */
void
kept_config_note_file(const LocalConfig *local)
{
	const json_t *document = local_config_document(local);
	const json_t *initial = json_object_get(json_object_get(document, "bootstrap"), "dcs");

	json_decref(file_part);
	file_part =
		json_pack("{s:O?, s:O?, s:o?}", "scope", json_object_get(document, "scope"), "namespace",
				  json_object_get(document, "namespace"), "bootstrap_dcs", json_deep_copy(initial));
}

/*
 * Keep the dynamic configuration in force.  If that fails, as where the parent
 * directory is not writable, no outdated copy is left.
 */
void
kept_config_write(const char *data_directory, const char *config_json)
{
	json_t *kept =
		json_pack("{s:O, s:o}", "file", file_part, "config", json_loads(config_json, 0, NULL));
	char *text = json_dumps(kept, JSON_COMPACT | JSON_ENSURE_ASCII);
	char path[PATH_MAX];
	Error error;

	error_clear(&error);
	if (text != NULL && path_beside(path, data_directory, KEPT_SUFFIX) &&
		!file_replace(path, text, strlen(text), 0600, &error))
	{
		log_error(LOG_LEVEL_DEBUG, &error);
		unlink(path);
	}
	free(text);
	json_decref(kept);
}

/* Would this member create the cluster by restoring a backup? */
static bool
would_restore(const LocalConfig *local, const char *data_directory)
{
	const json_t *bootstrap = json_object_get(local_config_document(local), "bootstrap");
	const char *method = json_string_value(json_object_get(bootstrap, "method"));
	char path[PATH_MAX];

	return method != NULL && strcmp(method, "initdb") != 0 &&
		   json_object_get(json_object_get(bootstrap, "dcs"), "standby_cluster") == NULL &&
		   path_join(path, sizeof(path), data_directory, "PG_VERSION") && access(path, F_OK) != 0;
}

/*
 * What a restored cluster starts with instead of bootstrap.dcs, as a new
 * reference.  NULL if no restore is configured, or no copy applies.
 */
json_t *
kept_config_for_restore(const LocalConfig *local, const char *data_directory)
{
	char path[PATH_MAX];
	json_t *config = NULL;
	json_t *kept;
	char *text;

	if (!would_restore(local, data_directory) || !path_beside(path, data_directory, KEPT_SUFFIX))
		return NULL;
	text = file_read(path, KEPT_SIZE_MAX, NULL);
	kept = text != NULL ? json_loads(text, 0, NULL) : NULL;
	if (json_equal(json_object_get(kept, "file"), file_part))
		config = json_incref(json_object_get(kept, "config"));
	/* with either of these the restore would not run */
	json_object_del(config, "pause");
	json_object_del(config, "standby_cluster");
	if (config != NULL)
		log_format(LOG_LEVEL_LOG,
				   "unless the DCS has one, a restored cluster gets the dynamic configuration "
				   "that was last in force, from \"%s\"",
				   path);
	else
		log_format(LOG_LEVEL_LOG, "unless the DCS has one, a restored cluster gets the dynamic "
								  "configuration in \"bootstrap.dcs\"");
	json_decref(kept);
	free(text);
	return config;
}
