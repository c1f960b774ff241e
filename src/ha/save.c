/*-------------------------------------------------------------------------
 *
 * save.c
 *      The baton's content: what one home of the engine tells the other.
 *
 * A JSON object; unknown members are ignored and missing ones keep their
 * default, so that neighbouring releases can hand over to each other.
 * Requests under way are not handed over: their effects are observed.
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "ha/internal.h"

/* Read back as they were written, but for a value that cannot be: ha_node_load(). */
static const Field plain_fields[] = {
	FIELD_NAMED(HaNode, lease.is_held, "has_lease"),
	FIELD_NAMED(HaNode, lease.sent_ms, "lease_sent_ms"),
	FIELD_NAMED(HaNode, lease.ttl_ms, "lease_ttl_ms"),
	FIELD_NAMED(HaNode, lease.version, "lease_version"),
	FIELD_NAMED(HaNode, lease.left_fence_ms, "left_fence_ms"),
	FIELD_NAMED(HaNode, lease.is_giving_away, "is_giving_away"),
	FIELD_NAMED(HaNode, lease.was_down_paused, "was_down_paused"),
	FIELD_NAMED(HaNode, lease.is_overruled, "is_overruled"),
	FIELD(HaNode, goal),
	FIELD(HaNode, goal_since_ms),
	FIELD(HaNode, goal_candidate),
	FIELD(HaNode, goal_because),
	FIELD(HaNode, goal_from_leader),
	FIELD(HaNode, successor),
	FIELD(HaNode, handover_lsn),
	FIELD_NAMED(HaNode, promotion.is_prepared, "is_prepared"),
	FIELD(HaNode, remote_url),
	FIELD(HaNode, unready_until_ms),
	FIELD_NAMED(HaNode, promotion.is_running, "is_promoting"),
	FIELD_NAMED(HaNode, promotion.asked_ms, "promote_ms"),
	FIELD(HaNode, is_bootstrapping),
	FIELD(HaNode, is_post_bootstrapped),
	FIELD(HaNode, is_bootstrap_void),
	FIELD(HaNode, has_bootstrap_failed),
	FIELD(HaNode, needs_checkpoint),
	FIELD_NAMED(HaNode, request.is_running, "is_request_running"),
	FIELD_NAMED(HaNode, request.id, "handled_request"),
	FIELD_NAMED(HaNode, request.problem, "request_problem"),
	FIELD_NAMED(HaNode, repair.next_ms, "repair_next_ms"),
	FIELD_NAMED(HaNode, repair.n_failures, "repair_failures"),
	FIELD(HaNode, repair.replayed_lsn),
	FIELD(HaNode, repair.advanced_ms),
	FIELD(HaNode, repair.had_caught_up),
	FIELD(HaNode, repair.lacks_wal),
	FIELD(HaNode, repair.n_rewinds),
	FIELD(HaNode, repair.may_be_restored),
};

/* These take the place of what this home knows only if they tell more. */
static const Field compared_fields[] = {
	FIELD_NAMED(HaNode, grant.lacks, "lease_lacks"),
	FIELD_NAMED(HaNode, grant.session_ms, "session_ms"),
	FIELD_NAMED(HaNode, report.announced_role, "announced_role"),
	FIELD_NAMED(HaNode, noted.timeline, "seen_timeline"),
	FIELD(HaNode, next_id),
};

static const Field sync_fields[] = {
	FIELD(HaSync, is_open),
	FIELD(HaSync, is_writing),
	FIELD(HaSync, is_deleting),
	FIELD(HaSync, base_version),
	FIELD(HaSync, is_setting),
	FIELD(HaSync, names_generation),
	FIELD(HaSync, names_sent_ms),
	FIELD(HaSync, promoted_ms),
	FIELD(HaSync, may_lead),
	FIELD(HaSync, raced_version),
	FIELD(HaSync, is_forced),
	FIELD(HaSync, must_touch),
	FIELD(HaSync, is_stale),
};

