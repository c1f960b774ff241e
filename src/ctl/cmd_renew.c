/*-------------------------------------------------------------------------
 *
 * cmd_renew.c
 *      patroni_ctl renew-certificate: a new key and certificate for this node, without downtime.
 *
 * The CA does not change, so other nodes and clients need nothing.  The command succeeds only
 * when every server of the node that is running presents the new certificate.
 * The unit patroni_renew@ runs it daily with --if-due and OWN_NAMES_VARIABLE.
 *-------------------------------------------------------------------------
 */
#include "ctl/ctl.h"

#include <signal.h>
#include <string.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "cluster/text.h"
#include "config/config_internal.h"
#include "ctl/certificate.h"
#include "ctl/services.h"

#define RELOAD_MS		   30000
#define OWN_NAMES_VARIABLE "PATRONICTL_OWN_NAMES"

static const char *
address_of(const Ctl *ctl, const char *section)
{
	return text_of(json_object_get(ctl->document, section), "connect_address");
}

/* systemd is preferred: the REST API cannot be verified once its certificate has expired. */
static bool
reload_supervisor(Ctl *ctl, const CertificateFiles *files, Error *error)
{
	CertificateFiles own = *files;
	CtlMember self = { 0 };
	Services services;
	RestAnswer answer;
	bool ok;

	services_init(&services, certificate_files_for_root(&own, NULL) ? files->stem : "", ".yml");
	if (service_is_running(services.supervisor))
		return RUN("systemctl", "reload", services.supervisor) ||
			   error_set(error, "\"systemctl reload %s\" failed", services.supervisor);
	/* a unit that is stopped reads the certificate when it starts */
	if (ctl->flags[OPTION_IF_DUE] && services.supervisor[0] != '\0')
		return true;
	if (certificate_use(files, address_of(ctl, "restapi"), false) == CERTIFICATE_NO_SERVER)
		return true;
	snprintf(self.known.api_url, sizeof(self.known.api_url), "https://%s/",
			 address_of(ctl, "restapi"));
	if (!client_call(ctl, &self, "POST", "reload", NULL, RELOAD_MS, &answer, error))
		return false;
	ok = answer.status / 100 == 2 ||
		 error_set(error, "the REST API responded with status %d", answer.status);
	client_answer_free(&answer);
	return ok;
}

/* Wait until the server presents the new certificate.  One that is not running reads it at start. */
static bool
await_certificate(const CertificateFiles *files, const char *address, bool is_postgres,
				  Error *error)
{
	const char *server = is_postgres ? "PostgreSQL" : "the REST API";
	int64_t deadline_ms = clock_now_ms() + RELOAD_MS;
	CertificateUse use;

	while ((use = certificate_use(files, address, is_postgres)) == CERTIFICATE_NOT_SERVED)
	{
		if (clock_now_ms() > deadline_ms)
		{
			error_set(error, "%s at %s does not present the new certificate", server, address);
			error_hint(error, "Check that patroni_supervisor is running, and read its log.");
			return false;
		}
		ctl_sleep(1);
	}
	if (use == CERTIFICATE_SERVED)
		printf("The new certificate is in use by %s.\n", server);
	else
		printf("The new certificate will be used when %s starts.\n", server);
	return true;
}

/* A server can have a certificate of its own, as one that was attached does. */
static bool
uses_node_file(const Ctl *ctl, const CertificateFiles *files, const char *setting)
{
	const char *path = json_string_value(document_get(ctl->document, setting));

	return path != NULL && strcmp(path, files->node) == 0;
}

static bool
activate(Ctl *ctl, const CertificateFiles *files, Error *error)
{
	if (!reload_supervisor(ctl, files, error))
	{
		error_hint(error, "Send SIGHUP to patroni_supervisor to load the new certificate.");
		return error_wrap(error, "could not reload the member");
	}
	if (uses_node_file(ctl, files, "restapi.certfile") &&
		!await_certificate(files, address_of(ctl, "restapi"), false, error))
		return false;
	if (uses_node_file(ctl, files, "postgresql.parameters.ssl_cert_file"))
		return await_certificate(files, address_of(ctl, "postgresql"), true, error);
	printf("PostgreSQL does not use this file.  To renew its certificate, replace the file that "
		   "ssl_cert_file names, and reload.\n");
	return true;
}

/* An earlier renewal may have been interrupted before the reload. */
static bool
keep_certificate(Ctl *ctl, const CertificateFiles *files, Error *error)
{
	char date[16];

	if (certificate_expiry(files, date, sizeof(date)))
		printf("%s is valid until %s, and is not due for renewal.\n", files->node, date);
	return !uses_node_file(ctl, files, "restapi.certfile") ||
		   certificate_use(files, address_of(ctl, "restapi"), false) != CERTIFICATE_NOT_SERVED ||
		   activate(ctl, files, error);
}

