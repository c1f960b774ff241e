/*-------------------------------------------------------------------------
 *
 * slot_declaration.h
 *      Refuses an entry of "slots" that contradicts an existing slot.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_HA_SLOT_DECLARATION_H
#define PATRONI_HA_SLOT_DECLARATION_H

#include "base/error.h"
#include "cluster/cluster.h"

extern bool slot_declarations_fit(const char *config_json, const ClusterView *view,
								  Error *error) MUST_CHECK;

#endif /* PATRONI_HA_SLOT_DECLARATION_H */
