/*-------------------------------------------------------------------------
 *
 * leadership.c
 *      Moves etcd's leadership away from a host that runs a primary.
 *
 * A new leader of etcd restarts every lease with its full ttl (lessor.Promote() in etcd).
 * If one host has both roles, its failure therefore delays the failover by etcd's election
 * and by the part of the lease that had already passed.
 *
 * Hosts are compared by name, as written in "members" and in a member's "conn_url".
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "dcs/base64.h"
#include "store/keeper.h"

#define LAG_MAX 100 /* raft entries that a new leader may have to catch up with */

/* What runs on a voter's host; a higher value is a better place for etcd's leader. */
typedef enum HostUse
{
	HOST_HAS_PRIMARY,
	HOST_IS_WITNESS, /* often small, or at a distant site */
	HOST_HAS_STANDBY,
} HostUse;

/*
 * All keys of all clusters as an object of texts; the caller's.  A key "renewal" has its
 * revision in place of its value.  NULL: no answer.
 */
static json_t *
read_keys(StoreAdmin *admin)
{
	const json_t *item;
	json_t *keys;
	size_t i;

	/* from "/" to "0" */
	if (!admin_ask(admin, admin->store.self, "kv/range",
				   json_pack("{s:s, s:s}", "key", "Lw==", "range_end", "MA==")))
		return NULL;
	keys = json_object();
	json_array_foreach(json_object_get(admin->answer, "kvs"), i, item)
	{
		char *name = base64_decode(text_of(item, "key"), NULL);
		char *value = base64_decode(text_of(item, "value"), NULL);
		const char *last = name != NULL ? strrchr(name, '/') : NULL;

		if (last != NULL && strcmp(last, "/renewal") == 0)
			(void) json_object_set_new(keys, name, json_string(text_of(item, "mod_revision")));
		else if (name != NULL && value != NULL)
			(void) json_object_set_new(keys, name, json_string(value));
		free(name);
		free(value);
	}
	return keys;
}

static bool
member_is_on(const char *member_text, const Voter *voter)
{
	json_t *member = json_loads(member_text, 0, NULL);
	char authority[sizeof(voter->peer) + 2];
	bool is_on;

	/* "//host:", with the brackets of an IPv6 address */
	snprintf(authority, sizeof(authority), "//%.*s",
			 (int) (strrchr(voter->peer, ':') + 1 - voter->peer), voter->peer);
	is_on = strstr(text_of(member, "conn_url"), authority) != NULL;
	json_decref(member);
	return is_on;
}

/* For a primary, "*renewal" is the revision of its last renewal; 0 = it records none. */
static HostUse
host_use(json_t *keys, const Voter *voter, uint64_t *renewal)
{
	HostUse use = HOST_IS_WITNESS;
	const char *name;
	json_t *value;

	json_object_foreach(keys, name, value)
	{
		const char *members = strstr(name, "/members/");
		char key[1024];

		if (members == NULL || !member_is_on(json_string_value(value), voter))
			continue;
		snprintf(key, sizeof(key), "%.*s/leader", (int) (members - name), name);
		if (strcmp(text_of(keys, key), members + strlen("/members/")) == 0)
		{
			snprintf(key, sizeof(key), "%.*s/renewal", (int) (members - name), name);
			*renewal = strtoull(text_of(keys, key), NULL, 10);
			return HOST_HAS_PRIMARY;
		}
		use = HOST_HAS_STANDBY;
	}
	return use;
}

/*
 * For the host of etcd's leader: the voter that should lead instead, as an index into the
 * settings.  -1: no primary runs here, or no other voter is suitable.  Otherwise "*renewal"
 * is set to a number that grows whenever that primary renews its lease.
 */
int
leadership_find_target(StoreAdmin *admin, uint64_t *renewal)
{
	const OwnStore *store = &admin->store;
	json_t *keys = read_keys(admin);
	HostUse best_use = HOST_HAS_PRIMARY;
	VoterState self;
	VoterState other;
	uint64_t unused;
	int best = -1;

	if (keys != NULL && host_use(keys, &store->voters[store->self], renewal) == HOST_HAS_PRIMARY &&
		admin_look(admin, store->self, &self))
		for (int i = 0; i < store->n_voters; i++)
		{
			HostUse use = host_use(keys, &store->voters[i], &unused);

			if (use > best_use && admin_look(admin, i, &other) && !other.is_learner &&
				other.raft_index + LAG_MAX >= self.raft_index)
			{
				best = i;
				best_use = use;
			}
		}
	json_decref(keys);
	return best;
}

/* Make that voter etcd's leader.  On false, "error" of the StoreAdmin says why. */
bool
leadership_transfer(StoreAdmin *admin, int voter)
{
	VoterState state;

	return admin_look(admin, voter, &state) &&
		   admin_ask(admin, admin->store.self, "maintenance/transfer-leadership",
					 json_pack("{s:s}", "targetID",
							   text_of(json_object_get(admin->answer, "header"), "member_id")));
}
