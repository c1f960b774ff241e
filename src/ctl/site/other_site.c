/*-------------------------------------------------------------------------
 *
 * other_site.c
 *      What demote-cluster and promote-cluster find out about the other cluster.
 *
 * The two clusters share no DCS, so its servers are asked directly, as the
 * replication user of the configuration file (IDENTIFY_SYSTEM: manual,
 * "Streaming Replication Protocol").  pg_stat_replication would not do: it shows
 * a standby as streaming until wal_sender_timeout after the link has failed.
 *
 *-------------------------------------------------------------------------
 */
#include "ctl/site/other_site.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <libpq-fe.h>

#include "base/clock.h"
#include "cluster/text.h"
#include "postgres/session.h"

#define PATIENCE_MS 10000 /* without more WAL */
#define POLL_US		200000
#define SEPARATORS	", \t"

/* False: *error says why; *is_reachable tells a refusal from silence. */
static bool
identify(const json_t *user, const char *host, const char *port, OtherSite *site,
		 bool *is_reachable, Error *error)
{
	const SessionTarget target = { .kind = SESSION_REPLICATION,
								   .role = user,
								   .host = host,
								   .parameters =
									   SESSION_PARAMETERS("port", port, "connect_timeout", "3") };
	PGresult *result;
	PGconn *conn;
	bool ok;

	*is_reachable = session_ping(&target);
	if (!*is_reachable)
		return error_set(error, "host %s, port %s does not accept connections", host, port);
	conn = session_open(&target, error);
	if (conn == NULL)
		return false;
	result = PQexec(conn, "IDENTIFY_SYSTEM");
	ok = PQresultStatus(result) == PGRES_TUPLES_OK && PQntuples(result) == 1 &&
		 PQnfields(result) >= 3 && strchr(PQgetvalue(result, 0, 2), '/') != NULL;
	if (ok)
	{
		const char *in_hot_standby = PQparameterStatus(conn, "in_hot_standby");
		uint32_t timeline = (uint32_t) strtoul(PQgetvalue(result, 0, 1), NULL, 10);
		char *low;
		Lsn lsn = (Lsn) strtoul(PQgetvalue(result, 0, 2), &low, 16) << 32;

		lsn |= strtoul(low + 1, NULL, 16);
		site->has_primary |= in_hot_standby != NULL && strcmp(in_hot_standby, "off") == 0;
		if (timeline > site->timeline || (timeline == site->timeline && lsn > site->lsn))
		{
			site->system_identifier = strtoull(PQgetvalue(result, 0, 0), NULL, 10);
			site->timeline = timeline;
			site->lsn = lsn;
		}
	}
	else
		(void) session_error(conn, error);
	PQclear(result);
	PQfinish(conn);
	return ok;
}

/* Copy the next word of a list and move on; false at its end, and "word" stays as it is. */
static bool
next_word(const char **list, char *word, size_t size)
{
	size_t length;

	*list += strspn(*list, SEPARATORS);
	length = strcspn(*list, SEPARATORS);
	if (length > 0)
		snprintf(word, size, "%.*s", (int) length, *list);
	*list += length;
	return length > 0;
}

/* Ask each host of a standby_cluster section once.  Never fails: *site has what is known. */
void
other_site_ask(const Ctl *ctl, const json_t *section, OtherSite *site)
{
	const json_t *user = json_object_get(
		json_object_get(json_object_get(ctl->document, "postgresql"), "authentication"),
		"replication");
	const json_t *number = json_object_get(section, "port");
	const char *hosts = text_of(section, "host");
	const char *ports = json_is_string(number) ? json_string_value(number) : "";
	char host[256];
	char port[24] = "5432";

	memset(site, 0, sizeof(*site));
	if (json_is_integer(number))
		snprintf(port, sizeof(port), "%lld", (long long) json_integer_value(number));
	if (hosts[0] == '\0')
		hosts = value_is_true(number) ? "localhost" : "";
	while (next_word(&hosts, host, sizeof(host)))
	{
		bool is_first_problem = site->n_answered == site->n_hosts++;
		bool is_reachable;

		(void) next_word(&ports, port, sizeof(port));
		if (identify(user, host, port, site, &is_reachable,
					 is_first_problem ? &site->problem : NULL))
			site->n_answered++;
		else if (is_reachable)
			site->n_refused++;
	}
}

/*
 * Wait until a host has WAL up to "lsn", for as long as the site gets nearer to it.  *site must
 * hold an earlier answer, and gets the last one.  False: it has got no more for PATIENCE_MS.
 */
bool
other_site_await(const Ctl *ctl, const json_t *section, Lsn lsn, OtherSite *site)
{
	int64_t moved_ms = clock_now_ms();

	while (site->lsn < lsn && clock_now_ms() - moved_ms < PATIENCE_MS)
	{
		OtherSite now;

		usleep(POLL_US);
		other_site_ask(ctl, section, &now);
		if (now.lsn > site->lsn)
		{
			moved_ms = clock_now_ms();
			*site = now;
		}
	}
	return site->lsn >= lsn;
}
