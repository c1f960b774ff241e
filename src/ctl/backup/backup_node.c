/*-------------------------------------------------------------------------
 *
 * backup_node.c
 *      The settings for backups on the node where patroni_ctl runs.
 *
 * A restore on new hosts has no DCS to name the repository.  Each member therefore keeps
 * a copy of the section next to the configuration file: main.backup for main.yml.
 *-------------------------------------------------------------------------
 */
#include "ctl/backup/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/privilege.h"
#include "base/remove_tree.h"
#include "cluster/text.h"
#include "config/seal.h"
#include "postgres/data_owner.h"
#include "postgres/postgres_dir.h"

static bool
copy_path(const Ctl *ctl, char path[PATH_MAX])
{
	const char *dot = strrchr(ctl->path, '.');
	int length = dot != NULL && strchr(dot, '/') == NULL ? (int) (dot - ctl->path) : PATH_MAX;

	return ctl->path[0] != '\0' &&
		   snprintf(path, PATH_MAX, "%.*s.backup", length, ctl->path) < PATH_MAX;
}

/* The configuration directory alone must open the copy.  A new reference; NULL: see "error". */
static json_t *
section_for_copy(const Ctl *ctl, const json_t *section, Error *error)
{
	json_t *copy = json_deep_copy(section);

	error_set(error, "out of memory");
	if (secrets_reseal(ctl->document, copy, SEAL_FOR_COPY, error))
		return copy;
	json_decref(copy);
	return NULL;
}

/* A copy that root has brought to a new host may still belong to root.  NULL: see "why". */
static json_t *
read_copy(const char *path, json_error_t *why)
{
	int fd = privilege_open(path);
	json_t *section = fd >= 0 ? json_loadfd(fd, 0, why) : NULL;

	if (fd >= 0)
		close(fd);
	else
		snprintf(why->text, sizeof(why->text), "%s", strerror(errno));
	return section;
}

/*
 * Write the copy, with the owner of the configuration file, and read it back.  False: a warning was
 * printed.
 */
bool
backup_section_save(const Ctl *ctl, const json_t *section)
{
	Error error;
	json_auto_t *copy = section_for_copy(ctl, section, &error);
	json_auto_t *stored = NULL;
	char *text = json_dumps(copy, JSON_INDENT(2));
	char path[PATH_MAX];
	NewFile file = {
		.path = path, .content = text, .length = text != NULL ? strlen(text) : 0, .mode = 0600
	};
	json_error_t why;

	if (text != NULL)
		error_set(&error, "there is no configuration file");
	if (text != NULL && copy_path(ctl, path) && privilege_write(&file, &error))
	{
		stored = read_copy(path, &why);
		error_set(&error, "could not read file \"%s\" back: %s", path,
				  stored == NULL ? why.text : "its content differs");
	}
	free(text);
	if (stored == NULL || !json_equal(stored, copy))
	{
		ctl_warn("a restore on new hosts will need --repository: %s", error.message);
		return false;
	}
	printf(
		"Wrote %s. To restore on new hosts, keep a copy of this node's configuration directory.\n",
		path);
	return true;
}

/* Spaces replace the rest of a longer text, so that one write leaves valid JSON. */
static bool
overwrite(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
	struct stat status;
	bool ok = fd >= 0 && fstat(fd, &status) == 0 &&
			  dprintf(fd, "%-*s", (int) status.st_size, text) > 0 && fsync(fd) == 0;

	return fd >= 0 && close(fd) == 0 && ok;
}

/*
 * Bring the copy up to date, as the supervisor's user.  That user usually cannot create files in
 * the directory, so the systemd unit creates an empty one.  False: see "error".
 */
bool
backup_section_update(const Ctl *ctl, const json_t *section, Error *error)
{
	char path[PATH_MAX];
	json_t *present;
	json_t *copy;
	char *text;
	bool ok;

	if (!copy_path(ctl, path))
		return true;
	copy = section_for_copy(ctl, section, error);
	text = json_dumps(copy, JSON_INDENT(2));
	present = json_load_file(path, 0, NULL);
	ok = text != NULL &&
		 (json_equal(present, copy) || file_replace(path, text, strlen(text), 0600, error) ||
		  overwrite(path, text));
	json_decref(copy);
	json_decref(present);
	free(text);
	return ok;
}

/* Apply the option --retention, unless it is NULL.  False: it is invalid. */
bool
backup_section_set_retention(json_t *section, const char *retention)
{
	int64_t seconds;

	return retention == NULL ||
		   (json_object_set_new(section, "retention", json_string(retention)) == 0 &&
			value_to_int(json_object_get(section, "retention"), "s", &seconds) &&
			seconds == backup_seconds(section, "retention")) ||
		   ctl_refuse("invalid value for --retention: expected a time between 1 day and 100 years, "
					  "such as 30d");
}

