/*-------------------------------------------------------------------------
 *
 * backup_standby.c
 *      Backups that read the tables from a standby, with backup.standby_port.
 *
 * pgBackRest still runs on the leader.  It asks a standby, by "source" in the key "backup", to run
 * pgBackRest's TLS server.  Both use the certificates that "setup" has issued to the nodes.
 *
 * Invariants:
 *  (1) The server gives its client the access of the user postgres.  It therefore runs only during
 *      a backup, and admits only the leader's certificate.
 *  (2) After any failure, the same backup is taken from the primary.  A new agent does that, because
 *      processes of the failed pgBackRest may hold its lock until the supervisor has killed them.
 *-------------------------------------------------------------------------
 */
#include "ctl/backup/backup_agent.h"

#include <string.h>

#include "base/address.h"
#include "base/clock.h"
#include "cluster/fields.h"
#include "cluster/text.h"
#include "ctl/certificate.h"
#include "ctl/local_server.h"
#include "postgres/session.h"

#define ANSWER_TIMEOUT_MS 60000
#define COMMON_NAME_MAX	  64 /* certificate.c cuts the host there */

typedef struct Transfer
{
	BackupAgent *agent;
	json_int_t id;
	char standby[CLUSTER_NAME_MAX];
	CertificateFiles files;
	const PgBackRestWatch *watch; /* of the leader's agent; NULL on the standby */
} Transfer;

static json_int_t
standby_port(const BackupAgent *agent)
{
	const json_t *value = json_object_get(backup_section(&agent->settings), "standby_port");
	int64_t port;

	return value != NULL && value_to_int(value, NULL, &port) ? port : 0;
}

/* Is it configured, and has it not failed for the backup that is due? */
bool
backup_standby_is_wanted(const BackupAgent *agent)
{
	return standby_port(agent) != 0 &&
		   text_of(backup_state_get(&agent->session->facts, "source"), "message")[0] == '\0';
}

static bool
find_certificates(Transfer *transfer, Error *error)
{
	return certificate_files_of(&transfer->files, transfer->agent->session->ctl->document) ||
		   error_set(error, "member \"%s\" has no certificate from \"patroni_ctl setup\"",
					 transfer->agent->settings.name);
}

/* Returns "host", which is "" if the member is NULL. */
static const char *
host_of(const Member *member, char host[CLUSTER_URL_MAX])
{
	HostPort address;

	host[0] = '\0';
	if (member != NULL && address_of_url(member->conn_url, &address))
		snprintf(host, CLUSTER_URL_MAX, "%.*s", (int) address.host_length, address.host);
	return host;
}

/* "source", borrowed; NULL if it is no longer this transfer's, or the standby is gone. */
static const json_t *
current_source(const Transfer *transfer)
{
	const BackupFacts *facts = &transfer->agent->session->facts;
	const json_t *source = backup_source(facts, transfer->standby);

	return number_of(source, "id") == transfer->id &&
				   cluster_find_member(facts->view, transfer->standby) != NULL
			   ? source
			   : NULL;
}

/* PgBackRestWatch */
static bool
continues(void *context, int percent)
{
	const Transfer *transfer = context;

	backup_wait(transfer->agent->session, 0);
	return (transfer->watch == NULL ||
			transfer->watch->progress(transfer->watch->context, percent)) &&
		   current_source(transfer) != NULL;
}

/* --- on the leader --- */

/* pgBackRest waits until the standby has replayed the start of the backup. */
static const Member *
choose_standby(const BackupFacts *facts)
{
	const Member *best = NULL;

	for (int i = 0; i < facts->view->n_members; i++)
	{
		const Member *member = &facts->view->members[i];

		if (backup_standby_is_ready(facts, member) &&
			(best == NULL || member->replay_lsn > best->replay_lsn))
			best = member;
	}
	return best;
}

static bool
ask_standby(Transfer *transfer, Error *error)
{
	BackupSession *session = transfer->agent->session;
	const Member *standby = choose_standby(&session->facts);
	int64_t deadline_ms = clock_now_ms() + ANSWER_TIMEOUT_MS;

	if (standby == NULL)
		return error_set(error, "no standby is streaming");
	memcpy(transfer->standby, standby->name, sizeof(transfer->standby));
	if (!backup_patch(session, json_pack("{s:{s:I, s:s, s:I, s:n}}", "source", "id", transfer->id,
										 "member", transfer->standby, "port",
										 standby_port(transfer->agent), "data_dir")))
		return error_set(error, "could not write to the DCS");
	while (backup_await(session, deadline_ms) && continues(transfer, 0))
		if (text_of(current_source(transfer), "data_dir")[0] != '\0')
			return true;
	return error_set(error, "member \"%s\" has not responded", transfer->standby);
}

