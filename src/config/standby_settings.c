/*-------------------------------------------------------------------------
 *
 * standby_settings.c
 *      The section "standby_cluster": whom the leader follows.
 *
 * As in patroni/global_config.py, any of host, port and restore_command makes a
 * standby cluster.  Hosts and ports are lists as libpq has them.
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include "cluster/ascii.h"
#include "cluster/remote_hosts.h"
#include "config/config_internal.h"

/* Cut a list at its commas; how many, -1: too many. */
static int
split_list(char *list, const char *items[REMOTE_HOSTS_MAX])
{
	char *rest = NULL;
	int n = 0;

	for (char *item = strtok_r(list, ", ", &rest); item != NULL; item = strtok_r(NULL, ", ", &rest))
	{
		if (n == REMOTE_HOSTS_MAX)
			return -1;
		items[n++] = item;
	}
	return n;
}

/* 0: it is none. */
static int
port_of(const char *text)
{
	char *end;
	long port = strtol(text, &end, 10);

	return *end == '\0' && port >= 1 && port <= 65535 ? (int) port : 0;
}

/* Add to the URL; false: there is no room. */
static bool
add_address(char url[CLUSTER_URL_MAX], const char *host, int port)
{
	size_t used = strlen(url);

	used += (size_t) snprintf(url + used, CLUSTER_URL_MAX - used, "%s",
							  used == 0 ? "postgres://" : ",");
	for (const char *c = host; *c != '\0' && used < CLUSTER_URL_MAX; c++)
		used += (size_t) snprintf(
			url + used, CLUSTER_URL_MAX - used,
			ascii_is_letter_or_digit(*c) || strchr("-._", *c) != NULL ? "%c" : "%%%02X",
			(unsigned char) *c);
	return used < CLUSTER_URL_MAX &&
		   used + (size_t) snprintf(url + used, CLUSTER_URL_MAX - used, ":%d", port) <
			   CLUSTER_URL_MAX;
}

/* Parse "host" and "port" of a section, destroying the lists.  False after an error was listed. */
bool
remote_source_read(const Reporter *reporter, const char *section, char *host_list, char *port_list,
				   RemoteSource *to)
{
	const char *hosts[REMOTE_HOSTS_MAX] = { "localhost" };
	const char *ports[REMOTE_HOSTS_MAX] = { "5432" };
	int n_hosts = split_list(host_list, hosts);
	int n_ports = split_list(port_list, ports);

	if (n_hosts < 0 || n_ports < 0 || (n_ports > 1 && n_ports != n_hosts))
		return report(reporter, true, section, true,
					  "specify at most %d hosts, and one port for all or one for each",
					  REMOTE_HOSTS_MAX);
	for (int i = 0; i == 0 || i < n_hosts; i++)
	{
		const char *port = ports[n_ports > 1 ? i : 0];
		const char *colon = strchr(hosts[i], ':');

		if (port_of(port) == 0)
			return report(reporter, true, section, true, "\"%.40s\" is not a port", port);
		if (colon != NULL && strchr(colon + 1, ':') == NULL)
			return report(reporter, true, section, true,
						  "a host cannot include a port; set \"port\"");
		if (!add_address(to->url, hosts[i], port_of(port)))
			return report(reporter, true, section, true, "the list of hosts is too long");
	}
	snprintf(to->host, sizeof(to->host), "%s", hosts[0]);
	to->port = port_of(ports[0]);
	return true;
}

/* Into the settings, after all else that is dynamic.  False after an error has been listed. */
bool
merge_standby_cluster(Merge *merge, const json_t *document)
{
	Settings *to = merge->to;
	char hosts[CLUSTER_URL_MAX];
	char ports[128];

	if (!take_text(merge, document, "standby_cluster.host", hosts, sizeof(hosts), "") ||
		!take_text(merge, document, "standby_cluster.port", ports, sizeof(ports), "") ||
		!take_text(merge, document, "standby_cluster.primary_slot_name", to->remote.slot,
				   sizeof(to->remote.slot), ""))
		return false;
	if (to->remote.slot[strspn(to->remote.slot, "abcdefghijklmnopqrstuvwxyz0123456789_")] != '\0')
		return report(&merge->dynamic_reporter, true, "standby_cluster", true,
					  "primary_slot_name can contain only a to z, 0 to 9 and _");
	if ((hosts[0] != '\0' || ports[0] != '\0') &&
		!remote_source_read(&merge->dynamic_reporter, "standby_cluster", hosts, ports, &to->remote))
		return false;
	to->is_standby_cluster =
		to->remote.url[0] != '\0' ||
		value_is_true(document_get(document, "standby_cluster.restore_command"));
	if (to->is_standby_cluster)
	{
		/* nothing is acknowledged here, and what a new leader lacks, the source has */
		to->synchronous_mode = SYNC_MODE_OFF;
		to->maximum_lag_on_failover = INT64_MAX;
	}
	return true;
}

/* Is this conn_url that of a standby cluster's source?  Of an archive alone it is "". */
bool
settings_is_remote(const Settings *settings, const char *conn_url)
{
	return settings->is_standby_cluster &&
		   strcmp(conn_url != NULL ? conn_url : "", settings->remote.url) == 0;
}
