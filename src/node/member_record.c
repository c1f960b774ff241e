/*-------------------------------------------------------------------------
 *
 * member_record.c
 *      The names of the cluster's members, as a data directory remembers them.
 *
 *   {"cluster": "/service/demo/", "data_id": "6a1f...", "members": ["node1", "node2"]}
 *
 * The record is used only when the DCS has lost its keys (ha/dcs_loss.c).  It does not apply to
 * a copy of the directory or to another scope, which is how clusters are created from existing
 * data.  postgres/marks/data_members.c has the file.
 *-------------------------------------------------------------------------
 */
#include "node/member_record.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/roster.h"
#include "cluster/text.h"
#include "config/own_store.h"
#include "node/host_internal.h"

/*
 * The record that the directory with this ID should have; the caller frees it.  NULL if the
 * existing one must be kept, because the DCS does not know the members, or when out of memory.
 */
char *
member_record_text(const Host *host, const char *data_id)
{
	const ClusterView *view = host_view(host);
	json_t *record;
	json_t *roster;
	ClusterKey key;
	char *text;
	bool ok;

	if (view == NULL || view->system_identifier[0] == '\0' || data_id[0] == '\0' ||
		!host_key(host, ROSTER_KEY, &key))
		return NULL;
	roster = roster_merge(key.value, view, 0);
	record = json_pack("{s:s, s:s, s:[]}", "cluster", host->settings.base, "data_id", data_id,
					   "members");
	ok = roster != NULL && record != NULL;
	for (void *at = json_object_iter(roster); ok && at != NULL;
		 at = json_object_iter_next(roster, at))
		ok = json_array_append_new(json_object_get(record, "members"),
								   json_string(json_object_iter_key(at))) == 0;
	text = ok ? json_dumps(record, JSON_COMPACT) : NULL;
	json_decref(record);
	json_decref(roster);
	return text;
}

/*
 * The recorded names as a JSON array, which the caller frees.  NULL if no record applies.  The
 * disk is read only while the DCS has no cluster.
 */
char *
member_record_recall(const Host *host)
{
	const ClusterView *view = host_view(host);
	char data_id[CLUSTER_DATA_ID_MAX];
	char *names = NULL;
	json_t *record;
	ClusterKey key;
	char *text;

	if (view == NULL || view->system_identifier[0] != '\0' || host->ops.read_members == NULL ||
		host_key(host, STORE_REMOVED_KEY, &key))
		return NULL;
	text = host->ops.read_members(host->settings.data_dir, data_id);
	record = text != NULL ? json_loads(text, 0, NULL) : NULL;
	if (json_is_array(json_object_get(record, "members")) &&
		strcmp(text_of(record, "cluster"), host->settings.base) == 0 &&
		strcmp(text_of(record, "data_id"), data_id) == 0)
		names = json_dumps(json_object_get(record, "members"), JSON_COMPACT);
	json_decref(record);
	free(text);
	return names;
}
