/*-------------------------------------------------------------------------
 *
 * commits.c
 *      What the backends of a server and its worker share about commits: the
 *      means by which they are held, refused or turned away, beside the fence.
 *
 * What it means is judged by commit_gate.c, when commits are held by
 * isolation_watch.c, both as they ship.
 *
 * Simplified: what is shared by processes of the server is a part of
 * SimServer, made anew where the real one makes its shared memory.
 *
 * All consequences of an interrupted wait happen at one instant.  A commit that
 * is held before it is written is never canceled, because that has no effect.
 *-------------------------------------------------------------------------
 */

#include "base/clock.h"
#include "cluster/application_name.h"
#include "ha/fitness.h"
#include "node/commit_gate.h"
#include "node/host_witness.h"
#include "sim/home.h"
#include "sim/postgres_model.h"

/* ------------------------------------------------------------------------
 * After a crash
 * ------------------------------------------------------------------------
 */

/* A number for the postmaster, as its pid. */
static int32_t
postmaster_of(int node)
{
	return (int32_t) sim.node[node].process[SIM_SERVER].incarnation;
}

/* The server's shared memory is new. */
void
sim_commits_begin(int node)
{
	const SimData *data = &sim.node[node].data;
	SimServer  *server = &sim.node[node].server;
	LeasePage  *page = sim.node[node].page;

	if (page != NULL)
		lease_page_begin_server(page, postmaster_of(node), server->start_wall_ms);
	server->exposed_lsn = 0;
	server->lonely_since_us = 0;
	server->is_isolated = false;
	server->is_exposed = server->sync_names.mode != SIM_ASYNC &&
		commit_gate_start_exposes(data->control_state, data->is_standby_configured, page);
	if (server->is_exposed)
	{
		sim_note(node, "exposed", 0, 0);
		sim_trace(node, "clients wait until the synchronous standbys have the WAL of this server");
	}
}

/* What clients of the server that has ended know of, at most; 0 = not known. */
Lsn
sim_commits_told(int node)
{
	const SimNode *self = &sim.node[node];

	return self->page == NULL ? 0 :
		lease_page_told(self->page, postmaster_of(node), self->server.start_wall_ms);
}

/*
 * Must clients still wait?  Asked by a new session and by the worker, each
 * with its own copy of the names.
 */
bool
sim_commits_are_exposed(int node, const SimSyncNames *names)
{
	SimServer  *server = &sim.node[node].server;

	if (!server->is_exposed)
		return false;
	if (server->is_in_recovery || server->state != HA_SERVER_RUNNING)
		return true;
	if (server->exposed_lsn == 0)
		server->exposed_lsn = sim.node[node].data.end.lsn;
	if (commit_gate_is_exposed(names->mode != SIM_ASYNC, server->replicated_lsn, server->exposed_lsn))
		return true;
	server->is_exposed = false;
	sim_note(node, "exposure over", server->replicated_lsn, 0);
	sim_trace(node, "clients need not wait for the synchronous standbys any longer");
	sim_check_shows(node);
	return false;
}

/* The wait of a commit for standbys was cut off. */
void
sim_commits_cut_off(int node)
{
	if (sim.node[node].page != NULL)
		lease_page_raise(&sim.node[node].page->cut_off_lsn, sim.node[node].data.end.lsn);
}

/* ------------------------------------------------------------------------
 * Without synchronous standbys
 * ------------------------------------------------------------------------
 */

/* Is a write refused because nobody would confirm it? */
bool
sim_commits_are_lonely(int node)
{
	const SimServer *server = &sim.node[node].server;
	GateStandbys standbys = {
		.timeout_us = sim.profile.commit_wait_timeout_us,
		.since_us = server->lonely_since_us,
		.now_us = sim_clock_us(node),
	};

	return sim_sync_is_defined(node) && commit_gate_is_lonely(&standbys) &&
		sim_sync_missing(node, &server->sync_names) > 0;
}

static void
watch_standbys(int node)
{
	SimServer  *server = &sim.node[node].server;
	bool		is_lonely = !server->is_in_recovery && sim_sync_is_defined(node) &&
		sim_sync_missing(node, &server->worker_names) > 0;

	if (is_lonely != (server->lonely_since_us != 0))
		server->lonely_since_us = is_lonely ? sim_clock_us(node) : 0;
}

/* ------------------------------------------------------------------------
 * Isolation
 * ------------------------------------------------------------------------
 */

