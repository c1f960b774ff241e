/*-------------------------------------------------------------------------
 *
 * restore_groups.c
 *      What the steps of a Citus group need to know about the other groups.
 *
 * Invariants:
 *  (1) All groups record the same time of the restore in their history, so a later restore to any
 *      time follows matching timelines.
 *  (2) No restored server starts before every group has replaced the keys of its old data.  The
 *      coordinator, which admits the clients, starts when all workers have a leader.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/restore_agent.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/citus_groups.h"
#include "cluster/text.h"
#include "ctl/local_server.h"

/* Citus names them so (Assign2PCIdentifier() in its transaction/remote_transaction.c). */
static const char prepared_sql[] =
	"SELECT FROM pg_prepared_xacts "
	"WHERE gid LIKE 'citus\\_%' AND prepared < pg_postmaster_start_time()";

/* False at the end of the list.  *other has no "json" if that group's record is not known. */
static bool
find_group(const Restore *restore, size_t position, int *number, PhaseRecord *other)
{
	const json_t *item = json_array_get(restore->loop.record.groups, position);
	char key[16];

	*number = (int) json_integer_value(item);
	snprintf(key, sizeof(key), "%d", *number);
	*other = phase_record(&restore_table, json_object_get(restore->loop.records, key));
	return item != NULL;
}

static bool
is_same_restore(const Restore *restore, const PhaseRecord *other)
{
	return strcmp(other->id, restore->loop.record.id) == 0;
}

static bool
is_worker(const Restore *restore)
{
	return restore->loop.record.groups != NULL &&
		   restore->agent.settings.citus.group != CITUS_COORDINATOR;
}

/* Invariant (1): the time to record, borrowed.  "" if the coordinator has not chosen it yet. */
const char *
restore_groups_stopped_at(const Restore *restore, const char *now)
{
	PhaseRecord coordinator;
	int number;

	if (!is_worker(restore))
		return now;
	(void) find_group(restore, 0, &number, &coordinator);
	return is_same_restore(restore, &coordinator) ? restore_record(coordinator.json).stopped_at
												  : "";
}

/* Invariant (2).  A group that has begun another operation has completed its part. */
bool
restore_groups_allow_start(Restore *restore)
{
	const char *phase = is_worker(restore) ? "start" : "clone";
	PhaseRecord other;
	int number;

	for (size_t i = 0; find_group(restore, i, &number, &other); i++)
	{
		bool has_passed = is_same_restore(restore, &other)
							  ? phase_has_begun(&other, phase)
							  : other.json != NULL && !restore->loop.record.is_canceled;

		if (number != restore->agent.settings.citus.group && !has_passed)
			return error_set(&restore->error, "group %d has not %s yet", number,
							 is_worker(restore) ? "recorded its new timeline" : "started");
	}
	return true;
}

/* Each group takes the first use of a name after its own backup.  "context" is a Restore. */
StepResult
restore_step_compare(void *context)
{
	Restore *restore = context;
	int64_t own_us = restore->record.point_us;
	PhaseRecord other;
	int number;

	if (is_worker(restore) || own_us == 0 || restore->record.accepts_gap)
		return STEP_DONE;
	for (size_t i = 1; find_group(restore, i, &number, &other); i++)
	{
		int64_t other_us = restore_record(other.json).point_us;

		if (!is_same_restore(restore, &other))
			return restore_wait(restore, "could not read the record of group %d", number);
		if (other_us == 0 || llabs(other_us - own_us) <= RESTORE_SKEW_US)
			continue;
		error_set(&restore->error,
				  "the restore points of that name in groups 0 and %d are %lld s apart", number,
				  llabs(other_us - own_us) / 1000000);
		error_hint(&restore->error,
				   "If the name was used twice, choose another target. If only the "
				   "clocks differed, add --accept-data-loss.");
		return restore_fail(restore);
	}
	return STEP_DONE;
}

/* The supervisors run the recovery of Citus (supervisor/citus/recovery.c).  Likewise. */
StepResult
restore_step_resolve(void *context)
{
	Restore *restore = context;
	PGconn *conn = local_server_connect(&restore->agent.settings, &restore->error);
	PGresult *result =
		conn != NULL ? local_server_query(conn, prepared_sql, NULL, &restore->error) : NULL;
	bool is_resolved = result != NULL && PQntuples(result) == 0;

	if (PQntuples(result) > 0)
		error_set(&restore->error,
				  "Citus has not resolved %d prepared transactions yet: see \"patroni_ctl check\"",
				  PQntuples(result));
	PQclear(result);
	PQfinish(conn);
	if (is_resolved)
		return STEP_DONE;
	agent_wait(&restore->agent, 500);
	return STEP_WAITS;
}
