/*-------------------------------------------------------------------------
 *
 * voters.c
 *      Makes etcd's membership follow the list of nodes (config/node_list.h).
 *
 * A node that is given a vote joins by itself (join.c).  The remaining voters remove one that
 * has lost it, so "patroni_ctl node" only writes the list and can be interrupted at any time.
 * A node without a vote runs no etcd, and reads the list from the others.
 *
 * The invariants are in keeper.h.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/node_list.h"
#include "dcs/base64.h"
#include "store/disk.h"
#include "store/keeper.h"

#define REDUNDANT_VOTERS 3 /* the fewest that tolerate a failure */

static json_t *
own_list(const Keeper *keeper)
{
	return json_object_get(keeper->local->document, NODE_LIST_KEY);
}

/* Does a list of nodes decide who votes, rather than the configuration file? */
bool
voters_are_listed(const Keeper *keeper)
{
	return node_list_count_voters(own_list(keeper)) > 0;
}

/* ---------------------------------------------------------------- reading the list */

/* The file of a witness need not name a cluster.  It follows the first one that has the key. */
static void
search_key(Keeper *keeper, int voter, const char *wanted, char path[KEY_NAME_MAX])
{
	const json_t *item;
	size_t i;

	/* from "/" to "0" */
	if (!admin_ask(&keeper->admin, voter, "kv/range",
				   json_pack("{s:s, s:s, s:b, s:b}", "key", "Lw==", "range_end",
							 "MA==", "keys_only", true, "serializable", true)))
		return;
	json_array_foreach(json_object_get(keeper->admin.answer, "kvs"), i, item)
	{
		char *name = base64_decode(text_of(item, "key"), NULL);
		const char *last = name != NULL ? strrchr(name, '/') : NULL;

		if (last != NULL && strcmp(last + 1, wanted) == 0 && path[0] == '\0')
			snprintf(path, KEY_NAME_MAX, "%s", name);
		free(name);
	}
}

static void
find_key(Keeper *keeper, int voter, const char *name, char path[KEY_NAME_MAX])
{
	ConfigProblems ignored;
	Settings settings;

	config_problems_init(&ignored);
	settings_init(&settings);
	if (json_object_get(keeper->local->document, "scope") == NULL)
		search_key(keeper, voter, name, path);
	else if (settings_for_client(&settings, keeper->local, &ignored))
		snprintf(path, KEY_NAME_MAX, "%s/%s", settings.base, name);
	settings_free(&settings);
	config_problems_free(&ignored);
}

/*
 * A key of this node's cluster, as far as "voter" has applied etcd's log; malloc'ed.  NULL: none, or
 * no answer.  "path" keeps its full name between calls, and is "" at first.
 */
char *
voters_read_key(Keeper *keeper, int voter, const char *name, char path[KEY_NAME_MAX])
{
	StoreAdmin *admin = &keeper->admin;
	char *value = NULL;
	char *key;

	if (path[0] == '\0')
		find_key(keeper, voter, name, path);
	if (path[0] == '\0')
		return NULL;
	key = base64_encode(path, strlen(path));
	if (key != NULL &&
		admin_ask(admin, voter, "kv/range",
				  json_pack("{s:s, s:b}", "key", key, "serializable", true)) &&
		json_array_size(json_object_get(admin->answer, "kvs")) > 0)
		value = base64_decode(
			text_of(json_array_get(json_object_get(admin->answer, "kvs"), 0), "value"), NULL);
	free(key);
	return value;
}

/* Likewise the list, as a new reference. */
static json_t *
read_list(Keeper *keeper, int voter)
{
	const char *name =
		citus_is_configured(keeper->local->document) ? NODE_LIST_CITUS_KEY : NODE_LIST_KEY;
	char *text = voters_read_key(keeper, voter, name, keeper->list_key);
	json_t *list = node_list_parse(text);

	free(text);
	return list;
}

