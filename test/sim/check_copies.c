/*-------------------------------------------------------------------------
 *
 * check_copies.c
 *      S12: no automatic action removes the only remaining copy of an
 *      acknowledged commit or of an intact page, or the data of a standby
 *      that is kept behind on purpose.
 *
 * Unlike S7 this also protects commits that a failover was allowed to leave
 * behind.  It looks only at what is on the simulated disks, never at what the
 * product has concluded about them.
 *-------------------------------------------------------------------------
 */
#include "sim/check_internal.h"
#include "sim/damage.h"

/* Copy the commits of a directory that are not in "kept" and end after "from". */
static void
save_commits(const SimData *data, SimPosition kept, Lsn from)
{
	for (int i = 0; i < sim.n_writes; i++)
	{
		SimWrite *write = &sim.write[i];

		if (write->commit.lsn > from && sim_wal_contains(data->end, write->commit) &&
			(kept.lsn == 0 || !sim_wal_contains(kept, write->commit)))
			write->is_saved = true;
	}
}

/*
 * Save what pg_wal still has after the fork, and return whether that is everything.
 * Outside the profile "damage" it always is.
 */
bool
sim_save_wal(int node, SimPosition fork)
{
	const SimData *data = &sim.node[node].data;
	Lsn from = sim.profile.has_damage ? data->oldest_lsn : 0;

	if (data->end.lsn <= fork.lsn)
		return true;
	if (sim.profile.has_damage && sim.node[node].disk_is_full)
		return false;
	save_commits(data, fork, from);
	return from <= fork.lsn;
}

/* The data directory is renamed, with all that it contains. */
void
sim_keep_directory(int node)
{
	save_commits(&sim.node[node].data, (SimPosition){ -1, 0 }, 0);
	sim.node[node].kept_pages = sim_intact_pages(node);
	sim.node[node].has_kept_directory = true;
}

static bool
is_elsewhere(int node, const SimWrite *write)
{
	for (int n = 0; n < sim.n_nodes; n++)
	{
		const SimData *data = &sim.node[n].data;

		if (n != node && sim.node[n].is_member && data->state == HA_DATA_PRESENT &&
			!data->is_rewinding && sim_wal_contains(data->end, write->commit))
			return true;
	}
	return write->is_saved;
}

static void
check_commits(int node, SimPosition kept)
{
	for (int i = 0; i < sim.n_writes; i++)
	{
		const SimWrite *write = &sim.write[i];

		if (write->acked_us >= 0 && sim_wal_contains(sim.node[node].data.end, write->commit) &&
			(kept.lsn == 0 || !sim_wal_contains(kept, write->commit)) && !is_elsewhere(node, write))
			sim_fail("S12 %s discards the only copy of commit %d, acknowledged by %s at %lld ms",
					 check_name(node), i, check_name(write->node),
					 (long long) (write->acked_us / 1000));
	}
}

static void
check_pages(int node, uint32_t pages)
{
	pages &= sim_intact_pages(node);
	for (int n = 0; n < sim.n_nodes; n++)
		if (sim.node[n].is_member)
			pages &= ~(sim.node[n].kept_pages | (n != node ? sim_intact_pages(n) : 0));
	if (pages != 0)
		sim_fail("S12 %s discards the only intact copy of a page in %s", check_name(node),
				 (pages & SIM_VOLUME_PAGES) != 0 ? "the tablespace" : "its data directory");
}

/*
 * A data directory is about to lose its WAL after "kept" (lsn 0: all of it) and
 * these pages, a bit each.  An operator who has asked for that may lose anything.
 */
void
sim_check_copies(int node, SimPosition kept, uint32_t pages)
{
	const SimNode *self = &sim.node[node];

	if (self->kind != SIM_OURS || self->may_be_cloned)
		return;
	if (sim.profile.has_damage)
		check_pages(node, pages);
	if (self->data.state != HA_DATA_PRESENT)
		return;
	check_commits(node, kept);
	if (self->data.content.is_kept_behind)
		sim_fail("S12 %s discards the data of a delayed or paused standby", check_name(node));
	if ((sim.profile.norepair >> node & 1) != 0)
		sim_fail("S12 %s discards its data, but is tagged norepair", check_name(node));
}
