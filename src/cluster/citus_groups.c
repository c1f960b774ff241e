/*-------------------------------------------------------------------------
 *
 * citus_groups.c
 *      The groups of a Citus cluster, built from the keys of the whole scope.
 *-------------------------------------------------------------------------
 */
#include "cluster/citus_groups.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/ascii.h"
#include "cluster/cluster_internal.h"
#include "cluster/text.h"

/*
 * Split a key of the scope, such as "1/leader", into the group's number and the rest,
 * which is returned.  NULL if the key belongs to no group.  As in Patroni, a number has
 * no sign and no leading zero.
 */
const char *
citus_key_split(const char *name, int *number)
{
	const char *end = name;
	int64_t value = 0;

	while (*end >= '0' && *end <= '9' && value <= INT32_MAX)
		value = value * 10 + (*end++ - '0');
	if (end == name || *end != '/' || value > INT32_MAX || (name[0] == '0' && end != name + 1))
		return NULL;
	*number = (int) value;
	return end + 1;
}

/* Does this key of the scope go into the view of a group? */
bool
citus_key_is_kept(const char *name)
{
	static const char *const kept[] = {
		"config", "failover", "initialize", "leader", "status", "sync", NULL,
	};
	int number;
	const char *rest = citus_key_split(name, &number);

	return rest != NULL && (word_index(kept, rest) >= 0 || text_after(rest, "members/") != NULL);
}

/* Make "groups" empty. */
void
citus_groups_init(CitusGroups *groups)
{
	*groups = (CitusGroups){ .items = NULL };
}

/* Free what "groups" owns; it is empty afterwards. */
void
citus_groups_free(CitusGroups *groups)
{
	for (int i = 0; i < groups->count; i++)
		cluster_view_free(&groups->items[i].view);
	free(groups->items);
	citus_groups_init(groups);
}

/* The index that the group has, or would have. */
static int
group_index(const CitusGroups *groups, int number)
{
	int index = 0;

	while (index < groups->count && groups->items[index].number < number)
		index++;
	return index;
}

/* The group with that number, borrowed; NULL if there is none, or "groups" is NULL. */
const CitusGroup *
citus_groups_find(const CitusGroups *groups, int number)
{
	int index = groups != NULL ? group_index(groups, number) : 0;

	if (groups == NULL || index == groups->count || groups->items[index].number != number)
		return NULL;
	return &groups->items[index];
}

static bool
add_group(CitusGroups *groups, int number)
{
	int index = group_index(groups, number);
	CitusGroup *items = realloc(groups->items, (size_t) (groups->count + 1) * sizeof(CitusGroup));

	if (items == NULL)
		return false;
	memmove(&items[index + 1], &items[index],
			(size_t) (groups->count - index) * sizeof(CitusGroup));
	items[index].number = number;
	cluster_view_init(&items[index].view);
	items[index].view.is_loaded = true;
	groups->items = items;
	groups->count++;
	return true;
}

/*
 * Put a key of the scope into the view of its group, which is created if necessary, or
 * remove it if its value is NULL.  Other keys are ignored.  False when out of memory.
 */
bool
citus_groups_apply(CitusGroups *groups, const ClusterKey *key)
{
	ClusterKey relative = *key;
	int number = 0;

	if (!citus_key_is_kept(key->name))
		return true;
	relative.name = citus_key_split(key->name, &number);
	if (citus_groups_find(groups, number) == NULL)
	{
		if (key->value == NULL)
			return true;
		if (!add_group(groups, number))
			return false;
	}
	cluster_view_apply(&groups->items[group_index(groups, number)].view, &relative);
	return true;
}

/* The member that holds the group's leader lock, borrowed; NULL if none, or "group" is NULL. */
const Member *
citus_group_leader(const CitusGroup *group)
{
	if (group == NULL || !group->view.has_leader)
		return NULL;
	return cluster_find_member(&group->view, group->view.leader);
}

/* The group's leader if its member key says that it runs as a primary; otherwise NULL. */
const Member *
citus_group_primary(const CitusGroup *group)
{
	const Member *leader = citus_group_leader(group);

	if (leader == NULL || leader->role != ROLE_PRIMARY || leader->state != MEMBER_RUNNING)
		return NULL;
	return leader;
}

/* A boolean of the dynamic configuration, which can also be a number or a word. */
static bool
is_on(const json_t *value)
{
	static const char *const words[] = { "on", "true", "yes", "1" };

	for (size_t i = 0; json_is_string(value) && i < sizeof(words) / sizeof(words[0]); i++)
		if (ascii_is_same(json_string_value(value), words[i]))
			return true;
	return json_is_true(value) || json_integer_value(value) == 1;
}

static json_t *
group_to_json(const CitusGroup *group)
{
	const ClusterView *view = &group->view;
	json_t *object = cluster_members_to_object(view);
	json_t *config = NULL;
	bool ok = cluster_json_read(view->config_json, &config) != JSON_READ_NO_MEMORY;
	const char *mode = is_on(json_object_get(config, "synchronous_mode")) ? "on" : "off";

	if (ascii_is_same(text_of(config, "synchronous_mode"), "quorum"))
		mode = "quorum";
	ok = ok && object != NULL && cluster_json_put(object, "group", json_integer(group->number)) &&
		 cluster_json_put(object, "leader",
						  view->has_leader ? cluster_json_text(view->leader) : json_null()) &&
		 cluster_json_put(object, "synchronous_mode", json_string(mode)) &&
		 cluster_json_put(object, "pause", json_boolean(is_on(json_object_get(config, "pause"))));
	json_decref(config);
	return cluster_json_end(object, ok);
}

/*
 * An array with an object for each group: what GET /cluster shows of it, with "group",
 * "leader", "synchronous_mode" and "pause".  "groups" may be NULL.  Returns a new
 * reference, or NULL when out of memory.
 */
json_t *
citus_groups_to_json(const CitusGroups *groups)
{
	json_t *list = json_array();
	bool ok = list != NULL;

	for (int i = 0; ok && groups != NULL && i < groups->count; i++)
		ok = json_array_append_new(list, group_to_json(&groups->items[i])) == 0;
	return cluster_json_end(list, ok);
}
