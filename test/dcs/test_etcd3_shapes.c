/* Tests of src/dcs/etcd/etcd3_shapes.c: bodies byte for byte those of patroni/dcs/etcd3.py, errors. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "dcs/etcd/etcd3_internal.h"

#define PREFIX	"/service/batman/"
#define K		"\"L3NlcnZpY2UvYmF0bWFuL2xlYWRlcg==\""
#define LEASE	"7587870000000000001"

static void
body_is(char *body, const char *expected)
{
	assert_non_null(body);
	assert_string_equal(body, expected);
	free(body);
}

/* What is written if all checks hold; the texts are those of one key. */
static char *
body_write(int n_checks, const WireCheck *checks, int n_writes, const WireWrite *writes, bool answers_key)
{
	WireRequest request = {.kind = WIRE_WRITE, .n_checks = n_checks, .n_writes = n_writes};

	for (int i = 0; i < n_checks; i++)
		request.checks[i] = checks[i];
	for (int i = 0; i < n_writes; i++)
		request.writes[i] = writes[i];
	if (answers_key)
		request.reads[request.n_reads++] = "leader";
	return etcd3_body_write(PREFIX, &request);
}

static void
transactions(void **state)
{
	const WireWrite put = {.key = "leader", .value = "node1", .session = LEASE};
	const WireWrite put_for_ever = {.key = "leader", .value = "node1"};
	const WireWrite delete = {.key = "leader"};
	const WireWrite both[] = {put, {.key = "leader", .value = "{}"}};
	const WireCheck absent = {.test = WIRE_IS_ABSENT, .key = "leader"};
	const WireCheck version = {.test = WIRE_HAS_VERSION, .key = "leader", .version = 42};
	const WireCheck newest = {.test = WIRE_HAS_VERSION, .key = "leader", .version = 18446744073709551615ULL};
	const WireCheck unowned = {.test = WIRE_IS_UNDER, .key = "leader", .text = ""};
	const WireCheck acquire[] = {absent, {.test = WIRE_HAS_VERSION, .key = "leader"}, version,
	{.test = WIRE_IS_UNDER, .key = "leader", .text = "5"}};
	const WireCheck confirm[] = {{.test = WIRE_HAS_VALUE, .key = "leader", .text = "node1"}, version};
	const WireCheck release[] = {confirm[0], {.test = WIRE_IS_UNDER, .key = "leader", .text = LEASE},
	{.test = WIRE_IS_NO_NEWER, .key = "leader", .version = 41}};

	(void) state;
	body_is(body_write(1, &absent, 1, &put, false),
			"{\"compare\":[{\"target\":\"CREATE\",\"create_revision\":\"0\",\"key\":" K "}],"
			"\"success\":[{\"request_put\":{\"key\":" K ",\"value\":\"bm9kZTE=\",\"lease\":\"" LEASE "\"}}]}");
	/* two writes, of which the second belongs to no lease */
	body_is(body_write(4, acquire, 2, both, false),
			"{\"compare\":[{\"target\":\"CREATE\",\"create_revision\":\"0\",\"key\":" K "},"
			"{\"target\":\"MOD\",\"mod_revision\":\"0\",\"key\":" K "},"
			"{\"target\":\"MOD\",\"mod_revision\":\"42\",\"key\":" K "},"
			"{\"target\":\"LEASE\",\"lease\":\"5\",\"key\":" K "}],"
			"\"success\":[{\"request_put\":{\"key\":" K ",\"value\":\"bm9kZTE=\",\"lease\":\"" LEASE "\"}},"
			"{\"request_put\":{\"key\":" K ",\"value\":\"e30=\"}}]}");
	/* there is no "failure": an absent key is not made anew */
	body_is(body_write(2, confirm, 1, &put, false),
			"{\"compare\":[{\"key\":" K ",\"target\":\"VALUE\",\"value\":\"bm9kZTE=\"},"
			"{\"target\":\"MOD\",\"mod_revision\":\"42\",\"key\":" K "}],"
			"\"success\":[{\"request_put\":{\"key\":" K ",\"value\":\"bm9kZTE=\",\"lease\":\"" LEASE "\"}}]}");
	body_is(body_write(0, NULL, 1, &put, false),
			"{\"key\":" K ",\"value\":\"bm9kZTE=\",\"lease\":\"" LEASE "\"}");
	body_is(body_write(0, NULL, 1, &delete, false), "{\"key\":" K "}");
	body_is(body_write(1, &version, 1, &put_for_ever, false),
			"{\"compare\":[{\"target\":\"MOD\",\"mod_revision\":\"42\",\"key\":" K "}],"
			"\"success\":[{\"request_put\":{\"key\":" K ",\"value\":\"bm9kZTE=\"}}]}");
	body_is(body_write(1, &newest, 1, &delete, false),
			"{\"compare\":[{\"target\":\"MOD\",\"mod_revision\":\"18446744073709551615\",\"key\":" K "}],"
			"\"success\":[{\"request_delete_range\":{\"key\":" K "}}]}");
	body_is(body_write(3, release, 1, &delete, true),
			"{\"compare\":[{\"key\":" K ",\"target\":\"VALUE\",\"value\":\"bm9kZTE=\"},"
			"{\"target\":\"LEASE\",\"lease\":\"" LEASE "\",\"key\":" K "},"
			"{\"target\":\"CREATE\",\"result\":\"LESS\",\"create_revision\":\"42\",\"key\":" K "}],"
			"\"success\":[{\"request_delete_range\":{\"key\":" K "}}],"
			"\"failure\":[{\"request_range\":{\"key\":" K "}}]}");
	/* a key of ours, or one that is not there */
	body_is(body_write(1, &unowned, 1, &put, true),
			"{\"compare\":[{\"target\":\"LEASE\",\"lease\":\"0\",\"key\":" K "}],"
			"\"success\":[{\"request_put\":{\"key\":" K ",\"value\":\"bm9kZTE=\",\"lease\":\"" LEASE "\"}}],"
			"\"failure\":[{\"request_range\":{\"key\":" K "}}]}");
	assert_null(body_write(1, &absent, 1, &(WireWrite) {.key = "leader", .value = "x", .session = "\xff"}, false));
}

