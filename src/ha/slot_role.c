/*-------------------------------------------------------------------------
 *
 * slot_role.c
 *      Decides whose a replication slot is.
 *
 * A name does not identify a slot: it can be dropped and created again, and a consumer can create one
 * of the same name on a standby.  Each slot therefore has a mark.  These are those of a logical slot:
 *
 *     from      to        when
 *     unknown   primary   it appears on a primary
 *     unknown   local     it appears on a standby that can decode, and the leader has no such slot
 *     unknown   copy      it appears on any other standby, or the slot copier has compared it
 *     any       local     it is on a primary, and in "ignore_slots"
 *     primary   copy      another member or site leads
 *     copy      primary   after a promotion, unless the original was dropped or created again
 *     local     primary   after a promotion, unless the last leader had a slot of that name
 *
 * A physical slot changes in the same way, with the leader of a standby cluster as its primary, and:
 *
 *     any       cluster   it has the name of a member
 *     unknown   cluster   the worker creates it, it is declared, or its member has left
 *     cluster   primary   a consumer has used it, and it is no longer declared (copy on a standby)
 *     copy      local     a consumer uses it on a standby, and the leader has no such slot
 *
 * The worker stores the marks, and slots.c acts on the roles.
 *-------------------------------------------------------------------------
 */
#include "ha/slot_role.h"

#include <string.h>

#include <jansson.h>

#include "cluster/text.h"

#define FIRST_VERSION_DECODING_ON_STANDBY 160000

/* The user's slot of that name in the leader's list, or NULL. */
static const ClusterSlot *
find_listed(SlotFacts *facts, const char *name)
{
	const ClusterStatus *status = &facts->view->status;
	const ClusterSlot *slot =
		name_index_find(&facts->listed, status->slots, status->n_slots, sizeof(ClusterSlot), name);

	return slot != NULL && slot->kind != CLUSTER_SLOT_OTHER ? slot : NULL;
}

/* Has a leader published its slots?  Otherwise the absence of a name means nothing. */
bool
slot_list_exists(const ClusterStatus *status)
{
	return status->exists && status->slots != NULL;
}

/* Was the list made from this data directory?  A slot that is absent then has been dropped. */
bool
slot_list_is_own(const ClusterStatus *status, const HaPostgres *postgres)
{
	return postgres->data_id[0] != '\0' && strcmp(status->slots_data_id, postgres->data_id) == 0;
}

/*
 * Is this slot neither copied nor dropped on a primary, because its creator drops it or creates it
 * again?  Citus begins an interrupted shard move again, and the launcher of PostgreSQL 19 creates
 * its own slot (CreateConflictDetectionSlot() in launcher.c).  A table synchronization needs its slot
 * to continue, so that is an ordinary one.
 */
bool
slot_is_transient(const HaSlot *slot)
{
	return slot->is_logical ? slot->is_of_citus && strncmp(slot->name, "citus_shard_", 12) == 0
							: strcmp(slot->name, "pg_conflict_detection") == 0;
}

/* Why this is not the listed logical slot of its name and that generation; static, or NULL. */
const char *
slot_mismatch(const HaSlot *slot, int64_t generation)
{
	if (!slot->is_logical || slot->mark.origin == SLOT_ORIGIN_LOCAL)
		return "another slot of this name was created on this member";
	if (slot->mark.origin == SLOT_ORIGIN_COPY && !slot->is_native && slot->mark.generation != 0 &&
		slot->mark.generation < generation)
		return "the copy here is of an earlier slot of this name";
	return NULL;
}

static SlotOrigin
origin_on_primary(SlotFacts *facts, const HaSlot *slot)
{
	const ClusterSlot *listed;

	if (!slot->is_native && slot_is_ignored(facts->configs, slot) &&
		slot_configs_find(facts->configs, slot->name) == NULL)
		return SLOT_ORIGIN_LOCAL;
	if (slot->mark.origin == SLOT_ORIGIN_UNKNOWN || slot->mark.origin == SLOT_ORIGIN_PRIMARY)
		return SLOT_ORIGIN_PRIMARY;
	if (facts->view == NULL)
		return slot->mark.origin;
	listed = find_listed(facts, slot->name);
	if (listed != NULL && !listed->is_lost &&
		slot_list_is_own(&facts->view->status, facts->postgres))
		return SLOT_ORIGIN_PRIMARY;
	if (listed != NULL)
		return slot_mismatch(slot, listed->generation) ? slot->mark.origin : SLOT_ORIGIN_PRIMARY;
	/* the promotion came before this member had dropped its copy of a dropped slot */
	if (slot->mark.origin == SLOT_ORIGIN_COPY && slot_list_exists(&facts->view->status) &&
		!slot->is_active && !slot->is_native &&
		slot_configs_find(facts->configs, slot->name) == NULL)
		return SLOT_ORIGIN_COPY;
	return SLOT_ORIGIN_PRIMARY;
}

