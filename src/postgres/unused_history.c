/*-------------------------------------------------------------------------
 *
 * unused_history.c
 *      History files of timelines of which there is no WAL.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres/unused_history.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "postgres/history_rules.h"

static bool
join(char path[PATH_MAX], const char *directory, const char *name)
{
	int			length = snprintf(path, PATH_MAX, "%s/%s", directory, name);

	return length >= 0 && length < PATH_MAX;
}

/* 8 upper case hexadecimal digits; 0: something else. */
static uint32_t
timeline_of_name(const char *name)
{
	char		digits[9];

	memcpy(digits, name, 8);
	digits[8] = '\0';
	return strspn(digits, "0123456789ABCDEF") == 8 ? (uint32_t) strtoul(digits, NULL, 16) : 0;
}

static bool
is_segment(const char *name)
{
	return strlen(name) == 24 && strspn(name, "0123456789ABCDEF") == 24;
}

static bool
is_history(const char *name)
{
	return strlen(name) == 16 && strcmp(name + 8, ".history") == 0;
}

/* The newest timeline before that one with such a file in pg_wal; 0: none. */
static uint32_t
newest_before(const char *data_directory, bool (*is_meant) (const char *name), uint32_t before)
{
	char		directory[PATH_MAX];
	DIR		   *dir = join(directory, data_directory, "pg_wal") ? opendir(directory) : NULL;
	struct dirent *entry;
	uint32_t	newest = 0;

	if (dir == NULL)
		return 0;
	while ((entry = readdir(dir)) != NULL)
	{
		uint32_t	timeline = is_meant(entry->d_name) ? timeline_of_name(entry->d_name) : 0;

		if (timeline > newest && timeline < before)
			newest = timeline;
	}
	closedir(dir);
	return newest;
}

/* The newest timeline that there is a WAL segment of; 0: none. */
uint32_t
history_newest_segment(const char *data_directory)
{
	return newest_before(data_directory, is_segment, UINT32_MAX);
}

/* HistoryFiles.before */
uint32_t
history_file_before(void *context, uint32_t timeline)
{
	return newest_before(*(const char **) context, is_history, timeline);
}

/* HistoryFiles.remove */
bool
history_file_remove(void *context, uint32_t timeline)
{
	char		name[40];
	char		path[PATH_MAX];

	snprintf(name, sizeof(name), "pg_wal/%08X.history", timeline);
	return join(path, *(const char **) context, name) && unlink(path) == 0;
}

/* history_remove_unused() there; "from" is the newest timeline that pg_control names. */
int
history_files_remove_unused(const char *data_directory, uint32_t from)
{
	HistoryFiles files = {.context = &data_directory, .before = history_file_before, .remove = history_file_remove};
	uint32_t	segment = history_newest_segment(data_directory);

	return history_remove_unused(&files, segment > from ? segment : from);
}
