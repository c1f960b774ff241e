/*-------------------------------------------------------------------------
 *
 * rotate_nodes.c
 *      The holders that a rotation waits for.
 *-------------------------------------------------------------------------
 */
#include "ctl/rotate/rotate.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/roster.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "config/node_list.h"
#include "ctl/built_in_store.h"
#include "dcs/base64.h"
#include "store/admin.h"

#define DOWN_DETAIL \
	"\"dcs\" and \"all\" need every node, because they lock out those that miss the change."
#define DOWN_HINT \
	"Start the node, or use \"patroni_ctl node replace\" or \"patroni_ctl node remove\".  Then " \
	"run this command again."

static bool
uses_built_in_dcs(const Rotate *rotate)
{
	const char *section = store_section(rotate->ctl->document);

	return section != NULL && strcmp(section, "raft") == 0;
}

/* The newest list of nodes, borrowed from the configuration; NULL if there is none. */
const json_t *
rotate_node_list(const Rotate *rotate)
{
	json_t *document = rotate->ctl->document;
	json_t *list = node_list_parse(rotate_key(rotate, NODE_LIST_KEY).value);

	if (node_list_supersedes(list, json_object_get(document, NODE_LIST_KEY)))
		json_object_set(document, NODE_LIST_KEY, list);
	json_decref(list);
	return json_object_get(document, NODE_LIST_KEY);
}

static void
add_holder(json_t *holders, const json_t *list, const char *name)
{
	if (!rotation_lists(holders, name) && node_named(list, "removed", name) == NULL)
		json_array_append_new(holders, json_string(name));
}

/* The names of the members that run, or of all that are expected; a new array. */
json_t *
rotate_members(const Rotate *rotate, bool with_down)
{
	const ClusterView *view = store_view(rotate->store);
	const json_t *list = rotate_node_list(rotate);
	json_t *holders = json_array();
	const char *name;
	json_t *roster;
	json_t *node;
	size_t index;

	for (int i = 0; i < view->n_members; i++)
		add_holder(holders, list, view->members[i].name);
	if (!with_down)
		return holders;
	roster = roster_read(rotate_key(rotate, ROSTER_KEY).value);
	json_object_foreach(roster, name, node)
	{
		add_holder(holders, list, name);
	}
	json_decref(roster);
	/* one that was added and has not joined; a voter is among the stores */
	json_array_foreach(json_object_get(list, "nodes"), index, node)
	{
		if (!node_votes(node) && !json_is_true(json_object_get(node, "witness")))
			add_holder(holders, list, text_of(node, "name"));
	}
	return holders;
}

/* The peer addresses of the voters and witnesses of the built-in DCS; a new array. */
json_t *
rotate_stores(const Rotate *rotate)
{
	const json_t *list = rotate_node_list(rotate);
	json_t *holders = json_array();
	char peer[NODE_PEER_MAX];
	const json_t *node;
	OwnStore store;
	size_t index;

	if (!uses_built_in_dcs(rotate) || !store_read_built_in(rotate->ctl->document, &store))
		return holders;
	for (int i = 0; i < store.n_voters; i++)
		add_holder(holders, NULL, store.voters[i].peer);
	json_array_foreach(json_object_get(list, "nodes"), index, node)
	{
		if (json_is_true(json_object_get(node, "witness")) && node_peer(node, peer))
			add_holder(holders, NULL, peer);
	}
	return holders;
}

/* The members, and the stores if asked for; a new array. */
json_t *
rotate_holders(const Rotate *rotate, bool with_down, bool with_stores)
{
	json_t *holders = rotate_members(rotate, with_down);
	json_t *stores = with_stores ? rotate_stores(rotate) : NULL;

	json_array_extend(holders, stores);
	json_decref(stores);
	return holders;
}

/* ---------------------------------------------------------------- the built-in DCS */

static bool
open_admin(Rotate *rotate, StoreAdmin *admin)
{
	memset(admin, 0, sizeof(*admin));
	(void) rotate_node_list(rotate);
	return (store_read_built_in(rotate->ctl->document, &admin->store) && admin_open(admin, NULL)) ||
		   error_set(&rotate->error, "could not connect to the built-in DCS");
}

/* A RotateCondition: do all voters take part in the quorum, so that one can be restarted? */
bool
rotate_dcs_is_complete(Rotate *rotate, const void *unused)
{
	StoreAdmin admin;
	bool ok = open_admin(rotate, &admin);

	(void) unused;
	/* a linearizable read of the key "/" */
	for (int i = 0; ok && i < admin.store.n_voters; i++)
		if (!admin_ask(&admin, i, "kv/range", json_pack("{s:s}", "key", "Lw==")))
		{
			ok = error_set(&rotate->error, "the DCS server at %s does not respond: %s",
						   admin.store.voters[i].peer, admin.error.message);
			error_detail(&rotate->error, DOWN_DETAIL);
			error_hint(&rotate->error, DOWN_HINT);
		}
	admin_close(&admin);
	return ok;
}

