/*-------------------------------------------------------------------------
 *
 * setup_staging.c
 *      setup --from-backup: checks the repository, and describes the bootstrap from it.
 *
 * The node that initializes the cluster then runs staging_agent.c.
 *-------------------------------------------------------------------------
 */
#include "ctl/setup/setup_staging.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/remove_tree.h"
#include "cluster/records/restore_plan.h"
#include "ctl/backup/backup.h"
#include "ctl/restore/restore.h"
#include "postgres/data_owner.h"

#define PASSPHRASE_VARIABLE "PGBACKREST_REPO1_CIPHER_PASS"

/* Set settings->scope to "wanted", or with NULL to the only stanza. */
static bool
choose_stanza(Settings *settings, const char *wanted, Error *error)
{
	static const char *const words[] = { "--output=json", "--io-timeout=10", "repo-ls", "backup",
										 NULL };
	char *text =
		pgbackrest_configure(settings, error) ? pgbackrest_output(settings, words, error) : NULL;
	const char *first;
	json_t *stanzas;
	bool ok = false;

	if (text == NULL)
		return false;
	stanzas = json_loads(text, 0, NULL);
	free(text);
	json_object_del(stanzas, ".");
	first = json_object_iter_key(json_object_iter(stanzas));
	if (first == NULL)
		error_set(error, "it has no backups, or is not mounted");
	else if (wanted != NULL ? json_object_get(stanzas, wanted) == NULL
							: json_object_size(stanzas) > 1)
	{
		error_set(error, "it has %s",
				  wanted != NULL ? "no cluster of that name" : "several clusters");
		error_hint(error, "Name the cluster after the repository, as in \"#%s\".", first);
	}
	else
		ok = snprintf(settings->scope, sizeof(settings->scope), "%s",
					  wanted != NULL ? wanted : first) < (int) sizeof(settings->scope) ||
			 error_set(error, "the name of its cluster is too long");
	json_decref(stanzas);
	return ok;
}

/* As pgbackrest_info(), after adding the passphrase to the section unless it is NULL. */
static json_t *
read_with(const Settings *settings, const char *passphrase, Error *error)
{
	if (passphrase != NULL)
	{
		char *sealed = NULL;

		if (!backup_value_is_plain(passphrase))
			error_set(error, "the passphrase must be one line, without spaces at its ends");
		else
			sealed = secret_seal(settings->document, passphrase, error);
		if (sealed == NULL)
			return NULL;
		json_object_set_new(backup_section(settings), "cipher_pass", json_string(sealed));
		free(sealed);
	}
	return pgbackrest_configure(settings, error) ? pgbackrest_info(settings, error) : NULL;
}

static json_t *
read_stanza(const Ctl *ctl, const Settings *settings, Error *error)
{
	json_t *info = read_with(settings, getenv(PASSPHRASE_VARIABLE), error);

	if (info == NULL && getenv(PASSPHRASE_VARIABLE) == NULL && !ctl->flags[OPTION_FORCE])
	{
		char *typed;

		puts("The repository could not be read. If it is encrypted, enter its passphrase.");
		typed = ctl_prompt_password();
		info = read_with(settings, typed != NULL && typed[0] != '\0' ? typed : NULL, error);
		secret_free(typed);
	}
	if (info == NULL)
		error_hint(error, "If it is encrypted, set " PASSPHRASE_VARIABLE
						  " to the output of \"patroni_ctl backup key\" in the original cluster.");
	return info;
}

/* The plan that restores the latest data of "source", the section staging_source.  A new object. */
json_t *
staging_plan(const json_t *source)
{
	return json_pack("{s:{s:s, s:O*}}", KEY_OF(plan, request), "kind", "latest", "timeline",
					 json_object_get(source, "timeline"));
}

static bool
find_backup(const Ctl *ctl, const Settings *settings, Staging *staging, Error *error)
{
	static const ClusterView no_cluster;
	json_t *info = read_stanza(ctl, settings, error);
	json_t *plan = staging_plan(staging->source);
	bool ok = info != NULL && restore_plan(plan, settings, &no_cluster, error);

	/* the other hints name options of "restore" */
	if (info != NULL && !ok && plan_rival(plan) == NULL)
		error_hint(error, "Take a new backup of the original cluster.");
	if (ok)
	{
		staging->major = plan_major(plan);
		/* each node checks them; see backup_check_host() */
		if (json_object_size(plan_tablespaces(plan)) > 0)
			json_object_set(staging->source, "tablespaces", plan_tablespaces(plan));
		json_object_set_new(staging->source, "stanza", json_string(settings->scope));
		printf("The cluster will start with the latest data of \"%s\" (PostgreSQL %d), and only "
			   "read\nits repository. Each node needs pgBackRest and access to that repository.\n",
			   settings->scope, staging->major);
	}
	json_decref(plan);
	json_decref(info);
	return ok;
}

