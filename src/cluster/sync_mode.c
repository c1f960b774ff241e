/*-------------------------------------------------------------------------
 *
 * sync_mode.c
 *      Which replication mode the members of a cluster can have.
 *
 * Patroni has had the mode "quorum" since 4.0.  An earlier version reads that word as false
 * (parse_bool() in patroni/utils.py), and so promotes a standby that lacks acknowledged commits.
 *-------------------------------------------------------------------------
 */
#include "cluster/sync_mode.h"

#include <string.h>

#include "cluster/ascii.h"
#include "cluster/roster.h"
#include "cluster/text.h"

#define FIRST_PATRONI_WITH_QUORUM "4"

/* Does a dynamic configuration, which may be NULL, name a mode? */
bool
sync_mode_is_stated(const json_t *config)
{
	const json_t *mode = json_object_get(config, SYNC_MODE_KEY);

	return mode != NULL && !json_is_null(mode);
}

static bool
is_quorum(const char *config_json)
{
	json_auto_t *config = json_loads(config_json, 0, NULL);

	return ascii_is_same(text_of(config, SYNC_MODE_KEY), "quorum");
}

/* Would all members of "view", which may be NULL, obey that configuration?  False: see "why". */
bool
sync_mode_is_obeyed(const ClusterView *view, const char *config_json, Error *why)
{
	for (int i = 0; view != NULL && i < view->n_members; i++)
	{
		const Member *member = &view->members[i];

		if (member->agent_version[0] == '\0' ||
			strverscmp(member->agent_version, FIRST_PATRONI_WITH_QUORUM) >= 0)
			continue;
		if (!is_quorum(config_json))
			return true;
		error_set(why,
				  "member \"%s\" runs Patroni %s, which treats synchronous_mode \"quorum\" as off",
				  member->name, member->agent_version);
		error_detail(why, "It could be promoted without the latest commits.");
		error_hint(why, SYNC_MODE_IGNORED_HINT);
		return false;
	}
	return true;
}

/* Likewise for a new configuration.  A change that leaves the mode as it is passes. */
bool
sync_mode_allows_change(const ClusterView *view, const char *config_json, Error *why)
{
	return is_quorum(view->config_json) || sync_mode_is_obeyed(view, config_json, why);
}

/*
 * May a cluster whose configuration names no mode begin to use quorum commit?  A member of the
 * roster that is down may run Patroni.  If no standby may be promoted, commits would wait for one
 * that is often distant, and no failover would gain from that.
 */
bool
sync_mode_suits_quorum(const ClusterView *view, const char *roster_text)
{
	json_auto_t *roster = roster_read(roster_text);
	bool has_candidate = view->n_members == 1;
	const char *name;
	json_t *entry;

	json_object_foreach(roster, name, entry)
	{
		if (cluster_find_member(view, name) == NULL)
			return false;
	}
	for (int i = 0; i < view->n_members; i++)
	{
		const Member *member = &view->members[i];

		if (!member_is_peer(member))
			return false;
		has_candidate |= !cluster_is_leader(view, member->name) && !member->tags.nofailover;
	}
	return has_candidate && json_object_size(roster) > 0;
}
