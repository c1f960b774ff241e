/*-------------------------------------------------------------------------
 *
 * restore_parts.h
 *      What patroni_ctl restore plans: one part for the cluster, or one for each Citus group.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CTL_RESTORE_PARTS_H
#define PATRONI_CTL_RESTORE_PARTS_H

#include "ctl/restore/restore.h"

/* It owns everything but "ctl".  The first part is the coordinator's. */
typedef struct RestorePart
{
	Ctl ctl;			 /* the command line, for this group */
	CtlCluster *cluster; /* with only this group */
	Settings settings;	 /* this node's, with the group's stanza and the repository to read */
	json_t *plan;
} RestorePart;

/* restore_parts.c, for Citus.  False: the refusal was printed. */
extern const char *restore_parts_read_options(const Ctl *ctl, json_t *plan);
extern bool restore_parts_begin(const RestorePart *parts, int index);
extern bool restore_parts_check(RestorePart *parts, int count);
extern bool restore_parts_is_left_paused(const CtlGroup *group);
extern void restore_parts_print(RestorePart *parts, int count);

#endif /* PATRONI_CTL_RESTORE_PARTS_H */
