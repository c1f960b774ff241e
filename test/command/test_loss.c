/*-------------------------------------------------------------------------
 *
 * test_loss.c
 *      Which manual failovers may lose commits or a slot, and which certainly do not.
 *-------------------------------------------------------------------------
 */
#include "command/loss.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define QUORUM "'sync':{'leader':'a','sync_standby':'b,c','quorum':1}"
#define ONLY_C "'sync':{'leader':'a','sync_standby':'c'}"

#define AT(name, lsn) "'" name "':{'timeline':1,'xlog':{'received_location':" #lsn "}}"
#define PRIMARY		  "'a':{'state':'running','timeline':1,'xlog':{'location':900}}"

/* The candidate is "b".  The keys of the members "a", "b" and "c" have no position. */
static const struct
{
	bool is_synchronous;
	const char *keys;
	const char *statuses;
	const char *loss; /* a part of the text; NULL = there is none */
} cases[] = {
	{ true, "{" QUORUM "}", "{" AT("b", 500) "," AT("c", 500) "}", NULL },
	{ true, "{" QUORUM "}", "{" AT("b", 500) "}", "another synchronous member" },
	{ true, "{" QUORUM "}", "{" AT("b", 500) "," AT("c", 600) "}", "c has reported WAL" },
	{ true, "{'leader':'a'," QUORUM "}", "{" PRIMARY "," AT("b", 500) "}", NULL },
	{ true, "{'leader':'a'," QUORUM "}", "{" AT("b", 500) "}", "another synchronous member" },
	{ true, "{'leader':'a'," ONLY_C "}", "{" PRIMARY "," AT("b", 900) "}", "not a synchronous" },
	{ true, "{" ONLY_C "}", "{" AT("b", 500) "}", "not a synchronous" },
	{ true, "{" ONLY_C "}", "{" AT("b", 500) "," AT("c", 500) "}", NULL },
	/* WAL that no synchronous standby has contains no acknowledged commit */
	{ true, "{'status':{'optime':600},'sync':{'leader':'a','sync_standby':'b'}}",
	  "{" AT("b", 500) "}", NULL },
	{ false, "{'status':{'optime':500}}", "{" AT("b", 500) "}", NULL },
	{ false, "{'status':{'optime':600}}", "{" AT("b", 500) "}", "at least 100 bytes" },
	{ false, "{'status':{'optime':600}}", "{}", "reports no WAL position" },
	{ false, "{'leader':'a','status':{'optime':600}}", "{" PRIMARY "," AT("b", 500) "}", NULL },
	{ false, "{'leader':'a','status':{'optime':600}}", "{" AT("b", 500) "}", "at least 100 bytes" },
	{ false, "{'history':[[1,400,'']]}", "{" AT("b", 500) "}", "commits of timeline 2" },
};

/* JSON with single quotes; a new reference. */
static json_t *
parse(const char *text)
{
	char *copy = strdup(text);
	json_t *json;

	for (char *c = strchr(copy, '\''); c != NULL; c = strchr(c, '\''))
		*c = '"';
	json = json_loads(copy, 0, NULL);
	free(copy);
	assert_non_null(json);
	return json;
}

static void
load_view(ClusterView *view, const char *text)
{
	json_auto_t *keys = parse(text);
	const char *name;
	json_t *value;

	json_object_update_new(keys, parse("{'members/a':{'state':'running'},"
									   "'members/b':{'state':'running'},"
									   "'members/c':{'state':'running'}}"));
	cluster_view_init(view);
	json_object_foreach(keys, name, value)
	{
		char *dump = json_dumps(value, 0);
		ClusterKey key = { .name = name,
						   .value = dump != NULL ? dump : json_string_value(value),
						   .session = "",
						   .version = 1 };

		cluster_view_apply(view, &key);
		free(dump);
	}
}

static void
test_commits(void **state)
{
	(void) state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
	{
		json_auto_t *statuses = parse(cases[i].statuses);
		ClusterView view;
		LossFacts facts = { .view = &view,
							.candidate = "b",
							.is_synchronous = cases[i].is_synchronous,
							.statuses = statuses };
		char text[LOSS_TEXT_MAX];

		load_view(&view, cases[i].keys);
		if (loss_of_failover(&facts, text) != (cases[i].loss != NULL) ||
			(cases[i].loss != NULL && strstr(text, cases[i].loss) == NULL))
			fail_msg("case %zu: \"%s\"", i, text);
		facts.is_standby_cluster = true;
		assert_false(loss_of_failover(&facts, text));
		cluster_view_free(&view);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_commits),
	};

	return cmocka_run_group_tests_name("loss", tests, NULL, NULL);
}
