/*-------------------------------------------------------------------------
 *
 * shared_device.c
 *      Does the built-in etcd write to the same device as pg_wal?
 *
 * Two partitions of one disk count as one device (the kernel's
 * Documentation/ABI/stable/sysfs-block).  Logical volumes are not resolved.
 *-------------------------------------------------------------------------
 */
#include "supervisor/health/shared_device.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "config/own_store.h"

/* The sysfs directory of the disk that a partition belongs to; false if it is no partition. */
static bool
find_disk(dev_t device, struct stat *disk)
{
	char path[80];

	snprintf(path, sizeof(path), "/sys/dev/block/%u:%u/partition", major(device), minor(device));
	if (access(path, F_OK) != 0)
		return false;
	snprintf(path, sizeof(path), "/sys/dev/block/%u:%u/..", major(device), minor(device));
	return stat(path, disk) == 0;
}

static bool
is_same_device(const char *one_path, const char *other_path)
{
	struct stat one;
	struct stat other;

	if (stat(one_path, &one) != 0 || stat(other_path, &other) != 0)
		return false;
	return one.st_dev == other.st_dev ||
		   (find_disk(one.st_dev, &one) && find_disk(other.st_dev, &other) &&
			one.st_ino == other.st_ino);
}

/*
 * "local_document" is the result of local_config_to_json().  False also if this node runs no
 * built-in etcd, or a directory cannot be examined.
 */
bool
dcs_shares_wal_device(const json_t *local_document, const Settings *settings)
{
	char wal[SETTINGS_PATH_MAX + 16];
	ConfigProblems problems;
	LocalConfig *local;
	OwnStore store;
	bool is_shared;
	char *text;

	if (strcmp(settings->dcs_driver, "raft") != 0 ||
		(text = json_dumps(local_document, JSON_COMPACT)) == NULL)
		return false;
	local = local_config_from_json(text);
	explicit_bzero(text, strlen(text));
	free(text);
	snprintf(wal, sizeof(wal), "%s/pg_wal", settings->data_dir);
	config_problems_init(&problems);
	is_shared = local != NULL && own_store_settings(&store, local, &problems) && store.self >= 0 &&
				is_same_device(store.data_dir, wal);
	explicit_bzero(&store, sizeof(store));
	config_problems_free(&problems);
	local_config_free(local);
	return is_shared;
}
