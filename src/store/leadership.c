/*-------------------------------------------------------------------------
 *
 * leadership.c
 *      Moves etcd's leadership away from a host that runs a primary.
 *
 * A new leader of etcd restarts every lease with its full ttl (lessor.Promote() in etcd).
 * If one host has both roles, its failure therefore delays the failover by etcd's election
 * and by the part of the lease that had already passed.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "store/keeper.h"

#define LAG_MAX 100 /* raft entries that a new leader may have to catch up with */

/* What runs on a voter's host; a higher value is a better place for etcd's leader. */
typedef enum HostUse
{
	HOST_HAS_PRIMARY,
	HOST_IS_WITNESS, /* often small, or at a distant site */
	HOST_HAS_STANDBY,
} HostUse;

/* Add the primary of the cluster whose keys are under "base" to "primaries". */
static void
note_primary(json_t *keys, const char *base, HostPrimaries *primaries)
{
	json_t *voters = json_loads(keys_text(keys, base, "voters"), 0, NULL);

	if (strcmp(text_of(voters, "state"), "active") != 0 && !primaries->depend_on_lease)
	{
		primaries->depend_on_lease = true;
		primaries->renewal = strtoull(keys_text(keys, base, "renewal"), NULL, 10);
	}
	json_decref(voters);
}

static HostUse
host_use(json_t *keys, const Voter *voter, HostPrimaries *primaries)
{
	HostUse use = HOST_IS_WITNESS;
	const char *name;
	json_t *value;

	json_object_foreach(keys, name, value)
	{
		const char *members = strstr(name, "/members/");
		char base[KEY_NAME_MAX];

		if (members == NULL || !keys_member_is_on(json_string_value(value), voter))
			continue;
		snprintf(base, sizeof(base), "%.*s", (int) (members - name), name);
		if (strcmp(keys_text(keys, base, "leader"), members + strlen("/members/")) == 0)
		{
			note_primary(keys, base, primaries);
			use = HOST_HAS_PRIMARY;
		}
		else if (use != HOST_HAS_PRIMARY)
			use = HOST_HAS_STANDBY;
	}
	return use;
}

/*
 * For the host of etcd's leader: the voter that should lead instead, as an index into the
 * settings.  -1: no primary runs here, or no other voter is suitable.  Otherwise
 * "*primaries" describes those that run here.  "keys" is a result of keys_read().
 */
int
leadership_find_target(StoreAdmin *admin, json_t *keys, HostPrimaries *primaries)
{
	const OwnStore *store = &admin->store;
	HostUse best_use = HOST_HAS_PRIMARY;
	VoterState self;
	VoterState other;
	HostPrimaries unused = { 0 };
	int best = -1;

	*primaries = (HostPrimaries){ 0 };
	if (host_use(keys, &store->voters[store->self], primaries) == HOST_HAS_PRIMARY &&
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
