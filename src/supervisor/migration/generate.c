/*-------------------------------------------------------------------------
 *
 * generate.c
 *      patroni_supervisor --generate-config: the configuration of a member, to
 *      take over a server that runs already.
 *
 * What cannot be found out is FIXME, with what belongs there behind it.  The
 * server's own files stay in force, so only what a cluster takes from its own
 * configuration is written down.
 *-------------------------------------------------------------------------
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <libpq-fe.h>

#include "base/redact.h"
#include "config/initial.h"
#include "config/sample.h"
#include "postgres/postgres_dir.h"
#include "daemon/log.h"
#include "postgres/session.h"
#include "postgres/session_timeouts.h"
#include "supervisor/supervisor.h"

#define FIXME "FIXME"

/* A value in double quotes, as YAML reads it. */
static void
put_text(FILE *out, const char *text)
{
	fputc('"', out);
	for (; *text != '\0'; text++)
	{
		if ((unsigned char) *text < ' ')
			fprintf(out, "\\x%02x", (unsigned) *text);
		else
			fprintf(out, "%s%c", *text == '"' || *text == '\\' ? "\\" : "", *text);
	}
	fputc('"', out);
}

/* One line "name: value", with a remark if it is not NULL. */
static void
put(FILE *out, const char *name, const char *value, const char *remark)
{
	fprintf(out, "%s: ", name);
	put_text(out, value);
	fprintf(out, "%s%s\n", remark != NULL ? "  # " : "", remark != NULL ? remark : "");
}

/* The first value of a query, or otherwise. */
static void
ask(PGconn *conn, const char *sql, const char *otherwise, char *value, size_t size)
{
	PGresult *result = PQexec(conn, sql);
	bool has_value = PQresultStatus(result) == PGRES_TUPLES_OK && PQntuples(result) > 0 &&
					 !PQgetisnull(result, 0, 0) && PQgetvalue(result, 0, 0)[0] != '\0';

	snprintf(value, size, "%s", has_value ? PQgetvalue(result, 0, 0) : otherwise);
	PQclear(result);
}

/* This machine's first address that others can reach. */
static void
find_address(char address[INET6_ADDRSTRLEN])
{
	struct ifaddrs *list = NULL;

	snprintf(address, INET6_ADDRSTRLEN, FIXME);
	if (getifaddrs(&list) != 0)
		return;
	for (const struct ifaddrs *item = list; item != NULL; item = item->ifa_next)
	{
		const struct sockaddr_in *in = (const struct sockaddr_in *) item->ifa_addr;

		if (in == NULL || in->sin_family != AF_INET || (item->ifa_flags & IFF_LOOPBACK) != 0 ||
			(item->ifa_flags & IFF_UP) == 0)
			continue;
		inet_ntop(AF_INET, &in->sin_addr, address, INET6_ADDRSTRLEN);
		break;
	}
	freeifaddrs(list);
}

/* The directory of the programs of the server that runs there. */
static void
find_programs(const char *data_dir, char directory[PATH_MAX])
{
	PostmasterFile file;
	char link[64];
	ssize_t length = -1;

	if (postmaster_file_read(data_dir, &file))
	{
		snprintf(link, sizeof(link), "/proc/%d/exe", (int) file.pid);
		length = readlink(link, directory, PATH_MAX - 1);
	}
	directory[length > 0 ? length : 0] = '\0';
	if (strrchr(directory, '/') != NULL)
		*strrchr(directory, '/') = '\0';
	else
		snprintf(directory, PATH_MAX, FIXME);
}

/* What the members have alike, and the slots that others stream by until they are members. */
static void
put_cluster(FILE *out, PGconn *conn)
{
	static const char *const parameters[] = {
		"max_connections",
		"max_wal_senders",
		"max_replication_slots",
		"max_worker_processes",
		"max_prepared_transactions",
		"max_locks_per_transaction",
		"wal_level",
		"wal_keep_size",
		"track_commit_timestamp",
	};

	fputs("\nbootstrap:\n  attach_only: true\n"
		  "  dcs:\n    postgresql:\n      use_pg_rewind: true\n      parameters:\n",
		  out);
	for (size_t i = 0; i < sizeof(parameters) / sizeof(parameters[0]); i++)
	{
		char sql[100];
		char value[100];

		snprintf(sql, sizeof(sql), "SELECT pg_catalog.current_setting('%s')", parameters[i]);
		ask(conn, sql, "", value, sizeof(value));
		if (strcmp(parameters[i], "wal_keep_size") == 0 && strcmp(value, "0") == 0)
			continue; /* members need some */
		fputs("        ", out);
		put(out, parameters[i], value, NULL);
	}
}

