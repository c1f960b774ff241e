/*-------------------------------------------------------------------------
 *
 * slot_plan.c
 *      Which replication slots a member shall have, and why.
 *
 * Each other member has one on every member that it may have to stream from:
 * a switchover shall not make it wait.  What the dynamic configuration lists
 * under "slots" is on every member that can become primary.
 *
 * Invariants:
 *  (1) A name is in the plan once.  A physical permanent slot that has the
 *      name of a member's is one slot for both; a logical one is refused.
 *  (2) The plan depends on its arguments only, in their order.
 *  (3) A declaration that contradicts a user's slot on the leader has no effect.
 *
 * What is done about it is decided in slots.c.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "ha/slot_plan.h"
#include "ha/slot_role.h"

static void
copy(char *to, size_t size, const char *from)
{
	size_t		length = strnlen(from, size - 1);

	memcpy(to, from, length);
	to[length] = '\0';
}

/* ^[a-z0-9_]{1,63}$ */
static bool
is_slot_name(const char *name)
{
	size_t		length = strlen(name);

	return length > 0 && length < 64 && strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == length;
}

static const char *
text_of(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text != NULL && strlen(text) < 64 ? text : "";
}

static void
read_slot(SlotConfigs *configs, const char *name, const json_t *value)
{
	SlotConfig *slot = &configs->slots[configs->n_slots];
	const char *type = text_of(value, "type");

	if (!is_slot_name(name))
	{
		snprintf(configs->problem, sizeof(configs->problem),
				 "permanent slot \"%.80s\": the name must have 1 to 63 characters from a to z, 0 to 9 and _", name);
		return;
	}
	memset(slot, 0, sizeof(*slot));
	copy(slot->name, sizeof(slot->name), name);
	slot->is_logical = strcmp(type, "logical") == 0;
	slot->is_for_primary = strcmp(text_of(value, "cluster_type"), "standby") != 0;
	slot->is_for_standby = strcmp(text_of(value, "cluster_type"), "primary") != 0 && !slot->is_logical;
	copy(slot->database, sizeof(slot->database), text_of(value, "database"));
	copy(slot->plugin, sizeof(slot->plugin), text_of(value, "plugin"));
	if (!slot->is_logical && type[0] != '\0' && strcmp(type, "physical") != 0)
		snprintf(configs->problem, sizeof(configs->problem),
				 "permanent slot \"%s\": the type \"%s\" is neither physical nor logical", name, type);
	else if (slot->is_logical && (slot->database[0] == '\0' || slot->plugin[0] == '\0'))
		snprintf(configs->problem, sizeof(configs->problem),
				 "permanent slot \"%s\": a logical slot needs \"database\" and \"plugin\"", name);
	else
		configs->n_slots++;
}

static void
read_matcher(SlotConfigs *configs, const json_t *value)
{
	SlotMatcher *matcher = &configs->matchers[configs->n_matchers];

	if (!json_is_object(value))
		return;
	memset(matcher, 0, sizeof(*matcher));
	copy(matcher->name, sizeof(matcher->name), text_of(value, "name"));
	copy(matcher->type, sizeof(matcher->type), text_of(value, "type"));
	copy(matcher->database, sizeof(matcher->database), text_of(value, "database"));
	copy(matcher->plugin, sizeof(matcher->plugin), text_of(value, "plugin"));
	configs->n_matchers++;
}

static int
compare_matchers(const void *a, const void *b)
{
	return strcmp(((const SlotMatcher *) a)->name, ((const SlotMatcher *) b)->name);
}

/* Free the lists; the structure is then empty and can be used again. */
void
slot_configs_free(SlotConfigs *configs)
{
	free(configs->slots);
	free(configs->matchers);
	memset(configs, 0, sizeof(*configs));
}

/* NULL if the text is absent; also if it cannot be parsed, which is noted. */
static json_t *
parse_list(SlotConfigs *configs, const char *text)
{
	json_t	   *list;

	if (text == NULL || text[0] == '\0')
		return NULL;
	list = json_loads(text, JSON_DECODE_ANY, NULL);
	configs->is_incomplete |= list == NULL;
	return list;
}

