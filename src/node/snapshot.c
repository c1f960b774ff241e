/*-------------------------------------------------------------------------
 *
 * snapshot.c
 *      The document that patroni.snapshot() shows: what this node knows,
 *      thinks and did, in one JSON object.
 *
 *  {"node": {"name", "scope", "role", "state", "timeline", "is_in_recovery",
 *            "process", "home", "goal", "version", "has_lease", "lease_deadline_ms",
 *            "store": {"driver", "is_reachable", "last_seen", "problems": [text]},
 *            "decision": {"rule", "because", "since"},
 *            "postgres": {...}},
 *   "cluster": {... as cluster_view_to_object(), "pause", "scope"} or null,
 *   "config": {the dynamic configuration} or null,
 *   "history": [{"timeline", "lsn", "reason", "timestamp", "new_leader"}],
 *   "events": [{"time", "kind", "rule", "reason", "duration_ms"}], newest last,
 *   "explain": [{"member", "is_eligible", "is_for", "reason"}],
 *   "health": {... as verdict_of()}, if the supervisor that computed it is running,
 *   "unread_since_ms": CLOCK_BOOTTIME at the start of this process, only if "cluster" is null,
 *   "taken_ms": CLOCK_BOOTTIME}
 *
 * lease_deadline_ms is CLOCK_BOOTTIME; 0 = no lease, -1 = never ends.  Times
 * are ISO 8601 in UTC, null when unknown; duration_ms is null when unknown.
 *
 * The texts for shared memory also have "masked": {"config", "rolling"}.  A backend
 * shows these in place of the originals to a role that may not see secrets.
 *
 * snapshot_complete() leaves nothing out.  host_snapshot() is the fallback for
 * a fixed amount of shared memory: it drops the oldest entries of lists until
 * the text is shorter than SNAPSHOT_TEXT_MAX.
 *-------------------------------------------------------------------------
 */
#include "node/snapshot.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/version.h"
#include "cluster/cluster_internal.h"
#include "cluster/verdict_limits.h"
#include "config/mask.h"
#include "node/host_internal.h"

#define SNAPSHOT_TEXT_MAX    (512 * 1024) /* SNAPSHOT_MAX of the shared memory */
#define RECENT_HISTORY       256 /* entries in a document that is not complete */
#define FIRST_ROWS           256 /* more are allocated until a report fits */

static json_t *
json_time(int64_t wall_ms)
{
	char text[40];

	if (wall_ms <= 0)
		return json_null();
	timestamp_to_text(wall_ms, text);
	return cluster_json_text(text);
}

static json_t *
decision_to_json(const HaNode *node, int64_t now_ms)
{
	const HaDecision *decision = ha_decision(node);

	return json_pack("{s:o, s:o, s:o}", "rule", cluster_json_text_or_null(decision->rule), "because",
	                 cluster_json_text(decision->because), "since",
	                 decision->since_ms <= 0
	                     ? json_null()
	                     : json_time(clock_wall_ms() - (now_ms - decision->since_ms)));
}

static json_t *
store_problems_to_json(const Host *host)
{
	json_t *list = json_array();
	const char *problem;

	for (int i = 0; (problem = host_store_problem(host, i)) != NULL; i++)
		json_array_append_new(list, cluster_json_text(problem));
	return list;
}

static json_t *
node_to_json(const Host *host, int64_t now_ms)
{
	const HaNode *node = host->node;
	const HaPostgres *postgres = host_last_postgres(host);
	int64_t deadline_ms = ha_lease_deadline_ms(node);
	json_t *json;

	json = json_pack(
	    "{s:o, s:o, s:s, s:s, s:s, s:s, s:s, s:b, s:I}", "name",
	    cluster_json_text(host->settings.name), "scope", cluster_json_text(host->settings.scope),
	    "role", member_role_name(ha_role(node)), "state", member_state_name(ha_state(node)), "home",
	    host->home == HA_HOME_WORKER ? "worker" : "supervisor", "goal", ha_goal_name(node),
	    "version", PATRONI_BGW_VERSION, "has_lease", ha_has_lease(node), "lease_deadline_ms",
	    deadline_ms == HA_DEADLINE_NEVER ? (json_int_t) -1 : (json_int_t) deadline_ms);
	/* "home" is its name in 1.0 */
	json_object_set(json, "process", json_object_get(json, "home"));
	json_object_set_new(json, "store",
	                    json_pack("{s:s, s:b, s:o, s:o}", "driver", host->settings.dcs_driver,
	                              "is_reachable", host_store_is_reachable(host), "last_seen",
	                              json_time(host_store_last_seen_ms(host)), "problems",
	                              store_problems_to_json(host)));
	json_object_set_new(json, "decision", decision_to_json(node, now_ms));
	json_object_set_new(json, "timeline",
	                    postgres == NULL || postgres->timeline == 0
	                        ? json_null()
	                        : json_integer(postgres->timeline));
	json_object_set_new(json, "is_in_recovery",
	                    postgres == NULL || postgres->server != HA_SERVER_RUNNING
	                        ? json_null()
	                        : json_boolean(postgres->is_in_recovery));
	json_object_set_new(json, "postgres",
	                    postgres == NULL ? json_null() : postgres_to_json(postgres));
	return json;
}

