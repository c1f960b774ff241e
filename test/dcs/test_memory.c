/*-------------------------------------------------------------------------
 *
 * test_memory.c
 *      The contract of dcs.h on a store without transactions, where no session ends
 *      by itself.  In virtual time.
 *-------------------------------------------------------------------------
 */
#include <poll.h>
#include <time.h>

#include "dcs/contract.h"
#include "dcs/memory_wire.h"

static int64_t now_us = 1000000;

int
clock_gettime(clockid_t clock, struct timespec *ts)
{
	(void) clock;
	ts->tv_sec = now_us / 1000000;
	ts->tv_nsec = now_us % 1000000 * 1000;
	return 0;
}

/* Nothing else than time passes. */
int
poll(struct pollfd *fds, nfds_t n_fds, int timeout_ms)
{
	(void) fds;
	(void) n_fds;
	now_us += (int64_t) timeout_ms * 1000 + 50;
	return 0;
}

static bool
store_put(const char *key, const char *value)
{
	return memory_write(key, value, NULL) != 0;
}

static bool
store_delete(const char *key)
{
	return memory_write(key, NULL, NULL) != 0;
}

static bool
store_holds(const char *key, const char *value)
{
	const MemoryKey *found = memory_find(key);

	return found != NULL && strcmp(found->last->value, value) == 0;
}

/* The cache still has the member key of a store that is gone, with a higher version than any. */
static void
test_emptied_store(void)
{
	int n_sessions = memory.n_sessions;

	memory_reset();
	memory.n_sessions = n_sessions;
	ok(cluster_find_member(view_of(&nodes[0]), "a") != NULL &&
		   request(&nodes[0], DCS_PUT_MEMBER, "a", "{}", 0, 0) == DCS_DONE &&
		   store_holds("members/a", "{}"),
	   "a member key that an emptied store lacks is not another node's");
}

int
main(void)
{
	const char *const host = "memory";
	DcsConfig config;

	configure(&config, &host, 1);
	test_contract(&config, false);
	test_emptied_store();
	close_nodes();
	memory_reset();
	printf("1..%d\n", n_tests);
	return n_failed > 0;
}
