/*-------------------------------------------------------------------------
 *
 * own_store.h
 *      The settings of the store that a cluster runs itself.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_OWN_STORE_H
#define PATRONI_CONFIG_OWN_STORE_H

#include "config/settings.h"

#define OWN_STORE_VOTERS_MAX 9

/* The key that "patroni_ctl remove" leaves.  It permits initdb on nodes that have had data. */
#define STORE_REMOVED_KEY "removed"

/* One server of the store. */
typedef struct Voter
{
	char host[256];
	char peer[300];	  /* "host:port" at which the other servers reach it */
	char client[300]; /* and the members of the cluster */
} Voter;

typedef struct OwnStore
{
	int n_voters;
	Voter voters[OWN_STORE_VOTERS_MAX + 1]; /* in the same order on all nodes */

	/*
	 * -1: this node runs no patroni_store.  n_voters: it runs one, but the list of nodes gives it
	 * no vote; its entry follows those of the voters.
	 */
	int self;
	Voter bound; /* where it listens */
	char data_dir[SETTINGS_PATH_MAX];
	char password[256];
	int heartbeat_ms;
	int election_ms;
} OwnStore;

/* Is this node meant to vote? */
static inline bool
own_store_votes(const OwnStore *store)
{
	return store->self >= 0 && store->self < store->n_voters;
}

extern void own_store_prefer_pending(void);
extern void own_store_choose(json_t *document);
/* In "listen", it stands for this node's address in the list of nodes. */
#define OWN_HOST_WORD "{host}"

extern bool own_store_is_this_host(const char *host);
extern bool own_store_settings(OwnStore *store, const LocalConfig *local,
							   ConfigProblems *problems) MUST_CHECK;

#endif /* PATRONI_CONFIG_OWN_STORE_H */
