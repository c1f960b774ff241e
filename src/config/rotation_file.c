/*-------------------------------------------------------------------------
 *
 * rotation_file.c
 *      A node's copy of the rotated passwords, main.secrets, and its private key, main-node.identity.
 *
 * They are kept in the same places as the list of nodes, and the newest copy counts.  The private
 * key does not match "main.*", so it is not copied to other nodes.
 *
 * Invariant: a copy is never replaced by an older one, although the supervisor and patroni_store
 * both write it.
 *-------------------------------------------------------------------------
 */
#include "config/rotation.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/state_files.h"

#define STATE_SUFFIX ".secrets"
#define KEY_SUFFIX	 "-node.identity"
#define WRITE_HINT	 "Free space, or let the user postgres write to /var/lib/patroni_bgw."

/* A new reference; NULL if it is absent, unusable or of another cluster.  "": any scope. */
static json_t *
read_copy(const char *path, const char *scope, ConfigProblems *problems)
{
	char *text = file_read(path, CONFIG_FILE_SIZE_MAX, NULL);
	int cause = errno;
	json_t *state = json_loads(text, 0, NULL);
	bool is_valid =
		number_of(state, "serial") > 0 && json_is_object(json_object_get(state, "passwords"));

	if (!is_valid && problems != NULL && access(path, F_OK) == 0)
		problem_at(problems, false, path, "", "this copy of the rotated passwords is ignored: %s",
				   text == NULL ? strerror(cause) : "it is invalid");
	secret_free(text);
	if (is_valid && (scope[0] == '\0' || strcmp(scope, text_of(state, "scope")) == 0))
		return state;
	json_decref(state);
	return NULL;
}

/*
 * The newest copy for the configuration "document", which was read from "config_path"; a new
 * reference, or NULL if there is none.  An unusable copy is a warning in "problems" (may be NULL).
 */
json_t *
rotation_load(const json_t *document, const char *config_path, ConfigProblems *problems)
{
	json_t *newest = NULL;
	Copies copies;

	state_files_find(&copies, config_path, STATE_SUFFIX);
	for (int i = 0; i < copies.count; i++)
	{
		json_t *state = read_copy(copies.paths[i], text_of(document, "scope"), problems);

		if (number_of(state, "serial") > number_of(newest, "serial"))
		{
			json_decref(newest);
			newest = json_incref(state);
		}
		json_decref(state);
	}
	return newest;
}

/* Apply the result of rotation_load() to a configuration that has just been read. */
void
rotation_complete(json_t *document, const char *config_path, ConfigProblems *problems)
{
	json_t *state = rotation_load(document, config_path, problems);

	json_object_del(document, ROTATION_SECTION);
	rotation_apply(document, state);
	json_decref(state);
}

static bool
write_private(const char *path, const char *text, bool is_exclusive, Error *error)
{
	const NewFile file = {
		.path = path,
		.content = text,
		.length = strlen(text),
		.mode = 0600,
		.owner = geteuid() == 0 ? getpwnam("postgres") : NULL,
		.is_exclusive = is_exclusive,
	};

	return file_write(&file, error);
}

