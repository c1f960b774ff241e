/*-------------------------------------------------------------------------
 *
 * redo.c
 *      The startup process of a standby replays the WAL that was received: at
 *      once, slowly, after a delay, or not at all while a query blocks it.
 *
 * A query blocks replay as with max_standby_streaming_delay = -1: until it ends,
 * is cancelled, or the server stops.  A promotion waits for all received WAL to be
 * replayed (PostgreSQL manual, "Standby Server Operation").
 *-------------------------------------------------------------------------
 */
#include "sim/postgres_model.h"

#define SLOW_STEP_US SIM_MS(100)

static void
replay(int node, int64_t limit, void *owned)
{
	SimNode *self = &sim.node[node];
	SimServer *server = &self->server;
	SimPosition replayed = self->data.end;
	Lsn step = (Lsn) (self->replay_rate * SLOW_STEP_US / 1000000);

	(void) owned;
	server->is_replay_pending = false;
	if (server->is_replay_paused || server->is_replay_blocked || !server->is_in_recovery)
		return;
	if (limit != 0 && (Lsn) limit < replayed.lsn && (Lsn) limit >= server->replayed_lsn)
		replayed.lsn = (Lsn) limit;
	if (step > 0 && server->replayed_lsn + step < replayed.lsn)
		replayed.lsn = server->replayed_lsn + step;
	server->replayed_lsn = replayed.lsn;
	if (sim_chance(100))
		sim_data_needs_wal_up_to(&self->data, replayed); /* some page was written */
	sim_server_replayed(node);
	if (replayed.lsn < self->data.end.lsn)
		sim_redo_wake(node);
}

/* There may be WAL to replay, or replay may go on. */
void
sim_redo_wake(int node)
{
	SimNode *self = &sim.node[node];

	if (self->server.is_replay_pending || !self->process[SIM_SERVER].is_alive)
		return;
	self->server.is_replay_pending = true;
	/* as recoveryApplyDelay(), which delays nothing before the server is consistent */
	if ((sim.profile.delayed >> node & 1) != 0 && self->server.state == HA_SERVER_RUNNING)
	{
		sim_later_in(node, SIM_SERVER, SIM_MS(SIM_APPLY_DELAY_MS), replay,
					 (int64_t) self->data.end.lsn, NULL);
		return;
	}
	sim_later_in(node, SIM_SERVER,
				 self->replay_rate > 0 ? SLOW_STEP_US : sim_disk_us(node, sim_between(100, 3000)),
				 replay, 0, NULL);
}

/* A query begins that conflicts with the next record.  False: this is no hot standby. */
bool
sim_redo_block(int node)
{
	SimServer *server = &sim.node[node].server;

	if (server->state != HA_SERVER_RUNNING || !server->is_in_recovery || server->is_promoting)
		return false;
	server->is_replay_blocked = true;
	return true;
}

/* That query ends, or is cancelled. */
void
sim_redo_unblock(int node)
{
	if (!sim.node[node].server.is_replay_blocked)
		return;
	sim_trace(node, "the query that blocked replay has ended");
	sim.node[node].server.is_replay_blocked = false;
	sim_redo_wake(node);
}

/* Is there received WAL that slow or blocked replay has not reached? */
bool
sim_redo_is_behind(int node)
{
	const SimNode *self = &sim.node[node];

	return (self->server.is_replay_blocked || self->replay_rate > 0) &&
		   self->server.replayed_lsn < self->data.end.lsn;
}