/* The index of the first of the latest "n" entries of the history. */
static int
history_start(const ClusterView *view, int n)
{
	return view == NULL || view->n_history <= n ? 0 : view->n_history - n;
}

/*
 * The cluster without the two parts that can be large: its history is empty,
 * and its configuration has only what the names of the roles depend on.
 */
static json_t *
cluster_to_json(const Host *host, const ClusterView *view, const char *roles_json)
{
	ClusterView small;
	json_t *cluster;

	if (view == NULL)
		return json_null();
	small = *view;
	small.n_history = 0;
	small.config_json = (char *) roles_json;
	cluster = cluster_view_to_object(&small);
	if (cluster == NULL)
		return json_null();
	json_object_del(cluster, "config");
	json_object_del(cluster, "history");
	json_object_set_new(cluster, "pause", json_boolean(host->settings.is_paused));
	json_object_set_new(cluster, "scope", cluster_json_text(host->settings.scope));
	return cluster;
}

static json_t *
history_rows(const ClusterView *view, int first)
{
	json_t *list = json_array();

	for (int i = first; view != NULL && i < view->n_history; i++)
	{
		const TimelineHistory *entry = &view->history[i];
		char lsn[24];

		lsn_to_text(entry->switch_lsn, lsn);
		json_array_append_new(
		    list,
		    json_pack("{s:I, s:s, s:o, s:o, s:o}", "timeline", (json_int_t) entry->timeline, "lsn",
		              lsn, "reason", cluster_json_text(entry->reason), "timestamp",
		              cluster_json_text_or_null(entry->timestamp),
		              "new_leader",
		              cluster_json_text_or_null(entry->new_leader)));
	}
	return list;
}

static json_t *
events_to_json(const HostEvents *events)
{
	json_t *list = json_array();

	for (int i = 0; i < events->count; i++)
	{
		const HostEvent *event = events_get(events, i);

		json_array_append_new(
		    list,
		    json_pack("{s:o, s:o, s:o, s:o, s:o}", "time", json_time(event->wall_ms), "kind",
		              cluster_json_text(event->kind), "rule", cluster_json_text(event->rule), "reason",
		              cluster_json_text(event->reason), "duration_ms",
		              event->duration_ms < 0 ? json_null() : json_integer(event->duration_ms)));
	}
	return list;
}

/* What is wrong with the store concerns whoever shall lead: said of this member. */
static void
explain_store(const Host *host, const HaExplanation *rows, int count, json_t *list)
{
	const char *problem;
	bool is_eligible = false;

	for (int i = 0; i < count; i++)
		if (strcmp(rows[i].member, host->settings.name) == 0)
			is_eligible = rows[i].is_eligible;
	for (int i = 0; (problem = host_store_problem(host, i)) != NULL; i++)
		json_array_append_new(list, json_pack("{s:o, s:b, s:b, s:o}", "member",
		                                      cluster_json_text(host->settings.name), "is_eligible",
		                                      is_eligible, "is_for", false, "reason",
		                                      cluster_json_text(problem)));
}

static json_t *
explain_to_json(const Host *host, int64_t now_ms)
{
	const HaNode *node = host->node;
	json_t *list = json_array();
	HaExplanation *rows = NULL;
	int count = 0;

	for (int capacity = FIRST_ROWS, is_full = true; is_full; capacity *= 2)
	{
		free(rows);
		rows = calloc((size_t) capacity, sizeof(HaExplanation));
		count = rows == NULL ? 0 : ha_explain(node, now_ms, rows, capacity);
		is_full = count == capacity;
	}
	for (int i = 0; i < count; i++)
		json_array_append_new(
			list, json_pack("{s:o, s:b, s:b, s:b, s:b, s:o}", "member",
							cluster_json_text(rows[i].member), "is_eligible", rows[i].is_eligible,
							"is_for", rows[i].is_for, "is_lag", rows[i].is_lag, "is_transient",
							rows[i].is_transient, "reason", cluster_json_text(rows[i].reason)));
	explain_store(host, rows, count, list);
	free(rows);
	return list;
}

