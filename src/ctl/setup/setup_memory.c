/*-------------------------------------------------------------------------
 *
 * setup_memory.c
 *      The memory of this host, and the server parameters that suit it.
 *
 * shared_buffers follows the PostgreSQL manual, "Resource Consumption".  The files of control
 * groups are described in cgroups(7) and in the kernel's admin-guide/cgroup-v2.rst.
 *-------------------------------------------------------------------------
 */
#include "ctl/setup/setup_memory.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/file.h"
#include "config/config_internal.h"
#include "config/quantity.h"

#define MEMORY_MIN_MB 128
#define MEMORY_MAX_MB (INT64_C(16) << 20) /* effective_cache_size ends at 16 TB */

/* Four sorts or hashes in each of the default 100 connections. */
#define WORK_MEM_USERS 400

/* The lowest limit of a group and its ancestors.  "group" is overwritten. */
static int64_t
lowest_limit_mb(const char *root, const char *controller, char *group, const char *file)
{
	int64_t lowest_mb = INT64_MAX;

	for (char *end = strchr(group, '\0'); end != NULL; end = strrchr(group, '/'))
	{
		char path[PATH_MAX];
		char *text = NULL;
		int64_t limit_mb;

		*end = '\0';
		if (snprintf(path, PATH_MAX, "%s%s%s/%s", root, controller, group, file) < PATH_MAX)
			text = file_read(path, 64, NULL);
		limit_mb = text != NULL ? strtoll(text, NULL, 10) >> 20 : 0; /* also 0 for "max" */
		if (limit_mb > 0)
			lowest_mb = MIN(lowest_mb, limit_mb);
		free(text);
	}
	return lowest_mb;
}

/*
 * The memory limit of a process whose /proc/PID/cgroup has the text "membership", with the control
 * groups mounted at "root".  INT64_MAX: there is none.
 */
int64_t
setup_memory_limit_mb(const char *membership, const char *root)
{
	char *copy = strdup(membership);
	char *rest = copy;
	int64_t lowest_mb = INT64_MAX;

	for (char *line; (line = strsep(&rest, "\n")) != NULL;)
	{
		char *version_1 = strstr(line, ":memory:");
		int64_t limit_mb = INT64_MAX;

		if (strncmp(line, "0::", 3) == 0)
			limit_mb = lowest_limit_mb(root, "", line + 3, "memory.max");
		else if (version_1 != NULL)
			limit_mb = lowest_limit_mb(root, "/memory", version_1 + strlen(":memory:"),
									   "memory.limit_in_bytes");
		lowest_mb = MIN(lowest_mb, limit_mb);
	}
	free(copy);
	return lowest_mb;
}

/* The physical memory, or the limit of this process's control group if that is lower. */
int64_t
setup_memory_of_host_mb(void)
{
	char *membership = file_read("/proc/self/cgroup", 65536, NULL);
	int64_t limit_mb =
		setup_memory_limit_mb(membership != NULL ? membership : "", "/sys/fs/cgroup");
	int64_t physical_mb = (int64_t) sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE) >> 20;

	free(membership);
	return MIN(limit_mb, physical_mb);
}

/* Read a size that has a unit.  False: see "error". */
bool
setup_memory_parse(const char *text, int64_t *memory_mb, Error *error)
{
	char normal[QUANTITY_TEXT_MAX];
	const char *size = text;

	if (!text_to_int(text, "MB", memory_mb) && quantity_normalize(text, "MB", normal))
		size = normal;
	if (strchr(size, 'B') != NULL && text_to_int(size, "MB", memory_mb) &&
		*memory_mb >= MEMORY_MIN_MB && *memory_mb <= MEMORY_MAX_MB)
		return true;
	error_set(error, "\"%s\" is not an amount of memory between 128MB and 16TB", text);
	error_hint(error, "Use the unit MB, GB or TB, as in --memory 16GB.");
	return false;
}

static json_t *
size_text(int64_t size_mb)
{
	return size_mb % 1024 == 0 ? json_sprintf("%dGB", (int) (size_mb / 1024))
							   : json_sprintf("%dMB", (int) size_mb);
}

/* The parameters of a server that has this much memory to itself; a new object of texts. */
json_t *
setup_memory_parameters(int64_t memory_mb)
{
	int64_t quarter_mb = MIN(MAX(memory_mb, MEMORY_MIN_MB), MEMORY_MAX_MB) / 4;

	return json_pack("{s:o, s:o, s:o, s:o}", "shared_buffers", size_text(quarter_mb),
					 "effective_cache_size", size_text(3 * quarter_mb), "maintenance_work_mem",
					 size_text(MIN(quarter_mb / 4, 2048)), "work_mem",
					 size_text(MIN(MAX(quarter_mb / WORK_MEM_USERS, 4), 256)));
}
