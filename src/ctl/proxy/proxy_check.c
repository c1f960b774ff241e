/*-------------------------------------------------------------------------
 *
 * proxy_check.c
 *      The part of "patroni_ctl check" that finds proxies whose files are out of date.
 *-------------------------------------------------------------------------
 */
#include "ctl/proxy/proxy.h"

#include <string.h>
#include <time.h>

#include <curl/curl.h>

#include "base/address.h"
#include "cluster/text.h"
#include "config/config_internal.h"

#define ADDRESS_MAX	  300
#define PROBE_SECONDS 5L

/* Does the member's REST API, which has PostgreSQL's certificate, fail verification as "name"? */
static bool
lacks_name(const Check *check, const char *name)
{
	const json_t *section = json_object_get(check->ctl->document, "ctl");
	char route[ADDRESS_MAX + 2] = "::";
	char url[ADDRESS_MAX + 8] = "https://";
	struct curl_slist *routes;
	HostPort rest;
	CURL *curl;
	bool is_lacking;

	if (text_of(section, "cacert")[0] == '\0' ||
		!address_of_url(check->member->known.api_url, &rest))
		return false;
	join_address(route + strlen(route), ADDRESS_MAX, check->member->host, rest.port);
	join_address(url + strlen(url), ADDRESS_MAX, name, rest.port);
	routes = curl_slist_append(NULL, route);
	curl = curl_easy_init();
	curl_easy_setopt(curl, CURLOPT_URL, url);
	curl_easy_setopt(curl, CURLOPT_CONNECT_TO, routes);
	curl_easy_setopt(curl, CURLOPT_PROXY, "");
	curl_easy_setopt(curl, CURLOPT_NOBODY, 1L);
	curl_easy_setopt(curl, CURLOPT_CAINFO, text_of(section, "cacert"));
	curl_easy_setopt(curl, CURLOPT_TIMEOUT, PROBE_SECONDS);
	is_lacking = routes != NULL && curl_easy_perform(curl) == CURLE_PEER_FAILED_VERIFICATION;
	curl_easy_cleanup(curl);
	curl_slist_free_all(routes);
	return is_lacking;
}

static void
check_node_certificates(Check *check, const json_t *record)
{
	json_t *names = proxy_client_names(record);
	const json_t *name;
	size_t i;

	for (int k = 0; k < check->group->n_members; k++)
	{
		check->member = &check->group->members[k];
		json_array_foreach(names, i, name)
		{
			if (lacks_name(check, json_string_value(name)))
				check_found(check, CHECK_CERTIFICATE_LACKS_PROXY,
							"on that node: patroni_ctl renew-certificate",
							"its certificate is not valid for %s, so sslmode=verify-full fails "
							"through HAProxy",
							json_string_value(name));
		}
	}
	check->member = NULL;
	json_decref(names);
}

static void
check_files(Check *check, const json_t *record, json_t *servers)
{
	const char *type = text_of(record, "type");
	const char *host = text_of(record, "host");
	time_t soon = time(NULL) + (time_t) CHECK_DAYS * 24 * 3600;
	char date[PROXY_DATE_SIZE];
	char remedy[3 * ADDRESS_MAX];
	const char *member;
	json_t *server;

	snprintf(remedy, sizeof(remedy), "patroni_ctl proxy add %s %s | ssh %s sh", type, host, host);
	json_object_foreach(servers, member, server)
	{
		const json_t *written = json_object_get(json_object_get(record, "servers"), member);

		if (strcmp(text_of(server, "host"), text_of(written, "host")) != 0 ||
			number_of(server, "port") != number_of(written, "port"))
			check_found(check, CHECK_PROXY_LACKS_MEMBER, remedy,
						"%s on %s does not have the address of member \"%s\"", type, host, member);
	}
	if (number_of(record, "revision") < PROXY_REVISION)
		check_found(check, CHECK_PROXY_OUTDATED, remedy,
					"%s on %s was configured by an older version: it admits clients from any "
					"address, and sessions can hang when a host is lost",
					type, host);
	member = proxy_exposed_member(record, servers);
	if (member != NULL)
		check_found(check, CHECK_PROXY_ON_MEMBER,
					"Move it to another host; see docs/reference/proxies.md.",
					"HAProxy has the address of member \"%s\", so its clients can log in as the "
					"superuser if they know the password",
					member);
	if (strftime(date, sizeof(date), "%Y-%m-%d", gmtime(&soon)) > 0 &&
		strcmp(text_of(record, "expires"), date) < 0)
		check_found(check, CHECK_PROXY_CERTIFICATE_EXPIRES, remedy,
					"the certificate of %s on %s is valid only until %s", type, host,
					text_of(record, "expires"));
}

/* Report the problems of all recorded proxies.  "health" is the cluster's verdict. */
void
check_proxy_hosts(Check *check, const json_t *health)
{
	json_t *servers = proxy_servers(check->group, health);
	const char *name;
	json_t *record;

	json_object_foreach(proxy_records(check->group->config), name, record)
	{
		check_files(check, record, servers);
		if (proxy_is_haproxy(record))
			check_node_certificates(check, record);
	}
	json_decref(servers);
}
