/*-------------------------------------------------------------------------
 *
 * dynamic.c
 *      The dynamic configuration: the store's "config" key, which is one JSON
 *      object for the whole cluster.  How it begins and how it is patched;
 *      dynamic_check.c says what of it can be used.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config_internal.h"

#include <stdlib.h>
#include <string.h>

/* What a cluster of ours begins with where bootstrap.dcs says nothing. */
static const struct
{
	const char *key;
	int value;
} initial_defaults[] = {
	{ "ttl", 10 },
	{ "loop_wait", 5 },
	{ "retry_timeout", 3 },
};

/* The first "config" key of a new cluster, malloc'ed; NULL without memory. */
char *
settings_initial_dynamic(const LocalConfig *local)
{
	const json_t *given = document_get(local->document, "bootstrap.dcs");
	json_t *config = json_is_object(given) ? json_deep_copy(given) : json_pack("{}");
	char *text;

	if (config == NULL)
		return NULL;
	for (size_t i = 0; i < sizeof(initial_defaults) / sizeof(initial_defaults[0]); i++)
	{
		const json_t *value = json_object_get(config, initial_defaults[i].key);

		if (value == NULL || json_is_null(value))
			json_object_set_new(config, initial_defaults[i].key,
			                    json_integer(initial_defaults[i].value));
	}
	if (json_object_get(config, "failsafe_mode") == NULL ||
	    json_is_null(json_object_get(config, "failsafe_mode")))
		json_object_set_new(config, "failsafe_mode", json_false());
	/* without it, a failover can lose one half of a distributed transaction */
	if (citus_is_configured(local->document) &&
	    (json_object_get(config, "synchronous_mode") == NULL ||
	     json_is_null(json_object_get(config, "synchronous_mode"))))
		json_object_set_new(config, "synchronous_mode", json_string("quorum"));
	text = json_dumps(config, JSON_COMPACT | JSON_ENSURE_ASCII);
	json_decref(config);
	return text;
}

static json_t *
load_object(const char *text, const char *what, Error *error)
{
	json_error_t where;
	json_t *value;

	if (strlen(text) > CONFIG_FILE_SIZE_MAX)
	{
		error_set(error, "the %s is longer than %d bytes", what, CONFIG_FILE_SIZE_MAX);
		return NULL;
	}
	value = json_loads(text, 0, &where);
	if (value == NULL)
		error_set(error, "the %s is not valid JSON: line %d, column %d: %s", what, where.line,
		          where.column, where.text);
	else if (!json_is_object(value))
	{
		error_set(error, "the %s is not a JSON object", what);
		json_decref(value);
		return NULL;
	}
	return value;
}

/*
 * The configuration after a patch: null removes a key, objects recurse.
 * config_json NULL is an empty configuration.  malloc'ed, NULL with *error.
 */
char *
dynamic_patch(const char *config_json, const char *patch_json, Error *error)
{
	json_t *config = load_object(config_json != NULL ? config_json : "{}", "configuration", error);
	json_t *patch = NULL;
	char *text = NULL;

	if (config != NULL)
		patch = load_object(patch_json, "patch", error);
	if (patch != NULL)
	{
		if (document_patch(config, patch, 0))
			text = json_dumps(config, JSON_COMPACT | JSON_ENSURE_ASCII);
		else
			error_set(error, "the patch is nested deeper than %d levels", CONFIG_DEPTH_MAX);
	}
	json_decref(config);
	json_decref(patch);
	return text;
}

/* The setting prevent_initdb of a dynamic configuration, which may be NULL. */
bool
dynamic_prevents_initdb(const json_t *config)
{
	bool is_on;

	return !value_to_bool(json_object_get(config, "prevent_initdb"), &is_on) || is_on;
}
