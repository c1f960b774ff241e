/*-------------------------------------------------------------------------
 *
 * drivers.c
 *      The connection strings and settings that are recommended to applications.
 *
 * "patroni_ctl setup", "patroni_ctl dsn" and the web UI print them, bench/pools measures them, and
 * test/docs/test_drivers.c compares the manual with them.
 *
 * The syntax is that of the PostgreSQL manual, "Connection Strings"; see tcp(7) for the timeouts.
 * pgx sends keywords that it does not know to the server, and Java cannot set TCP_USER_TIMEOUT.
 * Linux applies that timeout also to a live peer that does not read, such as a COPY that waits for a
 * lock or a PgBouncer whose pool is busy.  So only DRIVER_ROUTE_LIST has it.
 *-------------------------------------------------------------------------
 */
#include "postgres/drivers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/ascii.h"
#include "cluster/fields.h"
#include "cluster/text.h"
#include "config/config_internal.h"

#define EXAMPLE_NAME "app"

/* With "primary", pgx and libpq before 14 would accept a fenced primary or reject the value. */
#define READ_WRITE "target_session_attrs=read-write"

#define LIBPQ_VERSIONS "libpq 12, psycopg 3.2.6"
#define HIKARI_ADVICE  "With HikariCP, set validationTimeout=250."
#define JAVA_KEEPALIVE_ADVICE \
	"The keepalives begin after net.ipv4.tcp_keepalive_time; set that sysctl to 10."
#define BULK_ADVICE "For loads, dumps and migrations, use \"patroni_ctl dsn\" with --bulk."

#define LIBPQ_ROUTES \
	{ \
		[DRIVER_ROUTE_LIST] = { "connect_timeout=3 tcp_user_timeout=" DRIVER_USER_TIMEOUT_MS \
								" keepalives_idle=1 keepalives_interval=1", \
								NULL }, \
		[DRIVER_ROUTE_BULK] = { "connect_timeout=10 keepalives_idle=10 keepalives_interval=5 " \
								"keepalives_count=10", \
								NULL }, \
		[DRIVER_ROUTE_PROXY] = { DRIVER_LIBPQ_PROXY_TIMEOUTS, NULL }, \
		[DRIVER_ROUTE_LOCAL] = { DRIVER_LIBPQ_LOCAL_TIMEOUTS, NULL }, \
	}

const char *const driver_names[DRIVER_COUNT + 1] = {
	[DRIVER_LIBPQ] = "libpq",
	[DRIVER_URI] = "uri",
	[DRIVER_JDBC] = "jdbc",
	[DRIVER_PGX] = "pgx",
};

const Driver drivers[DRIVER_COUNT] = {
	[DRIVER_LIBPQ] = { LIBPQ_VERSIONS, NULL, READ_WRITE, LIBPQ_ROUTES },
	[DRIVER_URI] = { LIBPQ_VERSIONS, "postgresql", READ_WRITE, LIBPQ_ROUTES },
	[DRIVER_JDBC] = {
		"pgjdbc 42.5", "jdbc:postgresql", "targetServerType=primary",
		{
			[DRIVER_ROUTE_LIST] = { "connectTimeout=2 socketTimeout=30",
				"Only socketTimeout detects a lost host, after up to twice its value. It also "
				"limits queries: set it just above your longest. " HIKARI_ADVICE },
			[DRIVER_ROUTE_BULK] = { "connectTimeout=10 tcpKeepAlive=true", JAVA_KEEPALIVE_ADVICE },
			[DRIVER_ROUTE_PROXY] = { "connectTimeout=15 tcpKeepAlive=true",
				JAVA_KEEPALIVE_ADVICE " " HIKARI_ADVICE },
		},
	},
	[DRIVER_PGX] = {
		"pgx 4.15", NULL, READ_WRITE,
		{
			[DRIVER_ROUTE_LIST] = { "connect_timeout=5",
				"Set DialFunc to a net.Dialer with Timeout=1s and KeepAlive=1s, whose Control "
				"function sets TCP_USER_TIMEOUT=" DRIVER_USER_TIMEOUT_MS "." },
			[DRIVER_ROUTE_BULK] = { "connect_timeout=30",
				"Set DialFunc to a net.Dialer with Timeout=5s and KeepAlive=6s." },
			[DRIVER_ROUTE_PROXY] = { "connect_timeout=15",
				"Set DialFunc to a net.Dialer with Timeout=5s and KeepAlive=3s." },
			[DRIVER_ROUTE_LOCAL] = { "connect_timeout=15", NULL },
		},
	},
};

