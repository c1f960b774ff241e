/*-------------------------------------------------------------------------
 *
 * test_s3_role.c
 *      The keys of a role, from an imitation of AWS's services on the loopback address.
 *
 * pgBackRest is not run, because the addresses at which it asks for them are fixed.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <fnmatch.h>
#include <netinet/in.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/file.h"
#include "base/remove_tree.h"
#include "cluster/text.h"
#include "ctl/backup/s3_role.h"
#include "postgres/backup/pgbackrest.h"

#define SESSION "PUT /latest/api/token *-ttl-seconds: *\r\n\r\n"
#define ROLES	"GET /latest/meta-data/iam/security-credentials"
#define KEYS	"{\"AccessKeyId\": \"I\", \"SecretAccessKey\": \"S\", \"Token\": \"T\"}"

typedef struct Exchange
{
	const char *pattern; /* of the whole request */
	int status;
	const char *body;
} Exchange;

static char directory[] = "/tmp/test_s3_role.XXXXXX";
static Error error;

static void
respond(int fd, const Exchange *exchange)
{
	char request[4096] = "";

	for (size_t i = 0; fnmatch(exchange->pattern, request, 0) != 0; i++)
		if (i + 1 == sizeof(request) || read(fd, request + i, 1) != 1)
			_exit(1);
	dprintf(fd, "HTTP/1.0 %d X\r\n\r\n%s", exchange->status, exchange->body);
	close(fd);
}

/* Returns the URL of a child process that expects these requests. */
static const char *
serve(const Exchange *exchanges, int count)
{
	static char url[64];
	struct sockaddr_in address = { .sin_family = AF_INET,
								   .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t length = sizeof(address);
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(bind(fd, (struct sockaddr *) &address, length), 0);
	assert_int_equal(listen(fd, 1), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *) &address, &length), 0);
	if (fork() == 0)
	{
		alarm(120);
		for (int i = 0; i < count; i++)
			respond(accept(fd, NULL, NULL), &exchanges[i]);
		_exit(0);
	}
	close(fd);
	snprintf(url, sizeof(url), "http://127.0.0.1:%d", ntohs(address.sin_port));
	return url;
}

/* "expected" is a part of the keys or of the error. */
static void
check(json_t *keys, const char *expected)
{
	char text[64];
	int status = -1;

	(void) wait(&status);
	assert_int_equal(status, 0);
	snprintf(text, sizeof(text), "%s %s %s", text_of(keys, "id"), text_of(keys, "secret"),
			 text_of(keys, "token"));
	assert_non_null(strstr(keys != NULL ? text : error.message, expected));
	json_decref(keys);
}

static void
instance_roles(void **state)
{
	const Exchange second[] = { { SESSION, 200, "s" },
								{ ROLES " *metadata-token: s\r\n\r\n", 200, "db" },
								{ ROLES "/db *metadata-token: s\r\n\r\n", 200, KEYS } };
	const Exchange first[] = { { SESSION, 403, "" }, { ROLES "/named *\r\n\r\n", 200, KEYS } };
	const Exchange none[] = { { SESSION, 200, "s" }, { ROLES " *\r\n\r\n", 404, "" } };
	const Exchange empty[] = { { SESSION, 200, "s" }, { ROLES "/db *\r\n\r\n", 200, "{}" } };

	(void) state;
	check(s3_role_of_instance(serve(second, 3), "", &error), "I S T");
	check(s3_role_of_instance(serve(first, 2), "named", &error), "I S T");
	check(s3_role_of_instance(serve(none, 2), "", &error), "HTTP status 404");
	check(s3_role_of_instance(serve(empty, 2), "db", &error), "no valid keys");
}

static void
web_identity(void **state)
{
	Exchange exchange = {
		"POST / *Action=AssumeRoleWithWebIdentity&*&RoleArn=a%3Ab&WebIdentityToken=x%2By", 200,
		"<SessionToken>T</SessionToken><AccessKeyId>I</AccessKeyId>"
		"<SecretAccessKey>S</SecretAccessKey>"
	};
	char path[PATH_MAX];

	(void) state;
	snprintf(path, sizeof(path), "%s/token", directory);
	assert_true(file_replace(path, "x+y\n", 4, 0600, &error));
	setenv("AWS_ROLE_ARN", "a:b", 1);
	setenv("AWS_WEB_IDENTITY_TOKEN_FILE", path, 1);
	check(s3_role_of_web_identity(serve(&exchange, 1), &error), "I S T");
	exchange.body = "<AccessKeyId>I</AccessKeyId>";
	check(s3_role_of_web_identity(serve(&exchange, 1), &error), "no valid keys");
}

static void
configuration_has_no_key(void **state)
{
	static Settings settings = { .scope = "demo" };
	char path[PATH_MAX];
	size_t length;
	char *text;

	(void) state;
	settings.document = json_pack("{s:{s:s}}", "backup", "repository",
								  "s3://b/p?endpoint=h&region=r&key_type=auto&kms_key_id=alias/k");
	snprintf(settings.pgpass, sizeof(settings.pgpass), "%s/pgpass", directory);
	snprintf(settings.data_dir, sizeof(settings.data_dir), "%s/data", directory);
	assert_true(pgbackrest_configure(&settings, &error));
	text = file_read(backup_path(&settings, BACKUP_CONF, path), 65536, &length);
	assert_non_null(strstr(text, "\nrepo1-s3-key-type=auto\nrepo1-s3-kms-key-id=alias/k\n"));
	assert_null(strstr(text, "repo1-s3-key="));
	free(text);
	json_decref(settings.document);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(instance_roles),
		cmocka_unit_test(web_identity),
		cmocka_unit_test(configuration_has_no_key),
	};
	const struct passwd *owner = getuid() == 0 ? getpwnam("postgres") : NULL;
	int failed;

	if (mkdtemp(directory) == NULL ||
		(owner != NULL && chown(directory, owner->pw_uid, owner->pw_gid) != 0))
		return 1;
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	return remove_tree(directory, &error) ? failed : 1;
}