/* "slots" and "ignore_slots" of the dynamic configuration, as JSON; NULL = absent. */
void
slot_configs_read(SlotConfigs *configs, const char *slots_json, const char *ignore_json)
{
	json_t	   *slots;
	json_t	   *ignore;
	const char *name;
	json_t	   *value;
	size_t		i;

	slot_configs_free(configs);
	slots = parse_list(configs, slots_json);
	ignore = parse_list(configs, ignore_json);
	configs->slots = calloc(json_object_size(slots) + 1, sizeof(SlotConfig));
	configs->matchers = calloc(json_array_size(ignore) + 1, sizeof(SlotMatcher));
	if (configs->is_incomplete || configs->slots == NULL || configs->matchers == NULL)
	{
		configs->is_incomplete = true;
		copy(configs->problem, sizeof(configs->problem),
			 "could not read \"slots\" and \"ignore_slots\"; no replication slot is dropped");
	}
	else
	{
		json_object_foreach(slots, name, value)
			read_slot(configs, name, value);
		json_array_foreach(ignore, i, value)
			read_matcher(configs, value);
		qsort(configs->matchers, (size_t) configs->n_matchers, sizeof(SlotMatcher), compare_matchers);
	}
	json_decref(slots);
	json_decref(ignore);
}

/* The entry of "slots" with that name, or NULL. */
const SlotConfig *
slot_configs_find(const SlotConfigs *configs, const char *name)
{
	for (int i = 0; i < configs->n_slots; i++)
		if (strcmp(configs->slots[i].name, name) == 0)
			return &configs->slots[i];
	return NULL;
}

/* Free the list; the plan is then empty and can be used again. */
void
slot_plan_free(SlotPlan *plan)
{
	free(plan->items);
	name_index_clear(&plan->index);
	memset(plan, 0, sizeof(*plan));
}

/* The slot of that name in the plan, or NULL. */
const WantedSlot *
slot_plan_find(SlotPlan *plan, const char *name)
{
	return name_index_find(&plan->index, plan->items, plan->n, sizeof(WantedSlot), name);
}

/* Append a slot; NULL if out of memory. */
static WantedSlot *
add(SlotPlan *plan, const char *name, SlotReason reason)
{
	WantedSlot *slot;

	if (plan->n == plan->n_allocated)
	{
		int			wanted = 2 * plan->n + 8;
		WantedSlot *items = realloc(plan->items, (size_t) wanted * sizeof(WantedSlot));

		if (items == NULL)
		{
			plan->is_incomplete = true;
			return NULL;
		}
		plan->items = items;
		plan->n_allocated = wanted;
	}
	slot = &plan->items[plan->n++];
	memset(slot, 0, sizeof(*slot));
	copy(slot->name, sizeof(slot->name), name);
	slot->reason = reason;
	return slot;
}

/* Would this member stream from me as the cluster is now? */
static bool
streams_from_here(const Member *member, const HaSettings *settings, const ClusterView *view,
				  bool is_primary)
{
	const char *from = member->tags.replicatefrom;

	if (strcmp(from, settings->name) == 0)
		return is_primary || !cluster_is_leader(view, member->name);
	return is_primary && (from[0] == '\0' || cluster_find_member(view, from) == NULL);
}

static void
add_member(SlotPlan *plan, const Member *member, const HaSettings *settings, const ClusterView *view,
		   bool is_primary)
{
	bool		is_used_here = streams_from_here(member, settings, view, is_primary);
	const WantedSlot *other;
	char		name[64];
	WantedSlot *slot;

	/* a person may have promoted a member tagged nofailover */
	if (!is_used_here &&
		((settings->tags.nofailover && !is_primary &&
		  strcmp(member->tags.replicatefrom, settings->name) != 0) || settings->member_slots_ttl_ms == 0))
		return;
	member_slot_name(member->name, name);
	other = slot_plan_find(plan, name);
	if (other != NULL)
	{
		snprintf(plan->conflict, sizeof(plan->conflict),
				 "members \"%.60s\" and \"%.60s\" share the replication slot \"%.63s\"", other->member,
				 member->name, name);
		return;
	}
	slot = add(plan, name, SLOT_FOR_MEMBER);
	if (slot == NULL)
		return;
	copy(slot->member, sizeof(slot->member), member->name);
	slot->is_used_here = is_used_here;
}

static void
add_retained(SlotPlan *plan, const HaSettings *settings, const ClusterStatus *status)
{
	json_t	   *list = status->retain_slots_json == NULL ? NULL : json_loads(status->retain_slots_json, 0, NULL);
	json_t	   *value;
	char		own[64];
	size_t		i;

	member_slot_name(settings->name, own);
	json_array_foreach(list, i, value)
	{
		const char *name = json_string_value(value);

		if (name != NULL && is_slot_name(name) && strcmp(name, own) != 0 && slot_plan_find(plan, name) == NULL)
			(void) add(plan, name, SLOT_RETAINED);
	}
	json_decref(list);
}

