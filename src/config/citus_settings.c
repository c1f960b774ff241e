/*-------------------------------------------------------------------------
 *
 * citus_settings.c
 *      The section "citus": the member's group and the distributed databases.
 *
 * The section decides where the member's keys are.  It must therefore count exactly when
 * it does for Patroni (patroni/config.py, _build_effective_configuration()): otherwise
 * members of the two programs with the same file would each elect a leader.
 *-------------------------------------------------------------------------
 */
#include <stdio.h>
#include <string.h>

#include "config/config_internal.h"

/* Does this local configuration make the member part of a Citus cluster? */
bool
citus_is_configured(const json_t *document)
{
	return json_is_integer(document_get(document, "citus.group")) &&
		   (json_is_string(document_get(document, "citus.database")) ||
			json_array_size(document_get(document, "citus.databases")) > 0);
}

/*
 * Make "settings" those of one group of their scope, or with CITUS_ALL_GROUPS of a reader
 * of all groups.
 */
void
settings_choose_group(Settings *settings, int group)
{
	settings->citus.is_enabled = true;
	settings->citus.group = group;
	if (group == CITUS_ALL_GROUPS)
		snprintf(settings->base, sizeof(settings->base), "%s", settings->scope_base);
	else
		snprintf(settings->base, sizeof(settings->base), "%s/%d", settings->scope_base, group);
}

/* Would this dynamic configuration make a standby cluster, which Citus cannot be? */
bool
dynamic_has_standby_cluster(const char *config_json)
{
	json_t *config = json_loads(config_json, 0, NULL);
	bool has_it = value_is_true(document_get(config, "standby_cluster.host")) ||
				  value_is_true(document_get(config, "standby_cluster.port")) ||
				  value_is_true(document_get(config, "standby_cluster.restore_command"));

	json_decref(config);
	return has_it;
}

static bool
add_database(const Merge *merge, const char *path, const json_t *value)
{
	CitusSettings *citus = &merge->to->citus;
	const char *name = json_string_value(value);

	if (name == NULL || name[0] == '\0' || strlen(name) >= sizeof(citus->databases[0]))
		return report(&merge->reporter, true, path, false,
					  "the name of a database must be a string of 1 to %zu bytes",
					  sizeof(citus->databases[0]) - 1);
	for (int i = 0; i < citus->n_databases; i++)
		if (strcmp(citus->databases[i], name) == 0)
			return true;
	if (citus->n_databases == CITUS_DATABASES_MAX)
		return report(&merge->reporter, true, path, false, "there can be at most %d databases",
					  CITUS_DATABASES_MAX);
	snprintf(citus->databases[citus->n_databases++], sizeof(citus->databases[0]), "%s", name);
	return true;
}

/* Read the section, after the DCS and "standby_cluster".  False after an error was reported. */
bool
merge_citus(Merge *merge, const json_t *document)
{
	const json_t *database = document_get(document, "citus.database");
	const json_t *databases = document_get(document, "citus.databases");
	json_int_t group = json_integer_value(document_get(document, "citus.group"));

	if (!citus_is_configured(document))
	{
		if (json_object_size(json_object_get(document, "citus")) > 0)
			report(&merge->reporter, false, "citus", true,
				   "the section is ignored, as by Patroni, because it needs both a number as "
				   "\"group\" and a name as \"database\"");
		return true;
	}
	if (group < 0 || group > INT32_MAX)
		return report(&merge->reporter, true, "citus.group", false,
					  "the group must be between 0 and %d", INT32_MAX);
	settings_choose_group(merge->to, (int) group);
	if (json_is_string(database) && !add_database(merge, "citus.database", database))
		return false;
	for (size_t i = 0; i < json_array_size(databases); i++)
		if (!add_database(merge, "citus.databases", json_array_get(databases, i)))
			return false;
	return !merge->to->is_standby_cluster ||
		   report(&merge->dynamic_reporter, true, "standby_cluster", true,
				  CITUS_NO_STANDBY_CLUSTER);
}
