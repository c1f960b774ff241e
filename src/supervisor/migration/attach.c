/*-------------------------------------------------------------------------
 *
 * attach.c
 *      Makes a running standalone server a member, without a restart.
 *
 * The HA loop demotes a primary that cannot get the leader lock, and promotes a standby
 * that has no leader.  It is therefore started only when it will do neither:
 *
 *   step                        lease page        if the supervisor dies afterwards
 *   wait for attach_judge()     LEASE_STANDALONE  nothing has changed
 *   write the server's files    LEASE_STANDALONE  the next start of the server is fenced
 *   set a primary's deadline    LEASE_ATTACHING   the deadline fences the running server
 *   get the leader lock         LEASE_MEMBER      as for any member
 *
 * The deadline is less than one lease away.  A leader lock that is acquired after it was
 * set therefore outlasts it, and no other member can be promoted while this server still
 * accepts writes.
 *-------------------------------------------------------------------------
 */
#include "supervisor/migration/attach.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "daemon/log.h"
#include "daemon/notify.h"
#include "postgres/own_conf.h"
#include "postgres/plain_conf.h"
#include "postgres/postgres_dir.h"
#include "supervisor/supervisor_internal.h"

#define RETRY_MS 5000

#define REJOIN_HINT \
	"To make this server a standby, stop it and start the supervisor again. Its writes that " \
	"the cluster lacks are then discarded."

static AttachVerdict
because(AttachVerdict verdict, Error *reason, const char *message, const char *hint)
{
	error_set(reason, "%s", message);
	error_hint(reason, "%s", hint);
	return verdict;
}

/* Is there a member that could win the leader lock before this one? */
static bool
has_rival(const AttachFacts *facts)
{
	for (int i = 0; i < facts->view->n_members; i++)
	{
		const Member *member = &facts->view->members[i];

		if (member->role != ROLE_UNINITIALIZED && strcmp(member->name, facts->settings->name) != 0)
			return true;
	}
	return false;
}

static AttachVerdict
judge_primary(const AttachFacts *facts, Error *reason)
{
	const ClusterView *view = facts->view;

	if (facts->settings->is_standby_cluster)
		return because(ATTACH_NEVER, reason, "it is a primary, and this is a standby cluster",
					   "Remove \"standby_cluster\" from the configuration.");
	if (view->has_leader && !cluster_is_leader(view, facts->settings->name))
		return because(ATTACH_NEVER, reason, "it is a primary, and another member is the leader",
					   REJOIN_HINT);
	if (cluster_timeline(view) > facts->postgres->timeline)
		return because(ATTACH_NEVER, reason,
					   "it is a primary on an older timeline than the cluster", REJOIN_HINT);
	if (view->has_leader || view->has_foreign_renewal)
		return because(ATTACH_LATER, reason, "an earlier leader lease has not expired yet", "");
	if (has_rival(facts))
		return because(ATTACH_LATER, reason, "another member could be promoted",
					   "Stop the supervisors of the other members until this primary is attached.");
	return ATTACH_NOW;
}

static AttachVerdict
judge_standby(const AttachFacts *facts, Error *reason)
{
	const ClusterView *view = facts->view;

	if (facts->settings->is_standby_cluster ||
		(view->system_identifier[0] != '\0' && view->has_leader &&
		 !cluster_is_leader(view, facts->settings->name)))
		return ATTACH_NOW;
	return because(ATTACH_LATER, reason, "it is a standby, and the cluster has no leader",
				   "Attach its primary first, or promote this server by hand.");
}

/* Can the server become a member now?  Unless it can, "reason" says why.  Has no side effects. */
AttachVerdict
attach_judge(const AttachFacts *facts, Error *reason)
{
	const ClusterView *view = facts->view;
	const Member *same_name;
	char identifier[32];

	if (facts->postgres->server != HA_SERVER_RUNNING)
		return because(ATTACH_LATER, reason, "it does not accept connections",
					   "Start it, or restart the supervisor to have it started as a member.");
	if (!facts->has_worker)
		return because(ATTACH_LATER, reason, "its patroni worker has not started",
					   "Run \"SELECT * FROM patroni.check()\" on the server.");
	if (view == NULL)
		return because(ATTACH_LATER, reason, "the DCS is unreachable",
					   "The built-in DCS starts when all of its nodes are set up.");
	snprintf(identifier, sizeof(identifier), "%" PRIu64, facts->postgres->system_identifier);
	if (view->system_identifier[0] != '\0' && strcmp(view->system_identifier, identifier) != 0)
		return because(ATTACH_FOREIGN, reason, "the cluster has a different system identifier",
					   "Check data_dir, scope and the DCS address.");
	if (view->has_initialize && view->system_identifier[0] == '\0')
		return because(ATTACH_LATER, reason, "another member is creating a new cluster",
					   "Stop it, and set \"bootstrap.attach_only\" on all nodes.");
	same_name = cluster_find_member(view, facts->settings->name);
	if (same_name != NULL && strcmp(same_name->node_id, facts->node_id) != 0)
		return because(ATTACH_LATER, reason, "another node uses this member's name",
					   "Give this node a unique \"name\".");
	return facts->postgres->is_in_recovery ? judge_standby(facts, reason)
										   : judge_primary(facts, reason);
}

