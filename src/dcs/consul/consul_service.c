/*-------------------------------------------------------------------------
 *
 * consul_service.c
 *      register_service: this member as a service of its agent, tagged with its role.
 *
 * It follows the member key, and is Patroni's in name, id, tags and check
 * (patroni/dcs/consul.py).  Nothing waits for it.  A service that is out of date does no
 * harm for long, as its check asks the member for that very role.
 *-------------------------------------------------------------------------
 */
#include "dcs/consul/consul.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <curl/curl.h>

#include "base/clock.h"

#define SERVICE_NAME_MAX 230

/* The scope, as DNS can have it. */
static json_t *
service_name(const char *scope)
{
	char name[ERRAND_PATH_MAX] = "";

	for (const unsigned char *p = (const unsigned char *) scope; *p != '\0';)
	{
		unsigned c = *p++;

		if (c >= 0xc0)
			for (c &= c >= 0xf0 ? 0x07 : c >= 0xe0 ? 0x0f : 0x1f; (*p & 0xc0) == 0x80; p++)
				c = c << 6 | (*p & 0x3f);
		if (c >= 'A' && c <= 'Z')
			c += 'a' - 'A';
		if (c == '.' || c == '_' || c == ' ')
			c = '-';
		path_add(name,
				 (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' ? "%c" : "u%04u", c);
	}
	name[SERVICE_NAME_MAX] = '\0';
	return json_string(name);
}

/* Address and port of the server. */
static void
add_address(json_t *service, const char *conn_url)
{
	CURLU *url = curl_url();
	char *host = NULL;
	char *port = NULL;

	if (curl_url_set(url, CURLUPART_URL, conn_url, CURLU_NON_SUPPORT_SCHEME) == CURLUE_OK &&
		curl_url_get(url, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
		curl_url_get(url, CURLUPART_PORT, &port, 0) == CURLUE_OK)
	{
		host[strcspn(host, "]")] = '\0';
		json_object_set_new(service, "Address", json_string(host + (host[0] == '[')));
		json_object_set_new(service, "Port", json_integer(strtol(port, NULL, 10)));
	}
	curl_free(host);
	curl_free(port);
	curl_url_cleanup(url);
}

/* As tag and path of the check; NULL: such a member is no service. */
static const char *
role_of(const json_t *member)
{
	const char *role = text_of(member, "role");

	if (strcmp(text_of(member, "state"), "running") != 0)
		return NULL;
	if (strcmp(role, "primary") == 0 || strcmp(role, "master") == 0)
		return "primary";
	if (strcmp(role, "standby_leader") == 0)
		return "standby-leader";
	return strcmp(role, "replica") == 0 ? "replica" : NULL;
}

/* What the agent should have; null: nothing. */
static json_t *
wanted_service(const Line *line, const json_t *member, const char *id)
{
	const char *role = role_of(member);
	const char *api_url = text_of(member, "api_url");
	const char *api_path = strrchr(api_url, '/');
	json_t *tags;
	json_t *service;

	if (role == NULL || api_path == NULL ||
		!json_is_true(json_object_get(line->options, "register_service")))
		return json_null();
	tags = json_pack("[s, s*]", role, strcmp(role, "primary") == 0 ? "master" : NULL);
	json_array_extend(tags, json_object_get(line->options, "service_tags"));
	service = json_pack(
		"{s:s, s:o, s:o, s:{s:o, s:s, s:o, s:O*}}", "ID", id, "Name",
		service_name(text_of(line->options, "scope")), "Tags", tags, "Check", "HTTP",
		json_sprintf("%.*s/%s", (int) (api_path - api_url), api_url, role), "Interval",
		text_of(line->options, "service_check_interval"), "DeregisterCriticalServiceAfter",
		json_sprintf("%lldms", 5 * (long long) line->config->ttl_ms), "TLSServerName",
		json_object_get(line->options, "service_check_tls_server_name"));
	add_address(service, text_of(member, "conn_url"));
	return service;
}

static void
agent_answered(void *context, const HttpAnswer *http)
{
	ConsulService *service = context;

	service->request = NULL;
	service->problem[0] = '\0';
	/* that there is no such service is told in several ways */
	if (http->outcome == HTTP_ANSWERED && (http->status == 200 || json_is_null(service->told)))
		return;
	snprintf(service->problem, sizeof(service->problem),
			 "could not register this member as a Consul service: %.200s",
			 http->outcome == HTTP_ANSWERED ? http->body : http->error->message);
	service->problem[strcspn(service->problem, "\r\n")] = '\0';
	service->told_ms = 0;
}

/* The own member key has this value; NULL: it is gone. */
void
consul_service_note(ConsulService *service, const char *member_value)
{
	json_t *member = member_value != NULL ? json_loads(member_value, 0, NULL) : NULL;

	/* then the node's other home may have told the agent something else */
	if (role_of(member) != role_of(service->member))
		service->told_ms = 0;
	json_decref(service->member);
	service->member = member;
}

/*
 * For who keeps the node's session: tell the errand's agent what has changed, and all of it
 * now and then, as an agent may lose its services.  The request outlives the errand.
 */
void
consul_service_keep(ConsulService *service, Errand *errand)
{
	const Line *line = errand->line;
	HttpOptions options = errand_options(errand);
	char id[ERRAND_PATH_MAX] = "";
	char url[ERRAND_PATH_MAX] = "";
	json_t *wanted;
	char *body;

	if (!json_is_true(json_object_get(line->options, "register_service")) &&
		!json_is_object(service->told))
		return;
	path_add(id, "%s/%s", text_of(line->options, "scope"), text_of(line->options, "name"));
	wanted = wanted_service(line, service->member, id);
	if (service->told_ms != 0 && clock_now_ms() < service->told_ms + 2 * line->config->ttl_ms &&
		json_equal(wanted, service->told))
	{
		json_decref(wanted);
		return;
	}
	json_decref(service->told);
	service->told = wanted;
	service->told_ms = clock_now_ms();
	body = json_dumps(wanted, JSON_COMPACT);
	path_add(url, "%s/v1/agent/service/%s", errand->endpoint,
			 body != NULL ? "register" : "deregister/");
	path_add_escaped(url, sizeof(url), body != NULL ? "" : id);
	options.method = "PUT";
	options.url = url;
	options.body = body != NULL ? body : "";
	options.timeout_ms = (int) line->config->retry_timeout_ms;
	options.done = agent_answered;
	options.context = service;
	http_cancel(service->request);
	service->request = http_start(line->http, &options);
	free(body);
}

/* The service stays: the node's other home goes on with it. */
void
consul_service_free(ConsulService *service)
{
	json_decref(service->member);
	json_decref(service->told);
}
