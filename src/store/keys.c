/*-------------------------------------------------------------------------
 *
 * keys.c
 *      Reads the keys of the database clusters that use this DCS.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/text.h"
#include "dcs/base64.h"
#include "store/keeper.h"

/*
 * All keys of all clusters, as far as this node's etcd has applied its log: an object of texts,
 * which the caller frees.  A key "renewal" has its revision in place of its value.  NULL: no answer.
 */
json_t *
keys_read(StoreAdmin *admin)
{
	const json_t *item;
	json_t *keys;
	size_t i;

	/* from "/" to "0" */
	if (!admin_ask(
			admin, admin->store.self, "kv/range",
			json_pack("{s:s, s:s, s:b}", "key", "Lw==", "range_end", "MA==", "serializable", true)))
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

/* The text of a key of the cluster whose keys are under "base", borrowed; "" if it is absent. */
const char *
keys_text(const json_t *keys, const char *base, const char *name)
{
	char key[KEY_NAME_MAX];

	return snprintf(key, sizeof(key), "%s/%s", base, name) < (int) sizeof(key) ? text_of(keys, key)
																			   : "";
}

/* Hosts are compared by name, as written in "members" and in a member's "conn_url". */
bool
keys_member_is_on(const char *member_text, const Voter *voter)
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