static void
add_permanent(SlotPlan *plan, const SlotConfig *config, const HaSettings *settings,
			  const char *own, bool is_primary)
{
	WantedSlot *slot = (WantedSlot *) slot_plan_find(plan, config->name);

	if (config->is_logical && (slot != NULL || strcmp(config->name, own) == 0))
	{
		snprintf(plan->conflict, sizeof(plan->conflict),
				 "the permanent logical slot \"%s\" has the name of the slot of member \"%.80s\"",
				 config->name, slot == NULL ? settings->name : slot->member);
		return;
	}
	if (strcmp(config->name, own) == 0)
		return;
	if (slot == NULL)
	{
		slot = add(plan, config->name, SLOT_PERMANENT);
		if (slot == NULL)
			return;
		slot->is_used_here = is_primary;
	}
	slot->reason = SLOT_PERMANENT;
	slot->is_logical = config->is_logical;
	copy(slot->database, sizeof(slot->database), config->database);
	copy(slot->plugin, sizeof(slot->plugin), config->plugin);
}

/*
 * The member tagged nostream through which this standby gets its WAL, or NULL.
 * Such a member sends no feedback, so the leader does not keep the catalog rows
 * that a copy of a logical slot would need here.
 */
static const Member *
find_nostream_upstream(const HaSettings *settings, const ClusterView *view)
{
	const char *from = settings->tags.replicatefrom;

	/* bounded, because the tags can form a cycle */
	for (int i = 0; i < view->n_members && view->has_leader; i++)
	{
		const Member *upstream = cluster_find_member(view, from);

		if (upstream == NULL || cluster_is_leader(view, from))
			break;
		if (upstream->tags.nostream)
			return upstream;
		from = upstream->tags.replicatefrom;
	}
	return NULL;
}

static void
add_configured(SlotPlan *plan, const HaSettings *settings, const SlotConfigs *configs,
			   const ClusterView *view, bool is_primary)
{
	const Member *nostream = is_primary ? NULL : find_nostream_upstream(settings, view);
	char		own[64];

	member_slot_name(settings->name, own);
	for (int i = 0; i < configs->n_slots; i++)
	{
		const SlotConfig *config = &configs->slots[i];

		if (settings->is_standby_cluster ? !config->is_for_standby : !config->is_for_primary)
			continue;
		/* logical ones need what is streamed */
		if (config->is_logical && !is_primary && settings->tags.nostream)
			continue;
		if (config->is_logical && nostream != NULL)
			copy(plan->nostream_upstream, sizeof(plan->nostream_upstream), nostream->name);
		else
			add_permanent(plan, config, settings, own, is_primary);
	}
}

/* Note what the leader has published of the slots from position "first" of the plan on. */
static void
add_published(SlotPlan *plan, const ClusterView *view, int first)
{
	for (int i = 0; i < view->status.n_slots; i++)
	{
		WantedSlot *slot = (WantedSlot *) slot_plan_find(plan, view->status.slots[i].name);

		if (slot == NULL || slot < plan->items + first)
			continue;
		slot->lsn = view->status.slots[i].lsn;
		slot->is_published = true;
		slot->is_listed = view->status.slots[i].kind != CLUSTER_SLOT_OTHER;
		slot->is_lost = view->status.slots[i].is_lost;
		slot->generation = view->status.slots[i].generation;
	}
}

/* Note how far each slot may be advanced. */
static void
add_positions(SlotPlan *plan, const ClusterView *view)
{
	add_published(plan, view, 0);
	for (int i = 0; i < plan->n_members; i++)
	{
		WantedSlot *slot = &plan->items[i];
		const Member *member = cluster_find_member(view, slot->member);

		/* a leader of an older release publishes no positions of members */
		if (member != NULL && (slot->lsn == 0 || member->tags.replicatefrom[0] != '\0') &&
			member->xlog_location > slot->lsn)
			slot->lsn = member->xlog_location;
	}
}

/* The slots that this member shall have. */
void
slot_plan_make(SlotPlan *plan, const HaSettings *settings, const SlotConfigs *configs,
			   const ClusterView *view, bool is_primary)
{
	plan->n = 0;
	plan->is_incomplete = configs->is_incomplete;
	plan->conflict[0] = plan->nostream_upstream[0] = '\0';
	name_index_clear(&plan->index);
	for (int i = 0; i < view->n_members; i++)
	{
		const Member *member = &view->members[i];

		if (strcmp(member->name, settings->name) != 0 && !member->tags.nostream)
			add_member(plan, member, settings, view, is_primary);
	}
	plan->n_members = plan->n;
	if (!is_primary && !settings->tags.nofailover && settings->member_slots_ttl_ms > 0)
		add_retained(plan, settings, &view->status);
	/* what cannot become primary needs none */
	if (is_primary || !settings->tags.nofailover)
		add_configured(plan, settings, configs, view, is_primary);
	add_positions(plan, view);
}