static void
bodies(void **state)
{
	WireRequest read = {.kind = WIRE_READ, .n_reads = 2, .reads = {"leader", ""}};

	(void) state;
	body_is(etcd3_body_range(PREFIX, true),
			"{\"key\":\"L3NlcnZpY2UvYmF0bWFuLw==\",\"range_end\":\"L3NlcnZpY2UvYmF0bWFuMA==\",\"serializable\":true}");
	body_is(etcd3_body_read(PREFIX, &read),
			"{\"success\":[{\"request_range\":{\"key\":" K "}},"
			"{\"request_range\":{\"key\":\"L3NlcnZpY2UvYmF0bWFuLw==\"}}]}");
	body_is(etcd3_body_look(PREFIX, &(WireRequest) {.kind = WIRE_LOOK}),
			"{\"success\":[{\"request_range\":{\"key\":" K "}},"
			"{\"request_range\":{\"key\":\"L3NlcnZpY2UvYmF0bWFuLw==\",\"range_end\":\"L3NlcnZpY2UvYmF0bWFuMA==\","
			"\"limit\":\"1\",\"sort_order\":\"DESCEND\",\"sort_target\":\"MOD\",\"keys_only\":true}}]}");
	body_is(etcd3_body_grant(30), "{\"TTL\":30}");
	body_is(etcd3_body_keepalive(LEASE), "{\"ID\":\"" LEASE "\"}");
	body_is(etcd3_body_watch(PREFIX, 8),
			"{\"create_request\":{\"key\":\"L3NlcnZpY2UvYmF0bWFuLw==\",\"range_end\":\"L3NlcnZpY2UvYmF0bWFuMA==\","
			"\"start_revision\":\"8\",\"filters\":[],\"progress_notify\":true}}");
	body_is(etcd3_body_authenticate("u", "p\""), "{\"name\":\"u\",\"password\":\"p\\\"\"}");
	assert_null(etcd3_body_authenticate("u", "\xff"));
}

