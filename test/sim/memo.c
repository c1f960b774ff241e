/*-------------------------------------------------------------------------
 *
 * memo.c
 *      Each text of a member key is parsed once, not once in every home.
 *
 * All homes of a cluster read the same keys; in reality each is a process of
 * its own.  The linker puts __wrap_member_read() where view.c calls
 * member_read() (--wrap in the Makefile).  What a text means depends on
 * nothing but the text, so runs do not depend on what was read before.
 * The same is done for the keys of the witness, in sites_view_read() (make/sim.mk).
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "cluster/cluster_internal.h"
#include "cluster/sites.h"
#include "sim/sim.h"

#define MEMO_SIZE	64
#define SITES_MEMO_SIZE	4

typedef struct Memo
{
	char	   *text;			/* NULL: not used yet */
	Member		member;			/* what it means */
} Memo;

static Memo memos[MEMO_SIZE];

extern bool __real_member_read(Member *member, const char *text);
extern bool __wrap_member_read(Member *member, const char *text);

static Memo *
find_memo(const char *text)
{
	return &memos[hash_text(text) % MEMO_SIZE];
}

static void
memo_read(Memo *memo, const char *text)
{
	free(memo->text);
	member_free(&memo->member);
	member_init(&memo->member);
	memo->text = strdup(text);
	if (memo->text == NULL || !__real_member_read(&memo->member, text))
		abort();
}

/* As member_read(), from memory if the text is known. */
bool
__wrap_member_read(Member *member, const char *text)
{
	Member		fresh;
	Memo	   *memo;

	if (text == NULL)
		return __real_member_read(member, text);
	memo = find_memo(text);
	if (memo->text == NULL || strcmp(memo->text, text) != 0)
		memo_read(memo, text);
	if (!member_copy(&fresh, &memo->member))
		return false;
	memcpy(fresh.name, member->name, sizeof(fresh.name));
	memcpy(fresh.session, member->session, sizeof(fresh.session));
	fresh.version = member->version;
	member_free(member);
	*member = fresh;
	return true;
}

extern void __real_sites_view_read(SitesView *sites, const ClusterView *witness);
extern void __wrap_sites_view_read(SitesView *sites, const ClusterView *witness);

/* As sites_view_read(), from memory if one of the last few calls had the same keys. */
void
__wrap_sites_view_read(SitesView *sites, const ClusterView *witness)
{
	static SitesView views[SITES_MEMO_SIZE];
	static uint64_t hashes[SITES_MEMO_SIZE];
	static int	newest;
	uint64_t	hash = 8 | witness->is_loaded | witness->is_incomplete << 1 | witness->has_leader << 2;
	int			at = 0;

	for (int i = 0; i < SITE_KEY_COUNT; i++)
		hash = sim_hash(sim_hash(hash + witness->sites_seen[i]) +
						(witness->sites_json[i] != NULL ? hash_text(witness->sites_json[i]) : 0));
	while (at < SITES_MEMO_SIZE && hashes[at] != hash)
		at++;
	if (at == SITES_MEMO_SIZE)
	{
		at = newest = (newest + 1) % SITES_MEMO_SIZE;
		hashes[at] = hash;
		__real_sites_view_read(&views[at], witness);
	}
	memcpy(sites, &views[at], sizeof(*sites));
}
