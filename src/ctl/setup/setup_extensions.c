/*-------------------------------------------------------------------------
 *
 * setup_extensions.c
 *      The libraries that a new cluster preloads, its worker slots and its locale.
 *-------------------------------------------------------------------------
 */
#include "ctl/setup/setup_extensions.h"

#include <langinfo.h>
#include <locale.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cluster/text.h"
#include "postgres/postgres_files.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
#define LIBRARY_MAX		64

/*
 * All background workers share max_worker_processes.  The defaults of max_parallel_workers and
 * max_logical_replication_workers take 12, and the latter's launcher 1.  Ours are the worker, the
 * session probe, the creator of logical slots and the warm-up.
 */
#define BASE_WORKERS (12 + 1 + 4)

/* A launcher and a few jobs; timescaledb.max_background_workers is 16 by default. */
#define LIBRARY_WORKERS		4
#define TIMESCALEDB_WORKERS 17

/* Take the next name off a list with commas.  False at its end. */
static bool
next_library(const char **list, char name[LIBRARY_MAX])
{
	size_t length;

	*list += strspn(*list, ", ");
	length = strcspn(*list, ", ");
	snprintf(name, LIBRARY_MAX, "%.*s", (int) length, *list);
	*list += length;
	return length > 0;
}

static bool
has_only(const char *text, const char *characters)
{
	return text[0] != '\0' && text[strspn(text, characters)] == '\0';
}

/* The encoding is always UTF8, which initdb accepts only with such a locale. */
static bool
locale_fits(const char *name)
{
	locale_t locale;
	bool is_utf8;

	if (!has_only(name, NAME_CHARACTERS "@"))
		return ctl_refuse("--locale needs the name of a locale, such as en_US.UTF-8");
	if (strcmp(name, "C") == 0 || strcmp(name, "POSIX") == 0)
		return true;
	locale = newlocale(LC_ALL_MASK, name, (locale_t) 0);
	if (locale == (locale_t) 0)
		return ctl_refuse("locale %s is not installed: dpkg-reconfigure locales", name);
	is_utf8 = strcmp(nl_langinfo_l(CODESET, locale), "UTF-8") == 0;
	freelocale(locale);
	return is_utf8 || ctl_refuse("locale %s does not use UTF-8, the encoding of the cluster", name);
}

/* Check --preload and --locale, before any file is written.  False: the reason was reported. */
bool
setup_extensions_options_fit(const Ctl *ctl)
{
	const char *libraries = ctl->values[OPTION_PRELOAD];
	const char *locale = ctl->values[OPTION_LOCALE];

	if (ctl->flags[OPTION_EXISTING] && (libraries != NULL || locale != NULL))
		return ctl_refuse("--existing keeps the server as it is, so it cannot be combined with "
						  "--preload or --locale");
	if (locale != NULL && ctl->values[OPTION_SOURCE_REPOSITORY] != NULL)
		return ctl_refuse("--from-backup keeps the locale of the backup, so omit --locale");
	if (libraries != NULL && (!has_only(libraries, NAME_CHARACTERS ", ") || libraries[0] == ','))
		return ctl_refuse("--preload needs names of libraries, such as timescaledb,pg_cron");
	return locale == NULL || locale_fits(locale);
}

/* The parameters for the value of --preload, which may be NULL; a new object of texts. */
json_t *
setup_extensions_parameters(const char *libraries)
{
	json_t *parameters = json_object();
	json_t *list = NULL;
	char name[LIBRARY_MAX];
	int n_workers = BASE_WORKERS;

	while (libraries != NULL && next_library(&libraries, name))
	{
		n_workers += strcmp(name, "timescaledb") == 0 ? TIMESCALEDB_WORKERS : LIBRARY_WORKERS;
		list =
			list == NULL ? json_string(name) : json_sprintf("%s,%s", json_string_value(list), name);
		json_object_set_new(parameters, "shared_preload_libraries", list);
	}
	json_object_set_new(parameters, "max_worker_processes", json_sprintf("%d", n_workers));
	return parameters;
}

static bool
has_library(const Settings *settings, const char *name)
{
	char path[SETTINGS_PATH_MAX + LIBRARY_MAX + 16];

	snprintf(path, sizeof(path), "%s/../lib/%s%s", settings->bin_dir, name,
			 strstr(name, ".so") != NULL ? "" : ".so");
	return access(path, F_OK) == 0;
}

/*
 * Does this host have the libraries that the configuration preloads?  They are looked for only where
 * PostgreSQL's own are beside its programs, and unless they have a path.  False: see "error".
 */
bool
setup_extensions_are_installed(const Settings *settings, Error *error)
{
	const char *list =
		settings_text(settings, "postgresql", "parameters", "shared_preload_libraries");
	char name[LIBRARY_MAX];

	if (list == NULL || !has_library(settings, "plpgsql") ||
		settings_value(settings, "postgresql", "parameters", "dynamic_library_path") != NULL)
		return true;
	while (next_library(&list, name))
	{
		if (!has_only(name, NAME_CHARACTERS) || has_library(settings, name))
			continue;
		error_set(error, "library \"%s\" is not installed for the server in %s", name,
				  settings->bin_dir);
		error_hint(error, "Install its package on every node.");
		return false;
	}
	return true;
}
