/*-------------------------------------------------------------------------
 *
 * recycling.c
 *      Servers remove old WAL, and a standby that needs it cannot stream.
 *
 * WAL before the last checkpoint goes unless wal_keep_size, a connected standby
 * or a replication slot retains it.  In half of the runs max_slot_wal_keep_size
 * is so small that the slot of an absent member retains nothing.
 *
 * Simplified: a slot is where the WAL of its member ends, and is not invalidated.
 * Outside the profile "damage", pg_rewind always finds the WAL that it needs.
 * Nothing is removed once the faults have stopped.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "sim/postgres_model.h"

#define INTERVAL_US SIM_MS(2000)
#define KEEP_BYTES	4000 /* wal_keep_size: a few seconds of the clients' writes */

static bool
retains_for(const SimServer *server, int member)
{
	char slot[64];

	if ((server->receivers & (UINT32_C(1) << member)) != 0)
		return true;
	if (sim_hardship_pick(SIM_WITH_REMOVED_WAL, 2) == 0)
		return false;
	member_slot_name(sim.node[member].name, slot);
	for (int i = 0; i < server->n_slots; i++)
		if (strcmp(server->slots[i], slot) == 0)
			return true;
	return false;
}

static void
remove_old_wal(int node)
{
	SimData *data = &sim.node[node].data;
	Lsn keep = data->end.lsn - KEEP_BYTES;

	if (data->checkpoint_redo < keep)
		keep = data->checkpoint_redo;
	for (int n = 0; n < sim.n_nodes; n++)
		if (n != node && sim.node[n].is_member && sim.node[n].data.end.lsn < keep &&
			retains_for(&sim.node[node].server, n))
			keep = sim.node[n].data.end.lsn;
	if (keep > data->oldest_lsn)
		data->oldest_lsn = keep;
}

static void
checkpoint_timeout(int unused, int64_t number, void *owned)
{
	(void) owned;
	if (!sim.is_faulty)
		return;
	for (int n = 0; n < sim.n_nodes; n++)
		if (sim.node[n].is_member && sim_server_answers(n, n))
		{
			remove_old_wal(n);
			sim_server_checkpoint(n);
		}
	sim_later(INTERVAL_US, checkpoint_timeout, unused, number, NULL);
}

/* The faults begin.  In a run that removes WAL the servers make regular checkpoints. */
void
sim_recycling_start(void)
{
	if (sim_has(SIM_WITH_REMOVED_WAL))
		sim_later(INTERVAL_US, checkpoint_timeout, -1, 0, NULL);
}

/* Does this member need WAL that the upstream has removed, or never had? */
bool
sim_needs_removed_wal(int node, int upstream)
{
	return sim_has(SIM_WITH_REMOVED_WAL) && upstream >= 0 &&
		   sim.node[node].data.end.lsn < sim.node[upstream].data.oldest_lsn;
}
