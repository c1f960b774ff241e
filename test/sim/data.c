/*-------------------------------------------------------------------------
 *
 * data.c
 *      A data directory: history files, a new cluster, crash recovery.
 *
 * Simplified: of its contents only WAL positions, pg_control and the history
 * files are kept.  A history file's earlier lines are found through the other
 * files, or in the directory's own past if one is missing.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "postgres/history_rules.h"
#include "sim/postgres_model.h"

#define FIRST_LSN	UINT64_C(0x2000000)

/* An empty directory.  The server must not run. */
void
sim_data_clear(int node)
{
	SimData    *data = &sim.node[node].data;
	SimServer  *server = &sim.node[node].server;

	memset(data, 0, sizeof(*data));
	data->state = HA_DATA_EMPTY;
	data->control_state = HA_CONTROL_UNKNOWN;
	data->end.branch = data->checkpoint.branch = data->minimum_recovery.branch = data->consistent_at.branch = -1;
	data->upstream = -1;
	server->n_slots = 0;
	server->stream_from = -1;
	if (server->state == HA_SERVER_UNKNOWN)
		server->state = HA_SERVER_STOPPED;
}

/* The files of this directory are made now. */
void
sim_data_born(int node)
{
	SimData    *data = &sim.node[node].data;

	data->state = HA_DATA_PRESENT;
	snprintf(data->id, sizeof(data->id), "%d%llx", node + 1, (unsigned long long) sim.now_us);
}

/* Can a server run on it without WAL or files from elsewhere? */
bool
sim_data_is_usable(const SimData *data)
{
	return data->state == HA_DATA_PRESENT && !data->is_rewinding && data->consistent_at.lsn == 0;
}

/* As UpdateMinRecoveryPoint(): it never goes back before what a rewind has set. */
void
sim_data_needs_wal_up_to(SimData *data, SimPosition replayed)
{
	while (replayed.branch >= 0 && replayed.lsn < sim.branch[replayed.branch].fork_lsn)
		replayed.branch = sim.branch[replayed.branch].parent;
	if (data->consistent_at.lsn == 0 || replayed.lsn > data->minimum_recovery.lsn)
		data->minimum_recovery = replayed;
}

/* A history file from before the run; all directories share these. */
static const SimHistoryFile *
ancient_file(uint32_t timeline)
{
	static SimHistoryFile files[SIM_TIMELINES_MAX];

	files[timeline] = (SimHistoryFile) {timeline, timeline - 1, FIRST_LSN / 2 + (Lsn) timeline * 1024, false};
	return &files[timeline];
}

/* NULL: no such file. */
const SimHistoryFile *
sim_history_find(const SimData *data, uint32_t timeline)
{
	if (timeline > 1 && timeline <= sim.profile.first_timeline)
		return ancient_file(timeline);
	for (int i = 0; i < data->n_history; i++)
		if (data->history[i].timeline == timeline)
			return &data->history[i];
	return NULL;
}

/* A file that exists stays what it is. */
void
sim_history_add(SimData *data, uint32_t timeline, uint32_t parent, Lsn lsn, bool is_placed)
{
	SimHistoryFile *file;

	if (timeline <= 1 || sim_history_find(data, timeline) != NULL)
		return;
	if (data->n_history >= SIM_HISTORY_MAX)
	{
		sim_fail("bug in the simulator: too many history files");
		return;
	}
	file = &data->history[data->n_history++];
	file->timeline = timeline;
	file->parent = parent;
	file->lsn = lsn;
	file->is_placed = is_placed;
}

/* The newest timeline of which there is WAL. */
static uint32_t
newest_with_wal(const SimData *data)
{
	uint32_t	newest = data->checkpoint_timeline;

	if (sim_timeline_of(data->minimum_recovery) > newest)
		newest = sim_timeline_of(data->minimum_recovery);
	if (sim_timeline_of(data->end) > newest)
		newest = sim_timeline_of(data->end);
	return newest;
}

/* As PostgreSQL's findNewestTimeLine(): the unbroken run of files. */
uint32_t
sim_newest_after(const SimData *data, uint32_t timeline)
{
	while (sim_history_find(data, timeline + 1) != NULL)
		timeline++;
	return timeline;
}

/* Where a timeline began, by files or else by the directory's own past. */
static bool
find_parent(const SimData *data, uint32_t timeline, uint32_t *parent, Lsn *lsn)
{
	const SimHistoryFile *file;

	/* the truth first: it is what the file of its own timeline says */
	for (int b = data->end.branch; b >= 0 && sim.branch[b].parent >= 0; b = sim.branch[b].parent)
	{
		uint32_t	older = sim.branch[sim.branch[b].parent].timeline;

		if (sim.branch[b].timeline == timeline && older != timeline)
		{
			*parent = older;
			*lsn = sim.branch[b].fork_lsn;
			return true;
		}
	}
	file = sim_history_find(data, timeline);
	if (file == NULL)
		return false;
	*parent = file->parent;
	*lsn = file->lsn;
	return true;
}

