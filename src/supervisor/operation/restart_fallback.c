/*-------------------------------------------------------------------------
 *
 * restart_fallback.c
 *      Starts PostgreSQL with its previous settings if it does not start with the new ones.
 *
 * New settings cannot be tested while the server runs: a second server would need the
 * same memory, huge pages and ports again.  So a start that fails is repeated at once, as
 * a part of the same task, with the values that the last server had recorded
 * (postgres/previous_settings.h).  The configuration is not changed, and is reloaded after
 * the start.  So valid changes take effect, and worker/config_watch.c reports the others.
 *
 * Later starts also try the configured settings first, and fall back as long as those fail.
 *-------------------------------------------------------------------------
 */
#include "supervisor/operation/restart_fallback.h"

#include <stdio.h>
#include <stdlib.h>

#include "daemon/log.h"
#include "postgres/previous_settings.h"
#include "supervisor/operation/rolling_driver.h"
#include "supervisor/supervisor_internal.h"

/* There is one for each process. */
static struct
{
	TaskRequest request; /* of the last start; its texts are the next three */
	char member[CLUSTER_NAME_MAX];
	char conn_url[CLUSTER_URL_MAX];
	char slot[CLUSTER_NAME_MAX];
	json_t *values;	   /* of the second attempt in progress; NULL = there is none */
	json_t *in_use;	   /* that the server was last started with; NULL = the configured ones */
	char *names;	   /* of in_use, separated by commas */
	char *tried_names; /* likewise of "values" */
} fallback;

static bool
is_start(HaTask task)
{
	return task == HA_TASK_START_PRIMARY || task == HA_TASK_START_STANDBY;
}

/* Call this with each task that is about to begin.  Its texts must not be NULL. */
void
restart_fallback_remember(const TaskRequest *request)
{
	if (!is_start(request->task))
		return;
	fallback.request = *request;
	snprintf(fallback.member, sizeof(fallback.member), "%s", request->member);
	snprintf(fallback.conn_url, sizeof(fallback.conn_url), "%s", request->conn_url);
	snprintf(fallback.slot, sizeof(fallback.slot), "%s", request->slot);
	fallback.request.member = fallback.member;
	fallback.request.conn_url = fallback.conn_url;
	fallback.request.slot = fallback.slot;
}

/* The keys of an object, separated by commas; malloc'ed, NULL if memory ran out. */
static char *
list_names(json_t *values)
{
	char *text = NULL;
	size_t length = 0;
	FILE *out = open_memstream(&text, &length);
	const char *separator = "";
	const char *name;
	json_t *value;

	if (out == NULL)
		return NULL;
	json_object_foreach(values, name, value)
	{
		fprintf(out, "%s%s", separator, name);
		separator = ", ";
	}
	fclose(out);
	return text;
}

/* The server has started, with "values" (taken over) or, if NULL, as configured. */
static void
note_start(Supervisor *supervisor, json_t *values)
{
	char detail[ERROR_TEXT_MAX];

	json_decref(fallback.in_use);
	free(fallback.names);
	fallback.in_use = values;
	fallback.names = values != NULL ? list_names(values) : NULL;
	if (values == NULL)
		return;
	snprintf(detail, sizeof(detail), "It did not start with the new values of: %s.",
			 fallback.names != NULL ? fallback.names : "");
	log_write(LOG_LEVEL_WARNING, "PostgreSQL was started with its previous settings", detail,
			  "PostgreSQL's log has the cause. Correct the settings, and restart again.");
	/* the server notices at a reload that its files have other values */
	supervisor->must_write_files = true;
}

/* The values to fall back to, as a new reference; NULL if there are none. */
static json_t *
find_values(const Settings *settings)
{
	json_t *values = previous_settings_read(settings->data_dir);

	/* the member publishes its new address, so it is of no use at the old one */
	if (!rolling_driver_restarts(settings->name))
	{
		json_object_del(values, "listen_addresses");
		json_object_del(values, "port");
	}
	if (json_object_size(values) == 0)
	{
		json_decref(values);
		return json_incref(fallback.in_use);
	}
	json_object_update_missing(values, fallback.in_use);
	return values;
}

/* Call this with the result of each task.  True: the task goes on, and the result is void. */
bool
restart_fallback_retry(Supervisor *supervisor, const TaskResult *result)
{
	const Settings *settings = host_settings(supervisor->host);
	json_t *tried = fallback.values;
	Error error;

	if (!is_start(result->task))
		return false;
	fallback.values = NULL;
	if (result->outcome == HA_TASK_OK)
	{
		note_start(supervisor, tried);
		return false;
	}
	if (tried == NULL && result->outcome == HA_TASK_FAILED)
		fallback.values = find_values(settings);
	json_decref(tried);
	if (fallback.values == NULL)
		return false;
	log_write(LOG_LEVEL_WARNING, "could not start PostgreSQL, trying its previous settings",
			  result->message, NULL);
	free(fallback.tried_names);
	fallback.tried_names = list_names(fallback.values);
	fallback.request.overrides = fallback.values;
	fallback.request.override_names = fallback.tried_names;
	error_clear(&error);
	if (task_start(supervisor->tasks, &fallback.request, settings, &error))
		return true;
	log_error(LOG_LEVEL_WARNING, &error);
	json_decref(fallback.values);
	fallback.values = NULL;
	return false;
}

/* The parameters that the server was started with the previous values of, borrowed; or NULL. */
const char *
restart_fallback_names(void)
{
	return fallback.names;
}
