/*-------------------------------------------------------------------------
 *
 * cmd_copy.c
 *      patroni_ctl copy: private servers with an earlier state of the cluster.
 *
 * A copy writes nothing to the DCS, so it is no operation in the sense of cluster/operations.c.
 *
 * Invariant: its server runs only as the child of a process that watches the free space.
 *-------------------------------------------------------------------------
 */
#include "ctl/restore/copy.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cluster/ascii.h"
#include "base/clock.h"
#include "cluster/citus_groups.h"
#include "cluster/fields.h"
#include "cluster/records/copy_note.h"
#include "cluster/records/restore_plan.h"
#include "ctl/backup/backup.h"
#include "ctl/services.h"
#include "postgres/data_owner.h"

#define DEFAULT_NAME  "past"
#define DEFAULT_SINCE "1 hour ago"
#define WATCH_US	  100000

/* Begin an indented line with a command that acts on the same member as this one. */
void
copy_print_command(FILE *out, const Ctl *ctl, const char *verb)
{
	fputs("  ", out);
	copy_print_option(out, "", program_invocation_name);
	copy_print_option(out, "-c", ctl->values[OPTION_CONFIG_FILE] != NULL ? ctl->path : "");
	fprintf(out, " copy %s", verb);
}

/* Print an option with its value, quoted for the shell; nothing if the value is empty. */
void
copy_print_option(FILE *out, const char *option, const char *value)
{
	const char *quote = value[strspn(value, NAME_CHARACTERS "./:")] != '\0' ? "'" : "";

	if (value[0] == '\0')
		return;
	fprintf(out, " %s %s", option, quote);
	for (; *value != '\0'; value++)
		fprintf(out, "%s%c", *value == '\'' ? "'\\'" : "", *value);
	fputs(quote, out);
}

static const char *
state_of(const Copy *copy)
{
	if (copy_postmaster(copy) != 0)
		return "running";
	if (copy_is_locked(copy))
		return "creating";
	if (copy_note_failure(copy->note)[0] != '\0')
		return "failed";
	return copy_note_program(copy->note)[0] != '\0' ? "stopped" : "interrupted";
}

static json_t *
row_of(const Copy *copy)
{
	const json_t *note = copy->note;
	char host[PATH_MAX];

	return json_pack("[o, s, s, s, s, s, s]", cluster_json_text(copy->name), state_of(copy),
					 copy_note_target(note), copy_note_database(note), copy_note_created_at(note),
					 copy_postmaster(copy) != 0 ? copy_host(copy, host) : "",
					 copy_note_failure(note));
}

static int
is_visible(const struct dirent *entry)
{
	return entry->d_name[0] != '.';
}

static bool
list_copies(const Ctl *ctl, const char *parent, Error *error)
{
	const char *format = ctl->values[OPTION_FORMAT] != NULL ? ctl->values[OPTION_FORMAT] : "pretty";
	struct dirent **entries = NULL;
	int count = scandir(parent, &entries, is_visible, alphasort);
	bool ok = count >= 0 || errno == ENOENT ||
			  error_set(error, "could not read directory \"%s\": %s", parent, strerror(errno));
	json_t *columns = json_pack("[s, s, s, s, s, s, s]", "Name", "State", "Target", "Database",
								"Created", "Host", "Failure");
	json_t *rows = json_array();

	for (int i = 0; i < count; i++)
	{
		Copy copy;

		if (copy_open(&copy, parent, entries[i]->d_name, error))
			json_array_append_new(rows, row_of(&copy));
		else
			ctl_warn("%s", error->message);
		copy_close(&copy);
		free(entries[i]);
	}
	if (ok)
		ctl_print_rows(format, NULL, columns, "lllllll", rows, "\t");
	free(entries);
	json_decref(columns);
	json_decref(rows);
	return ok;
}

static bool
remove_copy(const Settings *member, const char *name, Error *error)
{
	if (!copy_remove_workers(member, name, "", error) || !copy_remove(member, name, error))
		return false;
	printf("Success: copy \"%s\" is removed\n", name);
	return true;
}