static SlotOrigin
origin_on_standby(SlotFacts *facts, const HaSlot *slot)
{
	const ClusterView *view = facts->view;

	/* a primary that has crashed may be in recovery only until it is promoted again */
	if (view == NULL || !slot_list_exists(&view->status) ||
		(!facts->settings->is_standby_cluster &&
		 (!view->has_leader || cluster_is_leader(view, facts->settings->name))))
		return slot->mark.origin;
	if (slot->mark.origin == SLOT_ORIGIN_PRIMARY)
		return SLOT_ORIGIN_COPY;
	if (slot->mark.origin != SLOT_ORIGIN_UNKNOWN || slot->is_native)
		return slot->mark.origin;
	if (facts->postgres->version_num < FIRST_VERSION_DECODING_ON_STANDBY &&
		(find_listed(facts, slot->name) != NULL || !slot_is_ignored(facts->configs, slot)))
		return SLOT_ORIGIN_COPY;
	/* it may be a copy that Patroni or 1.8.0 has made; the copier decides by its position */
	if (find_listed(facts, slot->name) != NULL ||
		slot_configs_find(facts->configs, slot->name) != NULL)
		return SLOT_ORIGIN_UNKNOWN;
	return SLOT_ORIGIN_LOCAL;
}

static bool
is_slot_of(const char *member, const char *slot)
{
	char name[64];

	member_slot_name(member, name);
	return strcmp(name, slot) == 0;
}

static bool
is_of_present_member(const SlotFacts *facts, const char *slot)
{
	for (int i = 0; i < facts->view->n_members; i++)
		if (is_slot_of(facts->view->members[i].name, slot))
			return true;
	return is_slot_of(facts->settings->name, slot) || strcmp(slot, SITE_LINK_NAME) == 0;
}

/* "text" may be NULL.  It is a JSON list of names, or has a list of nodes under that key. */
static bool
names_member(const char *text, const char *key, const char *slot)
{
	json_t *json = text != NULL ? json_loads(text, 0, NULL) : NULL;
	const json_t *list = key != NULL ? json_object_get(json, key) : json;
	bool is_named = false;

	for (size_t i = 0; i < json_array_size(list) && !is_named; i++)
	{
		const json_t *item = json_array_get(list, i);

		is_named = is_slot_of(
			json_is_string(item) ? json_string_value(item) : text_of(item, "name"), slot);
	}
	json_decref(json);
	return is_named;
}

/* Patroni and 1.8.0 do not mark physical slots.  Would they have created this one here? */
static bool
was_created_by_cluster(const SlotFacts *facts, const SlotConfig *config, const char *slot,
					   bool is_primary)
{
	const HaSettings *settings = facts->settings;

	if (config != NULL && (is_primary || !settings->tags.nofailover) &&
		(settings->is_standby_cluster ? config->is_for_standby : config->is_for_primary))
		return true;
	return names_member(facts->view->status.retain_slots_json, NULL, slot) ||
		   names_member(settings->former_members, NULL, slot) ||
		   names_member(settings->node_list, "nodes", slot) ||
		   names_member(settings->node_list, "removed", slot);
}

