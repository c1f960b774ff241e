/*-------------------------------------------------------------------------
 *
 * keeper.h
 *      patroni_store: runs this node's server of the cluster's own store, an etcd.
 *
 * Invariants:
 *  (1) A server without data never takes the place that it had: it has forgotten whom it
 *      voted for and what it confirmed.  It is removed, and joins as a new one.
 *  (2) A store is founded only by the first of the voters, when all others say themselves
 *      that they have no data.  They join it in the same way.
 *  (3) Who joins has no vote until it has all data.
 *  (4) Data is put aside only while the others have a majority without it, and only when
 *      neither the disk nor the installed etcd explains why it does not start.
 *  (5) The data of a server that never had a vote does not replace data that was put aside.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_STORE_KEEPER_H
#define PATRONI_STORE_KEEPER_H

#include <sys/types.h>

#include "store/admin.h"

/* In the data directory, beside etcd's "member". */
#define AUTHORITY_FILE	 "ca.crt"
#define CERTIFICATE_FILE "node.crt"
#define KEY_FILE		 "node.key"

typedef struct Keeper
{
	StoreAdmin admin;
	char token[32]; /* of this run: nobody else has it */
	pid_t child;	/* etcd, or who answers in its place; 0 = none */
	bool is_stopping;
	char said[ERROR_TEXT_MAX];
} Keeper;

/* keeper.c */
extern bool keeper_run(Keeper *keeper, Error *error) MUST_CHECK;

/* child.c */
extern bool child_prepare(Keeper *keeper, Error *error) MUST_CHECK;
extern bool child_write_keys(Keeper *keeper, Error *error) MUST_CHECK;
extern bool child_etcd_version(Keeper *keeper, EtcdVersion *version, Error *error) MUST_CHECK;
extern bool child_start_lobby(Keeper *keeper, Error *error) MUST_CHECK;
extern bool child_start_etcd(Keeper *keeper, const json_t *members, Error *error) MUST_CHECK;
extern bool child_is_alive(Keeper *keeper);
extern void child_stop(Keeper *keeper, int signal_number);

/* leadership.c */
extern int leadership_find_target(StoreAdmin *admin);
extern bool leadership_transfer(StoreAdmin *admin, int voter) MUST_CHECK;

#endif /* PATRONI_STORE_KEEPER_H */
