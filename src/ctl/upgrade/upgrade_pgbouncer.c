/*-------------------------------------------------------------------------
 *
 * upgrade_pgbouncer.c
 *      Makes PgBouncer's clients wait during a major upgrade.
 *
 * The databases are listed in the record before they are paused.  The supervisors take the pause
 * for an administrator's, so resume_timeout does not end it.  To resume, an agent moves the list
 * to the DCS key "pgbouncer", which supervisor/pgbouncer.c handles as after a switchover.
 *-------------------------------------------------------------------------
 */
#include "ctl/upgrade/upgrade.h"

#include <poll.h>
#include <string.h>

#include "base/clock.h"
#include "cluster/records/operation.h"
#include "cluster/text.h"
#include "postgres/session.h"

#define ANSWER_MS 5000

static PGconn *
open_console(Upgrade *up, const PgBouncer *where)
{
	const SessionTarget target = { .kind = SESSION_PLAIN,
								   .host = where->host,
								   .port = where->port,
								   .database = "pgbouncer",
								   .user = where->username,
								   .password = where->password,
								   .parameters = SESSION_PARAMETERS(
									   "connect_timeout", "5", "sslmode",
									   where->cacert[0] != '\0' ? "verify-full" : NULL,
									   "sslrootcert", where->cacert) };

	return session_open(&target, up->error);
}

/* The result of the command that was sent, which the caller frees; NULL if it is late. */
static PGresult *
await_result(Upgrade *up, PGconn *console, int64_t until_ms)
{
	while (PQconsumeInput(console) && PQisBusy(console))
	{
		if (clock_now_ms() >= until_ms || !upgrade_tick(up))
			return NULL;
		(void) poll(&(struct pollfd){ .fd = PQsocket(console), .events = POLLIN }, 1, 100);
	}
	return PQgetResult(console);
}

/* Append the database to the list, unless an administrator has paused it. */
static bool
list_database(Upgrade *up, const PgBouncer *where, json_t *list)
{
	PGconn *console = open_console(up, where);
	PGresult *result = PQsendQuery(console, "SHOW DATABASES")
						   ? await_result(up, console, clock_now_ms() + ANSWER_MS)
						   : NULL;
	int column = PQfnumber(result, "paused");
	bool is_paused = false;

	for (int row = 0; column >= 0 && row < PQntuples(result); row++)
		is_paused |= strcmp(PQgetvalue(result, row, 0), where->database) == 0 &&
					 strcmp(PQgetvalue(result, row, column), "0") != 0;
	if (!is_paused)
		json_array_append_new(list, json_pack("{s:s, s:s, s:i, s:s}", "name", where->name, "host",
											  where->host, "port", where->port, "database",
											  where->database));
	if (console != NULL && column < 0)
		error_set(up->error, "SHOW DATABASES failed");
	PQclear(result);
	PQfinish(console);
	return column >= 0 || error_wrap(up->error, "could not query PgBouncer \"%s\"", where->name);
}

/* "list" may be NULL. */
static bool
list_databases(Upgrade *up, json_t *list)
{
	for (int i = 0; i < up->agent->settings.n_pgbouncers; i++)
		if (!list_database(up, &up->agent->settings.pgbouncers[i], list))
			return false;
	return true;
}

/* Can all consoles be used? */
bool
upgrade_check_pgbouncer(Upgrade *up)
{
	return list_databases(up, NULL);
}

static bool
is_listed(const json_t *list, const PgBouncer *where)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (strcmp(text_of(json_array_get(list, i), "name"), where->name) == 0)
			return true;
	return false;
}

static PGconn *
send_pause(Upgrade *up, const PgBouncer *where)
{
	PGconn *console = open_console(up, where);
	char *name = PQescapeIdentifier(console, where->database, strlen(where->database));

	if (name != NULL)
		(void) PQsendQuery(console, upgrade_text(up, "PAUSE %s", name));
	PQfreemem(name);
	return console;
}

/* As in a switchover, transactions that outlast pause_timeout are not waited for. */
static bool
pause_listed(Upgrade *up, const json_t *list)
{
	const Settings *settings = &up->agent->settings;
	PGconn *consoles[SETTINGS_PGBOUNCERS_MAX] = { 0 };
	int64_t until_ms;
	bool ok = true;

	for (int i = 0; ok && i < settings->n_pgbouncers; i++)
		if (is_listed(list, &settings->pgbouncers[i]))
		{
			consoles[i] = upgrade_tick(up) ? send_pause(up, &settings->pgbouncers[i]) : NULL;
			ok = consoles[i] != NULL;
		}
	until_ms = clock_now_ms() + settings->pgbouncer_pause_timeout_ms;
	for (int i = 0; i < settings->n_pgbouncers; i++)
	{
		PGresult *result = await_result(up, consoles[i], until_ms);

		if (consoles[i] != NULL && PQresultStatus(result) != PGRES_COMMAND_OK)
			(void) upgrade_remark(up, KEY_OF(operation, notes),
								  upgrade_text(up,
											   "PgBouncer \"%s\" did not confirm PAUSE within "
											   "pause_timeout, so clients may have got errors",
											   settings->pgbouncers[i].name));
		PQclear(result);
		PQfinish(consoles[i]);
	}
	return ok;
}

/* Pause the configured databases.  It may be repeated. */
bool
upgrade_pause_pgbouncer(Upgrade *up)
{
	json_t *list = json_incref(operation_pgbouncer(up->record));
	bool ok = true;

	if (list == NULL)
	{
		list = json_array();
		ok = list_databases(up, list) &&
			 upgrade_update(up,
							json_pack("{s:O, s:I}", KEY_OF(operation, pgbouncer), list,
									  KEY_OF(operation, paused_ms), (json_int_t) clock_wall_ms()));
	}
	ok = ok && (up->has_paused_clients || pause_listed(up, list));
	up->has_paused_clients = ok;
	json_decref(list);
	return ok;
}

/* Have the supervisors resume what was paused, as soon as the leader accepts writes. */
bool
upgrade_resume_pgbouncer(Upgrade *up)
{
	json_t *list = operation_pgbouncer(up->record);
	json_t *key;
	bool ok;

	if (!json_is_array(list))
		return true;
	key = json_pack("{s:s, s:O}", "paused_by", operation_leader(up->record), "paused", list);
	ok = json_array_size(list) == 0 ||
		 (key != NULL && agent_put_key(up->agent, "pgbouncer", key)) ||
		 error_set(up->error, "could not write to the DCS");
	json_decref(key);
	return ok && upgrade_update(up, json_pack("{s:n, s:I}", KEY_OF(operation, pgbouncer),
											  KEY_OF(operation, resumed_ms),
											  (json_int_t) clock_wall_ms()));
}