static void
save_list(Keeper *keeper)
{
	Error error;

	keeper->list_is_unsaved =
		!node_list_save(own_list(keeper), keeper->local->document, keeper->absolute_path, &error);
	if (keeper->list_is_unsaved)
		keeper_say(keeper, LOG_LEVEL_WARNING, error.detail, error.hint, "%s", error.message);
}

/* False: the list does not fit this configuration, which was logged. */
static bool
apply_list(Keeper *keeper, json_t *list)
{
	json_t *document = keeper->local->document;
	json_t *previous = json_incref(own_list(keeper));
	ConfigProblems problems;
	OwnStore fresh;
	bool ok;

	config_problems_init(&problems);
	json_object_set(document, NODE_LIST_KEY, list);
	ok = own_store_settings(&fresh, keeper->local, &problems);
	if (ok)
	{
		reload_take_voters(keeper, &fresh);
		log_format(LOG_LEVEL_LOG, "the list of nodes has changed: %d of them vote", fresh.n_voters);
	}
	else
	{
		const ConfigProblem *problem = config_problems_first_error(&problems);

		keeper_say(keeper, LOG_LEVEL_WARNING, NULL, NULL, "ignoring the new list of nodes: %s",
				   problem != NULL ? problem->message : "out of memory");
		if (json_object_set(document, NODE_LIST_KEY, previous) != 0)
			json_object_del(document, NODE_LIST_KEY);
	}
	explicit_bzero(fresh.password, sizeof(fresh.password));
	config_problems_free(&problems);
	json_decref(previous);
	return ok;
}

/*
 * Read the list of nodes from "voter", and apply and save a newer one.  True: it was newer, and the
 * indexes of voters are invalid.
 */
bool
voters_refresh(Keeper *keeper, int voter)
{
	json_t *list = read_list(keeper, voter);
	bool is_new = node_list_supersedes(list, own_list(keeper)) && apply_list(keeper, list);

	json_decref(list);
	if (is_new || keeper->list_is_unsaved)
		save_list(keeper);
	return is_new;
}

/* ---------------------------------------------------------------- this node's vote */

static void
say_why_idle(Keeper *keeper, const char *peer)
{
	if (node_with_peer(own_list(keeper), "nodes", peer) != NULL)
		keeper_say(keeper, LOG_LEVEL_LOG, "It is given one when the number of voters requires it.",
				   NULL, "not running etcd: this node has no vote");
	else
		keeper_say(keeper, LOG_LEVEL_WARNING, NULL,
				   "Stop and disable patroni_store on this node.  To admit it again, run "
				   "\"patroni_ctl node add\" on another.",
				   "not joining the etcd cluster: \"%s\" was removed from it", peer);
}

/*
 * Should etcd be started?  A node that has lost its vote in the list still counts for the quorum
 * until etcd has removed it.  Its data is set aside after that, because of invariant (1).
 */
bool
voters_need_this_node(Keeper *keeper)
{
	StoreAdmin *admin = &keeper->admin;
	json_t *members = NULL;
	const char *peer;
	Error error;
	int voter;

	if (own_store_votes(&admin->store) && !keeper->has_run_briefly)
		return true;
	keeper->has_run_briefly = false;
	voter = admin_find_majority(admin, admin->store.self);
	if (voter >= 0 && disk_has_data())
		members = admin_members(admin, voter);
	if (voter >= 0 && !own_store_votes(&admin->store) &&
		node_with_peer(own_list(keeper), "nodes", admin->store.voters[admin->store.self].peer) !=
			NULL)
		(void) password_follow(keeper, voter);
	if (voter >= 0)
		(void) voters_refresh(keeper, voter);
	peer = admin->store.voters[admin->store.self].peer;
	if (voters_are_listed(keeper) && members != NULL && admin_find_member(members, peer) == NULL &&
		!addresses_include_own_data(members) && !join_put_data_aside(&error))
		keeper_say(keeper, LOG_LEVEL_WARNING, NULL, NULL, "%s", error.message);
	json_decref(members);
	if (own_store_votes(&admin->store) || disk_has_data())
		return true;
	say_why_idle(keeper, peer);
	return false;
}

/* ---------------------------------------------------------------- the other nodes' votes */

