/*-------------------------------------------------------------------------
 *
 * damage.c
 *      The profile "damage": damaged pages, missing volumes, delayed and paused
 *      standbys, and diverged WAL that is recycled before it can be saved.
 *
 * Each fault makes one member the only one that has something, and then gives
 * that member a reason for a rewind or a clone.  After the faults an operator
 * restores what was damaged, and runs reinit where a member key asks for it.
 *
 * Simplified: nothing reads a damaged page except a base backup.  A member is not
 * damaged while it is the source of another's task.
 *
 * A directory has four pages, one of them in a tablespace, and no WAL changes
 * them.  pg_rewind removes a tablespace that its source lacks; an interrupted one
 * leaves the pages.  In other profiles, diverged WAL is always saved.
 *-------------------------------------------------------------------------
 */
#include "sim/damage.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "ha/rejoin.h"
#include "sim/postgres_model.h"
#include "sim/trouble.h"

#define OPERATOR_US SIM_MS(3000) /* between two looks at the member keys */

/* Complete sim.profile, after everything else has been drawn. */
void
sim_damage_draw(void)
{
	SimProfile *profile = &sim.profile;
	int last = profile->n_nodes - 1;

	profile->has_damage = true;
	profile->hardships |= sim_hardships_allowed & UINT32_C(1) << SIM_WITH_REMOVED_WAL;
	profile->ttl_ms = 5000;
	profile->loop_wait_ms = profile->retry_timeout_ms = 2000;
	profile->n_faults = 1 + sim_pick(4);
	profile->duration_us = SIM_MS(15000);
	profile->tail_us = SIM_MS(35000);
	profile->has_room = (uint32_t) sim_pick(1 << SIM_NODES_MAX);
	if (sim_chance(150))
		profile->norepair = UINT32_C(1) << sim_pick(profile->n_nodes);
	if (last > 0 && sim_chance(250))
	{
		profile->nofailover = last;
		profile->delayed = UINT32_C(1) << last;
	}
}

/* Add to a member's configuration file. */
void
sim_damage_configure(int node, json_t *configuration)
{
	if ((sim.profile.norepair >> node & 1) != 0)
		json_object_set_new(json_object_get(configuration, "tags"), "norepair", json_true());
	if ((sim.profile.delayed >> node & 1) != 0)
		json_object_set_new(json_object_get(configuration, "postgresql"), "recovery_conf",
							json_pack("{s:i}", "recovery_min_apply_delay", SIM_APPLY_DELAY_MS));
}

/* --- what a directory contains --- */

/* The pages that can be read in this member's data directory, a bit each. */
uint32_t
sim_intact_pages(int node)
{
	const SimData *data = &sim.node[node].data;

	if (data->state == HA_DATA_EMPTY)
		return data->content.remains;
	return SIM_ALL_PAGES & ~data->content.damaged &
		   ~(data->content.lacks_volume ? SIM_VOLUME_PAGES : 0);
}

/* A base backup and pg_rewind both leave the target without the files that the source lacks. */
void
sim_damage_copied(int node, int source)
{
	SimContent *content = &sim.node[node].data.content;

	if (sim.node[source].data.content.lacks_volume)
		content->lacks_volume = content->is_volume_lost = true;
}

/* What the supervisor finds in and beside the data directory. */
void
sim_damage_observe_files(int node, HaPostgres *postgres)
{
	const SimContent *content = &sim.node[node].data.content;

	postgres->preserved = content->note;
	memset(postgres->incomplete, 0, sizeof(postgres->incomplete));
	if (content->lacks_volume)
		snprintf(postgres->incomplete, sizeof(postgres->incomplete), "its tablespace is empty");
}

/*
 * The worker looks at its server.  From then on S12 expects a pause to be known, until
 * the standby has streamed without it.
 */
