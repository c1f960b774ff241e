/*-------------------------------------------------------------------------
 *
 * snapshot.c
 *      A host is switched off and started from an earlier snapshot of its disk.
 *
 * The snapshot is what a power loss would have left at that moment, with the
 * same directory id.  The operator restores it only while another member that may
 * lead has all that this one has: whoever overwrites the last copy loses it.
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include "sim/postgres_model.h"
#include "sim/trouble.h"

typedef struct Snapshot
{
	SimData data;
	SimServer server; /* for its replication slots */
} Snapshot;

static void
restore(int node, int64_t number, void *owned)
{
	const Snapshot *snapshot = owned;
	SimNode *self = &sim.node[node];

	(void) number;
	if (!sim.is_faulty || !self->is_member || self->is_namesake || !sim_has_copy(node))
		return;
	if (self->host_is_up)
		sim_faults_strike(SIM_FAULT_HOST_CRASH, node, -1);
	if (self->host_is_up)
		return;
	sim_check_restored(node, snapshot->data.end);
	self->data = snapshot->data;
	self->data.is_restored = true;
	self->data.written_lsn = self->data.end.lsn;
	self->server.insert = self->data.end;
	self->server.n_slots = snapshot->server.n_slots;
	memcpy(self->server.slots, snapshot->server.slots, sizeof(self->server.slots));
	memcpy(self->server.slot_moved_to, snapshot->server.slot_moved_to,
		   sizeof(self->server.slot_moved_to));
	sim_note(node, "restored", self->data.end.lsn, 0);
	sim_trace(node, "OPERATOR restores the snapshot: WAL ends at %X on timeline %u",
			  (unsigned) self->data.end.lsn, sim_timeline_of(self->data.end));
}

/* Take a snapshot now, and restore it 1 to 15 s later.  False: there is nothing to take. */
bool
sim_strike_snapshot(int node)
{
	const SimNode *self = &sim.node[node];
	Snapshot *snapshot;

	if (self->data.state != HA_DATA_PRESENT || self->is_namesake)
		return false;
	snapshot = malloc(sizeof(*snapshot));
	if (snapshot == NULL)
		abort();
	snapshot->data = self->data;
	snapshot->server = self->server;
	sim_later(sim_between(SIM_MS(1000), SIM_MS(15000)), restore, node, 0, snapshot);
	return true;
}