/*
 * A target without servers, for the example role and database.  It has the CA if PostgreSQL serves
 * the node's certificate, as after setup.  It borrows from "configuration", a member's file.
 */
void
driver_target_init(DriverTarget *target, const json_t *configuration)
{
	const json_t *citus = document_get(configuration, "citus.database");

	*target = (DriverTarget){ .database = EXAMPLE_NAME, .user = EXAMPLE_NAME };
	if (citus == NULL)
		citus = json_array_get(document_get(configuration, "citus.databases"), 0);
	if (json_is_string(citus))
		target->database = json_string_value(citus);
	if (json_equal(document_get(configuration, "postgresql.parameters.ssl_cert_file"),
				   document_get(configuration, "ctl.certfile")))
		target->ca = json_string_value(document_get(configuration, "ctl.cacert"));
}

/* Insert the members whose address is known, in the order of their names. */
static void
insert_members(json_t *sorted, const json_t *members)
{
	json_t *member;
	size_t i;

	json_array_foreach(members, i, member)
	{
		size_t at = json_array_size(sorted);

		while (at > 0 && strverscmp(text_of(json_array_get(sorted, at - 1), "name"),
									text_of(member, "name")) > 0)
			at--;
		if (text_of(member, "host")[0] != '\0')
			json_array_insert(sorted, at, member);
	}
}

/* The members of a verdict's other site, each with that site's "api_url"; a new array. */
json_t *
driver_remote_servers(const json_t *health)
{
	json_t *remote = json_array();
	json_t *site;
	size_t i;

	json_array_foreach(json_object_get(json_object_get(health, "multisite"), "sites"), i, site)
	{
		json_t *members = json_deep_copy(json_object_get(site, "members"));

		for (size_t k = 0; k < json_array_size(members); k++)
			json_object_set(json_array_get(members, k), "api_url",
							json_object_get(site, "api_url"));
		if (!json_is_true(json_object_get(site, "is_local")))
			insert_members(remote, members);
		json_decref(members);
	}
	return remote;
}

/*
 * The servers of a verdict (cluster/verdict.h), including those that are down; a new array.  Two
 * sites alternate, because each host of a lost site costs a timeout.
 */
json_t *
driver_servers(const json_t *health)
{
	json_t *servers = json_array();
	json_t *remote = driver_remote_servers(health);
	json_t *item;
	size_t i;

	insert_members(servers, json_object_get(health, "members"));
	json_array_foreach(remote, i, item)
	{
		if (json_array_insert(servers, 2 * i + 1, item) != 0)
			json_array_append(servers, item);
	}
	json_decref(remote);
	return servers;
}

/* Percent-encode all but RFC 3986's unreserved characters and those in "kept". */
static void
write_encoded(FILE *out, const char *text, const char *kept)
{
	for (; *text != '\0'; text++)
	{
		if (ascii_is_letter_or_digit(*text) || strchr("-._~", *text) != NULL ||
			strchr(kept, *text) != NULL)
			fputc(*text, out);
		else
			fprintf(out, "%%%02X", (unsigned char) *text);
	}
}

static void
write_value(FILE *out, const Driver *driver, const char *text)
{
	if (driver->scheme != NULL)
		write_encoded(out, text, "/");
	else if (text[0] != '\0' && strpbrk(text, " \t\n\r\f\v'\\") == NULL)
		fputs(text, out);
	else
	{
		fputc('\'', out);
		for (; *text != '\0'; text++)
			fprintf(out, "%s%c", *text == '\'' || *text == '\\' ? "\\" : "", *text);
		fputc('\'', out);
	}
}

static void
write_parameters(FILE *out, const Driver *driver, const char *parameters)
{
	char separator = driver->scheme != NULL ? '&' : ' ';

	fputc(separator, out);
	for (; *parameters != '\0'; parameters++)
		fputc(*parameters == ' ' ? separator : *parameters, out);
}

