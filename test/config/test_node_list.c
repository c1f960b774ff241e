/*-------------------------------------------------------------------------
 *
 * test_node_list.c
 *      A node's copy of the list of nodes, and what it changes in the configuration.
 *-------------------------------------------------------------------------
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/file.h"
#include "cluster/text.h"
#include "config/node_list.h"
#include "config/own_store.h"

/* This host is a node without a vote, and none of "members" is left. */
#define LIST(serial, host) \
	"{\"serial\": " #serial ", \"removed\": [], \"nodes\": [" \
	"{\"name\": \"a\", \"host\": \"" host "\", \"port\": 2390, \"votes\": true}," \
	"{\"name\": \"here\", \"host\": \"127.0.0.1\", \"port\": 2390}]}"

static char directory[] = "/tmp/test_node_list.XXXXXX";
static char path[64];
static OwnStore store;
static json_t *document;
static int n_warnings;

static void
read_configuration(const char *members)
{
	char *environment[] = { NULL };
	LocalConfig *local = NULL;
	ConfigProblems problems;
	char text[200];

	snprintf(text, sizeof(text), "scope: s\nmembers: [%s]\nraft: {password: long-enough-secret}\n",
			 members);
	assert_true(file_replace(path, text, strlen(text), 0600, NULL));
	config_problems_init(&problems);
	assert_true(local_config_read(&local, path, environment, &problems));
	assert_true(own_store_settings(&store, local, &problems));
	n_warnings = problems.count;
	json_decref(document);
	document = json_deep_copy(local_config_document(local));
	local_config_free(local);
	config_problems_free(&problems);
}

static void
save(const char *text)
{
	json_t *list = node_list_parse(text);
	Error error;

	assert_true(node_list_save(list, document, path, &error));
	json_decref(list);
}

static void
newest_copy_overrides_members(void **state)
{
	char other[80];

	(void) state;
	assert_non_null(mkdtemp(directory));
	snprintf(path, sizeof(path), "%s/unit-test.yml", directory);
	unsetenv("STATE_DIRECTORY");
	read_configuration("db1.invalid");
	assert_int_equal(store.self, -1);

	save(LIST(2, "db2.invalid"));
	read_configuration("db1.invalid");
	assert_int_equal(store.n_voters, 1);
	assert_string_equal(store.voters[0].peer, "db2.invalid:2390");
	assert_string_equal(store.voters[store.self].peer, "127.0.0.1:2390");
	assert_false(own_store_votes(&store));
	assert_string_equal(text_of(document, "name"), "here");

	snprintf(other, sizeof(other), "%s/state.XXXXXX", directory);
	assert_non_null(mkdtemp(other));
	setenv("STATE_DIRECTORY", other, 1);
	save(LIST(1, "db3.invalid"));
	read_configuration("db1.invalid");
	assert_string_equal(store.voters[0].host, "db2.invalid");
	save(LIST(3, "db4.invalid"));
	read_configuration("db1.invalid");
	assert_string_equal(store.voters[0].host, "db4.invalid");

	/* an edit of "members" wins */
	read_configuration("db9.invalid");
	assert_string_equal(store.voters[0].host, "db9.invalid");

	node_list_remove_copies(path);
	assert_int_equal(rmdir(other), 0);
	snprintf(other, sizeof(other), "%s/unit-test.nodes", directory);
	assert_true(file_replace(other, "{\"li", 4, 0600, NULL));
	read_configuration("db1.invalid");
	assert_int_equal(n_warnings, 1);
	assert_string_equal(store.voters[0].host, "db1.invalid");
	assert_int_equal(unlink(other) + unlink(path) + rmdir(directory), 0);
}

static void
invalid_list_is_rejected(void **state)
{
	(void) state;
	assert_null(node_list_parse(NULL));
	assert_null(node_list_parse("{\"serial\": 1}"));
	assert_null(node_list_parse(LIST(1, "all")));
	assert_null(node_list_parse(LIST(1, "10.0.0.1 trust #")));
	assert_null(node_list_parse("{\"serial\": 1, \"removed\": [], \"nodes\": [{\"name\": \"a\", "
								"\"host\": \"a\", \"votes\": true}]}"));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(newest_copy_overrides_members),
		cmocka_unit_test(invalid_list_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