/* There is no member yet, so the settings have only what pgBackRest needs. */
static bool
inspect(const Ctl *ctl, json_t *document, const char *stanza, Staging *staging, Error *error)
{
	Settings settings = { .document = document, .scope = "unknown", .port = 5432 };
	char directory[] = "/tmp/patroni-setup-XXXXXX";
	bool ok;

	if (!data_owner_enter(&settings, error))
		return false;
	ok = mkdtemp(directory) != NULL ||
		 error_set(error, "could not create a directory in /tmp: %s", strerror(errno));
	if (ok)
	{
		snprintf(settings.data_dir, sizeof(settings.data_dir), "%s/data", directory);
		snprintf(settings.pgpass, sizeof(settings.pgpass), "%s/pgpass", directory);
		ok = choose_stanza(&settings, stanza, error) && find_backup(ctl, &settings, staging, error);
		ok = remove_tree(directory, error) && ok;
	}
	data_owner_leave();
	return ok || error_wrap(error, "cannot use repository \"%s\"", backup_repository(&settings));
}

/* setup has checked that the path of the file needs no escapes in double quotes. */
static bool
describe_method(const char *config_path, Staging *staging)
{
	char self[PATH_MAX] = "";
	char here[PATH_MAX] = "";

	if (readlink("/proc/self/exe", self, sizeof(self) - 1) < 0 ||
		(config_path[0] != '/' && getcwd(here, sizeof(here)) == NULL))
		return ctl_refuse("could not determine an absolute path: %s", strerror(errno));
	staging->method = json_pack("{s:o, s:b}", "command",
								json_sprintf("\"%s\" -c \"%s%s%s\" staging-agent", self, here,
											 here[0] != '\0' ? "/" : "", config_path),
								"no_params", true);
	return staging->method != NULL || ctl_refuse("the path \"%s\" cannot be used", config_path);
}

/*
 * Fill "staging", which is zeroed, if --from-backup is given.  Its secrets are sealed with
 * "dcs_password", which is generated if it is empty.  "own_repository" is "" if the new cluster takes
 * no backups.  Blocks.  False: the reason was reported.
 */
bool
setup_staging(const Ctl *ctl, const char *config_path, const char *own_repository,
			  char dcs_password[SECRET_TEXT_SIZE], Staging *staging)
{
	const char *given = ctl->values[OPTION_SOURCE_REPOSITORY];
	char repository[PATH_MAX];
	json_t *document;
	const char *mistake;
	char *stanza;
	Error error;
	bool ok;

	if (given == NULL)
		return ctl->values[OPTION_TARGET_TIMELINE] == NULL ||
			   ctl_refuse("--timeline needs --from-backup");
	if (ctl->flags[OPTION_EXISTING] || ctl->values[OPTION_CITUS] != NULL)
		return ctl_refuse("--from-backup cannot be combined with --existing or --citus");
	if (snprintf(repository, sizeof(repository), "%s", given) >= (int) sizeof(repository))
		return ctl_refuse("the value of --from-backup is too long");
	if ((stanza = strrchr(repository, '#')) != NULL)
		*stanza++ = '\0';
	if (strcmp(repository, own_repository) == 0)
		return ctl_refuse(
			"the repository of --from-backup is only read: take backups into another");
	error_clear(&error);
	if (dcs_password[0] == '\0' && !secret_random(dcs_password, &error))
		return ctl_report(&error);
	document = json_pack("{s:{s:s}}", "raft", "password", dcs_password);
	staging->source = backup_section_create(document, repository, !ctl->flags[OPTION_FORCE]);
	ok = json_object_set(document, "backup", staging->source) == 0 &&
		 ((mistake = restore_read_timeline(ctl, staging->source)) == NULL ||
		  ctl_refuse("%s", mistake)) &&
		 (inspect(ctl, document, stanza, staging, &error) || ctl_report(&error)) &&
		 describe_method(config_path, staging);
	json_decref(document);
	return ok;
}
