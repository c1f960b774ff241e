/*-------------------------------------------------------------------------
 *
 * test_hba_members.c
 *      Lines of pg_hba.conf that follow the nodes of the cluster.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "config/hba_members.h"

static void
expect_lines(const char *json, const char *line, const char *expected)
{
	json_t *document = json_loads(json, 0, NULL);
	char *text = NULL;
	size_t length = 0;
	FILE *out = open_memstream(&text, &length);

	assert_non_null(document);
	hba_write_line(out, line, document);
	fclose(out);
	assert_string_equal(text, expected);
	free(text);
	json_decref(document);
}

static void
test_one_line_for_each_member(void **state)
{
	(void) state;
	expect_lines("{\"members\": [\"10.0.0.1\", \"10.0.0.2:2400\", \"fd00::3\", \"[fd00::4]:2400\", "
				 "\"db5\"]}",
				 "hostssl all all {members} md5",
				 "hostssl all all 10.0.0.1/32 md5\n"
				 "hostssl all all 10.0.0.2/32 md5\n"
				 "hostssl all all fd00::3/128 md5\n"
				 "hostssl all all fd00::4/128 md5\n"
				 "hostssl all all db5 md5\n");
}

static void
test_other_lines_are_unchanged(void **state)
{
	const char *members = "{\"members\": [\"db1\", \"db2\"]}";

	(void) state;
	expect_lines(members, "host all all members md5", "host all all members md5\n");
	expect_lines(members, "local all all peer # {members}", "local all all peer # {members}\n");
	expect_lines("{}", "host all all {members} md5", "host all all {members} md5\n");
}

#define LIST \
	"\"node_list\": {\"nodes\": [{\"host\": \"10.0.0.1\"}, {\"host\": \"fd00::3\"}], " \
	"\"first_hosts\": [\"10.0.0.1\", \"db2\"]}"

static void
test_list_of_nodes_overrides_members(void **state)
{
	(void) state;
	expect_lines("{\"members\": [\"10.0.0.1\", \"db2\"], " LIST "}", "host all all {members} md5",
				 "host all all 10.0.0.1/32 md5\nhost all all fd00::3/128 md5\n");
}

static void
test_lines_for_all_first_hosts_follow_the_list(void **state)
{
	const char *document =
		"{" LIST ", \"postgresql\": {\"pg_hba\": [\"host all rep 10.0.0.1/32 md5\", "
		"\"host all rep db2   md5\", \"host all app 10.0.0.1/32 trust\", \"host all app db2 md5\", "
		"\"host all rep db22 md5\"]}}";

	(void) state;
	expect_lines(document, "host all rep 10.0.0.1/32 md5",
				 "host all rep 10.0.0.1/32 md5\nhost all rep fd00::3/128 md5\n");
	expect_lines(document, "host all rep db2   md5", "");
	/* what only one of them may do is not extended to others */
	expect_lines(document, "host all app 10.0.0.1/32 trust", "host all app 10.0.0.1/32 trust\n");
	expect_lines(document, "host all app db2 md5", "host all app db2 md5\n");
	expect_lines(document, "host all rep db22 md5", "host all rep db22 md5\n");
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_one_line_for_each_member),
		cmocka_unit_test(test_other_lines_are_unchanged),
		cmocka_unit_test(test_list_of_nodes_overrides_members),
		cmocka_unit_test(test_lines_for_all_first_hosts_follow_the_list),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