void
sim_damage_observe(int node, HaPostgres *postgres)
{
	SimServer *server = &sim.node[node].server;
	SimContent *content = &sim.node[node].data.content;
	bool is_delayed = (sim.profile.delayed >> node & 1) != 0;

	if (server->is_replay_paused || !server->is_in_recovery)
		content->is_kept_behind = server->is_in_recovery;
	else if (server->is_streaming && server->state == HA_SERVER_RUNNING)
		content->is_kept_behind = is_delayed;
	else if (server->is_streaming)
		content->is_kept_behind &= is_delayed;

	/* as worker/replay_pause.c */
	sim_damage_observe_files(node, postgres);
	postgres->is_replay_held = server->is_replay_paused;
	postgres->preserved = content->note =
		ha_rejoin_preserved(postgres, is_delayed, &server->streamed_lsn);
}

/* --- faults --- */

static bool
is_source(int node)
{
	for (int n = 0; n < sim.n_nodes; n++)
		if (sim_task_running(n) != HA_TASK_NONE && sim.node[n].task.source == node)
			return true;
	return false;
}

static bool
may_be_damaged(int node)
{
	return sim.node[node].is_member && sim.node[node].data.state == HA_DATA_PRESENT &&
		   !is_source(node);
}

/* Long enough for a standby's WAL to be removed, and for a primary to be replaced. */
static bool
send_away(int node)
{
	SimFault fault = sim_chance(500) ? SIM_FAULT_HOST_CRASH : SIM_FAULT_CUT_NODE;

	sim_faults_strike_for(fault, node, SIM_MS(sim_between(8000, 16000)));
	return true;
}

static bool
damage_page(int keeper)
{
	uint32_t page = UINT32_C(2) << sim_pick(SIM_PAGES - 1);

	if ((sim_intact_pages(keeper) & page) == 0)
		return false;
	for (int n = 0; n < sim.n_nodes; n++)
		if (n != keeper && may_be_damaged(n))
		{
			sim_trace(n, "a page is damaged");
			sim.node[n].data.content.damaged |= page;
		}
	return send_away(keeper);
}

static void
mount_volume(int node, int64_t is_restored, void *owned)
{
	SimContent *content = &sim.node[node].data.content;

	(void) owned;
	if (!content->lacks_volume || (content->is_volume_lost && !is_restored))
		return;
	sim_trace(node, "its tablespace volume is back");
	content->lacks_volume = content->is_volume_lost = false;
	sim.node[node].repaired_us = sim.now_us;
	sim_server_changed(node);
}

/* The other hosts restart with an empty directory in place of the volume. */
static bool
lose_volumes(int keeper)
{
	if ((sim_intact_pages(keeper) & SIM_VOLUME_PAGES) == 0)
		return false;
	for (int n = 0; n < sim.n_nodes; n++)
	{
		SimContent *content = &sim.node[n].data.content;

		if (n == keeper || !may_be_damaged(n) || content->lacks_volume || sim_chance(200))
			continue;
		sim_faults_strike_for(SIM_FAULT_HOST_CRASH, n, SIM_MS(sim_between(500, 3000)));
		if (sim.node[n].host_is_up)
			continue;
		sim_trace(n, "its tablespace volume is missing");
		content->lacks_volume = true;
		content->is_volume_lost = sim_chance(300);
		sim_later(SIM_MS(sim_between(5000, 40000)), mount_volume, n, false, NULL);
	}
	return send_away(keeper);
}

static void
resume_replay(int node, int64_t number, void *owned)
{
	(void) number;
	(void) owned;
	if (!sim.node[node].server.is_replay_paused)
		return;
	sim_trace(node, "OPERATOR resumes replay");
	sim.node[node].server.is_replay_paused = false;
	sim_redo_wake(node);
	sim_server_changed(node);
}

static void
send_away_later(int node, int64_t number, void *owned)
{
	(void) number;
	(void) owned;
	if (sim.is_faulty)
		send_away(node);
}

static bool
pause_replay(int node)
{
	SimServer *server = &sim.node[node].server;

	if (!sim_server_answers(node, node) || !server->is_in_recovery || server->is_promoting)
		return false;
	server->is_replay_paused = true;
	sim_server_changed(node);
	sim_later(SIM_MS(sim_between(0, 3000)), send_away_later, node, 0, NULL);
	sim_later(SIM_MS(sim_between(5000, 40000)), resume_replay, node, 0, NULL);
	return true;
}

