/*-------------------------------------------------------------------------
 *
 * dynamic_check.c
 *      Which parts of a dynamic configuration can be used.
 *
 * One function decides, is_usable(), for who writes (SQL, REST, command line)
 * and for the members, who find in the store what other programs wrote.
 *
 * Invariants:
 *  (1) A key that cannot be used stops no other key from taking effect.
 *  (2) What dynamic_usable() returns, settings_merge() takes.
 *  (3) Who changes one key is not refused because of another one that was in
 *      the store before.
 *-------------------------------------------------------------------------
 */
#include "config/config_internal.h"
#include "cluster/ascii.h"

#include <stdlib.h>
#include <string.h>

#include "config/mask.h"

#define SOURCE "dynamic configuration"

/* In a large map, keys are checked in batches; only those of a batch that fails are checked singly. */
#define BATCH_SIZE 64

/* A key that is judged by itself, and the maps that it stands in. */
typedef struct Step
{
	const char *key;
	const struct Step *above; /* NULL at the top */
} Step;

typedef struct Check
{
	const LocalConfig *neutral; /* what any node's file may be */
	ConfigProblems *problems;
	bool is_writer; /* only what is new is an error */
} Check;

/* Merged with this one, no error can come from the file. */
static LocalConfig *
neutral_config(void)
{
	return local_config_from_json(
		"{\"name\": \"x\", \"scope\": \"x\", \"restapi\": {\"listen\": \"127.0.0.1:8008\"},"
		" \"etcd3\": {\"hosts\": \"127.0.0.1\"},"
		" \"postgresql\": {\"listen\": \"127.0.0.1\", \"data_dir\": \"/x\","
		"   \"authentication\": {\"replication\": {\"username\": \"x\"}}}}");
}

/* Would a member take it?  Errors are listed in "why". */
static bool
is_usable(const Check *check, const json_t *config, ConfigProblems *why)
{
	const Reporter reporter = { why, NULL, SOURCE, false };
	Settings settings;
	char *text;

	schema_check_dynamic(config, "", &reporter);
	if (why->n_errors > 0)
		return false;
	settings_init(&settings);
	text = json_dumps(config, JSON_COMPACT);
	if (text == NULL)
		problem_at(why, true, SOURCE, "", "out of memory");
	else if (settings_merge(&settings, check->neutral, text, why))
		settings_free(&settings);
	free(text);
	return why->n_errors == 0;
}

/* Is every key below this one judged by itself? */
static bool
has_parts(const Step *step)
{
	static const char *const maps[] = {
		"postgresql", "slots", "permanent_slots", "permanent_replication_slots", "health",
		"disk",		  NULL,
	};

	if (step->above != NULL)
		return step->above->above == NULL && strcmp(step->above->key, "postgresql") == 0 &&
			   strcmp(step->key, "parameters") == 0;
	return word_index(maps, step->key) >= 0;
}

/* Would a member take this value, if nothing else were set? */
static bool
part_is_usable(const Check *check, const Step *step, const json_t *value, ConfigProblems *why)
{
	json_t *config = json_deep_copy(value);
	bool ok;

	for (; step != NULL; step = step->above)
	{
		json_t *map = json_pack("{}");

		/* it takes the value over, also when it fails */
		if (json_object_set_new(map, step->key, config) != 0)
		{
			json_decref(map);
			problem_at(why, true, SOURCE, step->key, "out of memory");
			return false;
		}
		config = map;
	}
	ok = is_usable(check, config, why);
	json_decref(config);
	return ok;
}

/* Say what is wrong, in the words that fit who asks. */
static void
say(const Check *check, const ConfigProblems *why, bool is_new, bool is_replaced)
{
	const char *effect = "";

	if (!check->is_writer)
		effect = is_replaced ? "; the previous value remains in effect" : "; it is ignored";
	else if (!is_new)
		effect = "; it has no effect";
	for (int i = 0; i < why->count; i++)
		if (why->items[i].is_error)
			problem_at(check->problems, !check->is_writer || is_new, SOURCE, why->items[i].key,
					   "%s%s", why->items[i].message, effect);
}

