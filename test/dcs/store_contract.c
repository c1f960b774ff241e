/*-------------------------------------------------------------------------
 *
 * store_contract.c
 *      The contract of dcs.h against the store that a configuration file names, as "a" and "b".
 *
 * For t/lib/StoreTests.pm, which reaches behind the back of dcs.h when it is asked by a
 * line that begins with "?", and answers 0 or 1.  With the second argument "keys", it tests only
 * that any key can be stored.
 *-------------------------------------------------------------------------
 */
#include <inttypes.h>
#include <unistd.h>

#include "base/hash.h"
#include "contract.h"

static bool
ask(const char *verb, const char *key, const char *value)
{
	char answer[8];

	printf("? %s %s %s\n", verb, key, value);
	fflush(stdout);
	return fgets(answer, sizeof(answer), stdin) != NULL && answer[0] == '1';
}

static bool
store_put(const char *key, const char *value)
{
	return ask("put", key, value);
}

static bool
store_delete(const char *key)
{
	return ask("delete", key, "");
}

static bool
store_holds(const char *key, const char *value)
{
	return ask("holds", key, value);
}

/*
 * Both homes of a node have its session.  One knows it from the pod, has not heard yet that the
 * other has made it the leader's, and renews it.  Others time a leader by the leader's object alone.
 */
static void
test_renewal_behind(void)
{
	Node *a = &nodes[0];
	char under[CLUSTER_SESSION_MAX + 20];

	snprintf(under, sizeof(under), "%s %" PRIx64, dcs_session(a->dcs), hash_text("then"));
	/* the watch is by labels */
	ok(store_delete("label:application") && store_put("acquireTime", "then") &&
		   store_put("renewTime", "then") && store_put("patroni-bgw.session", under) &&
		   store_put("leader", "a"),
	   "the leader's object is as the other home would write it");
	ok(!view_of(a)->has_leader && request(a, DCS_RENEW, NULL, NULL, 0, 0) == DCS_DONE &&
		   !a->reply.session_lost && !store_holds("renewTime", "then"),
	   "a home whose watch is behind renews where the others look");
}

int
main(int argc, char **argv)
{
	static Settings settings;
	static DcsConfig config;
	ConfigProblems problems;
	LocalConfig *local;

	config_problems_init(&problems);
	if (argc < 2 || !local_config_read(&local, argv[1], environ, &problems) ||
		!settings_merge(&settings, local, NULL, &problems))
		return 2;
	(void) configure;
	dcs_config_from_settings(&config, &settings);
	config.loop_wait_ms = 1000;
	if (argc > 2)
		test_any_key(&config);
	else
		test_contract(&config, strcmp(config.driver, "etcd") != 0 &&
								   strcmp(config.driver, "kubernetes") != 0);
	if (argc == 2 && strcmp(config.driver, "kubernetes") == 0)
		test_renewal_behind();
	close_nodes();
	local_config_free(local);
	config_problems_free(&problems);
	return n_failed > 0;
}
