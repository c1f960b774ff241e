/*-------------------------------------------------------------------------
 *
 * readiness.c
 *      Decides when the built-in DCS is ready, and tells the supervisor.
 *
 * A new etcd cluster starts with one voter, so it would accept writes long before it
 * tolerates a failure.  It is ready when all configured voters have joined.  A node of an
 * existing cluster is ready at once, so that PostgreSQL can start without a quorum.
 *
 * systemd does not wait for that, because nodes are often started one after another.
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/text.h"
#include "dcs/base64.h"
#include "store/disk.h"
#include "store/keeper.h"
#include "supervisor/built_in_dcs.h"
#include "daemon/notify.h"

/* Call this once, when the directory is locked. */
void
readiness_begin(Keeper *keeper)
{
	keeper->is_forming = own_store_votes(&keeper->admin.store) && !marker_exists(&keeper->marker) &&
						 (!disk_has_data() || access(STORE_FORMING_FILE, F_OK) == 0);
	/* if the disk takes no writes, etcd is not started either */
	if (keeper->is_forming)
		(void) mknod(STORE_FORMING_FILE, S_IFREG | 0600, 0);
	else
		(void) unlink(STORE_FORMING_FILE);
	/* the supervisor's unit starts after this, and finds the file */
	notify_ready();
}

static bool
all_have_joined(StoreAdmin *admin, int voter)
{
	json_t *members = admin_members(admin, voter);
	bool have_joined = true;

	for (int i = 0; i < admin->store.n_voters; i++)
	{
		const json_t *member = admin_find_member(members, admin->store.voters[i].peer);

		have_joined &= member != NULL && !admin_is_learner(member);
	}
	json_decref(members);
	return have_joined;
}

/* Has a database cluster been created in this DCS? */
static bool
is_in_use(StoreAdmin *admin, int voter)
{
	bool is_found = false;
	const json_t *item;
	size_t i;

	/* from "/" to "0" */
	if (!admin_ask(
			admin, voter, "kv/range",
			json_pack("{s:s, s:s, s:b}", "key", "Lw==", "range_end", "MA==", "keys_only", true)))
		return false;
	json_array_foreach(json_object_get(admin->answer, "kvs"), i, item)
	{
		char *name = base64_decode(text_of(item, "key"), NULL);
		const char *last = name != NULL ? strrchr(name, '/') : NULL;

		is_found |= last != NULL && strcmp(last, "/initialize") == 0;
		free(name);
	}
	return is_found;
}

/* While "is_forming" is set, ask "voter" whether that is over. */
void
readiness_check(Keeper *keeper, int voter)
{
	if (!keeper->is_forming)
		return;
	if (all_have_joined(&keeper->admin, voter))
		keeper_say(keeper, LOG_LEVEL_LOG, NULL, NULL,
				   "the DCS is ready: all %d etcd members have joined",
				   keeper->admin.store.n_voters);
	else if (!is_in_use(&keeper->admin, voter))
		return;
	keeper->is_forming = false;
	(void) unlink(STORE_FORMING_FILE);
}