static void
range_ends(void **state)
{
	char	   *end = etcd3_range_end("/service/batman/");

	(void) state;
	assert_string_equal(end, "/service/batman0");
	free(end);
	end = etcd3_range_end("a\xff\xff");
	assert_string_equal(end, "b");
	free(end);
	assert_null(etcd3_range_end("\xff"));
	assert_null(etcd3_range_end(""));
}

static void
prefixes(void **state)
{
	char		prefix[16];

	(void) state;
	assert_true(etcd3_prefix_of_version("3.3.0", prefix));
	assert_string_equal(prefix, "/v3beta");
	assert_true(etcd3_prefix_of_version("3.4.23", prefix));
	assert_string_equal(prefix, "/v3");
	assert_true(etcd3_prefix_of_version("3.6.1", prefix));
	assert_string_equal(prefix, "/v3");
	assert_false(etcd3_prefix_of_version("3.2.9", prefix));
	assert_false(etcd3_prefix_of_version("2.3", prefix));
	assert_false(etcd3_prefix_of_version("not_decided", prefix));
}

static void
errors(void **state)
{
	static const struct
	{
		int			status;
		const char *body;
		WireOutcome	error;
	}			cases[] =
	{
		{404, "{\"error\":\"etcdserver: requested lease not found\",\"code\":5}", WIRE_UNLEASED},
		{400, "{\"error\":\"etcdserver: user name is empty\",\"code\":3}", WIRE_NO_TOKEN},
		{400, "{\"error\":\"etcdserver: authentication failed, invalid user ID or password\",\"code\":3}", WIRE_NO_LOGIN},
		{400, "{\"error\":\"etcdserver: revision of auth store is old\",\"code\":3}", WIRE_NO_TOKEN},
		{403, "{\"error\":\"etcdserver: permission denied\",\"code\":7}", WIRE_REFUSED},
		{412, "{\"error\":\"etcdserver: authentication is not enabled\",\"code\":9}", WIRE_NO_USERS},
		{401, "{\"Error\":\"etcdserver: invalid auth token\",\"Code\":16}", WIRE_NO_TOKEN},
		{200, "{\"error\":{\"grpc_code\":11,\"http_code\":400,\"message\":\"etcdserver: mvcc: required revision has been compacted\"}}", WIRE_LOST},
		{504, "{\"error\":\"context deadline exceeded\",\"code\":4}", WIRE_UNAVAILABLE},
		{503, "{\"error\":\"etcdserver: request timed out\",\"code\":14}", WIRE_UNAVAILABLE},
		{500, "{\"error\":\"etcdserver: not a primary lessor\",\"code\":2}", WIRE_UNAVAILABLE},
		{500, "{\"error\":\"something new\",\"code\":2}", WIRE_UNAVAILABLE},
		{412, "{\"error\":\"something new\",\"code\":9}", WIRE_BUSY},
		{429, "{\"error\":\"etcdserver: mvcc: database space exceeded\",\"code\":8}", WIRE_FULL},
		{400, "{\"error\":\"etcdserver: key is not provided\",\"code\":3}", WIRE_REFUSED},
		{404, NULL, WIRE_STRANGE},
		{502, NULL, WIRE_UNAVAILABLE},
	};
	size_t		i;

	(void) state;
	for (i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		json_t	   *json = cases[i].body != NULL ? json_loads(cases[i].body, 0, NULL) : NULL;
		char		message[64];

		assert_int_equal(etcd3_classify(cases[i].status, json, message, sizeof(message)), cases[i].error);
		assert_true(message[0] != '\0');
		json_decref(json);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(transactions),
		cmocka_unit_test(bodies),
		cmocka_unit_test(range_ends),
		cmocka_unit_test(prefixes),
		cmocka_unit_test(errors),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