static void
order(int node, HaCommandKind kind)
{
	HaCommand command = { .id = (uint64_t) sim.now_us << 8 | (uint64_t) node, .kind = kind };

	sim_trace(node, "OPERATOR orders a %s", kind == HA_COMMAND_FAILOVER ? "failover" : "reinit");
	command.accepts_loss = true;
	if (kind == HA_COMMAND_FAILOVER)
		snprintf(command.candidate, sizeof(command.candidate), "%s", sim.node[node].name);
	else
		command.force = sim.node[node].may_be_cloned = true;
	(void) sim_command(node, &command);
}

static void
order_failover(int node, int64_t number, void *owned)
{
	(void) number;
	(void) owned;
	if (sim.is_faulty && sim_store_leader() < 0 && node != sim.profile.nofailover)
		order(node, HA_COMMAND_FAILOVER);
}

static void
lose_primary(int node, int64_t candidate, void *owned)
{
	(void) owned;
	if (!sim.is_faulty)
		return;
	sim_faults_strike_for(SIM_FAULT_HOST_CRASH, node, SIM_MS(10000));
	if (sim_chance(300))
		sim_faults_strike_for(SIM_FAULT_FULL_DISK, node, SIM_MS(18000));
	sim_later(SIM_MS(sim.profile.ttl_ms + 2000), order_failover, (int) candidate, 0, NULL);
}

/* The primary goes on alone and fails, and a standby that lacks all of that is promoted. */
static bool
promote_stale(int candidate)
{
	int leader = sim_store_leader();
	int64_t alone_us = SIM_MS(sim_between(1000, 14000));

	if (leader < 0)
		return false;
	if (candidate == leader)
		candidate = (leader + 1) % sim.profile.n_nodes;
	for (int n = 0; n < sim.n_nodes; n++)
		if (n != leader && sim.node[n].is_member)
			sim_faults_strike_for(SIM_FAULT_HOST_CRASH, n, alone_us);
	sim_later(alone_us, lose_primary, leader, candidate, NULL);
	return true;
}

/* One of this profile's faults, now.  False: it makes no sense at this moment. */
bool
sim_strike_damage(SimFault fault, int node)
{
	switch (fault)
	{
		case SIM_FAULT_DAMAGED_PAGE:
			return damage_page(node);
		case SIM_FAULT_MISSING_VOLUME:
			return lose_volumes(node);
		case SIM_FAULT_PAUSED_REPLAY:
			return pause_replay(node);
		case SIM_FAULT_STALE_PROMOTION:
			return promote_stale(node);
		default:
			return send_away(node);
	}
}

/* --- the operator, after the faults --- */

static bool
says(int node, const char *text)
{
	char name[CLUSTER_NAME_MAX];
	const SimKey *key;

	snprintf(name, sizeof(name), "members/%s", sim.node[node].name);
	key = sim_store_find(name);
	return key != NULL && key->value != NULL && strstr(key->value, text) != NULL;
}

/* A lost volume is cloned from a leader that has it, or else restored from a backup. */
static void
read_member_keys(int unused, int64_t number, void *owned)
{
	int leader = sim_store_leader();
	bool can_clone = leader >= 0 && !sim.node[leader].data.content.lacks_volume;

	(void) owned;
	for (int n = 0; n < sim.n_nodes; n++)
	{
		HaTask task = sim_task_running(n);

		if (!sim.node[n].is_member)
			continue;
		mount_volume(n, !can_clone, NULL);
		if (can_clone && task != HA_TASK_REMOVE_DATA && task != HA_TASK_BASEBACKUP &&
			(says(n, "patroni_ctl reinit") ||
			 (says(n, "\"incomplete\"") && sim.node[n].data.content.lacks_volume)))
			order(n, HA_COMMAND_REINITIALIZE);
	}
	sim_later(OPERATOR_US, read_member_keys, unused, number, NULL);
}

/* The faults have ended. */
void
sim_damage_heal(void)
{
	if (!sim.profile.has_damage)
		return;
	for (int n = 0; n < sim.n_nodes; n++)
	{
		sim.node[n].data.content.damaged = 0;
		resume_replay(n, 0, NULL);
	}
	read_member_keys(-1, 0, NULL);
}
