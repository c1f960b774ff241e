/*-------------------------------------------------------------------------
 *
 * backup_secrets.c
 *      Keeps the proxies' passwords readable after a restore on new hosts.
 *
 * A backup contains the dynamic configuration, whose secrets are sealed with a key that only the
 * nodes have.  A second file in the data directory maps each sealed text of "proxies" to one that
 * the configuration file opens.  An outdated entry is never looked up.
 *-------------------------------------------------------------------------
 */
#include "ctl/backup/backup.h"

#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "cluster/text.h"
#include "config/seal.h"
#include "postgres/postgres_files.h"

#define SECRETS_FILE "patroni.sealed.json"

static void
collect(json_t *value, json_t *copies)
{
	const char *name;
	json_t *item;

	if (secret_is_sealed(json_string_value(value)))
		json_object_set_new(copies, json_string_value(value), json_copy(value));
	json_object_foreach(value, name, item)
	{
		collect(item, copies);
	}
}

/*
 * Write the file for the dynamic configuration "config", if that has such secrets.  "document" is the
 * local configuration.  False: see "error".
 */
bool
backup_secrets_save(const json_t *document, const json_t *config, const char *data_dir,
					Error *error)
{
	json_t *copies = json_pack("{}");
	char path[PATH_MAX];
	char *text;
	bool ok;

	collect(json_object_get(config, "proxies"), copies);
	ok = secrets_reseal(document, copies, SEAL_FOR_COPY, error);
	text = json_dumps(copies, JSON_INDENT(2));
	if (text == NULL || !path_join(path, sizeof(path), data_dir, SECRETS_FILE))
		ok = error_set(error, "could not create file \"" SECRETS_FILE "\" in \"%s\"", data_dir);
	else if (json_object_size(copies) > 0)
		ok = file_replace(path, text, strlen(text), 0600, error) && ok;
	free(text);
	json_decref(copies);
	return ok;
}

static void
replace(const json_t *document, json_t *value, const json_t *copies)
{
	const char *name;
	json_t *item;

	if (json_is_string(value))
	{
		Error ignored; /* the members report a password that they cannot use */
		char *plain = secret_unseal(document, text_of(copies, json_string_value(value)), &ignored);
		char *sealed = plain != NULL ? secret_seal(document, plain, &ignored) : NULL;

		if (sealed != NULL)
			json_string_set(value, sealed);
		secret_free(plain);
		free(sealed);
	}
	json_object_foreach(value, name, item)
	{
		replace(document, item, copies);
	}
}

/* Seal the secrets of a restored "config" in place for this cluster, as far as the file allows. */
void
backup_secrets_recover(const json_t *document, json_t *config, const char *data_dir)
{
	char path[PATH_MAX];
	json_t *copies = path_join(path, sizeof(path), data_dir, SECRETS_FILE)
						 ? json_load_file(path, 0, NULL)
						 : NULL;

	if (copies != NULL)
		replace(document, json_object_get(config, "proxies"), copies);
	json_decref(copies);
}