/* Would a member take the next BATCH_SIZE keys of a map, from "position" on? */
static bool
batch_is_usable(const Check *check, const json_t *map, void *position, const Step *above)
{
	json_t *batch = json_pack("{}");
	ConfigProblems ignored;
	bool ok = true;

	for (int i = 0; ok && i < BATCH_SIZE && position != NULL; i++)
	{
		ok = json_object_set(batch, json_object_iter_key(position),
							 json_object_iter_value(position)) == 0;
		position = json_object_iter_next((json_t *) map, position);
	}
	config_problems_init(&ignored);
	ok = ok && part_is_usable(check, above, batch, &ignored);
	config_problems_free(&ignored);
	json_decref(batch);
	return ok;
}

/*
 * A new map of all that can be used.  In the place of what cannot, there is the
 * value of "before", if that has a usable one.
 */
static json_t *
usable_parts(const Check *check, const json_t *map, const json_t *before, const Step *above)
{
	json_t *result = json_pack("{}");
	size_t n_seen = 0;
	bool is_batch_usable = false;
	const char *key;
	json_t *value;

	json_object_foreach((json_t *) map, key, value)
	{
		const Step step = { key, above };
		json_t *old = json_object_get(before, key);
		ConfigProblems why;
		ConfigProblems ignored;

		if (n_seen++ % BATCH_SIZE == 0 && json_object_size(map) > BATCH_SIZE)
			is_batch_usable = batch_is_usable(check, map, json_object_key_to_iter(key), above);
		if (is_batch_usable)
		{
			json_object_set(result, key, value);
			continue;
		}
		if (json_is_object(value) && has_parts(&step))
		{
			json_object_set_new(result, key, usable_parts(check, value, old, &step));
			continue;
		}
		config_problems_init(&why);
		config_problems_init(&ignored);
		if (part_is_usable(check, &step, value, &why))
			json_object_set(result, key, value);
		else
		{
			bool is_replaced = old != NULL && part_is_usable(check, &step, old, &ignored);

			if (is_replaced)
				json_object_set(result, key, old);
			say(check, &why, old == NULL || !json_equal(old, value), is_replaced);
		}
		config_problems_free(&why);
		config_problems_free(&ignored);
	}
	return result;
}

static json_t *
load(const char *text, ConfigProblems *problems)
{
	json_error_t where;
	json_t *config;

	if (strlen(text) > CONFIG_FILE_SIZE_MAX)
	{
		problem_at(problems, true, SOURCE, "", "the configuration is longer than %d bytes",
				   CONFIG_FILE_SIZE_MAX);
		return NULL;
	}
	config = json_loads(text, 0, &where);
	if (config == NULL)
		problem_at(problems, true, SOURCE, "",
				   "the configuration is not valid JSON: line %d, column %d: %s", where.line,
				   where.column, where.text);
	else if (!json_is_object(config))
	{
		problem_at(problems, true, SOURCE, "", "the configuration is not a JSON object");
		json_decref(config);
		return NULL;
	}
	return config;
}

/* The warnings of a list, at the end of another one. */
static void
add_warnings(ConfigProblems *to, const ConfigProblems *from)
{
	for (int i = 0; i < from->count; i++)
		if (!from->items[i].is_error)
			problem_at(to, false, from->items[i].place, from->items[i].key, "%s",
					   from->items[i].message);
}

/*
 * Check everything at once, and only if that fails one by one.  NULL without
 * memory; else a new reference, which may be the configuration itself.
 */