/* The state for the other home.  malloc'ed; NULL without memory. */
char *
ha_node_save(const HaNode *node)
{
	json_t	   *sync = json_pack("{s:s?}", "text", node->sync.text);
	json_t	   *saved;
	char	   *text = NULL;
	bool		ok = fields_to_json(sync, &node->sync, sync_fields, N_FIELDS(sync_fields));

	saved = json_pack("{s:i, s:s, s:I, s:b, s:b, s:b, s:I, s:s, s:o, s:o}",
					  "protocol", HA_PROTOCOL,
					  "member_text", node->published.member_text ? node->published.member_text : "",
					  "renewed_ms", (json_int_t) (node->lease.has_renewed ? node->lease.renewed_ms : 0),
					  "fence_is_never", node->lease.is_fence_set && node->lease.fence_ms == HA_DEADLINE_NEVER,
					  "is_paused", node->settings.is_paused,
					  "is_standby_cluster", node->settings.is_standby_cluster,
					  "config_version", (json_int_t) ha_pause_version(node),
					  "scheduled_restart", node->scheduled.text,
					  "sync", sync,
					  "failsafe", ha_failsafe_save(node));
	if (ok && fields_to_json(saved, node, plain_fields, N_FIELDS(plain_fields)) &&
		fields_to_json(saved, node, compared_fields, N_FIELDS(compared_fields)) &&
		ha_origin_save(node, saved))
		text = json_dumps(saved, JSON_COMPACT);
	json_decref(saved);
	return text;
}

static int64_t
get_int(const json_t *saved, const char *key)
{
	return json_integer_value(json_object_get(saved, key));
}

/* A time that was cannot be later than now. */
static void
bound_past(int64_t *ms, int64_t now_ms)
{
	*ms = *ms < 0 ? 0 : *ms > now_ms ? now_ms : *ms;
}

/*
 * Synchronous replication.  A write that was under way may still happen; of a
 * home that died, or of an older release, not even that is known.
 */
static void
load_sync(HaNode *node, const json_t *saved, int64_t now_ms)
{
	HaSync	   *sync = &node->sync;
	const char *text = json_string_value(json_object_get(saved, "text"));

	ha_sync_forget(node);
	if (!json_is_object(saved))
	{
		sync->must_touch = sync->is_stale = true;
		return;
	}
	fields_from_json(sync, sync_fields, N_FIELDS(sync_fields), saved);
	sync->is_writing = sync->is_writing && (sync->is_deleting || text != NULL);
	if (sync->is_writing)
	{
		sync->is_unsure = true;
		sync->text = text != NULL ? strdup(text) : NULL;
		sync->is_writing = sync->is_deleting || sync->text != NULL;
		sync->must_touch = sync->must_touch || !sync->is_writing;
	}
	bound_past(&sync->names_sent_ms, now_ms);
	bound_past(&sync->promoted_ms, now_ms);
}

/*
 * Go on from a saved state.  NULL or nonsense: from nothing, which is safe:
 * a lease that is still ours is confirmed by the store.
 *
 * What this home knew from an earlier time with the baton is forgotten, the
 * server's state and the cluster included: the host tells both anew.  Settings,
 * known peers and waiting commands stay.  Returns false if "saved" could not be used.
 */
