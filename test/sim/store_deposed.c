/*-------------------------------------------------------------------------
 *
 * store_deposed.c
 *      A member of the store that led it, whose disk hangs, and who has not
 *      heard that another one leads.
 *
 * Etcd before 3.4.31 and 3.5.13: it extends leases in its memory, which its
 * successor lets run out, and says so in the term in which it led.  Its watches
 * stand and are silent, and it answers no write.  In half of the cases it answers
 * linearizable reads with the keys that it had, as etcd before 3.4.42, 3.5.28 and
 * 3.6.9 may after a pause; a real server does so only for a moment.
 *
 * What is simplified: some homes ask it, the others its successor; one that
 * gets no answer goes to the successor and stays there.  When the disk goes on,
 * such a member may revoke leases that were renewed with the successor since.
 * That is a fault of its own: sim_store_revoke().
 *-------------------------------------------------------------------------
 */
#include <string.h>

#include "sim/store.h"

#define REMEMBERED_MAX 512

typedef struct Remembered
{
	char session[SIM_SESSION_MAX];
	int64_t ttl_us;
} Remembered;

static Remembered remembered[REMEMBERED_MAX];
static int n_remembered;
static bool answers_reads;
static bool is_asked[SIM_NODES_MAX][2]; /* by this home of this node */

/* The member is deposed now, and knows no lease yet.  Most homes ask it. */
void
sim_deposed_begin(void)
{
	n_remembered = 0;
	answers_reads = sim_chance(500);
	for (int node = 0; node < SIM_NODES_MAX; node++)
		for (int home = 0; home < 2; home++)
			is_asked[node][home] = sim_chance(700);
}

/* One of the leases that it knows. */
void
sim_deposed_remember(const char *session, int64_t ttl_us)
{
	if (n_remembered == REMEMBERED_MAX)
		return;
	memcpy(remembered[n_remembered].session, session, SIM_SESSION_MAX);
	remembered[n_remembered++].ttl_us = ttl_us;
}

/* For how long it says to have extended a lease; 0: it knows none of that name. */
int64_t
sim_deposed_extends_us(const char *session)
{
	for (int i = 0; i < n_remembered; i++)
		if (strcmp(remembered[i].session, session) == 0)
			return remembered[i].ttl_us;
	return 0;
}

/* Does it answer this request with old keys? */
bool
sim_deposed_answers_read(const WireRequest *wire)
{
	return answers_reads && wire->n_writes == 0 &&
		   (wire->kind == WIRE_LOAD || wire->kind == WIRE_LOOK || wire->kind == WIRE_READ);
}

/* Does this home ask the deposed member? */
bool
sim_deposed_is_asked(int node, HaHome home)
{
	return sim.store_faults[sim.site].has_deposed && is_asked[node][home];
}

/* It does so no more: there was no answer. */
void
sim_deposed_leave(int node, HaHome home)
{
	is_asked[node][home] = false;
}