/* bootstrap.dcs with the copy of the section, malloc'ed.  NULL: the copy is unusable. */
static char *
dynamic_without_dcs(const Ctl *ctl, const LocalConfig *local)
{
	char *text = settings_initial_dynamic(local);
	char path[PATH_MAX];
	struct stat status;
	json_error_t why;
	json_t *dynamic;

	if (text == NULL || !copy_path(ctl, path) || stat(path, &status) != 0 || status.st_size == 0)
		return text;
	dynamic = json_loads(text, 0, NULL);
	free(text);
	text = NULL;
	if (json_object_set_new(dynamic, "backup", read_copy(path, &why)) == 0)
	{
		Error ignored; /* it is reported when the secret is used */

		/* a restore puts the section into the DCS */
		(void) secrets_reseal(ctl->document, dynamic, SEAL_FOR_CLUSTER, &ignored);
		text = json_dumps(dynamic, JSON_COMPACT);
	}
	else
		ctl_fail("could not read file \"%s\": %s", path, why.text);
	json_decref(dynamic);
	return text;
}

/* The default password file is in the home directory of the supervisor's user, not of root. */
static LocalConfig *
local_config_of(const Ctl *ctl)
{
	const struct passwd *user = privilege_has_root() ? getpwnam("postgres") : NULL;
	char here[PATH_MAX];
	json_t *whole =
		json_pack("{s:i, s:O, s:s, s:s?, s:s?}", "local_config", 1, "document", ctl->document,
				  "source", ctl->path, "directory", getcwd(here, sizeof(here)), "home",
				  user != NULL ? user->pw_dir : getenv("HOME"));
	char *text = json_dumps(whole, JSON_COMPACT);
	LocalConfig *local = text != NULL ? local_config_from_json(text) : NULL;

	secret_free(text);
	json_decref(whole);
	return local;
}

/* Is this node a member of the cluster or Citus group that the command is for? */
bool
backup_is_own_group(const Ctl *ctl)
{
	const json_t *own = json_object_get(json_object_get(ctl->document, "citus"), "group");

	return !ctl->has_group || !json_is_integer(own) || json_integer_value(own) == ctl->group;
}

/*
 * The settings of this node's member, which the caller frees after true.  If "dynamic" is NULL,
 * bootstrap.dcs and the copy of the section take its place.  For another Citus group they name that
 * group's stanza, but still this member's data directory.
 */
bool
backup_load_settings(const Ctl *ctl, const json_t *dynamic, Settings *settings)
{
	ConfigProblems problems;
	LocalConfig *local;
	char *usable;
	char *text;
	bool ok;

	settings_init(settings);
	if (json_object_get(ctl->document, "postgresql") == NULL)
		return ctl_refuse(
			"this command must run on a node of the cluster, with its configuration file");
	local = local_config_of(ctl);
	if (local == NULL)
		return ctl_refuse("out of memory");
	text = dynamic != NULL ? json_dumps(dynamic, JSON_COMPACT) : dynamic_without_dcs(ctl, local);
	/* like a member, ignore invalid keys in the DCS */
	config_problems_init(&problems);
	usable = dynamic != NULL && text != NULL ? dynamic_usable(text, NULL, &problems) : NULL;
	config_problems_free(&problems);
	config_problems_init(&problems);
	ok = text != NULL && settings_merge(settings, local, usable != NULL ? usable : text, &problems);
	if (!ok && text != NULL)
		ctl_fail_with_problems(&problems);
	if (ok && settings->citus.is_enabled && !backup_is_own_group(ctl))
		settings_choose_group(settings, ctl->group);
	config_problems_free(&problems);
	local_config_free(local);
	free(usable);
	free(text);
	return ok;
}

/* Returns a malloc'ed text; NULL: see "error". */
static char *
seal_keys(const json_t *document, const char *id, const char *secret, Error *error)
{
	char *sealed;
	char *keys;

	if (id == NULL || secret == NULL || !backup_value_is_plain(id) ||
		!backup_value_is_plain(secret) || asprintf(&keys, "%s\n%s", id, secret) < 0)
	{
		error_set(error, "the access key for S3 is missing or invalid");
		error_hint(error, "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. For an instance role, "
						  "append &key_type=auto to the URL.");
		return NULL;
	}
	sealed = secret_seal(document, keys, error);
	secret_free(keys);
	return sealed;
}

static char *
obtain_keys(const json_t *document, bool may_ask, Error *error)
{
	char *sealed;
	char *secret;
	char *id;

	if (!may_ask || getenv("AWS_ACCESS_KEY_ID") != NULL)
		return seal_keys(document, getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY"),
						 error);
	id = ctl_prompt("Access key ID for S3", NULL);
	puts("Enter the secret access key.");
	secret = ctl_prompt_password();
	sealed = seal_keys(document, id, secret, error);
	secret_free(secret);
	free(id);
	return sealed;
}

