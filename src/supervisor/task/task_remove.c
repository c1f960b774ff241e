/*-------------------------------------------------------------------------
 *
 * task_remove.c
 *      Removes the content of the data directory so that it can be cloned again.
 *
 * The leader key outlives a leader, so what is here may be all that is left.
 * Keeping it until the copy is complete would take twice the disk space.  Instead
 * everything that the removal and the copy need is checked right before.
 *
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "supervisor/data_check.h"
#include "supervisor/data_files.h"
#include "supervisor/task/task_discard.h"

static void __attribute__((noreturn)) fail(TaskWork *work, HaTaskOutcome outcome, Error *error)
{
	task_redact(work->settings, error->message);
	task_leave(work, outcome, error->message);
}

/* Ends the task unless there is a source.  Returns the replica method that will be used. */
static void
require_source(TaskWork *work, char method[TASK_METHOD_MAX])
{
	HaTaskOutcome outcome;
	Error error;

	error_clear(&error);
	if (task_choose_method(work, method, &outcome, &error))
		return;
	error_wrap(&error, "keeping the data directory until a base backup can start");
	fail(work, outcome, &error);
}

/* Does the WAL differ from the leader's in a way that the history files do not show? */
static bool
has_hidden_fork(TaskWork *work, const DivergenceFacts *facts, const DivergenceResult *result)
{
	WalSample sample = result->common.timeline != 0 ? task_sample_wal(work, facts, &result->common)
													: WAL_SAMPLE_NONE;

	if (sample != WAL_SAMPLE_NONE)
		return sample == WAL_SAMPLE_DIFFERS;
	return facts->local_timeline == facts->leader_timeline &&
		   (facts->was_primary || facts->local_lsn > facts->leader_lsn ||
			facts->local_wal == LOCAL_WAL_SHUT_DOWN || facts->local_wal == LOCAL_WAL_CRASHED);
}

static void
save_wal(TaskWork *work)
{
	DivergenceFacts facts;
	DivergenceResult result;
	Error error;

	if (task_find_divergence(work, &result, &facts, &error))
	{
		task_save_wal(work, &facts, has_hidden_fork(work, &facts, &result));
		return;
	}
	/* pg_control may be damaged */
	memset(&facts, 0, sizeof(facts));
	if (!task_ask_leader(work, &facts, &error))
	{
		error_wrap(&error, "keeping the data directory until a base backup can start");
		fail(work, HA_TASK_FAILED, &error);
	}
	task_save_wal(work, &facts, false);
}

/* HA_TASK_REMOVE_DATA.  Ends the process. */
void
task_remove_data(TaskWork *work)
{
	const Settings *settings = work->settings;
	const char *dir = settings->data_dir;
	char method[TASK_METHOD_MAX];
	bool keeps_data;
	Error error;

	error_clear(&error);
	require_source(work, method);
	keeps_data = task_method_flag(settings, method, "keep_data");
	if (!data_check_is_data_directory(dir, &error) ||
		(!keeps_data && !data_check_removal(dir, &error)) ||
		(strcmp(method, "basebackup") == 0 &&
		 !data_check_base_backup(dir, settings_value(settings, "postgresql", "basebackup", NULL),
								 &error)))
	{
		error_wrap(&error, "nothing was removed");
		fail(work, HA_TASK_IMPOSSIBLE, &error);
	}
	if (data_mark_get(dir) == DATA_MARK_NONE)
	{
		(void) task_archive(work);
		save_wal(work);
		require_source(work, method); /* that may have taken long */
		keeps_data = task_method_flag(settings, method, "keep_data");
	}
	if (task_is_cancelled())
		task_leave(work, HA_TASK_FAILED, "canceled");
	if (keeps_data)
		task_report("L1 keeping the contents of \"%s\" for the replica method (keep_data)", dir);
	if (!(keeps_data ? data_files_give_up(dir, &error) : data_files_remove(dir, &error)))
		fail(work, HA_TASK_FAILED, &error);
	task_leave(work, HA_TASK_OK, NULL);
}
