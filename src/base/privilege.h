/*-------------------------------------------------------------------------
 *
 * privilege.h
 *      A program that root runs acts as the user who can edit its configuration.
 *
 * Reading a configuration file drops the privileges (config/local.c), before any path or address in
 * it is used.  Only the steps below get them back.  For other users, none of this has an effect.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_BASE_PRIVILEGE_H
#define PATRONI_BASE_PRIVILEGE_H

#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/file.h"

/* docs/internals/secrets.md lists them. */
typedef enum RootStep
{
	ROOT_ARGUMENT,	 /* a file, editor or pager that root has named */
	ROOT_OWN_FILE,	 /* a file of a fixed name beside the configuration file */
	ROOT_CREDENTIAL, /* a systemd credential of this instance */
	ROOT_SERVICES,	 /* systemctl and other fixed programs, and the units' drop-ins */
	ROOT_DIRECTORY,	 /* a new directory for data; see setup_directories.c */
} RootStep;

extern void privilege_init(void);
extern bool privilege_has_root(void);
extern bool privilege_is_dropped(void);
extern bool privilege_drop(const char *config_path, const struct stat *status,
						   Error *error) MUST_CHECK;
extern void privilege_reset(void);
extern void privilege_raise(RootStep step);
extern void privilege_lower(void);
extern FILE *privilege_open_argument(const char *path);

extern bool privilege_own_path(const char *path, char own[PATH_MAX]);
extern int privilege_open(const char *path);
extern char *privilege_read(const char *path, size_t size_max);
extern bool privilege_write(const NewFile *file, Error *error) MUST_CHECK;

#endif /* PATRONI_BASE_PRIVILEGE_H */
