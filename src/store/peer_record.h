/*-------------------------------------------------------------------------
 *
 * peer_record.h
 *      The addresses at which etcd's data expects its members.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_STORE_PEER_RECORD_H
#define PATRONI_STORE_PEER_RECORD_H

#include "config/own_store.h"

#define PEER_RECORD_HINT \
	"Restore the former list unless you are following \"Editing the list of nodes by hand\" " \
	"in docs/dcs.md."

extern json_t *peer_record_read(const char *data_dir);
extern bool peer_record_write(const char *data_dir, const json_t *members, const json_t *self);
extern int peer_record_find_voter(const OwnStore *store, const char *peer);
extern bool peer_record_matches(const json_t *record, const OwnStore *store, Error *why);

#endif /* PATRONI_STORE_PEER_RECORD_H */
