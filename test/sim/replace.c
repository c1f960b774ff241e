/*-------------------------------------------------------------------------
 *
 * replace.c
 *      The steps that discard a member's data for a clone or a rewind, in the
 *      order that cluster/discard.c decides.  As supervisor/task/task_remove.c.
 *
 * Outside the profile "damage" there is no room for a second copy, and reading
 * the source takes no time.  There are no replica methods.
 *-------------------------------------------------------------------------
 */
#include "sim/damage.h"
#include "sim/postgres_model.h"

static void decide(int node);

/* Save the WAL that the task's source does not have. */
static DiscardCommits
save_commits(int node)
{
	const SimNode *self = &sim.node[node];
	const SimData *data = &self->data;

	if (data->state != HA_DATA_PRESENT ||
		sim_save_wal(node, sim_wal_common(data->end, sim.node[self->task.source].data.end)) ||
		data->is_fresh_copy || data->consistent_at.lsn != 0)
		return DISCARD_COMMITS_SAFE;
	return self->disk_is_full ? DISCARD_COMMITS_UNSAVED : DISCARD_COMMITS_UNSAVABLE;
}

static void
give_up(int node, DiscardVerdict verdict)
{
	sim_task_finish(node, verdict.action == DISCARD_RETRY ? HA_TASK_FAILED : HA_TASK_IMPOSSIBLE,
					verdict.because);
}

/* May pg_rewind change files?  If not, the task has ended. */
bool
sim_may_rewind(int node)
{
	DiscardFacts facts = { .purpose = DISCARD_FOR_REWIND, .commits = save_commits(node) };
	DiscardVerdict verdict = discard_judge(&facts);

	if (verdict.action != DISCARD_NOW)
		give_up(node, verdict);
	return verdict.action == DISCARD_NOW;
}

static void
check_removal(int node)
{
	SimPosition nothing = { .branch = sim.node[node].data.end.branch, .lsn = 0 };

	sim_check_destroy(node, nothing);
	sim_check_copies(node, nothing, SIM_ALL_PAGES);
}

static DiscardSource
read_result(int node)
{
	if (!sim_task_source_stays(node))
		return DISCARD_SOURCE_INTERRUPTED;
	return sim.node[sim.node[node].task.source].data.content.damaged != 0 ? DISCARD_SOURCE_DAMAGED
																		  : DISCARD_SOURCE_READABLE;
}

static void
end_read(int node)
{
	sim.node[node].task.discard.source = read_result(node);
	decide(node);
}

static void
end_copy(int node)
{
	SimNode *self = &sim.node[node];
	DiscardFacts *facts = &self->task.discard;

	if (self->disk_is_full)
		facts->has_room = false;
	else if (read_result(node) != DISCARD_SOURCE_READABLE)
		facts->source = read_result(node);
	else
	{
		if (sim_task_awaits_checkpoint(node, end_copy))
			return;
		if (discard_judge(facts).action == DISCARD_COPY_AND_KEEP)
			sim_keep_directory(node);
		check_removal(node);
		sim_task_install_copy(node);
		self->task.lsn = self->data.checkpoint.lsn;
		sim_task_finish(node, HA_TASK_OK, NULL);
		return;
	}
	decide(node);
}

static void
decide(int node)
{
	SimTask *task = &sim.node[node].task;
	DiscardVerdict verdict = discard_judge(&task->discard);

	sim_trace(node, "its old data: %s", verdict.because);
	if (verdict.action == DISCARD_NOW)
	{
		check_removal(node);
		sim_data_clear(node);
		if (task->task == HA_TASK_BASEBACKUP)
			sim_task_begin_clone(node);
		else
			sim_task_finish(node, HA_TASK_OK, NULL);
	}
	else if (verdict.action == DISCARD_READ_SOURCE && !sim.profile.has_damage)
	{
		task->discard.source = DISCARD_SOURCE_READABLE;
		decide(node);
	}
	else if (verdict.action == DISCARD_READ_SOURCE)
		sim_task_begin_backup(node, end_read);
	else if (verdict.action == DISCARD_COPY_AND_REMOVE || verdict.action == DISCARD_COPY_AND_KEEP)
		sim_task_begin_backup(node, end_copy);
	else
		give_up(node, verdict);
}

/*
 * Replace or remove the data directory, or what an interrupted pg_rewind has left of it,
 * and end the task.  Its source answers.
 */
void
sim_replace_data(int node)
{
	SimNode *self = &sim.node[node];
	DiscardFacts *facts = &self->task.discard;

	facts->purpose = DISCARD_FOR_CLONE;
	facts->commits = save_commits(node);
	facts->has_room = (sim.profile.has_room >> node & 1) != 0 && !self->disk_is_full;
	facts->can_keep = !self->has_kept_directory;
	decide(node);
}
