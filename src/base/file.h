/*-------------------------------------------------------------------------
 *
 * file.h
 *      Reading a whole file, and writing one atomically.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BASE_FILE_H
#define PATRONI_BASE_FILE_H

#include <pwd.h>
#include <sys/types.h>

#include "base/error.h"

typedef struct NewFile
{
	const char *path;
	const char *content;
	size_t length;
	mode_t mode;
	const struct passwd *owner; /* NULL: this user */
	const char *temporary;		/* its name meanwhile, in the same directory; NULL: a unique one */
	bool is_exclusive;			/* fail with EEXIST instead of replacing a file */
} NewFile;

extern char *file_read_fd(int fd, size_t max, size_t *length);
extern char *file_read(const char *path, size_t max, size_t *length);
extern bool file_write(const NewFile *file, Error *error) MUST_CHECK;
extern bool file_replace(const char *path, const char *content, size_t length, mode_t mode,
						 Error *error) MUST_CHECK;
extern bool directory_has(const char *directory, const char *name);
extern bool directory_sync(const char *path, Error *error) MUST_CHECK;

#endif /* PATRONI_BASE_FILE_H */
