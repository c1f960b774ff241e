/*-------------------------------------------------------------------------
 *
 * sync_mode.h
 *      Which replication mode the members of a cluster can have.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CLUSTER_SYNC_MODE_H
#define PATRONI_CLUSTER_SYNC_MODE_H

#include <jansson.h>

#include "base/error.h"
#include "cluster/cluster.h"

#define SYNC_MODE_KEY "synchronous_mode"

#define SYNC_MODE_IGNORED_HINT \
	"Use a mode that all members know: patroni_ctl edit-config --set synchronous_mode=true"

extern bool sync_mode_is_stated(const json_t *config);
extern bool sync_mode_is_obeyed(const ClusterView *view, const char *config_json,
								Error *why) MUST_CHECK;
extern bool sync_mode_allows_change(const ClusterView *view, const char *config_json,
									Error *why) MUST_CHECK;
extern bool sync_mode_suits_quorum(const ClusterView *view, const char *roster_text);

#endif /* PATRONI_CLUSTER_SYNC_MODE_H */
