/*-------------------------------------------------------------------------
 *
 * migration_check.c
 *      Can this node change from Patroni to patroni_bgw, or back?
 *
 * The packages ask this before they stop the service.  Only local files are read: both
 * programs keep a copy of the dynamic configuration in the data directory.
 *-------------------------------------------------------------------------
 */
#include "supervisor/migration_check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "config/config_internal.h"
#include "postgres/postgres_dir.h"
#include "rest/access.h"
#include "supervisor/supervisor.h"
#include "supervisor/supervisor_internal.h"

#define OLDEST_MAJOR 15

static bool
has_library(const Settings *settings, const char *name)
{
	char packaged[SETTINGS_PATH_MAX + 64];
	char from_source[SETTINGS_PATH_MAX + 64];

	snprintf(packaged, sizeof(packaged), "%s/../lib/%s.so", settings->bin_dir, name);
	snprintf(from_source, sizeof(from_source), "%s/../lib/postgresql/%s.so", settings->bin_dir,
			 name);
	return access(packaged, F_OK) == 0 || access(from_source, F_OK) == 0;
}

static void
check_server(const Settings *settings, const Reporter *reporter)
{
	int major;

	if (data_directory_version(settings->data_dir, &major, NULL) && major < OLDEST_MAJOR)
		report(reporter, true, "postgresql.data_dir", false,
			   "PostgreSQL %d is not supported; first upgrade to version %d or later", major,
			   OLDEST_MAJOR);
	/* every installation of PostgreSQL has PL/pgSQL */
	else if (!has_library(settings, "plpgsql"))
		report(
			reporter, false, "postgresql.bin_dir", false,
			"could not find the server's libraries; make sure that patroni_bgw.so is among them");
	else if (!has_library(settings, "patroni_bgw"))
		report(
			reporter, true, "postgresql.bin_dir", false,
			"patroni_bgw.so is not installed for \"%s\"; first install postgresql-NN-patroni-bgw "
			"(RPM: patroni_bgw_NN) for that version",
			settings->bin_dir);
}

static void
check_settings(const Settings *settings, Migration direction, const Reporter *file,
			   const Reporter *dynamic)
{
	if (strcmp(settings->dcs_driver, "raft") == 0)
		report(
			file, true, "raft", true,
			"Patroni and patroni_bgw cannot share a built-in DCS; first move to an external one");
	if (settings->is_paused)
		report(dynamic, true, "pause", true,
			   "PostgreSQL must be restarted, which maintenance mode prevents; first run "
			   "\"patronictl resume --wait\"");
	if (direction == MIGRATION_FROM_PATRONI)
	{
		check_server(settings, file);
		if (!access_is_controlled(settings))
			report(file, false, "restapi", true,
				   "patroni_bgw will refuse switchovers, restarts and other changes through the "
				   "REST API until restapi.authentication, restapi.allowlist or "
				   "restapi.verify_client is set and the unit is reloaded; automatic failover is "
				   "not affected");
		return;
	}
	if (settings->ha.heartbeat_timeout_ms > 0)
		report(dynamic, true, "heartbeat_timeout", true,
			   "Patroni ignores heartbeats; first run \"patronictl edit-config --set "
			   "heartbeat_timeout=0\"");
	if (settings->synchronous_mode == SYNC_MODE_QUORUM)
		report(dynamic, false, "synchronous_mode", true,
			   "Patroni before 4.0 treats \"quorum\" as off");
}

/*
 * Print the obstacles as errors, and what will work differently as warnings.  "config_path" may be
 * NULL.  Returns an exit code.
 */
int
migration_check(const char *config_path, Migration direction)
{
	ConfigProblems problems;
	LocalConfig *local = NULL;
	Settings settings;
	char cache_path[SETTINGS_PATH_MAX + 64];
	char *cached = NULL;
	bool ok;

	config_problems_init(&problems);
	settings_init(&settings);
	ok = local_config_read(&local, config_path, environ, &problems) &&
		 settings_merge(&settings, local, NULL, &problems);
	if (ok)
		cached = cache_read(local, settings.data_dir, cache_path, sizeof(cache_path));
	ok = ok && (cached == NULL || settings_merge(&settings, local, cached, &problems));
	if (ok)
		check_settings(&settings, direction,
					   &(Reporter){ &problems, &local->places, local->source, false },
					   &(Reporter){ &problems, NULL, cache_path, false });
	supervisor_print_problems(&problems);
	ok = ok && problems.n_errors == 0;
	free(cached);
	settings_free(&settings);
	local_config_free(local);
	config_problems_free(&problems);
	return ok ? SUPERVISOR_EXIT_OK : SUPERVISOR_EXIT_TROUBLE;
}