/* Invariant (7): a member that the list does not know is left alone. */
static bool
has_lost_vote(const json_t *list, const json_t *member)
{
	const json_t *node = node_with_peer(list, "nodes", admin_peer_of(member));

	return node != NULL ? !node_votes(node)
						: node_with_peer(list, "removed", admin_peer_of(member)) != NULL;
}

static bool
responds(StoreAdmin *admin, const json_t *member)
{
	return admin_ask_member(admin, member, "maintenance/status", json_object());
}

/* A working vote is kept until its successor has joined, or enough others remain. */
static bool
can_spare(Keeper *keeper, const json_t *members, const json_t *leaving)
{
	const json_t *member;
	int n_listed = 0;
	int n_others = 0;
	int n_up = 0;
	size_t i;

	json_array_foreach(members, i, member)
	{
		if (member == leaving || admin_is_learner(member))
			continue;
		n_others++;
		n_up += responds(&keeper->admin, member);
		n_listed += node_votes(node_with_peer(own_list(keeper), "nodes", admin_peer_of(member)));
	}
	return n_up > n_others / 2 &&
		   (n_up >= REDUNDANT_VOTERS || n_listed == keeper->admin.store.n_voters);
}

/* Removing etcd's leader would cause an election, so this node takes the leadership first. */
static bool
take_leadership_from(StoreAdmin *admin, const json_t *members, const json_t *leaving)
{
	const json_t *self = admin_find_member(members, admin->store.voters[admin->store.self].peer);

	return !responds(admin, leaving) ||
		   strcmp(text_of(admin->answer, "leader"), text_of(leaving, "ID")) != 0 ||
		   admin_ask_member(admin, leaving, "maintenance/transfer-leadership",
							json_pack("{s:s}", "targetID", text_of(self, "ID")));
}

/* The member to remove now, or NULL.  Those that do not vote anyway go first. */
static const json_t *
choose_leaving(Keeper *keeper, const json_t *members)
{
	const json_t *working = NULL;
	const json_t *member;
	size_t i;

	json_array_foreach(members, i, member)
	{
		if (!has_lost_vote(own_list(keeper), member))
			continue;
		if (admin_is_learner(member) || !responds(&keeper->admin, member))
			return member;
		working = member;
	}
	return working != NULL && can_spare(keeper, members, working) ? working : NULL;
}

static void
remove_member(Keeper *keeper, const json_t *members, const json_t *leaving)
{
	StoreAdmin *admin = &keeper->admin;

	if (take_leadership_from(admin, members, leaving) &&
		admin_tell_of(admin, admin->store.self, "cluster/member/remove", leaving))
		log_format(LOG_LEVEL_LOG, "removed \"%s\" from the etcd cluster", admin_peer_of(leaving));
	else
		keeper_say(keeper, LOG_LEVEL_LOG, admin->error.message, NULL,
				   "waiting to remove \"%s\" from the etcd cluster", admin_peer_of(leaving));
}

/* Remove one etcd member that has lost its vote, if that is safe.  This node's etcd is running. */
void
voters_remove_unlisted(Keeper *keeper)
{
	StoreAdmin *admin = &keeper->admin;
	const json_t *leaving;
	json_t *lock = NULL;
	json_t *members;
	json_t *current;
	json_t *list;

	if (!voters_are_listed(keeper) || !own_store_votes(&admin->store))
		return;
	members = admin_members(admin, admin->store.self);
	leaving = choose_leaving(keeper, members);
	if (leaving != NULL)
		lock = admin_lock_membership(admin, admin->store.self);
	if (lock != NULL)
	{
		/* what is read under the lock is up to date; the choice must have been based on it */
		list = read_list(keeper, admin->store.self);
		current = admin_members(admin, admin->store.self);
		if (json_equal(list, own_list(keeper)) && json_equal(current, members))
			remove_member(keeper, members, leaving);
		json_decref(current);
		json_decref(list);
	}
	admin_unlock_membership(admin, admin->store.self, lock);
	json_decref(members);
}