/* Is "ancestor" in the history of "timeline"?  Where did that leave it? */
bool
sim_history_fork(const SimData *data, uint32_t timeline, uint32_t ancestor, Lsn *fork_lsn)
{
	uint32_t	parent;
	Lsn			lsn;

	while (timeline > ancestor && find_parent(data, timeline, &parent, &lsn))
	{
		if (parent == ancestor)
		{
			*fork_lsn = lsn;
			return true;
		}
		timeline = parent;
	}
	return false;
}

/* The lines of a history file; how many. */
int
sim_history_list(const SimData *data, uint32_t timeline, TimelineHistory *entries, int max)
{
	uint32_t	parent;
	Lsn			lsn;
	int			count = 0;

	for (uint32_t at = timeline; count < max && find_parent(data, at, &parent, &lsn); at = parent)
	{
		entries[count].timeline = parent;
		entries[count].switch_lsn = lsn;
		count++;
	}
	for (int i = 0; i < count / 2; i++)
	{
		TimelineHistory newer = entries[i];

		entries[i] = entries[count - 1 - i];
		entries[count - 1 - i] = newer;
	}
	return count;
}

/* --- the files for postgres/history_rules.c --- */

static uint32_t
file_before(void *context, uint32_t timeline)
{
	const SimData *data = context;
	uint32_t	newest = 0;

	for (int i = 0; i < data->n_history; i++)
		if (data->history[i].timeline > newest && data->history[i].timeline < timeline)
			newest = data->history[i].timeline;
	return newest;
}

static bool
file_remove(void *context, uint32_t timeline)
{
	SimData    *data = context;
	size_t		at = (size_t) (sim_history_find(data, timeline) - data->history);

	data->history[at] = data->history[--data->n_history];
	return true;
}

static bool
file_is_placed(void *context, uint32_t timeline)
{
	return sim_history_find(context, timeline)->is_placed;
}

static bool
file_make(void *context, uint32_t timeline, uint32_t newest, uint32_t parent)
{
	Lsn			lsn;

	if (!sim_history_fork(context, newest, timeline, &lsn))
		sim_history_add(context, timeline, parent, 0, true);
	else if (find_parent(context, timeline, &parent, &lsn))
		sim_history_add(context, timeline, parent, lsn, false);
	return true;
}

#define FILES_OF(data)	(&(HistoryFiles) {data, file_before, file_remove, file_is_placed, file_make, NULL})

/* Before somebody is followed. */
void
sim_history_remove_placed(SimData *data)
{
	history_remove_placed(FILES_OF(data), newest_with_wal(data));
}

/* Before a standby recovers. */
void
sim_history_remove_unused(SimData *data)
{
	(void) history_remove_unused(FILES_OF(data), newest_with_wal(data));
}

/* After that, if the supervisor starts it. */
void
sim_history_bridge(SimData *data)
{
	(void) history_bridge(FILES_OF(data), data->checkpoint_timeline);
}

/* initdb.  Only the first one makes the cluster that all others join. */
void
sim_data_make_cluster(int node)
{
	SimData    *data = &sim.node[node].data;

	sim_data_clear(node);
	sim_data_born(node);
	data->system_identifier = SIM_SYSTEM_ID + (uint64_t) sim.n_branches;
	data->end.branch = sim_branch_make(-1, 0, sim.profile.first_timeline, node);
	data->end.lsn = data->written_lsn = FIRST_LSN;
	data->checkpoint = data->end;
	data->checkpoint.lsn -= MODEL_CHECKPOINT_SIZE;
	data->checkpoint_redo = data->checkpoint.lsn;
	data->checkpoint_timeline = sim.profile.first_timeline;
	data->control_state = HA_CONTROL_SHUTDOWNED;
	sim_wal_written(data->end);
}

/*
 * Single user mode: recovers to the end of the WAL on disk and shuts down,
 * which writes a checkpoint record of its own.
 */
void
sim_data_crash_recovery(int node)
{
	SimData    *data = &sim.node[node].data;

	if (data->written_lsn > data->end.lsn)
		data->end.lsn = data->written_lsn;
	if (!sim_wal_is_owner(node, data->end))
		data->end.branch = sim_branch_make(data->end.branch, data->end.lsn,
										   sim_timeline_of(data->end), node);
	data->checkpoint = data->end;
	data->checkpoint_redo = data->end.lsn;
	data->checkpoint_timeline = sim_timeline_of(data->end);
	data->end.lsn += MODEL_CHECKPOINT_SIZE;
	data->written_lsn = data->end.lsn;
	sim_wal_written(data->end);
	data->minimum_recovery.branch = -1;
	data->minimum_recovery.lsn = 0;
	data->is_standby_configured = false;
	data->is_fresh_copy = false;
	data->control_state = HA_CONTROL_SHUTDOWNED;
}
