/*-------------------------------------------------------------------------
 *
 * task_source.c
 *      Can this member's data be had from another one?  To be asked right
 *      before anything here is removed.
 *
 * A leader key outlives its holder by up to ttl, and a member key says nothing
 * of pg_hba.conf, max_wal_senders or a script that is not installed: only the
 * source itself and a look at the programs do.
 *
 *-------------------------------------------------------------------------
 */
#include "supervisor/task/task_discard.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <libpq-fe.h>

#include "base/executable.h"
#include "node/task_steps.h"
#include "postgres/postgres_files.h"

/* A yes or no in the section of a replica method; false when it is not there. */
bool
task_method_flag(const Settings *settings, const char *method, const char *name)
{
	const json_t *value = settings_value(settings, "postgresql", method, name);
	bool flag = false;

	return value != NULL && value_to_bool(value, &flag) && flag;
}

/* pg_basebackup streams WAL beside the backup: two connections at a time. */
static bool
accepts_two_connections(TaskWork *work, Error *error)
{
	const Credentials *user = &work->settings->replication;
	PGconn *first = task_connect(work, user, "true", error);
	PGconn *second = first == NULL ? NULL : task_connect(work, user, "true", error);

	PQfinish(first);
	PQfinish(second);
	return second != NULL || error_wrap(error,
										"member \"%s\" does not accept the two replication "
										"connections that a base backup needs",
										work->request->member);
}

/* The program of a method, or of pg_basebackup: is it there? */
static bool
can_run(TaskWork *work, const char *method, Error *error)
{
	const char *command = settings_text(work->settings, "postgresql", method, "command");
	bool ok;

	if (strcmp(method, "basebackup") == 0)
		tool_begin(work, "pg_basebackup");
	else
	{
		tool_no_words(work);
		if (!command_words(command != NULL ? command : method, work->words, &work->n_words, error))
			return error_wrap(error, "method \"%s\" cannot be used", method);
	}
	ok = work->n_words > 0 && executable_exists(work->words[0]);
	if (!ok)
		error_set(error, "program \"%s\" of method \"%s\" cannot be executed",
				  work->n_words > 0 ? work->words[0] : "", method);
	tool_no_words(work);
	return ok;
}

/*
 * The leader answers as a primary, has this data directory's system
 * identifier, and one of the methods can be run.  "chosen" gets the first of
 * these, and is empty on failure.  *outcome: can asking again help?
 */
bool
task_choose_method(TaskWork *work, char chosen[TASK_METHOD_MAX], HaTaskOutcome *outcome,
				   Error *error)
{
	const Settings *settings = work->settings;
	json_t *methods;
	char wal[PATH_MAX];
	ControlFile control;
	DivergenceFacts facts;
	size_t index;
	json_t *item;
	bool ok = false;

	chosen[0] = '\0';
	*outcome = HA_TASK_FAILED;
	memset(&facts, 0, sizeof(facts));
	if (work->request->conn_url[0] == '\0')
		return error_set(error, "there is no member to clone");
	if (!task_ask_leader(work, &facts, error))
		return false;
	if (control_file_load(settings->data_dir, &control, NULL))
		facts.local_system_identifier = control.system_identifier;
	else if (path_join(wal, sizeof(wal), settings->data_dir, DATA_LINK_WAL))
		facts.local_system_identifier = wal_system_identifier(wal);
	*outcome = source_judge(&facts, work->request->member, error);
	if (*outcome != HA_TASK_OK)
		return false;
	methods = settings_replica_methods(settings);
	error_set(error, "create_replica_methods lists no method");
	*outcome = HA_TASK_IMPOSSIBLE;
	json_array_foreach(methods, index, item)
	{
		const char *method = json_string_value(item);

		if (method == NULL || strlen(method) >= TASK_METHOD_MAX)
			continue;
		if (!can_run(work, method, error))
			continue;
		ok = strcmp(method, "basebackup") != 0 || accepts_two_connections(work, error);
		if (!ok)
		{
			*outcome = HA_TASK_FAILED;
			continue;
		}
		snprintf(chosen, TASK_METHOD_MAX, "%s", method);
		break;
	}
	json_decref(methods);
	return ok;
}