/* The names of the key "sync", as a list. */
static json_t *
sync_standbys_to_json(const SyncState *sync)
{
	json_t *list = json_array();
	const char *rest = sync->sync_standby;
	const char *standby;
	size_t length;

	while (sync_next_standby(&rest, &standby, &length))
	{
		char name[CLUSTER_NAME_MAX];

		snprintf(name, sizeof(name), "%.*s", (int) length, standby);
		json_array_append_new(list, cluster_json_text(name));
	}
	return list;
}

/* Synchronous replication: what is, what comes next, and why not yet. */
static json_t *
synchronous_to_json(const Host *host, const ClusterView *view)
{
	static const char *const modes[] = { "off", "on", "quorum" };
	const HaPostgres *postgres = host_last_postgres(host);
	bool is_known = postgres != NULL && postgres->is_observed && postgres->has_sync;
	bool has_key = view != NULL && view->sync.exists;
	HaSyncReport report;
	json_t *json;

	ha_sync_report(host->node, &report);
	json = json_pack("{s:s, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "mode",
	                 modes[report.mode], "is_strict", host->settings.synchronous_mode_strict,
	                 "leader", has_key ? cluster_json_text(view->sync.leader) : json_null(), "quorum",
	                 has_key ? json_integer(view->sync.quorum) : json_null(), "standbys",
	                 has_key ? sync_standbys_to_json(&view->sync) : json_null(), "names",
	                 is_known ? cluster_json_text(postgres->sync_names) : json_null(), "is_in_force",
	                 is_known ? json_boolean(postgres->is_sync_settled) : json_null(), "next_step",
	                 cluster_json_text_or_null(report.step), "next_names",
	                 report.has_names ? cluster_json_text(report.names) : json_null(), "reason",
	                 cluster_json_text(report.because));
	return json != NULL ? json : json_null();
}

static json_t *
json_position(Lsn lsn)
{
	char text[24];

	if (lsn == 0)
		return json_null();
	lsn_to_text(lsn, text);
	return json_string(text);
}

/* Replication slots: what is, what should be, and why not yet. */
static json_t *
slots_to_json(const HaNode *node)
{
	json_t *list = json_array();
	HaSlotReport *rows = NULL;
	int count = 0;

	for (int capacity = FIRST_ROWS, is_full = true; is_full; capacity *= 8)
	{
		free(rows);
		rows = calloc((size_t) capacity, sizeof(HaSlotReport));
		count = rows == NULL ? 0 : ha_slot_report(node, rows, capacity);
		is_full = count == capacity;
	}
	for (int i = 0; i < count; i++)
	{
		const HaSlotReport *row = &rows[i];

		json_array_append_new(
		    list,
		    json_pack("{s:s, s:s, s:s, s:o, s:o, s:o, s:b, s:b, s:o, s:o, s:o, s:o, s:s}", "name",
		              row->name, "type", row->is_logical ? "logical" : "physical", "kind", row->kind,
		              "member", cluster_json_text_or_null(row->member),
		              "database", cluster_json_text_or_null(row->database),
		              "plugin", cluster_json_text_or_null(row->plugin),
		              "exists", row->exists, "active", row->is_active, "restart_lsn",
		              json_position(row->restart_lsn), "confirmed_lsn",
		              json_position(row->confirmed_lsn), "leader_lsn", json_position(row->leader_lsn),
		              "is_safe", json_boolean(row->exists && row->is_safe), "reason", row->because));
	}
	free(rows);
	return list;
}

/* Leave out the older half of a list; false when there is nothing to leave out. */
static bool
halve(json_t *list)
{
	size_t size = json_array_size(list);

	if (size == 0)
		return false;
	for (size_t i = 0; i < (size + 1) / 2; i++)
		json_array_remove(list, 0);
	return true;
}