/* Is this the only cluster in the built-in DCS?  Another would not learn the new password. */
bool
rotate_dcs_is_private(Rotate *rotate)
{
	StoreAdmin admin;
	bool ok = open_admin(rotate, &admin);
	int n_clusters = 0;
	const json_t *item;
	size_t i;

	/* from "/" to "0" */
	if (ok && !admin_ask(&admin, 0, "kv/range",
						 json_pack("{s:s, s:s, s:b}", "key", "Lw==", "range_end",
								   "MA==", "keys_only", true)))
		ok = error_set(&rotate->error, "could not read the DCS: %s", admin.error.message);
	json_array_foreach(json_object_get(admin.answer, "kvs"), i, item)
	{
		char *name = base64_decode(text_of(item, "key"), NULL);

		n_clusters += name != NULL && text_cut_suffix(name, "/initialize");
		free(name);
	}
	admin_close(&admin);
	if (!ok || n_clusters <= 1)
		return ok;
	error_set(&rotate->error, "cannot rotate the password of a DCS that %d clusters use",
			  n_clusters);
	error_hint(&rotate->error, "Change it by hand, as in docs/security.md.");
	return false;
}

/* Do all members and all servers of the built-in DCS run? */
bool
rotate_nodes_are_up(Rotate *rotate)
{
	json_t *members = rotate_members(rotate, true);
	bool ok = true;

	for (size_t i = 0; ok && i < json_array_size(members); i++)
	{
		const char *name = json_string_value(json_array_get(members, i));

		if (cluster_find_member(store_view(rotate->store), name) != NULL)
			continue;
		ok = error_set(&rotate->error, "member \"%s\" is down", name);
		error_detail(&rotate->error, DOWN_DETAIL);
		error_hint(&rotate->error, DOWN_HINT);
	}
	json_decref(members);
	return ok && (!uses_built_in_dcs(rotate) || rotate_dcs_is_complete(rotate, NULL));
}

/* ---------------------------------------------------------------- acknowledgements */

typedef struct Awaited
{
	const RotationRole *role;
	bool needs_all;
	bool *has_other_password;
} Awaited;

static bool
has_acknowledged(Rotate *rotate, const char *holder, const Awaited *awaited)
{
	json_t *ack = rotate_ack_of(rotate, holder);
	bool ok = number_of(ack, "serial") == number_of(rotate->state, "serial");

	if (json_object_get(ack, "problem") != NULL)
		error_set(&rotate->error, "\"%s\" reports: %s", holder, text_of(ack, "problem"));
	else if (!ok)
	{
		error_set(&rotate->error, "\"%s\" has not applied the passwords", holder);
		error_detail(&rotate->error, "Its patroni_supervisor and patroni_store must be running.  "
									 "A clone or a rewind must end first.");
	}
	else if (rotation_lists(json_object_get(ack, "roles"), awaited->role->name) !=
			 rotation_covers(rotate->state, rotate->ctl->document, awaited->role))
	{
		ok = error_set(&rotate->error, "\"%s\" has a different \"%s\" than this node", holder,
					   awaited->role->password);
		error_hint(&rotate->error,
				   "Make it the same on all nodes, reload, and run this command again.");
		*awaited->has_other_password = true;
	}
	json_decref(ack);
	return ok;
}

/* The holders are listed anew each time, because members start and stop. */
static bool
all_have_answered(Rotate *rotate, const void *argument)
{
	const Awaited *awaited = argument;
	json_t *holders =
		rotate_holders(rotate, awaited->needs_all, awaited->role->kind == ROTATION_DCS);
	bool ok = true;

	for (size_t i = 0; ok && i < json_array_size(holders); i++)
	{
		const char *holder = json_string_value(json_array_get(holders, i));

		ok = rotation_lists(document_get(rotate->state, "change.behind"), holder) ||
			 has_acknowledged(rotate, holder, awaited);
	}
	json_decref(holders);
	return ok || *awaited->has_other_password;
}

/* Wait until the holders of this password have applied the state: those that run, or all. */
bool
rotate_await_holders(Rotate *rotate, const RotationRole *role, bool needs_all)
{
	bool has_other_password = false;
	const Awaited awaited = { role, needs_all, &has_other_password };

	return rotate_wait(rotate, all_have_answered, &awaited) && !has_other_password;
}
