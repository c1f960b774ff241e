/*-------------------------------------------------------------------------
 *
 * loss.h
 *      Which commits and replication slots may a manual failover lose?
 *
 * SQL and REST ask before they write the request.  patroni_ctl asks too, because it can write the
 * request itself.  What only a running primary knows is checked by it: ha/planned_loss.c.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_COMMAND_LOSS_H
#define PATRONI_COMMAND_LOSS_H

#include <jansson.h>

#include "cluster/cluster.h"

#define LOSS_TEXT_MAX 384

typedef struct LossFacts
{
	const ClusterView *view;
	const char *candidate;
	bool is_synchronous; /* synchronous_mode is not off */
	bool is_standby_cluster;
	const json_t *statuses; /* GET /patroni of each member that has responded, by name */
} LossFacts;

extern bool loss_needs_status(const LossFacts *facts, const char *name);
extern bool loss_of_failover(const LossFacts *facts, char text[LOSS_TEXT_MAX]);

#endif /* PATRONI_COMMAND_LOSS_H */
