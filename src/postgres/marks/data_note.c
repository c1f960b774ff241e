/*-------------------------------------------------------------------------
 *
 * data_note.c
 *      Small texts about a data directory that must outlive its content.
 *
 * A note is the file <data directory><suffix>.  Where that cannot be written, as
 * above many mount points, it is the extended attribute user<suffix> of the data
 * directory (xattr(7)), with the time of writing in front.  A file inside would
 * not do: pg_basebackup and initdb refuse a directory that is not empty, and
 * pg_rewind removes files that the source does not have.
 *
 * If both exist the attribute is the newer one, as writing the file removes it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres/marks/data_note.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "postgres/postgres_files.h"

#define NOTE_MAX		   ((size_t) 64 * 1024 * 1024)
#define ATTRIBUTE_NAME_MAX 64

static const char *
attribute_name(char name[ATTRIBUTE_NAME_MAX], const char *suffix)
{
	snprintf(name, ATTRIBUTE_NAME_MAX, "user%s", suffix);
	return name;
}

static char *
read_attribute(const char *data_directory, const char *suffix, struct timespec *written)
{
	char name[ATTRIBUTE_NAME_MAX];
	ssize_t length = getxattr(data_directory, attribute_name(name, suffix), NULL, 0);
	char *value = length > 0 ? calloc(1, XATTR_SIZE_MAX + 1) : NULL;
	char *text;

	if (value == NULL || getxattr(data_directory, name, value, XATTR_SIZE_MAX) <= 0)
	{
		free(value);
		return NULL;
	}
	written->tv_sec = (time_t) strtoll(value, &text, 10);
	written->tv_nsec = strtol(text, &text, 10);
	text += *text == ' ';
	return memmove(value, text, strlen(text) + 1);
}

/*
 * The text of a note, which the caller frees, and in *written (unless NULL) when it was written.
 * Returns NULL and sets errno on failure; ENOENT means that there is none.
 */
char *
data_note_read(const char *data_directory, const char *suffix, struct timespec *written)
{
	struct stat st;
	char path[PATH_MAX];
	char *text = read_attribute(data_directory, suffix, &st.st_mtim);

	errno = ENAMETOOLONG;
	if (text == NULL && path_beside(path, data_directory, suffix) && stat(path, &st) == 0)
		text = file_read(path, NOTE_MAX, NULL);
	if (text != NULL && written != NULL)
		*written = st.st_mtim;
	return text;
}

static bool
remove_attribute(const char *data_directory, const char *suffix, Error *error)
{
	char name[ATTRIBUTE_NAME_MAX];

	return removexattr(data_directory, attribute_name(name, suffix)) != 0 ||
		   directory_sync(data_directory, error);
}

/* Write or replace a note durably.  If neither place works, the error is that of the file. */
bool
data_note_write(const char *data_directory, const char *suffix, const char *text, Error *error)
{
	char name[ATTRIBUTE_NAME_MAX];
	char path[PATH_MAX];
	struct timespec now;
	char *value;
	bool ok;

	if (!path_beside(path, data_directory, suffix))
		return error_set(error, "data directory name is too long");
	if (file_replace(path, text, strlen(text), 0600, error))
	{
		utimensat(AT_FDCWD, path, NULL, 0); /* also if the text is the same */
		return remove_attribute(data_directory, suffix, error);
	}
	clock_gettime(CLOCK_REALTIME, &now);
	if (asprintf(&value, "%lld %ld %s", (long long) now.tv_sec, now.tv_nsec, text) < 0)
		return false;
	ok = setxattr(data_directory, attribute_name(name, suffix), value, strlen(value), 0) == 0 &&
		 directory_sync(data_directory, NULL);
	free(value);
	return ok;
}

/* Remove a note durably.  True also if there is none. */
bool
data_note_remove(const char *data_directory, const char *suffix, Error *error)
{
	char path[PATH_MAX];
	char *slash;
	bool ok = remove_attribute(data_directory, suffix, error);

	if (!path_beside(path, data_directory, suffix))
		return error_set(error, "data directory name is too long");
	/* on a read-only file system unlink() fails with EROFS even if there is no such file */
	if (access(path, F_OK) != 0)
		return ok;
	if (unlink(path) != 0)
		return error_set(error, "could not remove file \"%s\": %s", path, strerror(errno));
	if ((slash = strrchr(path, '/')) == NULL)
		return ok;
	slash[1] = '\0';
	return directory_sync(path, error) && ok;
}