/* Print the document, without what does not fit. */
static char *
print_bounded(json_t *document)
{
	json_t *lists[4];

	lists[0] = json_object_get(document, "history");
	lists[1] = json_object_get(document, "events");
	lists[2] = json_object_get(document, "explain");
	lists[3] = json_object_get(document, "slots");
	for (;;)
	{
		char *text = json_dumps(document, JSON_COMPACT);
		bool is_shorter = false;

		if (text == NULL || strlen(text) < SNAPSHOT_TEXT_MAX)
			return text;
		free(text);
		/* The cluster repeats the history and the configuration: those go first. */
		if (json_object_del(json_object_get(document, "cluster"), "history") == 0 ||
			json_object_del(json_object_get(document, "cluster"), "config") == 0 ||
			json_object_del(json_object_get(document, "masked"), "config") == 0)
			continue;
		for (int i = 0; i < 4 && !is_shorter; i++)
			is_shorter = halve(lists[i]);
		if (!is_shorter && json_is_null(json_object_get(document, "cluster")))
			return NULL;
		if (!is_shorter)
			json_object_set_new(document, "cluster", json_null());
	}
}

/* Keep the verdict of the supervisor's message "health" for the snapshot. */
void
snapshot_take_health(Host *host, const json_t *message)
{
	json_t *health = json_object_get(message, "health");

	json_decref(host->health);
	host->health = json_is_object(health) ? json_incref(health) : NULL;
	host->health_pid = (int32_t) json_integer_value(json_object_get(message, "pid"));
	host->snapshot_number++;
}

/* Keep the groups of the supervisor's message "citus" for the snapshot. */
void
snapshot_take_citus(Host *host, const json_t *message)
{
	json_decref(host->citus);
	host->citus = json_incref(json_object_get(message, "citus"));
	host->citus_pid = (int32_t) json_integer_value(json_object_get(message, "pid"));
	host->snapshot_number++;
}

/* The supervisor sends only changes, so what it sent last holds while it runs. */
static bool
supervisor_runs(const Host *host, int32_t pid, int64_t now_ms)
{
	return pid == atomic_load(&host->page->supervisor_pid) &&
	       now_ms - atomic_load(&host->page->supervisor_heartbeat_ms) <= VERDICT_HEARTBEAT_MS;
}

/* Borrowed; NULL if there is no verdict. */
static json_t *
current_health(const Host *host, int64_t now_ms)
{
	return host->health != NULL && supervisor_runs(host, host->health_pid, now_ms) ? host->health : NULL;
}

/* A new reference; NULL without Citus. */
static json_t *
citus_to_json(const Host *host, int64_t now_ms)
{
	json_t *citus = json_copy(host->citus);

	if (citus != NULL && !supervisor_runs(host, host->citus_pid, now_ms))
		json_object_set_new(citus, "is_current", json_false());
	return citus;
}

/* The document without configuration and history; NULL when there is no memory. */
static json_t *
changing_parts(const Host *host, int64_t now_ms, const char *roles_json)
{
	const ClusterView *view = host_view(host);

	return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:O*, s:o*, s:o*, s:I}", "node", node_to_json(host, now_ms),
	                 "cluster", cluster_to_json(host, view, roles_json), "events",
	                 events_to_json(&host->events), "explain", explain_to_json(host, now_ms),
	                 "synchronous", synchronous_to_json(host, view), "slots",
	                 slots_to_json(host->node), "health", current_health(host, now_ms),
	                 "citus", citus_to_json(host, now_ms), "unread_since_ms",
					 view == NULL ? json_integer(host->opened_ms) : NULL, "taken_ms",
					 (json_int_t) now_ms);
}

/* The dynamic configuration, or null; a new reference. */
static json_t *
config_to_json(const ClusterView *view)
{
	json_t *config = NULL;

	if (view != NULL)
		(void) cluster_json_read(view->config_json, &config);
	return config != NULL ? config : json_null();
}

/* The keys of a configuration that cluster_view_to_object() needs, as malloc'ed JSON. */
static char *
roles_of(const json_t *config)
{
	return cluster_json_write(json_pack("{s:O*, s:O*}", "standby_cluster",
	                                    json_object_get(config, "standby_cluster"), "synchronous_mode",
	                                    json_object_get(config, "synchronous_mode")));
}

/* The document with the latest RECENT_HISTORY timelines, the caller's; NULL when there is no memory. */
json_t *
host_snapshot_document(const Host *host, int64_t now_ms)
{
	const ClusterView *view = host_view(host);
	int first = history_start(view, RECENT_HISTORY);
	json_t *config = config_to_json(view);
	char *roles = roles_of(config);
	json_t *document = changing_parts(host, now_ms, roles);
	json_t *cluster = json_object_get(document, "cluster");

	free(roles);
	if (json_is_object(cluster))
	{
		json_object_set(cluster, "config", config);
		json_object_set_new(cluster, "history",
		                    history_to_json(first > 0 ? view->history + first : view->history,
		                                    view->n_history - first));
	}
	json_object_set_new(document, "config", config);
	json_object_set_new(document, "history", history_rows(view, first));
	return document;
}

