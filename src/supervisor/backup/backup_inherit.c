/*-------------------------------------------------------------------------
 *
 * backup_inherit.c
 *      Gives a new Citus group the backups of its coordinator.
 *
 * The coordinator's section "backup" is added to bootstrap.dcs in memory before the group is
 * created.  So the first server archives, and no restart is needed once it has shards.  A group
 * that exists, and a file with a section of its own, even an empty one, are left as they are.
 *-------------------------------------------------------------------------
 */
#include "supervisor/backup/backup_inherit.h"

#include <stdlib.h>

#include "base/clock.h"
#include "cluster/text.h"
#include "config/seal.h"
#include "daemon/log.h"
#include "postgres/postgres_dir.h"
#include "supervisor/citus/citus_watch.h"
#include "supervisor/supervisor_internal.h"

/* The member may lack the permission to read other groups. */
#define WAIT_MS 20000

static struct
{
	bool has_looked;
	int64_t deadline_ms; /* 0 = the DCS has not been read */
} inherit;

static json_t *
bootstrap_of(const json_t *local_document)
{
	return json_object_get(json_object_get(local_document, "document"), "bootstrap");
}

static bool
may_inherit(const Supervisor *supervisor)
{
	const Settings *settings = host_settings(supervisor->host);
	const json_t *bootstrap = bootstrap_of(supervisor->local_document);

	return settings->citus.is_enabled && settings->citus.group != CITUS_COORDINATOR &&
		   host_dynamic(supervisor->host) == NULL && json_is_object(bootstrap) &&
		   json_object_get(json_object_get(bootstrap, "dcs"), "backup") == NULL;
}

static bool
apply_section(Supervisor *supervisor, json_t *section)
{
	json_t *changed = json_deep_copy(supervisor->local_document);
	json_t *bootstrap = bootstrap_of(changed);
	ConfigProblems problems;
	LocalConfig *local;
	char *text;
	bool ok;

	if (!json_is_object(json_object_get(bootstrap, "dcs")))
		json_object_set_new(bootstrap, "dcs", json_pack("{}"));
	ok = json_object_set(json_object_get(bootstrap, "dcs"), "backup", section) == 0;
	text = ok ? json_dumps(changed, JSON_COMPACT) : NULL;
	local = text != NULL ? local_config_from_json(text) : NULL;
	secret_free(text);
	config_problems_init(&problems);
	ok = local != NULL && host_configure(supervisor->host, local, &problems);
	config_problems_free(&problems);
	if (!ok)
	{
		local_config_free(local);
		json_decref(changed);
		return false;
	}
	json_decref(supervisor->local_document);
	supervisor->local_document = changed;
	supervisor->must_write_files = true;
	supervisor_end_send_config(&supervisor->end);
	return true;
}

static void
take_section(Supervisor *supervisor, const CitusGroup *coordinator)
{
	const char *text = coordinator != NULL ? coordinator->view.config_json : NULL;
	json_t *config = text != NULL ? json_loads(text, 0, NULL) : NULL;
	json_t *section = json_object_get(config, "backup");
	int major;

	json_object_del(section, "point_interval");
	if (text_of(section, "repository")[0] != '\0' &&
		!data_directory_version(host_settings(supervisor->host)->data_dir, &major, NULL))
	{
		if (apply_section(supervisor, section))
			log_format(LOG_LEVEL_LOG, "a new group takes its backups like the coordinator");
		else
			log_write(LOG_LEVEL_WARNING, "could not use the backup settings of the coordinator",
					  NULL, "Run: patroni_ctl backup enable");
	}
	json_decref(config);
}

/* Called after each event.  Never blocks. */
void
backup_inherit_turn(Supervisor *supervisor)
{
	static uint64_t generation; /* of the groups at the last look */

	if (!may_inherit(supervisor) || host_view(supervisor->host) == NULL)
		return;
	if (inherit.deadline_ms == 0)
		inherit.deadline_ms = clock_now_ms() + WAIT_MS;
	if (generation == citus_watch_generation(supervisor) ||
		(inherit.has_looked && host_view(supervisor->host)->has_initialize))
		return;
	generation = citus_watch_generation(supervisor);
	take_section(supervisor, citus_groups_find(citus_watch_groups(supervisor), CITUS_COORDINATOR));
	inherit.has_looked = true;
}

/* Must the creation of the group wait, for a limited time, until the coordinator's keys are read? */
bool
backup_inherit_is_pending(const Supervisor *supervisor)
{
	return !inherit.has_looked && may_inherit(supervisor) &&
		   (inherit.deadline_ms == 0 || clock_now_ms() < inherit.deadline_ms);
}