static json_t *
check_all(Check *check, json_t *config, const json_t *before)
{
	LocalConfig *neutral = neutral_config();
	ConfigProblems found;
	json_t *usable;

	if (neutral == NULL)
		return NULL;
	check->neutral = neutral;
	config_problems_init(&found);
	if (is_usable(check, config, &found))
		usable = json_incref(config);
	else
		usable = usable_parts(check, config, before, NULL);
	add_warnings(check->problems, &found);
	config_problems_free(&found);
	local_config_free(neutral);
	return usable;
}

/*
 * May this configuration take the place of "old_json" (NULL: there is none)?
 * False when a value that is new cannot be used by members.  Unknown keys, keys
 * without effect and what was wrong before are warnings.
 */
bool
dynamic_validate(const char *config_json, const char *old_json, ConfigProblems *problems)
{
	Check check = { NULL, problems, true };
	int n_before = problems->n_errors;
	json_t *config = load(config_json, problems);
	json_t *old = old_json == NULL ? NULL : json_loads(old_json, 0, NULL);
	json_t *usable = config == NULL ? NULL : check_all(&check, config, old);
	char masked[CONFIG_PATH_MAX] = "";

	if (mask_find(config, old, masked, sizeof(masked)))
		problem_at(problems, true, SOURCE, masked,
				   "\"" MASK_TEXT "\" only stands for a hidden value; read the configuration with "
				   "a login, or with \"patroni_ctl show-config\"");
	if (usable == NULL && problems->n_errors == n_before)
		problem_at(problems, true, SOURCE, "", "out of memory");
	json_decref(usable);
	json_decref(old);
	json_decref(config);
	return problems->n_errors == n_before;
}

/*
 * The configuration as a member uses it: each key that cannot be used has the
 * value of "in_force_json" (may be NULL), or is left out, and is listed as an
 * error.  malloc'ed; NULL when the text is no JSON object at all.
 */
char *
dynamic_usable(const char *config_json, const char *in_force_json, ConfigProblems *problems)
{
	Check check = { NULL, problems, false };
	json_t *config = load(config_json, problems);
	json_t *in_force = in_force_json == NULL ? NULL : json_loads(in_force_json, 0, NULL);
	json_t *usable = config == NULL ? NULL : check_all(&check, config, in_force);
	char *text = NULL;

	if (usable != NULL)
		text = usable == config ? strdup(config_json)
								: json_dumps(usable, JSON_COMPACT | JSON_ENSURE_ASCII);
	if (text == NULL && config != NULL)
		problem_at(problems, true, SOURCE, "", "out of memory");
	json_decref(usable);
	json_decref(in_force);
	json_decref(config);
	return text;
}

/* See settings.h.  Patroni cannot use the built-in DCS, so its minimum ttl is irrelevant there. */
void
dynamic_drop_inapplicable(ConfigProblems *problems, const char *store)
{
	ConfigProblem warning = { .key = "ttl", .message = WARNING_OF_PATRONI_TTL };
	const ConfigProblems inapplicable = { .items = &warning, .count = 1 };

	if (problems != NULL && store != NULL && strcmp(store, "raft") == 0)
		config_problems_drop_said(problems, &inapplicable);
}

/* See settings.h. */
void
dynamic_warn_overridden(const json_t *config, const json_t *old, const json_t *local,
						ConfigProblems *problems)
{
	const json_t *before = document_get(old, "postgresql.parameters");
	const char *name;
	const char *own;
	json_t *value;
	json_t *own_value;

	json_object_foreach((json_t *) document_get(config, "postgresql.parameters"), name, value)
	{
		if (parameter_is_controlled(name) || json_equal(value, json_object_get(before, name)))
			continue;
		json_object_foreach((json_t *) document_get(local, "postgresql.parameters"), own, own_value)
		{
			char key[160];

			if (!ascii_is_same(own, name) || json_is_null(own_value))
				continue;
			snprintf(key, sizeof(key), "postgresql.parameters.%.100s", name);
			problem_at(problems, false, SOURCE, key, "this node's configuration file overrides it");
		}
	}
}
