/*-------------------------------------------------------------------------
 *
 * observe.c
 *      What the server looks like from outside, in files and processes, and
 *      whether it hangs.
 *
 * What the worker says of it is added in src/node/supervisor_end.c.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "supervisor/shared_files.h"
#include "supervisor/supervisor_internal.h"

/* The facts for self_check(), borrowed until the next turn. */
SelfFacts
observe_self_facts(const Supervisor *supervisor)
{
	return (SelfFacts){ clock_now_ms(),
						&supervisor->page->health,
						host_settings(supervisor->host),
						host_view(supervisor->host),
						&supervisor->health,
						host_store_is_reachable(supervisor->host),
						supervisor->workerless_ms };
}

/* What hangs, as the probes show it; else what the worker sees of it while it looks. */
void
observe_add_hang(void *context, HaPostgres *postgres)
{
	const Supervisor *supervisor = context;
	const char *verdict = health_watch_verdict(&supervisor->health);
	SelfFacts facts = observe_self_facts(supervisor);

	if (verdict[0] == '\0' && postgres->is_observed)
		return;
	memset(postgres->hang, 0, sizeof(postgres->hang));
	snprintf(postgres->hang, sizeof(postgres->hang), "%s", verdict);
	if (facts.settings != NULL)
		self_check(&facts, postgres);
}

/* SupervisorOps.see */
void
observe_server(void *context, HaPostgres *postgres)
{
	Supervisor *supervisor = context;
	const Settings *settings = host_settings(supervisor->host);

	postmaster_observe(supervisor->postmaster, postgres);
	snprintf(postgres->progress, sizeof(postgres->progress), "%s", supervisor->progress);
	if (settings != NULL)
		data_watch_look(supervisor->data_watch, settings->data_dir, postgres);
}

/* SupervisorOps.server */
int64_t
observe_postmaster(void *context)
{
	return postmaster_pid(((Supervisor *) context)->postmaster);
}

/*
 * Keep the probes running, and look at what they have measured: also while the
 * worker drives, who may be stuck in what they find.
 */
void
observe_health(Supervisor *supervisor)
{
	const Settings *settings = host_settings(supervisor->host);
	const HaPostgres *postgres = host_last_postgres(supervisor->host);
	HealthFacts facts;

	if (settings == NULL)
		return;
	memset(&facts, 0, sizeof(facts));
	facts.now_ms = clock_now_ms();
	facts.wall_ms = clock_wall_ms();
	facts.connect_timeout_ms = settings->health_connect_timeout_ms;
	facts.disk_timeout_ms = settings->health_disk_timeout_ms;
	facts.takes_connections = postmaster_accepts(supervisor->postmaster);
	facts.has_data = postgres != NULL && postgres->data == HA_DATA_PRESENT;
	probes_turn(supervisor->probes, settings, facts.has_data,
				facts.takes_connections ? postmaster_pid(supervisor->postmaster) : 0);
	data_watch_turn(supervisor->data_watch, settings->data_dir,
					postmaster_pid(supervisor->postmaster));
	archive_fetch_turn(&supervisor->archive_fetch, supervisor->processes, settings, postgres,
					   host_view(supervisor->host));
	health_command_turn(&supervisor->health_command, supervisor->processes,
						&supervisor->page->health, settings,
						postgres != NULL && postgres->server == HA_SERVER_RUNNING);
	/* a server that was started without the library has other findings */
	if (!facts.takes_connections || supervisor->end.is_connected ||
		atomic_load(&supervisor->page->attachment_pid) != postmaster_pid(supervisor->postmaster))
		supervisor->workerless_ms = 0;
	else if (supervisor->workerless_ms == 0)
		supervisor->workerless_ms = facts.now_ms;
	shared_files_turn(supervisor);
	for (LeaseProbeKind kind = 0; kind < LEASE_PROBE_COUNT; kind++)
		health_probe_read(supervisor->page, kind, &facts.probes[kind]);
	health_watch_look(&supervisor->health, &facts);
}

/* Why this server is said to hang, by either home; "" = it is not.  Borrowed. */
const char *
observe_hang(const Supervisor *supervisor)
{
	const HaPostgres *postgres = host_last_postgres(supervisor->host);
	const char *verdict = health_watch_verdict(&supervisor->health);

	return verdict[0] == '\0' && postgres != NULL && postgres->is_observed ? postgres->hang : verdict;
}