static void
put_server(FILE *out, PGconn *conn, const char *address)
{
	char data_dir[PATH_MAX];
	char config_dir[PATH_MAX];
	char programs[PATH_MAX];
	char port[16];
	char value[1024];
	char both[sizeof(value) + 32];

	ask(conn, "SHOW data_directory", FIXME, data_dir, sizeof(data_dir));
	ask(conn,
		"SELECT pg_catalog.regexp_replace(pg_catalog.current_setting('config_file'), '/[^/]*$', "
		"'')",
		data_dir, config_dir, sizeof(config_dir));
	ask(conn, "SHOW port", "5432", port, sizeof(port));
	ask(conn, "SHOW listen_addresses", "localhost", value, sizeof(value));
	find_programs(data_dir, programs);
	fputs("\npostgresql:\n  ", out);
	snprintf(both, sizeof(both), "%s:%s", value, port);
	put(out, "listen", both, NULL);
	snprintf(both, sizeof(both), "%s:%s", address, port);
	fputs("  ", out);
	put(out, "connect_address", both, "how members and clients reach it");
	fputs("  ", out);
	put(out, "data_dir", data_dir, NULL);
	if (strcmp(config_dir, data_dir) != 0)
	{
		fputs("  ", out);
		put(out, "config_dir", config_dir, NULL);
	}
	fputs("  ", out);
	put(out, "bin_dir", programs, NULL);
	fputs("  authentication:\n    superuser:\n      ", out);
	put(out, "username", PQuser(conn), NULL);
	fputs("      ", out);
	put(out, "password", FIXME, "of that role");
	fputs("    replication:\n      ", out);
	ask(conn,
		"SELECT usename FROM pg_catalog.pg_stat_replication"
		" UNION ALL SELECT rolname FROM pg_catalog.pg_roles"
		" WHERE rolreplication AND rolcanlogin AND NOT rolsuper LIMIT 1",
		FIXME, value, sizeof(value));
	put(out, "username", value, "a role with REPLICATION");
	fputs("      ", out);
	put(out, "password", FIXME, "of that role");
	ask(conn, "SHOW unix_socket_directories", "", value, sizeof(value));
	fputs("  parameters:\n    ", out);
	put(out, "unix_socket_directories", value, NULL);
}

static void
put_configuration(FILE *out, PGconn *conn)
{
	char name[256] = FIXME;
	char address[INET6_ADDRSTRLEN];
	char both[sizeof(address) + 16];

	gethostname(name, sizeof(name) - 1);
	name[strcspn(name, ".")] = '\0';
	find_address(address);
	fputs("# Generated from the running server.  Replace each FIXME, then check the file:\n"
		  "#     patroni_supervisor --validate FILE\n\n",
		  out);
	put(out, "scope", FIXME, "name of the cluster; the same on all nodes");
	put(out, "name", name, "name of this member, unique in the cluster");
	fputs("\nrestapi:\n  ", out);
	put(out, "listen", "0.0.0.0:8008", NULL);
	snprintf(both, sizeof(both), "%s:8008", address);
	fputs("  ", out);
	put(out, "connect_address", both, "how other members and load balancers reach it");
	fputs("\netcd3:\n  ", out);
	put(out, "hosts", FIXME, "host:2379,host:2379,host:2379");
	put_cluster(out, conn);
	put_server(out, conn, address);
}

/* The file holds passwords, once they are filled in: nobody else may read it, and none is overwritten. */
static FILE *
open_output(const char *path)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	FILE *out = fd < 0 ? NULL : fdopen(fd, "w");

	if (out == NULL)
		fprintf(stderr, "patroni_supervisor: could not create file \"%s\": %s\n", path,
				strerror(errno));
	return out;
}

/* See supervisor.h. */
int
supervisor_generate(const char *dsn, const char *path)
{
	const SessionTarget target = { .kind = SESSION_PLAIN,
								   .conninfo = dsn != NULL ? dsn : "dbname=postgres" };
	PGconn *conn = session_attempt(&target);
	FILE *out;
	char is_superuser[8];

	if (PQstatus(conn) != CONNECTION_OK)
	{
		char clean[1024];

		redact_text(PQerrorMessage(conn), clean, sizeof(clean));
		fprintf(stderr,
				"patroni_supervisor: %s"
				"Specify the connection with --dsn, for example --dsn "
				"'host=/var/run/postgresql user=postgres'.\n",
				clean);
		PQfinish(conn);
		return SUPERVISOR_EXIT_TROUBLE;
	}
	PQclear(PQexec(conn, session_timeouts_sql(PQserverVersion(conn))));
	ask(conn, "SHOW is_superuser", "off", is_superuser, sizeof(is_superuser));
	if (strcmp(is_superuser, "on") != 0)
	{
		fprintf(stderr,
				"patroni_supervisor: \"%s\" is not a superuser, which is required to read "
				"data_directory\n",
				PQuser(conn));
		PQfinish(conn);
		return SUPERVISOR_EXIT_TROUBLE;
	}
	out = path == NULL ? stdout : open_output(path);
	if (out != NULL)
		put_configuration(out, conn);
	PQfinish(conn);
	return out != NULL && fflush(out) == 0 && (path == NULL || fclose(out) == 0)
			   ? SUPERVISOR_EXIT_OK
			   : SUPERVISOR_EXIT_TROUBLE;
}

/* The same for a new cluster, of which only this machine is known.  Returns an exit code. */
int
supervisor_generate_sample(const char *path)
{
	char address[INET6_ADDRSTRLEN];
	char members[sizeof(address) + 32];
	Sample sample = { .scope = "batman",
					  .members = members,
					  .clients = "samenet",
					  .is_synchronous = true,
					  .major = sample_newest_major() };
	FILE *out = path == NULL ? stdout : open_output(path);

	if (out == NULL)
		return SUPERVISOR_EXIT_TROUBLE;
	find_address(address);
	snprintf(members, sizeof(members), "%s," FIXME "-second," FIXME "-third", address);
	if (sample_write(out, &sample) && (path == NULL || fclose(out) == 0))
		return SUPERVISOR_EXIT_OK;
	fprintf(stderr, "patroni_supervisor: could not write the configuration: %s\n", strerror(errno));
	return SUPERVISOR_EXIT_TROUBLE;
}
