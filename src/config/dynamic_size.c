/*-------------------------------------------------------------------------
 *
 * dynamic_size.c
 *      How large a dynamic configuration may be.
 *
 * The size is that of compact ASCII JSON, which is how the key is written.
 * The limit applies to writers only.  Members use a larger configuration that
 * another program has written, up to CONFIG_FILE_SIZE_MAX.
 *
 * Invariants:
 *  (1) A cluster can be paused and resumed whatever the size is.
 *  (2) A configuration that is over the limit can be changed, as long as it
 *      does not grow.
 *-------------------------------------------------------------------------
 */
#include "config/config_internal.h"

#include <string.h>

/*
 * Consul takes the smallest requests: 512 kB (txn_max_req_len), in which the
 * value is in base64.  Kubernetes allows 256 kB for all annotations of an
 * object, and the keys "history" and "initialize" are on the same object.
 */
static size_t
size_max(const char *store)
{
	return store != NULL && strcmp(store, "kubernetes") == 0 ? DYNAMIC_SIZE_MAX_KUBERNETES
															 : DYNAMIC_SIZE_MAX;
}

/* Without "pause" (invariant 1); 0 for NULL. */
static size_t
size_of(const json_t *config)
{
	json_t *copy = json_copy((json_t *) config);
	size_t size;

	(void) json_object_del(copy, "pause");
	size = json_dumpb(copy != NULL ? copy : config, NULL, 0, JSON_COMPACT | JSON_ENSURE_ASCII);
	json_decref(copy);
	return size;
}

/*
 * May "config_json" replace "old_json" (NULL: there is none) in the DCS whose
 * section is named "store"?  If not, *error has the size and the limit.  A
 * text that is not JSON passes: dynamic_validate() refuses it.
 */
bool
dynamic_size_fits(const char *config_json, const char *old_json, const char *store, Error *error)
{
	json_t *config = json_loads(config_json, 0, NULL);
	size_t size = size_of(config);
	bool fits = size <= size_max(store);

	json_decref(config);
	if (!fits && old_json != NULL)
	{
		json_t *old = json_loads(old_json, 0, NULL);

		fits = size <= size_of(old);
		json_decref(old);
	}
	return fits ||
		   error_set(error,
					 "the dynamic configuration is too large: %zu bytes as JSON, the limit is %zu",
					 size, size_max(store));
}

/* The levels of a value: 1 for a scalar or an empty container, one more than its deepest item. */
int
value_depth(const json_t *value)
{
	int deepest = 0;
	const char *key;
	json_t *item;

	json_object_foreach((json_t *) value, key, item)
	{
		int depth = value_depth(item);

		deepest = depth > deepest ? depth : deepest;
	}
	for (size_t i = 0; i < json_array_size(value); i++)
	{
		int depth = value_depth(json_array_get(value, i));

		deepest = depth > deepest ? depth : deepest;
	}
	return deepest + 1;
}