/* The words that point into the key are not used once pgBackRest has started. */
static bool
run_client(Transfer *transfer, const char *type, Error *error)
{
	const ClusterView *view = transfer->agent->session->facts.view;
	const json_t *source = current_source(transfer);
	const PgBackRestWatch watch = { continues, transfer };
	char host[CLUSTER_URL_MAX];
	char port[32];
	char pg_port[32];
	const char *const words[] = { "--backup-standby",
								  "--pg2-host-type=tls",
								  "--pg2-host",
								  host_of(cluster_find_member(view, transfer->standby), host),
								  port,
								  pg_port,
								  "--pg2-host-ca-file",
								  transfer->files.ca,
								  "--pg2-host-cert-file",
								  transfer->files.node,
								  "--pg2-host-key-file",
								  transfer->files.node,
								  "--pg2-host-config",
								  text_of(source, "config"),
								  "--pg2-path",
								  text_of(source, "data_dir"),
								  "--type",
								  type,
								  "--no-expire-auto",
								  "backup",
								  NULL };

	snprintf(port, sizeof(port), "--pg2-host-port=%d", (int) number_of(source, "port"));
	snprintf(pg_port, sizeof(pg_port), "--pg2-port=%d", (int) number_of(source, "pg_port"));
	return pgbackrest_run(&transfer->agent->settings, words, &watch, error) ||
		   error_wrap(error, "could not copy member \"%s\" through port %d", transfer->standby,
					  (int) standby_port(transfer->agent));
}

/* Take the backup that "running" announces.  False: pass "error" to backup_standby_give_up(). */
bool
backup_from_standby(BackupAgent *agent, const char *type, const PgBackRestWatch *watch,
					Error *error)
{
	Transfer transfer = { .agent = agent, .id = clock_wall_ms(), .watch = watch };

	return find_certificates(&transfer, error) && ask_standby(&transfer, error) &&
		   run_client(&transfer, type, error);
}

/* Invariant (2).  The first reason is kept.  False: the DCS could not be written. */
bool
backup_standby_give_up(BackupAgent *agent, const Error *error)
{
	const char *first = text_of(backup_state_get(&agent->session->facts, "source"), "message");
	const char *reason = first[0] != '\0' ? first : error->message;

	ctl_fail("the backup will be taken from the primary: %s", reason);
	return backup_patch(agent->session,
						json_pack("{s:{s:o}}", "source", "message", cluster_json_text(reason)));
}

/* --- on the standby --- */

/* Invariant (1).  Returns when the server has exited, with the reason in "error". */
static void
run_server(Transfer *transfer, Error *error)
{
	const Settings *settings = &transfer->agent->settings;
	const BackupFacts *facts = &transfer->agent->session->facts;
	const PgBackRestWatch watch = { continues, transfer };
	char stanza[BACKUP_STANZA_MAX];
	char client[COMMON_NAME_MAX + 1 + BACKUP_STANZA_MAX];
	char leader[CLUSTER_URL_MAX];
	char host[CLUSTER_URL_MAX];
	char port[32];
	const char *const words[] = { "pgbackrest",
								  "--no-config",
								  "--log-level-file=off",
								  port,
								  "--tls-server-address",
								  host_of(cluster_find_member(facts->view, settings->name), host),
								  "--tls-server-ca-file",
								  transfer->files.ca,
								  "--tls-server-cert-file",
								  transfer->files.node,
								  "--tls-server-key-file",
								  transfer->files.node,
								  "--tls-server-auth",
								  client,
								  "server",
								  NULL };

	snprintf(port, sizeof(port), "--tls-server-port=%d",
			 (int) number_of(current_source(transfer), "port"));
	snprintf(client, sizeof(client), "%.*s=%s", COMMON_NAME_MAX,
			 host_of(backup_leader(facts), leader), backup_stanza(settings, stanza));
	if (pgbackrest_execute(settings, words, &watch, error))
		error_set(error, "pgBackRest's server has exited");
}

/* Serve the leader's request until its backup ends.  False: the DCS could not be written. */
bool
backup_standby_serve(BackupAgent *agent)
{
	const Settings *settings = &agent->settings;
	Transfer transfer = {
		.agent = agent, .id = number_of(backup_source(&agent->session->facts, settings->name), "id")
	};
	char path[PATH_MAX];
	PGconn *conn;
	Error error;
	bool is_ready;

	if (transfer.id == 0)
		return true;
	memcpy(transfer.standby, settings->name, sizeof(transfer.standby));
	conn = local_server_connect(settings, &error);
	is_ready = conn != NULL && session_export(conn, &error) && find_certificates(&transfer, &error);
	PQfinish(conn);
	if (is_ready && continues(&transfer, 0))
	{
		/* the client repeats its attempts to connect */
		if (!backup_patch(agent->session,
						  json_pack("{s:{s:s, s:i, s:s}}", "source", "data_dir", settings->data_dir,
									"pg_port", settings->port, "config",
									backup_path(settings, BACKUP_CONF, path))))
			return false;
		run_server(&transfer, &error);
	}
	return !continues(&transfer, 0) || backup_standby_give_up(agent, &error);
}