/* Are commits held?  Asked by backends. */
bool
sim_commits_are_held(int node)
{
	const SimNode *self = &sim.node[node];

	return self->page != NULL &&
		commit_gate_is_held(self->server.is_isolated, self->page, sim_clock_us(node) / 1000);
}

/* As observer_confirmed_lsn(): the newest position of a standby that may lead. */
static Lsn
confirmed_lsn(const SimHome *worker)
{
	const SimServer *server = &sim.node[worker->node].server;
	const ClusterView *view = host_view(worker->host);
	Lsn			confirmed = 0;

	for (int k = 0; view != NULL && k < sim.n_nodes; k++)
		if ((server->receivers >> k & 1) != 0 && server->receiver_flush[k] > confirmed &&
			ha_could_lead(application_name_member(view, sim.node[k].name)))
			confirmed = server->receiver_flush[k];
	return confirmed;
}

/* One watch has stopped holding commits.  They continue unless the other still does. */
static void
release(SimHome *worker, const char *because)
{
	if (worker->isolation.held_since_ms != 0 || worker->site_isolation.held_since_ms != 0)
		return;
	sim.node[worker->node].server.is_isolated = false;
	sim_note(worker->node, "isolation end", 0, 0);
	sim_trace(worker->node, "no longer holding commits: %s", because);
}

/* The same watch as below, for the other site and the witness. */
static void
watch_site_isolation(SimHome *worker)
{
	SimNode    *self = &sim.node[worker->node];
	IsolationFacts facts = isolation_site_facts(worker->host, self->page, sim.profile.isolation_hold_after_ms,
												!self->server.is_in_recovery && baton_is_held(worker->host));
	IsolationVerdict verdict;

	if (facts.is_at_risk)
		facts.flushed_lsn = self->data.end.lsn;
	for (int k = 0; k < sim.n_nodes && facts.is_at_risk; k++)
		if (!sim_is_local(k) && self->server.receiver_flush[k] > facts.confirmed_lsn)
			facts.confirmed_lsn = self->server.receiver_flush[k];
	verdict = isolation_watch_look(&worker->site_isolation, &facts);
	if (verdict.release_because != NULL)
		release(worker, verdict.release_because);
	if (verdict.must_ask)
		host_ask_witness(worker->host);
	if (verdict.must_hold)
	{
		self->server.is_isolated = true;
		sim_note(worker->node, "site isolated", 0, 0);
		sim_trace(worker->node, "holding commits: neither the other site nor the witness answers");
	}
}

static void
watch_isolation(SimHome *worker)
{
	SimServer  *server = &sim.node[worker->node].server;
	IsolationFacts facts = isolation_facts(worker->host, sim.node[worker->node].page,
										   sim.profile.isolation_hold_after_ms,
										   !server->is_in_recovery && baton_is_held(worker->host));
	IsolationVerdict verdict;

	if (facts.is_at_risk)
	{
		facts.flushed_lsn = sim.node[worker->node].data.end.lsn;
		facts.confirmed_lsn = confirmed_lsn(worker);
	}
	verdict = isolation_watch_look(&worker->isolation, &facts);
	if (verdict.release_because != NULL)
		release(worker, verdict.release_because);
	if (verdict.must_ask)
		host_ask_store(worker->host);
	if (verdict.must_hold)
	{
		server->is_isolated = true;
		sim_note(worker->node, "isolated", 0, 0);
		sim_trace(worker->node, "holding commits: neither a standby nor the store answers");
		sim_check_held(worker->node);
	}
}

/* What an earlier worker has begun is ended, or confirmed, by this one. */
void
sim_commits_worker_begins(SimHome *worker)
{
	if (sim.node[worker->node].server.is_isolated)
		worker->isolation.held_since_ms = worker->site_isolation.held_since_ms = clock_now_ms();
}

/* The worker looks, when the engine and the store have had their turn. */
void
sim_commits_turn(SimHome *worker)
{
	int			node = worker->node;
	const SimServer *server = &sim.node[node].server;

	if (sim.profile.isolation_hold_after_ms >= 0)
	{
		watch_site_isolation(worker);
		watch_isolation(worker);
		sim_check_watched(node);
	}
	if (!sim.profile.engine_keeps_sync)
		return;
	watch_standbys(node);
	(void) sim_commits_are_exposed(node, &server->worker_names);
	if (!server->is_in_recovery)
		commit_gate_forget_cut_off(sim.node[node].page, server->worker_names.mode != SIM_ASYNC,
								   server->replicated_lsn);
}
