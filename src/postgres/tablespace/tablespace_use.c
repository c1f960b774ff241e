/*-------------------------------------------------------------------------
 *
 * tablespace_use.c
 *      Tablespaces without permanent relations, whose contents may be lost.
 *
 * A tablespace for temporary files is often on a disk that is empty after a reboot.  It counts as
 * unused only if two sources agree.  The catalog files need no preparation, but are as old as the
 * last checkpoint.  TABLESPACE_USE_FILE lists the tablespaces in which relation files were last
 * seen, each OID between two newlines; it is a second old, but earlier versions did not write it.
 *-------------------------------------------------------------------------
 */
#include "postgres/tablespace/tablespace_use.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "postgres/postgres_files.h"

#define RECORD_MAX ((size_t) 1024 * 1024)

/* The names of temporary files and tables begin with a letter. */
static int
is_numbered(const struct dirent *entry)
{
	return entry->d_name[0] >= '0' && entry->d_name[0] <= '9';
}

/* In case of doubt it is. */
static bool
is_recorded(const char *data_directory, uint32_t oid)
{
	char path[PATH_MAX];
	char line[16];
	char *text;
	bool is_found;

	if (!path_join(path, sizeof(path), data_directory, TABLESPACE_USE_FILE))
		return true;
	if ((text = file_read(path, RECORD_MAX, NULL)) == NULL)
		return errno != ENOENT;
	snprintf(line, sizeof(line), "\n%u\n", oid);
	is_found = strstr(text, line) != NULL;
	free(text);
	return is_found;
}

/* Search "levels" directories down.  A dropped table leaves an empty file until a checkpoint. */
static TablespaceUse
find_relation(const char *directory, int levels)
{
	TablespaceUse use = TABLESPACE_UNUSED;
	DIR *dir = opendir(directory);

	if (dir == NULL)
		return TABLESPACE_UNKNOWN;
	for (const struct dirent *entry; use == TABLESPACE_UNUSED && (entry = readdir(dir)) != NULL;)
	{
		char path[PATH_MAX];
		struct stat status;

		if (!is_numbered(entry) || !path_join(path, sizeof(path), directory, entry->d_name))
			continue;
		if (levels > 0)
			use = find_relation(path, levels - 1);
		else if (stat(path, &status) == 0 && status.st_size > 0)
			use = TABLESPACE_USED;
	}
	closedir(dir);
	return use;
}

typedef struct Tablespace
{
	const char *data_directory;
	uint32_t oid;
	char path[PATH_MAX]; /* of its version directory */
} Tablespace;

/* False if the tablespaces could not be listed. */
static bool
for_each_tablespace(const char *data_directory, void (*visit)(const Tablespace *, void *),
					void *context)
{
	Tablespace tablespace = { .data_directory = data_directory };
	char version[CATALOG_DIRECTORY_MAX] = "";
	struct dirent **entries = NULL;
	char links[PATH_MAX];
	int count = path_join(links, sizeof(links), data_directory, "pg_tblspc")
					? scandir(links, &entries, is_numbered, alphasort)
					: -1;
	bool ok = count == 0 || (count > 0 && catalog_version_directory(data_directory, version));

	for (int i = 0; i < count; i++)
	{
		char location[PATH_MAX] = "";
		char link[PATH_MAX];

		tablespace.oid = (uint32_t) strtoul(entries[i]->d_name, NULL, 10);
		if (ok && path_join(link, sizeof(link), links, entries[i]->d_name) &&
			readlink(link, location, sizeof(location) - 1) > 0 &&
			path_join(tablespace.path, PATH_MAX, location[0] == '/' ? location : link, version))
			visit(&tablespace, context);
		free(entries[i]);
	}
	free(entries);
	return ok;
}

static void
print_if_used(const Tablespace *tablespace, void *out)
{
	TablespaceUse use = find_relation(tablespace->path, 1);

	if (use == TABLESPACE_USED ||
		(use == TABLESPACE_UNKNOWN && is_recorded(tablespace->data_directory, tablespace->oid)))
		fprintf(out, "\n%u\n", tablespace->oid);
}

/* Bring TABLESPACE_USE_FILE up to date while the server runs.  After a failure it is unchanged. */
void
tablespace_use_record(const char *data_directory)
{
	char path[PATH_MAX];
	char *text = NULL;
	size_t length = 0;
	FILE *out = open_memstream(&text, &length);
	bool ok;

	if (out == NULL)
		return;
	ok = for_each_tablespace(data_directory, print_if_used, out);
	if (fclose(out) == 0 && ok &&
		path_join(path, sizeof(path), data_directory, TABLESPACE_USE_FILE) &&
		(length > 0 || access(path, F_OK) == 0))
		(void) !file_replace(path, text, length, data_directory_file_mode(data_directory), NULL);
	free(text);
}

/* Is it certain that the tablespace has no permanent relation?  Does not look at its volume. */
bool
tablespace_is_unused(TablespaceAnswers *answers, const char *data_directory, uint32_t oid)
{
	ControlFile control;
	TablespaceUse use;

	if (is_recorded(data_directory, oid) || !control_file_load(data_directory, &control, NULL))
		return false;
	if (answers->checkpoint_lsn != control.checkpoint_lsn)
		answers->count = 0;
	answers->checkpoint_lsn = control.checkpoint_lsn;
	for (int i = 0; i < answers->count; i++)
		if (answers->items[i].oid == oid)
			return answers->items[i].use == TABLESPACE_UNUSED;
	use = catalog_tablespace_use(data_directory, oid);
	if (use != TABLESPACE_UNKNOWN && answers->count < TABLESPACE_ANSWERS_MAX)
	{
		answers->items[answers->count].oid = oid;
		answers->items[answers->count++].use = use;
	}
	return use == TABLESPACE_UNUSED;
}

typedef struct Creation
{
	void (*report)(bool is_created, const Error *message);
	TablespaceAnswers answers;
} Creation;

static void
create_if_unused(const Tablespace *tablespace, void *context)
{
	Creation *creation = context;
	Error message;
	bool is_created;

	if (access(tablespace->path, F_OK) == 0 || errno != ENOENT ||
		!tablespace_is_unused(&creation->answers, tablespace->data_directory, tablespace->oid))
		return;
	error_clear(&message);
	is_created =
		mkdir(tablespace->path,
			  data_directory_file_mode(tablespace->data_directory) & S_IRGRP ? 0750 : 0700) == 0;
	if (is_created)
		error_set(&message, "created the missing directory \"%s\"", tablespace->path);
	else
	{
		error_set(&message, "could not create directory \"%s\": %s", tablespace->path,
				  strerror(errno));
		error_hint(&message, "Mount its volume. Then run as root: install -d -m 700 -o %u \"%s\"",
				   (unsigned) geteuid(), tablespace->path);
	}
	error_wrap(&message, "tablespace %u has no permanent relations", tablespace->oid);
	creation->report(is_created, &message);
}

/*
 * Create the missing version directories of unused tablespaces, and report each attempt.  Call this
 * just before the server starts, which it also does without them.
 */
void
tablespace_create_unused(const char *data_directory,
						 void (*report)(bool is_created, const Error *message))
{
	(void) for_each_tablespace(data_directory, create_if_unused, &(Creation){ .report = report });
}
