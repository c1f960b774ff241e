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
	Voter voters[OWN_STORE_VOTERS_MAX]; /* in the same order on all nodes */
	int self;							/* -1: this node is none of them */
	Voter bound;						/* where it listens */
	char data_dir[SETTINGS_PATH_MAX];
	char password[256];
	int heartbeat_ms;
	int election_ms;
} OwnStore;

extern bool own_store_settings(OwnStore *store, const LocalConfig *local,
							   ConfigProblems *problems) MUST_CHECK;

#endif /* PATRONI_CONFIG_OWN_STORE_H */
