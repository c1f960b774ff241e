/*-------------------------------------------------------------------------
 *
 * access.c
 *      Who may make calls that change something (patroni/api.py, check_access()).
 *
 * Three locks, each of which may be configured: the address from where a call
 * comes, a client certificate, a password.  Those that are must all be opened.
 * Closed by default: where none is configured nobody may, and Patroni would let
 * everybody.  The time that a comparison takes does not depend on how much of
 * the password was right.
 *-------------------------------------------------------------------------
 */
#include "rest/access.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/ascii.h"
#include "config/config_internal.h"
#include "config/rotation.h"
#include "dcs/base64.h"
#include "rest/rest_internal.h"
#include "rest/tls.h"

#define SCHEME "Basic "

/* The base64 text of "username:password", malloc'ed; NULL: not configured, or no memory. */
static char *
wanted_credentials(const Settings *settings, const char *setting, bool *is_configured)
{
	const json_t *authentication =
		json_object_get(json_object_get(settings->document, "restapi"), "authentication");
	const char *username = json_string_value(json_object_get(authentication, "username"));
	const char *password = json_string_value(document_get(settings->document, setting));
	size_t size;
	char *plain;
	char *text;

	*is_configured =
		username != NULL && password != NULL && username[0] != '\0' && password[0] != '\0';
	if (!*is_configured)
		return NULL;
	size = strlen(username) + strlen(password) + 2;
	plain = malloc(size);
	if (plain == NULL)
		return NULL;
	snprintf(plain, size, "%s:%s", username, password);
	text = base64_encode(plain, size - 1);
	explicit_bzero(plain, size);
	free(plain);
	return text;
}

/* Looks at all of "given", however early the difference is. */
static bool
is_equal(const char *given, const char *wanted)
{
	size_t given_length = strlen(given);
	size_t wanted_length = strlen(wanted);
	volatile unsigned char difference = given_length != wanted_length;

	for (size_t i = 0; i < given_length; i++)
		difference |=
			(unsigned char) (given[i] ^ wanted[wanted_length == 0 ? 0 : i % wanted_length]);
	return difference == 0;
}

static bool
invites_other_sites(const Settings *settings)
{
	static const char header[] = "Access-Control-Allow-Origin";

	return json_object_get(restapi_setting(settings, "http_extra_headers"), header) != NULL ||
		json_object_get(restapi_setting(settings, "https_extra_headers"), header) != NULL;
}

/* Does the request have the password of that setting? */
static bool
knows_password(const Settings *settings, const char *setting, const ServerRequest *request,
			   bool *is_configured)
{
	char *wanted = wanted_credentials(settings, setting, is_configured);
	bool knows = wanted != NULL && request->has_authorization &&
				 ascii_is_same_part(request->authorization, SCHEME, strlen(SCHEME)) &&
				 is_equal(request->authorization + strlen(SCHEME), wanted);

	secret_free(wanted);
	return knows;
}

/* 0, or the status: is the password right, if there is one?  During a rotation there are two. */
static int
password_code(const Settings *settings, const ServerRequest *request, bool *is_configured,
			  const char **text)
{
	bool is_rotating;
	bool is_allowed =
		knows_password(settings, "restapi.authentication.password", request, is_configured) ||
		knows_password(settings, ROTATION_SECTION ".restapi.password", request, &is_rotating);

	*text = request->has_authorization ? "not authenticated" : "no auth header received";
	return is_allowed || !*is_configured ? 0 : 401;
}

/*
 * May this request change something?  Returns 0, or the status and the text to
 * refuse it with, in Patroni's order.  What members ask each other (POST
 * /failsafe) needs no lock, as they may have no password, and need not be among
 * the members that the store showed last.
 */
int
access_code(const Settings *settings, const Allowlist *list, const ClusterView *view,
			const ServerRequest *request, bool is_of_members, const char **text)
{
	bool has_password = false;
	bool asks_certificate = tls_asks_for_certificate(settings);
	int code;

	if (settings == NULL)
	{
		*text = "there is no configuration yet";
		return 403;
	}
	/* a browser lends its address, certificate and password to any page */
	*text = "access is denied to pages of other sites";
	if (request->is_cross_site && !invites_other_sites(settings))
		return 403;
	*text = "Access is denied";
	if ((!is_of_members || allowlist_has_entries(list)) &&
		!allowlist_allows(list, view, (const struct sockaddr *) &request->from))
		return 403;
	*text = "client certificate required";
	if (asks_certificate && !request->has_certificate)
		return 403;
	code = password_code(settings, request, &has_password, text);
	if (code == 0 && !is_of_members && !has_password && !asks_certificate && !allowlist_is_used(list))
	{
		*text = "access is denied: this request needs restapi.authentication "
				"(username and password), restapi.allowlist or restapi.verify_client in the "
				"configuration of this member";
		return 403;
	}
	return code;
}

/* Is any access control configured?  Without one, access_code() refuses all changes. */
bool
access_is_controlled(const Settings *settings)
{
	bool has_password;
	bool has_members = false;

	free(wanted_credentials(settings, "restapi.authentication.password", &has_password));
	return has_password || tls_asks_for_certificate(settings) ||
		   json_array_size(restapi_setting(settings, "allowlist")) > 0 ||
		   (value_to_bool(restapi_setting(settings, "allowlist_include_members"), &has_members) &&
			has_members);
}