bool
ha_node_load(HaNode *node, const char *saved_text, int64_t now_ms)
{
	json_t	   *saved = saved_text ? json_loads(saved_text, 0, NULL) : NULL;
	int64_t		number;
	const char *member_text;

	if (now_ms > node->now_ms)
		node->now_ms = now_ms;
	/* what we saw when we drove last is no base for decisions */
	ha_postgres_reset(&node->postgres);
	node->has_postgres = false;
	cluster_view_free(&node->view);
	cluster_view_init(&node->view);
	node->seen.born_ms = now_ms;
	node->seen.down_since_ms = node->seen.stream_lost_ms = node->lease.free_since_ms = 0;
	node->seen.leader_since_ms = 0;
	node->seen.patience_version = 0;
	memset(node->pending, 0, sizeof(node->pending));
	memset(&node->race, 0, sizeof(node->race));
	node->lease.is_held = false;
	node->lease.version = 0;
	node->lease.is_giving_away = false;
	node->lease.acquired_id = node->lease.released_id = 0;
	node->lease.left_fence_ms = 0;
	node->lease.was_down_paused = node->lease.is_overruled = false;
	node->mode.inherited.is_paused = node->mode.inherited.is_fence_open = false;
	node->mode.inherited.version = 0;
	node->lease.is_fence_set = false;
	node->lease.has_renewed = false;
	node->task = HA_TASK_NONE;
	node->failure.retry_ms = 0;
	node->failure.count = 0;
	node->failure.task = HA_TASK_NONE;
	node->promotion.is_running = node->promotion.is_prepared = false;
	node->seen.claimed_timeline = 0;
	node->checkpoint_asked_ms = 0;
	node->goal_from_leader = false;
	ha_restart_recall(node, json_string_value(json_object_get(saved, "scheduled_restart")));
	node->scheduled.must_recall = json_object_get(saved, "scheduled_restart") == NULL;
	node->successor[0] = '\0';
	ha_origin_load(node, saved);
	node->seen.is_wal_end_known = false;
	free(node->published.member_text);
	node->published.member_text = NULL;
	node->published.member_version = 0;
	node->published.differs_ms = node->published.moved_ms = node->published.status_moved_ms = 0;
	ha_clear_goal(node);
	load_sync(node, json_object_get(saved, "sync"), now_ms);
	ha_failsafe_load(node, json_object_get(saved, "failsafe"), now_ms);
	node->report.decision.rule = "taking-over";
	if (!json_is_object(saved))
	{
		json_decref(saved);
		return saved_text == NULL;
	}
	fields_from_json(node, plain_fields, N_FIELDS(plain_fields), saved);
	if (node->lease.sent_ms <= 0 || node->lease.sent_ms > now_ms || node->lease.ttl_ms <= 0 ||
		node->lease.ttl_ms > HA_TTL_MAX_MS || node->lease.is_giving_away)
		node->lease.is_held = false;
	if ((int64_t) node->lease.version < 0)
		node->lease.version = 0;
	if (json_is_true(json_object_get(saved, "fence_is_never")))
	{
		node->lease.is_fence_set = true;
		node->lease.fence_ms = HA_DEADLINE_NEVER;
	}
	/* a fence that is open has been opened for good reason */
	if (!json_is_object(json_object_get(saved, "sync")))
		node->sync.is_open = node->lease.left_fence_ms > now_ms || node->lease.is_fence_set;
	node->mode.inherited.is_fence_open = node->lease.left_fence_ms > now_ms && json_object_get(saved, "is_standby_cluster") == NULL;
	node->mode.inherited.is_promoted = json_is_false(json_object_get(saved, "is_standby_cluster"));
	node->mode.inherited.is_paused = json_is_true(json_object_get(saved, "is_paused"));
	number = get_int(saved, "config_version");
	if (number > 0)
		node->mode.inherited.version = (uint64_t) number;
	if (node->goal >= HA_GOAL_COUNT)
		node->goal = HA_GOAL_NONE;
	bound_past(&node->goal_since_ms, now_ms);
	bound_past(&node->promotion.asked_ms, now_ms);
	if (node->repair.next_ms > now_ms + HA_REPAIR_MAX_MS)
		node->repair.next_ms = now_ms + HA_REPAIR_MAX_MS;
	node->repair.n_failures &= 15;
	number = get_int(saved, "lease_lacks");
	if (number > 0 && number < 1000)
		node->grant.lacks = (int) number;
	number = get_int(saved, "session_ms");
	if (number > 0)
		node->grant.session_ms = number;
	number = get_int(saved, "announced_role");
	if (number >= ROLE_UNINITIALIZED && number <= ROLE_UNKNOWN)
		node->report.announced_role = (MemberRole) number;
	number = get_int(saved, "seen_timeline");
	if (number > node->noted.timeline && number <= UINT32_MAX)
		node->noted.timeline = (uint32_t) number;
	number = get_int(saved, "next_id");
	if (number > 0 && (uint64_t) number > node->next_id)
		node->next_id = (uint64_t) number;
	member_text = json_string_value(json_object_get(saved, "member_text"));
	if (member_text != NULL && member_text[0] != '\0')
		node->published.member_text = strdup(member_text);
	node->lease.renewed_ms = get_int(saved, "renewed_ms");
	node->lease.has_renewed = node->lease.renewed_ms > 0 && node->lease.renewed_ms <= now_ms;
	json_decref(saved);
	return true;
}
