/*-------------------------------------------------------------------------
 *
 * built_in_dcs.h
 *      The supervisor's duties towards the built-in DCS.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_SUPERVISOR_BUILT_IN_DCS_H
#define PATRONI_SUPERVISOR_BUILT_IN_DCS_H

#include "config/settings.h"

/* How patroni_store is run as a child, and its exit code if another one has the directory. */
#define STORE_OPTION_SUPERVISED "--supervised"
#define STORE_EXIT_NOT_NEEDED	3

/* In "raft.data_dir" until all voters of a new etcd cluster have joined. */
#define STORE_FORMING_FILE "forming"

/* The kind of the marker for etcd's data; its name is the peer address. */
#define STORE_MARKER_KIND "etcd"

typedef struct BuiltInDcs BuiltInDcs;
struct Supervisor;

extern BuiltInDcs *built_in_dcs_create(struct Supervisor *supervisor);
extern void built_in_dcs_configure(BuiltInDcs *dcs, const LocalConfig *local);
extern void built_in_dcs_turn(BuiltInDcs *dcs);
extern void built_in_dcs_free(BuiltInDcs *dcs);

#endif /* PATRONI_SUPERVISOR_BUILT_IN_DCS_H */
