/*-------------------------------------------------------------------------
 *
 * sync_data.c
 *      Which data directories the names in the key "sync" stand for.
 *
 * Acknowledged writes are in a directory, not in a name: a copy or a restored
 * backup may run under the name of a member that is gone.  So the key has a field
 * of our own, "data_ids": "leader=id,standby=id".  It is a text because Kubernetes
 * keeps each field as an annotation.  Patroni and release 1.0 tell no id and write
 * none; a name without one stands for whoever has it.
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "cluster/ascii.h"
#include "cluster/cluster.h"

/* The id that the key has for this name, into "id", which is returned; "" = none. */
const char *
sync_data_id(const SyncState *sync, const char *name, char id[CLUSTER_DATA_ID_MAX])
{
	const char *list = sync->data_ids;
	const char *pair;
	size_t name_length = strlen(name);
	size_t length;

	memset(id, 0, CLUSTER_DATA_ID_MAX);
	while (sync_next_standby(&list, &pair, &length))
	{
		size_t id_length = length - name_length - 1;

		if (length > name_length && id_length < CLUSTER_DATA_ID_MAX &&
			memrchr(pair, '=', length) == pair + name_length &&
			ascii_is_same_part(pair, name, name_length))
			return memcpy(id, pair + name_length + 1, id_length);
	}
	return id;
}

/* Does the key mean another directory by this name than the one with this id ("" = not told)? */
bool
sync_means_other_data(const SyncState *sync, const char *name, const char *data_id)
{
	char meant[CLUSTER_DATA_ID_MAX];

	return sync_data_id(sync, name, meant)[0] != '\0' && strcmp(meant, data_id) != 0;
}

/* Does the member key of this name tell of another directory than the key "sync" means? */
bool
sync_member_is_replaced(const ClusterView *view, const char *name)
{
	const Member *member = cluster_find_member(view, name);

	/* who starts may not have looked at its directory yet */
	return member != NULL && (member->data_id[0] != '\0' || member->state == MEMBER_RUNNING) &&
		   sync_means_other_data(&view->sync, name, member->data_id);
}
