/*-------------------------------------------------------------------------
 *
 * default_mode.c
 *      Turns on quorum commit in a cluster whose configuration names no replication mode.
 *
 * All members must agree on the mode, and Patroni and the previous release read a missing key as
 * "off".  So the default is not compiled in: the leader writes it, by compare-and-swap.
 *-------------------------------------------------------------------------
 */
#include "supervisor/default_mode.h"

#include <stdlib.h>

#include "base/clock.h"
#include "cluster/roster.h"
#include "cluster/sync_mode.h"
#include "daemon/log.h"
#include "node/host_admit.h"

#define LOOK_EVERY_MS 1000

/* Has the operator given this primary a synchronous_standby_names, in whichever file? */
static bool
may_have_own_names(const HaPostgres *postgres)
{
	return !postgres->has_sync || postgres->is_sync_overridden || postgres->sync_names[0] != '\0';
}

static bool
is_due(const Host *host, const ClusterView *view)
{
	const Settings *settings = host_settings(host);
	const HaPostgres *postgres = host_last_postgres(host);
	OperationKeys keys;
	Operations operations;
	ClusterKey roster;

	if (!cluster_is_leader(view, settings->name) || settings->is_paused ||
		settings->is_standby_cluster || postgres == NULL || !postgres->is_observed ||
		postgres->is_in_recovery || may_have_own_names(postgres) ||
		!host_key(host, ROSTER_KEY, &roster) || !sync_mode_suits_quorum(view, roster.value))
		return false;
	keys = host_operation_keys(host);
	operations_read(&operations, view, &keys);
	return operations.active == 0;
}

/* Write the mode if that is due.  Does not block.  A write that fails is repeated. */
void
default_mode_turn(Host *host)
{
	static uint64_t stated_version;
	static int64_t next_ms;
	const ClusterView *view = host_view(host);
	json_auto_t *config = NULL;
	char *text;

	if (view == NULL || view->config_json == NULL || view->config_version == stated_version ||
		clock_now_ms() < next_ms || !host_store_is_reachable(host))
		return;
	next_ms = clock_now_ms() + LOOK_EVERY_MS;
	config = json_loads(view->config_json, 0, NULL);
	if (sync_mode_is_stated(config))
		stated_version = view->config_version;
	if (sync_mode_is_stated(config) || !is_due(host, view) ||
		json_object_set_new(config, SYNC_MODE_KEY, json_string("quorum")) != 0)
		return;
	text = json_dumps(config, JSON_COMPACT | JSON_ENSURE_ASCII);
	if (text != NULL && host_put_key(host, &(HostPutKey){ .key = "config",
														  .text = text,
														  .version = view->config_version,
														  .rule = "default-mode" }))
		log_write(LOG_LEVEL_LOG, "setting synchronous_mode to \"quorum\"",
				  "The configuration names no replication mode, and no member runs Patroni.",
				  "For asynchronous replication, run: patroni_ctl edit-config --set "
				  "synchronous_mode=false");
	free(text);
}
