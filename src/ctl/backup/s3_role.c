/*-------------------------------------------------------------------------
 *
 * s3_role.c
 *      Temporary keys for S3, from the role of an instance or a pod.
 *
 * pgBackRest obtains its own.  These are for repository_put.c, and come from the services that
 * pgBackRest asks for the key types "auto" and "web-id" (its storage/s3/storage.c).
 *-------------------------------------------------------------------------
 */
#include "ctl/backup/s3_role.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include <curl/curl.h>

#include "base/file.h"
#include "cluster/text.h"
#include "config/backup_settings.h"
#include "config/seal.h"

#define TIMEOUT_S	   10L
#define TOKEN_FILE_MAX 65536
#define ROLES_PATH	   "/latest/meta-data/iam/security-credentials"

/* Steals the reference to "url".  "header" and "form" may be NULL.  The result is for secret_free(). */
static char *
request(const char *method, json_t *url, const char *header, const char *form, Error *error)
{
	struct curl_slist *headers = header != NULL ? curl_slist_append(NULL, header) : NULL;
	CURLcode code = CURLE_OUT_OF_MEMORY;
	CURL *curl = curl_easy_init();
	char *body = NULL;
	size_t length;
	FILE *out = open_memstream(&body, &length);
	long status = 0;

	if (curl != NULL && out != NULL && url != NULL)
	{
		curl_easy_setopt(curl, CURLOPT_URL, json_string_value(url));
		curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, method);
		curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
		curl_easy_setopt(curl, CURLOPT_PROXY, "");
		curl_easy_setopt(curl, CURLOPT_TIMEOUT, TIMEOUT_S);
		curl_easy_setopt(curl, CURLOPT_WRITEDATA, out);
		if (form != NULL)
			curl_easy_setopt(curl, CURLOPT_POSTFIELDS, form);
		code = curl_easy_perform(curl);
		curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
	}
	if (out != NULL && fclose(out) != 0)
		code = CURLE_OUT_OF_MEMORY;
	curl_easy_cleanup(curl);
	curl_slist_free_all(headers);
	json_decref(url);
	if (code == CURLE_OK && status == 200)
		return body;
	if (code != CURLE_OK)
		error_set(error, "%s", curl_easy_strerror(code));
	else
		error_set(error, "HTTP status %ld", status);
	secret_free(body);
	return NULL;
}

/* Steals the reference.  The parts become headers of a request. */
static json_t *
checked(json_t *keys, Error *error)
{
	if (backup_value_is_plain(text_of(keys, "id")) &&
		backup_value_is_plain(text_of(keys, "secret")) &&
		backup_value_is_plain(text_of(keys, "token")))
		return keys;
	json_decref(keys);
	error_set(error, "the response has no valid keys");
	return NULL;
}

static json_t *
keys_of_role(const char *service_url, const char *role, const char *header, Error *error)
{
	char *body = request(
		"GET",
		json_sprintf("%s" ROLES_PATH "/%.*s", service_url, (int) strcspn(role, "\r\n"), role),
		header, NULL, error);
	json_t *reply;
	json_t *keys;

	if (body == NULL)
		return NULL;
	reply = json_loads(body, 0, NULL);
	keys = json_pack("{s:s, s:s, s:s}", "id", text_of(reply, "AccessKeyId"), "secret",
					 text_of(reply, "SecretAccessKey"), "token", text_of(reply, "Token"));
	json_decref(reply);
	secret_free(body);
	return checked(keys, error);
}

/* Ask the instance metadata service, whose version 1 has no session.  "role" may be "". */
json_t *
s3_role_of_instance(const char *service_url, const char *role, Error *error)
{
	char *session = request("PUT", json_sprintf("%s/latest/api/token", service_url),
							"x-aws-ec2-metadata-token-ttl-seconds: 60", "", error);
	json_t *header = session != NULL ? json_sprintf("x-aws-ec2-metadata-token: %s", session) : NULL;
	json_t *keys = NULL;
	char *listed = NULL;

	if (role[0] == '\0')
		role = listed = request("GET", json_sprintf("%s" ROLES_PATH, service_url),
								json_string_value(header), NULL, error);
	if (role != NULL)
		keys = keys_of_role(service_url, role, json_string_value(header), error);
	if (keys == NULL)
	{
		error_wrap(error, "could not get the keys of the instance's role from %s", service_url);
		error_hint(error, "Attach a role to every node.");
	}
	free(listed);
	json_decref(header);
	secret_free(session);
	return keys;
}

/* The text after an XML tag, as a new string or NULL.  Keys are Base64, and so have no entities. */
static json_t *
element(const char *xml, const char *tag)
{
	const char *text = strstr(xml, tag);

	if (text == NULL)
		return NULL;
	text += strlen(tag);
	return json_stringn(text, strcspn(text, "<"));
}

static char *
assume_role(const char *service_url, const char *role, const char *token, Error *error)
{
	char *role_encoded = curl_easy_escape(NULL, role, 0);
	char *token_encoded = curl_easy_escape(NULL, token, (int) strcspn(token, "\r\n"));
	char *body = NULL;
	char *form;

	if (role_encoded == NULL || token_encoded == NULL ||
		asprintf(&form,
				 "Action=AssumeRoleWithWebIdentity&Version=2011-06-15"
				 "&RoleSessionName=patroni_bgw&RoleArn=%s&WebIdentityToken=%s",
				 role_encoded, token_encoded) < 0)
		error_set(error, "out of memory");
	else
	{
		body = request("POST", json_string(service_url), NULL, form, error);
		secret_free(form);
	}
	curl_free(role_encoded);
	curl_free(token_encoded);
	return body;
}

/* Ask the Security Token Service, with the role and the token that the environment names. */
json_t *
s3_role_of_web_identity(const char *service_url, Error *error)
{
	const char *role = getenv("AWS_ROLE_ARN");
	const char *path = getenv("AWS_WEB_IDENTITY_TOKEN_FILE");
	json_t *keys = NULL;
	char *token = NULL;
	char *body = NULL;
	size_t length;

	if (role == NULL || path == NULL)
		error_set(error, "AWS_ROLE_ARN or AWS_WEB_IDENTITY_TOKEN_FILE is not set");
	else if ((token = file_read(path, TOKEN_FILE_MAX, &length)) == NULL)
		error_set(error, "could not read file \"%s\": %s", path, strerror(errno));
	else if ((body = assume_role(service_url, role, token, error)) != NULL)
		keys = checked(json_pack("{s:o?, s:o?, s:o?}", "id", element(body, "<AccessKeyId>"),
								 "secret", element(body, "<SecretAccessKey>"), "token",
								 element(body, "<SessionToken>")),
					   error);
	if (keys == NULL)
		error_wrap(error, "could not get the keys of the web identity from %s", service_url);
	secret_free(token);
	secret_free(body);
	return keys;
}
