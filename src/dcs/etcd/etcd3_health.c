/*-------------------------------------------------------------------------
 *
 * etcd3_health.c
 *      What will hurt, as the servers of etcd say about themselves.
 *
 * They are asked in turn, one every three ttl.  Nothing here decides anything: the
 * texts go to the log, and through dcs_problem() to people.  The fields are those
 * of StatusResponse (etcd, api/v3rpc/maintenance.go): alarms of the whole cluster
 * are among the errors of each member.  No I/O here.
 *-------------------------------------------------------------------------
 */
#include "dcs/etcd/etcd3_health.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dcs/etcd/etcd3_internal.h"

#define DEFAULT_QUOTA (UINT64_C(2) << 30) /* bytes; etcd's --quota-backend-bytes */

/*
 * The version in an answer to /maintenance/status, borrowed, if it can revoke leases early
 * (fixed in 3.4.31 and 3.5.13) or answer a linearizable read with old data (fixed in 3.4.42,
 * 3.5.28 and 3.6.9); else NULL.  See etcd's change logs.
 */
const char *
etcd3_defective_version(const json_t *status)
{
	static const unsigned fixed_patches[] = { [4] = 42, [5] = 28, [6] = 9 };
	const char *version = json_string_value(json_object_get(status, "version"));
	unsigned major = 0;
	unsigned minor = 0;
	unsigned patch = 0;

	if (version == NULL || sscanf(version, "%u.%u.%u", &major, &minor, &patch) != 3)
		return NULL;
	return major == 3 && (minor < 4 || (minor <= 6 && patch < fixed_patches[minor])) ? version
																					 : NULL;
}

/*
 * Is the database within a fifth of its quota?  Only 3.6 and later report the quota; the
 * default is assumed for the others, until the database is larger than that.
 */
static bool
is_nearly_full(const json_t *status)
{
	uint64_t size = etcd3_number(json_object_get(status, "dbSize"));
	uint64_t quota = etcd3_number(json_object_get(status, "dbSizeQuota"));

	if (quota == 0)
		quota = DEFAULT_QUOTA;
	return size >= quota / 5 * 4 && size <= quota;
}

/*
 * What is wrong with a server or with its cluster, as its answer to
 * /maintenance/status tells: the worst of it, "" if nothing is.
 */
void
etcd3_health_read(const json_t *status, char *problem, size_t size)
{
	const json_t *errors = json_object_get(status, "errors");

	problem[0] = '\0';
	for (size_t i = 0; i < json_array_size(errors); i++)
	{
		const char *text = json_string_value(json_array_get(errors, i));

		if (text == NULL)
			continue;
		if (strstr(text, "NOSPACE") != NULL)
		{
			snprintf(problem, size, "%s", ETCD3_OUT_OF_SPACE);
			return;
		}
		if (strstr(text, "CORRUPT") != NULL)
		{
			snprintf(problem, size,
					 "etcd has detected that its servers hold different data; run \"etcdctl alarm "
					 "list\"");
			return;
		}
	}
	if (is_nearly_full(status))
		snprintf(
			problem, size,
			"the database of etcd has reached 80%% of its quota (2 GB unless configured), and no "
			"failover is possible once it is full; start etcd with "
			"--auto-compaction-retention=1h, then run \"etcdctl defrag\"");
}
