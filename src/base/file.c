/*-------------------------------------------------------------------------
 *
 * file.c
 *      Reading a whole file, and writing one atomically.
 *-------------------------------------------------------------------------
 */
#include "base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/*
 * Read to the end of the input.  The result is malloc'ed and NUL-terminated; "length" may be
 * NULL.  Returns NULL and sets errno on failure: EFBIG for more than "max" bytes.
 */
char *
file_read_fd(int fd, size_t max, size_t *length)
{
	char *text = NULL;
	size_t used = 0;
	size_t room = 0;
	ssize_t got;

	do
	{
		if (used == room)
		{
			char *larger;

			room = room == 0 ? 4096 : room * 2;
			larger = realloc(text, room);
			got = -1;
			if (larger == NULL)
				break;
			text = larger;
		}
		got = TEMP_FAILURE_RETRY(read(fd, text + used, room - used));
		used += got > 0 ? (size_t) got : 0;
	} while (got > 0 && used <= max);
	if (got != 0)
	{
		int cause = got > 0 ? EFBIG : errno;

		free(text);
		errno = cause;
		return NULL;
	}
	text[used] = '\0';
	if (length != NULL)
		*length = used;
	return text;
}

/* As file_read_fd(), for the file with this name. */
char *
file_read(const char *path, size_t max, size_t *length)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	char *text = fd < 0 ? NULL : file_read_fd(fd, max, length);
	int cause = errno;

	if (fd >= 0)
		close(fd);
	errno = cause;
	return text;
}

/* Make the names in a directory durable. */
bool
directory_sync(const char *path, Error *error)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		return error_set(error, "could not open directory \"%s\": %s", path, strerror(errno));
	if (fsync(fd) != 0 && errno != EINVAL && errno != EBADF)
	{
		error_set(error, "could not sync directory \"%s\": %s", path, strerror(errno));
		close(fd);
		return false;
	}
	close(fd);
	return true;
}

static bool
write_all(int fd, const char *content, size_t length)
{
	while (length > 0)
	{
		ssize_t put = write(fd, content, length);

		if (put < 0 && errno == EINTR)
			continue;
		if (put <= 0)
			return false;
		content += put;
		length -= (size_t) put;
	}
	return true;
}

/*
 * Write a file durably, so that a reader and a crash see either all of it, with its mode and
 * owner, or what was there before.  A symbolic link at its name is not followed.  On failure
 * the temporary file is removed; errno is EEXIST if an exclusive file exists already.
 */
bool
file_write(const NewFile *file, Error *error)
{
	const char *name = file->temporary != NULL ? file->temporary : file->path;
	char temporary[PATH_MAX + 32];
	bool ok = true;
	int cause;
	int fd;

	snprintf(temporary, sizeof(temporary), "%s%s", name, file->temporary != NULL ? "" : ".XXXXXX");
	if (file->temporary == NULL)
		fd = mkostemp(temporary, O_CLOEXEC);
	else if (unlink(temporary) == 0 || errno == ENOENT)
		fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	else
		return error_set(error, "could not remove file \"%s\": %s", name, strerror(errno));
	if (fd < 0)
		return error_set(error, "could not create file \"%s\": %s", name, strerror(errno));

	if (!write_all(fd, file->content, file->length) || fchmod(fd, file->mode) != 0 ||
		(file->owner != NULL && fchown(fd, file->owner->pw_uid, file->owner->pw_gid) != 0) ||
		fsync(fd) != 0)
		ok = error_set(error, "could not write file \"%s\": %s", name, strerror(errno));
	else if (file->is_exclusive && link(temporary, file->path) != 0)
		ok = error_set(error, "could not write file \"%s\": %s", file->path, strerror(errno));
	else if (!file->is_exclusive && rename(temporary, file->path) != 0)
		ok = error_set(error, "could not rename file \"%s\" to \"%s\": %s", temporary, file->path,
					   strerror(errno));
	cause = errno;
	close(fd);
	if (!ok || file->is_exclusive)
		unlink(temporary);
	errno = cause;
	return ok && directory_sync(dirname(temporary), error);
}

/*
 * file_write() for a file that is written repeatedly.  A symbolic link stays, and its target is
 * replaced.  Nothing is written if the file has this content and mode already.
 */
bool
file_replace(const char *path, const char *content, size_t length, mode_t mode, Error *error)
{
	char target[PATH_MAX];
	char temporary[PATH_MAX + 16];
	NewFile file = { .path = target, .content = content, .length = length, .mode = mode };
	size_t old_length = 0;
	struct stat st;
	bool is_same;
	char *old;

	if (realpath(path, target) == NULL)
	{
		if (errno != ENOENT || strlen(path) >= sizeof(target))
			return error_set(error, "could not resolve \"%s\": %s", path, strerror(errno));
		memcpy(target, path, strlen(path) + 1);
	}
	old = file_read(target, length, &old_length);
	is_same = old != NULL && old_length == length && memcmp(old, content, length) == 0 &&
			  stat(target, &st) == 0 && (st.st_mode & 07777) == mode;
	free(old);
	snprintf(temporary, sizeof(temporary), "%s.patroni-new", target);
	file.temporary = temporary;
	return is_same || file_write(&file, error);
}

/* Does "name", a relative path, exist in the directory?  False also if that cannot be found out. */
bool
directory_has(const char *directory, const char *name)
{
	char path[PATH_MAX];

	return snprintf(path, sizeof(path), "%s/%s", directory, name) < (int) sizeof(path) &&
		   access(path, F_OK) == 0;
}