/* Is it planned for a member, whether that is registered or was so lately? */
bool
slot_is_for_member(const WantedSlot *wanted)
{
	return wanted->reason == SLOT_FOR_MEMBER || wanted->reason == SLOT_RETAINED;
}

static void
add_undeclared(SlotPlan *plan, const char *name, SlotReason reason, bool is_logical)
{
	WantedSlot *slot = slot_plan_find(plan, name) == NULL ? add(plan, name, reason) : NULL;

	if (slot != NULL)
		slot->is_logical = is_logical;
}

/* Plan a declared slot as if it were not declared.  Invariant (3). */
static void
overrule(WantedSlot *wanted, bool is_logical)
{
	wanted->reason = SLOT_KEPT;
	wanted->is_logical = is_logical;
	wanted->database[0] = wanted->plugin[0] = '\0';
}

/* Does an entry of "ignore_slots" have this name? */
static bool
is_ignored_by_name(const SlotConfigs *configs, const char *name)
{
	SlotMatcher key = { 0 };

	copy(key.name, sizeof(key.name), name);
	return configs->matchers != NULL &&
		   bsearch(&key, configs->matchers, (size_t) configs->n_matchers, sizeof(key),
				   compare_matchers) != NULL;
}

/* A kept slot cannot be copied if the other members need its name for a physical slot. */
static void
note_name_conflict(SlotPlan *plan, const HaSettings *settings, const char *name)
{
	const WantedSlot *other = slot_plan_find(plan, name);
	char own[64];

	member_slot_name(settings->name, own);
	if (other != NULL ? other->reason == SLOT_FOR_MEMBER : strcmp(name, own) == 0)
		snprintf(plan->conflict, sizeof(plan->conflict),
				 "the logical slot \"%.63s\" has the name of the slot of member \"%.80s\"", name,
				 other != NULL ? other->member : settings->name);
}

/* On the leader: add a slot of this server, if it is a user's and is to be copied. */
static void
add_own(SlotPlan *plan, SlotFacts *facts, const HaSlot *slot)
{
	WantedSlot *wanted = (WantedSlot *) slot_plan_find(plan, slot->name);

	if ((wanted != NULL && !slot_differs(wanted, slot)) ||
		(slot->is_logical && facts->settings->is_standby_cluster) ||
		slot_role(facts, slot, NULL) != SLOT_ROLE_USER)
		return;
	if (wanted != NULL && wanted->reason == SLOT_PERMANENT && wanted->member[0] == '\0')
	{
		snprintf(plan->conflict, sizeof(plan->conflict),
				 "slot \"%.63s\" exists with another type or plugin than its entry in \"slots\"",
				 slot->name);
		overrule(wanted, slot->is_logical);
	}
	else if (!slot_is_ignored(facts->configs, slot) && !slot_is_transient(slot))
	{
		if (slot->is_logical)
			note_name_conflict(plan, facts->settings, slot->name);
		add_undeclared(plan, slot->name, SLOT_KEPT, slot->is_logical);
	}
	else if (slot->is_native)
		add_undeclared(plan, slot->name, SLOT_FAILOVER, true);
}

/* On a standby: add an entry of the leader's list.  "slot" is the one of that name here, or NULL. */
static void
add_copy(SlotPlan *plan, const SlotFacts *facts, const ClusterSlot *listed, const HaSlot *slot,
		 bool copies_logical)
{
	WantedSlot *wanted = (WantedSlot *) slot_plan_find(plan, listed->name);
	bool is_logical = listed->kind != CLUSTER_SLOT_PHYSICAL;

	/* after its declaration is removed, the copy stays until the leader has listed it again */
	if (listed->kind == CLUSTER_SLOT_PERMANENT)
	{
		if (slot == NULL || listed->is_lost || wanted != NULL ||
			slot_configs_find(facts->configs, listed->name) != NULL)
			return;
		is_logical = slot->is_logical;
	}
	if ((is_logical && !copies_logical) || (listed->lsn == CLUSTER_SLOT_NO_LSN && listed->is_lost))
		return;
	if (wanted != NULL && wanted->reason == SLOT_PERMANENT && wanted->member[0] == '\0' &&
		!listed->is_lost &&
		(wanted->is_logical != is_logical ||
		 (listed->plugin[0] != '\0' && strcmp(listed->plugin, wanted->plugin) != 0)))
		overrule(wanted, is_logical);
	add_undeclared(plan, listed->name,
				   listed->kind == CLUSTER_SLOT_FAILOVER ? SLOT_FAILOVER : SLOT_KEPT, is_logical);
}