/* Is this process a descendant of a cron daemon?  See proc(5), /proc/pid/stat. */
static bool
runs_under_cron(void)
{
	bool is_cron = false;

	for (long pid = getppid(); pid > 0 && !is_cron;)
	{
		char path[32];
		char name[16] = "";
		const char *end;
		char *text;

		snprintf(path, sizeof(path), "/proc/%ld/stat", pid);
		text = file_read(path, 4096, NULL);
		end = text != NULL ? strrchr(text, ')') : NULL;
		pid = end != NULL && strlen(end) > 3 ? strtol(end + 3, NULL, 10) : 0;
		is_cron = end != NULL && sscanf(text, "%*s (%15[^)]", name) == 1 &&
				  choice_index("cron|crond|anacron", name) >= 0;
		free(text);
	}
	return is_cron;
}

/*
 * The user postgres can edit the addresses, and nobody reviews what a scheduled job signs.  Jobs that
 * were written for 1.4.0 lack the variable.  A timer sets TRIGGER_UNIT (systemd.exec(5)).
 */
static bool
signs_only_own_names(const Ctl *ctl)
{
	const char *value = getenv(OWN_NAMES_VARIABLE);
	bool is_on = true;

	if (value != NULL)
		return !text_to_bool(value, &is_on) || is_on;
	return ctl->flags[OPTION_IF_DUE] && (getenv("TRIGGER_UNIT") != NULL || runs_under_cron());
}

/* A new array. */
static json_t *
choose_names(const Ctl *ctl, const CertificateFiles *files)
{
	json_t *wanted = certificate_names(ctl->document);
	json_t *names = json_array();
	const char *member = text_of(ctl->document, "name");
	bool is_restricted = signs_only_own_names(ctl);

	/* setup signs the member's name if that is an alias of the host */
	if (member[0] != '\0' && certificate_name_is_own(files, member))
		certificate_add_name(wanted, member);
	for (size_t i = 0; i < json_array_size(wanted); i++)
	{
		const char *name = json_string_value(json_array_get(wanted, i));
		bool is_own = certificate_name_is_own(files, name);

		if (is_own || !is_restricted)
			json_array_append(names, json_array_get(wanted, i));
		if (!is_own && is_restricted)
			printf("The name \"%s\" is not this host's, so a scheduled job does not sign it. "
				   "Run: patroni_ctl renew-certificate\n",
				   name);
		else if (!is_own)
			printf("Signing the additional name \"%s\".\n", name);
	}
	json_decref(wanted);
	return names;
}

static bool
renew_for(Ctl *ctl, const CertificateFiles *files, const json_t *names, Error *error)
{
	char date[16];

	if (ctl->flags[OPTION_IF_DUE] && !certificate_is_due(files, names))
		return keep_certificate(ctl, files, error);
	if (!certificate_issue(files, text_of(ctl->document, "scope"), names, error))
		return false;
	if (certificate_expiry(files, date, sizeof(date)))
		printf("Wrote %s, valid until %s.\n", files->node, date);
	return activate(ctl, files, error);
}

static bool
renew(Ctl *ctl, Error *error)
{
	CertificateFiles files;
	json_t *names;
	bool ok;

	if (!certificate_files_of(&files, ctl->document))
	{
		if (ctl->flags[OPTION_IF_DUE])
		{
			printf("This configuration has no certificate from \"setup\" to renew.\n");
			return true;
		}
		error_set(error, "this configuration does not use a CA created by \"setup\"");
		error_hint(error, "Name the member's file with -c, or see docs/security.md for other "
						  "certificates.");
		return false;
	}
	if (address_of(ctl, "restapi")[0] == '\0' || address_of(ctl, "postgresql")[0] == '\0')
	{
		error_set(error, "this host is not listed in \"members\" and has no connect_address");
		error_hint(error, "Run this command on each node of the cluster.");
		return false;
	}
	signal(SIGPIPE, SIG_IGN);
	names = choose_names(ctl, &files);
	ok = renew_for(ctl, &files, names, error);
	json_decref(names);
	return ok;
}

/* Returns the exit code. */
int
command_renew_certificate(Ctl *ctl)
{
	Error error;

	error_clear(&error);
	return renew(ctl, &error) || ctl_report(&error) ? CTL_EXIT_OK : CTL_EXIT_ERROR;
}