static void
write_uri_address(FILE *out, const Driver *driver, const DriverTarget *target)
{
	const json_t *server;
	size_t i;

	fprintf(out, "%s://", driver->scheme);
	json_array_foreach(target->servers, i, server)
	{
		bool is_ipv6 = strchr(text_of(server, "host"), ':') != NULL;

		fprintf(out, "%s%s", i > 0 ? "," : "", is_ipv6 ? "[" : "");
		write_encoded(out, text_of(server, "host"), ":");
		fprintf(out, "%s:%d", is_ipv6 ? "]" : "", (int) number_of(server, "port"));
	}
	fputc('/', out);
	write_encoded(out, target->database, "");
	fputc('?', out);
}

/* There is one port for all hosts, or one for each.  False: out of memory. */
static bool
write_keyword_address(FILE *out, const Driver *driver, const DriverTarget *target)
{
	int first_port = (int) number_of(json_array_get(target->servers, 0), "port");
	bool ports_differ = false;
	char *hosts = NULL;
	const json_t *server;
	size_t size;
	size_t i;
	FILE *list = open_memstream(&hosts, &size);

	if (list == NULL)
		return false;
	json_array_foreach(target->servers, i, server)
	{
		fprintf(list, "%s%s", i > 0 ? "," : "", text_of(server, "host"));
		ports_differ = ports_differ || number_of(server, "port") != first_port;
	}
	if (fclose(list) != 0)
	{
		free(hosts);
		return false;
	}
	fputs("host=", out);
	write_value(out, driver, hosts);
	free(hosts);
	fprintf(out, " port=%d", first_port);
	for (i = 1; ports_differ && i < json_array_size(target->servers); i++)
		fprintf(out, ",%d", (int) number_of(json_array_get(target->servers, i), "port"));
	fputs(" dbname=", out);
	write_value(out, driver, target->database);
	fputc(' ', out);
	return true;
}

static DriverRoute
route_of(const DriverTarget *target)
{
	if (!target->is_proxy)
		return target->is_bulk ? DRIVER_ROUTE_BULK : DRIVER_ROUTE_LIST;
	return strcmp(text_of(json_array_get(target->servers, 0), "host"), "localhost") == 0
			   ? DRIVER_ROUTE_LOCAL
			   : DRIVER_ROUTE_PROXY;
}

/* A new string. */
static json_t *
note_for(const Driver *driver, DriverRoute route)
{
	const char *advice = driver->routes[route].advice;

	if (route == DRIVER_ROUTE_LOCAL)
		return json_string("");
	return json_sprintf("Minimum version: %s.%s%s%s", driver->versions, advice != NULL ? " " : "",
						advice != NULL ? advice : "",
						route == DRIVER_ROUTE_LIST ? " " BULK_ADVICE : "");
}

/* The string, without a password.  The caller frees it.  NULL: out of memory. */
char *
driver_connection_string(DriverId id, const DriverTarget *target)
{
	const Driver *driver = &drivers[id];
	const char *timeouts = driver->routes[route_of(target)].parameters;
	bool ok = true;
	char *text = NULL;
	size_t size;
	FILE *out = open_memstream(&text, &size);

	if (out == NULL)
		return NULL;
	if (driver->scheme != NULL)
		write_uri_address(out, driver, target);
	else
		ok = write_keyword_address(out, driver, target);
	fputs("user=", out);
	write_value(out, driver, target->user);
	if (!target->is_proxy)
		write_parameters(out, driver, driver->finds_primary);
	if (timeouts != NULL)
		write_parameters(out, driver, timeouts);
	if (target->ca != NULL)
	{
		write_parameters(out, driver, "sslmode=verify-full sslrootcert=");
		write_value(out, driver, target->ca);
	}
	if (fclose(out) == 0 && ok)
		return text;
	free(text);
	return NULL;
}

/*
 * For each name of a driver, its "string" and a "note" for the user, which may be empty.  A new
 * object; it is empty if the target has no servers.
 */
json_t *
drivers_to_json(const DriverTarget *target)
{
	json_t *all = json_pack("{}");

	for (DriverId id = 0; id < DRIVER_COUNT && json_array_size(target->servers) > 0; id++)
	{
		char *text = driver_connection_string(id, target);
		json_t *note = note_for(&drivers[id], route_of(target));

		json_object_set_new(all, driver_names[id],
							json_pack("{s:o, s:o}", "string",
									  text != NULL ? cluster_json_text(text) : NULL, "note", note));
		free(text);
	}
	return all;
}