/*
 * Extend the result of slot_plan_make() by the users' slots that are not in "slots".  On a standby
 * these are the ones that the leader lists.  On a primary they are its own, and those that are
 * listed but absent: slots.c tells whether these were dropped or lost.
 */
void
slot_plan_add_undeclared(SlotPlan *plan, const HaSettings *settings, const SlotConfigs *configs,
						 const ClusterView *view, const HaPostgres *postgres, bool is_primary)
{
	int first = plan->n;
	NameIndex here = { 0 };
	SlotFacts facts = {
		.settings = settings, .configs = configs, .view = view, .postgres = postgres
	};
	bool keeps_logical = !settings->is_standby_cluster &&
						 (is_primary || (!settings->tags.nostream &&
										 find_nostream_upstream(settings, view) == NULL));
	char own[64];

	if (!is_primary && settings->tags.nofailover)
		return;
	member_slot_name(settings->name, own);
	for (int i = 0; is_primary && i < postgres->n_slots; i++)
		add_own(plan, &facts, &postgres->slots[i]);
	for (int i = 0; i < view->status.n_slots; i++)
	{
		const ClusterSlot *listed = &view->status.slots[i];
		bool is_logical = listed->kind != CLUSTER_SLOT_PHYSICAL;
		const HaSlot *slot;

		if (listed->kind == CLUSTER_SLOT_OTHER || (!is_logical && strcmp(listed->name, own) == 0))
			continue;
		slot = name_index_find(&here, postgres->slots, postgres->n_slots, sizeof(HaSlot),
							   listed->name);
		if (!is_primary)
			add_copy(plan, &facts, listed, slot, keeps_logical);
		else if (listed->kind != CLUSTER_SLOT_PERMANENT && (keeps_logical || !is_logical) &&
				 (slot == NULL || slot_role(&facts, slot, NULL) == SLOT_ROLE_COPY) &&
				 !is_ignored_by_name(configs, listed->name))
			add_undeclared(plan, listed->name,
						   listed->kind == CLUSTER_SLOT_FAILOVER ? SLOT_FAILOVER : SLOT_KEPT,
						   is_logical);
	}
	name_index_clear(&here);
	name_index_clear(&facts.listed);
	add_published(plan, view, first);
}

/* Does one of the matchers with this name, which may be "", fit the slot? */
static bool
is_matched(const SlotConfigs *configs, const char *name, const HaSlot *slot)
{
	int			low = 0;
	int			high = configs->n_matchers;

	while (low < high)
	{
		int			middle = low + (high - low) / 2;

		if (strcmp(configs->matchers[middle].name, name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	for (int i = low; i < configs->n_matchers && strcmp(configs->matchers[i].name, name) == 0; i++)
	{
		const SlotMatcher *matcher = &configs->matchers[i];

		if ((matcher->type[0] == '\0' ||
			 strcmp(matcher->type, slot->is_logical ? "logical" : "physical") == 0) &&
			/* the name of the database may not be known: then it may be that one */
			(matcher->database[0] == '\0' || (slot->is_logical && slot->database[0] == '\0') ||
			 strcmp(matcher->database, slot->database) == 0) &&
			(matcher->plugin[0] == '\0' || strcmp(matcher->plugin, slot->plugin) == 0))
			return true;
	}
	return false;
}

/* Does "ignore_slots" say that this slot is none of our business? */
bool
slot_is_ignored(const SlotConfigs *configs, const HaSlot *slot)
{
	return is_matched(configs, "", slot) || is_matched(configs, slot->name, slot);
}

/* Is the slot of that name not the one that is wanted? */
bool
slot_differs(const WantedSlot *wanted, const HaSlot *slot)
{
	if (wanted->is_logical != slot->is_logical)
		return true;
	if (wanted->reason == SLOT_KEPT || wanted->reason == SLOT_FAILOVER)
		return false;
	return wanted->is_logical && (strcmp(wanted->plugin, slot->plugin) != 0 ||
								  (slot->database[0] != '\0' && strcmp(wanted->database, slot->database) != 0));
}