/* "name" is NULL for the list.  Neither needs the DCS. */
static bool
list_or_remove(const Ctl *ctl, const char *name)
{
	json_t *dynamic = json_pack("{}");
	char parent[PATH_MAX];
	Settings settings;
	Error error;
	bool ok = backup_load_settings(ctl, dynamic, &settings);

	json_decref(dynamic);
	if (!ok)
		return false;
	error_clear(&error);
	copy_parent(&settings, parent);
	ok = data_owner_enter(&settings, &error);
	if (ok)
	{
		ok = name != NULL ? remove_copy(&settings, name, &error) : list_copies(ctl, parent, &error);
		data_owner_leave();
	}
	settings_free(&settings);
	return ok || ctl_report(&error);
}

/* An option that is not given is valid. */
static bool
is_sql_name(const char *name)
{
	return name == NULL || (name[0] != '\0' && strlen(name) <= COPY_NAME_BYTES_MAX);
}

static const char *
check_restore(const Ctl *ctl)
{
	if (!is_sql_name(ctl->values[OPTION_SCHEMA]) || !is_sql_name(ctl->values[OPTION_NEW_NAME]))
		return "Invalid value for '--schema' or '--as': expected a name of 1 to 63 bytes.";
	if (ctl->flags[OPTION_DATA_ONLY] && (ctl->n_pairs == 0 || ctl->values[OPTION_NEW_NAME] != NULL))
		return "'--data-only' needs '--table', and excludes '--as'.";
	if (ctl->flags[OPTION_LARGE_OBJECTS] &&
		(ctl->flags[OPTION_DATA_ONLY] || ctl->values[OPTION_NEW_NAME] != NULL))
		return "'--large-objects' excludes '--data-only' and '--as'.";
	return ctl->values[OPTION_NEW_NAME] != NULL && ctl->n_pairs > 1 ? "'--as' is for one table."
																	: NULL;
}

/* Returns what is wrong with the command line, or NULL. */
static const char *
read_arguments(const Ctl *ctl, const char *verb, const char *name, json_t *plan)
{
	json_t *request = plan_request(plan);
	const char *database = ctl->values[OPTION_DATABASE];
	const char *mistake = restore_read_options(ctl, plan);
	bool is_restore = strcmp(verb, "restore") == 0;

	if (mistake != NULL)
		return mistake;
	if (ctl->is_citus && strchr(name, '.') != NULL)
		return "Invalid name: omit the period and the group. Each command covers all groups.";
	if (!is_sql_name(name) || name[0] == '-' || name[strspn(name, NAME_CHARACTERS)] != '\0')
		return "Invalid name: expected 1 to 63 letters, digits, hyphens and underscores.";
	if (!is_sql_name(database) ||
		(database != NULL && !is_restore &&
		 json_object_set_new(request, "database", json_string(database)) != 0))
		return "Invalid value for '--database': expected the name of a database.";
	if (strcmp(verb, "create") == 0 && ctl->is_citus &&
		(json_object_get(request, "target") == NULL || ctl->values[OPTION_TARGET_LSN] != NULL ||
		 ctl->values[OPTION_FROM_BACKUP] != NULL || json_object_get(request, "timeline") != NULL))
		return "A copy of a Citus cluster needs '--time' or '--name', because each group has its "
			   "own positions, backups and timelines. \"patroni_ctl backup points\" lists the "
			   "names.";
	if (strcmp(verb, "create") == 0)
		return json_object_get(request, "kind") == NULL ? RESTORE_NO_TARGET : NULL;
	return is_restore ? check_restore(ctl) : NULL;
}