/* Replace a cached text with that of a value, whose reference is stolen. */
static void
cache_text(char **text, json_t *value)
{
	free(*text);
	*text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
	json_decref(value);
}

/* Rebuild the parts whose DCS keys have changed; false when there is no memory. */
static bool
refresh_cache(SnapshotCache *cache, const ClusterView *view)
{
	uint64_t config_version = view == NULL ? 0 : view->config_seen;
	uint64_t history_version = view == NULL ? 0 : view->history_seen;

	if (cache->config == NULL || cache->masked_config == NULL || cache->roles == NULL ||
		cache->config_version != config_version)
	{
		json_t *config = config_to_json(view);

		free(cache->roles);
		cache->roles = roles_of(config);
		cache_text(&cache->masked_config, mask_config(config));
		cache_text(&cache->config, config);
		cache->config_version = config_version;
	}
	if (cache->history == NULL || cache->cluster_history == NULL ||
	    cache->history_version != history_version)
	{
		cache_text(&cache->history, history_rows(view, 0));
		cache_text(&cache->cluster_history,
		           view == NULL ? json_array() : history_to_json(view->history, view->n_history));
		cache->history_version = history_version;
	}
	return cache->config != NULL && cache->masked_config != NULL && cache->history != NULL &&
		   cache->cluster_history != NULL;
}

/* The record of the operation in a document, without secrets; a new reference, or NULL. */
static json_t *
masked_rolling(const json_t *document)
{
	return mask_operation(json_object_get(json_object_get(document, "cluster"), "rolling"));
}

/*
 * The text that patroni.snapshot() shows, with nothing left out.  malloc'ed;
 * NULL when there is no memory.  The configuration and the history are only
 * printed when they have changed, and are otherwise copied from the cache.
 */
char *
snapshot_complete(const Host *host, int64_t now_ms, SnapshotCache *cache)
{
	json_t *document;
	char *cluster;
	char *rest;
	char *rolling = NULL;
	char *text = NULL;
	int length = -1;

	if (!refresh_cache(cache, host_view(host)))
		return NULL;
	document = changing_parts(host, now_ms, cache->roles);
	cluster = json_dumps(json_object_get(document, "cluster"), JSON_COMPACT | JSON_EMBED);
	cache_text(&rolling, masked_rolling(document));
	json_object_del(document, "cluster");
	rest = json_dumps(document, JSON_COMPACT | JSON_EMBED);
	json_decref(document);
	if (rest != NULL && cluster != NULL)
		length = asprintf(&text,
						  "{%s,\"cluster\":{%s,\"config\":%s,\"history\":%s},\"config\":%s,"
						  "\"history\":%s,\"masked\":{\"config\":%s,\"rolling\":%s}}",
						  rest, cluster, cache->config, cache->cluster_history, cache->config,
						  cache->history, cache->masked_config, rolling != NULL ? rolling : "null");
	else if (rest != NULL)
		length = asprintf(&text, "{%s,\"cluster\":null,\"config\":%s,\"history\":%s}", rest,
		                  cache->config, cache->history);
	free(rolling);
	free(cluster);
	free(rest);
	return length < 0 ? NULL : text;
}

/* The text of host_snapshot_document(), malloc'ed and shortened to less than SNAPSHOT_MAX. */
char *
host_snapshot(const Host *host, int64_t now_ms)
{
	const ClusterView *view = host_view(host);
	json_t *document = host_snapshot_document(host, now_ms);
	char *text;

	if (document == NULL)
		return NULL;
	/* print_bounded() would print it again for each list that it shortens, which takes seconds */
	if (view != NULL && view->config_json != NULL && strlen(view->config_json) > SNAPSHOT_TEXT_MAX / 2)
	{
		json_object_del(json_object_get(document, "cluster"), "config");
		json_object_set_new(document, "config", json_null());
	}
	json_object_set_new(document, "masked",
						json_pack("{s:o*, s:o*}", "config",
								  mask_config(json_object_get(document, "config")), "rolling",
								  masked_rolling(document)));
	text = print_bounded(document);
	json_decref(document);
	return text;
}

/* Grows whenever the document may have changed. */
uint64_t
host_snapshot_number(const Host *host)
{
	return host->snapshot_number;
}
