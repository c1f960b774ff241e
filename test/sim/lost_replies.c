/*-------------------------------------------------------------------------
 *
 * lost_replies.c
 *      The hardship "lost-replies": a write takes effect, and its writer never learns that.
 *
 * Random losses mostly hit renewals, and none hits the bootstrap.  Here each key counts its own
 * writes and deletions from the start of the run, so a rare write is as likely to be hit.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "base/hash.h"
#include "sim/store.h"

#define KINDS_MAX 128
#define FIRST_FEW 4 /* one of the first so many writes of a kind is hit */

static struct
{
	uint64_t hash;
	uint64_t count;
} kinds[KINDS_MAX];

/* Forget the writes of the previous run. */
void
sim_lost_replies_reset(void)
{
	memset(kinds, 0, sizeof(kinds));
}

static bool
is_hit(const WireWrite *write)
{
	uint64_t hash = sim_hash(sim.seed + hash_text(write->key) + (write->value == NULL));

	for (int i = 0; i < KINDS_MAX; i++)
		if (kinds[i].count == 0 || kinds[i].hash == hash)
		{
			kinds[i].hash = hash;
			return kinds[i].count++ == hash % FIRST_FEW;
		}
	return false;
}

static void
kill_writer(int node, int64_t home, void *owned)
{
	const SimProcess *processes = sim.node[node].process;

	(void) owned;
	for (int i = 0; i < SIM_PROCESSES; i++)
		if (processes[i].n_pauses > 0)
			return;
	if (!processes[sim_process_of((HaHome) home)].is_alive)
		return;
	sim_trace(node, "FAULT the writer is killed");
	if (home == HA_HOME_WORKER)
		sim_worker_kill(node);
	else
		sim_supervisor_kill(node);
}

/* Is the reply to this request, which has been executed, lost?  Then its writer may die too. */
bool
sim_reply_is_lost(const SimRequest *request)
{
	bool is_lost = false;

	if (!sim_has(SIM_WITH_LOST_REPLIES) || !sim.profile.has_faults || sim.peace_us != 0)
		return false;
	for (int i = 0; i < request->wire.n_writes; i++)
		if (is_hit(&request->wire.writes[i]))
		{
			sim_trace(request->node, "FAULT the reply to a write of %s is lost",
					  request->wire.writes[i].key);
			is_lost = true;
		}
	if (is_lost)
		sim_link_was_troubled(request->node, SIM_STORE);
	if (is_lost && sim_chance(333))
		sim_later(0, kill_writer, request->node, request->home, NULL);
	return is_lost;
}
