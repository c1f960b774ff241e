/*-------------------------------------------------------------------------
 *
 * takeover_fitness.h
 *      The election's requirements for a candidate, as the health verdict applies them.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_TAKEOVER_FITNESS_H
#define PATRONI_HA_TAKEOVER_FITNESS_H

#include "cluster/verdict.h"

extern bool ha_can_take_over(const VerdictFacts *facts, const Member *member, Lsn position);

#endif /* PATRONI_HA_TAKEOVER_FITNESS_H */
