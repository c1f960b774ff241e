/*-------------------------------------------------------------------------
 *
 * snapshot.h
 *      The complete text that patroni.snapshot() shows.
 *
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_NODE_SNAPSHOT_H
#define PATRONI_NODE_SNAPSHOT_H

#include "node/host.h"

/*
 * The parts of one host's snapshot that can be large and rarely change, as
 * JSON texts.  Zero it before the first use.
 */
typedef struct SnapshotCache
{
	char *config;			 /* owned; NULL: not built yet */
	char *masked_config;	 /* owned; the same without secrets */
	char *roles;			 /* owned; its keys that decide the names of the roles */
	uint64_t config_version; /* of the DCS key that it was built from */
	char *history;			 /* owned; NULL: not built yet */
	char *cluster_history;	 /* owned; the same in the format of the DCS key */
	uint64_t history_version;
} SnapshotCache;

extern void snapshot_take_health(Host *host, const json_t *message);
extern void snapshot_take_citus(Host *host, const json_t *message);
extern char *snapshot_complete(const Host *host, int64_t now_ms, SnapshotCache *cache);

#endif /* PATRONI_NODE_SNAPSHOT_H */