/*
 * The supervisor starts, and has checked that a running server uses its lease page.
 * Returns whether that server is standalone; attach_turn() then starts the HA loop.
 */
bool
attach_begin(Supervisor *supervisor)
{
	if (!lease_page_is_standalone(supervisor->page))
		return false;
	if (postmaster_pid(supervisor->postmaster) == 0)
		lease_page_attach(supervisor->page, LEASE_CLOSED_US);
	else
		supervisor->attach.is_waiting = true;
	return supervisor->attach.is_waiting;
}

static void
log_wait(Attach *attach, LogLevel level, Error *reason)
{
	error_wrap(reason, "not attaching to the running server yet");
	if (strcmp(attach->logged, reason->message) == 0)
		return;
	memcpy(attach->logged, reason->message, sizeof(attach->logged));
	log_error(level, reason);
	notify_status(reason->message);
}

/* Consul and ZooKeeper can grant leases that are shorter than ttl. */
static int64_t
first_deadline_us(const Settings *settings)
{
	bool may_be_shorter = strcmp(settings->dcs_driver, "consul") == 0 ||
						  strcmp(settings->dcs_driver, "zookeeper") == 0;

	return clock_now_us() + settings->ttl_ms * (may_be_shorter ? 400 : 900);
}

/* The files of a member lack the standby's old primary_conninfo. */
static bool
keep_streaming(const AttachFacts *facts, Error *error)
{
	const Member *leader = cluster_find_member(facts->view, facts->view->leader);

	return !facts->postgres->is_in_recovery || leader == NULL ||
		   facts->settings->is_standby_cluster ||
		   conf_write_recovery(facts->settings, leader->conn_url, NULL, true, error);
}

static bool
write_files(Supervisor *supervisor, const AttachFacts *facts, Error *error)
{
	const Settings *settings = host_settings(supervisor->host);
	ConfigProblems problems;

	config_problems_init(&problems);
	own_conf_compare(settings, &problems);
	for (int i = 0; i < problems.count; i++)
		log_problem(LOG_LEVEL_WARNING, &problems.items[i]);
	config_problems_free(&problems);
	return act_write_files(supervisor, error) &&
		   (conf_is_managed(settings) || error_set(error, "it has stopped")) &&
		   keep_streaming(facts, error) && plain_conf_disable_start(settings, error);
}

static void
start_ha_loop(Supervisor *supervisor)
{
	supervisor->attach.is_waiting = false;
	log_write(LOG_LEVEL_LOG, "attached to the running server", NULL, NULL);
	notify_status("attached to the running server");
	/* this also wakes the worker, which otherwise notices within a second */
	(void) !postmaster_signal(supervisor->postmaster, SIGHUP, NULL);
	if (supervisor_end_start(&supervisor->end))
		return;
	log_write(LOG_LEVEL_FATAL, "could not take over the HA loop", NULL, NULL);
	supervisor_end(supervisor, SUPERVISOR_EXIT_TROUBLE);
}

static void
try_to_attach(Supervisor *supervisor, const HaPostgres *postgres)
{
	const Settings *settings = host_settings(supervisor->host);
	LeasePage *page = supervisor->page;
	bool has_dcs = host_store_is_reachable(supervisor->host) && !supervisor->end.name.is_in_doubt;
	AttachFacts facts = {
		.settings = settings,
		.postgres = postgres,
		.view = has_dcs ? host_view(supervisor->host) : NULL,
		.node_id = page->node_id,
		.has_worker = atomic_load(&page->worker_pid) != 0 &&
					  atomic_load(&page->attachment_pid) == postmaster_pid(supervisor->postmaster),
	};
	Error reason;
	AttachVerdict verdict = attach_judge(&facts, &reason);

	if (verdict == ATTACH_LATER)
		log_wait(&supervisor->attach, LOG_LEVEL_LOG, &reason);
	else if (verdict != ATTACH_NOW)
	{
		error_wrap(&reason, "cannot attach to the running server");
		log_error(LOG_LEVEL_FATAL, &reason);
		supervisor_end(supervisor, verdict == ATTACH_FOREIGN ? SUPERVISOR_EXIT_FOREIGN
															 : SUPERVISOR_EXIT_CONFIGURATION);
	}
	else if (!write_files(supervisor, &facts, &reason))
	{
		supervisor->attach.retry_ms = clock_now_ms() + RETRY_MS;
		log_wait(&supervisor->attach, LOG_LEVEL_WARNING, &reason);
	}
	else
	{
		lease_page_attach(page,
						  postgres->is_in_recovery ? LEASE_CLOSED_US : first_deadline_us(settings));
		start_ha_loop(supervisor);
	}
}

/* One turn of the supervisor's loop while attach.is_waiting.  It may end the supervisor. */
void
attach_turn(Supervisor *supervisor)
{
	static HaPostgres postgres;

	if (!lease_page_is_standalone(supervisor->page))
		start_ha_loop(supervisor); /* the server was restarted with the files of a member */
	else if (supervisor->stop != STOP_NOT)
		supervisor_end(supervisor, SUPERVISOR_EXIT_OK);
	else if (clock_now_ms() >= supervisor->attach.retry_ms)
	{
		observe_server(supervisor, &postgres);
		try_to_attach(supervisor, &postgres);
	}
}
