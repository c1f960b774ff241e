/*-------------------------------------------------------------------------
 *
 * source.c
 *      The primary that a standby cluster follows, and the person who ends that.
 *
 * It is the last node, a server without a member.  It fails over in place: its
 * WAL goes on, on a new timeline, from a position that may be before what the
 * standby cluster has.  In half of the runs the cluster may be promoted at some time.
 *
 * S1: no member is promoted and no fence opens before a person has asked for it.
 *
 * Simplified: it has no clients and every slot; a cluster is not demoted.
 *-------------------------------------------------------------------------
 */
#include "sim/postgres_model.h"
#include "sim/trouble.h"

#include <stdio.h>
#include <string.h>

#define WRITE_US SIM_MS(300)

static bool is_promotion_asked;

/* Is it a standby cluster, as the store has it now? */
bool
sim_is_standby_cluster(void)
{
	const SimKey *key = sim.profile.has_source ? sim_store_find("config") : NULL;

	return key != NULL ? strstr(key->value, "standby_cluster") != NULL : sim.profile.has_source;
}

/* May a member be a primary, or get ready for that? */
bool
sim_may_have_primary(void)
{
	return !sim.profile.has_source || is_promotion_asked;
}

static bool
is_up(void)
{
	return sim_server_answers(SIM_SOURCE, SIM_SOURCE);
}

static void
write_more(int node, int64_t number, void *owned)
{
	(void) owned;
	if (is_up())
	{
		sim_server_insert(node, (int) sim_between(50, 500));
		sim_server_flush(node);
	}
	sim_later(WRITE_US, write_more, node, number, NULL);
}

static void
come_back(int node, int64_t lost, void *owned)
{
	SimData *data = &sim.node[node].data;
	uint32_t timeline = sim_timeline_of(data->end);

	(void) owned;
	if (lost >= 0 && !is_promotion_asked)
	{
		if (data->end.lsn - (Lsn) lost > data->checkpoint.lsn + MODEL_CHECKPOINT_SIZE)
			data->end.lsn -= (Lsn) lost;
		data->written_lsn = data->end.lsn;
		data->end.branch = sim_branch_make(data->end.branch, data->end.lsn, timeline + 1, node);
		sim_history_add(data, timeline + 1, timeline, data->end.lsn, false);
		sim_data_crash_recovery(node);
		sim_wal_checkpoint_written(data->checkpoint);
		sim_trace(node, "has failed over to timeline %u", timeline + 1);
	}
	sim_server_start(node, false);
	/* who could not be rewound without it tries again only now and then */
	for (int n = 0; n < sim.n_nodes && sim_is_standby_cluster(); n++)
		if (sim.node[n].server.state == HA_SERVER_STOPPED)
			sim.node[n].repaired_us = sim.now_us;
}

/* It dies; in its place comes the same, or another with all or less of its WAL. */
bool
sim_strike_source(void)
{
	int64_t lost = sim_chance(500) ? sim_between(-1, 0) : sim_between(1, 2000);

	if (!is_up())
		return false;
	sim_server_kill(SIM_SOURCE);
	sim_later(sim_between(SIM_MS(100), SIM_MS(8000)), come_back, SIM_SOURCE, lost, NULL);
	return true;
}

/* A person promotes the cluster. */
bool
sim_strike_promote_cluster(void)
{
	int node = sim_some_live_node();

	if (node < 0 || sim.seed % 2 == 0)
		return false;
	sim_trace(node, "OPERATOR promotes the cluster");
	is_promotion_asked = true;
	return sim_edit_config(node, "{\"standby_cluster\": null}");
}

/* Before the members are started. */
void
sim_source_start(void)
{
	SimNode *source = &sim.node[SIM_SOURCE];

	is_promotion_asked = false;
	snprintf(source->name, sizeof(source->name), "node%d", SIM_SOURCE + 1);
	source->kind = SIM_PATRONI;
	source->host_is_up = true;
	source->disk_slowness = 1;
	sim_data_make_cluster(SIM_SOURCE);
	sim_server_start(SIM_SOURCE, false);
	write_more(SIM_SOURCE, 0, NULL);
}