/* Returns what is wrong with the text, or NULL.  "yesterday" begins at local midnight, as in SQL. */
static const char *
read_since(const char *text, When *since)
{
	int64_t now_ms = clock_wall_ms();
	time_t now = (time_t) (now_ms / 1000);
	size_t length = strcspn(text, " ");
	bool has_unit = text[strspn(text, "0123456789. ")] != '\0';
	bool is_yesterday;
	char word[16];
	char dated[256];
	char ago[64];
	struct tm day;

	snprintf(word, sizeof(word), "%.*s", (int) length, text);
	is_yesterday = ascii_is_same(word, "yesterday");
	if ((is_yesterday || ascii_is_same(word, "today")) && localtime_r(&now, &day) != NULL)
	{
		day.tm_mday -= is_yesterday;
		day.tm_hour = day.tm_min = day.tm_sec = 0;
		day.tm_isdst = -1;
		*since = (When){ .wall_us = (int64_t) mktime(&day) * 1000000 };
		if (text[length] == '\0')
			return NULL;
		if (snprintf(dated, sizeof(dated), "%d-%02d-%02d%s", day.tm_year + 1900, day.tm_mon + 1,
					 day.tm_mday, text + length) < (int) sizeof(dated))
			text = dated;
	}
	if (!restore_time_parse(text, now_ms, since) &&
		!(has_unit && snprintf(ago, sizeof(ago), "%s ago", text) < (int) sizeof(ago) &&
		  restore_time_parse(ago, now_ms, since)))
		return "Invalid value for '--since': expected a time such as '2026-12-24 10:00', '1 day "
			   "ago', '2h' or 'yesterday'.";
	return since->wall_us / 1000 > now_ms
			   ? "Invalid value for '--since': it is in the future. Check its time zone."
			   : NULL;
}

static bool
run_verb(Ctl *ctl, const char *verb, const char *name, json_t *plan, const When *since)
{
	if (strcmp(verb, "list") == 0 || strcmp(verb, "remove") == 0)
		return list_or_remove(ctl, strcmp(verb, "remove") == 0 ? name : NULL);
	ctl->has_group = ctl->is_citus;
	ctl->group = CITUS_COORDINATOR;
	if (strcmp(verb, "drops") == 0)
		return backup_is_own_group(ctl)
				   ? copy_drops(ctl, since->wall_us, plan_request(plan))
				   : ctl_refuse("this command must run on a node of the coordinator, group 0");
	return strcmp(verb, "create") == 0 ? copy_create(ctl, name, plan) : copy_restore(ctl, name);
}

/* Returns the exit code. */
int
command_copy(Ctl *ctl)
{
	const char *verb = ctl->n_words > 0 ? ctl->words[0] : "list";
	const char *name = ctl->n_words > 1 ? ctl->words[1] : DEFAULT_NAME;
	const char *period =
		ctl->values[OPTION_SINCE] != NULL ? ctl->values[OPTION_SINCE] : DEFAULT_SINCE;
	json_t *plan = json_pack("{s:{}, s:b}", KEY_OF(plan, request), KEY_OF(plan, accepts_gap),
							 ctl->flags[OPTION_ACCEPT_DATA_LOSS]);
	const char *mistake = read_arguments(ctl, verb, name, plan);
	When since;
	int status;

	if (mistake == NULL)
		mistake = read_since(period, &since);
	if (mistake != NULL)
		status = ctl_usage_error(ctl, "%s", mistake);
	else
		status = run_verb(ctl, verb, name, plan, &since) ? CTL_EXIT_OK : CTL_EXIT_ERROR;
	json_decref(plan);
	return status;
}

/*
 * The hidden command that runs the server of a finished copy.  Its standard input is the locked
 * file, and its standard error the log.  ctl->document is not loaded.  Returns the exit code.
 */
int
command_copy_agent(Ctl *ctl)
{
	ScratchServer server = { .log_fd = STDERR_FILENO };
	Error error;
	Copy copy;
	bool ok;

	(void) setsid();
	error_clear(&error);
	ok = copy_open(&copy, ctl->words[0], ctl->words[1], &error);
	server.program = copy_note_program(copy.note);
	server.data_dir = copy.data;
	ok = ok && scratch_start(&server, NULL, &error);
	while (ok && scratch_is_running(&server))
	{
		usleep(WATCH_US);
		ok = scratch_has_room(copy.data, 0, &error);
		if (!ok)
		{
			scratch_stop(&server, SIGQUIT);
			error_wrap(&error, "its data was removed");
			copy_fail(&copy, &error);
		}
	}
	copy_close(&copy);
	return ok || ctl_report(&error) ? CTL_EXIT_OK : CTL_EXIT_ERROR;
}