/*
 * Put a path or URL into a section.  Keys for S3 come from the environment or the terminal, and are
 * sealed with the local configuration, which is not used otherwise.
 */
bool
backup_section_set_repository(json_t *section, const json_t *local_document, const char *repository,
							  bool may_ask)
{
	Error error;
	json_t *options = backup_repository_options(repository, &error);
	char *sealed;

	if (options == NULL)
		return ctl_report(&error);
	json_decref(options);
	json_object_set_new(section, "repository", json_string(repository));
	json_object_del(section, "credentials");
	if (!backup_needs_access_key(section))
		return true;
	sealed = obtain_keys(local_document, may_ask, &error);
	if (sealed == NULL)
		return ctl_report(&error);
	json_object_set_new(section, "credentials", json_string(sealed));
	free(sealed);
	return true;
}

/* Likewise into a new section, which has no passphrase yet (backup_cipher.c).  NULL on failure. */
json_t *
backup_section_create(const json_t *local_document, const char *repository, bool may_ask)
{
	json_t *section = json_pack("{}");

	if (backup_section_set_repository(section, local_document, repository, may_ask))
		return section;
	json_decref(section);
	return NULL;
}

/* pgBackRest creates the directory and its missing parents. */
static bool
can_create_tablespace(const char *path, Error *error)
{
	char existing[PATH_MAX];
	char *slash;

	snprintf(existing, sizeof(existing), "%s", path);
	while (faccessat(AT_FDCWD, existing, W_OK | X_OK, AT_EACCESS) != 0)
	{
		if (errno != ENOENT || (slash = strrchr(existing, '/')) == NULL)
		{
			error_set(error, "could not use directory \"%s\" for a tablespace of the backup: %s",
					  path, strerror(errno));
			error_hint(error, "Create it on each node, and make postgres its owner.");
			return false;
		}
		slash[slash == existing] = '\0';
	}
	return true;
}

/* Those that "setup --from-backup" has found, as long as this member has no data. */
static bool
check_staging_tablespaces(const Settings *settings)
{
	const json_t *source =
		json_object_get(json_object_get(settings->document, "bootstrap"), "staging_source");
	json_t *tablespaces = json_object_get(source, "tablespaces");
	const char *oid;
	json_t *tablespace;
	Error error;
	int major;
	bool ok = true;

	if (json_object_size(tablespaces) == 0 ||
		data_directory_version(settings->data_dir, &major, NULL))
		return true;
	if (!data_owner_enter(settings, &error))
		return ctl_report(&error);
	json_object_foreach(tablespaces, oid, tablespace)
	{
		if (!can_create_tablespace(text_of(tablespace, "path"), &error))
			ok = ctl_report(&error);
	}
	data_owner_leave();
	return ok;
}

/* Can this host take backups, if they are on (pgbackrest_check_host()), and hold a staged one? */
bool
backup_check_host(const Settings *settings)
{
	Error error;
	bool ok = check_staging_tablespaces(settings);

	return (!backup_is_enabled(settings) || pgbackrest_check_host(settings, &error) ||
			ctl_report(&error)) &&
		   ok;
}

/*
 * Call "probe" with a pgbackrest.conf in a temporary directory, because the member's own may be in
 * use.  The caller acts as the owner of the data.  This changes settings->pgpass.  False: see "error".
 */
bool
backup_with_private_config(Settings *settings, BackupProbe probe, void *context, Error *error)
{
	char directory[SETTINGS_PATH_MAX - 8];
	bool ok;

	errno = ENAMETOOLONG;
	if (snprintf(directory, sizeof(directory), "%s.XXXXXX", settings->pgpass) >=
			(int) sizeof(directory) ||
		mkdtemp(directory) == NULL)
		return error_set(error, "could not create a directory next to \"%s\": %s", settings->pgpass,
						 strerror(errno));
	snprintf(settings->pgpass, sizeof(settings->pgpass), "%s/pgpass", directory);
	ok = pgbackrest_configure(settings, error) && probe(settings, context, error);
	return remove_tree(directory, error) && ok;
}

/* Call "probe" with pgBackRest configured for a section that is not in force.  False: see "error". */
bool
backup_probe(const Ctl *ctl, const json_t *section, BackupProbe probe, void *context, Error *error)
{
	json_t *dynamic = json_pack("{s:O}", "backup", section);
	Settings settings;
	bool ok = backup_load_settings(ctl, dynamic, &settings);

	json_decref(dynamic);
	if (!ok)
		return error_set(error, "could not use this node's configuration");
	ok = (backup_is_enabled(&settings) ||
		  error_set(error, "the section \"backup\" of the dynamic configuration is invalid")) &&
		 data_owner_enter(&settings, error);
	if (ok)
	{
		ok = backup_with_private_config(&settings, probe, context, error);
		data_owner_leave();
	}
	settings_free(&settings);
	return ok;
}
