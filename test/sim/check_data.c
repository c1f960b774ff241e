/*-------------------------------------------------------------------------
 *
 * check_data.c
 *      What is right of data: no two members have other WAL that looks the
 *      same (S6), and nothing goes that is nowhere else (S7).
 *
 *-------------------------------------------------------------------------
 */
#include "sim/check_internal.h"
#include "sim/postgres_model.h"

/* The two branches on which the WAL of a member and its upstream parts. */
static bool
find_parting(int number, int upstream, int *ours, int *other)
{
	SimPosition common = sim_wal_common(sim.node[number].data.end, sim.node[upstream].data.end);

	*ours = sim.node[number].data.end.branch;
	*other = sim.node[upstream].data.end.branch;
	while (*ours >= 0 && sim.branch[*ours].parent != common.branch)
		*ours = sim.branch[*ours].parent;
	while (*other >= 0 && sim.branch[*other].parent != common.branch)
		*other = sim.branch[*other].parent;
	return common.branch >= 0 && *ours >= 0 && *other >= 0 && *ours != *other;
}

/*
 * Does a member follow one with other WAL under an id that Patroni made?  A Patroni
 * that gets the leader key asks nobody which ids are taken, and its replicas start to
 * stream when the ids are the same, whatever the positions where they began:
 * PostgreSQL, too, looks at no more than the id.  A standby of ours has no claim to go
 * by, and cannot tell the two apart where both began at the same position.
 */
bool
sim_check_is_patronis(int number, int upstream)
{
	int			ours;
	int			other;

	if (!find_parting(number, upstream, &ours, &other) || check.kind[ours] != BRANCH_PATRONI ||
		sim.branch[ours].timeline != sim.branch[other].timeline)
		return false;
	/* its own promotion, which it did not get to record before a member of ours claimed the id */
	if (check.kind[other] == BRANCH_LEASE)
		return sim.node[number].kind == SIM_PATRONI && sim.branch[ours].node == number;
	return sim.node[upstream].kind == SIM_PATRONI && check.kind[other] == BRANCH_PATRONI &&
		(sim.node[number].kind == SIM_PATRONI || sim.branch[ours].fork_lsn == sim.branch[other].fork_lsn);
}

/*
 * S6: a standby begins to stream from a server that has other WAL than it has,
 * and neither can know.  It has the timeline from a server that was promoted
 * to it by hand, while another member was promoted to the same id under the
 * lease, at the same position, and claimed it.  The ids, the history files
 * and the positions of both are the same, the claim is the upstream's, and
 * the standby itself was never a primary on it.  Who was, and who has it from
 * a leader that did not claim it, has to know.
 */
bool
sim_check_looks_the_same(int number, int upstream)
{
	int			ours;
	int			other;

	return find_parting(number, upstream, &ours, &other) &&
		check.kind[ours] == BRANCH_BY_HAND && check.kind[other] == BRANCH_LEASE &&
		sim.branch[ours].timeline == sim.branch[other].timeline &&
		sim.branch[ours].fork_lsn == sim.branch[other].fork_lsn &&
		sim.branch[ours].node != number;
}

/*
 * S6: the former upstream of a standby was promoted by hand to the id of the new one,
 * after the standby had been told to follow the new one and before its server had let go.
 * No decision can come between the two; the next look at its history file has to mend it.
 */
bool
sim_check_came_too_late(int number, int upstream)
{
	int			ours;
	int			other;

	return find_parting(number, upstream, &ours, &other) && check.kind[ours] == BRANCH_BY_HAND &&
		sim.branch[ours].timeline == sim.branch[other].timeline && sim.branch[ours].node != number &&
		sim.branch[ours].made_us > sim.node[number].data.upstream_changed_us;
}

/*
 * S6: a primary that was restored from a snapshot does not write its timeline a second
 * time.  It cannot know of the restore if the position in the key "status" is not past
 * the end of its WAL.  That is a documented limit, after which nothing is promised.
 */
void
sim_check_starts_as_primary(int number)
{
	const SimData *data = &sim.node[number].data;

	if (!data->is_restored || data->end.lsn >= sim.branch[data->end.branch].tip)
		return;
	if (check_old_optime(0) > data->end.lsn)
		sim_fail("S6 %s was restored from a snapshot and starts as the primary behind the published position",
				 check_name(number));
	else
	{
		sim_except(SIM_EXCEPT_RESTORED_UNNOTICED);
		sim.is_abandoned = true;
	}
}

/*
 * S7: a data directory is about to lose everything beyond "kept" (lsn 0: all).
 * What it holds of acknowledged writes that are not lost is durable in
 * another member's data directory too.  And a whole directory goes only when the
 * configuration allows it, a person asked for a new copy, a rewind or a base backup
 * left it unusable, or it is merely behind and the source has removed the WAL it needs.
 */
void
sim_check_destroy(int number, SimPosition kept)
{
	const SimNode *node = &sim.node[number];

	if (node->data.state != HA_DATA_PRESENT || node->data.end.lsn == 0)
		return;
	if (kept.lsn == 0 && !sim.profile.may_remove_data && !node->may_be_cloned && sim_data_is_usable(&node->data) &&
		!(sim_needs_removed_wal(number, node->task.source) &&
		  sim_wal_contains(sim.node[node->task.source].data.end, node->data.end)))
		sim_fail("S7 %s removes its data directory, which nobody has allowed", check_name(number));
	for (int i = sim.n_writes - 1; i >= 0; i--)
	{
		const SimWrite *write = &sim.write[i];
		bool		is_elsewhere = false;

		if (write->acked_us < 0 || write->is_lost ||
			(kept.lsn != 0 && sim_wal_contains(kept, write->commit)) ||
			!sim_wal_contains(node->data.end, write->commit))
			continue;
		for (int m = 0; m < sim.n_nodes && !is_elsewhere; m++)
			is_elsewhere = m != number && sim.node[m].is_member &&
				sim.node[m].data.state == HA_DATA_PRESENT && sim.node[m].data.end.lsn != 0 &&
				sim_wal_contains(sim.node[m].data.end, write->commit);
		if (!is_elsewhere)
		{
			sim_fail("S7 %s destroys write %d (acknowledged by %s at %lld ms), which is nowhere else",
					 check_name(number), i, check_name(write->node), (long long) (write->acked_us / 1000));
			return;
		}
	}
}