static SlotOrigin
origin_of_physical(SlotFacts *facts, const HaSlot *slot)
{
	const HaSettings *settings = facts->settings;
	const ClusterView *view = facts->view;
	const SlotConfig *config = slot_configs_find(facts->configs, slot->name);
	SlotOrigin origin = slot->mark.origin;
	const ClusterSlot *listed;
	bool is_primary;

	if (view == NULL)
		return origin;
	if (config != NULL && config->is_logical)
		config = NULL;
	is_primary = !facts->postgres->is_in_recovery ||
				 (settings->is_standby_cluster && cluster_is_leader(view, settings->name));
	if (is_of_present_member(facts, slot->name) ||
		(origin == SLOT_ORIGIN_UNKNOWN &&
		 was_created_by_cluster(facts, config, slot->name, is_primary)))
		return SLOT_ORIGIN_CLUSTER;
	listed = find_listed(facts, slot->name);
	if (origin == SLOT_ORIGIN_CLUSTER)
	{
		if (listed == NULL || listed->is_lost ||
			(listed->kind != CLUSTER_SLOT_PHYSICAL &&
			 (listed->kind != CLUSTER_SLOT_PERMANENT || config != NULL)))
			return origin;
		origin = SLOT_ORIGIN_COPY;
	}
	if (is_primary && config == NULL && slot_is_ignored(facts->configs, slot))
		return SLOT_ORIGIN_LOCAL;
	if (origin == SLOT_ORIGIN_COPY && listed == NULL && config == NULL &&
		slot_list_exists(&view->status))
		return !slot->is_active ? origin : is_primary ? SLOT_ORIGIN_PRIMARY : SLOT_ORIGIN_LOCAL;
	if (is_primary)
		return SLOT_ORIGIN_PRIMARY;
	/* a primary that has crashed may be in recovery only until it is promoted again */
	if (!view->has_leader || cluster_is_leader(view, settings->name) ||
		!slot_list_exists(&view->status))
		return origin;
	if (origin == SLOT_ORIGIN_UNKNOWN)
		return listed != NULL && !slot->is_active ? SLOT_ORIGIN_COPY : SLOT_ORIGIN_LOCAL;
	return origin == SLOT_ORIGIN_PRIMARY ? SLOT_ORIGIN_COPY : origin;
}

/* The origin that the slot's mark should have now. */
SlotOrigin
slot_origin(SlotFacts *facts, const HaSlot *slot)
{
	if (slot->is_copying || facts->configs->is_incomplete ||
		(slot->mark.origin == SLOT_ORIGIN_UNKNOWN && !facts->settings->use_slots))
		return slot->mark.origin;
	if (!slot->is_logical)
		return origin_of_physical(facts, slot);
	return facts->postgres->is_in_recovery ? origin_on_standby(facts, slot)
										   : origin_on_primary(facts, slot);
}

/* The mark that the slot should have now.  wall_ms must increase with each call for a slot. */
SlotMark
slot_next_mark(SlotFacts *facts, const HaSlot *slot, int64_t wall_ms)
{
	SlotMark mark = { slot_origin(facts, slot), slot->mark.generation };

	if (mark.origin == SLOT_ORIGIN_LOCAL || !slot->is_logical)
		mark.generation = 0;
	else if (mark.origin == SLOT_ORIGIN_PRIMARY && mark.generation == 0)
	{
		const ClusterSlot *listed = facts->view != NULL ? find_listed(facts, slot->name) : NULL;

		/* the clock of the last leader may have been ahead */
		mark.generation =
			listed != NULL && listed->generation >= wall_ms ? listed->generation + 1 : wall_ms;
	}
	return mark;
}

/*
 * The role of a slot on this server.  "wanted" is the entry of its name in the plan, or NULL.
 * Without evidence of another role, a slot is a user's.
 */
SlotRole
slot_role(SlotFacts *facts, const HaSlot *slot, const WantedSlot *wanted)
{
	bool is_standby = facts->postgres->is_in_recovery;
	SlotOrigin origin = slot_origin(facts, slot);

	if (wanted != NULL && wanted->is_logical != slot->is_logical)
		wanted = NULL;
	if (!slot->is_logical &&
		(strcmp(slot->name, SITE_LINK_NAME) == 0 ||
		 (wanted != NULL ? slot_is_for_member(wanted) : origin == SLOT_ORIGIN_CLUSTER)))
		return SLOT_ROLE_CLUSTER;
	/* the consumer of a physical slot can stream from a standby */
	if (!slot->is_logical && slot->is_active)
		return SLOT_ROLE_USER;
	if (slot->is_native)
		return is_standby && facts->view != NULL && find_listed(facts, slot->name) != NULL
				   ? SLOT_ROLE_COPY
				   : SLOT_ROLE_USER;
	if (slot->is_copying || origin == SLOT_ORIGIN_COPY)
		return SLOT_ROLE_COPY;
	if ((origin == SLOT_ORIGIN_UNKNOWN || origin == SLOT_ORIGIN_CLUSTER) && is_standby &&
		wanted != NULL && !slot->is_active)
		return SLOT_ROLE_COPY;
	return SLOT_ROLE_USER;
}
