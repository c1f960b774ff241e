/*-------------------------------------------------------------------------
 *
 * check_delays.c
 *      patroni_ctl check: what would prolong a failover.
 *
 * A failover needs the DCS, a promotion, and clients that find the new primary.  These notes name
 * what each step waits for outside patroni_bgw.  A command may hold a secret, so only its name is
 * printed.
 *-------------------------------------------------------------------------
 */
#include "ctl/check/check_delays.h"

#include <string.h>

#include "base/address.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/proxies.h"
#include "ctl/backup/backup_overrides.h"
#include "ctl/host_name.h"
#include "postgres/backup/archive_skip.h"

#define SHORTEN_COMMAND \
	"Its duration is not known. Keep it short, or move work that can wait to " \
	"postgresql.callbacks.on_role_change."

/* The regular check stores no notes. */
static bool
applies(const Check *check)
{
	return !check->is_regular && check->group->n_members > 1;
}

static bool
has_section(const Check *check, const char *name)
{
	return json_object_get(check->ctl->document, name) != NULL;
}

/* The file of this node overrides the dynamic configuration. */
static const json_t *
setting_of(const Check *check, const char *dotted)
{
	const json_t *local = document_get(check->ctl->document, dotted);

	return local != NULL ? local : document_get(check->group->config, dotted);
}

/* ---------------------------------------------------------------- the DCS */

/* An object whose keys are the members' IP addresses; NULL if one is not known.  The caller frees it. */
static json_t *
member_addresses(const CtlGroup *group)
{
	json_auto_t *addresses = json_object();
	HostFacts facts;
	Error ignored;

	for (int i = 0; i < group->n_members; i++)
		if (!host_look_up(group->members[i].host, &facts, &ignored) ||
			json_object_set_new(addresses, facts.address, json_true()) != 0)
			return NULL;
	return json_incref(addresses);
}

/* How many of the verdict's DCS servers are on members' nodes?  -1: that is not known. */
static int
count_shared_servers(const Check *check, const json_t *servers)
{
	json_auto_t *addresses = json_array_size(servers) > 0 ? member_addresses(check->group) : NULL;
	const json_t *server;
	int count = 0;
	size_t i;

	if (addresses == NULL)
		return -1;
	json_array_foreach(servers, i, server)
	{
		const char *name = text_of(server, "name");
		char host[HOST_TEXT_MAX];
		HostFacts facts;
		HostPort parts;
		Error ignored;

		if (!address_split(name, strlen(name), &parts) || parts.host_length >= sizeof(host))
			return -1;
		snprintf(host, sizeof(host), "%.*s", (int) parts.host_length, parts.host);
		if (!host_look_up(host, &facts, &ignored))
			return -1;
		/* the DCS may use another interface, which only this node can see */
		count += json_object_get(addresses, facts.address) != NULL ||
				 (facts.is_local && check_runs_on_member(check));
	}
	return count;
}

/*
 * A follower of etcd begins an election after one to two election timeouts
 * (resetRandomizedElectionTimeout() in raft.go).  No request of etcdserverpb/rpc.proto returns that
 * setting.  A single server has no election, and the verdict reports it.
 *
 * The order of the remedy matters.  Without pre-vote, a restarted server with the shortest timeout
 * calls elections that it cannot win, and each of them resets the timers of the others.
 */
static void
check_dcs_election(Check *check)
{
	const json_t *servers = document_get(check->health, "dcs.servers");
	int n_shared = json_array_size(servers) == 1 ? 0 : count_shared_servers(check, servers);

	if (n_shared < 0)
		check_remark(check, CHECK_FAILOVER_DELAY_UNKNOWN,
					 "If they do, the loss of a node can add an election of the DCS to the "
					 "failover. Keep its election timeout short, or run it on other hosts.",
					 "cannot determine whether the DCS servers run on the members' nodes");
	else if (n_shared > 0)
		check_remark(check, CHECK_FAILOVER_DELAY,
					 "That takes up to twice etcd's election timeout, which cannot be read from "
					 "here; see etcd's configuration. If it exceeds 1000 ms and the nodes share a "
					 "local network, first set ETCD_PRE_VOTE=true and ETCD_HEARTBEAT_INTERVAL=100 "
					 "on all etcd servers, and restart one at a time. Only then do the same with "
					 "ETCD_ELECTION_TIMEOUT=1000, or etcd can be left without a leader.",
					 "etcd runs on the members' nodes, so a failover waits for its election if "
					 "the lost node was etcd's leader");
}

/* ---------------------------------------------------------------- the clients */

static bool
controls_proxy(const Check *check, const char *type)
{
	return proxies_are_in_file(check->ctl->document, type) ||
		   proxies_are_in_file(json_object_get(check->group->config, "proxies"), type);
}

static void
check_load_balancer(Check *check)
{
	if (!controls_proxy(check, "haproxy") && !controls_proxy(check, "pgbouncer") &&
		!group_is_standby_cluster(check->group))
		check_remark(check, CHECK_FAILOVER_DELAY_UNKNOWN,
					 "Its health checks can add many seconds. Let the members notify your HAProxy "
					 "(docs/reference/proxies.md#announcing-a-new-primary), or use \"patroni_ctl "
					 "proxy add\", whose proxy bypasses any PgBouncer on the nodes.",
					 "cannot determine how soon your load balancer, if any, finds a new primary");
}

/* ---------------------------------------------------------------- the promotion */

/* Is it the user's, and without the prefix of prefer_streaming? */
static bool
always_runs(const char *restore_command)
{
	return restore_command[0] != '\0' && !backup_command_is_own(restore_command) &&
		   archive_skip_unwrap(restore_command) == NULL;
}

/* Add the notes for check->member, whose server has these parameters in effect. */
void
check_delays_of_server(Check *check, const json_t *parameters)
{
	if (!applies(check) || check->member == check->group->leader_member ||
		group_is_standby_cluster(check->group))
		return;
	if (text_of(parameters, "recovery_end_command")[0] != '\0')
		check_remark(check, CHECK_FAILOVER_DELAY, SHORTEN_COMMAND,
					 "a promotion waits for recovery_end_command");
	if (always_runs(text_of(parameters, "restore_command")))
		check_remark(check, CHECK_FAILOVER_DELAY,
					 "Set postgresql.prefer_streaming=true, and keep the command in "
					 "postgresql.recovery_conf, not in the server's own files.",
					 "a change of the primary waits for this standby's restore_command");
}

/* Add the notes for the whole cluster.  Waits for the resolver. */
void
check_delays(Check *check)
{
	if (!applies(check))
		return;
	if (value_is_true(setting_of(check, "postgresql.pre_promote")))
		check_remark(check, CHECK_FAILOVER_DELAY, SHORTEN_COMMAND,
					 "a promotion waits for postgresql.pre_promote");
	/*
	 * The built-in DCS keeps its leader off the primary's node, and "setup" explains how clients
	 * connect.  Kubernetes provides both the DCS and the Services.
	 */
	if (has_section(check, "raft") || has_section(check, "kubernetes"))
		return;
	check_dcs_election(check);
	check_load_balancer(check);
}
