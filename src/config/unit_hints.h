/*-------------------------------------------------------------------------
 *
 * unit_hints.h
 *      Puts the name of this node's unit into the hints of a verdict.
 *-------------------------------------------------------------------------
 */
#ifndef PATRONI_CONFIG_UNIT_HINTS_H
#define PATRONI_CONFIG_UNIT_HINTS_H

#include <jansson.h>

extern json_t *unit_hints_apply(json_t *verdict);

#endif /* PATRONI_CONFIG_UNIT_HINTS_H */