/* The lock is not waited for, because the supervisor must not block. */
static bool
write_copy(const char *path, const json_t *state, bool *is_busy, Error *error)
{
	char *text = json_dumps(state, JSON_INDENT(2));
	char name[PATH_MAX];
	json_t *present;
	int directory;
	bool ok;

	if (text == NULL)
		return error_set(error, "out of memory");
	snprintf(name, sizeof(name), "%s", path);
	directory = open(dirname(name), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	*is_busy = directory >= 0 && flock(directory, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
	present = read_copy(path, text_of(state, "scope"), NULL);
	if (*is_busy)
		ok = error_set(error, "another process is writing \"%s\"", path);
	else
		ok = number_of(present, "serial") > number_of(state, "serial") ||
			 write_private(path, text, false, error);
	if (directory >= 0)
		close(directory);
	json_decref(present);
	secret_free(text);
	return ok;
}

/* Write this node's copy.  False: see "error"; *is_busy if another process is just writing it. */
bool
rotation_save(const json_t *state, const char *config_path, bool *is_busy, Error *error)
{
	Copies copies;

	*is_busy = false;
	state_files_find(&copies, config_path, STATE_SUFFIX);
	error_set(error, "there is no configuration file");
	for (int i = 0; i < copies.count && !*is_busy; i++)
		if (write_copy(copies.paths[i], state, is_busy, i == 0 ? error : NULL))
			return true;
	error_hint(error, WRITE_HINT);
	return error_wrap(error, "could not save the rotated passwords");
}

/*
 * Save the state that a joining node was given (NULL: none).  It is kept out of /etc, where the
 * services could not update it.  False: see "error".
 */
bool
rotation_import(const json_t *state, const char *config_path, Error *error)
{
	char name[PATH_MAX];
	Copies copies;
	bool is_busy;

	if (state == NULL)
		return true;
	state_files_find(&copies, config_path, STATE_SUFFIX);
	if (text_after(config_path, "/etc/") == NULL || copies.count == 0)
		return rotation_save(state, config_path, &is_busy, error);
	/* systemd gives the directory to the services' user */
	memcpy(name, copies.paths[copies.count - 1], sizeof(name));
	(void) mkdir(dirname(name), 0755);
	return write_copy(copies.paths[copies.count - 1], state, &is_busy, error);
}

/* A copy for other passwords, which the DCS does not have, is of an earlier cluster. */
static void
remove_if_unrelated(json_t **state, const json_t *document, const char *config_path)
{
	Copies copies;

	if (rotation_belongs_to(*state, document))
		return;
	state_files_find(&copies, config_path, STATE_SUFFIX);
	for (int i = 0; i < copies.count; i++)
	{
		json_t *copy = read_copy(copies.paths[i], text_of(*state, "scope"), NULL);

		if (copy != NULL)
			(void) unlink(copies.paths[i]);
		json_decref(copy);
	}
	json_decref(*state);
	*state = NULL;
}

/*
 * Set *state to the newer of this node's copy and "text", the value of the DCS key (may be NULL),
 * and save it.  The caller frees *state, which may be NULL.  False: it must not be acknowledged;
 * the message of "error" is empty if another process is just saving it.
 */
bool
rotation_follow(json_t **state, const char *text, const json_t *document, const char *config_path,
				Error *error)
{
	json_t *newer;
	bool is_busy;

	*state = rotation_load(document, config_path, NULL);
	if (text == NULL && *state != NULL)
		remove_if_unrelated(state, document, config_path);
	if (rotation_serial(text) <= number_of(*state, "serial"))
		return true;
	newer = rotation_unseal(text, *state, document, config_path, error);
	if (newer == NULL)
		return false;
	json_decref(*state);
	*state = newer;
	if (rotation_save(newer, config_path, &is_busy, error))
		return true;
	if (is_busy)
		error_clear(error);
	return false;
}

/* This node's private key, for secret_free().  NULL: see "error", which may be NULL. */
char *
rotation_private_key(const char *config_path, bool creates, Error *error)
{
	char fresh[SECRET_TEXT_SIZE];
	char unused[SECRET_TEXT_SIZE];
	Copies copies;

	state_files_find(&copies, config_path, KEY_SUFFIX);
	for (int i = 0; i < copies.count; i++)
	{
		char *key = file_read(copies.paths[i], CONFIG_FILE_SIZE_MAX, NULL);

		if (key != NULL && secret_public_key(key, unused))
			return key;
		secret_free(key);
	}
	error_set(error, "the file ending in \"" KEY_SUFFIX "\" is unusable; remove it");
	for (int i = 0; creates && i < copies.count && secret_random(fresh, error); i++)
		if (write_private(copies.paths[i], fresh, true, i == 0 ? error : NULL) || errno == EEXIST)
			return rotation_private_key(config_path, false, error);
	return NULL;
}
