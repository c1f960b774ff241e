/*-------------------------------------------------------------------------
 *
 * role.c
 *      Settings for one role: parameters_primary, pg_hba_replica and their like.
 *
 * Parameters are laid over those for all roles, a list takes the place of that
 * for all: patroni/config.py, build_effective_postgresql_configuration().
 *-------------------------------------------------------------------------
 */
#include "config/config_internal.h"

#define N_OF(array) (sizeof(array) / sizeof((array)[0]))

static const char *const sections[] = { "parameters", "pg_hba", "pg_ident" };
static const MemberRole roles[] = { ROLE_PRIMARY, ROLE_REPLICA, ROLE_STANDBY_LEADER };

static json_t *
section_of(const json_t *document, const char *section, MemberRole role)
{
	char key[64];

	snprintf(key, sizeof(key), "%s_%s", section, member_role_name(role));
	return json_object_get(json_object_get(document, "postgresql"), key);
}

/* Do the server's files depend on its role? */
bool
settings_have_roles(const Settings *settings)
{
	for (size_t i = 0; i < N_OF(sections); i++)
		for (size_t k = 0; k < N_OF(roles); k++)
			if (value_is_true(section_of(settings->document, sections[i], roles[k])))
				return true;
	return false;
}

/* The effective document for a server in this role.  A new reference; NULL: no memory. */
json_t *
settings_for_role(const Settings *settings, MemberRole role)
{
	json_t *document = json_deep_copy(settings->document);
	json_t *postgresql = json_object_get(document, "postgresql");

	for (size_t i = 0; i < N_OF(sections); i++)
	{
		json_t *own = section_of(document, sections[i], role);
		json_t *index = parameter_index(json_object_get(postgresql, sections[i]));
		const char *name;
		json_t *value;

		if (json_array_size(own) > 0)
			json_object_set(postgresql, sections[i], own);
		json_object_foreach(own, name, value)
		{
			if (!parameter_is_controlled(name))
				set_parameter(json_object_get(postgresql, sections[i]), index, name, value);
		}
		json_decref(index);
	}
	return document;
}

/* Warn of parameters that cannot differ by role. */
void
check_roles(const Merge *merge, const json_t *document)
{
	for (size_t k = 0; k < N_OF(roles); k++)
	{
		json_t *own = section_of(document, "parameters", roles[k]);
		char path[CONFIG_PATH_MAX];
		const char *name;
		json_t *value;

		json_object_foreach(own, name, value)
		{
			snprintf(path, sizeof(path), "postgresql.parameters_%s.%.64s",
					 member_role_name(roles[k]), name);
			if (parameter_is_controlled(name))
				report(&merge->reporter, false, path, true,
					   "\"%.64s\" has no effect here: it must match on all members", name);
		}
	}
}
